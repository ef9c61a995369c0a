//! Collects the marks of blocks from all states that a backup can restore, in bounded memory.
//!
//! The changes of block rows are sorted by key and time, and merged with their base backup. That
//! gives each version of a row, and the time at which the next one has replaced it.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use futures::future::BoxFuture;
use futures::{StreamExt as _, TryStreamExt as _};
use metafs_namespace::block_backup::Era;
use metafs_namespace::blocks::FileBlock;
use metafs_namespace::keys::{self, ERAS_KEY, table};
use metafs_sort::{Sorted, Sorter};

use super::reader::{IN_FLIGHT, compute};
use super::{ReadError, Stop, current_meta, judge};
use crate::frame::Position;
use crate::inspect::table_exists;
use crate::meta::{BlockObjects, Meta};
use crate::pack::Change;
use crate::read;
use crate::retry::Retrier;
use crate::store::Store;
use crate::timeline::{self, RestorePoint};

/// The [`MarkedBlock::until_ms`] of the latest state.
pub const LATEST: i64 = i64::MAX;
/// Bytes of each of the two sorters.
const MEMORY: usize = 16 << 20;

/// Which marks are collected.
#[derive(Clone, Debug)]
pub struct Selection {
    /// Gives the id of a block its place in the result. No place may be the start of another one.
    pub order: fn(u64) -> String,
    /// Without it, the latest state adds only the marks that are flagged as damaged.
    pub with_latest: bool,
    /// The ids of the blocks; `None`: all.
    pub only: Option<BTreeSet<u64>>,
}

/// A version of a row that has a mark, or belongs to the complete time.
#[derive(Clone, Debug)]
pub struct MarkedBlock {
    pub row: FileBlock,
    /// The position of its namespace's eras in [`Summary::eras`].
    pub period: usize,
    /// States before this time have it.
    pub until_ms: i64,
    /// The complete time needs more of it than its mark covers.
    pub is_promised: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Summary {
    pub objects: BlockObjects,
    pub eras: Vec<Vec<Era>>,
    /// The collected marks, and their valid bytes.
    pub marks: u64,
    pub bytes: u64,
    /// Blocks of the latest state with bytes that no mark covers yet.
    pub unmarked: u64,
}

/// The marks in the selected order, and those of one block from the newest on.
pub struct Marks(Sorted);

impl Marks {
    /// Takes the next mark.
    ///
    /// # Errors
    /// If the temporary file fails.
    pub fn pop(&mut self) -> io::Result<Option<MarkedBlock>> {
        if self.0.peek().is_none() {
            return Ok(None);
        }
        let (key, value) = self.0.pop()?.unwrap_or_default();
        let (until_ms, value) = split_number(value)?;
        let (period, value) = split_number(value)?;
        let (promised, value) = split_number(value)?;
        let row = keys::decode(key, value).map_err(io::Error::other)?;
        Ok(Some(MarkedBlock { row, period: period as usize, until_ms, is_promised: promised != 0 }))
    }
}

fn split_number(bytes: &[u8]) -> io::Result<(i64, &[u8])> {
    let (number, rest) = bytes.split_first_chunk::<8>().ok_or(io::ErrorKind::UnexpectedEof)?;
    Ok((i64::from_be_bytes(*number), rest))
}

/// Leaves out the states whose objects may have expired. `None`: there is no block backup.
///
/// # Errors
/// If the backup of the namespace is absent or damaged, or a temporary file in `scratch` fails.
pub fn collect<'a>(
    store: &'a dyn Store,
    retrier: &'a Retrier,
    scratch: &'a Path,
    selection: &'a Selection,
) -> BoxFuture<'a, Result<Option<(Summary, Marks)>, ReadError>> {
    Box::pin(async move {
        if !table_exists(store, retrier).await {
            return Err(ReadError::NoBackup);
        }
        loop {
            let meta = current_meta(store, retrier).await?;
            let Some(objects) = meta.blocks.clone() else { return Ok(None) };
            let versions = Versions::new(selection.clone(), objects, scratch);
            let stop = match read_all(store, retrier, scratch, &meta, versions).await {
                Ok(found) => return Ok(Some(found)),
                Err(stop) => stop,
            };
            // Otherwise the owner has replaced a base backup meanwhile.
            if let Some(damage) = judge(store, retrier, stop, None, true).await? {
                return Err(ReadError::Damaged(vec![damage]));
            }
        }
    })
}

