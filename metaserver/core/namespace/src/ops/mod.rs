//! Implements the operations. Each one first checks everything, in HDFS's order, and then changes
//! the batch's overlay.
//!
//! Each file contains a family of operations. Those of a feature are in `ops` of its own directory.
//! This file dispatches mutations, and contains the changes that several operations share.

mod append;
mod attributes;
mod concat;
mod cost;
pub(crate) mod create;
mod delete;
pub(crate) mod leases;
pub(crate) mod mkdirs;
pub(crate) mod reap;
mod rename;
mod reserved;
mod roles;
mod truncate;

use std::sync::Arc;

use bytes::Bytes;
use smallvec::SmallVec;

use crate::batch::{Actor, Batch};
use crate::command::Mutation;
use crate::error::{ErrorKind, Failure, FsError, RowsError};
use crate::inode::layout::Layout;
use crate::inode::{Dentry, Inode};
use crate::keys;
use crate::path;
use crate::path::resolve::USUAL_DEPTH;
use crate::permission::check_superuser;
use crate::quota::usage::Delta;
use crate::reply::Reply;
use crate::rows::Rows;
use crate::settings::Settings;
use crate::snapshots::keys::Section;

pub(crate) fn ids(inodes: &[Arc<Inode>]) -> SmallVec<u64, USUAL_DEPTH> {
    inodes.iter().map(|inode| inode.id).collect()
}

pub(crate) fn fail<T>(kind: ErrorKind, message: String) -> Result<T, Failure> {
    Err(FsError::new(kind, message).into())
}

/// Checks the name of a new entry, and the number of entries in its directory
/// (`FSDirectory.addLastINode`). `parent` is `None` if the directory does not exist yet.
fn verify_entry(
    settings: &Settings,
    parent_path: &str,
    parent: Option<&Inode>,
    name: &str,
) -> Result<(), FsError> {
    path::check_component(parent_path, name)?;
    let limit = settings.max_directory_items;
    match parent.and_then(Inode::directory) {
        Some(directory) if directory.children >= limit => Err(FsError::new(
            ErrorKind::MaxDirectoryItems,
            format!(
                "The directory item limit of {parent_path} is exceeded: limit={limit} items={}",
                directory.children
            ),
        )),
        _ => Ok(()),
    }
}

/// Removing a block takes about as long as removing so many bytes of content.
const BLOCK_COST: u64 = 1 << 10;

/// A command removes at most so many blocks of a deleted file. The reap queue removes files with
/// more.
const MAX_PURGED_BLOCKS: u32 = 1000;

