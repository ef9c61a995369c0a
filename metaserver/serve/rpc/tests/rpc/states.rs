//! State ids and HA states, as clients see them.

use metafs_frontend::Role;
use metafs_rpc::proto::common::{
    GetServiceStatusResponseProto, HaRequestSource, HaServiceStateProto,
    HaStateChangeRequestInfoProto, TransitionToObserverRequestProto,
};
use metafs_rpc::proto::hdfs::{
    FsPermissionProto, GetFileInfoRequestProto, GetQuotaUsageRequestProto,
    HaServiceStateResponseProto, MkdirsRequestProto, MkdirsResponseProto,
};

use super::common::{Client, HA, limits, start, start_with};

fn mkdirs(src: &str) -> MkdirsRequestProto {
    MkdirsRequestProto {
        src: src.into(),
        masked: FsPermissionProto { perm: 0o755 },
        create_parent: true,
        unmasked: None,
    }
}

fn file_info(src: &str) -> GetFileInfoRequestProto {
    GetFileInfoRequestProto { src: src.into() }
}

#[test]
fn an_observer_answers_reads_only_up_to_the_clients_state_id() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    let made = client.call("mkdirs", &mkdirs("/a"));
    assert!(made.message::<MkdirsResponseProto>().result);
    let seen = made.header.state_id.unwrap();
    server.backend.set_state(Role::Observer);

    // Without a state id, or with the smallest one, the read could be stale.
    for none in [None, Some(i64::MIN)] {
        client.state_id = none;
        assert_eq!(client.call("getFileInfo", &file_info("/a")).exception().0, "StandbyException");
    }
    client.state_id = Some(seen);
    assert!(client.call("getFileInfo", &file_info("/a")).header.exception_class_name.is_none());
    client.state_id = Some(seen + 1);
    assert_eq!(client.call("getFileInfo", &file_info("/a")).exception().0, "RetriableException");

    client.state_id = Some(seen);
    for (method, response) in [
        ("mkdirs", client.call("mkdirs", &mkdirs("/b"))),
        ("msync", client.call("msync", &())),
        (
            "getQuotaUsage",
            client.call("getQuotaUsage", &GetQuotaUsageRequestProto { path: "/".into() }),
        ),
    ] {
        let (class, message) = response.exception();
        assert_eq!(class, "StandbyException", "{method}");
        assert!(message.contains("is not supported in state observer"), "{message}");
    }
}

#[test]
fn every_ha_state_is_reported() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    for (state, expected) in [
        (Role::Active, HaServiceStateProto::Active),
        (Role::Standby, HaServiceStateProto::Standby),
        (Role::Observer, HaServiceStateProto::Observer),
        (Role::None, HaServiceStateProto::Initializing),
    ] {
        server.backend.set_state(state);
        let response: HaServiceStateResponseProto = client.call("getHAServiceState", &()).message();
        assert_eq!(response.state, i32::from(expected));
        let status: GetServiceStatusResponseProto =
            client.call_protocol(HA, "getServiceStatus", &()).message();
        assert_eq!(status.state, i32::from(expected));
        client.call_protocol(HA, "monitorHealth", &()).message::<()>();
    }
}

#[test]
fn only_superusers_change_the_ha_state() {
    let server = start();
    let request = |source: HaRequestSource| TransitionToObserverRequestProto {
        req_info: HaStateChangeRequestInfoProto { req_source: source.into() },
    };
    let mut joe = Client::new(&server, "joe");
    let by_user = request(HaRequestSource::RequestByUser);
    let (class, message) = joe.call_protocol(HA, "transitionToObserver", &by_user).exception();
    assert_eq!(class, "AccessControlException");
    assert_eq!(message, "Access denied for user joe. Superuser privilege is required");

    let mut hdfs = Client::new(&server, "hdfs");
    let by_zkfc = request(HaRequestSource::RequestByZkfc);
    let (class, _) = hdfs.call_protocol(HA, "transitionToObserver", &by_zkfc).exception();
    assert_eq!(class, "AccessControlException");
    hdfs.call_protocol(HA, "transitionToObserver", &by_user).message::<()>();
    let response: HaServiceStateResponseProto = hdfs.call("getHAServiceState", &()).message();
    assert_eq!(response.state, i32::from(HaServiceStateProto::Observer));
}

#[test]
fn clients_retry_until_the_cluster_is_formed() {
    let server = start_with(limits());
    let mut client = Client::new(&server, "hdfs");
    assert_eq!(client.call("getFileInfo", &file_info("/")).exception().0, "RetriableException");
    client.call_protocol(HA, "monitorHealth", &()).message::<()>();
}
