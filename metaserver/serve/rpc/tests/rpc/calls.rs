//! `ClientProtocol`: what it adds to the rules of the namespace.

use metafs_frontend::{Backend as _, Role};
use metafs_namespace::command::{CreateOptions, IfExists, Mutation};
use metafs_namespace::{Format, Op, Settings};
use metafs_rpc::proto::hdfs::hdfs_file_status_proto::FileType;
use metafs_rpc::proto::hdfs::{
    AddBlockRequestProto, CompleteRequestProto, CompleteResponseProto, CreateRequestProto,
    CreateResponseProto, DeleteRequestProto, DeleteResponseProto, FsPermissionProto,
    GetBlockLocationsRequestProto, GetBlockLocationsResponseProto, GetContentSummaryRequestProto,
    GetContentSummaryResponseProto, GetFileInfoRequestProto, GetFileInfoResponseProto,
    GetListingRequestProto, GetListingResponseProto, GetServerDefaultsResponseProto,
    GetXAttrsRequestProto, GetXAttrsResponseProto, HdfsFileStatusProto,
    ListCorruptFileBlocksResponseProto, ListOpenFilesRequestProto, ListOpenFilesResponseProto,
    OpenFilesTypeProto, RenameRequestProto, RenameResponseProto, RenewLeaseRequestProto,
    SetErasureCodingPolicyRequestProto, SetQuotaRequestProto, SetStoragePolicyRequestProto,
    SetTimesRequestProto, SetXAttrRequestProto, StorageTypeProto, UnsetStoragePolicyRequestProto,
    XAttrProto,
};
use metafs_rpc::wire;

use super::common::{CLIENT, Client, Server, start};

fn create(src: &str, flag: u32) -> CreateRequestProto {
    CreateRequestProto {
        src: src.into(),
        masked: FsPermissionProto { perm: 0o640 },
        client_name: "holder".into(),
        create_flag: flag,
        create_parent: true,
        replication: 3,
        block_size: 1 << 20,
        ..CreateRequestProto::default()
    }
}

fn file_info(client: &mut Client, src: &str) -> Option<HdfsFileStatusProto> {
    let request = GetFileInfoRequestProto { src: src.into() };
    client.call("getFileInfo", &request).message::<GetFileInfoResponseProto>().fs
}

/// Creates a file with content, as WebHDFS does.
fn put_file(server: &Server, path: &str, content: &'static [u8]) {
    let options = CreateOptions {
        permission: 0o644,
        unmasked: None,
        if_exists: IfExists::Overwrite,
        create_parent: true,
        replication: 3,
        block_size: 1 << 20,
    };
    let mutation = Mutation::PutFile { path: path.into(), options, content: content.into() };
    server.backend.apply(Op::Client(Settings::default().caller("hdfs"), mutation)).unwrap();
}

#[test]
fn an_empty_file_can_be_created_and_closed() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    assert_eq!(file_info(&mut client, "/d/f"), None);
    let created: CreateResponseProto = client.call("create", &create("/d/f", 1)).message();
    let created = created.fs.unwrap();
    assert_eq!(created.file_type, i32::from(FileType::IsFile));
    let complete = CompleteRequestProto {
        src: "/d/f".into(),
        client_name: "holder".into(),
        last: None,
        file_id: created.file_id,
    };
    assert!(client.call("complete", &complete).message::<CompleteResponseProto>().result);
    let found = file_info(&mut client, "/d/f").unwrap();
    assert_eq!((found.length, found.permission.perm, found.file_id), (0, 0o640, created.file_id));
    assert_eq!((found.owner.as_str(), found.group.as_str()), ("hdfs", "supergroup"));
    let locations = GetBlockLocationsRequestProto { src: "/d/f".into(), offset: 0, length: 10 };
    let located: GetBlockLocationsResponseProto =
        client.call("getBlockLocations", &locations).message();
    assert!(located.locations.unwrap().blocks.is_empty());
}