/// Checks that a file's content is small enough for the namespace.
fn verify_inline(settings: &Settings, path: &str, length: u64) -> Result<(), FsError> {
    let limit = settings.inline_limit;
    if length <= u64::from(limit) {
        return Ok(());
    }
    Err(FsError::new(
        ErrorKind::Io,
        format!(
            "{path} would have {length} bytes: files of this cluster have at most {limit} bytes, \
             larger ones need DataNodes"
        ),
    ))
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Applies a client's mutation.
    pub(crate) fn mutate(
        &mut self,
        actor: &Actor<'_>,
        mutation: &Mutation,
    ) -> Result<Reply, Failure> {
        match mutation {
            Mutation::Mkdirs { path, permission, unmasked, create_parent } => {
                self.mkdirs(actor, path, (*permission, *unmasked), *create_parent)
            }
            Mutation::PutFile { path, options, content } => {
                self.create(actor, path, options, content, None, create::Wishes::PLAIN)
            }
            Mutation::Create { path, options, holder, host, key, ec_policy } => {
                let wishes = create::Wishes { key: key.as_deref(), ec_policy: *ec_policy };
                let reply =
                    self.create(actor, path, options, &Bytes::new(), Some(holder), wishes)?;
                self.opened_from(*host, reply)
            }
            Mutation::Append { path, holder, create, host } => {
                let reply =
                    self.append(actor, path, holder, create.as_ref(), append::Start::InLastBlock)?;
                self.opened_from(*host, reply)
            }
            Mutation::AppendNewBlock { path, holder, host } => {
                let reply = self.append(actor, path, holder, None, append::Start::InNewBlock)?;
                self.opened_from(*host, reply)
            }
            Mutation::Complete { path, inode, holder, content } => {
                self.complete(actor, path, *inode, holder, content)
            }
            Mutation::Abandon { path, inode, holder } => self.abandon(path, *inode, holder),
            Mutation::RenewLease { holder } => Ok(self.renew_lease(holder)?),
            Mutation::RecoverLease { path, holder } => self.recover_lease(actor, path, holder),
            Mutation::Rename { src, dst, mode } => self.rename(actor, src, dst, *mode),
            Mutation::Delete { path, recursive } => self.delete(actor, path, *recursive),
            Mutation::Truncate { path, length } => {
                self.truncate(actor, path, *length).and_then(|reply| self.outdate_checks(reply))
            }
            Mutation::Concat { target, sources } => self.concat(actor, target, sources),
            Mutation::AdoptBlocks(adoption) => self.adopt_blocks(actor, adoption),
            Mutation::SetPermission { path, permission } => {
                self.set_permission(actor, path, *permission)
            }
            Mutation::SetOwner { path, owner, group } => {
                self.set_owner(actor, path, owner.as_deref(), group.as_deref())
            }
            Mutation::SetTimes { path, mtime, atime } => {
                self.set_times(actor, path, *mtime, *atime)
            }
            Mutation::SetReplication { path, replication } => {
                self.set_replication(actor, path, *replication)
            }
            Mutation::SetStoragePolicy { path, policy } => {
                self.set_storage_policy(actor, path, *policy)
            }
            Mutation::SetQuota { path, namespace, space } => {
                self.set_quota(actor, path, *namespace, *space)
            }
            Mutation::SetTypeQuota { path, storage_type, quota } => {
                self.set_type_quota(actor, path, *storage_type, *quota)
            }
            Mutation::SetRollingUpgrade { in_progress } => {
                self.set_rolling_upgrade(actor, *in_progress)
            }
            Mutation::CreateZone { path, key } => self.create_zone(actor, path, key),
            Mutation::SetEcPolicy { path, policy } => {
                self.set_ec_policy(actor, path, policy.as_deref())
            }
            Mutation::ChangeEcPolicies(change) => {
                check_superuser(actor.effective, None)?;
                self.change_ec_policies(change).map(|()| Reply::Done)
            }
            Mutation::Snapshot(op) => self.change_snapshots(actor, op),
            Mutation::Undelete(request) => {
                self.undelete(actor, request).and_then(|reply| self.outdate_checks(reply))
            }
            Mutation::Release(which) => self.release(actor, *which),
            Mutation::ModifyAcl { path, change } => self.modify_acl(actor, path, change),
            Mutation::SetXAttr { path, name, value, create, replace } => {
                self.set_xattr(actor, path, name, value, *create, *replace)
            }
            Mutation::RemoveXAttr { path, name } => self.remove_xattr(actor, path, name),
            Mutation::AddBlock { path, inode, holder, previous, pipeline } => {
                self.add_block(path, *inode, holder, *previous, pipeline)
            }
            Mutation::AbandonBlock { path, inode, holder, block } => {
                self.abandon_block(path, *inode, holder, *block)
            }
            Mutation::CompleteBlocks { path, inode, holder, last } => {
                self.complete_blocks(path, *inode, holder, *last)
            }
            Mutation::SyncBlock { path, inode, holder, length } => {
                self.sync_block(path, *inode, holder, *length)
            }
            Mutation::NewGenerationStamp { holder, block } => {
                self.new_generation_stamp(holder, *block)
            }
            Mutation::UpdatePipeline { holder, previous, next, pipeline } => {
                self.update_pipeline(holder, *previous, *next, pipeline)
            }
        }
    }

    /// Replicated time, ms.
    pub(crate) fn now(&self) -> i64 {
        self.state.time_ms
    }

    /// Returns a new inode id.
    pub(crate) fn new_id(&mut self) -> u64 {
        let id = self.state.next_inode;
        self.state.next_inode += 1;
        id
    }

    /// Adds `delta` to the recursive counts of directories, each of which contains the next.
    /// Returns the change for those above them.
    pub(crate) fn add_usage(
        &mut self,
        directories: &[u64],
        mut delta: Delta,
    ) -> Result<Delta, RowsError> {
        for &id in directories.iter().rev() {
            if delta == Delta::default() {
                break;
            }
            let inode = self.overlay.edit(id)?;
            delta.add_to(inode)?;
            let lost_all_directories =
                delta.directories < 0 && inode.directory_mut()?.below.directories == 0;
            delta = delta.above(inode);
            if lost_all_directories {
                self.forget_differences(id)?;
            }
        }
        Ok(delta)
    }

    /// Adds `children` to a directory's entries, and updates its modification time, which never
    /// goes back (`updateModificationTime`).
    pub(crate) fn touch_directory(
        &mut self,
        id: u64,
        children: i32,
        mtime: i64,
    ) -> Result<(), RowsError> {
        let inode = self.overlay.edit(id)?;
        inode.mtime = inode.mtime.max(mtime);
        let directory = inode.directory_mut()?;
        match directory.children.checked_add_signed(children) {
            Some(children) => directory.children = children,
            None => return Err(keys::corrupt(&keys::inode(id), "negative children".into())),
        }
        Ok(())
    }

    /// Adds a directory entry for a new or moved inode.
    pub(crate) fn link(&mut self, inode: &Inode) -> Result<(), RowsError> {
        let entry = Dentry { child: inode.id, kind: inode.kind() };
        self.overlay.set_dentry(inode.parent, inode.name.as_bytes(), Some(entry))
    }

    /// Gives an unlinked inode another place, and returns it. The caller updates the counts.
    pub(crate) fn link_at(&mut self, id: u64, parent: u64, name: &str) -> Result<Inode, RowsError> {
        let moved = self.overlay.edit(id)?;
        moved.parent = parent;
        moved.name = name.into();
        let moved = moved.clone();
        self.link(&moved)?;
        Ok(moved)
    }

    /// Removes an inode from its directory, and updates counts and times. Its rows stay.
    pub(crate) fn unlink(&mut self, ancestors: &[u64], inode: &Inode) -> Result<(), RowsError> {
        let mtime = self.time_of_entry(inode.parent, &inode.name);
        self.overlay.set_dentry(inode.parent, inode.name.as_bytes(), None)?;
        self.add_usage(ancestors, Delta::of(inode).negated())?;
        self.touch_directory(inode.parent, -1, mtime)
    }

    /// Removes the rows of an unlinked inode. Directories with entries and files with many blocks
    /// go to the reap queue. Returns the bytes of [`Batch::purge`].
    pub(crate) fn discard(&mut self, inode: &Inode) -> Result<u64, RowsError> {
        let has_entries = inode.directory().is_some_and(|d| d.children > 0);
        if has_entries || inode.block_count() > MAX_PURGED_BLOCKS {
            self.queue_reap(inode.id).map(|()| 0)
        } else {
            self.purge(inode)
        }
    }

    /// Removes all rows of an unlinked file or empty directory. Returns the bytes of its content
    /// and its attributes, where blocks count as [`BLOCK_COST`].
    pub(crate) fn purge(&mut self, inode: &Inode) -> Result<u64, RowsError> {
        let mut bytes = 0;
        if let Some((file, layout)) = inode.file().zip(inode.layout()) {
            if let Some(open) = &file.lease {
                self.close_lease(&open.holder, inode.id)?;
            }
            match layout {
                Layout::Replicated { .. } | Layout::Striped { .. } => {
                    bytes += u64::from(self.remove_blocks(inode, 0)?) * BLOCK_COST;
                }
                Layout::Inline { .. } if file.length == 0 => {}
                Layout::Inline { .. } => {
                    self.overlay.set_raw(&keys::content(inode.id), None)?;
                    bytes += file.length;
                }
            }
        } else if inode.has_subdirectories() {
            self.forget_differences(inode.id)?;
        }
        if inode.xattrs > 0 {
            let rows =
                self.overlay.scan_raw(&keys::xattr_prefix(inode.id), usize::from(inode.xattrs))?;
            for (key, value) in rows {
                bytes += (key.len() + value.len()) as u64;
                self.overlay.set_known_raw(&key, Some(value), None);
            }
        }
        self.list_tree(inode, 0)?;
        if inode.is_zone() {
            self.overlay.set_raw(&keys::zone(inode.id), None)?;
        }
        if inode.is_snapshottable() {
            self.overlay.set_raw(&Section::Roots.key(inode.id), None)?;
        }
        self.overlay.set_inode(inode.id, None)?;
        Ok(bytes)
    }

    /// Reads the content of an inline file.
    pub(crate) fn content(&mut self, inode: &Inode) -> Result<Bytes, RowsError> {
        if inode.file().is_none_or(|file| file.length == 0) {
            return Ok(Bytes::new());
        }
        let key = keys::content(inode.id);
        match self.overlay.raw(&key)? {
            Some(value) => keys::decode_raw(&key, &value),
            None => Err(keys::corrupt(&key, "missing".into())),
        }
    }

    /// Replaces the content of an inline file, and updates the counts above it. The caller checks
    /// limits.
    fn replace_content(
        &mut self,
        ancestors: &[u64],
        inode: &Arc<Inode>,
        content: &[u8],
    ) -> Result<(), RowsError> {
        let length = content.len() as u64;
        self.add_usage(ancestors, Delta::resize(inode, length))?;
        self.overlay.edit(inode.id)?.file_mut()?.length = length;
        let value = (!content.is_empty()).then(|| keys::encode_raw(content));
        self.overlay.set_raw(&keys::content(inode.id), value)
    }
}
