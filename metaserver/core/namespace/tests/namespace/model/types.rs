//! Counts the space by storage type, one replica of one file at a time.

use metafs_namespace::storage_type::StorageType::{self, *};
use metafs_namespace::{MemoryRows, Rows, View};

use crate::steps::{USERS, settings};

/// The ids of the policies, with the types of the first replica and of the others.
pub const POLICIES: [(u8, [StorageType; 2]); 6] = [
    (2, [Archive, Archive]),
    (5, [Disk, Archive]),
    (7, [Disk, Disk]),
    (10, [Ssd, Disk]),
    (12, [Ssd, Ssd]),
    (14, [Nvdimm, Nvdimm]),
];

/// Returns the space of a tree, and shows `visit` that of each path in it.
pub fn count(rows: &MemoryRows, path: &str, visit: &mut dyn FnMut(&str, [u64; 5])) -> [u64; 5] {
    let (view, caller) = (View::new(rows).unwrap(), settings().caller(USERS[0].name));
    let status = view.file_status(&caller, path).unwrap().unwrap();
    let (inode, mut sum) = (rows.inode(status.inode).unwrap().unwrap(), [0; 5]);
    if inode.is_directory() {
        for entry in view.list(&caller, path, None, 100).unwrap().unwrap().entries {
            let below =
                count(rows, &format!("{}/{}", path.trim_end_matches('/'), entry.name), visit);
            sum = std::array::from_fn(|index| sum[index] + below[index]);
        }
    } else if let Some((_, types)) = POLICIES.iter().find(|(id, _)| *id == status.storage_policy) {
        for replica in 0..status.replication {
            sum[types[usize::from(replica > 0)] as usize] += status.length;
            sum[types[1] as usize] += inode.reserved;
        }
    }
    visit(path, sum);
    sum
}