#[test]
fn writing_content_without_datanodes_names_the_webhdfs_url() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    client.call("create", &create("/f", 1)).message::<CreateResponseProto>();
    let add = AddBlockRequestProto {
        src: "/f".into(),
        client_name: "holder".into(),
        ..AddBlockRequestProto::default()
    };
    let (class, message) = client.call("addBlock", &add).exception();
    assert_eq!(class, "UnsupportedOperationException");
    assert!(message.contains("webhdfs://demo/f"), "{message}");
}

#[test]
fn long_listings_are_returned_in_pages() {
    let server = start();
    for n in 0..2500 {
        put_file(&server, &format!("/many/{n:05}"), b"");
    }
    let mut client = Client::new(&server, "hdfs");
    let (mut names, mut start_after, mut pages) = (Vec::new(), Vec::new(), 0);
    loop {
        let request =
            GetListingRequestProto { src: "/many".into(), start_after, need_location: true };
        let page: GetListingResponseProto = client.call("getListing", &request).message();
        let page = page.dir_list.unwrap();
        pages += 1;
        names.extend(page.partial_listing.into_iter().map(|entry| entry.path));
        if page.remaining_entries == 0 {
            break;
        }
        start_after = names.last().unwrap().clone();
    }
    assert_eq!((names.len(), pages), (2500, 3));
    assert!(names.is_sorted());
    let request =
        GetListingRequestProto { src: "/none".into(), start_after: vec![], need_location: false };
    let none: GetListingResponseProto = client.call("getListing", &request).message();
    assert_eq!(none.dir_list, None);
}

#[test]
fn create_accepts_only_the_storage_policy_hot() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    let with =
        |name: &str| CreateRequestProto { storage_policy: Some(name.into()), ..create("/f", 1) };
    let (class, message) = client.call("create", &with("PROVIDED")).exception();
    assert_eq!(class, "UnsupportedOperationException");
    assert!(message.contains("PROVIDED"), "{message}");
    assert_eq!(file_info(&mut client, "/f"), None);
    client.call("create", &with("HOT")).message::<CreateResponseProto>();
}

#[test]
fn storage_policies_are_stored_and_inherited_from_format_4_on() {
    let server = start();
    put_file(&server, "/d/f", b"");
    let expect = |id: u32| {
        let mut client = Client::new(&server, "hdfs");
        assert_eq!(file_info(&mut client, "/d/f").unwrap().storage_policy(), id);
        for need_location in [false, true] {
            let request =
                GetListingRequestProto { src: "/d".into(), start_after: Vec::new(), need_location };
            let page: GetListingResponseProto = client.call("getListing", &request).message();
            assert_eq!(page.dir_list.unwrap().partial_listing[0].storage_policy(), id);
        }
    };
    let mut client = Client::new(&server, "hdfs");
    let set = SetStoragePolicyRequestProto { src: "/d".into(), policy_name: "HOT".into() };
    let unset = UnsetStoragePolicyRequestProto { src: "/d".into() };
    client.call("setStoragePolicy", &set).message::<()>();
    expect(7);
    server.backend.apply(Op::RaiseFormat(Format::V4)).unwrap();
    expect(0);
    client.call("setStoragePolicy", &set).message::<()>();
    client.call("satisfyStoragePolicy", &unset).message::<()>();
    expect(7);
    client.call("unsetStoragePolicy", &unset).message::<()>();
    expect(0);
}

#[test]
fn replication_is_the_only_erasure_coding_policy_of_older_formats() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    let file =
        |name: &str| CreateRequestProto { ec_policy_name: Some(name.into()), ..create("/f", 1) };
    let unsupported = "UnsupportedOperationException";
    assert_eq!(client.call("create", &file("XOR-2-1-1024k")).exception().0, unsupported);
    client.call("create", &file("replication")).message::<CreateResponseProto>();
    let mut set = |name: Option<&str>| {
        let ec_policy_name = name.map(Into::into);
        let request = SetErasureCodingPolicyRequestProto { src: "/".into(), ec_policy_name };
        client.call("setErasureCodingPolicy", &request)
    };
    set(Some("REPLICATION")).message::<()>();
    for name in [Some("XOR-2-1-1024k"), None] {
        assert_eq!(set(name).exception().0, unsupported);
    }
}

