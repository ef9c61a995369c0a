//! Commands: the replicated and deterministic changes of the namespace.
//!
//! The frontends, the admin API and the leader's housekeeping propose them. Every replica applies
//! them with a [`crate::Batch`].
//!
//! The Raft log identifies variants and fields by their position. So new variants go to the end,
//! and new fields into a tail. `forms.rs` says which format version each of them needs.

use std::net::IpAddr;

use bytes::Bytes;
use metafs_format::Format;
use serde::{Deserialize, Serialize};

use crate::acl::{self, AclChange};
use crate::backup::admission::Admission;
use crate::backup::choice::Choice;
use crate::backup::{BackupTotals, UploadProgress};
use crate::block_backup::BlockBackupOp;
use crate::blocks::block_ids::Counters;
use crate::blocks::damaged::DamagedReplica;
use crate::blocks::given_up::GivenUp;
use crate::blocks::roster::RosterEntry;
use crate::blocks::{Block, BlockPool, RECOVERY_HOLDER, Target};
use crate::caller::{CallId, Caller};
use crate::differences::SurveyStep;
use crate::erasure_coding::TableChange;
use crate::error::{ErrorKind, FsError};
use crate::losses::Acceptance;
use crate::move_in::MoveOp;
use crate::move_in::follow::Edits;
use crate::move_in::later_image::LaterImage;
use crate::move_out::MoveOutOp;
use crate::permission::principal::check_name;
use crate::policies::PolicyOp;
use crate::quota::storage_type::StorageType;
use crate::settings::{DatanodeSettings, DeclaredRole, Listed, MAX_XATTR_SIZE, Settings};
use crate::snapshots::SnapshotOp;
use crate::tokens::TokenOp;
use crate::undelete::{Release, Undelete};
use crate::xattr::{self, XAttrName};
use crate::zones::{NewKey, ZoneKey};

/// An operation with the leader's time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    /// The leader's clock, ms since the epoch. Replicated time is the largest value so far, so it
    /// never goes back.
    pub time_ms: i64,
    pub op: Op,
}

