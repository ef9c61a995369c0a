//! Encodes the commands in the answer to a heartbeat.

use metafs_datanodes::{Commands, CopyCommand, RecoveryCommand, RepairCommand};
use metafs_namespace::blocks::Block;
use metafs_namespace::striping::Striping;

use crate::call::Call;
use crate::datanodes::{add_locations, block_to_proto, located_block};
use crate::ec_policy;
use crate::proto::hdfs::datanode::block_command_proto::Action;
use crate::proto::hdfs::datanode::datanode_command_proto::Type;
use crate::proto::hdfs::datanode::{
    BalancerBandwidthCommandProto, BlockCommandProto, BlockEcReconstructionCommandProto,
    BlockRecoveryCommandProto, DatanodeCommandProto, KeyUpdateCommandProto, RegisterCommandProto,
};
use crate::proto::hdfs::{
    BlockEcReconstructionInfoProto, BlockProto, DatanodeInfosProto, ErasureCodingPolicyProto,
    ExportedBlockKeysProto, LocatedBlockProto, RecoveringBlockProto, StorageTypesProto,
    StorageUuidsProto,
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
    let Commands { register, delete, copy, repair, recover, balancer_bandwidth } = commands;
    let mut protos = Vec::new();
    // Each command gets a thread. A copy that waited behind slow recoveries could start after the
    // next attempt has ended, and overwrite its result.
    let (copying, in_place): (Vec<_>, Vec<_>) =
        recover.into_iter().partition(|one| one.copy.is_some());
    let groups = copying.into_iter().map(|one| vec![one]).chain([in_place]);
    for group in groups.filter(|group| !group.is_empty()) {
        let mut blocks =
            Vec::from_iter(group.into_iter().filter_map(|one| recovering_block(call, one, pool)));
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
    let repairs =
        Vec::from_iter(repair.into_iter().filter_map(|one| reconstruction(call, one, pool)));
    if !repairs.is_empty() {
        let all = BlockEcReconstructionCommandProto { block_ec_reconstructioninfo: repairs };
        protos.push(DatanodeCommandProto {
            blk_ec_reconstruction_cmd: Some(all),
            ..command(Type::BlockEcReconstructionCommand)
        });
    }
    protos.extend(balancer_bandwidth.map(|bandwidth| DatanodeCommandProto {
        balancer_cmd: Some(BalancerBandwidthCommandProto { bandwidth }),
        ..command(Type::BalancerBandwidthCommand)
    }));
    protos.extend(register.then(register_command));
    protos
}

/// `None`: the command is left out, and the block manager repeats it after its time limit.
fn policy(call: &Call<'_>, striping: Striping) -> Option<ErasureCodingPolicyProto> {
    let found = call.backend().peek(|view| Ok(view.ec_policy(striping.policy)?)).flatten();
    if found.is_none() {
        tracing::warn!(id = striping.policy, "cannot read the erasure coding policy of a group");
    }
    found.map(ec_policy::to_proto)
}

fn reconstruction(
    call: &Call<'_>,
    repair: RepairCommand,
    pool: &str,
) -> Option<BlockEcReconstructionInfoProto> {
    let RepairCommand { group, striping, sources, targets, excluded } = repair;
    let [mut sources, mut targets] =
        [sources, targets].map(|own| located_block(pool, 0, group, own));
    call.addresses().apply(sources.locs.iter_mut().chain(&mut targets.locs));
    Some(BlockEcReconstructionInfoProto {
        block: sources.b,
        source_dn_infos: DatanodeInfosProto { datanodes: sources.locs },
        live_block_indices: sources.block_indices?,
        exclude_reconstructed_indices: Some(excluded),
        target_dn_infos: DatanodeInfosProto { datanodes: targets.locs },
        target_storage_uuids: StorageUuidsProto { storage_uuids: targets.storage_ids },
        target_storage_types: StorageTypesProto { storage_types: targets.storage_types },
        ec_policy: policy(call, striping)?,
    })
}

fn recovering_block(
    call: &Call<'_>,
    recovery: RecoveryCommand,
    pool: &str,
) -> Option<RecoveringBlockProto> {
    let RecoveryCommand { block, stamp, truncates, copy, participants, striping } = recovery;
    let located = located_block(pool, 0, block, participants);
    Some(RecoveringBlockProto {
        new_gen_stamp: stamp,
        block_indices: located.block_indices.clone(),
        block: located,
        truncate_block: truncates
            .then(|| BlockProto { gen_stamp: stamp, ..block_to_proto(copy.unwrap_or(block)) }),
        ec_policy: match striping {
            Some(striping) => Some(policy(call, striping)?),
            None => None,
        },
    })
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