#[test]
fn the_policy_replication_needs_a_writable_directory() {
    let server = start();
    put_file(&server, "/d/f", b"");
    for (method, policy, for_file) in [
        ("setErasureCodingPolicy", Some("replication"), "Attempt to set"),
        ("unsetErasureCodingPolicy", None, "Cannot unset"),
    ] {
        let call = |user, src: &str| {
            let (src, ec_policy_name) = (src.into(), policy.map(Into::into));
            let request = SetErasureCodingPolicyRequestProto { src, ec_policy_name };
            Client::new(&server, user).call(method, &request)
        };
        call("hdfs", "/d").message::<()>();
        assert_eq!(call("mallory", "/d").exception().0, "AccessControlException");
        assert_eq!(call("hdfs", "/none").exception().0, "FileNotFoundException");
        let (class, message) = call("hdfs", "/d/f").exception();
        assert_eq!(class, "IOException");
        assert!(message.starts_with(for_file) && message.ends_with("a file /d/f"), "{message}");
    }
}

#[test]
fn open_files_are_listed_in_pages_for_superusers() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    put_file(&server, "/d/closed", b"");
    for n in 0..1001 {
        client.call("create", &create(&format!("/d/{n}"), 1)).message::<CreateResponseProto>();
    }
    for src in ["/deleted/f", "/dd"] {
        client.call("create", &create(src, 1)).message::<CreateResponseProto>();
    }
    let delete = DeleteRequestProto { src: "/deleted".into(), recursive: true };
    assert!(client.call("delete", &delete).message::<DeleteResponseProto>().result);
    let request = |id: i64, top: &str| ListOpenFilesRequestProto {
        id,
        types: vec![OpenFilesTypeProto::AllOpenFiles.into()],
        path: Some(top.into()),
    };
    let first: ListOpenFilesResponseProto =
        client.call("listOpenFiles", &request(0, "/")).message();
    assert_eq!((first.entries.len(), first.has_more), (1000, true));
    assert_eq!(first.entries[0].client_name, "holder");
    for (top, expected) in [("/", "/d/1000 /dd"), ("/d", "/d/1000")] {
        let next = request(first.entries[999].id, top);
        let next: ListOpenFilesResponseProto = client.call("listOpenFiles", &next).message();
        let paths: Vec<_> = next.entries.iter().map(|entry| entry.path.as_str()).collect();
        assert_eq!(paths.join(" "), expected);
        assert!(!next.has_more);
    }
    let denied = Client::new(&server, "joe").call("listOpenFiles", &request(0, "/"));
    assert_eq!(denied.exception().0, "AccessControlException");
}

#[test]
fn a_retried_call_is_applied_once() {
    let server = start();
    put_file(&server, "/a", b"");
    let mut client = Client::new(&server, "hdfs");
    let rename = RenameRequestProto { src: "/a".into(), dst: "/b".into() };
    client.last_call = 41;
    assert!(client.call("rename", &rename).message::<RenameResponseProto>().result);
    // The retry uses another connection, as after a failover.
    let mut retry = Client::new(&server, "hdfs");
    (retry.id, retry.last_call) = (client.id, 41);
    assert!(retry.call("rename", &rename).message::<RenameResponseProto>().result);
    // A new call finds nothing to rename.
    assert!(!retry.call("rename", &rename).message::<RenameResponseProto>().result);

    let delete = DeleteRequestProto { src: "/b".into(), recursive: false };
    client.last_call = 99;
    assert!(client.call("delete", &delete).message::<DeleteResponseProto>().result);
    retry.last_call = 99;
    assert!(retry.call("delete", &delete).message::<DeleteResponseProto>().result);
    let first: CreateResponseProto = client.call("create", &create("/c", 1)).message();
    retry.last_call = client.last_call - 1;
    let second: CreateResponseProto = retry.call("create", &create("/c", 1)).message();
    assert_eq!(first, second);
}

