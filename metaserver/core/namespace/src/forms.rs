//! The stored forms of rows and commands: which fields are in their tails, and since when.
//!
//! [`metafs_format::Form`] explains the encoding. A tag keeps its meaning for ever. The tags of
//! the settings are in `settings/rows.rs`.

use metafs_format::tail::Added;
use metafs_format::{Feature, Form, FormError, form};

use crate::acl::AclEntry;
use crate::backup::choice::Choice;
use crate::backup::known_damage::KnownDamage;
use crate::backup::moves::BackupMove;
use crate::backup::{RestoreState, UploadProgress};
use crate::block_backup::{BlockBackupOp, Era, FormerHome, Home, Line, Mark};
use crate::blocks::block_ids::Jump;
use crate::blocks::damaged::DamagedReplica;
use crate::blocks::roster::RosterEntry;
use crate::blocks::{BlockOwner, BlockPool, FileBlock};
use crate::command::{BlockOp, Command, Mutation, Op, RestoreAction};
use crate::differences::Differences;
use crate::erasure_coding::{EcPolicy, PolicyTable, StoredScheme};
use crate::events::Event;
use crate::features::{
    ACCESS_TIMES, ADOPTION, APPEND_NEW_BLOCK, BACKUP_LAG, BACKUP_MOVE, BLOCK_BACKUP, BLOCK_FLOOR,
    COMPLETE_TIME, DAMAGED_REPLICAS, DIFFERENCES, ERASURE_CODING, FULL_CHARGES, GIVE_UP_BLOCK,
    GIVEN_UP, HDFS_DATANODES, HOST_FILES, KEY_DATES, KMS_KEY, LATER_IMAGE, LOSSES, MOVE_IN,
    MOVE_OUT, OPEN_FILES_INTERVAL, ORDERED_DELETION, PIECES, POLICIES, RESERVED_SPACE,
    RESTORE_CHOICE, ROLLING_UPGRADE, ROSTER, RUNNING_TIME, SHARED_CONTENTS, SNAPSHOTS,
    STORAGE_POLICY, STORAGE_TYPES, STRANDED_BLOCKS, TAG_POLICIES, TIERS, TOKENS, TYPE_QUOTA,
    UNDELETE, UNKNOWN_GROUPS, USER_LIMITS, WRITER_HOST, ZONES,
};
use crate::format_1::heads;
use crate::inode::{Body, Dentry, DirectoryBody, FileBody, Inode, OpenFile, Striped};
use crate::move_in::follow::{CodingEdit, Edit, Edits};
use crate::move_in::hdfs_datanodes::HdfsDataNodes;
use crate::move_in::hdfs_tokens::HdfsKey;
use crate::move_in::{MoveIn, MoveOp};
use crate::move_out::{Loss, MoveOut, MoveOutOp, MoveOutPhase};
use crate::policies::{InForce, Part, PolicyOp, PolicyRecord, TagRecord};
use crate::quota::storage_type::{StoredTypeCounts, StoredTypeQuotas};
use crate::reply::{FileStatus, Reply};
use crate::settings::{
    BackupSettings, BlockBackupSettings, BlockPlace, DatanodeSettings, EventSettings, Listed,
    ProxyUser, RangerSettings, S3Location, SnapshotSchedule, Team, UndeleteSettings,
};
use crate::snapshots::saved::{Lost, Merge, Saved};
use crate::snapshots::{Sharing, Snapshot, SnapshotFields, SnapshotRef};
use crate::state::time_jumps::TimeJumps;
use crate::state::{Lease, State};
use crate::striping::Striping;
use crate::tiers::TierTotals;
use crate::tiers::storage_policy::StoragePolicy;
use crate::tokens::token_keys::Keys;
use crate::tokens::{StoredToken, TokenOp};
use crate::undelete::{Deletion, KeptTotals};
use crate::user_limits::accounts::Account;
use crate::user_limits::census::Census;
use crate::zones::{Encryption, NewKey, ZoneKey};

