//! A model of blocks on local disks, with evictions, deleted claims, and an operator that is late.

use std::collections::{BTreeSet, VecDeque};

use k8s_openapi::api::policy::v1::PodDisruptionBudgetSpec;
use metafs_admin_api::{BlocksStatus, DatanodesStatus, NeededGroup, Redundancy};
use metafs_crds::DataNodes;

use super::eviction_api::{self, Pod};
use super::simulator::{LEADER, Simulator, leader};
use crate::build::pdb;
use crate::decide::datanodes::evictions::{Change, Evictions};
use crate::decide::datanodes::next;
use crate::decide::{DataNodeStep, Step};
use crate::validate::ValidatedCluster;
use crate::validate::tests::valid;
use crate::view::PodView;
use crate::view::datanodes::{DataNodesView, DeletedClaim, Rack, STALE_MS};

#[derive(Clone, Debug, Default)]
pub struct Node {
    pub machine: u32,
    pub rack: u32,
    pub pod: Option<Pod>,
    pub blocks: BTreeSet<usize>,
    pub is_cordoned: bool,
    pub is_claim_deleted: bool,
    /// What the leader knows: the id of the pod that has registered last, and its blocks.
    reported: (u32, BTreeSet<usize>),
    is_dead: bool,
}

impl Node {
    pub fn serves(&self) -> bool {
        self.pod.is_some_and(|pod| pod.ready)
    }
}

enum Write {
    /// The index, the pod as it was observed, and whether it gets the label.
    Label(usize, Option<Pod>, bool),
    Budget(usize),
}

pub struct World {
    pub nodes: Vec<Node>,
    /// The replication of each block.
    pub replication: Vec<usize>,
    /// How many copies of each block can restore it. An erasure-coded group needs several. Any of
    /// them do here, because the operator never learns their indices.
    needed: Vec<usize>,
    pub template: u32,
    pub may_retain: bool,
    /// The leader is of 0.2.0.
    pub is_old: bool,
    budgets: [PodDisruptionBudgetSpec; 2],
    writes: VecDeque<Write>,
    last_pod: u32,
    cluster: ValidatedCluster,
    healthy: DataNodesView,
}

impl World {
    /// `places` has the machine and the rack of each DataNode. They are in three pools.
    pub fn new(places: &[(u32, u32)], replication: &[usize]) -> Self {
        let cluster = valid(super::spec(DataNodes::default()));
        let budgets = [pdb::evictable_datanodes(&cluster, 0), pdb::held_datanodes(&cluster)];
        let node = |&(machine, rack)| Node { machine, rack, ..Node::default() };
        let mut world = Self {
            nodes: places.iter().map(node).collect(),
            replication: replication.into(),
            needed: vec![1; replication.len()],
            template: 0,
            may_retain: true,
            is_old: false,
            budgets: budgets.map(|budget| budget.spec.unwrap()),
            writes: VecDeque::new(),
            last_pod: 0,
            cluster,
            healthy: Simulator::with_pools([1, u32::try_from(places.len()).unwrap() - 2, 1]).view(),
        };
        for block in 0..replication.len() {
            world.nodes[block % places.len()].blocks.insert(block);
        }
        world.settle();
        world
    }

    /// Adds an erasure-coded group.
    pub fn add_group(&mut self, data: usize, parity: usize) {
        let block = self.replication.len();
        self.replication.push(data + parity);
        self.needed.push(data);
        self.nodes[..data].iter_mut().for_each(|node| _ = node.blocks.insert(block));
        self.settle();
    }

    /// Lets pods start and the operator work, while no block is copied.
    pub fn run_without_copies(&mut self) {
        for _ in 0..4 {
            (0..self.nodes.len()).for_each(|n| self.start(n));
            self.reconcile();
        }
    }

    pub fn settle(&mut self) {
        for _ in 0..2 * self.nodes.len() {
            (0..self.nodes.len()).for_each(|n| self.start(n));
            while (0..self.replication.len()).any(|block| self.copy(block)) {}
            self.reconcile();
        }
    }

