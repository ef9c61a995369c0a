//! Clients that keep files open, replace them and take snapshots. They note what they have flushed.
//!
//! [`Cluster::written`] has the future bytes of their blocks too, because a restored open block gets
//! what its original writes later. Those bytes change whenever a block may have lost its end.

use std::collections::BTreeMap;

use bytes::Bytes;
use metafs_datanodes::ReplicaState;
use metafs_namespace::blocks::{Block, FileBlock, FileBlocks};
use metafs_namespace::command::{BlockOp, RenameMode};
use metafs_namespace::snapshots::SnapshotOp;
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::{MemoryRows, Mutation, Op, Settings, View};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, IteratorRandom};

use super::blocks;
use super::site::Site;
use super::store::Store;
use super::striped_clients::expected_object;
use crate::clients::{holder, path};
use crate::cluster::Cluster;
use crate::datanode::replica;
use crate::faults::DATANODES;

const MAX_FILES: usize = 6;
const MAX_SNAPSHOTS: usize = 2;
/// No history writes more to one block.
const FUTURE_BYTES: usize = 16 << 10;

/// The flushed bytes at each path.
pub type Contents = BTreeMap<String, Bytes>;

#[derive(Clone, Default)]
struct File {
    flushed: Bytes,
    /// The length that the writer has told the servers. A snapshot gets so many bytes.
    recorded: usize,
    is_open: bool,
    /// The DataNodes of its writer; empty: it has no writer.
    pipeline: Vec<usize>,
    /// A writer of this cluster has closed it, and nothing has cut it since.
    is_intact: bool,
}

impl File {
    fn closed(flushed: Bytes) -> Self {
        Self { recorded: flushed.len(), flushed, ..Self::default() }
    }
}

/// What the clients of a cluster were promised. It depends on no mark, line or measured length.
#[derive(Clone, Default)]
pub struct Promises {
    files: BTreeMap<String, File>,
    snapshots: BTreeMap<String, Contents>,
}

impl Promises {
    /// All files, also those in snapshots.
    pub fn contents(&self) -> Contents {
        let live = self.files.iter().map(|(path, file)| (path.clone(), file.flushed.clone()));
        live.chain(self.snapshots.values().flat_map(Clone::clone)).collect()
    }

    /// What a restored cluster takes over. Its clients learn later where the open files end.
    pub fn inherited(&self) -> Self {
        let mut next = self.clone();
        for file in next.files.values_mut() {
            *file = match file.is_open {
                true => File { is_open: true, ..File::default() },
                false => File::closed(file.flushed.clone()),
            };
        }
        next
    }
}

/// Finds a file, which has at most one block.
pub fn look_up(rows: &MemoryRows, path: &str) -> Option<FileBlocks> {
    View::new(rows).unwrap().file_blocks(&Settings::default().caller("hdfs"), path, 0, 1).ok()
}

impl Cluster {
    fn row_at(&self, path: &str) -> Option<FileBlock> {
        look_up(&self.rows, path).unwrap().last.map(|(_, row)| row)
    }

    /// Chooses other bytes for a block from `length` on.
    fn change_future(&mut self, id: u64, length: usize, rng: &mut StdRng) {
        let mut future = vec![0_u8; FUTURE_BYTES];
        rng.fill(&mut future[..]);
        let content = self.written.entry(id).or_default();
        *content = [&content[..length], &future[..]].concat().into();
    }

    /// Sends the bytes of `block` after `start`. DataNodes report no growth of a replica.
    fn stream(&mut self, block: Block, start: usize, datanodes: &[usize]) {
        let packet = self.written[&block.id].slice(start..block.length as usize);
        for &number in datanodes {
            let datanode = &mut self.datanodes[number];
            let content = datanode.contents.entry(block.id).or_default();
            *content = [&content[..start], &packet[..]].concat().into();
            datanode.disk.insert(block.id, replica(block, ReplicaState::BeingWritten));
        }
    }
}