form!(State {
    1 => format since Feature::FORMAT_VERSION,
    2 => keys_version since TOKENS,
    3 => tokens_from_ms since TOKENS,
    4 => drain_started_ms since BLOCK_BACKUP,
    5 => is_following since MOVE_IN,
    9 => move_out since MOVE_OUT,
    10 => census since USER_LIMITS,
    11 => enforced_defaults since USER_LIMITS,
    12 => policies since POLICIES,
} from_format_1 heads::state);
form!(Inode {
    1 => storage_policy since STORAGE_POLICY,
    2 => reserved since RESERVED_SPACE,
    3 => disk_below since STORAGE_POLICY,
    4 => type_quotas since TYPE_QUOTA,
    5 => types_below since STORAGE_TYPES,
    6 => counts_by_type since STORAGE_TYPES,
    7 => snapshots since SNAPSHOTS,
    8 => body,
    9 => has_key since ZONES,
    10 => encryption since ZONES,
});
form!(FileStatus {
    1 => storage_policy since STORAGE_POLICY,
    2 => is_snapshottable since SNAPSHOTS,
    3 => snapshot since SNAPSHOTS,
    4 => encryption since ZONES,
    5 => ec_policy since ERASURE_CODING,
});
form!(Command { 1 => op });
form!(Account);
form!(AclEntry);
form!(BackupMove { 1 => left });
form!(BackupSettings { 1 => s3, 2 => blocks since BLOCK_BACKUP });
form!(BlockBackupSettings { 1 => s3, 2 => open_files_interval_seconds since OPEN_FILES_INTERVAL });
form!(BlockPlace { 1 => s3 });
form!(BlockOwner);
form!(BlockPool {
    1 => creation_time since MOVE_IN,
    2 => held_through since MOVE_IN,
    3 => last_hdfs_group since ERASURE_CODING,
});
form!(Census);
form!(Choice);
form!(Box<CodingEdit>);
form!(DatanodeSettings { 1 => listed since HOST_FILES });
form!(Deletion { 1 => zone since ZONES });
form!(Dentry);
form!(Differences);
form!(DirectoryBody { 1 => scheme since ERASURE_CODING });
form!(EcPolicy);
form!(Edit { 1 => host since WRITER_HOST, 2 => coding since ERASURE_CODING });
form!(Edits { 1 => edits });
form!(Box<Encryption>);
form!(EventSettings);
form!(RangerSettings);
form!(FileBlock {
    1 => mark since BLOCK_BACKUP,
    2 => tier since TIERS,
    3 => sharing since SNAPSHOTS,
    4 => has_unknown_pipeline since MOVE_IN,
    5 => line since PIECES,
    6 => lost_from since LOSSES,
    7 => striping since ERASURE_CODING,
});
form!(Era { 1 => place, 2 => former since ADOPTION, 3 => ends_lines since PIECES });
form!(FileBody { 1 => lease, 2 => striped since ERASURE_CODING });
form!(FormerHome { 1 => home });
form!(HdfsDataNodes);
form!(HdfsKey);
form!(Home { 1 => place });
form!(InForce);
form!(Jump);
form!(DamagedReplica);
form!(KeptTotals);
form!(Keys { 1 => hdfs since MOVE_IN });
form!(KnownDamage);
form!(Lease);
form!(Box<Line>);
form!(Box<Listed>);
form!(Lost);
form!(Mark);
form!(Merge { 1 => refunded since FULL_CHARGES });
form!(MoveIn { 9 => is_replacing since LATER_IMAGE });
form!(MoveOut);
form!(MoveOutPhase);
form!(Box<NewKey>);
form!(OpenFile { 1 => host since WRITER_HOST });
form!(Part);
form!(PolicyRecord { 1 => tags since TAG_POLICIES });
form!(PolicyTable);
form!(ProxyUser);
form!(RestoreState { 1 => flushed_through since PIECES, 2 => choice since RESTORE_CHOICE });
form!(RosterEntry);
form!(S3Location { 1 => kms_key_id since KMS_KEY });
form!(Saved { 1 => start since SHARED_CONTENTS, 2 => parts_before since SHARED_CONTENTS });
form!(Sharing);
form!(Snapshot { 1 => is_deleted since ORDERED_DELETION });
form!(SnapshotFields);
form!(SnapshotRef);
form!(SnapshotSchedule);
form!(StoredScheme);
form!(StoredToken);
form!(StoredTypeCounts);
form!(StoredTypeQuotas);
form!(StoragePolicy);
form!(Box<Striped>);
form!(Striping);
form!(TagRecord);
form!(Team);
form!(TierTotals);
form!(TimeJumps);
form!(UndeleteSettings);
form!(UploadProgress { 1 => behind_since_ms since BACKUP_LAG });
form!(ZoneKey);

