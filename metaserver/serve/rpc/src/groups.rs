//! What a located group has besides the fields of a block: an index and a token for each location.

use metafs_frontend::replicas::BlockAccess;
use metafs_hadoop_client::token::Mode;
use metafs_namespace::striping::{GroupId, MAX_WIDTH, Striping};

use crate::proto::hdfs::LocatedBlockProto;

/// Adds an index with an empty token. Clients need that token even if DataNodes check none.
pub(crate) fn add_index(group: &mut LocatedBlockProto, index: u8) {
    group.block_indices.get_or_insert_default().push(index);
    group.block_tokens.push(Default::default());
}

/// Returns the id of the replica at a position in the locations of a block or a group.
pub(crate) fn replica_id(located: &LocatedBlockProto, position: usize) -> u64 {
    match (GroupId::of(located.b.block_id), located.block_indices().get(position)) {
        (Some(group), Some(index)) => group.internal(*index).get(),
        _ => located.b.block_id,
    }
}

/// Signs the tokens of the internal blocks, if there are any.
pub(crate) fn sign(located: &mut LocatedBlockProto, access: &BlockAccess, user: &str, mode: Mode) {
    let token =
        |position| access.token(user, &located.b.pool_id, replica_id(located, position), mode);
    located.block_tokens = (0..located.block_tokens.len()).map(token).collect();
}

/// Whether a client can read a group of this length from these indices.
pub(crate) fn suffice(
    striping: Striping,
    length: u64,
    indices: impl IntoIterator<Item = u8>,
) -> bool {
    let distinct = indices.into_iter().fold(0_u16, |set, index| set | 1 << (index % MAX_WIDTH));
    distinct.count_ones() >= u32::from(striping.needed(length))
}

/// Whether a block or a group has the locations that a reader needs.
pub(crate) fn is_located(located: &LocatedBlockProto, striping: Option<Striping>) -> bool {
    match striping {
        Some(striping) => {
            suffice(striping, located.b.num_bytes(), located.block_indices().iter().copied())
        }
        None => !located.locs.is_empty(),
    }
}