impl Site {
    /// Lets a client do one thing. Unless it `may_remove`, it only adds files and bytes.
    pub fn act(&mut self, may_remove: bool, rng: &mut StdRng) {
        let files = &self.promises.files;
        let chosen = files.iter().choose(rng).map(|(path, file)| (path.clone(), file.clone()));
        let creates = files.len() < MAX_FILES && rng.random_bool(0.2);
        let Some((path, file)) = chosen.filter(|_| !creates) else {
            self.create_any(rng);
            return;
        };
        let has_writer = !file.pipeline.is_empty();
        let is_striped = self.has_groups && self.group_at(&path).is_some();
        match rng.random_range(0..40) {
            0..22 if is_striped => {}
            0..22 if has_writer => _ = self.flush(&path, rng),
            22..25 if has_writer => self.close(&path, rng),
            25..27 if has_writer => self.crash(&path, rng),
            0..8 if !file.is_open => self.reopen(&path, rng),
            27..30 => self.set_policy(path, *StoragePolicy::ALL.choose(rng).unwrap()),
            _ if !may_remove => {}
            8..13 if !file.is_open => self.cut(&path),
            30..34 => self.replace(&path, rng),
            34..36 => self.remove(&path),
            36..38 => self.change_snapshots(rng),
            _ => {}
        }
    }

    fn file(&mut self, path: &str) -> &mut File {
        self.promises.files.get_mut(path).unwrap()
    }

    fn group_at(&self, path: &str) -> Option<u64> {
        self.cluster.row_at(path).filter(|row| row.striping.is_some()).map(|row| row.block.id)
    }

    /// Like [`Self::create`], but the file may be striped.
    fn create_any(&mut self, rng: &mut StdRng) -> Option<String> {
        if !self.has_groups || rng.random() {
            return self.create(rng);
        }
        let (id, pipeline) = self.cluster.stream_group(rng)?;
        self.promises.files.insert(path(id), File { is_open: true, pipeline, ..File::default() });
        Some(path(id))
    }

    fn end_group(&mut self, path: &str, id: u64, crashes: bool) {
        self.cluster.end_group(path.into(), id, crashes);
        self.file(path).pipeline.clear();
        self.observe_open_files();
    }

    /// Creates a file that stays open, and returns its path.
    pub fn create(&mut self, rng: &mut StdRng) -> Option<String> {
        let replication: u16 = rng.random_range(1..=3);
        let running = (0..DATANODES).filter(|number| !self.cluster.datanodes[*number].is_down);
        let pipeline = running.sample(rng, replication.into());
        if pipeline.is_empty() {
            return None;
        }
        let path = path(self.cluster.begin(replication, &pipeline));
        self.promises.files.insert(path.clone(), File::default());
        self.start_writing(&path, pipeline, rng);
        Some(path)
    }

    fn reopen(&mut self, path: &str, rng: &mut StdRng) {
        if let Some(row) = self.cluster.row_at(path).filter(FileBlock::is_finished)
            && self.hold(row.block.id)
            && let Some(pipeline) = self.cluster.reopen(path.into(), row.block.id)
        {
            self.start_writing(path, pipeline, rng);
        }
    }

    fn start_writing(&mut self, path: &str, pipeline: Vec<usize>, rng: &mut StdRng) {
        let block = self.cluster.row_at(path).unwrap().block;
        if !self.file(path).is_intact {
            self.cluster.change_future(block.id, block.length as usize, rng);
        }
        for &number in &pipeline {
            let datanode = &mut self.cluster.datanodes[number];
            datanode.contents.entry(block.id).or_default();
            datanode.store(replica(block, ReplicaState::BeingWritten));
        }
        let file = self.file(path);
        (file.pipeline, file.is_open, file.is_intact) = (pipeline, true, false);
        self.flush(path, rng);
    }

    /// The DataNodes to which the writer of a file is still connected.
    fn connected(&self, path: &str, block: Block) -> Vec<usize> {
        let is_connected = |number: &usize| {
            let replica = self.cluster.datanodes[*number].disk.get(&block.id);
            replica.is_some_and(|own| own.state == ReplicaState::BeingWritten)
        };
        self.promises.files[path].pipeline.iter().copied().filter(is_connected).collect()
    }

