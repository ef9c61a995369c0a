//! Fetches the rows that lead to one state of the namespace, and has them merged off the runtime.

use std::io;
use std::path::PathBuf;

use futures::{StreamExt as _, TryStreamExt as _};
use metafs_sort::Sorter;

use super::error::Stop;
use super::merge::{Export, Journal};
use crate::frame::{Commit, DamagedRow, decode};
use crate::read;
use crate::read::parity::{self, Parity};
use crate::read::unreadable::read_row;
use crate::retry::Retrier;
use crate::store::{Key, Row, Store};
use crate::timeline::RestorePoint;

/// Large rows that are fetched at a time.
pub(super) const IN_FLIGHT: usize = 4;

/// A backup of fewer bytes is verified in less time than threads would take to pass it on.
const TINY: u64 = 64 << 10;

/// What a verification or an export may use, and where it reports.
pub struct Reading<'a> {
    /// Directory for a temporary file, if the journal does not fit into `memory`.
    pub scratch: PathBuf,
    /// Bytes in which the journal is sorted.
    pub memory: usize,
    /// Gets the percentage that is done.
    pub progress: &'a (dyn Fn(u8) + Sync),
}

impl<'a> Reading<'a> {
    /// Uses the default memory.
    pub fn new(scratch: PathBuf, progress: &'a (dyn Fn(u8) + Sync)) -> Self {
        Self { scratch, memory: 32 << 20, progress }
    }
}

impl std::fmt::Debug for Reading<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Reading").field("scratch", &self.scratch).finish_non_exhaustive()
    }
}

/// About how many bytes lead to a state.
pub(super) fn size(RestorePoint { base, last, .. }: &RestorePoint) -> u64 {
    base.bytes + last.chain_bytes.saturating_sub(base.start_bytes)
}

/// What a reader does with the parity of a base backup.
#[derive(Clone, Copy, Debug)]
pub(super) enum ParityUse {
    /// It computes a damaged row, as a restore does.
    Repair,
    /// It reports a damaged row, and checks the parity with this key.
    Verify(Option<Key>),
}

pub(super) struct Reader<'a> {
    pub store: &'a dyn Store,
    pub retrier: &'a Retrier,
    pub reading: &'a Reading<'a>,
    /// Bytes that were fetched.
    pub done: u64,
    /// About how many will be.
    pub total: u64,
}

impl Reader<'_> {
    /// Compares a state with its checksum. Returns the number of its rows.
    pub async fn check(
        &mut self,
        point: &RestorePoint,
        out: Option<Export>,
        parity_use: ParityUse,
    ) -> Result<u64, Stop> {
        let RestorePoint { base, chain, last } = point;
        let (store, retrier) = (self.store, self.retrier);
        let is_tiny = out.is_none() && size(point) < TINY;
        let sorter = Sorter::new(self.reading.memory, self.reading.scratch.clone());
        let mut reached = match read::commit(store, retrier, base.start).await {
            // An export does not need this batch, as the base backup has its changes.
            Err(_) if out.is_some() => None,
            start => Some(start?.0.to),
        };
        let mut journal = Journal::new(sorter, out);

        let batches = chain.batches_after(base.start).into_iter().flat_map(batch_keys);
        let mut commits = read::rows(store, retrier, batches, IN_FLIGHT);
        while let Some((key, row)) = commits.try_next().await? {
            let (Commit { from, to, parts, .. }, _) = decode(key, &row)?;
            if let Some(reached) = reached.filter(|reached| *reached != from) {
                let what = format!("starts at {from}, but the previous batch ends at {reached}");
                return Err(DamagedRow::new(key, what).into());
            }
            reached = Some(to);
            let parts = (0..parts).map(move |part| Key::part(key.epoch, key.number, part));
            let mut parts = read::rows(store, retrier, parts, IN_FLIGHT);
            while let Some((key, row)) = parts.try_next().await? {
                self.count(&row);
                journal = compute(is_tiny, move || journal.add(key, &row)).await?;
            }
            self.count(&row);
            journal = compute(is_tiny, move || journal.add(key, &row)).await?;
        }

        let mut merge = compute(is_tiny, move || journal.finish()).await?;
        let mut segments = read::rows(store, retrier, base.keys(), IN_FLIGHT);
        let mut sum = Parity::default();
        while let Some(read) = segments.next().await {
            let (key, row) = match parity_use {
                ParityUse::Repair => parity::repaired(store, retrier, base, read).await?,
                ParityUse::Verify(_) => read?,
            };
            self.count(&row);
            (merge, sum) = compute(is_tiny, move || {
                sum.add(&row.value);
                Ok((merge.add(key, &row)?, sum))
            })
            .await?;
        }
        if let ParityUse::Verify(Some(key)) = parity_use
            && read_row(store, retrier, key).await?.value != sum.into_row().value
        {
            return Err(DamagedRow::new(key, "does not match the base backup").into());
        }
        let checksum = last.totals.checksum;
        compute(is_tiny, move || merge.finish(checksum)).await
    }

    fn count(&mut self, row: &Row) {
        self.done += row.value.len() as u64;
        (self.reading.progress)((self.done * 100 / self.total.max(1)).min(99) as u8);
    }
}

fn batch_keys((epoch, first, last): (u64, u64, u64)) -> impl Iterator<Item = Key> {
    (first..=last).map(move |batch| Key::journal(epoch, batch))
}

pub(super) async fn compute<T: Send + 'static>(
    is_tiny: bool,
    work: impl FnOnce() -> Result<T, Stop> + Send + 'static,
) -> Result<T, Stop> {
    if is_tiny {
        work()
    } else {
        tokio::task::spawn_blocking(work).await.map_err(io::Error::from)?
    }
}
