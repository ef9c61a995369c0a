//! The parity of a base backup: one more row, from which any one of the others can be computed.
//!
//! It is the XOR of their values, each with its length before it. It needs no hash of its own,
//! because a computed row has one.

use bytes::Bytes;
use futures::TryStreamExt as _;

use super::unreadable::read_row;
use super::window;
use crate::frame::{DamagedRow, Segment, TAG_DATA, decode};
use crate::meta::{BaseBackup, Meta};
use crate::retry::Retrier;
use crate::store::{Key, Row, Store};

const IN_FLIGHT: usize = 4;
const LENGTH: usize = size_of::<u32>();

#[derive(Debug, Default)]
pub struct Parity(Vec<u8>);

impl Parity {
    pub fn add(&mut self, value: &[u8]) {
        self.0.resize(self.0.len().max(LENGTH + value.len()), 0);
        let (length, rest) = self.0.split_at_mut(LENGTH);
        xor(length, &(value.len() as u32).to_le_bytes());
        xor(rest, value);
    }

    /// Reads rows of a base backup, and adds them.
    pub async fn with_stored(
        mut self,
        store: &dyn Store,
        retrier: &Retrier,
        keys: Vec<Key>,
    ) -> Result<Self, DamagedRow> {
        let mut rows = window::rows(store, retrier, keys.into_iter(), IN_FLIGHT);
        while let Some(read) = rows.try_next().await? {
            self.add(&checked(read)?.1.value);
        }
        Ok(self)
    }

    pub fn into_row(self) -> Row {
        Row { tag: TAG_DATA, value: self.0.into() }
    }

    /// The row that is left after all others were added to the stored parity.
    fn remainder(&self) -> Option<Row> {
        let (length, rest) = self.0.split_first_chunk::<LENGTH>()?;
        let value = rest.get(..u32::from_le_bytes(*length) as usize)?;
        Some(Row { tag: TAG_DATA, value: Bytes::copy_from_slice(value) })
    }
}

fn xor(sum: &mut [u8], bytes: &[u8]) {
    sum.iter_mut().zip(bytes).for_each(|(sum, byte)| *sum ^= byte);
}

/// The key of the parity. It has the number of the last row, and so is kept as long as that row.
pub fn key_of(base: &BaseBackup) -> Option<Key> {
    base.keys().last().map(|last| Key { part: 1, ..last })
}

/// The key of the parity, if the base backup was written with one.
pub fn expected(meta: &Meta, base: &BaseBackup) -> Option<Key> {
    let first = meta.first_parity?;
    key_of(base).filter(|key| (key.epoch, key.number) >= (first.epoch, first.number))
}

/// Passes a row of a base backup on if it has its hash and its key.
fn checked((key, row): (Key, Row)) -> Result<(Key, Row), DamagedRow> {
    match decode::<Segment>(key, &row)?.0.key {
        found if found == key => Ok((key, row)),
        found => Err(DamagedRow::new(key, format!("holds {found}"))),
    }
}

/// The row that was read or, if that is damaged, the one that the parity and all other rows give.
pub async fn repaired(
    store: &dyn Store,
    retrier: &Retrier,
    base: &BaseBackup,
    read: Result<(Key, Row), DamagedRow>,
) -> Result<(Key, Row), DamagedRow> {
    let damage = match read.and_then(checked) {
        Ok(intact) => return Ok(intact),
        Err(damage) => damage,
    };
    let Some(computed) = compute(store, retrier, base, damage.key).await else {
        return Err(damage);
    };
    tracing::warn!(%damage, "computed a row of the base backup from its parity");
    Ok(computed)
}

async fn compute(
    store: &dyn Store,
    retrier: &Retrier,
    base: &BaseBackup,
    lost: Key,
) -> Option<(Key, Row)> {
    let stored = Parity(read_row(store, retrier, key_of(base)?).await.ok()?.value.into());
    let others = base.keys().filter(|key| *key != lost).collect();
    checked((lost, stored.with_stored(store, retrier, others).await.ok()?.remainder()?)).ok()
}
