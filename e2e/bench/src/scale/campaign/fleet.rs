//! What the simulated DataNodes store. They copy and delete replicas at once when told to.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use metafs_namespace::blocks::Block;
use metafs_rpc::proto::hdfs::datanode::block_command_proto::Action;
use metafs_rpc::proto::hdfs::datanode::received_deleted_block_info_proto::BlockStatus;
use metafs_rpc::proto::hdfs::datanode::{BlockCommandProto, ReceivedDeletedBlockInfoProto};
use metafs_rpc::proto::hdfs::{BlockProto, DatanodeInfoProto};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::topology::Topology;
use crate::scale::layout;

/// The data port of the first DataNode. Nothing listens on it.
pub const FIRST_PORT: u32 = 10_000;

pub type Event = ReceivedDeletedBlockInfoProto;

#[derive(Clone, Default)]
struct Datanode {
    /// How its replicas differ from those of the topology, by block id. `None`: deleted.
    changes: BTreeMap<u64, Option<Block>>,
    /// One for each server, until the DataNode dies.
    links: Vec<UnboundedSender<Event>>,
}

pub struct Fleet {
    pub topology: Topology,
    datanodes: RefCell<Vec<Datanode>>,
    /// Replicas that were copied on a leader's order.
    pub copies: Cell<u64>,
}

impl Fleet {
    pub fn new(topology: Topology) -> Self {
        let datanodes = RefCell::new(vec![Datanode::default(); topology.datanodes as usize]);
        Self { topology, datanodes, copies: Cell::new(0) }
    }

    /// Returns the changes of a DataNode from now on. The channel is closed when it dies.
    pub fn subscribe(&self, number: u64) -> UnboundedReceiver<Event> {
        let (sender, receiver) = unbounded_channel();
        self.datanodes.borrow_mut()[number as usize].links.push(sender);
        receiver
    }

    /// Lets a DataNode fall silent.
    pub fn kill(&self, number: u64) {
        self.datanodes.borrow_mut()[number as usize].links.clear();
    }

    /// The replicas on each disk of a DataNode.
    pub fn replicas(&self, number: u64) -> Vec<Vec<Block>> {
        let datanodes = self.datanodes.borrow();
        let changes = &datanodes[number as usize].changes;
        let first = self.topology.files_on(number).map(layout::block);
        let unchanged = first.filter(|block| !changes.contains_key(&block.id));
        let mut disks = vec![Vec::new(); self.topology.disks as usize];
        for block in unchanged.chain(changes.values().flatten().copied()) {
            disks[self.topology.disk(number, block.id)].push(block);
        }
        disks
    }

    /// Writes a block to those targets that are alive, and returns their number.
    pub fn store(&self, block: BlockProto, targets: &[DatanodeInfoProto]) -> u64 {
        let numbers = targets.iter().map(|target| u64::from(target.id.xfer_port - FIRST_PORT));
        numbers.map(|number| u64::from(self.change(number, block, BlockStatus::Received))).sum()
    }

    pub fn carry_out(&self, number: u64, command: &BlockCommandProto) {
        match command.action() {
            Action::Transfer => {
                for (block, targets) in command.blocks.iter().zip(&command.targets) {
                    self.copies.set(self.copies.get() + self.store(*block, &targets.datanodes));
                }
            }
            Action::Invalidate => {
                for block in &command.blocks {
                    self.change(number, *block, BlockStatus::Deleted);
                }
            }
            Action::Shutdown => self.kill(number),
        }
    }

    /// Returns whether the DataNode is alive.
    fn change(&self, number: u64, block: BlockProto, status: BlockStatus) -> bool {
        let mut datanodes = self.datanodes.borrow_mut();
        let Datanode { changes, links } = &mut datanodes[number as usize];
        let BlockProto { block_id: id, gen_stamp: generation_stamp, num_bytes } = block;
        let replica = Block { id, generation_stamp, length: num_bytes.unwrap_or(0) };
        changes.insert(id, (status == BlockStatus::Received).then_some(replica));
        let event = Event { block, status: status.into(), delete_hint: None };
        links.retain(|link| link.send(event.clone()).is_ok());
        !links.is_empty()
    }
}
