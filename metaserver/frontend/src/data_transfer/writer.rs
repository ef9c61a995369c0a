//! Writes a small block to one DataNode (WRITE_BLOCK).

use std::io;

use metafs_block_tokens::token::Mode;
use metafs_datanodes::Location;
use metafs_hadoop_proto::common::TokenProto;
use metafs_hadoop_proto::hdfs::op_write_block_proto::BlockConstructionStage;
use metafs_hadoop_proto::hdfs::{
    BaseHeaderProto, BlockOpResponseProto, ClientOperationHeaderProto, OpWriteBlockProto,
    PipelineAckProto, Status,
};
use metafs_namespace::blocks::Block;
use prost::Message as _;
use tokio::io::{AsyncWriteExt as _, BufReader};

use super::access::BlockAccess;
use super::client::extended;
use super::framing::{self, CHECKSUM, WRITE_BLOCK, read_message};

/// The name of the server in the logs of DataNodes.
const CLIENT: &str = "metafs";

/// Returns when the replica is on the disk of the DataNode. The caller limits the time.
pub(super) async fn write_replica(
    access: &BlockAccess,
    location: &Location,
    pool: &str,
    block: Block,
    data: &[u8],
) -> io::Result<()> {
    let token = access.token(CLIENT, pool, block.id, Mode::Write);
    let stream = access.connect(&location.datanode.registration, pool, &token).await?;
    let mut stream = BufReader::new(stream);
    let request = request(pool, block, &location.storage, token).encode_length_delimited_to_vec();
    stream.write_all(&[&framing::VERSION[..], &[WRITE_BLOCK], &request].concat()).await?;
    stream.flush().await?;
    let response: BlockOpResponseProto = read_message(&mut stream).await?;
    let success = i32::from(Status::Success);
    if response.status != success {
        return Err(io::Error::other(format!("the block was rejected: {}", response.message())));
    }
    for (number, packet) in (0..).zip(framing::packets(data, 0, true)) {
        stream.write_all(&packet).await?;
        stream.flush().await?;
        let ack: PipelineAckProto = read_message(&mut stream).await?;
        if ack.seqno != number || ack.reply != [success] {
            return Err(io::Error::other(format!("packet {number} was not acknowledged")));
        }
    }
    Ok(())
}

fn request(pool: &str, block: Block, storage: &str, token: TokenProto) -> OpWriteBlockProto {
    let (block, token) = (extended(pool, block), Some(token));
    OpWriteBlockProto {
        header: ClientOperationHeaderProto {
            base_header: BaseHeaderProto { block, token, trace_info: None },
            // Without a name the DataNode expects another DataNode, and acknowledges nothing.
            client_name: CLIENT.to_owned(),
        },
        stage: BlockConstructionStage::PipelineSetupCreate.into(),
        pipeline_size: 1,
        requested_checksum: CHECKSUM,
        storage_id: Some(storage.to_owned()),
        ..OpWriteBlockProto::default()
    }
}
