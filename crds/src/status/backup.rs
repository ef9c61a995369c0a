//! `status.backup`, `status.tablestore` and `status.recovery`: the backup and the restore from it.
//!
//! Numbers that change all the time are written at most every 4 seconds, all other changes at
//! once.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::KubeSchema;
use metafs_types::UploadPhase;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::BlockBackupStatus;
use crate::spec::TablestoreMode;

/// State of the backup in any store.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct BackupStatus {
    /// Mode in force.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<TablestoreMode>,

    /// What the upload is doing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phase: Option<UploadPhase>,

    /// Cluster that owns the backup, if it is another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<BackupOwner>,

    /// Backup that was found under the prefix and is not replaced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub existing_backup: Option<BackupSummary>,

    /// First part of the names in the store. A restore of this cluster needs it.
    pub prefix: String,

    /// The store and the prefix, such as s3://bucket/warehouse.
    pub location: String,

    /// Index of the last log entry that is backed up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checkpoint_index: Option<i64>,

    /// Time up to which everything is backed up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checkpoint_time: Option<Time>,

    /// Number of log entries that are not backed up yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_entries: Option<i64>,

    /// Age in seconds of the oldest log entry that is not backed up yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_seconds: Option<i64>,

    /// Progress of the base backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backfill: Option<BackfillStatus>,

    /// Time at which the whole backup was last read and found intact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_verified_time: Option<Time>,

    /// Progress of the running verification in percent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification_percent: Option<i32>,

    /// Earliest time that a new cluster can have as its targetTime.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earliest_restorable_time: Option<Time>,

    /// Latest time that a new cluster can have as its targetTime.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest_restorable_time: Option<Time>,

    /// The target of the restore, and what it costs to open the restored cluster. The numbers
    /// appear when DataNodes have reported, and stay until the cluster is opened.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored: Option<RestoredStatus>,

    /// State of the block backup. The counts of blocks are absent while the leader checks all
    /// blocks, and keep their last values while no leader answers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocks: Option<BlockBackupStatus>,
}

/// The target of a restore, and how the DataNodes differ from the restored namespace.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct RestoredStatus {
    /// The targetTime as the leader understood it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target_time: Option<Time>,

    /// Number of files with a block that neither a DataNode nor the block backup contains.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub files_with_lost_blocks: Option<i64>,

    /// Number of files that were appended to later. Opening the cluster cuts that data off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub files_to_cut_back: Option<i64>,

    /// Number of files that may have wrong bytes, because all replicas of a block were changed
    /// later. `hdfs fsck` lists these files as SUSPECT.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspect_files: Option<i64>,

    /// Number of files that were being written at the restored time. They may be shorter or longer
    /// than they were then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub open_files: Option<i64>,

    /// Number of blocks that were written later, and belong to no restored file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub orphaned_blocks: Option<i64>,

    /// Number of DataNodes that have reported. Blocks that only others have count as lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reported_data_nodes: Option<i64>,
}

/// State of the backup in Tablestore.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct TablestoreStatus {
    /// Mode in force.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<TablestoreMode>,

    /// What the upload is doing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phase: Option<UploadPhase>,

    /// Cluster that owns the backup, if it is another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<BackupOwner>,

    /// Backup that was found under the tablePrefix and is not replaced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub existing_backup: Option<BackupSummary>,

    /// First part of the name of the backup's table. A restore of this cluster needs it.
    pub table_prefix: String,

    /// Index of the last log entry that is backed up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checkpoint_index: Option<i64>,

    /// Time up to which everything is backed up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checkpoint_time: Option<Time>,

    /// Number of log entries that are not backed up yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_entries: Option<i64>,

    /// Age in seconds of the oldest log entry that is not backed up yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_seconds: Option<i64>,

    /// Progress of the base backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backfill: Option<BackfillStatus>,
}

impl From<BackupStatus> for TablestoreStatus {
    fn from(backup: BackupStatus) -> Self {
        Self {
            mode: backup.mode,
            phase: backup.phase,
            owner: backup.owner,
            existing_backup: backup.existing_backup,
            table_prefix: backup.prefix,
            checkpoint_index: backup.checkpoint_index,
            checkpoint_time: backup.checkpoint_time,
            lag_entries: backup.lag_entries,
            lag_seconds: backup.lag_seconds,
            backfill: backup.backfill,
        }
    }
}

/// Origin and size of a complete backup.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct BackupSummary {
    /// Id of the cluster that was backed up.
    pub cluster_id: String,

    /// Name of that cluster, such as MetadataCluster default/demo.
    pub cluster_name: String,

    /// Number of directories, including the root directory.
    pub directories: i64,

    /// Number of files.
    pub files: i64,

    /// Total size of all files in bytes.
    pub bytes: i64,

    /// Time of the last change in the backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_write_time: Option<Time>,
}

/// The cluster that owns a backup.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct BackupOwner {
    /// Id of the cluster; empty if it is not known.
    pub cluster_id: String,

    /// Name of the cluster, such as MetadataCluster default/demo.
    pub name: String,

    /// Number of times that the backup has changed its owner.
    pub epoch: i64,
}

/// Progress of the base backup.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct BackfillStatus {
    /// Progress in percent.
    pub percent: i32,

    /// Number of rows that are written.
    pub rows: i64,

    /// Number of rows in total.
    pub rows_total: i64,

    /// Rows written in a second at the present rate.
    pub rows_per_second: i64,

    /// Remaining seconds at the present rate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub eta_seconds: Option<i64>,
}

/// State of a restore from a backup.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct RecoveryStatus {
    /// Waiting: it has not begun. Loading: the servers read the backup. Verifying: they compare
    /// counts and checksum. FINISH: the namespace is identical to the backup. Failed: see reason
    /// and message. Clients can read only after FINISH.
    pub state: RecoveryState,

    /// Why the restore does not continue, or failed: the reason of the condition Recovered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,

    /// Why the restore does not continue, or failed, and what to do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,

    /// Cluster whose backup is restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<BackupOwner>,

    /// Progress in percent.
    pub percent: i32,

    /// Number of rows that are read.
    pub rows: i64,

    /// Number of rows in total.
    pub rows_total: i64,

    /// Rows read in a second at the present rate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rows_per_second: Option<i64>,

    /// Remaining seconds at the present rate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub eta_seconds: Option<i64>,

    /// Index of the lost cluster's last log entry that is restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovered_index: Option<i64>,

    /// Time up to which all changes of the lost cluster are restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovered_time: Option<Time>,

    /// Number of later log entries that the lost cluster had not backed up, as far as its leader
    /// reported them. Absent if it is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_uploaded_entries: Option<i64>,

    /// Number of restored directories, including the root directory.
    #[serde(rename = "folders", default, skip_serializing_if = "Option::is_none")]
    pub directories: Option<i64>,

    /// Number of restored files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub files: Option<i64>,

    /// Total size of all restored files in bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<i64>,

    /// Time at which the restore began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started: Option<Time>,

    /// Time at which the restore ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished: Option<Time>,
}

/// State of a restore.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum RecoveryState {
    /// Has not begun: no leader, no credentials, or the owner of the backup is alive.
    Waiting,
    /// The servers read the rows of the backup. No client is served.
    Loading,
    /// The servers compare counts and checksum with those of the backup.
    Verifying,
    /// The namespace is identical to the backup.
    #[serde(rename = "FINISH")]
    Finish,
    /// The namespace is not identical, or the backup cannot be read.
    Failed,
}
