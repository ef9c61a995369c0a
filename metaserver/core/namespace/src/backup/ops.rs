//! Restores the namespace from a backup in numbered steps, and records the progress of the upload.
//!
//! A new leader can continue with the next step. Clients neither read nor write meanwhile.
//!
//! The backup has no leases. A restore creates new ones for the open files. They expire after the
//! hard limit if their holders do not renew them.
//!
//! The restored cluster has the block pool of the former one, so that DataNodes serve it. Blocks
//! that clients wrote after the last upload belong to no file; see
//! [`crate::blocks::BlockPool::gaps`].

use std::sync::Arc;

use bytes::Bytes;
use metafs_format::Format;

use crate::backup::admission::Admission;
use crate::backup::{self, BackupTotals, RestorePhase, RestoreState, UploadProgress};
use crate::batch::Batch;
use crate::batch::load::{Checked, check_rows};
use crate::command::{RestoreAction, RestoreStep};
use crate::error::{ErrorKind, Failure, RowsError};
use crate::features::{LARGE_ACL_IN_INODE, RESUMED_RESTORE};
use crate::inode::{Inode, MAX_NUMBER, ROOT};
use crate::keys::{self, Origin, Row};
use crate::move_out::MoveOutPhase;
use crate::ops::fail;
use crate::path::resolve::not_formed;
use crate::reply::Reply;
use crate::rows::Rows;
use crate::settings::{BackupMode, Settings};
use crate::state::State;

