//! What the namespace has gained since format 3, and the format version that each part needs.

use metafs_format::{Feature, Format};

// The rows of the settings define their own features.
pub use crate::settings::features::*;

/// [`crate::inode::Inode::storage_policy`], and the mutation that sets it.
pub const STORAGE_POLICY: Feature = Feature { format: Format::V4, name: "A stored storage policy" };

/// A truncation inside a block needs the space quota for the whole block.
pub const TRUNCATE_QUOTA: Feature = Feature { format: Format::V4, name: "The quota of truncate" };

/// An import or a restore takes inodes of format 1 that have a large ACL in their row.
pub const LARGE_ACL_IN_INODE: Feature =
    Feature { format: Format::V4, name: "A large ACL that release c32c2f0 stored" };

/// A writer may commit its block with less than the length of its last flush.
pub const SHORTER_COMMIT: Feature = Feature { format: Format::V4, name: "A shorter commit" };

/// A file that is truncated inside a block counts all of that block until its replicas are cut.
pub const LENGTH_AFTER_CUT: Feature =
    Feature { format: Format::V4, name: "The length during a truncation" };

/// A truncation during a rolling upgrade copies its block, so that DataNodes keep the former one.
pub const COPY_IN_UPGRADE: Feature =
    Feature { format: Format::V6, name: "A truncation by copy during a rolling upgrade" };

/// The error for a former writer says that its file is being recovered.
pub const NAMED_RECOVERY: Feature =
    Feature { format: Format::V6, name: "The error of a write during a recovery" };

/// A second truncation during the first one fails with `AlreadyBeingCreated`.
pub const BUSY_TRUNCATE: Feature =
    Feature { format: Format::V6, name: "The error of a second truncation" };

/// The copy for a truncation uses up one generation stamp, as in HDFS: that of its recovery.
pub const ONE_STAMP_FOR_COPY: Feature =
    Feature { format: Format::V6, name: "The generation stamp of a copy" };

/// Block ids and generation stamps pass a floor from the clock; see [`crate::blocks::block_ids`].
pub const BLOCK_FLOOR: Feature = Feature { format: Format::V4, name: "The floor of block ids" };

/// Blocks that are cut back to an earlier length are recorded; see [`crate::View::is_cut_back`].
pub const CUT_BACK: Feature = Feature { format: Format::V4, name: "The list of cut blocks" };

/// Directories are marked if those below them differ; see [`crate::differences`].
pub const DIFFERENCES: Feature = Feature { format: Format::V4, name: "The survey of directories" };

/// [`crate::inode::Inode::reserved`].
pub const RESERVED_SPACE: Feature = Feature { format: Format::V4, name: "Reserved space" };

/// [`crate::inode::Inode::type_quotas`], and the mutation that sets them.
pub const TYPE_QUOTA: Feature = Feature { format: Format::V4, name: "A quota by storage type" };

/// Mutations accept paths below `/.reserved/raw` and `/.reserved/.inodes`.
pub const RESERVED_PATHS: Feature = Feature { format: Format::V4, name: "A reserved path" };

/// [`crate::Mutation::SetRollingUpgrade`].
pub const ROLLING_UPGRADE: Feature =
    Feature { format: Format::V4, name: "A rolling upgrade of DataNodes" };

/// A rolling upgrade can start in an administrator's safe mode, and ends it, as in HDFS without HA.
pub const UPGRADE_IN_SAFE_MODE: Feature =
    Feature { format: Format::V6, name: "A rolling upgrade in safe mode" };

/// Delegation tokens, and the keys of all tokens; see [`crate::tokens`].
pub const TOKENS: Feature = Feature { format: Format::V4, name: "Authentication with tokens" };

/// [`crate::Caller::has_unknown_groups`].
pub const UNKNOWN_GROUPS: Feature =
    Feature { format: Format::V4, name: "A change while LDAP does not answer" };