/// An operation of a client, or of the cluster itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Op {
    Client(Caller, Mutation),
    /// Replaces the replicated settings. Older generations are ignored.
    SetSettings(Box<Settings>),
    /// Removes inodes of deleted trees. The leader proposes it while
    /// [`crate::View::pending_reap`] is true.
    Reap {
        /// Limit of inodes that this step removes.
        max_inodes: u32,
    },
    /// Closes files whose lease is older than the hard limit. Proposed by the leader.
    ExpireLeases {
        /// Limit of files that this step closes.
        max_files: u32,
    },
    /// Writes a part of an export into an empty namespace.
    Import(ImportChunk),
    /// Like [`Op::Client`], but a retry with the same id only returns the first reply.
    AtMostOnce(CallId, Caller, Mutation),
    /// Forces the role of a member, or gives back the declared one (`None`).
    ForceRole {
        /// The member's name.
        name: String,
        role: Option<DeclaredRole>,
    },
    /// Gives back the declared roles of all members.
    ClearForcedRoles,
    /// Restores a part of the backup. Proposed by the leader that reads the backup.
    Restore(RestoreStep),
    /// Records how far the backup is complete. Proposed by the leader that uploads.
    RecordUpload(UploadProgress),
    /// Removes a large tree, like [`Op::Client`] or [`Op::AtMostOnce`]; see [`crate::subtree`].
    RemoveSubtree {
        /// The check that the leader has finished; `None`: registers a check.
        check: Option<u64>,
        /// Set if the removal must happen at most once.
        call: Option<CallId>,
        caller: Caller,
        mutation: Mutation,
    },
    /// Counts all leases as renewed now. The leader proposes it after a time in which clients could
    /// not renew them.
    RestartLeases,
    /// Ends a check without a removal: the caller has no permission, or has given up.
    EndSubtreeCheck {
        /// Its id.
        check: u64,
    },
    /// Decides whether a new cluster serves clients or restores a backup. Proposed by the leader
    /// that has looked for one.
    Admit(Admission),
    /// Sets what identifies the cluster for DataNodes. Does nothing if it is set already.
    CreateBlockPool(Box<BlockPool>),
    Blocks(BlockOp),
    /// Raises the format version. Does nothing if it is that high already.
    ///
    /// The leader proposes it only after every member has confirmed that it supports the version.
    RaiseFormat(Format),
    /// Records what the leader has found in a part of the inodes; see [`crate::survey`].
    Survey(SurveyStep),
    /// Sets the access time of a file that a client has read, if [`Settings::is_access_time_due`].
    RecordAccess {
        inode: u64,
    },
    Tokens(TokenOp),
    /// Releases the oldest kept trees whose retention has ended. Proposed by the leader.
    ExpireKept,
    /// Takes open files in kept trees from their writers. Proposed by the leader.
    CloseKept {
        /// Inode ids. Those that are not kept are skipped.
        files: Vec<u64>,
    },
    /// Advances the replicated time; see [`crate::state::time_jumps`]. Proposed by the leader.
    RecordTime {
        /// The time from which the leader has jumped to its wall clock. All leases then restart.
        jumped_from_ms: Option<i64>,
    },
    /// Removes rows of deleted snapshots. The leader proposes it while
    /// [`crate::snapshots::SnapshotCounts::merging`] is not 0.
    MergeSnapshots {
        /// Limit of rows that this step removes.
        max_rows: u32,
    },
    MoveIn(MoveOp),
    /// Applies edits of the HDFS that the cluster follows; see [`crate::move_in::follow`].
    Follow(Edits),
    MoveOut(MoveOutOp),
    /// Counts older rows for [`crate::user_limits`], and returns whether more remain. The leader
    /// proposes it while [`crate::View::needs_census`].
    Census {
        /// Limit of rows that this step reads.
        max_rows: u32,
    },
    /// Removes rows of a following cluster, so that it can import a later image. It removes
    /// nothing that this image or a later edit has brought.
    MakeRoom {
        image: Box<LaterImage>,
        /// Limit of rows that this step removes.
        max_rows: u32,
    },
    Policies(PolicyOp),
    /// Records when the keys of zones were created, by the ids of the zones. A zone keeps the date
    /// that it has, because only that tells its key from a later one with the same name.
    RecordKeyDates(Vec<(u64, i64)>),
}

/// An operation with which the leader, a DataNode or an administrator manages blocks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BlockOp {
    /// Starts another attempt to recover this version of a block, with a new generation stamp.
    ///
    /// A block whose length is final keeps it: replicas with more data are cut.
    StartRecovery(Block),
    /// Gives a block the version that its replicas have after a recovery, and closes its file
    /// (`commitBlockSynchronization`). An empty block is removed.
    ///
    /// Before the first attempt, a group that its writer has finished can keep its stamp.
    CommitRecovery(Block),
    SetSettings(DatanodeSettings),
    /// Turns safe mode on or off. In safe mode, clients cannot change the namespace.
    SetSafeMode(bool),
    /// Skips at least so many block ids and generation stamps; see [`BlockPool::gaps`].
    Skip(u64),
    /// Forgets [`BlockPool::gaps`], so that the blocks in them are deleted.
    DeleteOrphans,
    /// Raises the counters and the state id to their floors; see [`crate::blocks::block_ids`].
    Jump,
    /// Continues with a namespace that is older than the DataNodes, which have reported numbers up
    /// to these. The blocks that it lacks become orphans.
    SkipPast(Counters),
    /// Closes a file without this version of its unfinished last block. Replicas that appear later
    /// are orphans. Does nothing if no file has the block.
    ///
    /// If an object has the beginning of the block, that stays, and the block may be finished.
    /// Replicas that appear later are then outdated.
    GiveUp(Block),
    Backup(BlockBackupOp),
    /// It skips the blocks that have changed.
    AcceptLosses(Vec<Acceptance>),
    /// These blocks can be read again, so that another loss counts.
    ForgetLosses(Vec<Block>),
    /// Lets DataNodes give a new stamp to the block that a truncation copies. They then reject
    /// all earlier attempts to copy it.
    FenceCopies(Block),
    /// See [`DatanodeSettings::relist`].
    SetListed(Box<Listed>),
    /// Adds (true) or removes the rows of these replicas.
    SetGivenUp(Vec<(GivenUp, bool)>),
    /// Replaces the list of damaged replicas.
    SetDamaged(Vec<DamagedReplica>),
    /// Replaces the list of DataNodes that the backup contains.
    SetRoster(Vec<RosterEntry>),
}

