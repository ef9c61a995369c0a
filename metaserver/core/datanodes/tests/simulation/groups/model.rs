//! How clients write groups, and how Hadoop's DataNodes repair them.

use std::collections::BTreeSet;

use bytes::Bytes;
use metafs_datanodes::{RepairCommand, ReplicaState};
use metafs_namespace::Mutation;
use metafs_namespace::blocks::Block;
use metafs_namespace::erasure_coding::{NewPolicy, TableChange};
use metafs_namespace::settings::Service;
use metafs_types::striping::{GroupId, Striping};

use crate::clients::{holder, path};
use crate::cluster::Cluster;
use crate::datanode::{number, replica};

pub const STRIPING: Striping = Striping { policy: 64, data: 3, parity: 2, cell: 1024 };

/// In a group of this length, each data block has another length.
pub const FULL: u64 = 4500;

pub fn internal(group: Block, index: u8) -> Block {
    internal_of(STRIPING, group, index)
}

fn internal_of(striping: Striping, group: Block, index: u8) -> Block {
    let length = striping.internal_length(group.length, index);
    Block { id: group.id + u64::from(index), length, ..group }
}

/// Returns a cluster with a group whose index i is on DataNode i.
pub fn with_group(datanodes: usize) -> (Cluster, u64) {
    let mut cluster = Cluster::new(datanodes);
    let id = cluster.write_group(FULL, &[0, 1, 2, 3, 4]);
    cluster.run(3);
    (cluster, id)
}

impl Cluster {
    /// Creates a striped file, and returns the id of its first group. The file stays open.
    pub fn begin_group(&mut self, datanodes: &[usize]) -> u64 {
        self.begin_group_of(STRIPING, datanodes)
    }

    /// All groups of a cluster must have the same `striping`, with cells of 1 KiB.
    pub fn begin_group_of(&mut self, striping: Striping, datanodes: &[usize]) -> u64 {
        if self.view().ec_policy(striping.policy).unwrap().is_none() {
            let policy = NewPolicy {
                codec: "rs".into(),
                data: striping.data.into(),
                parity: striping.parity.into(),
                cell: 1024,
                options: Vec::new(),
            };
            let name = format!("RS-{}-{}-1k", striping.data, striping.parity);
            for change in [TableChange::Add(policy), TableChange::Enable(name)] {
                self.mutate(Mutation::ChangeEcPolicies(Box::new(change))).unwrap();
            }
        }
        let id = GroupId::numbered(self.next_number()).get();
        self.create(id, 1, Some(striping.policy), datanodes);
        self.promised.extend((id..).take(striping.width().into()).map(|id| (id, (0, 0))));
        id
    }

    /// Sends these indices to these DataNodes, and closes the file.
    pub fn finish_group(&mut self, id: u64, length: u64, places: &[(u8, usize)]) {
        let stored = self.stored(id).unwrap();
        let group = Block { length, ..stored.block.block };
        let striping = stored.block.striping.unwrap();
        for index in striping.indices(length) {
            let part = internal_of(striping, group, index);
            let bytes = part.id.to_le_bytes().repeat(part.length.div_ceil(8) as usize);
            let content = Bytes::from(bytes).slice(..part.length as usize);
            for (_, datanode) in places.iter().filter(|(own, _)| *own == index) {
                self.datanodes[*datanode].contents.insert(part.id, content.clone());
                self.datanodes[*datanode].store(replica(part, ReplicaState::Finalized));
            }
            self.written.insert(part.id, content);
            self.promised.insert(part.id, (1, 0));
        }
        let (path, holder, last) = (path(id), holder(), Some(group));
        self.mutate(Mutation::CompleteBlocks { path, inode: stored.file, holder, last }).unwrap();
    }

    /// Writes a file with one group. The position of a DataNode is its index.
    pub fn write_group(&mut self, length: u64, datanodes: &[usize]) -> u64 {
        let id = self.begin_group(datanodes);
        self.finish_group(id, length, &Vec::from_iter((0..).zip(datanodes.iter().copied())));
        id
    }

    /// For each index, the running DataNodes that have a good replica.
    pub fn places(&self, id: u64) -> [Vec<usize>; 5] {
        let group = self.stored(id).unwrap().block.block;
        [0, 1, 2, 3, 4].map(|index| {
            let all = 0..self.datanodes.len();
            all.filter(|at| self.datanodes[*at].serves(internal(group, index))).collect()
        })
    }

    /// Gives a DataNode a further replica of an index.
    pub(super) fn double(&mut self, id: u64, index: u8, datanode: usize) {
        let part = internal(self.stored(id).unwrap().block.block, index);
        let content = self.written.get(&part.id).cloned().unwrap_or_default();
        self.datanodes[datanode].receive(part, content);
    }

    pub fn damage_internal(&mut self, id: u64, datanode: usize) {
        self.datanodes[datanode].disk.get_mut(&id).unwrap().state = ReplicaState::Damaged;
    }

    pub(super) fn set_service(&mut self, datanodes: &[usize], service: Service) {
        datanodes.iter().for_each(|at| self.configure(*at, |host| host.service = service));
    }

    pub(super) fn set_racks(&mut self, racks: &str) {
        for (datanode, rack) in racks.chars().enumerate() {
            self.configure(datanode, |host| host.rack = Some(format!("/{rack}")));
        }
    }

    /// Panics at an order that a real DataNode would only log, or that would corrupt data.
    pub fn rebuild(&mut self, worker: usize, command: RepairCommand) {
        let RepairCommand { group, striping, sources, targets, excluded } = command;
        let internal = |group, index| internal_of(striping, group, index);
        let sources = Vec::from_iter(sources.iter().map(|own| (own.index.unwrap(), number(own))));
        let listed = BTreeSet::from_iter(sources.iter().map(|(index, _)| *index));
        let needed = usize::from(striping.needed(group.length));
        let is_lost = |index: &u8| !listed.contains(index) && !excluded.contains(index);
        let lost = Vec::from_iter(striping.indices(group.length).filter(is_lost));
        assert_eq!(number(&targets[0]), worker);
        assert_eq!(listed.len(), sources.len(), "an index is a source twice");
        assert!(listed.len() >= needed, "too few sources");
        assert!(listed.iter().all(|at| internal(group, *at).length > 0), "an empty source");
        assert!(targets.len() <= lost.len(), "a spare target would get wrong bytes");
        // With one data block, users must turn the validation off.
        if striping.data > 1 {
            assert_ne!(targets.len(), usize::from(striping.data), "the validation would fail");
        }
        let answers = |own: &&(u8, usize)| self.datanodes[own.1].serves(internal(group, own.0));
        if sources.iter().filter(answers).count() >= needed {
            for (index, target) in lost.into_iter().zip(&targets) {
                let part = internal(group, index);
                let content = self.written.get(&part.id).cloned().unwrap_or_default();
                self.datanodes[number(target)].receive(part, content);
            }
        }
    }
}
