//! The metadata row of a table: the owner, and the rows that belong to its backups.
//!
//! The functions here are pure; [`crate::owner`] reads and writes the row.
//!
//! A *chain* is a journal without gaps. It consists of *runs*: the batches of one epoch each. A
//! backup is a base backup with its chain, from the start of the base backup on.

use std::time::Duration;

use metafs_format::{Feature, Format, FormatTooLow, form};
use serde::{Deserialize, Serialize};

use crate::frame::{DamagedRow, Position, TAG_DATA, decode, encode};
use crate::store::{Key, Row};

/// The identity of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Cluster {
    /// Unique id, which no other cluster ever gets.
    pub id: String,
    /// Name for messages.
    pub name: String,
}

/// What an owner uses the backup for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Activity {
    /// It keeps the backup up to date.
    Uploading,
    /// It restores the backup, or has restored it.
    Restoring,
    /// Nothing any more: another cluster may take over at once.
    Released,
}

/// The only writer that may write now. Each epoch has exactly one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    pub cluster: Cluster,
    /// Increases with each new owner.
    pub epoch: u64,
    /// Random number that distinguishes two writers that want the same epoch.
    pub nonce: u128,
    pub activity: Activity,
    /// Changes as long as the owner is alive.
    pub heartbeat: u64,
}

/// The batches of one epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    pub epoch: u64,
    /// At least this number of batches is committed.
    pub committed: u64,
    /// The number of its last batch. A seal after it ends the run. `None`: the run is open.
    pub last: Option<u64>,
}

/// A journal without gaps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chain {
    /// Epoch of its first run.
    pub id: u64,
    /// The cluster whose history it holds.
    pub cluster: Cluster,
    /// The runs in order. Only the last one may be open.
    pub runs: Vec<Run>,
    /// The applied index of the cluster at the owner's last heartbeat. Its last entries may not be
    /// in the journal.
    pub applied: u64,
    /// The replicated time at the last heartbeat, in ms.
    pub time_ms: i64,
}

/// Consecutive rows of a base backup that one owner wrote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// Epoch of the owner.
    pub epoch: u64,
    /// Number of the first row.
    pub first: u64,
    /// Number of rows.
    pub count: u64,
}

/// A base backup: all rows of the namespace, each as it was at some moment during the backfill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BaseBackup {
    /// Random id.
    pub id: u128,
    /// Id of the chain with the changes since `start`.
    pub chain: u64,
    /// The last batch before the first row was read.
    pub start: Position,
    /// Changes in the chain up to `start`.
    pub start_changes: u64,
    /// Bytes that the chain occupies up to `start`.
    pub start_bytes: u64,
    /// Its rows in Tablestore, ordered by the keys in them.
    pub spans: Vec<Span>,
    /// Number of rows of the namespace.
    pub rows: u64,
    /// Bytes that it occupies.
    pub bytes: u64,
    /// The highest applied index at which a row was read.
    pub newest: u64,
}

/// A backfill in progress: it writes a base backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backfill {
    /// What it has written so far.
    pub base: BaseBackup,
    /// The last key that it has written; empty: none yet.
    pub cursor: Vec<u8>,
}

/// A complete backup that another one has replaced.
///
/// Its rows are kept for a while, in case it was replaced by mistake.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplacedBackup {
    pub base: BaseBackup,
    pub chain: Chain,
    /// How long it has been kept, in ms. Only the time in which an owner writes counts, so a wrong
    /// clock cannot end the retention early.
    pub age_ms: u64,
}

/// The content of the metadata row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meta {
    /// Increases by one with every write. It is the row's tag.
    pub revision: u64,
    pub owner: Owner,
    /// The chain of `base`, and the one that the owner writes.
    pub chains: Vec<Chain>,
    /// The last complete base backup. A restore reads this one.
    pub base: Option<BaseBackup>,
    /// The base backup that is being written.
    pub backfill: Option<Backfill>,
    /// Replaced backups that are still kept.
    pub replaced: Vec<ReplacedBackup>,
    /// The owner's namespace has everything that is in `base`. So `base` need not be kept when the
    /// owner's own base backup is complete.
    pub superseded: bool,
    /// The highest format version of a cluster that has written to the table. It never falls.
    #[serde(skip)]
    pub format: Format,
}

form!(Meta { 1 => format since Feature::FORMAT_VERSION } from_format_1 meta_of_format_1);

/// Format 1 lacks `replaced` and `superseded`.
fn meta_of_format_1(bytes: &[u8]) -> Option<Meta> {
    metafs_format::decode_head(&[bytes, &[0, 0]])
}

