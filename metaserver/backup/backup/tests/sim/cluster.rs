//! Clusters in memory: a replicated history of states, and replicas that follow it.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow, Range};
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use metafs_backup::{
    Change, ChangeLogCoverage, Chunk, Clocks, Cluster, Cursor, Plan, ReplicaError, RestoreProgress,
    Sink, Snapshot, SnapshotRead, Source, Target, Totals,
};
use metafs_format::Format;
use metafs_namespace::backup::UploadProgress;
use metafs_namespace::backup::known_damage::FoundDamage;
use metafs_namespace::block_backup::Eras;
use metafs_namespace::keys::{row_hash, table};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::clock::now_ms;
use super::rng::SeededRng;

pub type State = BTreeMap<Bytes, Bytes>;

pub fn totals(state: &State, next_inode: u64) -> Totals {
    let mut scratch = Vec::new();
    let hash = |(key, value): (&Bytes, &Bytes)| row_hash(key, value, &mut scratch);
    Totals {
        directories: state.values().filter(|value| value.len() % 3 == 0).count() as u64,
        files: state.len() as u64,
        bytes: state.values().map(|value| value.len() as u64).sum(),
        checksum: state.iter().map(hash).fold(0, u128::wrapping_add),
        next_inode,
        counters: Bytes::copy_from_slice(&next_inode.to_le_bytes()),
    }
}

/// The state after one log entry.
#[derive(Clone)]
pub struct Entry {
    pub state: Arc<State>,
    pub next_inode: u64,
    pub changed_keys: Vec<Bytes>,
    pub time_ms: i64,
}

/// The replicated state of a cluster.
pub struct History {
    pub cluster: Cluster,
    pub format: Format,
    /// The states by applied index; never empty.
    pub entries: Vec<Entry>,
    pub upload_progress: UploadProgress,
    /// The change log is truncated up to this index.
    pub truncated_to: u64,
    /// Id of the leader. Only this replica can replicate anything.
    pub leader: u64,
    /// The progress of a restore into this cluster.
    pub progress: Option<RestoreProgress>,
    /// The rows that the restore has loaded.
    pub loading: State,
    /// How far the replicated time is ahead of the real time.
    pub ahead_ms: i64,
    /// When it jumped ahead, if the leader knows that the clock was wrong.
    pub jumped_ms: Option<i64>,
    /// How far the leader's clock is ahead of the real time.
    pub skew_ms: i64,
    pub uploads_blocks: bool,
    pub damage: Option<FoundDamage>,
    /// The applied indices at which an import has not ended.
    pub importing: Range<u64>,
}

impl History {
    pub fn new(id: &str, state: State) -> Self {
        let entry = Entry {
            state: Arc::new(state),
            next_inode: 1,
            changed_keys: Vec::new(),
            time_ms: now_ms(),
        };
        let cluster = Cluster { id: id.into(), name: format!("name-{id}") };
        Self {
            cluster,
            format: Format::V3,
            entries: vec![entry],
            upload_progress: UploadProgress::default(),
            truncated_to: 0,
            leader: 0,
            progress: None,
            loading: State::new(),
            ahead_ms: 0,
            jumped_ms: None,
            skew_ms: 0,
            uploads_blocks: false,
            damage: None,
            importing: 0..0,
        }
    }

    pub fn applied(&self) -> u64 {
        self.entries.len() as u64 - 1
    }

    pub fn last(&self) -> &Entry {
        self.entries.last().unwrap()
    }

    /// The time that the cluster was restored to.
    pub fn target(&self) -> Option<Target> {
        self.progress.as_ref()?.plan.target.clone()
    }

    /// Whether the cluster takes writes. It does not while a backup is restored into it.
    pub fn is_writable(&self) -> bool {
        self.progress.as_ref().is_none_or(|progress| progress.ended == Some(Ok(())))
    }