/// Added to the source's last known state id. So new state ids are above all that its clients have
/// seen, even after the last upload.
const STATE_ID_MARGIN: u64 = 1 << 40;

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Reads the state of the restore if it can affect clients; see [`backup::may_restore`].
    pub(crate) fn relevant_restore_state(
        &mut self,
        settings: &Settings,
    ) -> Result<Option<RestoreState>, RowsError> {
        if backup::may_restore(settings, self.state.admission) {
            self.restore_state()
        } else {
            Ok(None)
        }
    }

    /// Applies the leader's decision about an existing backup.
    pub(crate) fn admit(&mut self, next: Admission) -> Result<Reply, Failure> {
        let uploads =
            |settings: &Arc<Settings>| settings.backup_mode() == Some(BackupMode::AsyncUpload);
        if !self.settings.as_ref().is_some_and(uploads) {
            return fail(ErrorKind::Io, "The mode of the backup is not AsyncUpload".into());
        }
        let Some(root) = self.overlay.inode(ROOT)? else {
            return Err(not_formed().into());
        };
        self.state.admission = self.state.admission.decide(next, self.is_untouched(&root)?)?;
        self.settle_settings()?;
        Ok(Reply::Done)
    }

    pub(crate) fn restore_state(&mut self) -> Result<Option<RestoreState>, RowsError> {
        let key = keys::RESTORE_KEY;
        self.overlay.raw(key)?.map(|value| keys::decode(key, &value)).transpose()
    }

    pub(super) fn set_restore_state(&mut self, restore: &RestoreState) -> Result<(), RowsError> {
        let value = keys::encode(restore)?;
        self.overlay.set_raw(keys::RESTORE_KEY, Some(value))
    }

    /// Checks whether `next` may replace the settings: an incomplete namespace must not become
    /// writable, and a restore needs an unused one. Prepares the opening after a restore to a time.
    pub(crate) fn check_mode_change(&mut self, next: &Settings) -> Result<(), Failure> {
        let restoring = self.state.admission == Admission::Restoring;
        let restores = |settings: &Settings| {
            settings.backup_mode().is_some_and(|mode| match mode {
                BackupMode::Recovery => true,
                BackupMode::AsyncUpload => restoring,
                BackupMode::Disabled => false,
            })
        };
        let present = self.settings.clone().unwrap_or_default();
        let leaves_target =
            !next.restores_to_a_time() && present.restores_to_a_time() && !present.opens_restored();
        match &self.restore_state()? {
            Some(restore) if restore.phase != RestorePhase::Finished && !restores(next) => {
                let message = "The mode of the backup cannot change: the restore is not \
                               complete. Wait until it ends. If it failed, delete the cluster with \
                               its volumes and create a new one";
                return fail(ErrorKind::Io, message.into());
            }
            Some(restore)
                if restore.phase == RestorePhase::Finished
                    && restore.changeable_choice().is_some() =>
            {
                self.follow_settings(restore.clone(), &present, next)?;
            }
            Some(restore) if leaves_target && restore.phase == RestorePhase::Finished => {
                // The cluster of the backup was not fenced, and may have written blocks until now.
                self.skip_blocks(restore.started_ms)?;
            }
            None if restores(next) => {
                let root = self.overlay.inode(ROOT)?;
                if let Some(root) = root
                    && !self.is_untouched(&root)?
                {
                    let message = "The cluster has been used, so no backup can be restored into \
                                   it. Create a new cluster with mode Recovery";
                    return fail(ErrorKind::Io, message.into());
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Applies a step of the restore, if it is the next one.
    pub(crate) fn restore(&mut self, step: &RestoreStep) -> Result<Reply, Failure> {
        let Some(settings) = self.settings.clone() else {
            return Err(not_formed().into());
        };
        let RestoreStep { number, cursor, action } = step;
        let present = self.restore_state()?;
        let mode = backup::mode(&settings, self.state.admission, present.as_ref());
        if mode != BackupMode::Recovery {
            return fail(ErrorKind::Io, "The mode of the backup is not Recovery".into());
        }
        let (now, format) = (self.state.time_ms, self.state.format);
        let mut restore = match (present, action) {
            (Some(restore), _) => restore,
            (None, RestoreAction::Begin { .. } | RestoreAction::Choose(_)) => new_restore(now),
            (None, RestoreAction::Failed { reason }) => {
                // The leader could not even start.
                return Ok(self.fail_restore(new_restore(now), reason.clone())?);
            }
            (None, _) => return fail(ErrorKind::Io, "The restore has not started".into()),
        };
        let resumes = format.has(RESUMED_RESTORE)
            && restore.phase == RestorePhase::Finished
            && *action == RestoreAction::Begin { afresh: false };
        let follows_end =
            resumes || matches!(action, RestoreAction::Choose(_) | RestoreAction::Open { .. });
        let was_resumed = restore.is_resumed();
        // The numbers reject steps that a former leader sent.
        if (restore.phase != RestorePhase::Loading && !follows_end) || *number != restore.next_step
        {
            let message = format!("Expected restore step {}, got {number}", restore.next_step);
            return fail(ErrorKind::Io, message);
        }
        if !matches!(action, RestoreAction::Complete(_) | RestoreAction::Open { .. }) {
            // It holds only for the rows that were loaded before it.
            restore.flushed_through = 0;
        }
        match action {
            // As in a new cluster, the mode AsyncUpload now waits for the end of the restore.
            RestoreAction::Begin { .. } if resumes => {
                self.reopen_eras()?;
                (restore.phase, self.state.admission) =
                    (RestorePhase::Loading, Admission::Restoring);
            }
            RestoreAction::Begin { afresh } => {
                if *afresh && restore.rows > 0 {
                    self.delete_tree(&settings)?;
                    restore.rows = 0;
                }
                if restore.rows == 0 {
                    self.forget_pool_history()?;
                    self.forget_backed_up_settings()?;
                    self.remove_policies()?;
                }
            }
            RestoreAction::Fresh(rows) if self.can_copy(rows) => {
                self.copy_rows(rows)?;
                restore.rows += rows.len() as u64;
            }
            RestoreAction::Fresh(rows) => {
                // All rows are decoded first, so a step that fails changes nothing.
                let decoded =
                    decode_all(format, rows.iter().map(|(key, value)| (key, Some(value))))?;
                self.overlay.start_bulk_load();
                for (row, (key, value)) in decoded.into_iter().zip(rows) {
                    self.restore_row(row, key, Some(value), true)?;
                }
                restore.rows += rows.len() as u64;
            }
            RestoreAction::Changed(rows) => {
                let decoded =
                    decode_all(format, rows.iter().map(|(key, value)| (key, value.as_ref())))?;
                self.overlay.start_bulk_load();
                for (row, (key, value)) in decoded.into_iter().zip(rows) {
                    self.restore_row(row, key, value.as_ref(), false)?;
                }
                restore.rows += rows.len() as u64;
            }
            RestoreAction::Choose(choice) => self.choose(&mut restore, choice)?,
            RestoreAction::Open { ends_at_flushed } => {
                if *ends_at_flushed {
                    self.end_at_flushed(&mut restore)?;
                }
                return self.open_held(restore, &settings);
            }
            RestoreAction::EndAtFlushed => self.end_at_flushed(&mut restore)?,
            RestoreAction::Complete(totals) => {
                if let Some(reason) = self.find_mismatch(totals)? {
                    return Ok(self.fail_restore(restore, reason)?);
                }
                self.state.next_inode = self.state.next_inode.max(totals.next_inode);
                if self.in_format_1 {
                    self.state.time_ms = now.max(totals.time_ms);
                }
                // A margin would put the state id ahead of the clock, and so of a later restore.
                let margin =
                    if self.is_below_floor(totals.state_id)? { 0 } else { STATE_ID_MARGIN };
                self.state.state_id_base = totals.state_id.saturating_add(margin);
                self.finish_load(totals.time_ms)?;
                self.restart_restored_replacement()?;
                // Clients could not renew leases during the restore.
                self.state.leases_restarted_ms = now;
                restore.phase = RestorePhase::Finished;
                restore.ended_ms = Some(now);
            }
            RestoreAction::Failed { reason } => {
                return Ok(self.fail_restore(restore, reason.clone())?);
            }
        }
        restore.next_step += 1;
        restore.cursor = cursor.clone();
        self.set_restore_state(&restore)?;
        if restore.phase == RestorePhase::Finished {
            self.keep_restored_settings()?;
            self.admit_restored(&mut restore, &settings, was_resumed)?;
            self.settle_settings()?;
        }
        Ok(Reply::Done)
    }

    fn end_at_flushed(&mut self, restore: &mut RestoreState) -> Result<(), Failure> {
        if self.records_lines()? {
            restore.flushed_through = self.block_pool()?.last_generation_stamp;
        }
        Ok(())
    }

    fn fail_restore(&mut self, restore: RestoreState, reason: String) -> Result<Reply, RowsError> {
        let (phase, ended_ms) = (RestorePhase::Failed { reason }, Some(self.state.time_ms));
        self.set_restore_state(&RestoreState { phase, ended_ms, ..restore })?;
        Ok(Reply::Done)
    }

    /// Compares the namespace with the totals of the backup. Describes the differences, if any.
    fn find_mismatch(&mut self, expected: &BackupTotals) -> Result<Option<String>, Failure> {
        let Some(root) = self.overlay.inode(ROOT)? else {
            return Err(not_formed().into());
        };
        let usage = root.usage();
        let checksum = self.overlay.checksums()?.backup;
        let mut differences = Vec::new();
        if expected.next_inode > MAX_NUMBER {
            differences.push(format!("{} as the next inode's id", expected.next_inode));
        }
        for (what, expected, found) in [
            ("directories", expected.directories, usage.directories),
            ("files", expected.files, usage.files),
            ("bytes", expected.length, usage.length),
        ] {
            if expected != found {
                differences.push(format!("{found} {what} instead of {expected}"));
            }
        }
        if checksum != expected.checksum {
            let expected = expected.checksum;
            differences.push(format!("checksum {checksum:032x} instead of {expected:032x}"));
        }
        Ok((!differences.is_empty())
            .then(|| format!("{}: {}", backup::MISMATCH, differences.join(", "))))
    }

    /// Whether each of the new rows comes once, and is stored with the bytes that it has.
    fn can_copy(&self, rows: &[(Bytes, Bytes)]) -> bool {
        !self.in_format_1
            && self.state.format.has(LARGE_ACL_IN_INODE)
            && rows.is_sorted_by(|(key, _), (next, _)| key < next)
    }

    /// Checks and adds new rows. Those from which nothing is derived bypass the overlay's maps.
    fn copy_rows(&mut self, rows: &[(Bytes, Bytes)]) -> Result<(), Failure> {
        let format = self.state.format;
        let (copied, others) = check_rows(rows, |position| {
            let (key, value) = &rows[position];
            let row = decode(format, key, Some(value))?;
            let is_copied = match &row {
                Row::Inode(id, Some(inode)) => {
                    *id != ROOT && inode.file().is_none_or(|file| file.lease.is_none())
                }
                Row::Dentry(..) | Row::Raw => keys::is_covered(key),
                _ => false,
            };
            Ok(Checked { is_copied, rest: (!is_copied).then_some((row, key, value)) })
        })?;
        self.overlay.load(copied);
        for (row, key, value) in others {
            self.restore_row(row, key, Some(value), true)?;
        }
        Ok(())
    }

    /// Puts (`Some`) or deletes a row. `fresh`: the key is new, unless it is the root's.
    fn restore_row(
        &mut self,
        row: Row,
        key: &Bytes,
        value: Option<&Bytes>,
        fresh: bool,
    ) -> Result<(), RowsError> {
        self.load_move_in(key, value)?;
        self.load_move_out(key, value)?;
        self.load_policies(key, value)?;
        match row {
            Row::Inode(id, inode) => self.restore_inode(id, inode, fresh)?,
            Row::Dentry(parent, entry) => {
                let name = keys::dentry_name(key);
                if fresh && let Some(entry) = entry {
                    self.overlay.new_dentry(parent, name, entry);
                } else {
                    self.overlay.set_dentry(parent, name, entry)?;
                }
            }
            Row::Reap(id) => {
                let before = self.overlay.raw(key)?.is_some();
                match (before, value.is_some()) {
                    (false, true) => self.state.reap_roots += 1,
                    (true, false) => {
                        self.state.reap_roots = self.state.reap_roots.saturating_sub(1);
                    }
                    _ => {}
                }
                self.state.reap_from = self.state.reap_from.min(id);
                self.overlay.set_raw(key, value.cloned())?;
            }
            Row::Raw => match value {
                Some(value) if fresh => self.overlay.new_raw(key, value.clone()),
                value => self.overlay.set_raw(key, value.cloned())?,
            },
        }
        Ok(())
    }

    fn restore_inode(
        &mut self,
        id: u64,
        mut inode: Option<Arc<Inode>>,
        fresh: bool,
    ) -> Result<(), RowsError> {
        if !self.in_format_1
            && !self.state.format.has(LARGE_ACL_IN_INODE)
            && let Some(inode) = inode.as_mut().map(Arc::make_mut)
        {
            // Format 3 drops such an ACL, so the restore ends with a checksum that does not match.
            inode.acl = inode.acl.take().map(|acl| acl.placed(false));
        }
        let holder = |inode: &Arc<Inode>| Some(inode.file()?.lease.as_ref()?.holder.clone());
        let fresh = fresh && id != ROOT;
        let before = if fresh { None } else { self.overlay.inode(id)? };
        let (old, new) = (before.as_ref().and_then(holder), inode.as_ref().and_then(holder));
        if old != new {
            if let Some(old) = old {
                self.close_lease(&old, id)?;
            }
            if let Some(new) = new {
                self.open_lease(&new, id)?;
            }
        }
        match inode {
            Some(inode) if fresh => self.overlay.new_inode(inode),
            inode => self.overlay.set_inode(id, inode)?,
        }
        Ok(())
    }

    /// Deletes the whole tree, and creates a new root.
    fn delete_tree(&mut self, settings: &Settings) -> Result<(), RowsError> {
        self.overlay.delete_all();
        self.overlay.set_raw(keys::BLOCK_POOL_KEY, None)?;
        self.forget_pool_history()?;
        let moves = [keys::MOVE_IN_KEY, keys::MOVE_OUT_KEY];
        let others = [
            keys::CUT_BACK_PREFIX,
            keys::ROLLING_UPGRADE_KEY,
            keys::EC_POLICIES_KEY,
            keys::ROSTER_KEY,
        ];
        for prefix in others.into_iter().chain(moves) {
            for (key, value) in self.overlay.scan_raw(prefix, usize::MAX)? {
                self.overlay.set_known_raw(&key, Some(value), None);
            }
        }
        let State {
            next_inode: _,
            time_ms: _,
            checksum: _,
            open_files,
            reap_roots,
            reap_from,
            import: _,
            retry_cache: _,
            backup_checksum: _,
            state_id_base: _,
            leases_restarted_ms: _,
            subtree_checks: _,
            admission: _,
            format: _,
            keys_version: _,
            tokens_from_ms: _,
            drain_started_ms: _,
            census: _,
            enforced_defaults: _,
            policies: _,
            is_following,
            move_out,
        } = &mut self.state;
        *is_following = false;
        *move_out = MoveOutPhase::Serving;
        *open_files = 0;
        (*reap_roots, *reap_from) = (0, u64::MAX);
        let root = Inode::root(settings, self.state.time_ms);
        self.overlay.new_inode(Arc::new(root));
        Ok(())
    }

    /// Records how far the backup is complete. The change log may forget earlier changes.
    pub(crate) fn record_upload(&mut self, progress: UploadProgress) -> Result<Reply, RowsError> {
        let key = keys::UPLOAD_KEY;
        let present = match self.overlay.raw(key)? {
            Some(value) => keys::decode(key, &value)?,
            None => UploadProgress::default(),
        };
        let progress = UploadProgress {
            epoch: present.epoch.max(progress.epoch),
            index: present.index.max(progress.index),
            ..progress
        };
        let value = keys::encode(&progress)?;
        self.overlay.set_raw(key, Some(value))?;
        self.backed_up_index = Some(progress.index);
        Ok(Reply::Done)
    }
}

fn new_restore(started_ms: i64) -> RestoreState {
    RestoreState {
        phase: RestorePhase::Loading,
        cursor: Bytes::new(),
        next_step: 0,
        rows: 0,
        started_ms,
        ended_ms: None,
        flushed_through: 0,
        choice: None,
    }
}

fn decode_all<'r>(
    format: Format,
    rows: impl Iterator<Item = (&'r Bytes, Option<&'r Bytes>)>,
) -> Result<Vec<Row>, Failure> {
    let mut decoded = Vec::with_capacity(rows.size_hint().0);
    for (key, value) in rows {
        decoded.push(decode(format, key, value)?);
    }
    Ok(decoded)
}

fn decode(format: Format, key: &Bytes, value: Option<&Bytes>) -> Result<Row, Failure> {
    Row::decode(Origin::Backup, format, key, value)
        .or_else(|error| fail(ErrorKind::Io, format!("Invalid backup: {error}")))
}
