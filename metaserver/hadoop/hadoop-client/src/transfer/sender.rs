//! Gives a DataNode a replica of a finished block, as another DataNode does.
//!
//! A transfer that breaks off leaves no replica, unlike that of a client. The DataNode answers
//! nothing, so only a later request shows whether it has the replica.

use std::io;

use metafs_hadoop_proto::hdfs::op_write_block_proto::BlockConstructionStage as Stage;
use metafs_hadoop_proto::hdfs::{ChecksumProto, OpWriteBlockProto};
use tokio::io::AsyncReadExt as _;

use super::framing::WRITE_BLOCK;
use super::link::Link;
use super::packet;
use crate::checksum::chunk_size;

/// Drop it after an error or a cancelled call.
pub struct ReplicaSender {
    link: Link,
    kind: ChecksumProto,
    /// The beginning of a chunk.
    rest: Vec<u8>,
    packets: i64,
    offset: u64,
}

impl ReplicaSender {
    /// The replica gets CRCs of this `kind`.
    ///
    /// # Errors
    /// If the connection fails. So it is for the other methods.
    pub async fn open(
        mut link: Link,
        storage: &str,
        storage_type: i32,
        kind: ChecksumProto,
    ) -> io::Result<Self> {
        let mut request = OpWriteBlockProto {
            header: link.client_header(),
            stage: Stage::PipelineSetupCreate.into(),
            requested_checksum: kind,
            storage_type: Some(storage_type),
            storage_id: Some(storage.to_owned()),
            ..OpWriteBlockProto::default()
        };
        request.header.client_name.clear();
        link.request(WRITE_BLOCK, request).await?;
        Ok(Self { link, kind, rest: Vec::new(), packets: 0, offset: 0 })
    }

    /// Sends the whole chunks of `data` as one packet.
    pub async fn write(&mut self, data: &[u8]) -> io::Result<()> {
        self.rest.extend_from_slice(data);
        match self.rest.len() - self.rest.len() % chunk_size(&self.kind) {
            0 => Ok(()),
            bytes => self.send(bytes).await,
        }
    }

    /// Ends the block, and waits until the DataNode closes the connection.
    pub async fn finish(mut self) -> io::Result<()> {
        if !self.rest.is_empty() {
            self.send(self.rest.len()).await?;
        }
        self.send(0).await?;
        self.link.stream.read(&mut [0]).await.map(drop)
    }

    async fn send(&mut self, bytes: usize) -> io::Result<()> {
        let data = &self.rest[..bytes];
        let packet = packet::encode_as(&self.kind, self.packets, self.offset, data, bytes == 0);
        self.rest.drain(..bytes);
        (self.packets, self.offset) = (self.packets + 1, self.offset + bytes as u64);
        self.link.send(&packet).await
    }
}
