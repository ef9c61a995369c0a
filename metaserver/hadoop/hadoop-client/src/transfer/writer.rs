//! Writes one replica (WRITE_BLOCK), without a pipeline.

use std::io;

use metafs_hadoop_proto::hdfs::op_write_block_proto::BlockConstructionStage as Stage;
use metafs_hadoop_proto::hdfs::{OpWriteBlockProto, PipelineAckProto, Status};

use super::framing::{CHECKSUM, WRITE_BLOCK, read_message};
use super::link::Link;
use super::packet::{self, HEARTBEAT};

/// Packets that may be on their way without an acknowledgement.
const WINDOW: i64 = 64;

/// Where a replica is when its DataNode acknowledges the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// In the cache of the operating system, as when Hadoop's client closes a file.
    Flushed,
    /// On the disk.
    Synced,
}

/// Holds one packet at a time. Drop it after an error or a cancelled call.
pub struct BlockWriter {
    link: Link,
    /// The length of the replica, with the bytes that were sent.
    length: u64,
    /// Numbers of packets, without heartbeats.
    sent: i64,
    acknowledged: i64,
}

impl BlockWriter {
    /// Creates the replica on a storage of the DataNode. With a new generation stamp, it appends
    /// to the existing replica, which must have the length of the link's block.
    pub async fn open(
        mut link: Link,
        storage: &str,
        storage_type: i32,
        new_stamp: Option<u64>,
    ) -> io::Result<Self> {
        let (stage, length) = match new_stamp {
            Some(_) => (Stage::PipelineSetupAppend, link.header.block.num_bytes()),
            None => (Stage::PipelineSetupCreate, 0),
        };
        let request = OpWriteBlockProto {
            header: link.client_header(),
            stage: stage.into(),
            pipeline_size: 1,
            min_bytes_rcvd: length,
            max_bytes_rcvd: length,
            latest_generation_stamp: new_stamp.unwrap_or(0),
            requested_checksum: CHECKSUM,
            storage_type: Some(storage_type),
            storage_id: Some(storage.to_owned()),
            ..OpWriteBlockProto::default()
        };
        link.call(WRITE_BLOCK, request).await?;
        Ok(Self { link, length, sent: 0, acknowledged: 0 })
    }

    /// Sends `data` in as many packets as it needs. Only [`Self::finish`] confirms all of them.
    pub async fn write(&mut self, mut data: &[u8]) -> io::Result<()> {
        while !data.is_empty() {
            let part;
            (part, data) = data.split_at(packet::next_size(self.length, u64::MAX).min(data.len()));
            self.send(part, false).await?;
            self.wait_for(self.sent - WINDOW).await?;
        }
        Ok(())
    }

    /// Keeps the DataNode from closing a silent connection.
    pub async fn keep_alive(&mut self) -> io::Result<()> {
        self.link.send(&packet::encode(HEARTBEAT, 0, &[], false)).await?;
        self.wait_for(self.sent).await
    }

    /// Ends the block, and waits until the DataNode has acknowledged all packets.
    pub async fn finish(&mut self, durability: Durability) -> io::Result<()> {
        self.send(&[], durability == Durability::Synced).await?;
        self.wait_for(self.sent).await
    }

    async fn send(&mut self, data: &[u8], sync: bool) -> io::Result<()> {
        self.link.send(&packet::encode(self.sent, self.length, data, sync)).await?;
        self.sent += 1;
        self.length += data.len() as u64;
        Ok(())
    }

    async fn wait_for(&mut self, packets: i64) -> io::Result<()> {
        while self.acknowledged < packets {
            let next = self.acknowledged;
            let ack: PipelineAckProto = read_message(&mut self.link.stream).await?;
            let is_expected = [HEARTBEAT, next].contains(&ack.seqno);
            if !is_expected || ack.reply != [i32::from(Status::Success)] {
                return Err(io::Error::other(format!("packet {next} was not acknowledged")));
            }
            self.acknowledged += i64::from(ack.seqno != HEARTBEAT);
        }
        Ok(())
    }
}
