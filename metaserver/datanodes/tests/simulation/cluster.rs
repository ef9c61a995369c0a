//! Three servers that share a namespace, and its backup.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use metafs_datanodes::{BlocksStatus, Datanodes, Manager, Progress, Replica, ReplicaState};
use metafs_namespace::blocks::{BlockChanges, BlockPool, StoredBlock};
use metafs_namespace::command::BlockOp;
use metafs_namespace::settings::{DatanodeSettings, HostSettings};
use metafs_namespace::{Batch, Command, FsError, MemoryRows, Op, Reply, View};

use crate::datanode::Datanode;

pub const SERVERS: usize = 3;
pub const DEAD_AFTER: u32 = 60;

#[derive(Default)]
pub struct Server {
    pub known: Arc<Datanodes>,
    pub manager: Option<Manager>,
    /// The namespace and the log index of a former leader that does not know of its successor.
    pub outdated: Option<(MemoryRows, u64)>,
}

pub struct Cluster {
    pub now: Instant,
    pub rows: MemoryRows,
    pub index: u64,
    changes: BlockChanges,
    pub backup: Option<(MemoryRows, u64)>,
    pub servers: [Server; SERVERS],
    pub leader: usize,
    term: u64,
    pub datanodes: Vec<Datanode>,
    /// So many replicas of a block must survive each deletion: its lowest replication so far, less
    /// the replicas that faults have destroyed.
    pub promised: BTreeMap<u64, (u16, u16)>,
    /// Number of commands that DataNodes have carried out.
    pub commands: usize,
    /// Whether full reports still list the replicas that DataNodes were ordered to delete.
    pub has_slow_disks: bool,
}

impl Cluster {
    /// Starts a cluster, and waits until its DataNodes have reported.
    pub fn new(datanodes: usize) -> Self {
        let mut cluster = Self {
            now: Instant::now(),
            rows: MemoryRows::default(),
            index: 0,
            changes: BlockChanges::default(),
            backup: None,
            servers: Default::default(),
            leader: 0,
            term: 0,
            datanodes: (0..datanodes).map(|number| Datanode::new(number, 0)).collect(),
            promised: BTreeMap::new(),
            commands: 0,
            has_slow_disks: false,
        };
        let pool = BlockPool {
            namespace_id: 1,
            cluster_id: "CID".into(),
            pool_id: "BP".into(),
            last_block: 0,
            last_generation_stamp: 0,
            gaps: Vec::new(),
        };
        cluster.apply(Op::SetSettings(Box::default())).unwrap();
        cluster.apply(Op::CreateBlockPool(Box::new(pool))).unwrap();
        let settings = DatanodeSettings { dead_after_seconds: DEAD_AFTER, ..Default::default() };
        cluster.manage(BlockOp::SetSettings(settings));
        cluster.elect(0);
        cluster.run(15);
        cluster
    }

    pub fn apply(&mut self, op: Op) -> Result<Reply, FsError> {
        let mut batch = Batch::new(&self.rows).unwrap();
        let reply = batch.apply(&Command { time_ms: 0, op }).unwrap();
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
        self.rows = self.backup.take().unwrap().0;
        self.servers = Default::default();
        self.elect(self.leader);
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
        known.forget_replaced(self.now);
        let Some(manager) = manager else { return };
        let progress = Progress { applied, backed_up: self.backup.as_ref().map(|(_, at)| *at) };
        let outcome = manager.step(&view, changes, progress, self.now).unwrap();
        if number == self.leader {
            for op in outcome.proposals {
                self.manage(op);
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

    /// Returns the DataNodes that have any replica of a block.
    pub fn holders(&self, id: u64) -> Vec<usize> {
        (0..self.datanodes.len()).filter(|n| self.datanodes[*n].disk.contains_key(&id)).collect()
    }

    /// Panics if a replica that was just deleted was needed.
    pub fn check_deletion(&self, replica: Replica) {
        let id = replica.block;
        let Some(stored) = self.stored(id) else {
            let is_in = |(rows, _): &(MemoryRows, u64)| {
                View::new(rows).unwrap().block_by_id(id).unwrap().is_some()
            };
            // An excess replica may still be deleted after its block was removed.
            let is_gone = self.holders(id).is_empty() && self.promised[&id].1 == 0;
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
