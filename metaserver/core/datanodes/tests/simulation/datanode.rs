//! A model of Hadoop's DataNode.

use std::collections::BTreeMap;

use bytes::Bytes;
use metafs_datanodes::{
    Commands, CopyCommand, Heartbeat, Location, RecoveryCommand, Registration, Replica,
    ReplicaEvent, ReplicaState, StorageKind, StorageReport,
};
use metafs_namespace::Op;
use metafs_namespace::blocks::Block;
use metafs_namespace::command::BlockOp;

use crate::cluster::{Cluster, SERVERS};

const CAPACITY: u64 = 1 << 40;

/// The connection to a server.
#[derive(Default)]
struct Link {
    is_registered: bool,
    has_reported: bool,
    /// The latest event of each block that the server has not got yet.
    events: BTreeMap<u64, (Replica, ReplicaEvent)>,
}

#[derive(Default)]
pub struct Datanode {
    pub uuid: String,
    pub is_down: bool,
    pub disk: BTreeMap<u64, Replica>,
    /// Each replica has the beginning of these bytes.
    pub contents: BTreeMap<u64, Bytes>,
    pub remaining: u64,
    pub kind: StorageKind,
    links: [Link; SERVERS],
    /// The term of the server that it obeys.
    term: u64,
    pub queue: Vec<Commands>,
}

pub fn replica(block: Block, state: ReplicaState) -> Replica {
    Replica {
        block: block.id,
        generation_stamp: block.generation_stamp,
        length: block.length,
        state,
    }
}

/// Returns the position of a DataNode in the cluster.
pub fn number(location: &Location) -> usize {
    location.datanode.registration.host_name.parse().unwrap()
}

impl Datanode {
    /// Returns a DataNode with empty disks. `disks` distinguishes them from its earlier ones.
    pub fn new(number: usize, disks: u64) -> Self {
        Self { uuid: format!("{number}-{disks}"), remaining: CAPACITY, ..Self::default() }
    }

    /// Loses its commands and the reports that it has not sent.
    ///
    /// It keeps its term. This stands for the ReadIndex before real servers send commands.
    pub fn kill(&mut self) {
        (self.is_down, self.links, self.queue) = (true, Default::default(), Vec::new());
        for replica in self.disk.values_mut().filter(|r| r.state == ReplicaState::BeingWritten) {
            replica.state = ReplicaState::WaitingForRecovery;
        }
    }

    /// Returns a DataNode with the same address and empty disks.
    pub fn wiped(&self, number: usize, disks: u64) -> Self {
        Self { term: self.term, ..Self::new(number, disks) }
    }

    pub fn store(&mut self, replica: Replica) {
        self.disk.insert(replica.block, replica);
        let is_finalized = replica.state == ReplicaState::Finalized;
        self.notify(
            replica,
            if is_finalized { ReplicaEvent::Received } else { ReplicaEvent::Receiving },
        );
    }

    /// Stores a copy of a block, unless it is down or has any replica of it.
    pub fn receive(&mut self, block: Block, content: Bytes) -> bool {
        let accepts = !self.is_down && !self.disk.contains_key(&block.id);
        if accepts {
            self.contents.insert(block.id, content);
            self.store(replica(block, ReplicaState::Finalized));
        }
        accepts
    }

    /// Like Hadoop, it also serves a newer replica under an old stamp.
    pub fn read(&self, block: Block) -> Option<Bytes> {
        let own = self.disk.get(&block.id).filter(|own| own.state != ReplicaState::Damaged)?;
        (own.generation_stamp >= block.generation_stamp && own.length >= block.length)
            .then(|| self.contents[&block.id].slice(..block.length as usize))
    }

    fn notify(&mut self, replica: Replica, event: ReplicaEvent) {
        for link in &mut self.links {
            link.events.insert(replica.block, (replica, event));
        }
    }

    pub fn serves(&self, block: Block) -> bool {
        !self.is_down && self.disk.get(&block.id) == Some(&replica(block, ReplicaState::Finalized))
    }
}

impl Cluster {
    /// Sends a heartbeat, and a full report if one is due. The answer may be lost.
    pub fn heartbeat(&mut self, number: usize, server: usize, is_answered: bool) {
        let known = self.servers[server].known.clone();
        let term = self.servers[server].manager.as_ref().map(|manager| manager.term());
        let datanode = &mut self.datanodes[number];
        let (uuid, link) = (datanode.uuid.clone(), &mut datanode.links[server]);
        if datanode.is_down || self.absent == Some(server) {
            return;
        }
        if !link.is_registered {
            known.register(registration(&uuid, number), self.now).unwrap();
            (link.is_registered, link.has_reported) = (true, false);
        }
        let (storage, kind, remaining) = (uuid.clone(), datanode.kind, datanode.remaining);
        let storages = vec![StorageReport {
            storage,
            kind,
            capacity: CAPACITY,
            remaining,
            ..Default::default()
        }];
        let heartbeat = Heartbeat {
            storages,
            transfers: 0,
            failed_volumes: 0,
            wants_report_lease: !link.has_reported,
            term,
        };
        let reply = known.heartbeat(&uuid, heartbeat, self.now);
        if !is_answered {
            return;
        }
        link.is_registered = reply.as_ref().is_ok_and(|reply| !reply.commands.register);
        let Ok(reply) = reply else { return };
        if let Some(term) = term.filter(|term| *term >= datanode.term) {
            datanode.term = term;
            datanode.queue.push(reply.commands);
        }
        if reply.report_lease != 0 {
            link.has_reported = true;
            if !self.has_slow_disks {
                self.work(number, true);
            }
            self.report(number, server);
            let replicas =
                self.datanodes[number].disk.values().map(|replica| match replica.state {
                    ReplicaState::Damaged => {
                        Ok(Replica { state: ReplicaState::Finalized, ..*replica })
                    }
                    _ => Ok(*replica),
                });
            known.full_report(&uuid, &uuid, kind, replicas).unwrap();
            known.finish_report(&uuid, reply.report_lease);
        }
    }

