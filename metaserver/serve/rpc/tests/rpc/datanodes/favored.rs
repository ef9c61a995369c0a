//! The DataNodes that a writer prefers.

use super::*;

#[test]
fn a_datanode_is_favored_by_another_name_or_with_another_port() {
    let server = start();
    let mut datanodes = ["a", "b", "c"].map(|name| Datanode::start(&server, name));
    for (port, datanode) in (1..).zip(&mut datanodes) {
        datanode.registration.datanode_id.xfer_port = port;
        datanode.register();
    }
    let names = ["localhost:2", "b.example:7", "B.Example:2", "127.0.0.1:2", "b.example"];
    for (number, name) in (0..50).zip(names.into_iter().cycle()) {
        let mut writer = Writer::create(&server, &format!("/{number}"));
        let mut request = writer.add_block_request(None);
        request.favored_nodes = vec![name.into()];
        let added: AddBlockResponseProto = writer.client.call("addBlock", &request).message();
        assert_eq!(added.block.locs[0].id.datanode_uuid, "uuid-b", "{name}");
    }
}
