//! Compares the two versions of one inode.

use std::fmt::Debug;
use std::ops::{Bound, ControlFlow};

use metafs_namespace::blocks::{Block, RECOVERY_HOLDER};
use metafs_namespace::inode::{Inode, Kind};
use metafs_namespace::storage_type::StorageType;
use metafs_namespace::{Rows, RowsError, keys, read_inode};

use super::Cause;

/// Limit of a value in a description, characters.
const MAX_SHOWN: usize = 200;

/// An inode, with the rows of the live tree or of its snapshot.
#[derive(Clone, Copy)]
pub(super) struct Side<'a> {
    pub rows: &'a dyn Rows,
    pub inode: &'a Inode,
}

impl Side<'_> {
    fn xattrs(&self) -> Result<Vec<(String, String)>, RowsError> {
        let mut found = Vec::new();
        if self.inode.xattrs == 0 {
            return Ok(found);
        }
        self.rows.scan(
            &keys::xattr_prefix(self.inode.id),
            Bound::Unbounded,
            &mut |key, value| {
                let name = keys::xattr_name(key).map(|name| name.to_string()).unwrap_or_default();
                let value = keys::decode_raw(key, &value.to_vec().into()).unwrap_or_default();
                found.push((name, value.escape_ascii().to_string()));
                ControlFlow::Continue(())
            },
        )?;
        Ok(found)
    }

    /// For a snapshot: only the bytes that it has, and no stamps, which follow the live block.
    fn blocks(&self) -> Result<Vec<Block>, RowsError> {
        let (mut blocks, mut rest) = (Vec::new(), self.inode.usage().length);
        for index in 0..self.inode.block_count() {
            let block = self.rows.block(self.inode.id, index)?.map(|row| row.block);
            let block = block.unwrap_or_default();
            if self.inode.snapshot().is_none() {
                blocks.push(block);
            } else if rest > 0 {
                blocks.push(Block { generation_stamp: 0, length: block.length.min(rest), ..block });
                rest = rest.saturating_sub(block.length);
            }
        }
        Ok(blocks)
    }

    fn holder(&self) -> Option<&str> {
        self.inode.file()?.lease.as_ref().map(|open| &*open.holder)
    }

    /// Whether a snapshot reads a file that is open. It shows every file as closed.
    fn was_open(&self) -> Result<bool, RowsError> {
        let stored = read_inode(self.rows, self.inode.id)?;
        Ok(stored.is_some_and(|inode| inode.file().is_some_and(|file| file.lease.is_some())))
    }

    fn acl(&self) -> String {
        let entries = self.inode.acl.as_deref().unwrap_or_default();
        entries.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
    }
}

/// When a NameNode loads a directory that has only quotas by storage type, it gives it the largest
/// name quota. No edit records that, and it means the same as none.
fn name_quota(inode: &Inode) -> Option<u64> {
    let by_type = StorageType::ALL.iter().any(|kind| inode.type_quotas.get(*kind).is_some());
    inode.directory()?.quota.filter(|quota| !by_type || *quota != i64::MAX as u64)
}

/// The descriptions of what differs.
#[derive(Default)]
pub(super) struct Findings(pub Vec<(String, Option<Cause>)>);

impl Findings {
    pub fn compare<T: Debug + PartialEq>(
        &mut self,
        what: &str,
        pair: [T; 2],
        cause: Option<Cause>,
    ) {
        if pair[0] != pair[1] {
            let [cluster, image] = pair.map(|value| format!("{value:?}"));
            let text = format!(
                "{what} is {cluster:.MAX_SHOWN$} in the cluster, and {image:.MAX_SHOWN$} in the \
                 image"
            );
            self.0.push((text, cause));
        }
    }

