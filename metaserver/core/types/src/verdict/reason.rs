//! All kinds of problems, with their order, their severity and their runbook.

use serde::Serialize;

/// How bad a problem is. The worst level is the smallest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Level {
    /// Data is lost, exposed or not served, or that is imminent.
    Critical,
    /// The cluster serves its clients, but with less protection than it should have.
    Warning,
    /// Something is not known yet, or waits for a decision that is not urgent.
    Notice,
    /// There is no problem.
    Good,
}

impl Level {
    /// The name in JSON and in metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Critical => "critical",
            Self::Warning => "warning",
            Self::Notice => "notice",
            Self::Good => "good",
        }
    }
}

macro_rules! reasons {
    ($($level:ident $reason:ident $runbook:literal $meaning:literal,)*) => {
        /// The kind of a problem. The worst one is the smallest.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
        pub enum Reason {
            $(#[doc = $meaning] $reason,)*
        }

        impl Reason {
            /// All reasons, the worst first.
            pub const ALL: &[Self] = &[$(Self::$reason,)*];

            /// The name in JSON, in metrics and in the resource.
            pub fn name(self) -> &'static str {
                match self { $(Self::$reason => stringify!($reason),)* }
            }

            /// How bad such a problem is.
            pub fn level(self) -> Level {
                match self { $(Self::$reason => Level::$level,)* }
            }

            /// The name of a page in `docs/runbooks`; empty if the problem's text says enough.
            pub fn runbook(self) -> &'static str {
                match self { $(Self::$reason => $runbook,)* }
            }
        }
    };
}

