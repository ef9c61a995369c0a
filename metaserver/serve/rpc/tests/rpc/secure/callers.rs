//! Every method, on both ports.

use metafs_frontend::Backend as _;
use metafs_namespace::Op;
use metafs_namespace::settings::BALANCER_USER;
use metafs_rpc::methods;
use metafs_rpc::proto::hdfs;
use metafs_sasl::Protection::Authentication;

use super::*;

/// Calls the selected methods, and returns their number.
#[track_caller]
fn assert_denied(client: &mut Client, cause: &str, select: impl Fn(&str, &str) -> bool) -> usize {
    let selected = Vec::from_iter(methods().filter(|(protocol, method)| select(protocol, method)));
    assert!(!selected.is_empty());
    for (protocol, method) in &selected {
        let (class, message) = client.call_protocol(protocol, method, &()).exception();
        assert!(
            class == "AccessControlException" && message.contains(cause),
            "{method}: {message}"
        );
    }
    selected.len()
}

fn is_for_datanodes(protocol: &str, _method: &str) -> bool {
    protocol.ends_with(".DatanodeProtocol") || protocol.ends_with(".DatanodeLifelineProtocol")
}

#[test]
fn no_method_runs_without_credentials() {
    let server = start(&ALL);
    let before = (server.backend.state_id(), server.backend.queries());
    for (protocol, method) in methods() {
        let mut client = Client::new(&server, "stranger");
        client.send_call(protocol, method, &());
        assert_eq!(client.receive().unwrap().exception().0, "AccessControlException");
        assert_closed(&mut client);
    }
    assert_eq!((server.backend.state_id(), server.backend.queries()), before);
    await_denials("stranger (auth:SIMPLE)", methods().count());
}

#[test]
fn a_user_cannot_call_what_is_for_superusers_or_datanodes() {
    let server = start(&ALL);
    let [mut user, mut superuser] = ["plain", "hdfs"].map(|u| client(&server, u, Authentication));
    let before = server.backend.state_id();
    let for_users = [".ClientProtocol", ".GetUserMappingsProtocol", ".ProtocolMetaInfoPB"];
    let administrative = assert_denied(&mut user, "Superuser privilege", |protocol, method| {
        let is_for_users = for_users.iter().any(|name| protocol.ends_with(name))
            || ["getServiceStatus", "versionRequest"].contains(&method);
        ["saveNamespace", "rollingUpgrade", "listOpenFiles", "getEditsFromTxid"].contains(&method)
            || !is_for_users && !is_for_datanodes(protocol, method)
    });
    let of_datanodes = assert_denied(&mut user, "port for DataNodes", is_for_datanodes);
    assert_denied(&mut superuser, "port for DataNodes", is_for_datanodes);
    assert_eq!(server.backend.state_id(), before);
    await_denials("plain (auth:TOKEN)", administrative + of_datanodes);
    user.call_protocol(crate::common::HA, "getServiceStatus", &()).message::<()>();
    superuser.call("refreshNodes", &()).message::<()>();
    assert_eq!(user.call("newerMethod", &()).exception().0, "RpcNoSuchMethodException");
}

#[test]
fn the_port_for_datanodes_serves_nothing_else() {
    let server = start(&ALL);
    let mut denials = 0;
    for user in ["hdfs", "datanode"] {
        let mut client = Client::connect_to(server.datanode_addr);
        client.send(&wire::connection_header());
        client.send_context(user);
        denials = assert_denied(&mut client, "only DataNodes", |p, m| !is_for_datanodes(p, m));
        let protocol = "org.apache.hadoop.hdfs.server.protocol.DatanodeProtocol";
        client.call_protocol(protocol, "versionRequest", &()).message::<()>();
    }
    await_denials("datanode (auth:SIMPLE)", denials);

    let mut reader = Client::connect_to(server.datanode_addr);
    reader.send(&[0, 28, 81, 0, 0, 0, 0]);
    assert_closed(&mut reader);
}

#[test]
fn a_client_cannot_send_a_report_above_the_limit_of_requests() {
    let server = start(&ALL);
    let mut client = client(&server, "hdfs", Authentication);
    let (protocol, method) = methods().find(|(_, method)| *method == "blockReport").unwrap();
    let (_, message) = client.call_protocol(protocol, method, &vec![0_u8; 300 << 10]).exception();
    assert!(message.contains("longer than maximum"), "{message}");
}

#[test]
fn the_balancer_gets_only_its_own_calls_and_only_if_its_user_is_a_superuser() {
    let server = start(&ALL);
    let mut client = Client::connect_to(server.datanode_addr);
    client.send(&wire::connection_header());
    client.send_context(BALANCER_USER);
    assert_denied(&mut client, "only DataNodes", |p, m| !is_for_datanodes(p, m));

    let mut settings = (*server.backend.settings().unwrap()).clone();
    settings.generation += 1;
    settings.superuser = BALANCER_USER.into();
    server.backend.apply(Op::SetSettings(settings.into())).unwrap();
    let harmless = [
        "getServerDefaults",
        "getDatanodeStorageReport",
        "getDataEncryptionKey",
        "getHAServiceState",
        "renewLease",
        "rollingUpgrade",
    ];
    assert_denied(&mut client, "only DataNodes", |p, m| {
        !is_for_datanodes(p, m) && !p.ends_with(".NamenodeProtocol") && !harmless.contains(&m)
    });
    let src = "/system/balancer.id".to_owned();
    client.call("getFileInfo", &hdfs::GetFileInfoRequestProto { src: src.clone() }).message::<()>();
    let other_file = hdfs::FsyncRequestProto { src, file_id: Some(16385), ..Default::default() };
    for denied in [
        client.call("fsync", &other_file),
        client.call("delete", &hdfs::DeleteRequestProto { src: "/system".into(), recursive: true }),
        client.call("rollingUpgrade", &hdfs::RollingUpgradeRequestProto { action: 2 }),
    ] {
        assert!(denied.exception().1.contains("only DataNodes"));
    }
}
