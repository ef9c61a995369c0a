//! Limits of the content of requests, and of the size of responses.

use std::collections::BTreeSet;

use bytes::BytesMut;
use metafs_frontend::Backend as _;
use metafs_namespace::Op;
use metafs_ports::Capacity;
use metafs_rpc::proto::common::rpc_response_header_proto::{
    RpcErrorCodeProto as Code, RpcStatusProto as Status,
};
use metafs_rpc::proto::hdfs::acl_entry_proto::{
    AclEntryScopeProto as Scope, AclEntryTypeProto as Type,
};
use metafs_rpc::proto::hdfs::{
    AclEntryProto, ConcatRequestProto, DatanodeInfoProto, FsPermissionProto,
    GetBatchedListingRequestProto, GetBatchedListingResponseProto, GetFileInfoRequestProto,
    GetXAttrsRequestProto, GetXAttrsResponseProto, LocatedBlockProto, MkdirsRequestProto,
    ModifyAclEntriesRequestProto, RemoveXAttrRequestProto, RenewLeaseRequestProto,
    ReportBadBlocksRequestProto, SetOwnerRequestProto, SetXAttrRequestProto, XAttrProto,
};
use metafs_rpc::{Limits, wire};
use prost::Message as _;

use super::common::{CLIENT, Client, Server, start, start_with, start_with_threads};

/// Starts a server with the default limits.
fn start_with_defaults() -> Server {
    let server = start_with(Limits::default());
    server.backend.apply(Op::SetSettings(Box::default())).unwrap();
    server
}

fn mkdirs(client: &mut Client, src: &str) {
    let request = MkdirsRequestProto {
        src: src.into(),
        masked: FsPermissionProto { perm: 0o755 },
        create_parent: true,
        unmasked: None,
    };
    assert_eq!(client.call("mkdirs", &request).header.status(), Status::Success);
}

#[test]
fn invalid_user_names_are_rejected() {
    let server = start();
    for user in ["n".repeat(256), "joe\tip=/10.0.0.1".into(), "/host@REALM".into()] {
        let mut client = Client::new(&server, &user);
        let response = client.receive().unwrap();
        assert_eq!(response.header.status(), Status::Fatal);
        assert_eq!(response.header.error_detail(), Code::FatalUnauthorized);
        assert_eq!(response.exception().0, "AuthorizationException");
        assert!(client.receive().is_none());
    }
    for user in ["joe@REALM", "joe/host.example@REALM", &"n".repeat(255)] {
        let mut client = Client::new(&server, user);
        let root = GetFileInfoRequestProto { src: "/".into() };
        assert_eq!(client.call("getFileInfo", &root).header.status(), Status::Success, "{user}");
    }
}

#[test]
fn long_frames_are_accepted_only_after_the_handshake() {
    let server = start_with_defaults();
    let length = (64_i32 << 10) + 1;
    let mut unknown = Client::connect(&server);
    unknown.send(&wire::connection_header());
    unknown.send(&length.to_be_bytes());
    assert!(unknown.receive().is_none());
    // After the handshake, a request of 1 MiB is read. Its content is invalid.
    let mut known = Client::new(&server, "hdfs");
    let invalid = vec![0xff; 1 << 20];
    let header = wire::call_header(&known.id, 1, 0);
    known.send_request(&header, &[&invalid]);
    assert_eq!(known.receive().unwrap().exception().0, "RpcServerException");
}

#[test]
fn an_attribute_requested_many_times_is_returned_once() {
    let server = start_with_defaults();
    let mut client = Client::new(&server, "hdfs");
    mkdirs(&mut client, "/d");
    let name = XAttrProto { namespace: 0, name: "a".into(), value: None };
    let xattr = XAttrProto { value: Some(vec![7; 16_000]), ..name.clone() };
    let set = SetXAttrRequestProto { src: "/d".into(), x_attr: Some(xattr.clone()), flag: Some(1) };
    client.call("setXAttr", &set).message::<()>();
    let get = GetXAttrsRequestProto { src: "/d".into(), x_attrs: vec![name; 2000] };
    let found: GetXAttrsResponseProto = client.call("getXAttrs", &get).message();
    assert_eq!(found.x_attrs, [xattr]);
}