    /// Creates a pod, and starts its DataNode unless the pod cannot be scheduled.
    pub fn start(&mut self, n: usize) {
        self.last_pod += 1;
        let node = &mut self.nodes[n];
        let new = Pod { id: self.last_pod, template: self.template, ..Pod::default() };
        let pod = node.pod.get_or_insert(new);
        if pod.started || !node.is_cordoned {
            (pod.started, pod.ready, node.is_dead) = (true, true, false);
            node.reported = (pod.id, node.blocks.clone());
        }
    }

    pub fn crash(&mut self, n: usize) {
        self.nodes[n].pod.iter_mut().for_each(|pod| pod.ready = false);
    }

    /// Lets the leader's timeout pass for a DataNode that is down.
    pub fn time_out(&mut self, n: usize) {
        self.nodes[n].is_dead = !self.nodes[n].serves();
    }

    pub fn copies_of(&self, block: usize) -> usize {
        self.nodes.iter().filter(|node| node.blocks.contains(&block)).count()
    }

    /// How many disks a block can lose. `None`: it is lost.
    pub fn spares_of(&self, block: usize) -> Option<usize> {
        self.copies_of(block).checked_sub(self.needed[block])
    }

    /// The DataNodes on which the leader counts a replica.
    fn counted(&self, block: usize) -> Vec<usize> {
        let has = |node: &Node| !node.is_dead && node.reported.1.contains(&block);
        (0..self.nodes.len()).filter(|n| has(&self.nodes[*n])).collect()
    }

    /// Makes one copy that the leader would order, in another rack if possible.
    pub fn copy(&mut self, block: usize) -> bool {
        let counted = self.counted(block);
        let mut sources = counted.iter().map(|n| &self.nodes[*n]).filter(|node| node.serves());
        let Some(rack) = sources.nth(self.needed[block] - 1).map(|node| node.rack) else {
            return false;
        };
        let lacks = counted.len() < self.replication[block];
        let targets = self.nodes.iter_mut().filter(|n| n.serves() && !n.blocks.contains(&block));
        let target = targets.min_by_key(|node| (node.rack == rack, node.blocks.len()));
        lacks && target.is_some_and(|n| n.blocks.insert(block) && n.reported.1.insert(block))
    }

    pub fn end_pod(&mut self, n: usize, loses_disk: bool) {
        let node = &mut self.nodes[n];
        node.pod = None;
        if std::mem::take(&mut node.is_claim_deleted) || loses_disk {
            node.blocks.clear();
        }
    }

    pub fn evictable(&self) -> Vec<usize> {
        let pods: Vec<_> = self.nodes.iter().map(|node| node.pod).collect();
        let allows = |pod: Pod| pod.started && eviction_api::allows(&self.budgets, &pods, &pod);
        (0..pods.len()).filter(|n| pods[*n].is_some_and(allows)).collect()
    }

    pub fn evict(&mut self, n: usize, loses_disk: bool) -> bool {
        self.evictable().contains(&n).then(|| self.end_pod(n, loses_disk)).is_some()
    }

    /// Starts a reconcile, whose writes follow later or never.
    pub fn observe(&mut self) {
        let view = self.view();
        let writes = Evictions::new(&view).changes(&view).into_iter().map(|change| match change {
            Change::Budget { candidates } => Write::Budget(candidates),
            Change::Label { node, evictable } => {
                let n = node.index;
                Write::Label(n, self.nodes[n].pod, evictable)
            }
        });
        self.writes = writes.collect();
    }

    /// Makes the next write of a reconcile. Returns whether there was one.
    pub fn write(&mut self) -> bool {
        match self.writes.pop_front() {
            None => return false,
            Some(Write::Label(n, seen, labelled)) if self.nodes[n].pod == seen => {
                self.nodes[n].pod.as_mut().unwrap().labelled = labelled;
            }
            Some(Write::Label(..)) => self.writes = [Write::Budget(0)].into(),
            Some(Write::Budget(candidates)) => {
                self.budgets[0] = pdb::evictable_datanodes(&self.cluster, candidates).spec.unwrap();
            }
        }
        true
    }

