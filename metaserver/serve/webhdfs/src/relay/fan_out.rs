//! Writes one block to each of its DataNodes directly, so that one that fails stops no other.

use futures::future::join_all;
use metafs_datanodes::Location;
use metafs_frontend::replicas::step;
use metafs_hadoop_client::token::Mode;
use metafs_hadoop_client::transfer::{BlockWriter, Durability};
use metafs_namespace::blocks::{Block, Target};
use metafs_namespace::{ErrorKind, FsError};

use super::cluster::Cluster;

#[derive(Clone, Copy)]
enum Action<'a> {
    Write(&'a [u8]),
    KeepAlive,
    Finish,
}

struct Replica {
    location: Location,
    writer: BlockWriter,
}

impl Replica {
    async fn send(&mut self, action: Action<'_>) -> Result<(), String> {
        let work = async {
            match action {
                Action::Write(data) => self.writer.write(data).await,
                Action::KeepAlive => self.writer.keep_alive().await,
                Action::Finish => self.writer.finish(Durability::Flushed).await,
            }
        };
        step(&self.location, work).await
    }
}

pub(super) struct FanOut {
    /// With the bytes that were sent.
    pub block: Block,
    /// UUIDs of the DataNodes that have failed.
    pub failed: Vec<String>,
    failure: String,
    replicas: Vec<Replica>,
}

pub(super) fn target(location: &Location) -> Target {
    let datanode = location.datanode.registration.uuid.clone();
    Target { datanode, storage: location.storage.clone() }
}

impl FanOut {
    /// Creates the replicas, or with a new generation stamp continues them. See [`Self::check`].
    pub async fn open(
        cluster: &dyn Cluster,
        block: Block,
        new_stamp: Option<u64>,
        locations: Vec<Location>,
    ) -> Self {
        let mut opening = Vec::new();
        for location in &locations {
            opening.push(step(location, async move {
                let link = cluster.connect(location, block, Mode::Write).await?;
                let kind = metafs_frontend::storage_type(location.kind).into();
                BlockWriter::open(link, &location.storage, kind, new_stamp).await
            }));
        }
        let writers = join_all(opening).await;
        let mut fan_out = Self {
            block: Block { generation_stamp: new_stamp.unwrap_or(block.generation_stamp), ..block },
            failed: Vec::new(),
            failure: "none is live".to_owned(),
            replicas: Vec::new(),
        };
        for (location, writer) in locations.into_iter().zip(writers) {
            match writer {
                Ok(writer) => fan_out.replicas.push(Replica { location, writer }),
                Err(failure) => fan_out.fail(location, failure),
            }
        }
        fan_out
    }

    fn fail(&mut self, location: Location, failure: String) {
        tracing::warn!(block = %self.block, failure, "cannot relay a block to a DataNode");
        self.failed.push(location.datanode.registration.uuid);
        self.failure = failure;
    }

    /// Returns an error if no DataNode is left.
    pub fn check(&self) -> Result<(), FsError> {
        if self.replicas.is_empty() {
            let message = format!("No DataNode has stored {}: {}", self.block, self.failure);
            return Err(FsError::new(ErrorKind::Io, message));
        }
        Ok(())
    }

    pub fn targets(&self) -> Vec<Target> {
        self.replicas.iter().map(|replica| target(&replica.location)).collect()
    }

    pub async fn write(&mut self, data: &[u8]) -> Result<(), FsError> {
        self.block.length += data.len() as u64;
        self.send(Action::Write(data)).await
    }

    pub async fn keep_alive(&mut self) -> Result<(), FsError> {
        self.send(Action::KeepAlive).await
    }

    /// Ends the block, and waits for all acknowledgements.
    pub async fn finish(&mut self) -> Result<(), FsError> {
        self.send(Action::Finish).await
    }

    async fn send(&mut self, action: Action<'_>) -> Result<(), FsError> {
        let mut sending = Vec::new();
        for replica in &mut self.replicas {
            sending.push(replica.send(action));
        }
        let results = join_all(sending).await;
        for (replica, result) in std::mem::take(&mut self.replicas).into_iter().zip(results) {
            match result {
                Ok(()) => self.replicas.push(replica),
                Err(failure) => self.fail(replica.location, failure),
            }
        }
        self.check()
    }
}