impl Meta {
    /// Checks that a cluster of this format version may own the table.
    pub fn check_format(&self, cluster: Format) -> Result<(), FormatTooLow> {
        cluster.require(Some(Feature { format: self.format, name: "The backup" }))
    }

    /// Encodes the row.
    pub fn encode(&self) -> Row {
        let row = encode(TAG_DATA, self, &[]);
        Row { tag: self.tag(), ..row }
    }

    /// The row's tag. A write that replaces the row expects it.
    pub fn tag(&self) -> i64 {
        i64::try_from(self.revision).unwrap_or(i64::MAX)
    }

    /// Decodes a stored row.
    ///
    /// # Errors
    /// If it is damaged.
    pub fn decode(row: &Row) -> Result<Self, DamagedRow> {
        let (meta, _) = decode::<Self>(Key::META, row)?;
        if meta.tag() == row.tag {
            Ok(meta)
        } else {
            Err(DamagedRow::new(Key::META, "has a revision that differs from its tag"))
        }
    }

    /// The row with which a writer becomes the owner. `before` is the present row.
    pub fn with_new_owner(
        before: Option<&Self>,
        cluster: &Cluster,
        nonce: u128,
        activity: Activity,
    ) -> Self {
        let epoch = before.map_or(0, |meta| meta.owner.epoch) + 1;
        let owner = Owner { cluster: cluster.clone(), epoch, nonce, activity, heartbeat: 0 };
        match before {
            None => Self {
                revision: 1,
                owner,
                chains: Vec::new(),
                base: None,
                backfill: None,
                replaced: Vec::new(),
                superseded: false,
                format: Format::default(),
            },
            Some(meta) => Self { revision: meta.revision + 1, owner, ..meta.clone() },
        }
    }

    /// Finds a chain.
    pub fn chain(&self, id: u64) -> Option<&Chain> {
        self.chains.iter().find(|chain| chain.id == id)
    }

    /// The run that may still be written to. Its writer may have lost the epoch already.
    pub fn open_run(&self) -> Option<Run> {
        self.chains.iter().flat_map(|chain| &chain.runs).find(|run| run.last.is_none()).copied()
    }

    /// Ends a run after the batch `last`.
    pub fn close_run(&mut self, epoch: u64, last: u64) {
        for run in self.chains.iter_mut().flat_map(|chain| &mut chain.runs) {
            if run.epoch == epoch {
                run.committed = last;
                run.last = Some(last);
            }
        }
    }

    /// Chains that a leader of `cluster` may continue, the best one first.
    pub fn resumable_chains(&self, cluster: &Cluster) -> Vec<u64> {
        let backfill = self.backfill.as_ref().map(|backfill| backfill.base.chain);
        let base = self.base.as_ref().map(|base| base.chain);
        let own = |id: &u64| self.chain(*id).is_some_and(|chain| chain.cluster.id == cluster.id);
        let mut ids: Vec<u64> = backfill.into_iter().chain(base).filter(own).collect();
        ids.dedup();
        ids
    }

    /// The complete backup: base backup and journal.
    pub fn backup(&self) -> Option<(&BaseBackup, &Chain)> {
        let base = self.base.as_ref()?;
        Some((base, self.chain(base.chain)?))
    }

    /// Starts a run of the owner, in the chain that it continues or (`None`) in a new one.
    ///
    /// All other runs must be closed. Chains without a base backup are dropped. `superseded`: the
    /// owner's namespace has everything that is in the complete backup.
    pub fn start_run(&mut self, chain: Option<u64>, superseded: bool) {
        if chain.is_none() {
            self.superseded = superseded;
        }
        let epoch = self.owner.epoch;
        let id = chain.unwrap_or(epoch);
        if self.backfill.as_ref().is_some_and(|backfill| backfill.base.chain != id) {
            self.backfill = None;
        }
        let base = self.base.as_ref().map(|base| base.chain);
        self.chains.retain(|chain| chain.id == id || Some(chain.id) == base);
        let run = Run { epoch, committed: 0, last: None };
        match self.chains.iter_mut().find(|chain| chain.id == id) {
            Some(chain) => {
                // Empty runs are not needed. The first one always has a batch, or the chain would
                // not be continued.
                chain.runs.retain(|run| run.last != Some(0));
                chain.runs.push(run);
            }
            None => self.chains.push(Chain {
                id,
                cluster: self.owner.cluster.clone(),
                runs: vec![run],
                applied: 0,
                time_ms: 0,
            }),
        }
    }

