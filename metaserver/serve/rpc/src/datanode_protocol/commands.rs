//! Encodes the commands in the answer to a heartbeat.

use metafs_datanodes::{Commands, CopyCommand, RecoveryCommand};
use metafs_namespace::blocks::Block;

use crate::call::Call;
use crate::datanodes::{add_locations, block_to_proto, located_block};
use crate::proto::hdfs::datanode::block_command_proto::Action;
use crate::proto::hdfs::datanode::datanode_command_proto::Type;
use crate::proto::hdfs::datanode::{
    BalancerBandwidthCommandProto, BlockCommandProto, BlockRecoveryCommandProto,
    DatanodeCommandProto, KeyUpdateCommandProto, RegisterCommandProto,
};
use crate::proto::hdfs::{
    BlockProto, DatanodeInfosProto, ExportedBlockKeysProto, LocatedBlockProto,
    RecoveringBlockProto, StorageTypesProto, StorageUuidsProto,
};

fn command(kind: Type) -> DatanodeCommandProto {
    DatanodeCommandProto { cmd_type: kind.into(), ..DatanodeCommandProto::default() }
}

/// Returns the command after which a DataNode registers again and sends a full report.
pub(super) fn register_command() -> DatanodeCommandProto {
    DatanodeCommandProto {
        register_cmd: Some(RegisterCommandProto {}),
        ..command(Type::RegisterCommand)
    }
}

pub(super) fn key_update_command(keys: ExportedBlockKeysProto) -> DatanodeCommandProto {
    let key_update_cmd = Some(KeyUpdateCommandProto { keys });
    DatanodeCommandProto { key_update_cmd, ..command(Type::KeyUpdateCommand) }
}

/// Returns the commands in the order in which the DataNode runs them.
pub(super) fn to_protos(
    call: &Call<'_>,
    commands: Commands,
    pool: &str,
) -> Vec<DatanodeCommandProto> {
    let Commands { register, delete, copy, recover, balancer_bandwidth, .. } = commands;
    let mut protos = Vec::new();
    // Each command gets a thread. A copy that waited behind slow recoveries could start after the
    // next attempt has ended, and overwrite its result.
    let (copying, in_place): (Vec<_>, Vec<_>) =
        recover.into_iter().partition(|one| one.copy.is_some());
    let groups = copying.into_iter().map(|one| vec![one]).chain([in_place]);
    for group in groups.filter(|group| !group.is_empty()) {
        let mut blocks = Vec::from_iter(group.into_iter().map(|one| recovering_block(one, pool)));
        call.addresses().apply(blocks.iter_mut().flat_map(|one| &mut one.block.locs));
        let recovery_cmd = Some(BlockRecoveryCommandProto { blocks });
        protos.push(DatanodeCommandProto { recovery_cmd, ..command(Type::BlockRecoveryCommand) });
    }
    for blocks in [transfer(call, copy), invalidate(delete)] {
        if !blocks.blocks.is_empty() {
            let blk_cmd = Some(BlockCommandProto { block_pool_id: pool.to_owned(), ..blocks });
            protos.push(DatanodeCommandProto { blk_cmd, ..command(Type::BlockCommand) });
        }
    }
    protos.extend(balancer_bandwidth.map(|bandwidth| DatanodeCommandProto {
        balancer_cmd: Some(BalancerBandwidthCommandProto { bandwidth }),
        ..command(Type::BalancerBandwidthCommand)
    }));
    protos.extend(register.then(register_command));
    protos
}

fn recovering_block(recovery: RecoveryCommand, pool: &str) -> RecoveringBlockProto {
    let RecoveryCommand { block, stamp, truncates, copy, participants, .. } = recovery;
    RecoveringBlockProto {
        new_gen_stamp: stamp,
        block: located_block(pool, 0, block, participants),
        truncate_block: truncates
            .then(|| BlockProto { gen_stamp: stamp, ..block_to_proto(copy.unwrap_or(block)) }),
        ..RecoveringBlockProto::default()
    }
}

fn transfer(call: &Call<'_>, copies: Vec<CopyCommand>) -> BlockCommandProto {
    let mut proto = BlockCommandProto { action: Action::Transfer.into(), ..Default::default() };
    for CopyCommand { block, targets } in copies {
        let mut located = LocatedBlockProto::default();
        add_locations(&mut located, targets);
        call.address_pipeline(&mut located.locs);
        proto.blocks.push(block_to_proto(block));
        proto.targets.push(DatanodeInfosProto { datanodes: located.locs });
        proto.target_storage_uuids.push(StorageUuidsProto { storage_uuids: located.storage_ids });
        proto.target_storage_types.push(StorageTypesProto { storage_types: located.storage_types });
    }
    proto
}

/// The DataNode confirms each deletion to all servers, which is how standbys learn of it.
fn invalidate(blocks: Vec<Block>) -> BlockCommandProto {
    let blocks = blocks.into_iter().map(block_to_proto).collect();
    BlockCommandProto { action: Action::Invalidate.into(), blocks, ..Default::default() }
}
