//! The room that the calls of writers reserve.

use std::time::Instant;

use metafs_datanodes::placement;
use metafs_frontend::Backend as _;

use super::*;

#[test]
fn rejected_and_abandoned_blocks_take_no_room() {
    let server = start();
    let datanode = Datanode::start(&server, "a");
    let block_size = datanode.heartbeat_request().reports[0].remaining();
    let whole_disk = placement::Request { replicas: 1, block_size, ..Default::default() };
    let is_reserved = || server.backend.datanodes().choose(&whole_disk, Instant::now()).is_empty();
    let mut writer = Writer::create(&server, "/f");
    let request =
        AddBlockRequestProto { client_name: "other".into(), ..writer.add_block_request(None) };
    assert_eq!(writer.client.call("addBlock", &request).exception().0, "LeaseExpiredException");
    assert!(!is_reserved());
    let b = writer.add_block(None).b;
    assert!(is_reserved());
    let request = AbandonBlockRequestProto {
        b,
        src: "/f".into(),
        holder: Writer::HOLDER.into(),
        file_id: writer.inode,
    };
    writer.client.call("abandonBlock", &request).message::<()>();
    assert!(!is_reserved());
}

#[test]
fn a_pipeline_change_releases_the_room_on_the_datanodes_that_it_drops() {
    let server = start();
    let datanodes = ["a", "b", "c"].map(|name| Datanode::start(&server, name));
    let block_size = datanodes[0].heartbeat_request().reports[0].remaining();
    let whole_disks = placement::Request { replicas: 3, block_size, ..Default::default() };
    let is_reserved = |id: &DatanodeIdProto| {
        let free = server.backend.datanodes().choose(&whole_disks, Instant::now());
        free.iter().all(|own| own.datanode.registration.uuid != id.datanode_uuid)
    };
    let mut writer = Writer::create(&server, "/f");
    let block = writer.add_block(None);
    assert!(block.locs.iter().all(|own| is_reserved(&own.id)));
    let request = GetAdditionalDatanodeRequestProto {
        src: "/f".into(),
        blk: block.b.clone(),
        existings: block.locs[..1].to_vec(),
        excludes: block.locs[1..].to_vec(),
        num_additional_nodes: 1,
        client_name: Writer::HOLDER.into(),
        existing_storage_uuids: block.storage_ids[..1].to_vec(),
        file_id: writer.inode,
    };
    let added: GetAdditionalDatanodeResponseProto =
        writer.client.call("getAdditionalDatanode", &request).message();
    let ids = [&block.locs[0].id, &block.locs[1].id, &added.block.locs[1].id];
    assert_eq!(ids.map(is_reserved), [true, false, true]);

    let request = UpdateBlockForPipelineRequestProto {
        block: block.b.clone(),
        client_name: Writer::HOLDER.into(),
    };
    let updated: UpdateBlockForPipelineResponseProto =
        writer.client.call("updateBlockForPipeline", &request).message();
    let request = UpdatePipelineRequestProto {
        client_name: Writer::HOLDER.into(),
        old_block: block.b.clone(),
        new_block: updated.block.b,
        new_nodes: vec![ids[0].clone()],
        storage_ids: block.storage_ids[..1].to_vec(),
    };
    writer.client.call("updatePipeline", &request).message::<()>();
    assert_eq!(ids.map(is_reserved), [true, false, false]);
}