async fn read_all(
    store: &dyn Store,
    retrier: &Retrier,
    scratch: &Path,
    meta: &Meta,
    mut versions: Versions,
) -> Result<(Summary, Marks), Stop> {
    let latest = timeline::latest(store, retrier, meta).await?;
    let from_ms = timeline::base_from_ms(store, retrier, meta).await?;
    (versions.from_ms, versions.end_ms) = (meta.with_objects_from(from_ms), Some(LATEST));
    let complete = meta.latest_point();
    let within = complete.filter(|point| meta.backup_with(point) == meta.backup());
    let at = within.map(|point| point.position);
    versions = read_period(store, retrier, scratch, &latest, at, versions).await?;
    if let Some(point) = complete.filter(|_| within.is_none()) {
        let state = timeline::of_point(store, retrier, meta, &point).await?;
        (versions.from_ms, versions.end_ms) = (LATEST, Some(point.time_ms));
        versions =
            read_period(store, retrier, scratch, &state, Some(point.position), versions).await?;
    }
    let mut continued = Some(latest.chain.id);
    for period in meta.history.periods.iter().rev() {
        if period.damaged || period.chain.time_ms <= versions.summary.objects.from_ms {
            continued = None;
            continue;
        }
        let point = RestorePoint::end_of(store, retrier, &period.base, &period.chain).await?;
        let is_continued = continued.replace(period.chain.id) == Some(period.chain.id);
        versions.from_ms = meta.with_objects_from(period.from_ms);
        versions.end_ms = (!is_continued).then_some(period.chain.time_ms);
        versions = read_period(store, retrier, scratch, &point, None, versions).await?;
    }
    let Versions { summary, found, .. } = versions;
    compute(false, move || Ok((summary, Marks(found.finish()?)))).await
}

/// `complete`: the batch of the complete time. Its state counts even behind the horizon.
async fn read_period(
    store: &dyn Store,
    retrier: &Retrier,
    scratch: &Path,
    RestorePoint { base, chain, .. }: &RestorePoint,
    complete: Option<Position>,
    mut versions: Versions,
) -> Result<Versions, Stop> {
    let mut journal = Journal::new(scratch);
    versions.complete = complete.map(|_| 0);
    let mut commits = read::commits(store, retrier, chain, base.start, IN_FLIGHT).boxed();
    while let Some((commit, last)) = commits.try_next().await? {
        let time_ms = commit.time_ms;
        let mut parts = read::parts(store, retrier, &commit, 0, IN_FLIGHT).boxed();
        while let Some(changes) = parts.try_next().await? {
            journal = compute(false, move || journal.record(time_ms, &changes)).await?;
        }
        journal = compute(false, move || journal.record(time_ms, &last)).await?;
        if complete == Some(commit.position) {
            versions.complete = Some(journal.changes);
        }
    }
    versions.journal = compute(false, move || Ok(journal.sorter.finish()?)).await?;
    let mut segments = read::base(store, retrier, base, 0, IN_FLIGHT).boxed();
    while let Some(rows) = segments.try_next().await? {
        if rows.first().is_some_and(|row| row.key.first() > Some(&table::BLOCK)) {
            break;
        }
        versions = compute(false, move || versions.merge(&rows)).await?;
    }
    compute(false, move || versions.end_period()).await
}

fn is_wanted(change: &&Change) -> bool {
    change.key.first() == Some(&table::BLOCK) || change.key == ERAS_KEY
}

/// Maps the key of a row and a serial number to a time and the new value. A deletion is empty.
struct Journal {
    sorter: Sorter,
    changes: u64,
}

impl Journal {
    fn new(scratch: &Path) -> Self {
        Self { sorter: Sorter::new(MEMORY, scratch.to_owned()), changes: 0 }
    }