#[test]
fn special_values_of_quotas_and_times_are_those_of_hdfs() {
    let server = start();
    put_file(&server, "/d/f", b"12345");
    let mut client = Client::new(&server, "hdfs");
    let summary = |client: &mut Client| {
        let request = GetContentSummaryRequestProto { path: "/d".into() };
        client
            .call("getContentSummary", &request)
            .message::<GetContentSummaryResponseProto>()
            .summary
    };
    let before = summary(&mut client);
    assert_eq!((before.quota, before.space_quota), (u64::MAX, u64::MAX));
    assert_eq!((before.file_count, before.directory_count, before.length), (1, 1, 5));
    assert_eq!(before.space_consumed, 15);
    let set = SetQuotaRequestProto {
        path: "/d".into(),
        namespace_quota: 7,
        storagespace_quota: i64::MAX as u64,
        storage_type: None,
    };
    client.call("setQuota", &set).message::<()>();
    assert_eq!((summary(&mut client).quota, summary(&mut client).space_quota), (7, u64::MAX));
    let clear = SetQuotaRequestProto { namespace_quota: u64::MAX, ..set.clone() };
    client.call("setQuota", &clear).message::<()>();
    assert_eq!(summary(&mut client).quota, u64::MAX);
    let invalid = SetQuotaRequestProto { namespace_quota: -7_i64 as u64, ..set };
    assert_eq!(client.call("setQuota", &invalid).exception().0, "IllegalArgumentException");

    let times = SetTimesRequestProto { src: "/d/f".into(), mtime: 5, atime: u64::MAX };
    let atime = file_info(&mut client, "/d/f").unwrap().access_time;
    client.call("setTimes", &times).message::<()>();
    let now = file_info(&mut client, "/d/f").unwrap();
    assert_eq!((now.modification_time, now.access_time), (5, atime));
}

#[test]
fn xattrs_are_returned_with_namespace_and_value() {
    let server = start();
    put_file(&server, "/f", b"");
    let mut client = Client::new(&server, "hdfs");
    let xattr = XAttrProto { namespace: 0, name: "colour".into(), value: Some(b"red".to_vec()) };
    let set = SetXAttrRequestProto { src: "/f".into(), x_attr: Some(xattr.clone()), flag: Some(1) };
    client.call("setXAttr", &set).message::<()>();
    let get = GetXAttrsRequestProto { src: "/f".into(), x_attrs: Vec::new() };
    let found: GetXAttrsResponseProto = client.call("getXAttrs", &get).message();
    assert_eq!(found.x_attrs, [xattr]);
    assert_eq!(client.call("listXAttrs", &get).message::<GetXAttrsResponseProto>(), found);
    let (class, _) = client.call("setXAttr", &set).exception();
    assert_eq!(class, "IOException");
}

#[test]
fn unsupported_methods_return_unsupported_operation() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    for method in ["createSymlink", "getEditsFromTxid", "addCachePool"] {
        let (class, _) = client.call(method, &()).exception();
        assert_eq!(class, "UnsupportedOperationException", "{method}");
    }
    let defaults: GetServerDefaultsResponseProto = client.call("getServerDefaults", &()).message();
    assert_eq!(defaults.server_defaults.block_size, 128 << 20);
    assert_eq!(defaults.server_defaults.policy_id, Some(7));
}

#[test]
fn an_undecodable_request_gets_an_error_and_the_connection_stays_open() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    let mut out = bytes::BytesMut::new();
    let header = wire::call_header(&client.id, 3, 0);
    wire::put_call(&mut out, &header, CLIENT, "getFileInfo", b"\xff\xff\xff");
    client.send(&out);
    let (class, message) = client.receive().unwrap().exception();
    assert_eq!(class, "RpcServerException");
    assert!(message.starts_with("IPC server unable to read call parameters"), "{message}");
    assert!(file_info(&mut client, "/").is_some());
}