#[test]
fn a_connection_beyond_the_limit_gets_an_error_that_names_the_limit() {
    let server = start_with_threads(Limits::default(), Capacity { connections: 0, memory: 0 }, 1);
    let mut client = Client::connect(&server);
    client.send(&wire::connection_header());
    let response = client.receive().unwrap();
    assert_eq!(response.header.status(), Status::Fatal);
    let (class, message) = response.exception();
    assert_eq!(class, "StandbyException");
    assert_eq!(message, "Too many connections: the server's limit is 0; try again");
}

#[test]
fn other_tasks_run_between_the_large_responses_of_one_connection() {
    let capacity = Capacity { connections: 10, memory: 64 << 20 };
    let server = start_with_threads(Limits::default(), capacity, 1);
    server.backend.apply(Op::SetSettings(Box::default())).unwrap();
    let mut client = Client::new(&server, "hdfs");
    for name in ["a", "b", "c", "d", "e"] {
        let xattr = XAttrProto { namespace: 0, name: name.into(), value: Some(vec![7; 16_000]) };
        let set = SetXAttrRequestProto { src: "/".into(), x_attr: Some(xattr), flag: Some(1) };
        client.call("setXAttr", &set).message::<()>();
    }
    // The state id of a response counts the turns that this task has had.
    let backend = server.backend.clone();
    server.spawn(async move {
        loop {
            backend.apply(Op::SetSettings(Box::default())).unwrap();
            tokio::task::yield_now().await;
        }
    });
    let get = GetXAttrsRequestProto { src: "/".into(), x_attrs: vec![] }.encode_to_vec();
    let mut calls = BytesMut::new();
    for call in 100..120 {
        let header = wire::call_header(&client.id, call, 0);
        wire::put_call(&mut calls, &header, CLIENT, "getXAttrs", &get);
    }
    client.send(&calls);
    let turns: BTreeSet<_> = (0..20).map(|_| client.receive().unwrap().header.state_id).collect();
    // The runtime may change the order of two tasks that have both yielded.
    assert!(turns.len() >= 10, "{turns:?}");
}

#[test]
fn mutations_that_can_never_succeed_are_not_replicated() {
    let server = start_with_defaults();
    let mut client = Client::new(&server, "hdfs");
    mkdirs(&mut client, "/d");
    let before = server.backend.state_id();
    let entry = |number: usize| AclEntryProto {
        r#type: Type::User.into(),
        scope: Scope::Default.into(),
        permissions: 7,
        name: Some(format!("user-{number}")),
    };
    let acl = |acl_spec| ModifyAclEntriesRequestProto { src: "/d".into(), acl_spec };
    for (acl_spec, class) in [
        ((0..33).map(entry).collect(), "AclException"),
        (vec![entry(1), entry(1)], "AclException"),
        (
            vec![AclEntryProto { name: Some("n".repeat(7 << 20)), ..entry(1) }],
            "HadoopIllegalArgumentException",
        ),
    ] {
        assert_eq!(client.call("modifyAclEntries", &acl(acl_spec)).exception().0, class);
    }
    let owner =
        SetOwnerRequestProto { src: "/d".into(), username: Some("n".repeat(256)), groupname: None };
    let (class, _) = client.call("setOwner", &owner).exception();
    assert_eq!(class, "HadoopIllegalArgumentException");
    let renew = RenewLeaseRequestProto { client_name: "h".repeat(1 << 20), namespaces: vec![] };
    let (class, _) = client.call("renewLease", &renew).exception();
    assert_eq!(class, "HadoopIllegalArgumentException");
    assert_eq!(server.backend.state_id(), before);
}

#[test]
fn oversized_requests_of_unprivileged_users_are_not_replicated() {
    let server = start_with_defaults();
    mkdirs(&mut Client::new(&server, "hdfs"), "/d");
    let mut joe = Client::new(&server, "joe");
    let before = server.backend.state_id();
    let xattr = |name: usize, value: usize| {
        let (name, value) = ("n".repeat(name), Some(vec![7; value]));
        Some(XAttrProto { namespace: 0, name, value })
    };
    for x_attr in [xattr(1, 7 << 20), xattr(7 << 20, 1)] {
        let set = SetXAttrRequestProto { src: "/d".into(), x_attr, flag: Some(1) };
        let (class, message) = joe.call("setXAttr", &set).exception();
        assert_eq!(class, "HadoopIllegalArgumentException");
        assert!(message.starts_with("The XAttr is too big."), "{message}");
    }
    let remove = RemoveXAttrRequestProto { src: "/d".into(), x_attr: xattr(7 << 20, 0) };
    let (class, _) = joe.call("removeXAttr", &remove).exception();
    assert_eq!(class, "HadoopIllegalArgumentException");
    let srcs = vec![format!("/d/{}", "s".repeat(7000)); 1000];
    let concat = ConcatRequestProto { trg: "/d/f".into(), srcs };
    let (class, message) = joe.call("concat", &concat).exception();
    assert_eq!(class, "HadoopIllegalArgumentException");
    assert!(message.ends_with("Append them in several calls"), "{message}");
    assert_eq!(server.backend.state_id(), before);
}

