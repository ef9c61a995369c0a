//! Grants, renews, takes over and expires leases. The rules are those of `LeaseManager`, and of
//! `recoverLeaseInternal`, `checkLease` and `recoverLease` in `FSNamesystem`.
//!
//! Leases have three tables: the lease by holder, its open files, and the holders by their last
//! renewal. The last one finds the oldest lease with one read.

use std::net::IpAddr;
use std::sync::Arc;

use crate::batch::{Actor, Batch};
use crate::blocks::RECOVERY_HOLDER;
use crate::command::MAX_HOLDER;
use crate::error::{ErrorKind, Failure, FsError, RowsError};
use crate::events::Event;
use crate::features::NAMED_RECOVERY;
use crate::inode::{Inode, OpenFile, ROOT};
use crate::keys;
use crate::path::MAX_PATH_DEPTH;
use crate::path::resolve::resolve_path;
use crate::permission::access::Access;
use crate::permission::{Checks, check_access};
use crate::reply::Reply;
use crate::rows::Rows;
use crate::state::Lease;

use super::fail;

/// The operation that opens a file (`RecoverLeaseOp`).
#[derive(Clone, Copy, Debug)]
pub(crate) enum OpenAttempt {
    Create,
    Append,
    Truncate,
}

/// Checks the name of a lease holder, which becomes a part of keys.
pub(crate) fn check_holder(holder: &str) -> Result<(), FsError> {
    if (1..=MAX_HOLDER).contains(&holder.len()) && !holder.contains('\0') {
        return Ok(());
    }
    Err(FsError::new(ErrorKind::HadoopIllegalArgument, format!("Invalid lease holder: {holder:?}")))
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Whether the holder stands for the recovery of a block, and not for a client.
    fn is_recovery(&self, holder: &str) -> bool {
        holder == RECOVERY_HOLDER && !self.in_format_1
    }

    fn lease(&mut self, holder: &str) -> Result<Option<Lease>, RowsError> {
        let key = keys::lease(holder);
        match self.overlay.raw(&key)? {
            Some(value) => Ok(Some(keys::decode(&key, &value)?)),
            None => Ok(None),
        }
    }

    /// Replaces a lease (`new` is `None`: removes it) and its entry among the times of renewals.
    fn replace_lease(
        &mut self,
        holder: &str,
        old: Option<Lease>,
        new: Option<Lease>,
    ) -> Result<(), RowsError> {
        if let Some(old) = old {
            let key = keys::lease_time(old.last_renewed_ms, holder);
            self.overlay.set_known_raw(&key, Some(keys::PRESENT), None);
        }
        if let Some(new) = new {
            let key = keys::lease_time(new.last_renewed_ms, holder);
            self.overlay.set_known_raw(&key, None, Some(keys::PRESENT));
        }
        let value = new.as_ref().map(keys::encode).transpose()?;
        self.overlay.set_raw(&keys::lease(holder), value)
    }

    /// Adds a closed file to the holder's lease, and renews the lease.
    pub(crate) fn open_lease(&mut self, holder: &str, id: u64) -> Result<(), RowsError> {
        let old = self.lease(holder)?;
        let new = Lease {
            last_renewed_ms: self.now(),
            files: old.map_or(0, |lease| lease.files).saturating_add(1),
        };
        self.replace_lease(holder, old, Some(new))?;
        self.state.open_files += 1;
        let key = keys::lease_file(holder, id);
        self.overlay.set_known_raw(&key, None, Some(keys::PRESENT));
        Ok(())
    }

    /// Removes an open file from the holder's lease. Does not change the inode.
    pub(crate) fn close_lease(&mut self, holder: &str, id: u64) -> Result<(), RowsError> {
        self.overlay.set_known_raw(&keys::lease_file(holder, id), Some(keys::PRESENT), None);
        self.state.open_files = self.state.open_files.saturating_sub(1);
        let Some(old) = self.lease(holder)? else {
            return Err(keys::corrupt(&keys::lease(holder), "missing".into()));
        };
        let new = (old.files > 1).then_some(Lease { files: old.files.saturating_sub(1), ..old });
        self.replace_lease(holder, Some(old), new)
    }

    /// Closes an open file, and sets its modification time (`toCompleteFile`).
    ///
    /// The caller has committed the last block, or else it ends as in [`Batch::end_last_block`].
    pub(crate) fn close_file(&mut self, holder: &str, id: u64) -> Result<(), RowsError> {
        let now = self.now();
        self.close_lease(holder, id)?;
        self.end_last_block(id)?;
        let inode = self.overlay.edit(id)?;
        inode.mtime = now;
        inode.file_mut()?.lease = None;
        self.emit_for(id, |path, inode, time_ms| Event::Close {
            path,
            length: Some(inode.usage().length),
            time_ms,
        })
    }

    /// Opens a closed file for the holder.
    pub(crate) fn open_file(
        &mut self,
        holder: &str,
        id: u64,
        append: bool,
    ) -> Result<(), RowsError> {
        self.open_lease(holder, id)?;
        self.overlay.edit(id)?.file_mut()?.lease =
            Some(OpenFile { holder: holder.into(), append, host: None });
        Ok(())
    }

    /// Records the address of the client that has a file open.
    pub(crate) fn set_host(&mut self, id: u64, host: Option<IpAddr>) -> Result<(), RowsError> {
        if host.is_some()
            && let Some(open) = &mut self.overlay.edit(id)?.file_mut()?.lease
        {
            open.host = host;
        }
        Ok(())
    }

    /// Like [`Self::set_host`], for the file that a reply reports as opened. Returns the reply.
    pub(crate) fn opened_from(
        &mut self,
        host: Option<IpAddr>,
        reply: Reply,
    ) -> Result<Reply, Failure> {
        if let Reply::Opened(status) = &reply {
            self.set_host(status.inode, host)?;
        }
        Ok(reply)
    }

    /// Checks whether `client` may open a file: it must be closed, or its lease older than the soft
    /// limit. In the latter case the caller closes the file for the returned holder first.
    /// If that holder was writing a block, this starts its recovery, and the client must retry.
    pub(crate) fn check_open(
        &mut self,
        attempt: OpenAttempt,
        path: &str,
        inode: &Inode,
        client: &str,
    ) -> Result<Option<String>, Failure> {
        let Some(open) = inode.file().and_then(|file| file.lease.as_ref()) else {
            return Ok(None);
        };
        let attempt = match attempt {
            OpenAttempt::Create => "CREATE_FILE",
            OpenAttempt::Append => "APPEND_FILE",
            OpenAttempt::Truncate => "TRUNCATE_FILE",
        };
        let busy = |kind, reason: &str| {
            fail(kind, format!("Failed to {attempt} {path} for {client} because {reason}"))
        };
        if &*open.holder == client {
            let reason = format!("{client} is already the current lease holder.");
            return busy(ErrorKind::AlreadyBeingCreated, &reason);
        }
        let soft_ms = self.settings().map_or(0, |s| i64::from(s.lease_soft_limit_seconds) * 1000);
        let restarted_ms = self.state.leases_restarted_ms;
        let oldest_allowed = self.now().saturating_sub(soft_ms);
        let is_valid = |lease: Lease| lease.last_renewed_ms.max(restarted_ms) >= oldest_allowed;
        if !self.is_recovery(&open.holder) && self.lease(&open.holder)?.is_some_and(is_valid) {
            let reason = format!("this file lease is currently owned by {}", open.holder);
            return busy(ErrorKind::AlreadyBeingCreated, &reason);
        }
        if self.recover_last_block(&open.holder, inode.id)? {
            let reason = "lease recovery is in progress. Try again later.";
            return busy(ErrorKind::RecoveryInProgress, reason);
        }
        Ok(Some(open.holder.to_string()))
    }

    /// Takes a file from its writer. Returns false if it stays open for the recovery of a block.
    pub(crate) fn release_file(&mut self, holder: &str, id: u64) -> Result<bool, RowsError> {
        let is_recovering = self.recover_last_block(holder, id)?;
        if !is_recovering {
            self.close_file(holder, id)?;
        }
        Ok(!is_recovering)
    }

    /// Checks that `holder` has the file `id` open (`checkLease`).
    ///
    /// Returns the directories above the file, from the root on.
    ///
    /// Like HDFS, it finds the file by its id, so the file may have been renamed.
    pub(crate) fn check_lease(
        &mut self,
        path: &str,
        id: u64,
        holder: &str,
    ) -> Result<(Vec<Arc<Inode>>, OpenFile), Failure> {
        let lease = self.lease(holder)?;
        let subject = || match lease {
            Some(lease) => format!(
                "{path} (inode {id}) [Lease.  Holder: {holder}, pending creates: {}]",
                lease.files
            ),
            None => format!("{path} (inode {id}) Holder {holder} does not have any open files."),
        };
        let Some(ancestors) = self.find_ancestors(id)? else {
            let message = format!("File does not exist: {}", subject());
            return fail(ErrorKind::FileNotFound, message);
        };
        let expired =
            |reason: String| fail(ErrorKind::LeaseExpired, format!("{reason}: {}", subject()));
        let inode = self.overlay.inode(id)?;
        let Some(file) = inode.as_deref().and_then(Inode::file) else {
            return expired("INode is not a regular file".into());
        };
        match &file.lease {
            None => expired("File is not open for writing".into()),
            Some(open) if &*open.holder != holder => {
                let mut reason =
                    format!("Client (={holder}) is not the lease owner (={}", open.holder);
                if &*open.holder == RECOVERY_HOLDER && self.state.format.has(NAMED_RECOVERY) {
                    reason += "), and writes to the file whereas it is under recovery";
                }
                expired(reason)
            }
            Some(open) => Ok((ancestors, open.clone())),
        }
    }

    /// Finds the directories above an inode, from the root on.
    ///
    /// Returns `None` if the inode was deleted, or is so deep in the tree that no path leads to it.
    /// Renames can create such trees.
    pub(crate) fn find_ancestors(&mut self, id: u64) -> Result<Option<Vec<Arc<Inode>>>, RowsError> {
        let mut ancestors = Vec::new();
        let Some(mut inode) = self.overlay.inode(id)? else {
            return Ok(None);
        };
        while inode.id != ROOT {
            if ancestors.len() >= MAX_PATH_DEPTH && !self.in_format_1 {
                return Ok(None);
            }
            let entry = self.overlay.dentry(inode.parent, inode.name.as_bytes())?;
            if entry.is_none_or(|entry| entry.child != inode.id) {
                return Ok(None);
            }
            let Some(parent) = self.overlay.inode(inode.parent)? else {
                return Ok(None);
            };
            ancestors.push(parent.clone());
            inode = parent;
        }
        ancestors.reverse();
        Ok(Some(ancestors))
    }

    pub(super) fn renew_lease(&mut self, holder: &str) -> Result<Reply, RowsError> {
        if let Some(old) = self.lease(holder)? {
            let new = Lease { last_renewed_ms: self.now(), ..old };
            self.replace_lease(holder, Some(old), Some(new))?;
        }
        Ok(Reply::Done)
    }

    pub(super) fn recover_lease(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        holder: &str,
    ) -> Result<Reply, Failure> {
        let resolved = resolve_path(self, actor.effective, path, false)?;
        let inode = resolved.file()?;
        let Some(open) = inode.file().and_then(|file| file.lease.as_ref()) else {
            return Ok(Reply::Bool(true));
        };
        check_holder(holder)?;
        let write = Checks { target: Some(Access::WRITE), ..Checks::default() };
        check_access(actor.effective, &resolved, write)?;
        Ok(Reply::Bool(self.release_file(&open.holder, inode.id)?))
    }

    /// Closes the files of leases that are older than the hard limit.
    pub(crate) fn expire_leases(&mut self, max_files: u32) -> Result<Reply, Failure> {
        let Some(limit) = self.settings().map(|s| s.lease_hard_limit_seconds) else {
            return Ok(Reply::Progress { done: 0, more: false });
        };
        let oldest_allowed = self.now().saturating_sub(i64::from(limit) * 1000);
        let mut done = 0;
        if self.state.leases_restarted_ms >= oldest_allowed {
            return Ok(Reply::Progress { done, more: false });
        }
        while let Some((key, _)) = self.overlay.scan_raw(&[keys::table::LEASE_TIME], 1)?.pop() {
            let Some((renewed, holder)) = keys::lease_time_parts(&key) else {
                return Err(keys::corrupt(&key, "no time and holder".into()).into());
            };
            if renewed >= oldest_allowed {
                break;
            }
            if self.is_recovery(holder) {
                // The leader retries recoveries until they succeed.
                self.renew_lease(holder)?;
                continue;
            }
            let room = max_files.saturating_sub(done);
            if room == 0 {
                return Ok(Reply::Progress { done, more: true });
            }
            let prefix = keys::lease_file_prefix(holder);
            let files = self.overlay.scan_raw(&prefix, room as usize)?;
            if files.is_empty() {
                return Err(keys::corrupt(&key, "a lease without files".into()).into());
            }
            for (key, _) in files {
                let Some(id) = keys::trailing_id(&key) else {
                    return Err(keys::corrupt(&key, "no inode id".into()).into());
                };
                let first_event = self.events.len();
                self.release_file(holder, id)?;
                self.count_events_of_file(id, first_event)?;
                done += 1;
            }
        }
        Ok(Reply::Progress { done, more: false })
    }
}
