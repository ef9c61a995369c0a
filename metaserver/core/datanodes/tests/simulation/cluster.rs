//! Three servers that share a namespace, and its backup.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use metafs_datanodes::{
    BlocksStatus, Clearance, Datanodes, Manager, Progress, Replica, ReplicaState,
};
use metafs_namespace::blocks::{BlockChanges, BlockPool, StoredBlock};
use metafs_namespace::command::BlockOp;
use metafs_namespace::export::{self, Importer};
use metafs_namespace::settings::{DatanodeSettings, HostSettings};
use metafs_namespace::{Batch, Command, ErrorKind, Format, FsError, MemoryRows, Op, Reply, View};

use crate::datanode::Datanode;

pub const SERVERS: usize = 3;
pub const DEAD_AFTER: u32 = 60;

/// The wall clock at the start of a history, ms.
const START_MS: i64 = 1_800_000_000_000;

#[derive(Default)]
pub struct Server {
    pub known: Arc<Datanodes>,
    pub manager: Option<Manager>,
    /// The namespace and the log index of a former leader that does not know of its successor.
    pub outdated: Option<(MemoryRows, u64)>,
}

pub struct Cluster {
    pub now: Instant,
    started: Instant,
    /// How far the wall clock is ahead, ms.
    pub ahead_ms: i64,
    pub rows: MemoryRows,
    pub index: u64,
    changes: BlockChanges,
    pub backup: Option<(MemoryRows, u64)>,
    pub servers: [Server; SERVERS],
    pub leader: usize,
    pub term: u64,
    pub datanodes: Vec<Datanode>,
    /// So many replicas of a block must survive each deletion: its lowest replication so far, less
    /// the replicas that faults have destroyed.
    pub promised: BTreeMap<u64, (u16, u16)>,
    /// What clients have written. A block must have the beginning of it.
    pub written: BTreeMap<u64, Bytes>,
    /// If set, it collects the deleted replicas, and the test checks them instead of `promised`.
    pub deleted: Option<Vec<Replica>>,
    /// Number of commands that DataNodes have carried out.
    pub commands: usize,
    /// Whether full reports still list the replicas that DataNodes were ordered to delete.
    pub has_slow_disks: bool,
    /// Whether a DataNode may be so slow that a truncation is ordered again before it has copied.
    pub has_late_copies: bool,
    /// A server that no DataNode reaches.
    pub absent: Option<usize>,
    /// If set, it collects the manager's proposals, as a log that commits nothing does.
    pub uncommitted: Option<Vec<BlockOp>>,
}

impl Cluster {
    /// Starts a cluster, and waits until its DataNodes have reported.
    pub fn new(datanodes: usize) -> Self {
        Self::with_format(datanodes, Format::NEWEST)
    }

    pub fn with_format(datanodes: usize, format: Format) -> Self {
        let now = Instant::now();
        let mut cluster = Self {
            now,
            started: now,
            ahead_ms: 0,
            rows: MemoryRows::default(),
            index: 0,
            changes: BlockChanges::default(),
            backup: None,
            servers: Default::default(),
            leader: 0,
            term: 0,
            datanodes: (0..datanodes).map(|number| Datanode::new(number, 0)).collect(),
            promised: BTreeMap::new(),
            written: BTreeMap::new(),
            deleted: None,
            commands: 0,
            has_slow_disks: false,
            has_late_copies: false,
            absent: None,
            uncommitted: None,
        };
        let pool = BlockPool {
            namespace_id: 1,
            cluster_id: "CID".into(),
            pool_id: "BP".into(),
            last_block: 0,
            last_generation_stamp: 0,
            gaps: Vec::new(),
            ..Default::default()
        };
        cluster.form(format);
        cluster.apply(Op::CreateBlockPool(Box::new(pool))).unwrap();
        cluster.elect(0);
        cluster.run(15);
        cluster
    }