impl Op {
    /// Whether it may give out a block id or a generation stamp.
    #[inline]
    pub fn uses_block_counters(&self) -> bool {
        match self {
            Self::Client(_, mutation) | Self::AtMostOnce(_, _, mutation) => {
                use Mutation::{AddBlock, Append, NewGenerationStamp, Truncate};
                matches!(
                    mutation,
                    AddBlock { .. } | Append { .. } | NewGenerationStamp { .. } | Truncate { .. }
                )
            }
            other => matches!(
                other,
                Self::Blocks(
                    BlockOp::StartRecovery(_) | BlockOp::GiveUp(_) | BlockOp::AcceptLosses(_)
                )
            ),
        }
    }
}

/// A step of a restore; see [`crate::backup`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreStep {
    /// Steps are applied in order. The first one has number 0, and chooses or begins.
    pub number: u64,
    /// Where the next leader resumes after this step. Only the leader that restores knows the
    /// format.
    pub cursor: Bytes,
    pub action: RestoreAction,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestoreAction {
    /// Starts the restore. From here on no other command changes the namespace.
    Begin {
        /// Removes rows that were restored from another backup.
        afresh: bool,
    },
    /// Adds rows with new keys.
    Fresh(Vec<(Bytes, Bytes)>),
    /// Replaces rows, or removes them (`None`).
    Changed(Vec<(Bytes, Option<Bytes>)>),
    /// Ends the restore, if the namespace has these totals.
    Complete(BackupTotals),
    /// Ends the restore without success.
    Failed {
        /// The cause, and what users can do.
        reason: String,
    },
    /// Sets [`crate::backup::RestoreState::flushed_through`]. It comes right before `Complete`.
    EndAtFlushed,
    /// Records which state the next steps load. It may precede `Begin`, and follow the end.
    Choose(Choice),
    /// Makes a cluster writable that is held; see [`crate::backup::choice`].
    Open {
        /// Like [`Self::EndAtFlushed`], because no DataNode can have further bytes.
        ends_at_flushed: bool,
    },
}

/// A part of an import; see [`crate::export`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportChunk {
    /// Position of this chunk, from 0. Chunks are applied in order.
    pub sequence: u64,
    /// Keys and values.
    pub rows: Vec<(Bytes, Bytes)>,
    /// Set on the last chunk: the expected checksum of the namespace.
    pub finish: Option<u128>,
}

/// What happens to an existing file (`CreateFlag`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IfExists {
    /// The operation fails with FileAlreadyExistsException.
    Fail,
    Overwrite,
}

/// Options for a new file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateOptions {
    /// Mode bits after the client's umask.
    pub permission: u16,
    /// Mode bits before the client's umask, for parents with a default ACL (HDFS-6962). `None`:
    /// use `permission`.
    pub unmasked: Option<u16>,
    pub if_exists: IfExists,
    /// Whether missing parents are created.
    pub create_parent: bool,
    /// Replication factor, at least 1.
    pub replication: u16,
    /// Preferred block size, bytes.
    pub block_size: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RenameMode {
    /// The deprecated `rename(src, dst)` of `ClientProtocol`.
    ///
    /// It returns false instead of most errors. If the destination is an existing directory, it
    /// moves the source into it.
    Legacy,
    /// `rename2` without OVERWRITE: the destination must not exist.
    NoReplace,
    /// `rename2` with OVERWRITE: replaces a file or an empty directory.
    Overwrite,
    /// `rename2` with TO_TRASH: like [`RenameMode::NoReplace`], but the caller needs the permission
    /// to delete the source. Another user will empty the trash.
    ToTrash,
}