    /// Appends an entry that changes up to three rows.
    pub fn write(&mut self, rng: &SeededRng) {
        let last = self.last().clone();
        let mut state = (*last.state).clone();
        let mut changed_keys = Vec::new();
        for _ in 0..rng.below(4) {
            let key = Bytes::from(format!("{}key{}", char::from(table::XATTR), rng.below(14)));
            if rng.one_in(3) {
                state.remove(&key);
            } else {
                let length = rng.below(if rng.one_in(5) { 90 } else { 12 }) as usize;
                let fill = rng.below(256) as u8;
                state.insert(key.clone(), vec![fill; length].into());
            }
            changed_keys.push(key);
        }
        let next_inode = last.next_inode + u64::from(rng.one_in(4));
        self.entries.push(Entry {
            state: Arc::new(state),
            next_inode,
            changed_keys,
            time_ms: now_ms() + self.ahead_ms,
        });
    }

    /// Appends an entry that changes no row.
    fn write_nothing(&mut self) {
        let last = self.last().clone();
        self.entries.push(Entry {
            changed_keys: Vec::new(),
            time_ms: now_ms() + self.ahead_ms,
            ..last
        });
    }
}

pub type SharedHistory = Arc<Mutex<History>>;

/// A replica. It is the leader, or was it and may not know yet that it no longer is.
pub struct Replica {
    pub history: SharedHistory,
    pub id: u64,
    pub applied: watch::Sender<u64>,
}

impl Replica {
    /// Applies the entries up to `index`.
    pub fn apply_up_to(&self, index: u64) {
        self.applied.send_if_modified(|applied| {
            let new = index > *applied;
            *applied = index.max(*applied);
            new
        });
    }

    fn check_leader(&self, history: &History) -> Result<(), ReplicaError> {
        if history.leader == self.id { Ok(()) } else { Err(ReplicaError("not the leader".into())) }
    }
}

/// The replica of the present leader. It has applied all entries.
pub fn leader_replica(history: &SharedHistory) -> Arc<Replica> {
    let (id, applied) = {
        let history = history.lock();
        (history.leader, history.applied())
    };
    Arc::new(Replica { history: history.clone(), id, applied: watch::Sender::new(applied) })
}

#[async_trait]
impl Source for Replica {
    fn format(&self) -> Format {
        self.history.lock().format
    }

    fn doubtful_times(&self) -> Option<Range<i64>> {
        let history = self.history.lock();
        Some(history.jumped_ms?..now_ms() + history.ahead_ms)
    }

    fn eras(&self) -> Option<Eras> {
        self.history.lock().uploads_blocks.then(Eras::default)
    }

    fn clocks(&self) -> Clocks {
        let history = self.history.lock();
        Clocks { cluster_ms: now_ms() + history.ahead_ms, wall_ms: now_ms() + history.skew_ms }
    }

    fn applied(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    async fn read(&self, read: SnapshotRead) -> Result<(), ReplicaError> {
        tokio::task::yield_now().await;
        let applied = *self.applied.borrow();
        read(&View { history: self.history.clone(), applied });
        Ok(())
    }

    async fn save_damage(&self, damage: Option<FoundDamage>) -> Result<(), ReplicaError> {
        let mut history = self.history.lock();
        self.check_leader(&history)?;
        history.damage = damage;
        Ok(())
    }

    fn upload_progress(&self) -> UploadProgress {
        self.history.lock().upload_progress
    }

    async fn save_upload_progress(&self, saved: UploadProgress) -> Result<(), ReplicaError> {
        let mut history = self.history.lock();
        self.check_leader(&history)?;
        let UploadProgress { epoch, index, .. } = history.upload_progress;
        history.upload_progress = UploadProgress {
            epoch: epoch.max(saved.epoch),
            index: index.max(saved.index),
            ..saved
        };
        history.truncated_to = history.truncated_to.max(saved.index);
        history.write_nothing();
        self.apply_up_to(history.applied());
        Ok(())
    }
}

struct View {
    history: SharedHistory,
    applied: u64,
}

impl View {
    fn entry(&self) -> Entry {
        self.history.lock().entries[self.applied as usize].clone()
    }
}

impl Snapshot for View {
    fn applied(&self) -> u64 {
        self.applied
    }

    fn time_ms(&self) -> i64 {
        self.entry().time_ms
    }

    fn totals(&self) -> Result<Totals, ReplicaError> {
        let entry = self.entry();
        Ok(totals(&entry.state, entry.next_inode))
    }

    fn is_restorable(&self) -> Result<bool, ReplicaError> {
        Ok(!self.history.lock().importing.contains(&self.applied))
    }

