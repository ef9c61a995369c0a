//! Judges blocks and formats the lines of a report. Pure.
//!
//! The texts are those of HDFS (`NamenodeFsck`), because scripts search for them.

use std::collections::BTreeSet;

use metafs_datanodes::losses::Obstacle;
use metafs_datanodes::{AdminState, BlockHealth, Location, STALE_AFTER};
use metafs_frontend::needed_replicas;
use metafs_frontend::walk::Entry;
use metafs_namespace::blocks::FileBlock;

use super::options::Options;

pub(super) const LOST_LAST_BLOCK: &str = "The file stays open until a DataNode returns with its \
    last block. To close it without that block, run metactl losses PATH --accept, which \
    replaces give-up-block.";

pub(super) const NEEDS_STOPPED: &str = "The file needs DataNodes that are out of service and send \
    no heartbeats. Start them again.";

/// A block with the state of its replicas.
pub(super) struct CheckedBlock<'a> {
    pub(super) pool: &'a str,
    pub(super) stored: &'a FileBlock,
    /// It is being written or recovered, and the leader does not count it as missing.
    pub(super) is_in_progress: bool,
    /// It has an object, so it is readable without a replica.
    pub(super) is_in_store: bool,
    /// Why that object cannot be read now.
    pub(super) store_fault: Option<Obstacle>,
    /// For a group, the number of indices that have bytes.
    pub(super) replication: usize,
    pub(super) has_excess: bool,
    pub(super) health: BlockHealth,
    /// So many of the leaving replicas are on DataNodes that were stopped.
    pub(super) stopped: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    BeingWritten,
    Readable,
    /// It would be readable if no replica were damaged.
    Corrupt,
    Missing,
    /// It lacks bytes, and a person has accepted that.
    Accepted,
}

impl CheckedBlock<'_> {
    pub(super) fn replicas(&self) -> usize {
        self.health.in_service + self.health.leaving
    }

    pub(super) fn state(&self) -> State {
        match (needed_replicas(self.stored) + self.stopped).saturating_sub(self.replicas()) {
            _ if self.is_in_progress => State::BeingWritten,
            _ if self.is_in_store => State::Readable,
            0 => State::Readable,
            _ if self.stored.has_accepted_loss() => State::Accepted,
            lacking if lacking <= self.health.corrupt => State::Corrupt,
            _ => State::Missing,
        }
    }

    pub(super) fn is_lost(&self) -> bool {
        matches!(self.state(), State::Corrupt | State::Missing)
    }

    /// Whether it is lost only until the stopped DataNodes return.
    pub(super) fn needs_stopped(&self) -> bool {
        self.is_lost() && self.replicas() >= needed_replicas(self.stored)
    }

    /// Describes what is wrong with the block, unless it is missing: those are summed up.
    pub(super) fn problem(&self) -> Option<String> {
        let Self { pool, stored: FileBlock { block, .. }, replication, health, .. } = self;
        let id = block.id.cast_signed();
        if let Some(fault) = self.store_fault {
            return Some(format!("UNREADABLE block blk_{id}: {}.", fault.text()));
        }
        match self.state() {
            State::Accepted => Some(format!("ACCEPTED LOSS of bytes of blk_{id}.")),
            State::Corrupt => Some(format!("CORRUPT blockpool {pool} block blk_{id}")),
            State::Readable if self.replicas() < *replication => Some(format!(
                " Under replicated {pool}:{block}. Target Replicas is {replication} but found {} \
                 live replica(s), {} decommissioning replica(s).",
                health.in_service, health.leaving
            )),
            State::Readable if health.is_misplaced => Some(format!(
                " Replica placement policy is violated for {pool}:{block}. Block should be \
                 additionally replicated on 1 more rack(s)."
            )),
            _ => None,
        }
    }

    /// Returns the line for `-blocks`.
    pub(super) fn line(&self, index: usize, replicas: &[Location], options: &Options) -> String {
        let (pool, block) = (self.pool, self.stored.block);
        let state = match self.state() {
            State::BeingWritten => format!("Expected_repl={}", replicas.len()),
            State::Missing if self.stored.striping.is_some() => {
                format!("MISSING! Live_repl={}", self.health.in_service)
            }
            State::Missing => "MISSING!".to_owned(),
            State::Readable | State::Corrupt | State::Accepted => {
                format!("Live_repl={}", self.health.in_service)
            }
        };
        let place = |Location { datanode, storage, kind, index, .. }: &Location| {
            let index = index.filter(|_| !self.is_in_progress);
            let id = index.map(|index| (block.id | u64::from(index)).cast_signed());
            let name = id.map(|id| format!("blk_{id}:")).unwrap_or_default();
            let kind = kind.name();
            let (ip, port) = (datanode.registration.ip, datanode.registration.data_port);
            match options.racks {
                true => format!("{name}{}/{ip}:{port}", datanode.rack),
                false => format!("{name}DatanodeInfoWithStorage[{ip}:{port},{storage},{kind}]"),
            }
        };
        let places = match (options.locations || options.racks) && !replicas.is_empty() {
            true => format!("  [{}]", replicas.iter().map(place).collect::<Vec<_>>().join(", ")),
            false => String::new(),
        };
        let heading = if self.is_in_progress { "Under Construction Block:\n" } else { "" };
        format!("{heading}{index}. {pool}:{block} len={} {state}{places}\n", block.length)
    }

    /// Returns the lines for `-blockId`. The last one decides the client's exit status.
    ///
    /// Each replica comes with whether it is in excess.
    pub(super) fn details(&self, path: &str, replicas: &[(Location, bool)]) -> String {
        use ReplicaStatus::*;
        let (id, expected) = (self.stored.block.id.cast_signed(), self.replication);
        let is_live = |(at, is_excess): &&(Location, bool)| {
            matches!(ReplicaStatus::of(at, *is_excess), Healthy | Stale)
        };
        let indices =
            Vec::from_iter(replicas.iter().filter(is_live).filter_map(|(at, _)| at.index));
        let doubles = indices.len() - indices.iter().collect::<BTreeSet<_>>().len();
        let redundant = doubles + replicas.iter().filter(|(_, is_excess)| *is_excess).count();
        let mut replicas = Vec::from_iter(
            replicas
                .iter()
                .map(|(at, is_excess)| (ReplicaStatus::of(at, *is_excess), &at.datanode)),
        );
        replicas.sort_by_key(|(status, _)| *status);
        let mut text = format!(
            "Block Id: blk_{id}\nBlock belongs to: {path}\nNo. of Expected Replica: {expected}\n"
        );
        for (name, counted) in [
            ("live", &[Healthy, Stale][..]),
            ("excess", &[Excess]),
            ("stale", &[Stale]),
            ("decommissioned", &[Decommissioned]),
            ("decommissioning", &[Decommissioning]),
            ("entering maintenance", &[EnteringMaintenance]),
            ("in maintenance", &[InMaintenance]),
            ("corrupted", &[Corrupt]),
        ] {
            let count = replicas.iter().filter(|(status, _)| counted.contains(status)).count();
            let count = if counted.contains(&Healthy) { count - doubles } else { count };
            text += &format!("No. of {name} Replica: {count}\n");
        }
        if self.stored.striping.is_some() {
            text += &format!("No. of redundant Replica: {redundant}\n");
        }
        for (status, datanode) in replicas {
            let (host, rack, word) =
                (&datanode.registration.host_name, &datanode.rack, status.word());
            text += &format!("Block replica on datanode/rack: {host}{rack} is {word}\n");
        }
        if self.is_lost() || self.state() == State::Accepted {
            let lack =
                self.stored.striping.map_or("no good replica", |_| "too few good internal blocks");
            text += &format!("Block blk_{id} has {lack}, and is CORRUPT\n");
        }
        text
    }
}