/// A change that a client requests. Paths are in the normal form of [`crate::path`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mutation {
    /// Creates a directory. Returns true if it exists afterwards.
    Mkdirs {
        path: String,
        /// Mode bits after the client's umask.
        permission: u16,
        /// See [`CreateOptions::unmasked`].
        unmasked: Option<u16>,
        /// Whether missing parents are created.
        create_parent: bool,
    },
    /// Creates a closed file with its content.
    PutFile {
        path: String,
        options: CreateOptions,
        content: Bytes,
    },
    /// Creates a file and opens it for writing.
    Create {
        path: String,
        options: CreateOptions,
        /// The lease holder: the name of a client.
        holder: String,
        /// See [`crate::inode::OpenFile::host`].
        #[serde(skip)]
        host: Option<IpAddr>,
        /// The key for a file in an encryption zone.
        #[serde(skip)]
        key: Option<Box<NewKey>>,
        /// The id of an enabled erasure coding policy; 0: replication; `None`: as the directory says.
        #[serde(skip)]
        ec_policy: Option<u8>,
    },
    /// Opens a file for append.
    Append {
        path: String,
        holder: String,
        /// Set if a missing file is created (`CreateFlag` CREATE with APPEND).
        create: Option<CreateOptions>,
        /// See [`crate::inode::OpenFile::host`].
        #[serde(skip)]
        host: Option<IpAddr>,
    },
    /// Appends `content` to an open file and closes it.
    Complete {
        path: String,
        /// The inode that the client opened. Another file may have the path now.
        inode: u64,
        holder: String,
        content: Bytes,
    },
    /// Closes an open file without changes. Removes it if [`Mutation::Create`] made it.
    Abandon {
        path: String,
        /// The inode that the client opened.
        inode: u64,
        holder: String,
    },
    RenewLease {
        holder: String,
    },
    /// Closes a file that another client has open. Returns false until its last block is recovered.
    RecoverLease {
        path: String,
        holder: String,
    },
    /// Moves a file or a directory. Returns a bool in mode [`RenameMode::Legacy`].
    Rename {
        src: String,
        dst: String,
        mode: RenameMode,
    },
    /// Deletes a file or a directory. Returns false if it does not exist.
    Delete {
        path: String,
        /// Whether a directory may have entries.
        recursive: bool,
    },
    /// Shortens a file. Returns false if it stays open until DataNodes have cut its last block.
    Truncate {
        path: String,
        /// The new length, at most the present one.
        length: u64,
    },
    /// Moves the content of `sources` to the end of `target`, and removes the sources.
    Concat {
        target: String,
        /// Files in the same directory as `target`.
        sources: Vec<String>,
    },
    SetPermission {
        path: String,
        permission: u16,
    },
    SetOwner {
        path: String,
        owner: Option<String>,
        group: Option<String>,
    },
    /// Sets times, ms since the epoch. `None` does not change a time.
    SetTimes {
        path: String,
        mtime: Option<i64>,
        atime: Option<i64>,
    },
    /// Sets the replication factor of a file. Returns false for other paths.
    SetReplication {
        path: String,
        /// At least 1.
        replication: u16,
    },
    SetQuota {
        path: String,
        /// Limit of inodes.
        namespace: QuotaChange,
        /// Limit of bytes times replication.
        space: QuotaChange,
    },
    ModifyAcl {
        path: String,
        change: AclChange,
    },
    SetXAttr {
        path: String,
        name: XAttrName,
        value: Bytes,
        /// Whether the attribute may be new (`XAttrSetFlag.CREATE`).
        create: bool,
        /// Whether the attribute may exist (`XAttrSetFlag.REPLACE`).
        replace: bool,
    },
    RemoveXAttr {
        path: String,
        name: XAttrName,
    },
    /// Commits the last block of an open file, and adds another one (`addBlock`).
    AddBlock {
        path: String,
        /// The inode that the client opened.
        inode: u64,
        /// Lease holder.
        holder: String,
        /// The last block as the client has written it; `None`: the file has none.
        previous: Option<Block>,
        /// Where the leader puts the replicas.
        pipeline: Vec<Target>,
    },
    /// Removes the last block of an open file, which the client could not write.
    AbandonBlock {
        path: String,
        /// The inode that the client opened.
        inode: u64,
        /// Lease holder.
        holder: String,
        /// Id of the block.
        block: u64,
    },
    /// Commits the last block of an open file, and closes it. Without blocks the file stays empty.
    CompleteBlocks {
        path: String,
        /// The inode that the client opened.
        inode: u64,
        /// Lease holder.
        holder: String,
        /// The last block as the client has written it; `None`: the file has none.
        last: Option<Block>,
    },
    /// Records how much of the last block readers can see (`fsync` with a length).
    SyncBlock {
        path: String,
        /// The inode that the client opened.
        inode: u64,
        /// Lease holder.
        holder: String,
        /// Bytes of the last block.
        length: u64,
    },
    /// Returns a generation stamp for the last block of an open file, with which the client
    /// continues after a failure of a DataNode (`updateBlockForPipeline`).
    NewGenerationStamp {
        /// Lease holder.
        holder: String,
        /// Id of the block.
        block: u64,
    },
    /// Gives the last block of an open file the generation stamp, the length and the DataNodes with
    /// which the client continues (`updatePipeline`).
    UpdatePipeline {
        /// Lease holder.
        holder: String,
        previous: Block,
        next: Block,
        pipeline: Vec<Target>,
    },
    /// Moves an inline file to DataNodes. Proposed by the leader, which has written the blocks.
    AdoptBlocks(Box<Adoption>),
    SetStoragePolicy {
        path: String,
        /// See [`crate::inode::Inode::storage_policy`].
        policy: u8,
    },
    SetTypeQuota {
        path: String,
        storage_type: StorageType,
        /// Limit of bytes times replication.
        quota: QuotaChange,
    },
    /// Starts or finalizes a rolling upgrade of the DataNodes. A repetition does nothing.
    SetRollingUpgrade {
        in_progress: bool,
    },
    /// Only for superusers. Its paths need not be normal.
    Undelete(Undelete),
    /// Only for superusers. Returns [`crate::Reply::Progress`].
    Release(Release),
    /// Opens a file for an append that starts a new block (`CreateFlag.NEW_BLOCK`).
    AppendNewBlock {
        path: String,
        holder: String,
        /// See [`crate::inode::OpenFile::host`].
        #[serde(skip)]
        host: Option<IpAddr>,
    },
    Snapshot(SnapshotOp),
    /// Makes an empty directory an encryption zone. The leader has found the key in the KMS.
    CreateZone {
        path: String,
        key: ZoneKey,
    },
    /// Sets the erasure coding policy of a directory by its name, or removes it (`None`).
    SetEcPolicy {
        path: String,
        policy: Option<String>,
    },
    /// Only for superusers.
    ChangeEcPolicies(Box<TableChange>),
}

