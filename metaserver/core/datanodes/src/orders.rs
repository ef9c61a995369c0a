//! What the leader wants DataNodes to do. The manager gives the orders, and heartbeats fetch them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use metafs_namespace::block_ids::Jump;
use metafs_namespace::blocks::Block;
use metafs_namespace::blocks::damaged::DamagedReplica;
use metafs_namespace::blocks::given_up::GivenUp;
use metafs_namespace::storage_type::StorageType;
use metafs_types::{Redundancy, RestoredBlocks};
use parking_lot::Mutex;

use crate::block_backup::job_board::JobBoard;
use crate::block_set::BlockSet;
use crate::replicas::StorageNumber;
use crate::{BlockRisks, BlocksStatus, CopyCommand, RecoveryCommand, RepairCommand, Replica};

/// What the manager shares with the calls of DataNodes and clients, while this server leads.
#[derive(Debug, Default)]
pub(crate) struct Leadership {
    /// Raft's term. Orders are void in any other one.
    pub term: u64,
    /// When the manager has started.
    pub since: Option<Instant>,
    /// Whether DataNodes get commands.
    pub may_command: bool,
    /// The jumps of the manager's last view.
    pub jumps: Vec<Jump>,
    /// Blocks in incremental reports that the manager has not seen yet.
    pub changed: BlockSet,
    /// Likewise for full reports, which change many blocks at once.
    pub bulk_changed: BlockSet,
    /// Likewise for replicas that a sweep has removed.
    pub lost: BlockSet,
    /// Set while the first census waits for reports. These then need not name the blocks up to this
    /// id in `bulk_changed`, because one search finds them later at a lower cost.
    pub defers_through: Option<u64>,
    /// The UUIDs of the DataNodes that need that search.
    pub deferred: Mutex<BTreeSet<String>>,
    /// By block id. The first participant that sends a heartbeat gets the command.
    pub recoveries: BTreeMap<u64, RecoveryCommand>,
    /// The missing ones among the last two blocks of open files. Valid only with a status.
    pub missing_recent: BlockSet,
    /// See [`crate::Datanodes::request_close`].
    pub close_requests: BlockSet,
    /// See [`crate::Datanodes::note_final_length`]. By id.
    pub finished_groups: BTreeMap<u64, Block>,
    /// The replicas that former leaders may have told DataNodes to delete.
    pub inherited: BTreeSet<GivenUp>,
    /// The orders with [`Deletion::awaits_row`] that the manager has given in this step.
    pub newly_given_up: Vec<GivenUp>,
    /// The blocks with a replica that this leader has marked as damaged or intact.
    pub marked: BlockSet,
    /// The manager has inherited the recorded marks. From then on, it decides about them.
    pub decides_marks: bool,
    /// See [`crate::Datanodes::next_to_reread`].
    pub to_reread: Vec<Reread>,
    pub board: JobBoard,
    pub status: Option<BlocksStatus>,
    /// See [`crate::BlockLoad`], also for the next field.
    pub unchecked: u64,
    pub checks: u64,
    /// The UUIDs of the dead DataNodes, if the status covers all losses that the manager has seen.
    pub counted_dead: Option<BTreeSet<String>>,
    /// Valid only with a status.
    pub risks: BlockRisks,
    pub restored: Option<RestoredBlocks>,
    /// See [`crate::Datanodes::restored_blocks_after`].
    pub restore_steps: u64,
    /// See [`crate::Datanodes::incomplete_files`].
    pub incomplete: Vec<String>,
    /// The ids of the first orphans.
    pub orphans: Vec<u64>,
    /// The ids of the first missing blocks. Valid only with a status.
    pub missing: Vec<u64>,
    /// Likewise for the blocks that only the object store has.
    pub only_in_store: Vec<u64>,
    /// Number of blocks that are being cut back, and of groups that a NameNode could not read yet.
    pub unsettled: u64,
    /// DataNodes have blocks that are newer than the namespace.
    pub is_behind: bool,
    /// Valid only with a status.
    pub redundancy: Redundancy,
    pub move_counts: crate::MoveCounts,
}

