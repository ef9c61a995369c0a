//! Changes mode, owner, times, replication and storage policy, with the rules of `FSDirAttrOp`.

use super::create::verify_replication;
use super::{fail, ids};
use crate::acl::storage;
use crate::batch::{Actor, Batch};
use crate::error::{ErrorKind, Failure, RowsError};
use crate::events::Event;
use crate::features::STORAGE_TYPES;
use crate::inode::Inode;
use crate::path;
use crate::path::resolve::{not_found, resolve_path};
use crate::permission::access::Access;
use crate::permission::{self, Checks, check_access};
use crate::quota::usage::{Delta, signed, verify_quota, verify_total};
use crate::reply::Reply;
use crate::restrictions::Restriction;
use crate::rows::Rows;

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(super) fn set_permission(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        mode: u16,
    ) -> Result<Reply, Failure> {
        path::check_change(path)?;
        let resolved = resolve_path(self, actor.effective, path, false)?;
        let owner = Checks { owner: true, ..Checks::default() };
        check_access(actor.effective, &resolved, owner)?;
        let inode = resolved.existing()?;
        let (mode, entries) = storage::with_permission(inode, mode);
        if mode != inode.permission {
            self.emit(|_| Event::Permission { path: path.into(), permission: mode });
        }
        let inode = self.overlay.edit(inode.id)?;
        inode.permission = mode;
        inode.acl = entries;
        self.mark_changed(&resolved)?;
        self.access_changed(&ids(&resolved.inodes))?;
        Ok(Reply::Done)
    }

    pub(super) fn set_owner(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        owner: Option<&str>,
        group: Option<&str>,
    ) -> Result<Reply, Failure> {
        path::check_change(path)?;
        let resolved = resolve_path(self, actor.effective, path, false)?;
        let must_own = Checks { owner: true, ..Checks::default() };
        check_access(actor.effective, &resolved, must_own)?;
        let inode = resolved.existing()?;
        permission::check_set_owner(actor.effective, owner, group)?;
        if owner.is_some_and(|it| inode.owner != it) || group.is_some_and(|it| inode.group != it) {
            self.emit(|_| Event::Owner {
                path: path.into(),
                owner: owner.map(Into::into),
                group: group.map(Into::into),
            });
        }
        let inode = self.overlay.edit(inode.id)?;
        if let Some(owner) = owner {
            inode.owner = owner.into();
        }
        if let Some(group) = group {
            inode.group = group.into();
        }
        self.mark_changed(&resolved)?;
        self.access_changed(&ids(&resolved.inodes))?;
        Ok(Reply::Done)
    }

    pub(super) fn set_times(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        mtime: Option<i64>,
        atime: Option<i64>,
    ) -> Result<Reply, Failure> {
        let resolved = resolve_path(self, actor.effective, path, false)?;
        let write = Checks { target: Some(Access::WRITE), ..Checks::default() };
        check_access(actor.effective, &resolved, write)?;
        let Some(inode) = resolved.target() else {
            let message = format!("File/Directory {path} does not exist.");
            return fail(ErrorKind::FileNotFound, message);
        };
        let inode = self.overlay.edit(inode.id)?;
        // HDFS's protocol uses -1 for a time that does not change.
        let [mtime, atime] = [mtime, atime].map(|time| time.filter(|time| *time >= 0));
        (inode.mtime, inode.atime) = (mtime.unwrap_or(inode.mtime), atime.unwrap_or(inode.atime));
        if mtime.or(atime).is_some() {
            self.emit(|_| Event::Times { path: path.into(), mtime, atime });
        }
        Ok(Reply::Done)
    }

    pub(crate) fn record_access(&mut self, id: u64) -> Result<Reply, Failure> {
        let now = self.now();
        let atime = self.overlay.inode(id)?.map(|inode| inode.atime);
        if let (Some(atime), Some(settings)) = (atime, self.settings())
            && settings.is_access_time_due(atime, now)
            && !self.restrictions()?.contains(Restriction::SafeMode)
        {
            self.overlay.edit(id)?.atime = now;
            self.emit_for(id, |path, _, _| Event::Times { path, mtime: None, atime: Some(now) })?;
            self.count_events_of_file(id, 0)?;
        }
        Ok(Reply::Done)
    }

    pub(super) fn set_storage_policy(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        policy: u8,
    ) -> Result<Reply, Failure> {
        let resolved = resolve_path(self, actor.effective, path, false)?;
        let write = Checks { target: Some(Access::WRITE), ..Checks::default() };
        check_access(actor.effective, &resolved, write)?;
        let inode = resolved.target().ok_or_else(|| not_found("File/Directory", path))?;
        self.store_policy(&ids(resolved.ancestors()), inode, policy)?;
        if policy != inode.storage_policy {
            self.list_tree(inode, policy)?;
            self.queue_policy(inode.id, policy)?;
        }
        Ok(Reply::Done)
    }

    /// Sets the policy of an inode, and updates the counts of the directories `above`.
    pub(crate) fn store_policy(
        &mut self,
        above: &[u64],
        inode: &Inode,
        policy: u8,
    ) -> Result<(), RowsError> {
        let changed = self.overlay.edit(inode.id)?;
        changed.storage_policy = policy;
        changed.counts_by_type = policy != 0 && self.state.format.has(STORAGE_TYPES);
        let delta = Delta::of(changed).plus(Delta::of(inode).negated());
        self.add_usage(above, delta).map(drop)
    }

    pub(super) fn set_replication(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        replication: u16,
    ) -> Result<Reply, Failure> {
        verify_replication(path, replication)?;
        let resolved = resolve_path(self, actor.effective, path, false)?;
        let write = Checks { target: Some(Access::WRITE), ..Checks::default() };
        check_access(actor.effective, &resolved, write)?;
        let Some(inode) = resolved.target().filter(|inode| inode.striping().is_none()) else {
            return Ok(Reply::Bool(false));
        };
        let Some((file, layout)) = inode.file().zip(inode.layout()) else {
            return Ok(Reply::Bool(false));
        };
        let (wanted, bytes) = (layout.with_replication(replication), file.length + inode.reserved);
        let space = signed(wanted.space(bytes)) - signed(layout.space(bytes));
        let delta = Delta { space, ..Delta::default() }.above(inode);
        verify_quota(resolved.ancestors(), 0, delta)?;
        verify_total(resolved.ancestors(), delta)?;
        self.add_usage(&ids(resolved.ancestors()), delta)?;
        self.overlay.edit(inode.id)?.file_mut()?.replication = replication;
        if wanted != layout && !layout.is_inline() {
            self.block_changes.files.push(inode.id);
        }
        self.emit(|_| Event::Replication { path: path.into(), replication });
        Ok(Reply::Bool(true))
    }
}
