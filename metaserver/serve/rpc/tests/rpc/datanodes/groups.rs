//! Files with the policy RS-6-3.

use std::time::{Duration, Instant};

use metafs_datanodes::{Heartbeat, Manager, Progress, StorageReport};
use metafs_frontend::Backend;
use metafs_namespace::blocks::{BlockChanges, Target};
use metafs_namespace::{Format, Mutation, View};
use metafs_rpc::proto::hdfs::ReportBadBlocksRequestProto;
use metafs_rpc::proto::hdfs::namenode::{GetBlocksRequestProto, GetBlocksResponseProto};

use super::*;

const CELL: u64 = 1 << 20;

pub(super) fn stripe_all_files(server: &Server) {
    server.backend.apply(Op::RaiseFormat(Format::NEWEST)).unwrap();
    let policy = Some("RS-6-3-1024k".into());
    crate::inline::mutate(server, Mutation::SetEcPolicy { path: "/".into(), policy });
}

pub(super) fn internal(group: &ExtendedBlockProto, index: u8) -> ExtendedBlockProto {
    let block_id = group.block_id + u64::from(index);
    ExtendedBlockProto { block_id, num_bytes: Some(CELL), ..group.clone() }
}

/// Opens `/f` with a group of two cells. The DataNodes are in the order of their indices.
fn open_group(server: &Server) -> (Writer, ExtendedBlockProto, Vec<Datanode>) {
    let mut datanodes = Vec::from_iter((0..9).map(|n| Datanode::start(server, &n.to_string())));
    stripe_all_files(server);
    let mut writer = Writer::create(server, "/f");
    let group = writer.add_block(None);
    assert_eq!(group.block_indices(), Vec::from_iter(0..9_u8));
    assert_eq!((group.locs.len(), group.block_tokens.len()), (9, 9));
    datanodes.sort_by_key(|own| {
        group.storage_ids.iter().position(|id| *id == own.storage().storage_uuid)
    });
    (writer, written(&group, 2 * CELL), datanodes)
}

fn closed_group(server: &Server) -> (Client, ExtendedBlockProto, Vec<Datanode>) {
    let (mut writer, group, mut datanodes) = open_group(server);
    for index in [0_u8, 1, 6, 7, 8] {
        datanodes[usize::from(index)].has_received(&internal(&group, index));
    }
    assert!(writer.complete(Some(&group)));
    (writer.client, group, datanodes)
}

/// Lets the block manager work as it would in so many seconds.
fn step(server: &Server, manager: &mut Manager, seconds: u64) {
    let backend: &dyn Backend = &*server.backend;
    let progress = Progress { applied: backend.state_id(), backed_up: None };
    let now = Instant::now() + Duration::from_secs(seconds);
    let rows = server.backend.copy_of_rows();
    let outcome = manager.step(&View::new(&rows).unwrap(), BlockChanges::default(), progress, now);
    for op in outcome.unwrap().proposals {
        server.backend.apply(Op::Blocks(op)).unwrap();
    }
}

#[track_caller]
fn assert_indices(group: &LocatedBlockProto, datanodes: &[Datanode], indices: &[u8]) {
    assert_eq!((group.block_indices(), group.block_tokens.len()), (indices, indices.len()));
    let expected = indices.iter().map(|&at| &datanodes[usize::from(at)].registration.datanode_id);
    assert!(group.locs.iter().map(|own| &own.id).eq(expected));
}

#[test]
fn a_file_closes_only_with_enough_distinct_indices() {
    let server = start();
    let (mut writer, group, mut datanodes) = open_group(&server);
    datanodes[..2].iter_mut().for_each(|own| own.has_received(&internal(&group, 0)));
    assert!(!writer.complete(Some(&group)));
    datanodes[7].has_received(&internal(&group, 7));
    assert!(writer.complete(Some(&group)));
}

#[test]
fn a_writer_that_dies_while_complete_waits_for_reports_loses_no_byte() {
    let server = start();
    let (mut writer, group, mut datanodes) = open_group(&server);
    let mut manager = Manager::new(server.backend.shared_datanodes(), 1, Instant::now());
    assert!(!writer.complete(Some(&group)));
    for index in [0_u8, 1, 6, 7, 8] {
        datanodes[usize::from(index)].has_received(&internal(&group, index));
    }
    let recover = Mutation::RecoverLease { path: "/f".into(), holder: "other".into() };
    crate::inline::mutate(&server, recover);
    (1..20).for_each(|seconds| step(&server, &mut manager, seconds));
    let file = locations(&mut writer.client, "/f", 0, CELL);
    assert_eq!((file.file_length, file.under_construction), (2 * CELL, false));
}