    fn form(&mut self, format: Format) {
        self.rows = MemoryRows::default();
        self.apply(Op::RaiseFormat(format)).unwrap();
        self.apply(Op::SetSettings(Box::default())).unwrap();
        let settings = DatanodeSettings { dead_after_seconds: DEAD_AFTER, ..Default::default() };
        self.manage(BlockOp::SetSettings(settings));
    }

    /// Whether the leader may give out ids and stamps. It jumps first if it has to.
    pub fn is_cleared(&mut self) -> bool {
        let highest = self.known().highest(self.now);
        let clearance = self.known().clearance(&self.view(), self.term, highest).unwrap();
        if clearance == Clearance::AfterJump {
            self.manage(BlockOp::Jump);
            self.known().set_jumped(self.term);
        }
        clearance != Clearance::Denied
    }

    pub fn force_exit(&mut self) {
        let highest = self.known().highest(self.now);
        if let Some(op) = self.known().force_exit(&self.view(), highest).unwrap() {
            self.manage(op);
        }
    }

    pub fn apply(&mut self, op: Op) -> Result<Reply, FsError> {
        if op.uses_block_counters() && !self.is_cleared() {
            return Err(FsError::new(ErrorKind::SafeMode, "the namespace is behind"));
        }
        let time_ms = START_MS
            + self.ahead_ms
            + i64::try_from((self.now - self.started).as_millis()).unwrap();
        let mut batch = Batch::new(&self.rows).unwrap();
        let reply = batch.apply(&Command { time_ms, op }).unwrap();
        let changes = batch.finish().unwrap();
        self.changes.extend(changes.blocks.clone());
        self.rows.apply(changes);
        self.index += 1;
        reply
    }

    pub fn manage(&mut self, op: BlockOp) {
        self.apply(Op::Blocks(op)).unwrap();
    }