    fn record(mut self, time_ms: i64, changes: &[Change]) -> Result<Self, Stop> {
        for Change { key, value } in changes.iter().filter(is_wanted) {
            self.changes += 1;
            let key = [&key[..], &self.changes.to_be_bytes()[..]].concat();
            let value = [&time_ms.to_be_bytes()[..], value.as_deref().unwrap_or_default()].concat();
            self.sorter.push(&key, Some(&value))?;
        }
        Ok(self)
    }
}

/// Takes the versions of each row in their order. It blocks.
struct Versions {
    selection: Selection,
    summary: Summary,
    found: Sorter,
    /// The next fields are about one base backup and its journal.
    journal: Sorted,
    /// No restorable state has a version that was replaced by this time.
    from_ms: i64,
    /// The end of its last state; `None`: the next period starts with that state.
    end_ms: Option<i64>,
    eras: Vec<Era>,
    /// The key and the value of the version that was taken last.
    last: (Vec<u8>, Vec<u8>),
    /// The serial number of its change; 0: it is from the base backup.
    serial: u64,
    /// The complete time has the changes up to this serial number.
    complete: Option<u64>,
}

impl Versions {
    fn new(selection: Selection, objects: BlockObjects, scratch: &Path) -> Self {
        Self {
            selection,
            summary: Summary { objects, ..Summary::default() },
            found: Sorter::new(MEMORY, scratch.to_owned()),
            journal: Sorted::default(),
            from_ms: 0,
            end_ms: None,
            eras: Vec::new(),
            last: Default::default(),
            serial: 0,
            complete: None,
        }
    }

    /// Takes the next rows of the base backup.
    fn merge(mut self, rows: &[Change]) -> Result<Self, Stop> {
        for Change { key, value } in rows.iter().filter(is_wanted) {
            while self.journal.peek().is_some_and(|next| next < &key[..]) {
                self.take_change()?;
            }
            self.take(key.to_vec(), value.as_deref().unwrap_or_default().to_vec(), 0, 0)?;
        }
        Ok(self)
    }

    fn end_period(mut self) -> Result<Self, Stop> {
        while self.journal.peek().is_some() {
            self.take_change()?;
        }
        self.take(Vec::new(), Vec::new(), 0, 0)?;
        self.summary.eras.push(std::mem::take(&mut self.eras));
        Ok(self)
    }

    fn take_change(&mut self) -> io::Result<()> {
        let (key, value) = self.journal.pop()?.unwrap_or_default();
        let (time_ms, value) = split_number(value)?;
        let (key, serial) = key.split_last_chunk::<8>().ok_or(io::ErrorKind::UnexpectedEof)?;
        let (key, value, serial) = (key.to_vec(), value.to_vec(), u64::from_be_bytes(*serial));
        self.take(key, value, time_ms, serial)
    }

    /// Ends the version before this one.
    fn take(&mut self, key: Vec<u8>, value: Vec<u8>, time_ms: i64, serial: u64) -> io::Result<()> {
        let (first, is_replaced) =
            (std::mem::replace(&mut self.serial, serial), key == self.last.0);
        let is_of_point =
            self.complete.is_some_and(|last| first <= last && (last < serial || !is_replaced));
        let until_ms = match is_replaced {
            true => (time_ms > self.from_ms || is_of_point).then_some(time_ms),
            false => self.end_ms,
        };
        let (key, value) = std::mem::replace(&mut self.last, (key, value));
        match until_ms {
            _ if value.is_empty() => {}
            _ if key == ERAS_KEY => {
                self.eras = keys::decode(&key, &value).map_err(io::Error::other)?
            }
            Some(until_ms) => self.keep(&key, &value, until_ms, is_of_point)?,
            None => {}
        }
        Ok(())
    }

