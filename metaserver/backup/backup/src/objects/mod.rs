//! Implements [`Store`] over any object store that can "create if absent".
//!
//! Each row is an object with the row's value. `docs/adr/0064-object-stores.md` has the reasons.
//! [`Requests`] has the rules that the block backup follows too.

mod interface;
mod names;
mod prefix;
mod probe;
mod records;
mod repair;
mod requests;
mod revisions;
mod table;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use tokio::time::Instant;

pub use interface::{Entry, IfExists, Objects, Reply};
pub use names::{DIRECTORIES, Name};
use prefix::{PAGE, Prefix};
pub use requests::{Content, Requests, once};

use crate::frame::{Seal, TAG_DATA, TAG_SEAL, decode, encode};
use crate::retry::Random;
use crate::store::{Area, Expect, Key, OperationError, Row, Store, StoreErrorKind};

/// Time between two probes. An administrator can replace or reconfigure the store at any time.
const PROBE_INTERVAL: Duration = Duration::from_secs(3600);

/// Probes that a refused store must pass in a row. Callers retry, so it would pass one by luck.
const PROBES_AFTER_FAILURE: u32 = 50;

/// No seal has more bytes, and hardly any commit row so few.
const MAX_SEAL: u64 = 56;

/// The backups under one prefix of a bucket.
#[derive(Clone, Debug)]
pub struct ObjectBackup {
    prefix: Prefix,
    random: Random,
    kept_revisions: i64,
    /// When the store passed the probe; `None`: the next write must check the store first.
    probed: Arc<Mutex<Option<Instant>>>,
    /// What is left of [`PROBES_AFTER_FAILURE`].
    owed_probes: Arc<AtomicU32>,
}

impl ObjectBackup {
    pub fn new(objects: Arc<dyn Objects>, prefix: &str, random: Random) -> Self {
        let prefix = Prefix::new(objects, prefix);
        let (probed, owed_probes) = Default::default();
        Self { prefix, random, kept_revisions: revisions::KEPT, probed, owed_probes }
    }

    /// Keeps another number of revisions of the metadata row. All clients must agree on it.
    pub fn keeping(self, revisions: u8) -> Self {
        Self { kept_revisions: revisions.max(1).into(), ..self }
    }

    /// Deletes all backups under the prefix. `deleted` gets the number of objects of each step.
    ///
    /// # Errors
    /// If objects may be left. Another call continues.
    pub async fn destroy(&self, deleted: &(dyn Fn(u64) + Sync)) -> Result<(), OperationError> {
        table::destroy(&self.prefix, self.random.nonce() as u64, deleted).await
    }

    /// The id of the cluster whose backup an interrupted [`Self::destroy`] has left, if known.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub async fn partly_deleted(&self) -> Result<Option<String>, OperationError> {
        table::partly_deleted(&self.prefix).await
    }

    /// Completes a [`Self::destroy`] that was interrupted. Returns whether there was one.
    ///
    /// # Errors
    /// If objects may be left.
    pub async fn finish_deletion(
        &self,
        deleted: &(dyn Fn(u64) + Sync),
    ) -> Result<bool, OperationError> {
        table::finish_deletion(&self.prefix, deleted).await
    }

    /// Probes the store, unless it has passed within `interval`.
    ///
    /// # Errors
    /// If the store fails, or cannot fence a former owner.
    pub async fn probe(&self, interval: Duration) -> Result<(), OperationError> {
        while self.probed.lock().is_none_or(|at| at.elapsed() >= interval) {
            probe::probe(&self.prefix, self.random.nonce() as u64).await?;
            if self.owed_probes.try_update(Relaxed, Relaxed, |owed| owed.checked_sub(1)).is_err() {
                *self.probed.lock() = Some(Instant::now());
                self.prefix.remove_leftovers().await;
            }
        }
        Ok(())
    }

    async fn write(&self, key: Key, row: Row, expect: Expect) -> Result<(), OperationError> {
        if self.probed.lock().is_none() {
            table::newest_revision(&self.prefix).await?;
        }
        // Only heartbeats repeat the probe, so that the journal does not wait for it.
        self.probe(if key == Key::META { PROBE_INTERVAL } else { Duration::MAX }).await?;
        let if_exists = match expect {
            _ if key == Key::META => {
                return revisions::write(&self.prefix, row, expect, self.kept_revisions).await;
            }
            Expect::Anything => IfExists::Replace,
            Expect::Absent => IfExists::Fail,
            Expect::Tag(_) => {
                return Err(StoreErrorKind::Rejected
                    .error(format!("{key} has no revisions"))
                    .into());
            }
        };
        self.prefix.put(Name::Row(key), row.value, if_exists).await
    }

    /// After these errors, writes of rows could succeed and make the backup look up to date.
    fn stop_writes_after(&self, error: &OperationError) {
        use StoreErrorKind::{ForeignTable, NoBucket, NoTable, Unsafe};
        if let OperationError::Store(error) = error
            && matches!(error.kind, ForeignTable | NoBucket | NoTable | Unsafe)
        {
            if error.kind == Unsafe {
                self.owed_probes.store(PROBES_AFTER_FAILURE, Relaxed);
            }
            *self.probed.lock() = None;
        }
    }
}