    pub fn view(&self) -> View<'_, MemoryRows> {
        View::new(&self.rows).unwrap()
    }

    pub fn stored(&self, id: u64) -> Option<StoredBlock> {
        self.view().block_by_id(id).unwrap()
    }

    /// What the leader knows.
    pub fn known(&self) -> &Datanodes {
        &self.servers[self.leader].known
    }

    pub fn status(&self) -> BlocksStatus {
        self.known().blocks_status().unwrap()
    }

    pub fn configure(&mut self, datanode: usize, edit: impl FnOnce(&mut HostSettings)) {
        let mut settings = self.view().datanode_settings().unwrap();
        edit(settings.hosts.entry(datanode.to_string()).or_default());
        self.manage(BlockOp::SetSettings(settings));
    }

    /// Makes a server the leader. The former one continues as if it still led.
    pub fn elect(&mut self, leader: usize) {
        self.servers[self.leader].outdated = Some((self.rows.clone(), self.index));
        (self.leader, self.term, self.changes) = (leader, self.term + 1, BlockChanges::default());
        let server = &mut self.servers[leader];
        (server.manager, server.outdated) = (None, None);
        server.manager = Some(Manager::new(server.known.clone(), self.term, self.now));
    }

    pub fn back_up(&mut self) {
        self.backup = Some((self.rows.clone(), self.index));
    }

    /// Replaces all servers by new ones with the namespace of the backup.
    pub fn roll_back(&mut self) {
        let rows = self.backup.take().unwrap().0;
        self.reset(rows);
    }

    /// Restarts all servers with volumes that have these rows.
    pub fn reset(&mut self, rows: MemoryRows) {
        self.now += Duration::from_secs(1);
        (self.rows, self.servers) = (rows, Default::default());
        self.elect(self.leader);
    }

    /// Replaces all servers by new ones, and imports an export of these rows.
    pub fn import(&mut self, rows: &MemoryRows) {
        let view = View::new(rows).unwrap();
        let part = export::part(&view, &[], usize::MAX).unwrap();
        let trailer = export::trailer(&view, part.rows).unwrap();
        let mut importer = Importer::new(view.format(), usize::MAX);
        importer.push(&[export::header(&view).unwrap(), part.bytes, trailer].concat()).unwrap();
        self.reset(MemoryRows::default());
        self.form(view.format());
        self.apply(Op::Import(importer.finish().unwrap())).unwrap();
    }

    /// Runs a step of a server's manager.
    pub fn step(&mut self, number: usize) {
        let Server { known, manager, outdated } = &mut self.servers[number];
        let (rows, applied, changes) = match outdated {
            Some((rows, index)) if manager.is_some() => (&*rows, *index, BlockChanges::default()),
            _ if number != self.leader => (&self.rows, self.index, BlockChanges::default()),
            _ => (&self.rows, self.index, std::mem::take(&mut self.changes)),
        };
        let view = View::new(rows).unwrap();
        known.configure(view.datanode_settings().unwrap());
        known.follow_marks(|| view.damaged_replicas(), self.now).unwrap();
        known.forget_replaced(self.now);
        known.sweep();
        let Some(manager) = manager else { return };
        let progress = Progress { applied, backed_up: self.backup.as_ref().map(|(_, at)| *at) };
        let outcome = manager.step(&view, changes, progress, self.now).unwrap();
        if let Some(uncommitted) = &mut self.uncommitted {
            uncommitted.extend(outcome.proposals);
        } else if number == self.leader {
            let gives_up = outcome.proposals.iter().any(|op| matches!(op, BlockOp::SetGivenUp(_)));
            for op in outcome.proposals {
                if let Err(error) = self.apply(Op::Blocks(op)) {
                    assert_eq!(error.kind, ErrorKind::SafeMode, "{error}");
                }
            }
            // A server takes the step that releases these deletions without a pause.
            if gives_up {
                self.step(number);
            }
        }
    }

    /// Lets time pass without faults.
    pub fn run(&mut self, seconds: u32) {
        for _ in 0..seconds {
            self.now += Duration::from_secs(1);
            for datanode in 0..self.datanodes.len() {
                for server in 0..SERVERS {
                    self.heartbeat(datanode, server, true);
                    self.report(datanode, server);
                }
                self.work(datanode, true);
            }
            (0..SERVERS).for_each(|server| self.step(server));
        }
    }

    /// Lets time pass in which no DataNode carries out a command.
    pub fn stall(&mut self, seconds: u32) {
        for _ in 0..seconds {
            self.now += Duration::from_secs(1);
            for server in 0..SERVERS {
                for datanode in 0..self.datanodes.len() {
                    self.heartbeat(datanode, server, true);
                    self.report(datanode, server);
                }
                self.step(server);
            }
        }
    }

    /// Returns the DataNodes that have any replica of a block.
    pub fn holders(&self, id: u64) -> Vec<usize> {
        (0..self.datanodes.len()).filter(|n| self.datanodes[*n].disk.contains_key(&id)).collect()
    }

    /// Panics if a replica that was just deleted was needed.
    pub fn check_deletion(&mut self, replica: Replica) {
        if let Some(deleted) = &mut self.deleted {
            return deleted.push(replica);
        }
        let id = replica.block;
        let Some(stored) = self.stored(id) else {
            let is_in = |(rows, _): &(MemoryRows, u64)| {
                View::new(rows).unwrap().block_by_id(id).unwrap().is_some()
            };
            // An excess replica may still be deleted after its block was removed.
            // No replica is promised of an internal block without bytes.
            let is_gone = self.holders(id).is_empty() && matches!(self.promised[&id], (1.., 0));
            let is_short_of_space = self.datanodes.iter().any(|datanode| datanode.remaining == 0);
            assert!(
                !(is_gone && self.backup.iter().any(is_in)) || is_short_of_space,
                "the backup needs {replica:?}"
            );
            return;
        };
        let is_current = |replica: &Replica| {
            replica.generation_stamp >= stored.block.block.generation_stamp
                && replica.state != ReplicaState::Damaged
        };
        let others = self.datanodes.iter().filter_map(|datanode| datanode.disk.get(&id));
        let left = others.filter(|other| is_current(other)).count();
        let (replication, destroyed) = self.promised[&id];
        assert!(
            !is_current(&replica) || left >= replication.saturating_sub(destroyed).into(),
            "{replica:?} was deleted, and {left} are left of {stored:?}"
        );
    }
}