    fn keep(
        &mut self,
        key: &[u8],
        value: &[u8],
        until_ms: i64,
        is_of_point: bool,
    ) -> io::Result<()> {
        let row: FileBlock = keys::decode(key, value).map_err(io::Error::other)?;
        let (Selection { order, with_latest, only }, summary) =
            (&self.selection, &mut self.summary);
        let (is_latest, valid) = (until_ms == LATEST, row.mark.map_or(0, |mark| mark.valid));
        let is_unmarked = valid < row.prefix().length && !row.has_accepted_loss();
        summary.unmarked += u64::from(is_latest && is_unmarked);
        // A row of the latest state gets its mark in a moment.
        let is_promised = is_of_point && is_unmarked && !is_latest;
        let is_selected =
            (*with_latest || !is_latest || row.mark.is_some_and(|own| own.is_damaged))
                && only.as_ref().is_none_or(|ids| ids.contains(&row.block.id));
        if (valid == 0 && !is_promised) || !is_selected {
            return Ok(());
        }
        (summary.marks, summary.bytes) = (summary.marks + 1, summary.bytes.saturating_add(valid));
        let mut place = order(row.block.id).into_bytes();
        place.extend([LATEST.abs_diff(until_ms), !summary.marks].map(u64::to_be_bytes).concat());
        let mut entry = [until_ms, summary.eras.len() as i64, i64::from(is_promised)]
            .map(i64::to_be_bytes)
            .concat();
        entry.extend_from_slice(value);
        self.found.push(&place, Some(&entry))
    }
}

#[cfg(test)]
mod tests {
    use metafs_namespace::block_backup::Mark;
    use metafs_namespace::blocks::Block;

    use super::*;

    /// The length 0 deletes the row, and only a length below 100 has a mark.
    fn change(id: u64, length: u64) -> Change {
        let block = Block { id, generation_stamp: 7, length };
        let mark = (length < 100).then(|| Mark::of(&block, 0));
        let row = FileBlock { mark, ..FileBlock::committed(block) };
        let value = (length > 0).then(|| keys::encode(&row).unwrap());
        Change { key: keys::block(id, 0).into(), value }
    }

    #[test]
    fn each_marked_version_counts_unless_it_has_ended_before_the_first_restorable_time() {
        let scratch = std::env::temp_dir();
        let selection = Selection { order: |id| format!("{id}-"), with_latest: true, only: None };
        let journal = Journal::new(&scratch).record(10, &[change(1, 0), change(3, 5)]).unwrap();
        let journal = journal.record(20, &[change(2, 9), change(3, 0), change(5, 100)]).unwrap();
        let versions = Versions {
            journal: journal.sorter.finish().unwrap(),
            from_ms: 10,
            end_ms: Some(LATEST),
            ..Versions::new(selection, BlockObjects::default(), &scratch)
        };
        let base = [change(1, 5), change(2, 5), change(4, 5)];
        let Versions { summary, found, .. } = versions.merge(&base).unwrap().end_period().unwrap();
        let mut marks = Marks(found.finish().unwrap());
        let all = std::iter::from_fn(|| marks.pop().unwrap());
        let all = Vec::from_iter(all.map(|it| (it.row.block.id, it.row.block.length, it.until_ms)));
        assert_eq!(all, [(2, 9, LATEST), (2, 5, 20), (3, 5, 20), (4, 5, LATEST)]);
        assert_eq!(summary.unmarked, 1);
    }

    #[test]
    fn the_rows_of_the_complete_time_count_behind_the_horizon_and_without_a_mark() {
        let scratch = std::env::temp_dir();
        let selection = Selection { order: |id| format!("{id}-"), with_latest: true, only: None };
        let changes =
            [change(1, 0), change(3, 100), change(2, 0), change(3, 0), change(4, 5), change(4, 0)];
        let versions = Versions {
            journal: Journal::new(&scratch).record(10, &changes).unwrap().sorter.finish().unwrap(),
            from_ms: 99,
            complete: Some(2),
            ..Versions::new(selection, BlockObjects::default(), &scratch)
        };
        let versions = versions.merge(&[change(1, 5), change(2, 5)]).unwrap().end_period().unwrap();
        let mut marks = Marks(versions.found.finish().unwrap());
        let all = std::iter::from_fn(|| marks.pop().unwrap());
        assert_eq!(
            Vec::from_iter(all.map(|it| (it.row.block.id, it.is_promised))),
            [(2, false), (3, true)]
        );
    }
}