    /// Sends an incremental report, and reports damaged replicas to the leader.
    pub fn report(&mut self, number: usize, server: usize) {
        let Datanode { uuid, links, disk, kind, .. } = &mut self.datanodes[number];
        let (known, link) = (&self.servers[server].known, &mut links[server]);
        if !link.is_registered || self.absent == Some(server) {
            return;
        }
        let events: Vec<_> = std::mem::take(&mut link.events).into_values().collect();
        let _ = known.incremental_report(uuid, uuid, *kind, &events);
        for &Replica { block: id, generation_stamp, length, state } in disk.values() {
            if state == ReplicaState::Damaged && server == self.leader {
                known.mark_damaged(uuid, &Block { id, generation_stamp, length }, self.now);
            }
        }
    }

    /// Carries out the commands of a DataNode. Unless it `succeeds`, copies fail and recoveries end
    /// halfway.
    pub fn work(&mut self, number: usize, succeeds: bool) {
        for Commands { delete, copy, repair, recover, .. } in
            std::mem::take(&mut self.datanodes[number].queue)
        {
            self.commands += delete.len() + copy.len() + repair.len() + recover.len();
            recover.into_iter().for_each(|command| self.recover(command, succeeds));
            copy.into_iter().filter(|_| succeeds).for_each(|command| self.copy(number, command));
            repair.into_iter().filter(|_| succeeds).for_each(|order| self.rebuild(number, order));
            for block in delete {
                let datanode = &mut self.datanodes[number];
                let found = datanode.disk.get(&block.id).copied();
                if let Some(found) = found.filter(|r| r.generation_stamp == block.generation_stamp)
                {
                    datanode.disk.remove(&block.id);
                    datanode.notify(found, ReplicaEvent::Deleted);
                    self.check_deletion(found);
                }
            }
        }
    }

    fn copy(&mut self, source: usize, CopyCommand { block, targets }: CopyCommand) {
        if !self.datanodes[source].serves(block) {
            return;
        }
        let content = self.datanodes[source].contents.get(&block.id).cloned().unwrap_or_default();
        for target in targets.iter().map(number) {
            if !self.datanodes[target].receive(block, content.clone()) {
                return;
            }
        }
    }

    fn recover(&mut self, command: RecoveryCommand, succeeds: bool) {
        if command.striping.is_some() {
            return self.recover_group(command, succeeds);
        }
        let RecoveryCommand { block, stamp, truncates, copy, participants, .. } = command;
        let found = |number: usize| {
            let datanode = &self.datanodes[number];
            let replica = *datanode.disk.get(&block.id).filter(|_| !datanode.is_down)?;
            let is_usable = (block.generation_stamp..stamp).contains(&replica.generation_stamp);
            is_usable.then_some((number, replica.length))
        };
        let found: Vec<_> = participants.iter().map(number).filter_map(found).collect();
        let Some(shortest) = found.iter().map(|(_, length)| *length).min() else { return };
        let result = copy.unwrap_or(block);
        let length = if truncates { result.length } else { shortest };
        let recovered = Block { generation_stamp: stamp, length, ..result };
        for (number, _) in found {
            let is_repeated =
                copy.is_some() && self.datanodes[number].disk.contains_key(&result.id);
            if is_repeated && self.has_late_copies {
                return;
            }
            assert!(
                !is_repeated,
                "DataNode {number} copies {result} twice, and would lose it with its next restart"
            );
            let contents = &mut self.datanodes[number].contents;
            contents.extend(contents.get(&block.id).cloned().map(|content| (result.id, content)));
            self.datanodes[number].store(replica(recovered, ReplicaState::Finalized));
            if !succeeds {
                return;
            }
        }
        let _ = self.apply(Op::Blocks(BlockOp::CommitRecovery(recovered)));
    }
}

pub fn registration(uuid: &str, number: usize) -> Registration {
    Registration {
        uuid: uuid.into(),
        ip: [127, 0, 0, 1].into(),
        host_name: number.to_string(),
        data_port: 1,
        http_port: 2,
        https_port: 0,
        rpc_port: 3,
        version: "3.4.2".into(),
    }
}
