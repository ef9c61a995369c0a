//! Implements [`Source`], through which an upload reads the leader's replica.

use std::ops::{Bound, ControlFlow, Range};
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use metafs_backup::{
    ChangeLogCoverage, Clocks, Cluster, ReplicaError, Snapshot, SnapshotRead, Source, Totals,
};
use metafs_namespace::backup::known_damage::{DamageNote, FoundDamage};
use metafs_namespace::backup::{self, UploadProgress};
use metafs_namespace::block_backup::{BlockBackupOp, Eras};
use metafs_namespace::block_ids::Counters;
use metafs_namespace::command::BlockOp;
use metafs_namespace::features::COMPLETE_TIME;
use metafs_namespace::{Format, Op, Rows, RowsError, View, keys};
use metafs_server_member::replica::Replica;
use metafs_store::SnapshotRows;
use tokio::sync::watch;

use crate::state::BackupState;
use crate::totals;

pub(crate) struct LeaderReplica {
    pub(crate) server: Arc<BackupState>,
    pub(crate) node: Arc<Replica>,
}

pub(crate) fn unreadable(error: RowsError) -> ReplicaError {
    ReplicaError(error.to_string())
}

impl LeaderReplica {
    /// Proposes an operation, and waits until it is applied.
    pub(crate) async fn propose(&self, op: Op) -> Result<(), ReplicaError> {
        let applied = self.server.propose(op).await.map_err(|e| ReplicaError(e.to_string()))?;
        applied.reply.map(drop).map_err(|error| ReplicaError(error.message))
    }
}

#[async_trait]
impl Source for LeaderReplica {
    fn applied(&self) -> watch::Receiver<u64> {
        self.node.applied()
    }

    async fn read(&self, read: SnapshotRead) -> Result<(), ReplicaError> {
        let node = self.node.clone();
        let reading = tokio::task::spawn_blocking(move || {
            node.with_snapshot(|rows| {
                let view = View::new(rows)?;
                read(&ReplicaSnapshot { rows, view });
                Ok(())
            })
        });
        reading.await.map_err(|e| ReplicaError(e.to_string()))?.map_err(unreadable)
    }

    fn format(&self) -> Format {
        self.node.format()
    }

    fn eras(&self) -> Option<Eras> {
        self.node.view(|view| view.uploads_blocks().ok()?.then(|| view.eras().ok())?).ok()?
    }

    fn doubtful_times(&self) -> Option<Range<i64>> {
        let (jumps, time_ms) = self.node.view(|view| (view.time_jumps(), view.time_ms())).ok()?;
        let clock = self.server.clock();
        jumps.ok()?.contradicted(clock.wall_ms(), clock.time(time_ms))
    }

    fn clocks(&self) -> Clocks {
        let (clock, replicated_ms) = (self.server.clock(), self.node.view(|view| view.time_ms()));
        Clocks {
            cluster_ms: clock.time_or_wall(replicated_ms.unwrap_or(0)),
            wall_ms: clock.wall_ms(),
        }
    }

    fn upload_progress(&self) -> UploadProgress {
        let read = self.node.view(|view| backup::read_upload_progress(view.rows()));
        match read.and_then(|row| row) {
            Ok(progress) => progress,
            Err(error) => {
                // The node stops because of the same error.
                tracing::error!(%error, "cannot read the progress of the upload");
                UploadProgress::default()
            }
        }
    }

    async fn save_upload_progress(&self, progress: UploadProgress) -> Result<(), ReplicaError> {
        self.propose(Op::RecordUpload(progress)).await
    }

    async fn save_damage(&self, damage: Option<FoundDamage>) -> Result<(), ReplicaError> {
        let next = damage.map(|own| (self.server.backup().uploads_to.borrow().clone(), own));
        let saved = self.node.view(|view| view.known_damage()).flatten().map_err(unreadable)?;
        if saved.namespace == next || !self.node.format().has(COMPLETE_TIME) {
            return Ok(());
        }
        let note = BlockBackupOp::NoteDamage(Box::new(DamageNote::Namespace(next)));
        self.propose(Op::Blocks(BlockOp::Backup(note))).await
    }
}

/// A consistent snapshot of the replica.
struct ReplicaSnapshot<'a> {
    rows: &'a SnapshotRows<'a>,
    view: View<'a, SnapshotRows<'a>>,
}

impl Snapshot for ReplicaSnapshot<'_> {
    fn applied(&self) -> u64 {
        self.rows.applied()
    }

    fn time_ms(&self) -> i64 {
        self.view.time_ms()
    }

    fn totals(&self) -> Result<Totals, ReplicaError> {
        let totals = self.view.backup_totals(self.rows.applied()).map_err(unreadable)?;
        totals::to_backup(totals)
    }

    fn block_counters(&self) -> Result<Counters, ReplicaError> {
        Ok(self
            .view
            .block_pool()
            .map_err(unreadable)?
            .as_ref()
            .map(Counters::of)
            .unwrap_or_default())
    }

    fn may_have_writers(&self) -> Result<bool, ReplicaError> {
        self.view.may_have_writers().map_err(unreadable)
    }

    fn is_restorable(&self) -> Result<bool, ReplicaError> {
        if !self.view.is_importing() {
            return Ok(true);
        }
        // With this mark, a restored cluster repeats the import of the HDFS's image.
        Ok(self.view.move_in().map_err(unreadable)?.is_some_and(|record| record.is_replacing))
    }

    fn estimated_rows(&self) -> u64 {
        // Each file and directory has an entry and an inode. Contents and xattrs are not counted.
        self.view.totals().map_or(0, |totals| (totals.directories + totals.files) * 2)
    }

    fn changed_keys(
        &self,
        after: u64,
        visit: &mut dyn FnMut(u64, &[u8]) -> ControlFlow<()>,
    ) -> Result<ChangeLogCoverage, ReplicaError> {
        match self.rows.visit_changed(after, visit).map_err(unreadable)? {
            true => Ok(ChangeLogCoverage::Complete),
            false => Ok(ChangeLogCoverage::Truncated),
        }
    }

    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ReplicaError> {
        self.rows.get(key).map_err(unreadable)
    }

    fn scan(
        &self,
        after: Option<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ReplicaError> {
        // They precede all tables.
        if after.is_none_or(|key| !keys::is_covered(key)) {
            for (key, value) in self.view.block_pool_rows().map_err(unreadable)? {
                if after.is_none_or(|after| *after < *key) && visit(&key, &value).is_break() {
                    return Ok(());
                }
            }
        }
        let first = after.and_then(|key| key.first().copied()).unwrap_or_default();
        for tag in keys::backed_up_tables().filter(|tag| *tag >= first) {
            let from = match after {
                Some(key) if tag == first => Bound::Excluded(key),
                _ => Bound::Unbounded,
            };
            let mut stopped = false;
            let mut visit_row = |key: &[u8], value: &[u8]| {
                let flow = visit(key, value);
                stopped = flow.is_break();
                flow
            };
            self.rows.scan(&[tag], from, &mut visit_row).map_err(unreadable)?;
            if stopped {
                break;
            }
        }
        Ok(())
    }
}

/// Returns the id and the name with which other clusters see this one.
pub(crate) fn own_cluster(node: &Replica) -> Cluster {
    let settings = node.settings();
    let name = settings
        .map(|settings| {
            settings.roles_managed_by.clone().unwrap_or_else(|| settings.nameservice.clone())
        })
        .unwrap_or_default();
    Cluster { id: node.cluster_id().unwrap_or_default(), name }
}