#[test]
fn an_open_group_keeps_its_indices_around_a_hole_and_shows_no_bytes() {
    let server = start();
    let (mut writer, group, datanodes) = open_group(&server);
    let client_name = Writer::HOLDER.to_owned();
    let request = UpdateBlockForPipelineRequestProto { block: group.clone(), client_name };
    let updated: UpdateBlockForPipelineResponseProto =
        writer.client.call("updateBlockForPipeline", &request).message();
    let mut request = UpdatePipelineRequestProto {
        client_name: request.client_name,
        old_block: group,
        new_block: updated.block.b,
        new_nodes: datanodes.iter().map(|own| own.registration.datanode_id.clone()).collect(),
        storage_ids: datanodes.iter().map(|own| own.storage().storage_uuid).collect(),
    };
    // Hadoop's client leaves out the DataNode that has failed, and those that have got no byte.
    for index in 1..6 {
        request.new_nodes[index] = Default::default();
        request.new_nodes[index].datanode_uuid = "null".into();
        request.storage_ids[index].clear();
    }
    writer.client.call("updatePipeline", &request).message::<()>();
    let rows = server.backend.copy_of_rows();
    let stored = View::new(&rows).unwrap().block_by_id(request.old_block.block_id).unwrap();
    assert!(stored.unwrap().block.pipeline.unwrap()[1..6].iter().all(Target::is_hole));
    let file = locations(&mut writer.client, "/f", 0, CELL);
    assert_eq!((file.file_length, file.is_last_block_complete), (0, true));
    assert_indices(&file.last_block.unwrap(), &datanodes, &[0, 6, 7, 8]);
}

/// HDFS-17094.
#[test]
fn a_damaged_block_leaves_the_locations_together_with_its_index() {
    let server = start();
    let (mut client, group, datanodes) = closed_group(&server);
    let file = locations(&mut client, "/f", 0, CELL);
    assert_indices(&file.blocks[0], &datanodes, &[0, 1, 6, 7, 8]);
    let request = GetLocatedFileInfoRequestProto { src: Some("/f".into()), need_block_token: None };
    let status: GetFileInfoResponseProto = client.call("getLocatedFileInfo", &request).message();
    let generated = *status.fs.unwrap().locations.unwrap();
    assert_eq!(encoding::comparable(file.clone()), encoding::comparable(generated));
    assert_eq!(file.ec_policy.unwrap().id, 1);

    let locs = vec![file.blocks[0].locs[1].clone()];
    let blocks = vec![LocatedBlockProto { b: internal(&group, 1), locs, ..Default::default() }];
    client.call("reportBadBlocks", &ReportBadBlocksRequestProto { blocks }).message::<()>();
    assert_indices(&locations(&mut client, "/f", 0, CELL).blocks[0], &datanodes, &[0, 6, 7, 8]);
}

/// HDFS-16566.
#[test]
fn a_repair_excludes_an_index_that_exists_and_is_no_source() {
    let server = start();
    let (_, group, mut datanodes) = closed_group(&server);
    datanodes[8].report(&internal(&group, 8), BlockStatus::Deleted);
    let stale = datanodes.remove(6);
    let report = StorageReport { storage: stale.storage().storage_uuid, ..Default::default() };
    let heartbeat = Heartbeat { storages: vec![report], ..Default::default() };
    let uuid = &stale.registration.datanode_id.datanode_uuid;
    let long_ago = Instant::now().checked_sub(Duration::from_secs(40)).unwrap();
    server.backend.shared_datanodes().heartbeat(uuid, heartbeat, long_ago).unwrap();

    let mut manager = Manager::new(server.backend.shared_datanodes(), 1, Instant::now());
    let mut repairs = (1..20).filter_map(|seconds| {
        step(&server, &mut manager, seconds);
        let mut commands = datanodes.iter_mut().flat_map(|own| own.heartbeat().cmds);
        commands.find_map(|command| command.blk_ec_reconstruction_cmd)
    });
    let repair = repairs.next().unwrap().block_ec_reconstructioninfo.remove(0);
    assert_eq!(repair.live_block_indices, [0, 1, 7]);
    assert_eq!(repair.exclude_reconstructed_indices(), [6]);
    assert_eq!(repair.target_dn_infos.datanodes.len(), 1);
}

#[test]
fn an_observer_that_knows_too_few_indices_sends_readers_to_the_leader() {
    let server = start();
    let (mut client, group, mut datanodes) = closed_group(&server);
    for index in [1_u8, 6, 7, 8] {
        datanodes[usize::from(index)].report(&internal(&group, index), BlockStatus::Deleted);
    }
    server.backend.set_state(Role::Observer);
    client.state_id = Some(0);
    let blocks = GetBlockLocationsRequestProto { src: "/f".into(), offset: 0, length: 1 };
    let status = GetLocatedFileInfoRequestProto { src: Some("/f".into()), need_block_token: None };
    for response in
        [client.call("getBlockLocations", &blocks), client.call("getLocatedFileInfo", &status)]
    {
        assert_eq!(response.exception().0, "ObserverRetryOnActiveException");
    }
}

/// HDFS-16333.
#[test]
fn the_balancer_gets_a_group_with_one_index_for_each_datanode() {
    let server = start();
    let (mut client, group, mut datanodes) = closed_group(&server);
    datanodes[1].has_received(&internal(&group, 6));
    let request = GetBlocksRequestProto {
        datanode: datanodes[1].registration.datanode_id.clone(),
        size: 100 * CELL,
        min_block_size: Some(2 * CELL),
        ..Default::default()
    };
    let response = client.call_protocol(balancer::NAMENODE, "getBlocks", &request);
    let found = response.message::<GetBlocksResponseProto>().blocks.blocks;
    let [found] = &found[..] else { panic!("{found:?}") };
    assert_eq!((found.block.block_id, found.block.num_bytes), (group.block_id, group.num_bytes));
    // An index with two replicas comes last.
    assert_eq!((found.indices(), found.data_block_num()), (&[0, 1, 7, 8, 6][..], 6));
    assert_eq!(found.storage_uuids, [0, 1, 7, 8, 6].map(|at| datanodes[at].storage().storage_uuid));
}
