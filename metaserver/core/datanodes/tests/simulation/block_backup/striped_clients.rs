//! Writers of groups in random histories, and what it means to have a group.
//!
//! [`Cluster::written`] has each internal block, from the start with all bytes that it will get.

use std::collections::BTreeMap;

use bytes::Bytes;
use metafs_datanodes::ReplicaState::{BeingWritten, Finalized};
use metafs_namespace::Mutation;
use metafs_namespace::blocks::Block;
use metafs_types::striping::GroupId;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;

use crate::clients::holder;
use crate::cluster::Cluster;
use crate::datanode::replica;
use crate::faults::DATANODES;
use crate::groups::model::{STRIPING, internal};

pub fn is_group(id: u64) -> bool {
    GroupId::of(id).is_some()
}

/// What DataNodes store: a replicated block, or the internal blocks with bytes.
pub fn parts(block: Block) -> Vec<Block> {
    match is_group(block.id) {
        true => STRIPING.indices(block.length).map(|index| internal(block, index)).collect(),
        false => vec![block],
    }
}

/// The objects of a block must have the beginning of these bytes.
pub fn expected_object(written: &BTreeMap<u64, Bytes>, block: Block) -> Bytes {
    if !is_group(block.id) {
        return written[&block.id].clone();
    }
    let data = (0..STRIPING.data).map(|index| internal(block, index));
    Vec::from_iter(data.map(|part| written[&part.id].slice(..part.length as usize))).concat().into()
}

impl Cluster {
    /// Whether some disk has a replicated or an internal block.
    pub fn has_part(&self, part: Block) -> bool {
        self.datanodes.iter().any(|datanode| datanode.read(part).is_some())
    }

    /// Whether the disks have a replica of a block, or enough indices of a group.
    pub fn is_on_disks(&self, block: Block) -> bool {
        if !is_group(block.id) {
            return self.has_part(block);
        }
        // The recovery of an open group needs a stripe.
        let length = if block.length == 0 { STRIPING.stripe() } else { block.length };
        let found = parts(Block { length, ..block }).into_iter().filter(|own| self.has_part(*own));
        found.count() >= STRIPING.needed(length).into()
    }

    /// Writes a file with one group, and leaves it open. Returns the group and its DataNodes.
    pub fn stream_group(&mut self, rng: &mut StdRng) -> Option<(u64, Vec<usize>)> {
        let mut pipeline = Vec::from_iter((0..DATANODES).filter(|at| !self.datanodes[*at].is_down));
        if pipeline.len() < STRIPING.data.into() {
            return None;
        }
        pipeline.shuffle(rng);
        let (id, length) =
            (self.begin_group(&pipeline), rng.random_range(1..2 * STRIPING.stripe()));
        let group = Block { length, ..self.stored(id).unwrap().block.block };
        // A writer sends the parity of a partial stripe only when it closes the file.
        let stripes = Block { length: length - length % STRIPING.stripe(), ..group };
        for index in 0..STRIPING.width() {
            let part = internal(group, index);
            let bytes = rng.random::<[u8; 8]>().repeat(part.length.div_ceil(8) as usize);
            let content = Bytes::from(bytes).slice(..part.length as usize);
            if let Some(&at) = pipeline.get(usize::from(index)).filter(|_| part.length > 0) {
                self.datanodes[at].contents.insert(part.id, content.clone());
                let sent = if index < STRIPING.data { part } else { internal(stripes, index) };
                self.datanodes[at].store(replica(sent, BeingWritten));
            }
            self.written.insert(part.id, content);
        }
        Some((id, pipeline))
    }

    /// Closes the file of an open group. If its writer `crashes` or has lost too many DataNodes,
    /// another client recovers the lease.
    pub fn end_group(&mut self, path: String, id: u64, crashes: bool) {
        let stored = self.stored(id).unwrap();
        let data = (id..).take(STRIPING.data.into());
        let length = data.map(|part| self.written[&part].len() as u64).sum();
        let group = Block { length, ..stored.block.block };
        let connected = Vec::from_iter(parts(group).into_iter().filter_map(|part| {
            let is_open = |at: &usize| self.datanodes[*at].disk[&part.id].state == BeingWritten;
            self.holders(part.id).into_iter().find(is_open).map(|at| (at, part))
        }));
        let mutation = if crashes || connected.len() < STRIPING.needed(length).into() {
            Mutation::RecoverLease { path, holder: holder() }
        } else {
            for (at, part) in connected {
                self.datanodes[at].store(replica(part, Finalized));
            }
            Mutation::CompleteBlocks {
                path,
                inode: stored.file,
                holder: holder(),
                last: Some(group),
            }
        };
        self.mutate(mutation).unwrap();
    }
}