#[test]
fn only_a_client_with_open_files_writes_to_renew_its_lease() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    client.call("create", &create("/f", 1)).message::<CreateResponseProto>();
    let mut renew = |name: &str| {
        client.call(
            "renewLease",
            &RenewLeaseRequestProto { client_name: name.into(), namespaces: Vec::new() },
        )
    };
    for (name, entries) in [("idle", 0), ("holder", 1)] {
        let before = server.backend.state_id();
        renew(name).message::<()>();
        assert_eq!(server.backend.state_id() - before, entries, "{name}");
    }
    server.backend.set_state(Role::Standby);
    assert_eq!(renew("idle").exception().0, "StandbyException");
}

#[test]
fn queries_about_policies_and_zones_need_the_permission_to_read() {
    let server = start();
    let (mut owner, mut other) = (Client::new(&server, "hdfs"), Client::new(&server, "ann"));
    owner.call("create", &create("/f", 1)).message::<CreateResponseProto>();
    // All these requests have the path as their first field.
    let request = GetFileInfoRequestProto { src: "/f".into() };
    for method in [
        "getStoragePolicy",
        "getErasureCodingPolicy",
        "getEZForPath",
        "getEnclosingRoot",
        "listXAttrs",
    ] {
        owner.call(method, &request).message::<()>();
        assert_eq!(
            other.call(method, &request).exception().0,
            "AccessControlException",
            "{method}"
        );
    }
}

#[test]
fn summaries_show_quotas_by_storage_type_and_that_files_are_replicated() {
    let server = start();
    server.backend.apply(Op::RaiseFormat(Format::V4)).unwrap();
    put_file(&server, "/d/f", b"12345");
    let mut client = Client::new(&server, "hdfs");
    let hot = SetStoragePolicyRequestProto { src: "/d".into(), policy_name: "HOT".into() };
    client.call("setStoragePolicy", &hot).message::<()>();
    let disk = Some(StorageTypeProto::Disk.into());
    let set = SetQuotaRequestProto {
        path: "/d".into(),
        namespace_quota: i64::MAX as u64,
        storagespace_quota: 99,
        storage_type: disk,
    };
    client.call("setQuota", &set).message::<()>();
    let mut summary = |path: &str| {
        let response =
            client.call("getContentSummary", &GetContentSummaryRequestProto { path: path.into() });
        response.message::<GetContentSummaryResponseProto>().summary
    };
    let types = summary("/d").type_quota_infos.unwrap().type_quota_info;
    assert_eq!(types.len(), 5);
    for info in types {
        assert_eq!(
            (info.quota, info.consumed),
            if info.r#type == disk { (99, 15) } else { (u64::MAX, 0) }
        );
    }
    assert_eq!(summary("/d/f").erasure_coding_policy(), "Replicated");
}

#[test]
fn a_superuser_gets_the_answers_of_hdfs_for_a_path_below_a_file() {
    let server = start();
    put_file(&server, "/f", b"");
    let (mut client, path) = (Client::new(&server, "hdfs"), "/f/x".to_owned());
    for method in ["isFileClosed", "getPreferredBlockSize"] {
        assert_eq!(client.call(method, &path).exception().0, "AccessControlException");
    }
    assert_eq!(client.call("getLinkTarget", &path).exception().0, "FileNotFoundException");
    let list: ListCorruptFileBlocksResponseProto =
        client.call("listCorruptFileBlocks", &path).message();
    assert_eq!((list.corrupt.files.len(), list.corrupt.cookie.as_str()), (0, "0"));
}

#[test]
fn a_negative_offset_is_an_illegal_argument() {
    let server = start();
    let request = GetBlockLocationsRequestProto { src: "/f".into(), offset: u64::MAX, length: 1 };
    let response = Client::new(&server, "hdfs").call("getBlockLocations", &request);
    assert_eq!(response.exception().0, "IllegalArgumentException");
}