    /// Flushes some bytes, and returns the block with them. `None`: the writer has failed.
    pub fn flush(&mut self, path: &str, rng: &mut StdRng) -> Option<Block> {
        let before = self.cluster.row_at(path).unwrap().block;
        let mut pipeline = self.connected(path, before);
        if pipeline.is_empty() {
            self.crash(path, rng);
            return None;
        }
        if pipeline != self.file(path).pipeline || rng.random_bool(0.1) {
            self.recover_pipeline(before.id, &mut pipeline, rng);
        }
        let (stored, start) =
            (self.cluster.stored(before.id).unwrap(), self.file(path).flushed.len());
        let end = start + rng.random_range(4..=16_usize);
        let block = Block { length: end as u64, ..stored.block.block };
        self.cluster.stream(block, start, &pipeline);
        if rng.random_bool(0.2) {
            let (inode, length) = (stored.file, block.length);
            let sync = Mutation::SyncBlock { path: path.into(), inode, holder: holder(), length };
            self.cluster.mutate(sync).unwrap();
            self.file(path).recorded = end;
        }
        let flushed = self.cluster.written[&block.id].slice(..end);
        let file = self.file(path);
        (file.flushed, file.pipeline) = (flushed, pipeline);
        Some(block)
    }

    /// Drops and adds DataNodes. As in Hadoop, none reports the new stamp or the new replica.
    fn recover_pipeline(&mut self, id: u64, pipeline: &mut Vec<usize>, rng: &mut StdRng) {
        let datanodes = &mut self.cluster.datanodes;
        pipeline.truncate(rng.random_range(1..=2));
        let is_free =
            |at: &usize| !datanodes[*at].is_down && !datanodes[*at].disk.contains_key(&id);
        let added = (0..DATANODES).filter(is_free).choose(rng);
        if let Some(added) = added {
            let content = datanodes[pipeline[0]].contents[&id].clone();
            datanodes[added].contents.insert(id, content);
            pipeline.insert(0, added);
        }
        self.cluster.update_pipeline(id, pipeline);
    }

    fn close(&mut self, path: &str, rng: &mut StdRng) {
        if let Some(id) = self.group_at(path) {
            return self.end_group(path, id, false);
        }
        let Some(block) = self.flush(path, rng) else { return };
        let File { flushed, pipeline, .. } = self.file(path).clone();
        for number in pipeline {
            self.cluster.datanodes[number].store(replica(block, ReplicaState::Finalized));
        }
        let (inode, last) = (self.cluster.stored(block.id).unwrap().file, Some(block));
        let complete =
            Mutation::CompleteBlocks { path: path.into(), inode, holder: holder(), last };
        self.cluster.mutate(complete).unwrap();
        *self.file(path) = File { is_intact: true, ..File::closed(flushed) };
    }

    /// Takes a file from its writer. HBase writes to each DataNode itself, so its last packet may
    /// have reached only one. That one shows the packet, and the recovery cuts it off.
    fn crash(&mut self, path: &str, rng: &mut StdRng) {
        if let Some(id) = self.group_at(path) {
            return self.end_group(path, id, true);
        }
        let block = self.cluster.row_at(path).unwrap().block;
        if let Some(&first) = self.connected(path, block).first()
            && rng.random_bool(0.5)
        {
            let start = self.file(path).flushed.len();
            self.cluster.stream(Block { length: start as u64 + 8, ..block }, start, &[first]);
            // If the store gets the packet, the recovered replicas are too short.
            self.cluster.promised.entry(block.id).and_modify(|(_, destroyed)| *destroyed += 1);
        }
        self.file(path).pipeline.clear();
        self.cluster
            .mutate(Mutation::RecoverLease { path: path.into(), holder: holder() })
            .unwrap();
    }

    /// Cuts a closed file in half. If a snapshot has its block, DataNodes copy that.
    fn cut(&mut self, path: &str) {
        let Some(row) = self.cluster.row_at(path).filter(FileBlock::is_finished) else { return };
        let (id, length) = (row.block.id, row.block.length / 2);
        let is_possible = length > 0
            && (self.cluster.datanodes.iter().filter_map(|datanode| datanode.disk.get(&id)))
                .all(|replica| replica.length >= length);
        if is_possible && self.truncate(path.into(), id) {
            let (next, content) =
                (self.cluster.row_at(path).unwrap(), self.cluster.written[&id].clone());
            *self.file(path) = File::closed(content.slice(..length as usize));
            let promised = self.cluster.promised[&id];
            self.cluster.promised.insert(next.block.id, promised);
            self.cluster.written.insert(next.block.id, content);
        }
    }