impl Leadership {
    /// Queues a replica for [`crate::Datanodes::next_to_reread`].
    pub fn reread(&mut self, replica: &DamagedReplica) {
        if self.to_reread.iter().all(|own| own.replica != *replica) {
            self.to_reread.push(Reread::new(replica.clone()));
        }
    }
}

/// A replica that may be damaged. It stays queued until a read has decided that.
#[derive(Debug)]
pub(crate) struct Reread {
    pub replica: DamagedReplica,
    /// When a read of it has last begun, or one of its DataNode has failed.
    pub tried: Option<Instant>,
}

impl Reread {
    pub fn new(replica: DamagedReplica) -> Self {
        Self { replica, tried: None }
    }
}

/// The orders for one DataNode.
#[derive(Debug, Default)]
pub(crate) struct Orders {
    /// By block id. They stay until the DataNode reports the deletion, or until they time out.
    pub deletions: BTreeMap<u64, Deletion>,
    /// Those that were not sent yet, by the id of the block or its group.
    pub copies: BTreeMap<u64, CopyCommand>,
    /// Likewise.
    pub repairs: BTreeMap<u64, RepairCommand>,
    pub balancer_bandwidth: Option<u64>,
    /// When the leader last undid the move of an internal block from this DataNode, by target rack.
    pub undone_moves: BTreeMap<Arc<str>, Instant>,
    /// See [`crate::rules::Standing::is_verified`].
    pub is_verified: bool,
    /// The lease of the report that will verify the DataNode.
    ///
    /// It was granted in an answer of the active server. So a DataNode that uses it has seen this
    /// answer, and obeys no former leader any more.
    pub verifying_lease: Option<u64>,
    /// A decision waits until the DataNode is verified.
    pub needs_report: bool,
    /// Blocks with a higher number are newer than the DataNode's latest registration. `None`: the
    /// manager has not seen the full report that follows it.
    pub registered_after: Option<u64>,
    /// It leaves, and no block needs it.
    pub is_drained: bool,
    /// Number of blocks that need it while it leaves; `None` until they are found.
    pub needed_by: Option<u64>,
    /// The storage types on which some of these blocks find no room.
    pub awaited_types: Vec<StorageType>,
}

/// This is meant to outlast the idle iterations after which the Balancer gives up.
const UNDONE_MOVE_TIME: Duration = Duration::from_secs(3600);

impl Orders {
    /// The racks to which a tool has recently moved internal blocks of this DataNode in vain.
    pub fn refused_racks(&self, now: Instant) -> impl Iterator<Item = &Arc<str>> {
        let recent = self.undone_moves.iter().filter(move |(_, at)| now < **at + UNDONE_MOVE_TIME);
        recent.map(|(rack, _)| rack)
    }

    /// Stops relying on the DataNode's replicas until it sends a new full report.
    pub fn distrust(&mut self) {
        (self.is_verified, self.is_drained, self.verifying_lease) = (false, false, None);
        self.needed_by = None;
        self.awaited_types.clear();
    }

    pub fn is_deleting(&self, replica: &Replica) -> bool {
        // DataNodes delete a replica only if its generation stamp is that of the command.
        let deletion = self.deletions.get(&replica.block);
        deletion.is_some_and(|d| d.replica.generation_stamp == replica.generation_stamp)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Deletion {
    pub replica: Replica,
    /// The replicas that must be safe: of its block, or of its group. Without any, an object stands
    /// in. `None`: the block was removed, or a truncation has yet to copy it.
    pub keep: Option<Vec<(Block, StorageNumber)>>,
    /// When it was ordered, or last sent.
    pub since: Instant,
    /// It waits for a heartbeat.
    pub is_due: bool,
    /// It is not sent until the next leader would know of it; see [`GivenUp`].
    pub awaits_row: bool,
    pub times_sent: u64,
}
