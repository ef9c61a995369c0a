//! Continues the searches that [`super::keepers`] has broken off.
//!
//! A *stray* is a version with charged bytes under a snapshot that lacks its file. Only the root
//! counts those bytes. The merge passes a stray on like a row of a deleted snapshot.

use super::charges::Ledger;
use super::merge::MAX_LEVELS;
use crate::batch::Batch;
use crate::error::RowsError;
use crate::keys;
use crate::ops::reap::MAX_BYTES;
use crate::path::resolve::Tree as _;
use crate::quota::usage::Delta;
use crate::reply::Reply;
use crate::rows::Rows;
use crate::snapshots::SnapshotRef;
use crate::snapshots::covers::newest_below;
use crate::snapshots::fields::Held;
use crate::snapshots::keys::{Section, changed, stray, stray_parts};

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Charges `space` to the root for a version, and queues that version for the merge.
    pub(super) fn charge_stray(
        &mut self,
        ledger: &mut Ledger,
        at: SnapshotRef,
        row: &[u8],
        space: i64,
    ) -> Result<(), RowsError> {
        let key = stray(at, row);
        let charged: Option<i64> = self.row(&key)?;
        if charged.is_none() {
            self.count_merges(1)?;
        }
        let sum = charged.unwrap_or(0).saturating_add(space);
        self.overlay.set_raw(&key, Some(keys::encode(&sum)?))?;
        self.charge_root(ledger, at, space)
    }

    /// Passes on up to `limit` strays. No deleted snapshot may have rows.
    pub(super) fn merge_strays(&mut self, limit: u32) -> Result<Reply, RowsError> {
        let (mut ledger, mut done, mut bytes) = (Ledger::default(), 0, 0);
        while done < limit
            && bytes < MAX_BYTES
            && ledger.walks.levels < MAX_LEVELS
            && let Some((key, value)) = self.first_row(&Section::Strays.prefix(), &[])?
        {
            let (at, row) = stray_parts(&key).ok_or_else(|| keys::corrupt(&key, "key".into()))?;
            let (index, charged): (_, i64) = (changed(at, row), keys::decode(&key, &value)?);
            self.overlay.set_raw(&key, None)?;
            self.count_merges(-1)?;
            // The merge of a deleted snapshot has already taken its versions and its charges.
            if self.overlay.raw(&index)?.is_some() {
                let previous = newest_below(self, at.root, at.id)?;
                bytes += self.merge_row(&mut ledger, at, previous.as_ref(), &index)?;
                self.charge_root(&mut ledger, at, charged.saturating_neg())?;
            }
            done += 1;
        }
        Ok(Reply::Progress { done, more: done > 0 && self.snapshot_counters()?.merging > 0 })
    }

    fn charge_root(
        &mut self,
        ledger: &mut Ledger,
        at: SnapshotRef,
        space: i64,
    ) -> Result<(), RowsError> {
        self.charge_unshown(
            ledger,
            at,
            at.root,
            Held { all: Delta { space, ..Delta::NONE }, cut: 0 },
        )
    }
}