    /// `sides`: that of the cluster, then that of the image.
    pub fn inodes(&mut self, sides: [Side; 2], of_mtime: Option<Cause>) -> Result<(), RowsError> {
        let inodes = sides.map(|side| side.inode);
        self.compare("the inode id", inodes.map(|it| it.id), None);
        self.compare("the type", inodes.map(Inode::kind), None);
        self.compare("the owner", inodes.map(|it| &it.owner), None);
        self.compare("the group", inodes.map(|it| &it.group), None);
        if inodes[0].permission != inodes[1].permission {
            self.compare("the mode", inodes.map(|it| format!("{:o}", it.permission)), None);
        }
        self.compare("the ACL", sides.map(|side| side.acl()), None);
        self.compare("the list of xattrs", [sides[0].xattrs()?, sides[1].xattrs()?], None);
        self.compare("the flag of encryption", inodes.map(|it| it.has_key), None);
        self.compare("the storage policy", inodes.map(|it| it.storage_policy), None);
        self.compare("the erasure coding policy", inodes.map(Inode::ec_policy), None);
        match inodes.map(Inode::kind) {
            [Kind::File, Kind::File] => self.files(sides, of_mtime)?,
            [Kind::Directory, Kind::Directory] => self.directories(inodes, of_mtime),
            _ => {}
        }
        Ok(())
    }

    fn directories(&mut self, inodes: [&Inode; 2], of_mtime: Option<Cause>) {
        self.compare("the modification time", inodes.map(|it| it.mtime), of_mtime);
        let bodies = inodes.map(Inode::directory);
        let is_top = inodes[0].snapshot().is_some_and(|at| at.root == inodes[0].id);
        let cause = is_top.then_some(Cause::QuotaOfSnapshot);
        self.compare("the name quota", inodes.map(name_quota), cause);
        self.compare("the space quota", bodies.map(|it| it?.space_quota), cause);
        let by_type = |it: &Inode| StorageType::ALL.map(|kind| it.type_quotas.get(kind));
        self.compare("the list of quotas by storage type", inodes.map(by_type), cause);
        self.compare("allowSnapshot", inodes.map(Inode::is_snapshottable), None);
    }

    fn files(&mut self, sides: [Side; 2], of_mtime: Option<Cause>) -> Result<(), RowsError> {
        let inodes = sides.map(|side| side.inode);
        let bodies = inodes.map(Inode::file);
        self.compare("the replication", bodies.map(|it| it.map_or(0, |it| it.replication)), None);
        self.compare("the block size", bodies.map(|it| it.map_or(0, |it| it.block_size)), None);
        let is_live = inodes[0].snapshot().is_none();
        let was_open = !is_live && sides[1].was_open()?;
        let cause = was_open.then_some(Cause::OpenInSnapshot);
        self.compare("the modification time", inodes.map(|it| it.mtime), cause.or(of_mtime));
        let of_access = (!is_live).then_some(Cause::TimeInSnapshot);
        self.compare("the access time", inodes.map(|it| it.atime), of_access);

        let holders = [sides[0].holder(), sides[1].holder()];
        // HDFS gives the lease to the client that asks for a recovery.
        let is_recovering = holders[0] == Some(RECOVERY_HOLDER) && holders[1].is_some();
        if !is_recovering {
            self.compare("the lease holder", holders, None);
        }
        let mut blocks = [sides[0].blocks()?, sides[1].blocks()?];
        let [own, other] = blocks.each_ref().map(|list| list.iter().map(|block| block.id));
        let cause = cause.filter(|_| own.eq(other));
        if holders.iter().all(Option::is_some) {
            // The DataNodes decide about the end of an open file.
            for last in blocks.iter_mut().filter_map(|blocks| blocks.last_mut()) {
                last.length = 0;
                last.generation_stamp *= u64::from(!is_recovering);
            }
        } else {
            self.compare("the length", inodes.map(|it| it.usage().length), cause);
        }
        let count = blocks[0].len().max(blocks[1].len());
        let at = |index| blocks.each_ref().map(|blocks| blocks.get(index));
        if let Some(index) = (0..count).find(|index| at(*index)[0] != at(*index)[1]) {
            let shown = |block: &Block| format!("{block} with {} bytes", block.length);
            let pair = at(index).map(|block| block.map_or("missing".into(), shown));
            self.compare(&format!("block {index}"), pair, cause);
        }
        Ok(())
    }
}
