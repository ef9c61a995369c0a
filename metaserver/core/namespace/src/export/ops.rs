//! Imports an export into an empty namespace, chunk by chunk; see [`crate::export`].
//!
//! Clients cannot change the namespace meanwhile. The settings are not imported.
//!
//! The block pool of the export replaces that of the cluster. So the DataNodes that have the blocks
//! of the imported files can register. Those that registered before the import cannot any more.

use bytes::Bytes;
use metafs_format::{Feature, Format};

use crate::batch::Batch;
use crate::batch::load::{Checked, check_rows};
use crate::blocks::block_ids::{Counters, MIN_GAP};
use crate::command::ImportChunk;
use crate::error::{ErrorKind, Failure, FsError, RowsError};
use crate::features::{EMPTY_TRASH, EVENTS, INODE_FLOOR, LARGE_ACL_IN_INODE, MOVE_IN};
use crate::inode::{Inode, ROOT};
use crate::keys::{self, Origin, Row, row_hash, table};
use crate::ops::fail;
use crate::path::resolve::not_formed;
use crate::reply::Reply;
use crate::rows::Rows;
use crate::snapshots::is_holder;
use crate::state::ImportProgress;

fn needs(row: &Row) -> Option<Feature> {
    let Row::Inode(_, Some(inode)) = row else { return None };
    inode.acl.as_ref()?.is_large_in_inode().then_some(LARGE_ACL_IN_INODE)
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Writes a chunk. Skips one that was applied before, so that clients can retry.
    pub(crate) fn import(&mut self, chunk: &ImportChunk) -> Result<Reply, Failure> {
        let Some(root) = self.overlay.inode(ROOT)? else {
            return Err(not_formed().into());
        };
        let progress = match self.state.import.clone() {
            Some(progress) => progress,
            None if self.is_untouched(&root)? => {
                ImportProgress { next_sequence: 0, last_key: Vec::new() }
            }
            None => {
                let message = "The namespace has been used. Import into a new cluster";
                return fail(ErrorKind::Io, message.into());
            }
        };
        if chunk.sequence < progress.next_sequence {
            return Ok(Reply::Done);
        }
        if chunk.sequence > progress.next_sequence {
            let message =
                format!("Expected import chunk {}, got {}", progress.next_sequence, chunk.sequence);
            return fail(ErrorKind::Io, message);
        }
        let last_key = if chunk.sequence == 0 { &[][..] } else { &progress.last_key[..] };
        let format = self.state.format;
        // The end of the import reads rows of its own chunk.
        let copies = chunk.finish.is_none() && !self.in_format_1 && format.has(MOVE_IN);
        let (copied, rows) = check_rows(&chunk.rows, |position| {
            let (key, value) = &chunk.rows[position];
            let before = position.checked_sub(1).map_or(last_key, |before| &chunk.rows[before].0);
            check_row(format, before, (key, value), copies)
        })?;
        if !self.in_format_1 {
            format.require(rows.iter().find_map(|row| row.needs)).map_err(FsError::from)?;
        }
        let replacing = self.check_replacement(chunk)?;
        if let Some(expected) = chunk.finish {
            let checksum = self.checksum_with(&chunk.rows)?;
            if checksum != expected {
                let message = format!(
                    "The imported rows have checksum {checksum:032x}, but the export has \
                     {expected:032x}. Import into a new cluster"
                );
                return fail(ErrorKind::Io, message);
            }
        }
        self.overlay.start_bulk_load();
        for (Imported { row, is_copied, .. }, (key, value)) in rows.into_iter().zip(&chunk.rows) {
            if **key == *keys::BLOCK_POOL_KEY {
                self.forget_pool_history()?;
            }
            self.load_move_in(key, Some(value))?;
            self.load_move_out(key, Some(value))?;
            self.load_policies(key, Some(value))?;
            self.count_row(&row, key);
            if !is_copied {
                self.import_row(row, key, value)?;
            }
        }
        self.overlay.load(copied);
        if let Some(record) = replacing {
            self.continue_replacement(&record)?;
        }
        self.state.import = match (chunk.finish, chunk.rows.last()) {
            (Some(_), _) => None,
            (None, last) => Some(ImportProgress {
                next_sequence: progress.next_sequence + 1,
                last_key: last.map_or(progress.last_key, |(key, _)| key.to_vec()),
            }),
        };
        if chunk.finish.is_some() {
            // Clients could not renew leases during the import.
            self.state.leases_restarted_ms = self.state.time_ms;
            // An export has no time, but it is not older than its root.
            let root_ms = self.overlay.inode(ROOT)?.map_or(0, |root| root.mtime);
            self.finish_load(root_ms)?;
            self.settle_settings()?;
        }
        Ok(Reply::Done)
    }

    /// Ends an import or a restore of rows from the time `since_ms`.
    pub(crate) fn finish_load(&mut self, since_ms: i64) -> Result<(), RowsError> {
        if self.state.format.has(EMPTY_TRASH) {
            // The rows may have a trash that was never emptied.
            self.overlay.set_raw(keys::TRASH_KEY, None)?;
        }
        self.forget_loaded_seals()?;
        self.start_survey()?;
        self.forget_accounts()?;
        self.record_time_jump(since_ms)?;
        if self.state.format.has(EVENTS) {
            // So a reader of events from another cluster finds a gap.
            self.raise_state_id();
        }
        if self.state.format.has(INODE_FLOOR) {
            // Snapshots may have inodes with higher ids than any live one.
            self.state.next_inode = self.state.next_inode.max(self.snapshot_counters()?.horizon);
        }
        // HDFS gives out the next ids as long as the cluster follows it.
        if self.state.format.has(INODE_FLOOR) && !self.state.is_following {
            self.skip_inodes();
        }
        self.skip_blocks(since_ms)?;
        self.close_eras()
    }

    /// Skips the inode ids of files that the loaded rows lack. Their readers may still run, and
    /// know a file by its id.
    ///
    /// The floor of block ids grows with the clock, so it also covers a cluster that has loaded the
    /// same rows earlier. Ids are above it only after a wrong clock.
    pub(crate) fn skip_inodes(&mut self) {
        let (next, floor) = (self.state.next_inode, Counters::floor(self.now()).block);
        self.state.next_inode = if next <= floor { floor } else { next + MIN_GAP };
    }

    /// Whether no inode but the root was ever created.
    pub(crate) fn is_untouched(&self, root: &Inode) -> Result<bool, RowsError> {
        self.state.is_untouched(root, self.overlay.checksums()?.all)
    }

    /// Derives the counters of the state from a row.
    fn count_row(&mut self, row: &Row, key: &[u8]) {
        match *row {
            Row::Inode(id, _) if !is_holder(id) => {
                self.state.next_inode = self.state.next_inode.max(id + 1);
            }
            Row::Reap(id) => {
                self.state.reap_roots += 1;
                self.state.reap_from = self.state.reap_from.min(id);
            }
            Row::Raw if key.first() == Some(&table::LEASE_FILE) => self.state.open_files += 1,
            Row::Inode(..) | Row::Dentry(..) | Row::Raw => {}
        }
    }

    fn import_row(&mut self, row: Row, key: &Bytes, value: &Bytes) -> Result<(), RowsError> {
        match row {
            Row::Inode(id, inode) => self.overlay.set_inode(id, inode),
            Row::Dentry(parent, entry) => {
                self.overlay.set_dentry(parent, keys::dentry_name(key), entry)
            }
            Row::Reap(_) | Row::Raw => self.overlay.set_raw(key, Some(value.clone())),
        }
    }

    /// Computes the checksum of the namespace with `rows`.
    fn checksum_with(&mut self, rows: &[(Bytes, Bytes)]) -> Result<u128, Failure> {
        let mut sum = self.overlay.checksums()?.all;
        let mut scratch = Vec::new();
        for (key, value) in rows.iter().filter(|(key, _)| keys::is_covered(key)) {
            // The root is the only covered row that an import can replace.
            if **key == *keys::inode(ROOT)
                && let Some(root) = self.overlay.inode(ROOT)?
            {
                let before = keys::encode(&*root)?;
                sum = sum.wrapping_sub(row_hash(key, &before, &mut scratch));
            }
            sum = sum.wrapping_add(row_hash(key, value, &mut scratch));
        }
        Ok(sum)
    }
}

/// A checked row.
struct Imported {
    /// It lacks the inode if it is copied, so that the thread that has decoded that also frees it.
    row: Row,
    is_copied: bool,
    needs: Option<Feature>,
}

/// Decodes a row, and checks that it follows the key `before` and is encoded exactly as this
/// version does.
fn check_row(
    format: Format,
    before: &[u8],
    (key, value): (&[u8], &Bytes),
    copies: bool,
) -> Result<Checked<Imported>, Failure> {
    if key <= before {
        return fail(ErrorKind::Io, "The rows of the import are not in order".into());
    }
    let row = Row::decode(Origin::Export, format, key, Some(value))
        .or_else(|error| fail(ErrorKind::Io, format!("Invalid import: {error}")))?;
    let needs = needs(&row);
    // The keys ascend in an unused namespace, so only the root replaces a covered row.
    let is_copied = copies && keys::is_covered(key) && !matches!(row, Row::Inode(ROOT, _));
    let row = match row {
        Row::Inode(id, _) if is_copied => Row::Inode(id, None),
        other => other,
    };
    Ok(Checked { is_copied, rest: Some(Imported { row, is_copied, needs }) })
}