// A reason that has an alert of its own has that alert's name, without "Metafs".
reasons! {
    Critical NotFormed "not-ready" "No server is a member of a formed cluster.",
    Critical NoLeader "no-leader" "No server leads.",
    Critical UsersLockedOut "security-problem" "Ranger's policies let only superusers use files.",
    Critical BlocksMissing "blocks" "Files cannot be read, because blocks have no live replica.",
    Critical StoredBlocksUnreadable "block-backup" "Blocks are only in a store that fails.",
    Critical RestoredFilesLost "blocks" "Restored files have blocks that no DataNode has.",
    Critical RestoredFilesSuspect "blocks" "Restored files may have wrong bytes.",
    Critical ZoneKeyMissing "kms" "The KMS lacks the key of an encryption zone.",
    Critical AuthenticationDiffers "security-problem" "The members do not authenticate alike.",
    Critical RangerTagsOld "security-problem" "Ranger's tags are missing or outdated.",
    Critical NameNodeRunning "namenode-running" "A NameNode runs again after the takeover.",
    Critical RecoveryFailed "recovery-failed" "The restore has failed.",
    Critical BlocksFromFuture "unknown-blocks" "Blocks are newer than the namespace.",
    Critical StoreDamaged "store-damaged" "The volume of a server is damaged.",
    Critical BackupDamaged "backup-damaged" "A part of the backup is missing or changed.",
    Critical BackupUnusable "not-synced" "The store is gone, or holds no usable backup.",
    Critical RemoteFenced "fenced" "Another cluster has taken the backup over.",
    Critical DeletingAheadOfBackup "datanodes-full" "Blocks that the backup needs are deleted.",
    Critical DiskFull "disk-full" "The volume of a server is full.",
    Critical CertificateExpiring "certificate-expires" "A certificate expires within seven days.",
    Warning Stalled "operator" "The operator cannot continue without a manual action.",
    Warning BackupExists "backup-exists" "The store holds the backup of another cluster.",
    Warning RecoveryHeldUp "recovery-failed" "An error keeps the restore from continuing.",
    Warning BackupFailing "not-synced" "The store is full, down, or refuses requests.",
    Warning BackupModeMissing "manifest" "The backup is off, because the manifest has no mode.",
    Warning ClockWrong "clock" "A clock is more than five minutes from the cluster time.",
    Warning SecurityProblem "security-problem" "A keytab, a certificate or LDAP does not work.",
    Warning RestoredWithoutAuthentication "manifest" "The restore has lost the authentication.",
    Warning SafeMode "safe-mode" "Safe mode rejects all changes.",
    Warning Draining "draining" "A drain rejects all changes until it is cancelled.",
    Warning MemberUnreachable "member-behind" "A member does not answer.",
    Warning ServerNotReady "not-ready" "A server is not ready.",
    Warning TooManyConnections "connections" "A server is at its limit of connections.",
    Warning AwaitingDataNodes "blocks" "After a start, clients wait for the DataNodes.",
    Warning DataNodeDead "datanode-dead" "A DataNode is dead.",
    Warning DataNodeStale "datanode-dead" "A DataNode has sent no heartbeat for 30 seconds.",
    Warning DataNodeDiskFailed "datanode-dead" "A disk of a DataNode has failed.",
    Warning DataNodeLimitExceeded "datanode-dead" "There are too many DataNodes or disks.",
    Warning HostFilesFailing "datanode-dead" "A host file or the topology does not work.",
    Warning BlockTransferFailing "block-backup" "Workers cannot read or write replicas.",
    Warning BlocksCorrupt "blocks" "Blocks have a damaged replica.",
    Warning ErasureCodingTooWide "blocks" "A policy in use needs more DataNodes or racks.",
    Warning BlocksUnderReplicated "blocks" "Blocks have too few replicas or racks.",
    Warning NotSynced "not-synced" "The backup lacks changes that are older than five seconds.",
    Warning BlocksBorrowed "block-backup" "Blocks depend on another backup or a former store.",
    Warning FilesNotBackedUp "block-backup" "Some files cannot be backed up.",
    Warning CompleteTimeBehind "block-backup" "The complete time is old or withdrawn.",
    Warning BlocksNotSynced "block-backup" "The backup lacks blocks older than five seconds.",
    Warning BackupUnreadable "not-verified" "The verification cannot read the backup.",
    Warning BackupNotVerified "not-verified" "No verification has succeeded for two intervals.",
    Warning KmsFailing "kms" "The KMS gives no keys for new files.",
    Warning SnapshotScheduleFailing "snapshot-schedule" "A snapshot schedule fails or is overdue.",
    Warning FollowingStopped "following-stopped" "The edits of the HDFS that moves in do not arrive.",
    Warning MemberBehind "member-behind" "A member lacks more than 10,000 log entries.",
    Warning DiskFillingUp "disk-full" "A server has filled 80% of the space that it can use.",
    Warning DataNodesFull "datanodes-full" "Less than 15% of the DataNodes' space is free.",
    Warning KeptSpaceNeeded "kept-space" "Space is short while deleted files are kept.",
    Warning UserLimitExceeded "user-limit" "A user or a directory is above its limit.",
    Warning NotAsDeclared "operator" "A condition says that a part of the spec is not in force.",
    Warning SpecWarning "operator" "The spec has a value that is accepted, but harmful.",
    Warning NotInManifest "manifest" "A value is in force that the manifest does not state.",
    Warning FilesSetAside "store-damaged" "A server has set its former files aside.",
    Warning NotSpread "manifest" "One Kubernetes node runs a majority of the voters.",
    Notice Recovering "" "A restore runs, and clients wait.",
    Notice Importing "" "An import has not ended, so the namespace is incomplete.",
    Notice LookingForBackup "backup-exists" "A new cluster looks for a backup, and clients wait.",
    Notice HandedOver "" "The cluster has handed over to HDFS, and will never serve again.",
    Notice StoppedForMoveOut "" "The cluster has stopped for the way back to HDFS; clients wait.",
    Notice PreparingMoveOut "" "The cluster prepares the way back to HDFS.",
    Notice Following "" "The cluster follows an HDFS, which still serves the clients.",
    Notice BlocksUnchecked "blocks" "The leader has not checked all blocks yet.",
    Notice ReadOnly "" "The restored cluster is not writable yet.",
    Notice VerificationPending "not-verified" "The backup has not been verified yet.",
    Notice Changing "" "The operator is applying a change.",
    Notice OrphanedBlocks "unknown-blocks" "A restore has left blocks without files.",
    Notice MoveNotFinalized "" "No block of the former HDFS is deleted yet.",
    Notice ObjectsNotDeleted "block-backup" "Space in the store of the blocks is not freed.",
    Notice NotReported "" "A server runs an older version, which reports fewer problems.",
}
