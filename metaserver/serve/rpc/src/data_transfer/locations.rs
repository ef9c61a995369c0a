//! Describes an inline file as blocks whose DataNode is this server.

use std::net::SocketAddr;
use std::ops::Range;

use metafs_datanodes::placement::DEFAULT_RACK;
use metafs_hadoop_client::checksum::{BYTES_PER_CRC, is_valid_block_size};
use metafs_namespace::blocks::INLINE_POOL;
use metafs_namespace::reply::FileStatus;
use metafs_namespace::settings::MAX_INLINE_LIMIT;
use metafs_namespace::storage_policy::StoragePolicy;

use super::token::{Extent, TokenSigner};
use crate::client_protocol::convert::storage_type;
use crate::proto::common::TokenProto;
use crate::proto::hdfs::{
    DatanodeIdProto, DatanodeInfoProto, ExtendedBlockProto, LocatedBlockProto, LocatedBlocksProto,
};

/// Maximum number of blocks of an inline file, and of their locations together.
const MAX_BLOCKS: u64 = MAX_INLINE_LIMIT as u64 / BYTES_PER_CRC as u64;

/// The ids are far above those of real blocks. Negative ones would mean erasure coding.
const FIRST_ID: u64 = 1 << 62;

/// A file that a client may read.
pub(crate) struct Opened<'a> {
    pub(crate) signer: &'a TokenSigner,
    /// The path in the client's request.
    pub(crate) path: &'a str,
    pub(crate) content: &'a [u8],
    /// Without authentication, the token's service names the user who is charged for the read.
    pub(crate) user: &'a str,
}

/// Returns the blocks that overlap `range` of an inline file with content.
///
/// They are the blocks that the file would have on DataNodes, so that checksums are equal. Without
/// `opened` they have no tokens, and cannot be read.
pub(crate) fn locate(
    file: &FileStatus,
    range: Range<u64>,
    server: SocketAddr,
    opened: Option<&Opened<'_>>,
) -> LocatedBlocksProto {
    let size = match is_valid_block_size(file.block_size) {
        true => file.block_size,
        false => MAX_INLINE_LIMIT.into(),
    };
    let count = file.length.div_ceil(size).max(1);
    // `hadoop fs -setrep -w` waits until each block has as many locations as replicas.
    let replicas = u64::from(file.replication).min(MAX_BLOCKS / count) as usize;
    // The Mover fails on replicas of other types that it cannot move.
    let policy = StoragePolicy::of(file.storage_policy);
    let datanode = as_datanode(server);
    let token = |extent: Extent| {
        let Opened { signer, path, content, user } = opened?;
        Some(TokenProto {
            service: (*user).to_owned(),
            ..signer.sign(extent, file.atime, path, extent.of(content)?)
        })
    };
    let block = |index: u64| {
        let offset = index * size;
        let extent =
            Extent { file: file.file_ref(), offset, length: size.min(file.length - offset) };
        LocatedBlockProto {
            b: ExtendedBlockProto {
                pool_id: INLINE_POOL.to_owned(),
                block_id: FIRST_ID + file.inode.wrapping_mul(MAX_BLOCKS) % FIRST_ID + index,
                generation_stamp: 0,
                num_bytes: Some(extent.length),
            },
            offset,
            locs: vec![datanode.clone(); replicas],
            storage_types: policy.types_of(replicas).map(|own| storage_type(own).into()).collect(),
            storage_ids: vec![INLINE_POOL.to_owned(); replicas],
            block_token: token(extent).unwrap_or_default(),
            ..LocatedBlockProto::default()
        }
    };
    let first = if range.start < file.length { range.start / size } else { count };
    let last = block(count - 1);
    let block = |index| if index == count - 1 { last.clone() } else { block(index) };
    LocatedBlocksProto {
        file_length: file.length,
        under_construction: file.under_construction,
        blocks: (first..range.end.div_ceil(size).min(count)).map(block).collect(),
        last_block: Some(last),
        // Otherwise the client would ask the DataNode for the length.
        is_last_block_complete: true,
        ..LocatedBlocksProto::default()
    }
}

fn as_datanode(server: SocketAddr) -> DatanodeInfoProto {
    let ip = crate::datanodes::ip_addr(server.ip().to_canonical());
    DatanodeInfoProto {
        id: DatanodeIdProto {
            host_name: ip.clone(),
            ip_addr: ip,
            // Clients keep connections by UUID, so each server needs its own.
            datanode_uuid: format!("{INLINE_POOL}-{server}"),
            xfer_port: server.port().into(),
            ipc_port: server.port().into(),
            ..DatanodeIdProto::default()
        },
        location: Some(DEFAULT_RACK.to_owned()),
        ..DatanodeInfoProto::default()
    }
}
