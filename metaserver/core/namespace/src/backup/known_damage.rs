//! Keeps what a leader knows about damage in the backup for the next leader.
//!
//! The store cannot do that, because a damaged store may also refuse all writes.

use serde::{Deserialize, Serialize};

use crate::keys::{self, KNOWN_DAMAGE_KEY};
use crate::path::resolve::Tree;
use crate::rows::read_row;
use crate::{Batch, Rows, RowsError, View};

/// Damage in the backup of the namespace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundDamage {
    pub found_ms: i64,
    pub message: String,
    /// The base backup that must be replaced; `None`: the damage is in an earlier one.
    pub base: Option<u128>,
    /// The chain that must not be continued; `None`: its journal is intact.
    pub chain: Option<u64>,
    /// The verification before this one found damage, too.
    pub is_repeated: bool,
}

/// What damage in either part has left to do for the block backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarm {
    /// The store may still promise a complete time that is withdrawn.
    pub is_withdrawing: bool,
    pub needs_sample: bool,
    pub needs_full_read: bool,
    /// The blocks that the history has lost, each with the last time that needs it.
    pub lost_history: Vec<(u64, i64)>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownDamage {
    /// With the address of the damaged backup.
    pub namespace: Option<(String, FoundDamage)>,
    pub alarm: Alarm,
}

/// Replaces one field of [`KnownDamage`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DamageNote {
    Namespace(Option<(String, FoundDamage)>),
    Alarm(Alarm),
}

impl<R: Rows + ?Sized> View<'_, R> {
    /// # Errors
    /// If the row cannot be read.
    pub fn known_damage(&self) -> Result<KnownDamage, RowsError> {
        Ok(read_row(self.rows(), KNOWN_DAMAGE_KEY)?.unwrap_or_default())
    }
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn note_damage(&mut self, note: &DamageNote) -> Result<(), RowsError> {
        let mut known: KnownDamage = self.row(KNOWN_DAMAGE_KEY)?.unwrap_or_default();
        match note {
            DamageNote::Namespace(damage) => known.namespace.clone_from(damage),
            DamageNote::Alarm(alarm) => known.alarm.clone_from(alarm),
        }
        let value = (known != KnownDamage::default()).then(|| keys::encode(&known)).transpose()?;
        self.overlay.set_raw(KNOWN_DAMAGE_KEY, value)
    }
}