    /// Puts a new file in the place of another, as a compaction does.
    pub fn replace(&mut self, path: &str, rng: &mut StdRng) {
        let Some(src) = self.create_any(rng) else { return };
        self.close(&src, rng);
        let file = self.promises.files.remove(&src).unwrap();
        let rename = Mutation::Rename { src, dst: path.into(), mode: RenameMode::Overwrite };
        self.cluster.mutate(rename).unwrap();
        *self.file(path) = file;
    }

    fn remove(&mut self, path: &str) {
        self.cluster.mutate(Mutation::Delete { path: path.into(), recursive: false }).unwrap();
        self.promises.files.remove(path);
    }

    fn change_snapshots(&mut self, rng: &mut StdRng) {
        if self.promises.snapshots.len() >= MAX_SNAPSHOTS {
            return self.keep_snapshots(rng.random_range(0..MAX_SNAPSHOTS));
        }
        let name = rng.random::<u64>().to_string();
        let contents = self.promises.files.iter().map(|(path, file)| {
            (format!("/.snapshot/{name}{path}"), file.flushed.slice(..file.recorded))
        });
        self.promises.snapshots.insert(name.clone(), contents.collect());
        self.cluster.take_named_snapshot(name);
    }

    /// Deletes all but so many snapshots.
    pub fn keep_snapshots(&mut self, count: usize) {
        while self.promises.snapshots.len() > count {
            let (name, _) = self.promises.snapshots.pop_first().unwrap();
            let delete = SnapshotOp::Delete { path: "/".into(), name };
            self.cluster.mutate(Mutation::Snapshot(delete)).unwrap();
            self.cluster.apply(Op::MergeSnapshots { max_rows: 10_000 }).unwrap();
        }
    }

    /// Lets all writers close their files.
    pub fn close_files(&mut self, rng: &mut StdRng) {
        for (path, file) in self.promises.files.clone() {
            if !file.pipeline.is_empty() {
                self.close(&path, rng);
            }
        }
    }

    /// Lets clients see how recoveries have ended, and which flushed bytes faults have destroyed.
    pub fn observe_open_files(&mut self) {
        for (path, file) in self.promises.files.iter_mut().filter(|(_, file)| file.is_open) {
            match self.cluster.row_at(path) {
                Some(row) if row.is_being_written() => {
                    if !self.cluster.is_on_disks(row.block) {
                        file.flushed.truncate(file.recorded);
                    }
                }
                closed => {
                    let content = closed.map_or_else(Bytes::new, |FileBlock { block, .. }| {
                        expected_object(&self.cluster.written, block).slice(..block.length as usize)
                    });
                    assert!(content.starts_with(&file.flushed), "a recovery has cut {path}");
                    *file = File::closed(content);
                }
            }
        }
    }

    /// Cuts lost open files to their stored bytes, and deletes all else that has a lost block.
    pub fn accept_losses(&mut self, store: &Store) {
        let (eras, mut lost) = (self.eras(), blocks(&self.cluster));
        lost.retain(|row| {
            row.copy_of().is_none()
                && !self.cluster.is_on_disks(row.block)
                && (row.is_open() || !store.has(&eras, row, true))
        });
        if lost.is_empty() {
            return;
        }
        self.keep_snapshots(0);
        for path in self.promises.files.clone().into_keys() {
            let Some(row) = self.cluster.row_at(&path) else { continue };
            let id = row.copy_of().unwrap_or(row.block).id;
            if lost.iter().all(|own| own.block.id != id) {
                continue;
            }
            if row.is_open() && row.stored_length() > 0 {
                self.cluster.manage(BlockOp::GiveUp(row.block));
                let kept = self.cluster.written[&id].slice(..row.stored_length() as usize);
                *self.file(&path) = File::closed(kept);
                self.marked.remove(&id);
            } else {
                self.remove(&path);
            }
        }
    }
}
