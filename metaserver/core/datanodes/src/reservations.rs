//! Room for replicas that are on their way, and that the heartbeats may not show yet.
//!
//! A reservation belongs to a block that exists. It ends when the DataNode reports the replica, or
//! when the write or the copy is given up.

use std::collections::{BTreeMap, BTreeSet};

use metafs_namespace::storage_type::StorageType;

use crate::fleet::Index;

/// After so many heartbeats of its DataNode, a write that has not begun counts as given up.
/// By default they take the ten minutes of Hadoop's `BLOCKS_SCHEDULED_ROLL_INTERVAL`.
const HEARTBEATS_TO_BEGIN: u8 = 200;

/// A DataNode does not report the start of a copy. After so many heartbeats, they should show it.
const HEARTBEATS_TO_SHOW_COPY: u8 = 10;

/// A DataNode subtracts a replica that it is receiving from its free space. Its next heartbeat may
/// have been on its way already.
const HEARTBEATS_TO_SHOW: u8 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    Write,
    /// From another DataNode, or from the object store.
    Copy,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Room {
    pub purpose: Purpose,
    pub storage_type: StorageType,
    pub bytes: u64,
}

#[derive(Debug, Default)]
struct OnDatanode {
    /// By block id, with the number of heartbeats that are left.
    rooms: BTreeMap<u64, (Room, u8)>,
    /// For each of [`StorageType::ALL`].
    bytes: [u128; 5],
}

#[derive(Debug, Default)]
pub(crate) struct Reservations {
    /// By index.
    datanodes: Vec<OnDatanode>,
    by_block: BTreeSet<(u64, Index)>,
}

impl Reservations {
    pub fn bytes(&self, datanode: Index, storage_type: StorageType) -> u64 {
        let bytes = self.datanodes.get(datanode).map_or(0, |own| own.bytes[storage_type as usize]);
        u64::try_from(bytes).unwrap_or(u64::MAX)
    }

    pub fn contains(&self, block: u64, datanode: Index) -> bool {
        self.datanodes.get(datanode).is_some_and(|own| own.rooms.contains_key(&block))
    }

    /// Replaces any other reservation of the block on this DataNode.
    pub fn reserve(&mut self, block: u64, datanode: Index, room: Room) {
        self.release(block, datanode);
        if self.datanodes.len() <= datanode {
            self.datanodes.resize_with(datanode + 1, OnDatanode::default);
        }
        let own = &mut self.datanodes[datanode];
        own.bytes[room.storage_type as usize] += u128::from(room.bytes);
        let heartbeats = match room.purpose {
            Purpose::Write => HEARTBEATS_TO_BEGIN,
            Purpose::Copy => HEARTBEATS_TO_SHOW_COPY,
        };
        own.rooms.insert(block, (room, heartbeats));
        self.by_block.insert((block, datanode));
    }

    /// Records that a DataNode has begun to receive a block.
    pub fn begin(&mut self, block: u64, datanode: Index) {
        let own = self.datanodes.get_mut(datanode);
        if let Some((_, left)) = own.and_then(|own| own.rooms.get_mut(&block)) {
            *left = HEARTBEATS_TO_SHOW.min(*left);
        }
    }

    pub fn heartbeat(&mut self, datanode: Index) {
        self.age(datanode, 1);
    }

    pub fn release(&mut self, block: u64, datanode: Index) {
        if let Some(own) = self.datanodes.get_mut(datanode)
            && let Some((room, _)) = own.rooms.remove(&block)
        {
            own.bytes[room.storage_type as usize] -= u128::from(room.bytes);
            self.by_block.remove(&(block, datanode));
        }
    }

    /// The DataNodes of a block's pipeline that have not reported their replica yet.
    pub fn unreported(&self, block: u64) -> impl Iterator<Item = Index> {
        let all = self.by_block.range((block, 0)..=(block, Index::MAX)).map(|(_, at)| *at);
        all.filter(move |&at| {
            self.datanodes[at].rooms.get(&block).is_some_and(|it| it.0.purpose == Purpose::Write)
        })
    }

    /// Returns the DataNodes with those reservations of a block that `ends` selects.
    pub fn ending(&self, block: u64, ends: impl Fn(Index, Purpose) -> bool) -> Vec<Index> {
        let all = self.by_block.range((block, 0)..=(block, Index::MAX)).map(|(_, at)| *at);
        Vec::from_iter(all.filter(|&at| {
            self.datanodes[at].rooms.get(&block).is_some_and(|(room, _)| ends(at, room.purpose))
        }))
    }

    pub fn release_datanode(&mut self, datanode: Index) {
        self.age(datanode, u8::MAX);
    }

    fn age(&mut self, datanode: Index, heartbeats: u8) {
        let Some(OnDatanode { rooms, bytes }) = self.datanodes.get_mut(datanode) else { return };
        rooms.retain(|block, (room, left)| {
            *left = left.saturating_sub(heartbeats);
            if *left == 0 {
                bytes[room.storage_type as usize] -= u128::from(room.bytes);
                self.by_block.remove(&(*block, datanode));
            }
            *left > 0
        });
    }
}