    fn estimated_rows(&self) -> u64 {
        10
    }

    fn changed_keys(
        &self,
        after: u64,
        visit: &mut dyn FnMut(u64, &[u8]) -> ControlFlow<()>,
    ) -> Result<ChangeLogCoverage, ReplicaError> {
        let entries: Vec<Vec<Bytes>> = {
            let history = self.history.lock();
            if after < history.truncated_to {
                return Ok(ChangeLogCoverage::Truncated);
            }
            let to = self.applied as usize + 1;
            let from = (after as usize + 1).min(to);
            history.entries[from..to].iter().map(|entry| entry.changed_keys.clone()).collect()
        };
        for (n, keys) in entries.iter().enumerate() {
            for key in keys {
                if visit(after + 1 + n as u64, key).is_break() {
                    return Ok(ChangeLogCoverage::Complete);
                }
            }
        }
        Ok(ChangeLogCoverage::Complete)
    }

    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ReplicaError> {
        Ok(self.entry().state.get(key).cloned())
    }

    fn scan(
        &self,
        after: Option<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ReplicaError> {
        let entry = self.entry();
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        for (key, value) in entry.state.range::<[u8], _>((from, Bound::Unbounded)) {
            if visit(key, value).is_break() {
                break;
            }
        }
        Ok(())
    }
}

impl Replica {
    fn apply_chunk(&self, chunk: Chunk, only_new_rows: bool) -> Result<(), ReplicaError> {
        let mut history = self.history.lock();
        self.check_leader(&history)?;
        let history = &mut *history;
        let progress =
            history.progress.as_mut().ok_or(ReplicaError("no restore has begun".into()))?;
        if progress.cursor != chunk.after {
            return Err(ReplicaError("the chunk has another cursor".into()));
        }
        progress.cursor = chunk.cursor;
        progress.changes += chunk.changes.len() as u64;
        for Change { key, value } in chunk.changes {
            match value {
                Some(value) => {
                    let before = history.loading.insert(key.clone(), value);
                    assert!(!only_new_rows || before.is_none(), "loaded twice: {key:?}");
                }
                None => {
                    assert!(!only_new_rows, "a base backup with a deletion: {key:?}");
                    history.loading.remove(&key);
                }
            }
        }
        Ok(())
    }
}

#[async_trait]
impl Sink for Replica {
    fn format(&self) -> Format {
        self.history.lock().format
    }

    async fn progress(&self) -> Result<Option<RestoreProgress>, ReplicaError> {
        let history = self.history.lock();
        self.check_leader(&history)?;
        Ok(history.progress.clone())
    }

    async fn begin(&self, plan: Plan, afresh: bool) -> Result<(), ReplicaError> {
        let mut history = self.history.lock();
        self.check_leader(&history)?;
        if afresh {
            history.loading.clear();
            let cursor = Cursor::Start;
            history.progress = Some(RestoreProgress { plan, cursor, changes: 0, ended: None });
        } else {
            let progress =
                history.progress.as_mut().ok_or(ReplicaError("no restore has begun".into()))?;
            progress.plan = plan;
        }
        Ok(())
    }

    async fn load(&self, chunk: Chunk) -> Result<(), ReplicaError> {
        self.apply_chunk(chunk, true)
    }

    async fn replay(&self, chunk: Chunk) -> Result<(), ReplicaError> {
        self.apply_chunk(chunk, false)
    }

    async fn flush(&self) -> Result<(), ReplicaError> {
        Ok(())
    }

    async fn totals(&self, expected: &Totals) -> Result<Totals, ReplicaError> {
        Ok(totals(&self.history.lock().loading, expected.next_inode))
    }

    async fn end(&self, outcome: Result<(), String>) -> Result<(), ReplicaError> {
        let mut history = self.history.lock();
        self.check_leader(&history)?;
        let history = &mut *history;
        if let Some(progress) = &mut history.progress {
            if outcome.is_ok() {
                // Now the restored state is the start of its own history.
                history.entries[0].state = Arc::new(history.loading.clone());
                history.entries[0].next_inode = progress.plan.totals.next_inode;
            }
            progress.ended = Some(outcome);
        }
        Ok(())
    }
}