    pub fn reconcile(&mut self) {
        self.observe();
        while self.write() {}
        if let Some(step) = next(&self.view()).step {
            let Step::DataNodes(DataNodeStep::Restart { pod, .. }) = step else {
                panic!("{step:?}")
            };
            let n = self.healthy.nodes.iter().position(|node| node.name == pod).unwrap();
            assert!(self.may_retain || !self.nodes[n].is_claim_deleted, "{pod} loses a volume");
            self.end_pod(n, false);
        }
    }

    pub fn view(&self) -> DataNodesView {
        let mut view = self.healthy.clone();
        let mut answer = leader(&mut view).clone();
        let all = self.nodes.iter().zip(&mut view.nodes).zip(&mut answer.datanodes);
        for ((node, seen), known) in all {
            let pod = node.pod.unwrap_or_default();
            let (ready, outdated) = (pod.ready, pod.template != self.template);
            let state = seen.pod.take().filter(|_| node.pod.is_some());
            seen.pod = state.map(|state| PodView { ready, running: ready, outdated, ..state });
            seen.addresses = vec![pod.id.to_string()];
            (seen.evictable, seen.disruption_allowed) = (pod.labelled, pod.released);
            (seen.obeys_budget, seen.cordoned) = (pod.started, pod.started && node.is_cordoned);
            (seen.local_to, seen.rack) = (Some(node.machine.to_string()), Rack::Unknown);
            seen.deleted_claims.extend(node.is_claim_deleted.then(|| DeletedClaim {
                name: format!("disk0-{}", seen.name),
                volume: "pv".into(),
                retain_error: (!self.may_retain).then(|| "Forbidden".into()),
            }));
            answer.settings.hosts.get_mut(&seen.host).unwrap().rack = Some(node.rack.to_string());
            known.address = format!("{}:9866", node.reported.0);
            (known.live, known.replicas) = (!node.is_dead, node.reported.1.len() as u64);
            known.last_contact_ms = if node.is_dead { STALE_MS } else { 0 };
        }
        self.count_blocks(&mut answer);
        DataNodesView { servers: [(LEADER.into(), answer)].into(), ..view }
    }

    fn count_blocks(&self, answer: &mut DatanodesStatus) {
        let (mut blocks, mut known) = (BlocksStatus::default(), Redundancy::default());
        (known.survives_two, known.survives_rack) = (true, true);
        for (block, replication) in self.replication.iter().enumerate() {
            let (id, counted) = (block as u64, self.counted(block));
            let needed = self.needed[block];
            let uuids = counted.iter().map(|n| answer.datanodes[*n].uuid.clone());
            if counted.len() < needed {
                known.missing.push(id);
            }
            if counted.len() <= needed {
                known.last_replicas.extend(uuids.clone().map(|uuid| (uuid, id)));
            }
            if counted.len() == needed && needed > 1 {
                let group = NeededGroup { id, open_file: None };
                known.groups_without_spare.extend(uuids.map(|uuid| (uuid, group.clone())));
            }
            // A single replica shows only in `last_replicas`.
            if counted.len() >= needed.max(2) {
                let rack = |n: &usize| self.nodes[*n].rack;
                let outside = |n| counted.iter().filter(|other| rack(other) != rack(n)).count();
                known.survives_rack &= counted.iter().all(|n| outside(n) >= needed);
                known.survives_two &= counted.len() >= needed + 2;
            }
            if (needed..*replication).contains(&counted.len()) {
                let have = u32::try_from(counted.len()).unwrap();
                known.fewest_replicas = Some(known.fewest_replicas.map_or(have, |n| n.min(have)));
                known.under_replicated.push(id);
            }
        }
        blocks.missing = known.missing.len() as u64;
        blocks.under_replicated = known.under_replicated.len() as u64;
        (answer.blocks, answer.redundancy) = (Some(blocks), (!self.is_old).then_some(known));
    }
}
