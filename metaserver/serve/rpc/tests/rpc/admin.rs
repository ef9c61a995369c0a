//! The commands of administrators that have nothing to do here.

use metafs_frontend::{Backend as _, Role};
use metafs_namespace::block_backup::BlockBackupOp;
use metafs_namespace::command::BlockOp;
use metafs_namespace::{Format, Op};
use metafs_rpc::proto::hdfs::{
    GetEcTopologyResultForPoliciesResponseProto, GetReconfigurationStatusResponseProto,
    RestoreFailedStorageResponseProto, SafeModeActionProto, SetSafeModeRequestProto,
    SetSafeModeResponseProto,
};

use super::common::{Client, start};

// A `String` is encoded as a request with that text as its first field.

#[test]
fn they_succeed_for_superusers_and_write_nothing() {
    let server = start();
    let before = server.backend.state_id();
    for (method, text) in [
        ("rollEdits", ""),
        ("finalizeUpgrade", ""),
        ("metaSave", "name"),
        ("restoreFailedStorage", "true"),
        ("disallowSnapshot", "/"),
        ("listReencryptionStatus", ""),
        ("disableErasureCodingPolicy", "XOR-2-1-1024k"),
        ("getECTopologyResultForPolicies", ""),
    ] {
        let call = |user| Client::new(&server, user).call(method, &text.to_owned());
        call("hdfs").message::<()>();
        assert_eq!(call("ann").exception().0, "AccessControlException", "{method}");
    }
    assert_eq!(server.backend.state_id(), before);
    let mut client = Client::new(&server, "hdfs");
    let check = client.call("restoreFailedStorage", &"check".to_owned());
    assert!(check.message::<RestoreFailedStorageResponseProto>().result);
    for (policy, expected) in [("", true), ("XOR-2-1-1024k", false)] {
        let result: GetEcTopologyResultForPoliciesResponseProto =
            client.call("getECTopologyResultForPolicies", &policy.to_owned()).message();
        assert_eq!(result.response.is_supported, expected);
    }
}

#[test]
fn safe_mode_is_on_until_a_drain_is_cancelled() {
    use SafeModeActionProto::*;
    let server = start();
    server.backend.apply(Op::RaiseFormat(Format::NEWEST)).unwrap();
    let drain = |drains| {
        let op = BlockOp::Backup(BlockBackupOp::SetDraining(drains));
        server.backend.apply(Op::Blocks(op)).unwrap();
    };
    let is_on_after = |action: SafeModeActionProto| {
        let request = SetSafeModeRequestProto { action: action.into(), checked: None };
        let answer = Client::new(&server, "hdfs").call("setSafeMode", &request);
        answer.message::<SetSafeModeResponseProto>().result
    };
    drain(true);
    for action in [SafemodeGet, SafemodeForceExit, SafemodeEnter, SafemodeLeave] {
        assert!(is_on_after(action), "{action:?}");
    }
    let mut client = Client::new(&server, "hdfs");
    client.call("saveNamespace", &()).message::<()>();
    let (class, message) = client.call("rollEdits", &()).exception();
    assert!(class == "SafeModeException" && message.contains("drain --cancel"), "{message}");
    drain(false);
    assert!(!is_on_after(SafemodeGet));
}

#[test]
fn safe_mode_affects_them_as_in_hdfs() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    assert!(
        client
            .call("saveNamespace", &())
            .exception()
            .1
            .starts_with("Safe mode should be turned ON")
    );
    server.backend.apply(Op::Blocks(BlockOp::SetSafeMode(true))).unwrap();
    for (method, failure) in [
        ("rollEdits", "Log not rolled"),
        ("unsetErasureCodingPolicy", "Cannot unset erasure coding policy on /"),
    ] {
        let (class, message) = client.call(method, &"/".to_owned()).exception();
        assert_eq!(class, "SafeModeException");
        assert!(message.ends_with(" NamenodeHostName:localhost"), "{message}");
        assert!(
            message.starts_with(&format!("{failure}. Name node is in safe mode.\n")),
            "{message}"
        );
    }
    server.backend.set_state(Role::Standby);
    client.call("saveNamespace", &()).message::<()>();
}

#[test]
fn a_reconfiguration_finishes_at_once() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    let mut call = |method| -> GetReconfigurationStatusResponseProto {
        client
            .call_protocol("org.apache.hadoop.hdfs.protocol.ReconfigurationProtocol", method, &())
            .message()
    };
    assert_eq!(call("getReconfigurationStatus").end_time, None);
    call("startReconfiguration");
    assert!(call("getReconfigurationStatus").end_time > Some(0));
}