/// Evaluates `$then` with the form that an operation carries, or else `$otherwise`.
///
/// It names every variant, so that the compiler asks about a new one.
macro_rules! with_content {
    ($op:expr, $content:ident => $then:expr, $otherwise:expr) => {
        match $op {
            Op::Client(_, $content)
            | Op::AtMostOnce(_, _, $content)
            | Op::RemoveSubtree { mutation: $content, .. } => $then,
            Op::SetSettings($content) => $then,
            Op::Follow($content) => $then,
            Op::RecordUpload($content) => $then,
            Op::CreateBlockPool($content) => $then,
            Op::Blocks(BlockOp::SetSettings($content)) => $then,
            Op::Reap { .. }
            | Op::ExpireLeases { .. }
            | Op::Import(_)
            | Op::ForceRole { .. }
            | Op::ClearForcedRoles
            | Op::Restore(_)
            | Op::RestartLeases
            | Op::EndSubtreeCheck { .. }
            | Op::Admit(_)
            | Op::RaiseFormat(_)
            | Op::Survey(_)
            | Op::RecordAccess { .. }
            | Op::Tokens(_)
            | Op::ExpireKept
            | Op::RecordTime { .. }
            | Op::CloseKept { .. }
            | Op::MergeSnapshots { .. }
            | Op::MoveIn(_)
            | Op::MoveOut(_)
            | Op::Census { .. }
            | Op::MakeRoom { .. }
            | Op::Policies(_)
            | Op::RecordKeyDates(_)
            | Op::Blocks(
                BlockOp::StartRecovery(_)
                | BlockOp::CommitRecovery(_)
                | BlockOp::SetSafeMode(_)
                | BlockOp::Skip(_)
                | BlockOp::DeleteOrphans
                | BlockOp::GiveUp(_)
                | BlockOp::AcceptLosses(_)
                | BlockOp::ForgetLosses(_)
                | BlockOp::FenceCopies(_)
                | BlockOp::SetListed(_)
                | BlockOp::SetGivenUp(_)
                | BlockOp::SetDamaged(_)
                | BlockOp::SetRoster(_)
                | BlockOp::Backup(_)
                | BlockOp::Jump
                | BlockOp::SkipPast(_),
            ) => $otherwise,
        }
    };
}

/// An operation has the tail of what it carries.
impl Form for Op {
    #[inline]
    fn write_tail(&self, out: &mut Vec<u8>) -> Result<(), FormError> {
        with_content!(self, content => content.write_tail(out), Ok(()))
    }

    fn read_field(&mut self, tag: u32, bytes: &[u8]) -> Result<(), FormError> {
        let unknown = Err(FormError::UnknownField(tag));
        with_content!(self, content => content.read_field(tag, bytes), unknown)
    }