/// [`crate::Mutation::AppendNewBlock`].
pub const APPEND_NEW_BLOCK: Feature =
    Feature { format: Format::V5, name: "An append that leaves the last block complete" };

/// [`crate::command::BlockOp::GiveUp`].
pub const GIVE_UP_BLOCK: Feature = Feature { format: Format::V5, name: "Giving up a block" };

/// The quota of names of `/` can be cleared.
pub const CLEARED_ROOT_QUOTA: Feature =
    Feature { format: Format::V6, name: "Clearing the quota of the root" };

/// The field and the operations of [`crate::losses`].
pub const LOSSES: Feature = Feature { format: Format::V6, name: "An accepted loss" };

/// An import or a restore skips the inode ids that the former cluster may have used since.
pub const INODE_FLOOR: Feature = Feature { format: Format::V5, name: "The floor of inode ids" };

/// The temporary files of moves to DataNodes leave the modification time of `/` as it is.
pub const UNTIMED_MOVES: Feature =
    Feature { format: Format::V5, name: "The time of the root during a move" };

/// [`crate::backup::UploadProgress::behind_since_ms`].
pub const BACKUP_LAG: Feature = Feature { format: Format::V5, name: "The lag of a backup" };

/// [`crate::settings::S3Location::kms_key_id`].
pub const KMS_KEY: Feature = Feature { format: Format::V5, name: "backup.s3.kmsKeyId" };

/// Kept trees and the trash age by running time; see [`crate::state::time_jumps`].
pub const RUNNING_TIME: Feature = Feature { format: Format::V5, name: "The running time" };

/// The record of a deletion has no longer path than clients may send.
pub const SHORT_KEPT_PATHS: Feature =
    Feature { format: Format::V6, name: "A shortened path of a deletion" };

/// The backup contains the settings, and [`crate::Settings::inherit`] takes them from it.
pub const SETTINGS_IN_BACKUP: Feature = Feature { format: Format::V5, name: "inherit" };

/// The backup contains its own section `backup`; see [`crate::settings::FormerBackup`].
pub const INHERITED_BLOCKS: Feature =
    Feature { format: Format::V6, name: "An inherited block backup" };

/// [`crate::settings::BlockBackupSettings::open_files_interval_seconds`].
pub const OPEN_FILES_INTERVAL: Feature =
    Feature { format: Format::V6, name: "backup.blocks.openFilesIntervalSeconds" };

/// A finished restore can begin again, to load what its backup has gained since.
pub const RESUMED_RESTORE: Feature = Feature { format: Format::V5, name: "A resumed restore" };

/// The policies for SSD and NVDIMM, and the counts of all storage types besides DISK.
pub const STORAGE_TYPES: Feature =
    Feature { format: Format::V5, name: "A storage policy for SSD or NVDIMM" };

/// The settings, rows and operations of [`crate::block_backup`].
pub const BLOCK_BACKUP: Feature = Feature { format: Format::V5, name: "backup.blocks" };

/// [`crate::block_backup::Adoption`], and the records of former homes.
pub const ADOPTION: Feature = Feature { format: Format::V6, name: "The adoption of objects" };

/// The lines of blocks, marks with several pieces, and the flushed lengths of open blocks.
pub const PIECES: Feature = Feature { format: Format::V6, name: "The backup of open files" };

/// The record and the steps of [`crate::backup::moves`].
pub const BACKUP_MOVE: Feature = Feature { format: Format::V6, name: "A move of the backup" };

/// The record of the complete times in the backup, and in the plan of a restore.
pub const COMPLETE_TIME: Feature = Feature { format: Format::V6, name: "The complete time" };

/// [`crate::block_backup::BlockBackupOp::RecoverStranded`].
pub const STRANDED_BLOCKS: Feature =
    Feature { format: Format::V7, name: "Recovering a file for its backup" };

/// Recorded times name a witness in the bucket of blocks.
pub const WITNESSES: Feature = Feature { format: Format::V7, name: "The witness of a time" };