#[test]
fn requests_with_more_fields_than_a_concat_needs_are_rejected() {
    let server = start_with_defaults();
    let mut client = Client::new(&server, "hdfs");
    for (count, expected) in [(1000, "FileNotFoundException"), (3000, "RpcServerException")] {
        let concat = ConcatRequestProto { trg: "/a".into(), srcs: vec!["/b".into(); count] };
        assert_eq!(client.call("concat", &concat).exception().0, expected);
    }
}

#[test]
fn requests_with_long_lists_in_lists_are_rejected() {
    let server = start_with_defaults();
    let mut client = Client::new(&server, "hdfs");
    for (count, is_accepted) in [(3, true), (10_000, false)] {
        let locs = vec![DatanodeInfoProto::default(); count];
        let block = LocatedBlockProto { locs, ..Default::default() };
        let report = ReportBadBlocksRequestProto { blocks: vec![block] };
        let response = client.call("reportBadBlocks", &report);
        assert_eq!(response.header.status() == Status::Success, is_accepted, "{count}");
    }
}

/// Lists `paths`. Continues after the response `previous`.
fn list_several(
    client: &mut Client,
    paths: &[String],
    previous: Option<&GetBatchedListingResponseProto>,
) -> GetBatchedListingResponseProto {
    let request = GetBatchedListingRequestProto {
        paths: paths.to_vec(),
        start_after: previous.map(|response| response.start_after.clone()).unwrap_or_default(),
        need_location: false,
    };
    client.call("getBatchedListing", &request).message()
}

#[test]
fn a_batched_listing_needs_one_query() {
    let server = start_with_defaults();
    let mut client = Client::new(&server, "hdfs");
    let paths: Vec<String> = (0..100).map(|number| format!("/d/{number:02}")).collect();
    for path in &paths {
        mkdirs(&mut client, &format!("{path}/below"));
    }
    let before = server.backend.queries();
    let response = list_several(&mut client, &paths, None);
    assert_eq!(server.backend.queries() - before, 1);
    assert!(!response.has_more);
    let names: Vec<&[u8]> =
        response.listings.iter().flat_map(|page| &page.partial_listing).map(|e| &*e.path).collect();
    assert_eq!(names, vec![&b"below"[..]; 100]);
}

#[test]
fn a_batched_listing_of_deep_directories_needs_several_responses() {
    let server = start_with_defaults();
    let mut client = Client::new(&server, "hdfs");
    let deep = format!("/d{}", "/a".repeat(700));
    mkdirs(&mut client, &format!("{deep}/below"));
    let paths = [deep.clone(), "/missing".into(), deep.clone(), deep];
    let first = list_several(&mut client, &paths, None);
    assert!(first.has_more);
    let second = list_several(&mut client, &paths, Some(&first));
    assert!(!second.has_more);
    let listed: Vec<(u32, usize)> = [first.listings, second.listings]
        .concat()
        .iter()
        .map(|page| (page.parent_idx, page.partial_listing.len()))
        .collect();
    assert_eq!(listed, [(0, 1), (1, 0), (2, 1), (3, 1)]);
}

#[test]
fn responses_do_not_repeat_long_client_ids() {
    let server = start_with_defaults();
    let mut client = Client::new(&server, "hdfs");
    let header = wire::call_header(&[7; 1 << 20], 1, 0);
    client.send_request(&header, &[b"x"]);
    let response = client.receive().unwrap();
    assert_eq!(response.header.status(), Status::Fatal);
    assert!(response.header.client_id.unwrap().is_empty());
}
