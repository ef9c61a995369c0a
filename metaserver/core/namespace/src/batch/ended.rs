//! Encodes the changes of a batch. That reads no rows, so another thread can do it.

use std::sync::Arc;

use crate::batch::checksum::{Checksums, RowEncoder};
use crate::batch::layer::Layer;
use crate::error::RowsError;
use crate::keys;
use crate::rows::Changes;
use crate::rows::changes::RowChange;
use crate::state::State;

/// A batch whose commands have run.
pub struct Ended {
    pub(super) layer: Arc<Layer>,
    pub(super) loaded: Option<RowEncoder>,
    /// All that does not follow from the rows.
    pub(super) changes: Changes,
}

impl Ended {
    /// What the next batch must see, if it starts before this one is committed.
    ///
    /// `None`: it must wait, because this one has loaded rows or deleted a range of them.
    pub fn layer(&self) -> Option<Arc<Layer>> {
        let slots = &self.layer.slots;
        (!slots.bulk_load && slots.cleared.is_empty()).then(|| self.layer.clone())
    }

    /// Returns the changes, each row once. `committed` is the state after all earlier batches.
    ///
    /// # Errors
    /// If a value cannot be encoded.
    pub fn encode(self, committed: &State) -> Result<Changes, RowsError> {
        let Layer { slots, state, .. } = &*self.layer;
        let (Changes { rows, inodes, dentries, .. }, added) = slots.encode(self.loaded)?;
        let mut changes = Changes { rows, inodes, dentries, ..self.changes };
        changes.cleared.clone_from(&slots.cleared);
        changes.is_bulk_load = slots.bulk_load;
        if changes.log_for_backup {
            changes.reverted = slots.reverted_keys();
        }
        let sums = slots.kept_of(Checksums::of(committed)) + added;
        let state = State { checksum: sums.all, backup_checksum: sums.backup, ..state.clone() };
        let mut put = |key: &[u8], value: &[u8]| {
            changes.rows.push(RowChange { key, value: Some(value), is_new: false });
        };
        if state != *committed {
            put(keys::STATE_KEY, &keys::encode(&state)?);
            changes.state = Some(state);
        }
        if let Some(settings) = &changes.settings {
            put(keys::SETTINGS_KEY, &keys::encode(&**settings)?);
        }
        Ok(changes)
    }
}