/// Recorded times that leave out the files which cannot be backed up.
pub const EXCEPTIONS: Feature = Feature { format: Format::V7, name: "A time with exceptions" };

/// The record and the steps of [`crate::backup::choice`].
pub const RESTORE_CHOICE: Feature =
    Feature { format: Format::V7, name: "Choosing the state that a restore opens" };

/// The row and the command of [`crate::blocks::roster`].
pub const ROSTER: Feature = Feature { format: Format::V7, name: "The list of the DataNodes" };

/// The row and the command of [`crate::move_in::hdfs_datanodes`].
pub const HDFS_DATANODES: Feature =
    Feature { format: Format::V6, name: "The list of the DataNodes of HDFS" };

/// [`crate::settings::Listed`], and the operation that sets it.
pub const HOST_FILES: Feature = Feature { format: Format::V6, name: "A host file or a topology" };

/// The rows and operations of [`crate::policies`].
pub const POLICIES: Feature = Feature { format: Format::V6, name: "A policy of Ranger" };

/// The rows and rules of [`crate::user_limits`].
pub const USER_LIMITS: Feature = Feature { format: Format::V6, name: "The limits of users" };

/// An event in the log omits what it shares with the previous one of its command.
pub const SHORT_EVENTS: Feature = Feature { format: Format::V6, name: "A shortened event" };

/// The rows and rules of [`crate::zones`].
pub const ZONES: Feature = Feature { format: Format::V6, name: "An encryption zone" };

/// The rows and rules of [`crate::tiers`].
pub const TIERS: Feature = Feature { format: Format::V5, name: "The storage policy WARM or COLD" };

/// The rows and operations of [`crate::snapshots`].
pub const SNAPSHOTS: Feature = Feature { format: Format::V5, name: "A directory snapshot" };

/// Snapshots save only the bytes that an inline file loses.
pub const SHARED_CONTENTS: Feature =
    Feature { format: Format::V6, name: "A shared inline content" };

/// What snapshots keep counts at any depth and during a merge, and a rename needs room for it.
pub const FULL_CHARGES: Feature =
    Feature { format: Format::V6, name: "The full charges of snapshots" };

/// The record and the operations of [`crate::move_in`].
pub const MOVE_IN: Feature = Feature { format: Format::V5, name: "A move from HDFS" };

/// The field and the operation of [`crate::move_in::later_image`].
pub const LATER_IMAGE: Feature = Feature { format: Format::V6, name: "A later image of HDFS" };

/// The record and the operations of [`crate::move_out`].
pub const MOVE_OUT: Feature = Feature { format: Format::V5, name: "The way back to HDFS" };

/// [`crate::inode::OpenFile::host`], and the fields of mutations and edits that set it.
pub const WRITER_HOST: Feature = Feature { format: Format::V6, name: "The host of a writer" };

/// The rows of [`crate::blocks::given_up`].
pub const GIVEN_UP: Feature = Feature { format: Format::V6, name: "Recording surplus replicas" };

/// The row of [`crate::blocks::damaged`].
pub const DAMAGED_REPLICAS: Feature =
    Feature { format: Format::V6, name: "Recording damaged replicas" };

/// Striped files, their groups, and the policies that choose them.
pub const ERASURE_CODING: Feature = Feature { format: Format::V6, name: "Erasure coding" };

/// The retry cache keeps each reply for ten minutes, however many others follow.
pub const LASTING_REPLIES: Feature =
    Feature { format: Format::V7, name: "Keeping replies at any rate" };

/// [`crate::policies::PolicyOp::SwitchWithTags`], and the record of the tags.
pub const TAG_POLICIES: Feature = Feature { format: Format::V7, name: "A tag policy of Ranger" };

/// A closed file without content may take another key, as a raw `distcp -update` demands.
pub const REKEYED_EMPTY_FILES: Feature =
    Feature { format: Format::V7, name: "Another key for an empty file" };

/// The row of a zone has the date of its key.
pub const KEY_DATES: Feature = Feature { format: Format::V7, name: "The date of a zone's key" };