    #[inline]
    fn needs(&self) -> Option<Feature> {
        match self {
            Op::Client(caller, mutation)
            | Op::AtMostOnce(_, caller, mutation)
            | Op::RemoveSubtree { caller, mutation, .. }
                if caller.has_unknown_groups() =>
            {
                let later = mutation.needs().filter(|own| own.format > UNKNOWN_GROUPS.format);
                later.or(Some(UNKNOWN_GROUPS))
            }
            Op::Blocks(BlockOp::Jump | BlockOp::SkipPast(_)) => Some(BLOCK_FLOOR),
            Op::Blocks(BlockOp::SetListed(_)) => Some(HOST_FILES),
            Op::Blocks(BlockOp::SetGivenUp(_)) => Some(GIVEN_UP),
            Op::Blocks(BlockOp::SetDamaged(_)) => Some(DAMAGED_REPLICAS),
            Op::Blocks(BlockOp::SetRoster(_)) => Some(ROSTER),
            Op::Blocks(BlockOp::GiveUp(_)) => Some(GIVE_UP_BLOCK),
            Op::Blocks(BlockOp::AcceptLosses(_) | BlockOp::ForgetLosses(_)) => Some(LOSSES),
            Op::Blocks(BlockOp::FenceCopies(_)) => Some(PIECES),
            Op::Blocks(BlockOp::Backup(BlockBackupOp::RecoverStranded(_))) => Some(STRANDED_BLOCKS),
            Op::Blocks(BlockOp::Backup(BlockBackupOp::Adopt(_))) => Some(ADOPTION),
            Op::Blocks(BlockOp::Backup(BlockBackupOp::Move { .. })) => Some(BACKUP_MOVE),
            Op::Blocks(BlockOp::Backup(BlockBackupOp::NoteDamage(_))) => Some(COMPLETE_TIME),
            Op::Blocks(BlockOp::Backup(
                BlockBackupOp::SetPieces(_) | BlockBackupOp::RecordFlushed(_),
            )) => Some(PIECES),
            Op::Restore(step) => match step.action {
                RestoreAction::EndAtFlushed => Some(PIECES),
                RestoreAction::Choose(_) | RestoreAction::Open { .. } => Some(RESTORE_CHOICE),
                _ => None,
            },
            Op::Blocks(BlockOp::Backup(_)) => Some(BLOCK_BACKUP),
            Op::Survey(_) => Some(DIFFERENCES),
            Op::RecordAccess { .. } => Some(ACCESS_TIMES),
            Op::RecordTime { .. } => Some(RUNNING_TIME),
            Op::Tokens(TokenOp::LoadHdfs(_) | TokenOp::MissHdfs) => Some(MOVE_IN),
            Op::Tokens(_) => Some(TOKENS),
            Op::MergeSnapshots { .. } => Some(SNAPSHOTS),
            Op::MoveIn(MoveOp::ListDataNodes(_)) => Some(HDFS_DATANODES),
            Op::MoveIn(_) => Some(MOVE_IN),
            Op::Follow(edits) if edits.edits.iter().any(Edit::sets_key) => Some(ZONES),
            Op::Follow(edits) => edits.needs().or(Some(MOVE_IN)),
            Op::MoveOut(MoveOutOp::Stop { confirmed, .. })
                if confirmed.losses.contains(&Loss::Policies) =>
            {
                Some(POLICIES)
            }
            Op::MoveOut(_) => Some(MOVE_OUT),
            Op::Census { .. } => Some(USER_LIMITS),
            Op::MakeRoom { .. } => Some(LATER_IMAGE),
            Op::Policies(PolicyOp::SwitchWithTags { .. }) => Some(TAG_POLICIES),
            Op::Policies(_) => Some(POLICIES),
            Op::RecordKeyDates(_) => Some(KEY_DATES),
            Op::ExpireKept | Op::CloseKept { .. } => Some(UNDELETE),
            _ => with_content!(self, content => content.needs(), None),
        }
    }
}

/// Matches the mutations that open a file.
macro_rules! opening {
    ($host:pat) => {
        Mutation::Create { host: $host, .. }
            | Mutation::Append { host: $host, .. }
            | Mutation::AppendNewBlock { host: $host, .. }
    };
}

impl Form for Mutation {
    #[inline]
    fn write_tail(&self, out: &mut Vec<u8>) -> Result<(), FormError> {
        match self {
            Self::Create { host, key, ec_policy, .. } => {
                Added(WRITER_HOST).write(1, host, out)?;
                Added(ZONES).write(2, key, out)?;
                Added(ERASURE_CODING).write(3, ec_policy, out)
            }
            Self::Append { host, .. } | Self::AppendNewBlock { host, .. } => {
                Added(WRITER_HOST).write(1, host, out)
            }
            _ => Ok(()),
        }
    }

    fn read_field(&mut self, tag: u32, bytes: &[u8]) -> Result<(), FormError> {
        match self {
            Self::Create { key, .. } if tag == 2 => Added(ZONES).read(key, bytes),
            Self::Create { ec_policy, .. } if tag == 3 => {
                Added(ERASURE_CODING).read(ec_policy, bytes)
            }
            opening!(host) if tag == 1 => Added(WRITER_HOST).read(host, bytes),
            _ => Err(FormError::UnknownField(tag)),
        }
    }

