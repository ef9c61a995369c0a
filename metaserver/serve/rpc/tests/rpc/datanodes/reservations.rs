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