/// Gives an inline file the blocks of a temporary file with the same bytes, and removes that one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adoption {
    pub path: String,
    pub inode: u64,
    /// The [`content_digest`] of the bytes in the blocks. The file must still have them.
    pub digest: u128,
    /// The inode of the temporary file, which `holder` has open.
    pub temporary: u64,
    pub holder: String,
    /// The last block as the leader has written it.
    pub last: Block,
}

pub fn content_digest(content: &[u8]) -> u128 {
    xxhash_rust::xxh3::xxh3_128(content)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QuotaChange {
    /// Does not change the quota (`QUOTA_DONT_SET`).
    Keep,
    /// Removes the quota (`QUOTA_RESET`).
    Clear,
    Set(u64),
}

/// Limit of sources of one concat. HDFS has none.
pub const MAX_CONCAT_SOURCES: usize = 1000;
/// Limit of the length of all source paths of one concat, bytes.
pub const MAX_CONCAT_PATHS: usize = 1 << 20;
/// Limit of a lease holder's name, bytes. Hadoop's names have about 50.
pub(crate) const MAX_HOLDER: usize = 1024;
/// Limit of the names in a pipeline, bytes. A target has about 75, and a file at most 512 replicas.
const MAX_PIPELINE: usize = 64 << 10;

impl Mutation {
    /// Checks all that does not depend on the namespace: names, sizes and ACLs.
    ///
    /// So users without rights cannot fill the log with large commands. The frontends call it
    /// before they replicate a mutation, and [`crate::Batch`] before it applies one.
    ///
    /// # Errors
    /// HadoopIllegalArgument; Acl; InvalidPath.
    pub fn check(&self) -> Result<(), FsError> {
        match self {
            Self::SetOwner { path: _, owner, group } => {
                owner.iter().chain(group).try_for_each(|name| check_name(name))
            }
            Self::ModifyAcl { path, change } => {
                change.check().map_err(|error| acl::at_path(error, path))
            }
            Self::CreateZone { path: _, key } => key.check(),
            Self::Create { holder, key: Some(key), .. } => {
                check_client_name(holder).and(key.check())
            }
            Self::Create { holder, .. }
            | Self::Append { holder, .. }
            | Self::AppendNewBlock { holder, .. }
            | Self::Complete { holder, .. }
            | Self::Abandon { holder, .. }
            | Self::RenewLease { holder }
            | Self::RecoverLease { holder, .. }
            | Self::AbandonBlock { holder, .. }
            | Self::CompleteBlocks { holder, .. }
            | Self::SyncBlock { holder, .. }
            | Self::NewGenerationStamp { holder, .. } => check_client_name(holder),
            Self::AddBlock { holder, pipeline, .. }
            | Self::UpdatePipeline { holder, pipeline, .. } => {
                check_client_name(holder)?;
                check_pipeline(pipeline)
            }
            Self::Concat { target: _, sources } => check_sources(sources),
            Self::SetXAttr { name, value, .. } => {
                xattr::check_size(name, value.len(), MAX_XATTR_SIZE)
            }
            Self::RemoveXAttr { path: _, name } => xattr::check_size(name, 0, MAX_XATTR_SIZE),
            Self::Undelete(request) => request.normal_paths().map(drop),
            Self::Snapshot(op) => op.check(),
            Self::SetEcPolicy { policy: Some(name), .. } => TableChange::check_text(name.len()),
            Self::ChangeEcPolicies(change) => change.check(),
            _ => Ok(()),
        }
    }
}

fn check_client_name(holder: &str) -> Result<(), FsError> {
    let problem = if holder.len() > MAX_HOLDER {
        format!("it has {} bytes, and at most {MAX_HOLDER} are allowed", holder.len())
    } else if holder == RECOVERY_HOLDER {
        format!("the name {holder} is reserved")
    } else {
        return Ok(());
    };
    Err(FsError::new(ErrorKind::HadoopIllegalArgument, format!("Invalid lease holder: {problem}")))
}

fn check_pipeline(pipeline: &[Target]) -> Result<(), FsError> {
    let bytes: usize =
        pipeline.iter().map(|target| 2 + target.datanode.len() + target.storage.len()).sum();
    let message = if pipeline.is_empty() {
        "A block needs at least one DataNode".to_owned()
    } else if bytes > MAX_PIPELINE {
        format!(
            "The names of a block's DataNodes have {bytes} bytes, and at most {MAX_PIPELINE} are \
             allowed"
        )
    } else {
        return Ok(());
    };
    Err(FsError::new(ErrorKind::Io, message))
}

/// Checks the sources of a concat: their number, and the length of their paths.
fn check_sources(sources: &[String]) -> Result<(), FsError> {
    let bytes: usize = sources.iter().map(String::len).sum();
    let problem = if sources.len() > MAX_CONCAT_SOURCES {
        let count = sources.len();
        format!("{count} source files are too many: at most {MAX_CONCAT_SOURCES} are allowed")
    } else if bytes > MAX_CONCAT_PATHS {
        format!(
            "the paths of the source files have {bytes} bytes, and at most {MAX_CONCAT_PATHS} are \
             allowed"
        )
    } else {
        return Ok(());
    };
    let message = format!("concat: {problem}. Append them in several calls");
    Err(FsError::new(ErrorKind::HadoopIllegalArgument, message))
}
