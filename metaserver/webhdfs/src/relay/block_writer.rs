//! Writes one block to each of its DataNodes directly, so that one that fails stops no other.

use std::io;

use futures::future::join_all;
use metafs_datanodes::Location;
use metafs_frontend::data_transfer::Mode;
use metafs_frontend::data_transfer::framing::{CHECKSUM, WRITE_BLOCK, read_message};
use metafs_frontend::data_transfer::link::{Link, step};
use metafs_frontend::data_transfer::packet::{self, HEARTBEAT};
use metafs_hadoop_proto::hdfs::op_write_block_proto::BlockConstructionStage as Stage;
use metafs_hadoop_proto::hdfs::{OpWriteBlockProto, PipelineAckProto, Status};
use metafs_namespace::blocks::{Block, Target};
use metafs_namespace::{ErrorKind, FsError};

use super::cluster::Cluster;

/// Packets that may be on their way without an acknowledgement.
const WINDOW: i64 = 64;

struct Replica {
    location: Location,
    link: Link,
    /// Number of acknowledged packets.
    acknowledged: i64,
}

impl Replica {
    /// Sends a packet, and waits until `needed` packets are acknowledged.
    async fn send(&mut self, packet: &[u8], needed: i64) -> Result<(), String> {
        let work = async {
            self.link.send(packet).await?;
            while self.acknowledged < needed {
                let ack: PipelineAckProto = read_message(&mut self.link.stream).await?;
                let is_expected = [HEARTBEAT, self.acknowledged].contains(&ack.seqno);
                if !is_expected || ack.reply != [i32::from(Status::Success)] {
                    return Err(io::Error::other("a packet was not acknowledged"));
                }
                self.acknowledged += i64::from(ack.seqno != HEARTBEAT);
            }
            Ok(())
        };
        step(&self.location, work).await
    }
}

pub(super) struct BlockWriter {
    /// With the bytes that were sent.
    pub block: Block,
    /// UUIDs of the DataNodes that have failed.
    pub failed: Vec<String>,
    failure: String,
    replicas: Vec<Replica>,
    packets: i64,
}

pub(super) fn target(location: &Location) -> Target {
    let datanode = location.datanode.registration.uuid.clone();
    Target { datanode, storage: location.storage.clone() }
}

impl BlockWriter {
    /// Creates the replicas, or with a new generation stamp continues them. See [`Self::check`].
    pub async fn open(
        cluster: &dyn Cluster,
        block: Block,
        new_stamp: Option<u64>,
        locations: Vec<Location>,
    ) -> Self {
        let stage = new_stamp.map_or(Stage::PipelineSetupCreate, |_| Stage::PipelineSetupAppend);
        let mut opening = Vec::new();
        for location in &locations {
            opening.push(step(location, async move {
                let mut link = cluster.connect(location, block, Mode::Write).await?;
                let request = OpWriteBlockProto {
                    header: link.client_header(),
                    stage: stage.into(),
                    pipeline_size: 1,
                    min_bytes_rcvd: block.length,
                    max_bytes_rcvd: block.length,
                    latest_generation_stamp: new_stamp.unwrap_or(0),
                    requested_checksum: CHECKSUM,
                    storage_id: Some(location.storage.clone()),
                    ..OpWriteBlockProto::default()
                };
                link.call(WRITE_BLOCK, request).await?;
                Ok(link)
            }));
        }
        let links = join_all(opening).await;
        let mut writer = Self {
            block: Block { generation_stamp: new_stamp.unwrap_or(block.generation_stamp), ..block },
            failed: Vec::new(),
            failure: "none is live".to_owned(),
            replicas: Vec::new(),
            packets: 0,
        };
        for (location, link) in locations.into_iter().zip(links) {
            match link {
                Ok(link) => writer.replicas.push(Replica { location, link, acknowledged: 0 }),
                Err(failure) => writer.fail(location, failure),
            }
        }
        writer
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

    /// Sends one packet. An empty one ends the block, and waits for all acknowledgements.
    pub async fn write(&mut self, data: &[u8]) -> Result<(), FsError> {
        let packet = packet::encode(self.packets, self.block.length, data);
        self.packets += 1;
        self.block.length += data.len() as u64;
        self.send(&packet, self.packets - if data.is_empty() { 0 } else { WINDOW }).await
    }

    pub async fn keep_alive(&mut self) -> Result<(), FsError> {
        self.send(&packet::encode(HEARTBEAT, 0, &[]), self.packets).await
    }

    async fn send(&mut self, packet: &[u8], needed: i64) -> Result<(), FsError> {
        let mut sending = Vec::new();
        for replica in &mut self.replicas {
            sending.push(replica.send(packet, needed));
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