    #[inline]
    fn needs(&self) -> Option<Feature> {
        match self {
            Self::SetStoragePolicy { policy, .. } if StoragePolicy::of(*policy).is_tiered() => {
                Some(TIERS)
            }
            Self::SetStoragePolicy { policy, .. }
                if StoragePolicy::Hot != StoragePolicy::of(*policy) =>
            {
                Some(STORAGE_TYPES)
            }
            Self::SetStoragePolicy { .. } => Some(STORAGE_POLICY),
            Self::Create { ec_policy: Some(_), .. }
            | Self::SetEcPolicy { .. }
            | Self::ChangeEcPolicies(_) => Some(ERASURE_CODING),
            Self::Create { key: Some(_), .. } | Self::CreateZone { .. } => Some(ZONES),
            opening!(Some(_)) => Some(WRITER_HOST),
            Self::AppendNewBlock { .. } => Some(APPEND_NEW_BLOCK),
            Self::Snapshot(_) => Some(SNAPSHOTS),
            Self::SetTypeQuota { .. } => Some(TYPE_QUOTA),
            Self::SetRollingUpgrade { .. } => Some(ROLLING_UPGRADE),
            Self::Undelete(_) | Self::Release(_) => Some(UNDELETE),
            Self::Mkdirs { .. }
            | Self::PutFile { .. }
            | Self::Create { .. }
            | Self::Append { .. }
            | Self::Complete { .. }
            | Self::Abandon { .. }
            | Self::RenewLease { .. }
            | Self::RecoverLease { .. }
            | Self::Rename { .. }
            | Self::Delete { .. }
            | Self::Truncate { .. }
            | Self::Concat { .. }
            | Self::SetPermission { .. }
            | Self::SetOwner { .. }
            | Self::SetTimes { .. }
            | Self::SetReplication { .. }
            | Self::SetQuota { .. }
            | Self::ModifyAcl { .. }
            | Self::SetXAttr { .. }
            | Self::RemoveXAttr { .. }
            | Self::AddBlock { .. }
            | Self::AbandonBlock { .. }
            | Self::CompleteBlocks { .. }
            | Self::SyncBlock { .. }
            | Self::NewGenerationStamp { .. }
            | Self::UpdatePipeline { .. }
            | Self::AdoptBlocks(_) => None,
        }
    }
}

impl Form for Event {
    fn write_tail(&self, out: &mut Vec<u8>) -> Result<(), FormError> {
        match self {
            Self::Create { is_striped, .. } => Added(ERASURE_CODING).write(1, is_striped, out),
            _ => Ok(()),
        }
    }

    fn read_field(&mut self, tag: u32, bytes: &[u8]) -> Result<(), FormError> {
        match self {
            Self::Create { is_striped, .. } if tag == 1 => {
                Added(ERASURE_CODING).read(is_striped, bytes)
            }
            _ => Err(FormError::UnknownField(tag)),
        }
    }
}

/// A body has the tail of its file or its directory.
impl Form for Body {
    #[inline]
    fn write_tail(&self, out: &mut Vec<u8>) -> Result<(), FormError> {
        match self {
            Self::File(file) | Self::BlockFile(file, _) => file.write_tail(out),
            Self::Directory(directory) => directory.write_tail(out),
        }
    }

    fn read_field(&mut self, tag: u32, bytes: &[u8]) -> Result<(), FormError> {
        match self {
            Self::File(file) | Self::BlockFile(file, _) => file.read_field(tag, bytes),
            Self::Directory(directory) => directory.read_field(tag, bytes),
        }
    }

    #[inline]
    fn needs(&self) -> Option<Feature> {
        match self {
            Self::File(file) | Self::BlockFile(file, _) => file.needs(),
            Self::Directory(directory) => directory.needs(),
        }
    }
}

/// A reply has the tail of its status.
impl Form for Reply {
    fn write_tail(&self, out: &mut Vec<u8>) -> Result<(), FormError> {
        match self {
            Self::Opened(status) => status.write_tail(out),
            _ => Ok(()),
        }
    }

    fn read_field(&mut self, tag: u32, bytes: &[u8]) -> Result<(), FormError> {
        match self {
            Self::Opened(status) => status.read_field(tag, bytes),
            _ => Err(FormError::UnknownField(tag)),
        }
    }
}
