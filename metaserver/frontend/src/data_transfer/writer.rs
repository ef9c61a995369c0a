//! Writes a small block to one DataNode (WRITE_BLOCK).

use std::io;

use metafs_datanodes::Location;
use metafs_hadoop_proto::common::TokenProto;
use metafs_hadoop_proto::hdfs::op_write_block_proto::BlockConstructionStage;
use metafs_hadoop_proto::hdfs::{
    BaseHeaderProto, BlockOpResponseProto, ClientOperationHeaderProto, ExtendedBlockProto,
    OpWriteBlockProto, PipelineAckProto, Status,
};
use metafs_namespace::blocks::Block;
use prost::Message as _;
use tokio::io::{AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

use super::framing::{self, CHECKSUM, WRITE_BLOCK, read_message};

/// Returns when the replica is on the disk of the DataNode. The caller limits the time.
pub(super) async fn write_replica(
    location: &Location,
    pool: &str,
    block: Block,
    data: &[u8],
) -> io::Result<()> {
    let datanode = &location.datanode.registration;
    let port = u16::try_from(datanode.data_port).map_err(io::Error::other)?;
    let stream = TcpStream::connect((datanode.ip, port)).await?;
    stream.set_nodelay(true)?;
    let mut stream = BufReader::new(stream);
    let request = request(pool, block, &location.storage).encode_length_delimited_to_vec();
    stream.write_all(&[&framing::VERSION[..], &[WRITE_BLOCK], &request].concat()).await?;
    let response: BlockOpResponseProto = read_message(&mut stream).await?;
    let success = i32::from(Status::Success);
    if response.status != success {
        return Err(io::Error::other(format!("the block was rejected: {}", response.message())));
    }
    for (number, packet) in (0..).zip(framing::packets(data, 0, true)) {
        stream.write_all(&packet).await?;
        let ack: PipelineAckProto = read_message(&mut stream).await?;
        if ack.seqno != number || ack.reply != [success] {
            return Err(io::Error::other(format!("packet {number} was not acknowledged")));
        }
    }
    Ok(())
}

fn request(pool: &str, block: Block, storage: &str) -> OpWriteBlockProto {
    let block = ExtendedBlockProto {
        pool_id: pool.to_owned(),
        block_id: block.id,
        generation_stamp: block.generation_stamp,
        num_bytes: Some(block.length),
    };
    let token = Some(TokenProto::default());
    OpWriteBlockProto {
        header: ClientOperationHeaderProto {
            base_header: BaseHeaderProto { block, token, trace_info: None },
            // Without a name the DataNode expects another DataNode, and acknowledges nothing.
            client_name: "metafs".to_owned(),
        },
        stage: BlockConstructionStage::PipelineSetupCreate.into(),
        pipeline_size: 1,
        requested_checksum: CHECKSUM,
        storage_id: Some(storage.to_owned()),
        ..OpWriteBlockProto::default()
    }
}
