//! What clients do. Each file has one block, and is named after the block's id.

use bytes::Bytes;
use metafs_datanodes::ReplicaState;
use metafs_namespace::blocks::{Block, Target};
use metafs_namespace::command::{CreateOptions, IfExists};
use metafs_namespace::settings::{Hours, UndeleteSettings};
use metafs_namespace::{FsError, Mutation, Op, Reply, Settings};

use crate::cluster::Cluster;
use crate::datanode::{number, replica};

pub fn path(id: u64) -> String {
    format!("/{id}")
}

pub fn holder() -> String {
    "client".into()
}

impl Cluster {
    pub fn mutate(&mut self, mutation: Mutation) -> Result<Reply, FsError> {
        self.apply(Op::Client(Settings::default().caller("hdfs"), mutation))
    }

    fn targets(&self, datanodes: &[usize]) -> Vec<Target> {
        let uuids = datanodes.iter().map(|number| &self.datanodes[*number].uuid);
        uuids.map(|uuid| Target { datanode: uuid.clone(), storage: uuid.clone() }).collect()
    }

    /// Writes a file of 100 bytes to these DataNodes, and returns the id of its block. If the
    /// writer `crashes`, another client recovers the lease.
    pub fn write(&mut self, replication: u16, datanodes: &[usize], crashes: bool) -> u64 {
        let id = self.begin(replication, datanodes);
        self.finish(id, datanodes, crashes);
        id
    }

    /// Creates a file, and returns the id of its first block. The file stays open.
    pub fn begin(&mut self, replication: u16, datanodes: &[usize]) -> u64 {
        let id = self.next_number();
        self.create(id, replication, None, datanodes);
        id
    }

    /// The number that the next block or group will get.
    pub fn next_number(&mut self) -> u64 {
        assert!(self.is_cleared());
        self.view().block_pool().unwrap().unwrap().last_block + 1
    }

    /// Creates the file of the next block or group, and adds that to it.
    pub fn create(
        &mut self,
        id: u64,
        replication: u16,
        ec_policy: Option<u8>,
        datanodes: &[usize],
    ) {
        let options = CreateOptions {
            permission: 0o644,
            unmasked: None,
            if_exists: IfExists::Fail,
            create_parent: false,
            replication,
            block_size: 1 << 20,
        };
        let created = self.mutate(Mutation::Create {
            path: path(id),
            options,
            holder: holder(),
            host: None,
            key: None,
            ec_policy,
        });
        let Ok(Reply::Opened(status)) = created else { panic!("{created:?}") };
        let (inode, pipeline) = (status.inode, self.targets(datanodes));
        let add = Mutation::AddBlock {
            path: path(id),
            inode,
            holder: holder(),
            previous: None,
            pipeline,
        };
        self.mutate(add).unwrap();
        assert_eq!(self.promised.insert(id, (replication, 0)), None, "{id} is used twice");
    }

    /// Appends 100 bytes, if that is possible now.
    pub fn append(&mut self, id: u64, crashes: bool) {
        if let Some(datanodes) = self.reopen(path(id), id) {
            self.finish(id, &datanodes, crashes);
        }
    }

    /// Opens the file of a block for an append, and returns its pipeline.
    pub fn reopen(&mut self, path: String, id: u64) -> Option<Vec<usize>> {
        let previous = self.stored(id).unwrap().block.block;
        let mut datanodes: Vec<_> =
            self.known().locations(&previous, self.now).iter().map(number).collect();
        datanodes.retain(|number| self.datanodes[*number].serves(previous));
        let append = Mutation::Append { path, holder: holder(), create: None, host: None };
        if datanodes.is_empty() || !self.is_cleared() || self.mutate(append).is_err() {
            return None;
        }
        datanodes.sort_unstable();
        self.update_pipeline(id, &datanodes);
        Some(datanodes)
    }

    /// Gives an open block a new stamp and these DataNodes.
    pub fn update_pipeline(&mut self, id: u64, datanodes: &[usize]) {
        let previous = self.stored(id).unwrap().block.block;
        let stamp = self.mutate(Mutation::NewGenerationStamp { holder: holder(), block: id });
        let Ok(Reply::GenerationStamp(generation_stamp)) = stamp else { panic!("{stamp:?}") };
        let (next, pipeline) = (Block { generation_stamp, ..previous }, self.targets(datanodes));
        self.mutate(Mutation::UpdatePipeline { holder: holder(), previous, next, pipeline })
            .unwrap();
    }

    /// Lets DataNodes have this version of a block, with 100 new bytes at its end.
    pub fn send(&mut self, block: Block, datanodes: &[usize], state: ReplicaState) {
        let token = (self.index as u32).to_be_bytes().repeat(25);
        let extend = |content: &mut Bytes| {
            content.truncate(block.length as usize - token.len());
            *content = [&content[..], &token].concat().into();
        };
        extend(self.written.entry(block.id).or_default());
        for &number in datanodes {
            extend(self.datanodes[number].contents.entry(block.id).or_default());
            self.datanodes[number].store(replica(block, state));
        }
    }

    /// Sends 100 bytes of an open block, and closes its file unless the writer `crashes`.
    pub fn finish(&mut self, id: u64, datanodes: &[usize], crashes: bool) {
        let stored = self.stored(id).unwrap();
        let block = Block { length: stored.block.block.length + 100, ..stored.block.block };
        let state = if crashes { ReplicaState::BeingWritten } else { ReplicaState::Finalized };
        self.send(block, datanodes, state);
        let (path, holder) = (path(id), holder());
        let mutation = match crashes {
            true => Mutation::RecoverLease { path, holder },
            false => {
                Mutation::CompleteBlocks { path, inode: stored.file, holder, last: Some(block) }
            }
        };
        self.mutate(mutation).unwrap();
    }

    /// Cuts a byte off a file, unless it is being recovered.
    pub fn truncate(&mut self, id: u64) {
        let length = self.stored(id).unwrap().block.block.length.saturating_sub(1);
        let _ = self.mutate(Mutation::Truncate { path: path(id), length });
    }

    pub fn set_replication(&mut self, id: u64, replication: u16) {
        self.mutate(Mutation::SetReplication { path: path(id), replication }).unwrap();
        self.promised.entry(id).and_modify(|(lowest, _)| *lowest = replication.min(*lowest));
    }

    /// Switches undelete on.
    pub fn keep_deleted(&mut self) {
        let undelete = Some(UndeleteSettings { retention_hours: Hours::whole(1) });
        self.apply(Op::SetSettings(Box::new(Settings { undelete, ..Settings::default() })))
            .unwrap();
    }

    pub fn delete(&mut self, id: u64) {
        self.mutate(Mutation::Delete { path: path(id), recursive: false }).unwrap();
    }
}