/// The best replica is listed last, so that it decides the client's exit status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ReplicaStatus {
    Corrupt,
    Decommissioned,
    InMaintenance,
    Stale,
    Decommissioning,
    EnteringMaintenance,
    Excess,
    Healthy,
}

impl ReplicaStatus {
    fn of(Location { datanode, is_corrupt, .. }: &Location, is_excess: bool) -> Self {
        match datanode.admin_state {
            _ if *is_corrupt => Self::Corrupt,
            AdminState::Decommissioned => Self::Decommissioned,
            AdminState::Decommissioning => Self::Decommissioning,
            AdminState::InMaintenance => Self::InMaintenance,
            AdminState::EnteringMaintenance => Self::EnteringMaintenance,
            _ if u128::from(datanode.silent_ms) >= STALE_AFTER.as_millis() => Self::Stale,
            _ if is_excess => Self::Excess,
            _ => Self::Healthy,
        }
    }

    fn word(self) -> &'static str {
        match self {
            Self::Corrupt => "CORRUPT",
            Self::Decommissioned => "DECOMMISSIONED",
            Self::InMaintenance => "IN MAINTENANCE",
            Self::Stale => "STALE",
            Self::Decommissioning => "DECOMMISSIONING",
            Self::EnteringMaintenance => "ENTERING MAINTENANCE",
            Self::Excess => "EXCESS",
            Self::Healthy => "HEALTHY",
        }
    }
}

/// Returns the start of the line for `-files`.
pub(super) fn file_heading(Entry { path, status, blocks }: &Entry) -> String {
    let kind = if blocks.is_empty() && status.length > 0 { "inline" } else { "replicated" };
    let open = if status.under_construction { ", OPENFORWRITE" } else { "" };
    let (length, replication, count) = (status.length, status.replication, blocks.len());
    let layout = match status.ec_policy {
        Some(policy) => format!("erasure-coded: policy={policy}"),
        None => format!("{kind}: replication={replication}"),
    };
    format!("{path} {length} bytes, {layout}, {count} block(s){open}: ")
}

/// Describes a block whose data may not be what the file had.
pub(super) fn suspect(id: u64) -> String {
    let id = id.cast_signed();
    format!(
        "SUSPECT block blk_{id} was changed after the time of the restored namespace. If it was \
         truncated then, the file has wrong bytes."
    )
}

/// Sums up the lost blocks of a file.
pub(super) fn losses(blocks: &[CheckedBlock<'_>]) -> Vec<String> {
    let sum = |(state, name)| {
        let mut lost = Amount::default();
        blocks.iter().filter(|b| b.state() == state).for_each(|b| lost.add(b.stored.block.length));
        let Amount { count, bytes } = lost;
        (count > 0).then(|| format!("{name} {count} blocks of total size {bytes} B."))
    };
    [(State::Missing, "MISSING"), (State::Corrupt, "CORRUPT")].into_iter().filter_map(sum).collect()
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Amount {
    pub(super) count: usize,
    pub(super) bytes: u64,
}

impl Amount {
    pub(super) fn add(&mut self, bytes: u64) {
        self.count += 1;
        self.bytes = self.bytes.saturating_add(bytes);
    }
}