/// The row that an object stands for. Its tag is not stored, as the value shows it.
pub fn row_of(key: Key, value: Bytes) -> Row {
    let row = Row { tag: TAG_SEAL, value };
    let is_seal = may_be_seal(key, row.value.len() as u64)
        && decode::<Seal>(key, &row).is_ok_and(|(seal, _)| encode(TAG_SEAL, &seal, &[]) == row);
    if is_seal { row } else { Row { tag: TAG_DATA, ..row } }
}

fn may_be_seal(key: Key, size: u64) -> bool {
    key.area == Area::Journal && size <= MAX_SEAL
}

#[async_trait]
impl Store for ObjectBackup {
    async fn prepare(&self, create: bool) -> Result<(), OperationError> {
        if !create {
            return table::newest_revision(&self.prefix).await.map(drop);
        }
        self.probe(PROBE_INTERVAL).await.inspect_err(|error| self.stop_writes_after(error))?;
        table::create(&self.prefix).await
    }

    async fn get(&self, key: Key) -> Result<Option<Row>, OperationError> {
        if key == Key::META {
            let row = revisions::read(&self.prefix, self.kept_revisions).await;
            return row.inspect_err(|error| self.stop_writes_after(error));
        }
        match self.prefix.get(Name::Row(key)).await? {
            Some(value) => Ok(Some(row_of(key, value))),
            // A missing row means damage, unless the whole backup is gone.
            None => table::newest_revision(&self.prefix).await.map(|_| None),
        }
    }

    async fn revision(&self, tag: i64) -> Result<Option<Row>, OperationError> {
        revisions::read_earlier(&self.prefix, tag, self.kept_revisions).await
    }

    async fn put(&self, key: Key, row: Row, expect: Expect) -> Result<(), OperationError> {
        let Err(error) = self.write(key, row, expect).await else { return Ok(()) };
        self.stop_writes_after(&error);
        if let (OperationError::Store(error), Expect::Tag(known)) = (&error, expect)
            && error.kind == StoreErrorKind::ForeignTable
        {
            table::restore_marker(&self.prefix, known).await?;
        }
        Err(error)
    }

    async fn delete(&self, keys: Vec<Key>) -> Result<(), OperationError> {
        self.prefix.delete(keys.into_iter().map(Name::Row).collect()).await
    }

    async fn list(
        &self,
        from: Key,
        to: Key,
        limit: usize,
    ) -> Result<Vec<(Key, i64)>, OperationError> {
        let (start, after) = (names::start_of_area(from.area), names::before(from).map(Name::Row));
        let mut rows = Vec::new();
        for (name, size) in self.prefix.list(&start, after, limit.min(PAGE)).await? {
            let key = match name {
                Name::Row(key) if key < to => key,
                _ => break,
            };
            let value = match may_be_seal(key, size) {
                true => self.prefix.get(name).await,
                false => Ok(None),
            };
            match value {
                Ok(value) => rows.push((key, value.map_or(TAG_DATA, |v| row_of(key, v).tag))),
                // Seals stay for ever, so a lifecycle rule archives them.
                Err(error) if error.is_refused() => rows.push((key, TAG_SEAL)),
                // The caller continues here, and need not read all seals again.
                Err(_) if !rows.is_empty() => break,
                Err(error) => return Err(error),
            }
        }
        Ok(rows)
    }
}

impl fmt::Display for ObjectBackup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.prefix.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::frame::Position;

    #[test]
    fn the_largest_seal_is_recognised_and_a_truncated_row_is_no_seal() {
        let (key, position) = (Key::journal(1, 1), Position { epoch: u64::MAX, batch: u64::MAX });
        let seal = encode(TAG_SEAL, &Seal { position, by: u64::MAX }, &[]);
        assert_eq!(row_of(key, seal.value.clone()), seal);
        for length in 0..seal.value.len() {
            assert_eq!(row_of(key, seal.value.slice(..length)).tag, TAG_DATA);
        }
    }
}
