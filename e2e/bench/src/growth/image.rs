//! Writes a [`Tree`] as an fsimage. All directories have lower inode ids than the files.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::Arc;

use metafs_hdfs_storage::image::{Body, Inode, ROOT, Writer};

use crate::move_in::image::{CREATED_MS, LAYOUT, directory_body, file_body, info};
use crate::rpc::warehouse::Tree;
use crate::user::USER;

/// So many directories were written at once, so siblings do not have successive ids.
pub const JOBS: u64 = 50;

/// The number of files that were created before this one.
fn rank(tree: Tree, file: u64) -> u64 {
    file - file % (JOBS * tree.width) + file % tree.width * JOBS + file / tree.width % JOBS
}

/// The number of directories must be a multiple of [`JOBS`].
pub fn write(tree: Tree, out: &mut dyn Write) -> io::Result<()> {
    let mut parents = BTreeMap::<u64, BTreeMap<Vec<u8>, u64>>::new();
    let (mut leaves, mut last) = (Vec::new(), ROOT);
    for first in (0..tree.files()).step_by(tree.width as usize) {
        let (mut path, mut id) = (Vec::new(), ROOT);
        tree.put_directory(first, &mut path);
        for name in path.split(|byte| *byte == b'/').skip(1) {
            id = *parents.entry(id).or_default().entry(name.to_vec()).or_insert(last + 1);
            last = last.max(id);
        }
        leaves.push((id, first..first + tree.width));
    }
    let file_id = |file: u64| last + 1 + rank(tree, file);
    let time = |id: u64| (CREATED_MS + 137 * id).cast_signed();
    let [owner, group] = [USER, "supergroup"].map(Arc::<str>::from);
    let inode = |id: u64, name: Vec<u8>, mode, body: Body| {
        let (owner, group, mtime) = (owner.clone(), group.clone(), time(id));
        Inode { id, name, owner, group, mode, mtime, acl: vec![], xattrs: vec![], body }
    };

    let mut writer = Writer::new(out, LAYOUT)?;
    writer.start_inodes(last + tree.files(), last + tree.files() + 1 - ROOT)?;
    writer.inode(inode(ROOT, Vec::new(), 0o755, directory_body()))?;
    for (name, id) in parents.values().flatten() {
        writer.inode(inode(*id, name.clone(), 0o755, directory_body()))?;
    }
    for file in 0..tree.files() {
        let (id, mut name) = (file_id(file), Vec::new());
        tree.put_name(file, &mut name);
        writer.inode(inode(id, name, 0o644, file_body(rank(tree, file), time(id))))?;
    }
    for (id, children) in parents {
        writer.entries(id, &Vec::from_iter(children.into_values()))?;
    }
    for (id, files) in leaves {
        writer.entries(id, &Vec::from_iter(files.map(file_id)))?;
    }
    writer.finish(&info(tree.files()), &[]).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn siblings_are_apart_and_each_block_has_one_file() -> io::Result<()> {
        let tree = Tree { directories: 2 * JOBS, width: 3 };
        let mut ranks = Vec::from_iter((0..tree.files()).map(|file| rank(tree, file)));
        assert_eq!(ranks[..4], [0, JOBS, 2 * JOBS, 1]);
        ranks.sort_unstable();
        assert!(ranks.into_iter().eq(0..tree.files()));
        write(tree, &mut io::sink())
    }
}
