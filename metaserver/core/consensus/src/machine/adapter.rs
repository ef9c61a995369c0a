//! Implements openraft's state machine on a [`StateMachine`].
//!
//! Openraft "builds a snapshot" before it purges the log. Here this only flushes the state machine;
//! the log can then be purged up to the flushed index. The checkpoint for a follower is created
//! when it is sent ([`crate::snapshot::send`]), so it may be newer than the snapshot that openraft
//! knows. Openraft then sends the entries between the two again, and the follower skips them as
//! committed.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use futures::{Stream, TryStreamExt};
use openraft::Snapshot;
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use tokio::sync::watch;

use super::applier::Applier;
use super::interface::StateMachine;
use super::tracked::TrackedMachine;
use crate::log::{LogStore, missing};
use crate::metrics::ConsensusMetrics;
use crate::types::{LogId, SnapshotMeta, StoredMembership, TypeConfig};

/// Maximum number of entries that are applied at once. The first reply waits for all of them.
const MAX_BATCH: usize = 512;

/// The content of a snapshot, as openraft passes it around.
pub enum SnapshotData {
    /// This node's state. The checkpoint is created when the snapshot is sent.
    Local(Arc<dyn StateMachine>),
    /// Directory of a received and verified snapshot.
    Received(PathBuf),
}

pub type Raft = openraft::Raft<TypeConfig, Adapter>;

pub type NodeSnapshot = openraft::alias::SnapshotOf<TypeConfig, SnapshotData>;

/// Openraft's handle of the state machine.
pub struct Adapter {
    log: LogStore,
    machine: Arc<TrackedMachine>,
    applier: Arc<Applier>,
    metrics: ConsensusMetrics,
    answered: watch::Sender<u64>,
}

impl Adapter {
    /// `applier` must apply to the same `machine`.
    pub fn new(
        log: LogStore,
        machine: Arc<TrackedMachine>,
        applier: Arc<Applier>,
        metrics: ConsensusMetrics,
    ) -> Self {
        Self { log, machine, applier, metrics, answered: watch::Sender::new(0) }
    }

    /// Watches the index of the last entry whose outcome was sent to its proposer.
    pub fn watch_answered(&self) -> watch::Receiver<u64> {
        self.answered.subscribe()
    }

    /// The entries of `batch` lack their commands. This reads as many at a time as the log returns.
    async fn apply_from_log(&self, batch: Vec<EntryResponder<TypeConfig>>) -> io::Result<()> {
        let mut start = batch.first().map_or(0, |(entry, _)| entry.log_id.index);
        let end = start + batch.len() as u64;
        let mut responders = batch.into_iter().map(|(_, responder)| responder);
        while start < end {
            let entries = self.log.read(start, end).await?;
            if entries.is_empty() {
                return Err(missing(start, end));
            }
            start += entries.len() as u64;
            let outcomes = self.applier.apply(entries).await?;
            for (outcome, responder) in outcomes.into_iter().zip(&mut responders) {
                if let Some(responder) = responder {
                    responder.send(outcome);
                }
            }
            self.answered.send_replace(self.machine.applied_index());
        }
        Ok(())
    }
}

impl RaftStateMachine<TypeConfig> for Adapter {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let meta = self.machine.state().meta();
        Ok((meta.last_log_id, meta.last_membership))
    }

    async fn apply<Strm>(&mut self, stream: Strm) -> io::Result<()>
    where
        Strm: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + Send,
    {
        let mut batches = stream.try_chunks(MAX_BATCH);
        while let Some(batch) = batches.try_next().await.map_err(|error| error.1)? {
            self.apply_from_log(batch).await?;
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder { machine: self.machine.clone() }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: SnapshotData,
    ) -> io::Result<()> {
        let SnapshotData::Received(dir) = snapshot else {
            return Err(io::Error::other("a node cannot install a snapshot of its own state"));
        };
        let (machine, meta) = (self.machine.clone(), meta.clone());
        tokio::task::spawn_blocking(move || machine.install(&dir, &meta))
            .await
            .map_err(io::Error::other)??;
        self.metrics.snapshots_received.inc();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<NodeSnapshot>> {
        let meta = self.machine.flushed();
        Ok(meta.last_log_id.is_some().then(|| Snapshot {
            meta,
            snapshot: SnapshotData::Local(self.machine.state().clone()),
        }))
    }
}

/// Flushes the state machine when openraft asks for a snapshot.
pub struct SnapshotBuilder {
    machine: Arc<TrackedMachine>,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<NodeSnapshot> {
        let machine = self.machine.clone();
        let meta = tokio::task::spawn_blocking(move || machine.flush())
            .await
            .map_err(io::Error::other)??;
        Ok(Snapshot { meta, snapshot: SnapshotData::Local(self.machine.state().clone()) })
    }
}