    /// Ends the backfill: its base backup becomes the complete one.
    ///
    /// The previous base backup is dropped if it belongs to the same history. Otherwise it is kept
    /// for a while.
    pub fn complete_backfill(&mut self) {
        let Some(Backfill { base, .. }) = self.backfill.take() else { return };
        if let Some((old, chain)) = self.backup()
            && old.chain != base.chain
            && !self.superseded
        {
            let (old, chain) = (old.clone(), chain.clone());
            self.replaced.push(ReplacedBackup { base: old, chain, age_ms: 0 });
        }
        self.superseded = false;
        self.chains.retain(|chain| chain.id == base.chain);
        for chain in &mut self.chains {
            chain.runs.retain(|run| run.epoch >= base.start.epoch);
        }
        self.base = Some(base);
    }

    /// Adds `more` to the ages of those replaced backups that are in `known`.
    pub fn age_replaced(&mut self, known: &[ReplacedBackup], more: Duration) {
        let more = u64::try_from(more.as_millis()).unwrap_or(u64::MAX);
        for replaced in &mut self.replaced {
            if known.iter().any(|known| known.base.id == replaced.base.id) {
                replaced.age_ms = replaced.age_ms.saturating_add(more);
            }
        }
    }

    /// Drops replaced backups that have been kept for `retention`.
    pub fn drop_expired(&mut self, retention: Duration) {
        self.replaced.retain(|replaced| u128::from(replaced.age_ms) < retention.as_millis());
    }

    /// Makes the replaced backup of a cluster the complete one, and keeps the present one in its
    /// place.
    ///
    /// Returns false if there is none. All runs must be closed.
    pub fn reinstate(&mut self, id: &str) -> bool {
        let of = |replaced: &ReplacedBackup| replaced.chain.cluster.id == id;
        let Some(at) = self.replaced.iter().rposition(of) else { return false };
        let ReplacedBackup { base, chain, age_ms: _ } = self.replaced.remove(at);
        if let Some((old, old_chain)) = self.backup() {
            let (base, chain) = (old.clone(), old_chain.clone());
            self.replaced.push(ReplacedBackup { base, chain, age_ms: 0 });
        }
        (self.backfill, self.superseded) = (None, false);
        (self.base, self.chains) = (Some(base), vec![chain]);
        true
    }

    /// All base backups that may still be read.
    fn bases(&self) -> impl Iterator<Item = &BaseBackup> {
        let backfill = self.backfill.as_ref().map(|backfill| &backfill.base);
        self.base.iter().chain(backfill).chain(self.replaced.iter().map(|replaced| &replaced.base))
    }

    /// Whether a row of a base backup may still be read or written.
    ///
    /// `next` is the first number that the owner has not used in its epoch.
    pub fn needs_base(&self, epoch: u64, number: u64, next: u64) -> bool {
        let in_span = |span: &Span| {
            span.epoch == epoch && (span.first..span.first + span.count).contains(&number)
        };
        (epoch == self.owner.epoch && number >= next)
            || epoch > self.owner.epoch
            || self.bases().flat_map(|base| &base.spans).any(in_span)
    }

    /// Whether a batch may still be read or written.
    ///
    /// The batch at the start of a base backup is needed, too: it has the state at the start.
    pub fn needs_batch(&self, at: Position) -> bool {
        let epoch = at.epoch;
        if epoch > self.owner.epoch {
            return true;
        }
        let mut chains =
            self.chains.iter().chain(self.replaced.iter().map(|replaced| &replaced.chain));
        let Some(chain) = chains.find(|c| c.runs.iter().any(|run| run.epoch == epoch)) else {
            return false;
        };
        let starts = self.bases().filter(|base| base.chain == chain.id);
        let start = starts.map(|base| base.start).min();
        let last = chain.runs.iter().find(|run| run.epoch == epoch).and_then(|run| run.last);
        start.is_none_or(|start| at >= start) && last.is_none_or(|last| at.batch <= last)
    }
}

impl Chain {
    /// The last batch; `None` if the chain is empty or its last run is open.
    pub fn end(&self) -> Option<Position> {
        let run = self.runs.iter().rev().find(|run| run.last != Some(0))?;
        run.last.map(|batch| Position { epoch: run.epoch, batch })
    }

    /// The batches after `start` in order, as (epoch, first, last). The chain must be closed.
    pub fn batches_after(&self, start: Position) -> Vec<(u64, u64, u64)> {
        let of = |run: &Run| {
            let first = if run.epoch == start.epoch { start.batch + 1 } else { 1 };
            let last = run.last.unwrap_or(run.committed);
            (run.epoch >= start.epoch && first <= last).then_some((run.epoch, first, last))
        };
        self.runs.iter().filter_map(of).collect()
    }
}

#[cfg(test)]
mod tests;
