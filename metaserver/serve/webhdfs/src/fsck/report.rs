//! Counts blocks and formats the lines of a report. Pure.
//!
//! The texts are those of HDFS (`NamenodeFsck`), because scripts search for them.

use metafs_datanodes::losses::Obstacle;
use metafs_datanodes::{AdminState, BlockHealth, DatanodeInfo, Location, STALE_AFTER};
use metafs_frontend::walk::Entry;
use metafs_namespace::blocks::{Block, FileBlock};

use super::options::Options;
use super::policies::PolicySummary;

pub(super) const LOST_LAST_BLOCK: &str = "The file stays open until a DataNode returns with its \
    last block. To close it without that block, run metactl losses PATH --accept, which \
    replaces give-up-block.";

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
    pub(super) replication: usize,
    pub(super) health: BlockHealth,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    BeingWritten,
    Readable,
    /// All its replicas are damaged.
    Corrupt,
    Missing,
    /// It lacks bytes, and a person has accepted that.
    Accepted,
}

impl CheckedBlock<'_> {
    fn replicas(&self) -> usize {
        self.health.in_service + self.health.leaving
    }

    fn state(&self) -> State {
        match (self.replicas(), self.health.corrupt) {
            _ if self.is_in_progress => State::BeingWritten,
            _ if self.is_in_store => State::Readable,
            (1.., _) => State::Readable,
            _ if self.stored.has_accepted_loss() => State::Accepted,
            (0, 1..) => State::Corrupt,
            (0, 0) => State::Missing,
        }
    }

    pub(super) fn is_lost(&self) -> bool {
        matches!(self.state(), State::Corrupt | State::Missing)
    }

    /// Describes what is wrong with the block, unless it is missing: those are summed up.
    pub(super) fn problem(&self) -> Option<String> {
        let Self { pool, stored: FileBlock { block, .. }, replication, health, .. } = self;
        if let Some(fault) = self.store_fault {
            return Some(format!("UNREADABLE block blk_{}: {}.", block.id, fault.text()));
        }
        match self.state() {
            State::Accepted => Some(format!("ACCEPTED LOSS of bytes of blk_{}.", block.id)),
            State::Corrupt => Some(format!("CORRUPT blockpool {pool} block blk_{}", block.id)),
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
            State::Missing => "MISSING!".to_owned(),
            State::Readable | State::Corrupt | State::Accepted => {
                format!("Live_repl={}", self.health.in_service)
            }
        };
        let place = |Location { datanode, storage, kind, .. }: &Location| {
            let kind = kind.name();
            let (ip, port) = (datanode.registration.ip, datanode.registration.data_port);
            match options.racks {
                true => format!("{}/{ip}:{port}", datanode.rack),
                false => format!("DatanodeInfoWithStorage[{ip}:{port},{storage},{kind}]"),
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
        let (id, expected) = (self.stored.block.id, self.replication);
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
            text += &format!("No. of {name} Replica: {count}\n");
        }
        for (status, datanode) in replicas {
            let (host, rack, word) =
                (&datanode.registration.host_name, &datanode.rack, status.word());
            text += &format!("Block replica on datanode/rack: {host}{rack} is {word}\n");
        }
        if self.is_lost() || self.state() == State::Accepted {
            text += &format!("Block blk_{id} has no good replica, and is CORRUPT\n");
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
    format!("{path} {length} bytes, {kind}: replication={replication}, {count} block(s){open}: ")
}

/// Describes a block whose data may not be what the file had.
pub(super) fn suspect(id: u64) -> String {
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
struct Amount {
    count: usize,
    bytes: u64,
}

impl Amount {
    fn add(&mut self, bytes: u64) {
        self.count += 1;
        self.bytes = self.bytes.saturating_add(bytes);
    }
}

#[derive(Debug, Default)]
pub(super) struct Totals {
    pub(super) directories: usize,
    /// Open files that were not checked.
    pub(super) open_files: usize,
    pub(super) suspect_blocks: usize,
    pub(super) policies: PolicySummary,
    /// The cluster has a block backup.
    pub(super) shows_store: bool,
    only_in_store: usize,
    not_in_store: usize,
    files: Amount,
    inline_files: usize,
    corrupt_files: usize,
    accepted_blocks: usize,
    blocks: Amount,
    missing: Amount,
    corrupt: Amount,
    over_replicated: usize,
    under_replicated: usize,
    misplaced: usize,
    replicas: usize,
    expected_replicas: usize,
    missing_replicas: usize,
}

impl Totals {
    pub(super) fn add_file(&mut self, length: u64, blocks: &[CheckedBlock<'_>]) {
        self.files.add(length);
        self.inline_files += usize::from(blocks.is_empty() && length > 0);
        let is_stranded = blocks.iter().any(|own| own.store_fault == Some(Obstacle::FormerStore));
        self.corrupt_files += usize::from(is_stranded || blocks.iter().any(CheckedBlock::is_lost));
        for block in blocks {
            let Block { length, .. } = block.stored.block;
            let (replicas, expected) = (block.replicas(), block.replication);
            match block.state() {
                State::BeingWritten => continue,
                State::Accepted => {
                    self.accepted_blocks += 1;
                    continue;
                }
                State::Missing => self.missing.add(length),
                State::Corrupt => self.corrupt.add(length),
                State::Readable => {
                    self.over_replicated += usize::from(block.health.in_service > expected);
                    self.under_replicated += usize::from(replicas < expected);
                    self.misplaced += usize::from(block.health.is_misplaced);
                    self.missing_replicas += expected.saturating_sub(replicas);
                }
            }
            self.only_in_store += usize::from(block.is_in_store && replicas == 0);
            self.not_in_store += usize::from(!block.is_in_store);
            self.blocks.add(length);
            self.replicas += replicas;
            self.expected_replicas += expected;
        }
    }

    pub(super) fn status(&self) -> &'static str {
        // Hadoop's tool knows no third word.
        if self.corrupt_files + self.suspect_blocks == 0 { "HEALTHY" } else { "CORRUPT" }
    }

    pub(super) fn summary(&self, live: &[DatanodeInfo], default_replication: u16) -> String {
        let Self { files, blocks, missing, corrupt, .. } = self;
        let racks: std::collections::HashSet<_> = live.iter().map(|node| &node.rack).collect();
        let ratio = |part: usize, whole: usize| part as f32 / whole.max(1) as f32;
        let share = |part: usize, whole| format!("{part} ({:?} %)", ratio(part * 100, whole));
        let of_blocks = |part| share(part, blocks.count);
        let open = match self.open_files {
            0 => String::new(),
            count => format!(" (Files currently being written: {count})"),
        };
        let average = blocks.bytes / blocks.count.max(1) as u64;
        let mut lines = vec![
            format!("\nStatus: {}", self.status()),
            format!(" Number of data-nodes:\t{}", live.len()),
            format!(" Number of racks:\t\t{}", racks.len()),
            format!(" Total dirs:\t\t\t{}", self.directories),
            " Total symlinks:\t\t0\n\nReplicated Blocks:".to_owned(),
            format!(" Total size:\t{} B", files.bytes),
            format!(" Total files:\t{}{open}", files.count),
            format!(" Inline files:\t{}", self.inline_files),
            format!(" Total blocks (validated):\t{} (avg. block size {average} B)", blocks.count),
        ];
        if self.corrupt_files > 0 {
            lines.push(format!("  CORRUPT FILES:\t{}", self.corrupt_files));
        }
        for (name, Amount { count, bytes }) in [("MISSING", missing), ("CORRUPT", corrupt)] {
            if *count > 0 {
                lines.push(format!("  {name} BLOCKS:\t{count}\n  {name} SIZE:\t\t{bytes} B"));
            }
        }
        if self.accepted_blocks > 0 {
            lines.push(format!("  ACCEPTED LOSSES:\t{}", self.accepted_blocks));
        }
        if self.suspect_blocks > 0 {
            lines.push(format!("  SUSPECT BLOCKS:\t{}", self.suspect_blocks));
        }
        if self.shows_store {
            lines.push(format!(" Blocks only in the store:\t{}", self.only_in_store));
            if self.only_in_store > 0 {
                lines.push(
                    " (fsck does not read the store; metactl status shows whether it works)".into(),
                );
            }
            lines.push(format!(" Blocks not in the store:\t{}", self.not_in_store));
        }
        let readable = blocks.count - missing.count - corrupt.count;
        let missing_replicas = share(self.missing_replicas, self.expected_replicas);
        lines.extend([
            format!(" Minimally replicated blocks:\t{}", of_blocks(readable)),
            format!(" Over-replicated blocks:\t{}", of_blocks(self.over_replicated)),
            format!(" Under-replicated blocks:\t{}", of_blocks(self.under_replicated)),
            format!(" Mis-replicated blocks:\t\t{}", of_blocks(self.misplaced)),
            format!(" Default replication factor:\t{default_replication}"),
            format!(" Average block replication:\t{:?}", ratio(self.replicas, blocks.count)),
            format!(" Missing blocks:\t\t{}", missing.count),
            format!(" Corrupt blocks:\t\t{}", corrupt.count),
            format!(" Missing replicas:\t\t{missing_replicas}\n"),
        ]);
        lines.join("\n")
    }
}
