//! The calls about directory snapshots, and inline files in them.

use metafs_frontend::Role;
use metafs_namespace::command::{CreateOptions, IfExists, RenameMode};
use metafs_namespace::snapshots::SnapshotOp;
use metafs_namespace::{Format, Mutation, Op};
use metafs_rpc::Limits;
use metafs_rpc::proto::hdfs::{
    CreateSnapshotRequestProto, CreateSnapshotResponseProto, DeleteSnapshotRequestProto,
    GetBatchedListingRequestProto, GetBatchedListingResponseProto, GetBlockLocationsRequestProto,
    GetBlockLocationsResponseProto, GetContentSummaryResponseProto, GetFileInfoResponseProto,
    GetListingRequestProto, GetListingResponseProto, GetSnapshotDiffReportListingRequestProto,
    GetSnapshotDiffReportListingResponseProto, GetSnapshotDiffReportRequestProto,
    GetSnapshotDiffReportResponseProto, GetSnapshotListingResponseProto,
    GetSnapshottableDirListingResponseProto, LocatedBlockProto, RenameSnapshotRequestProto,
    SnapshotDiffReportCursorProto, SnapshotDiffReportEntryProto, Status,
};

use super::common::{Client, Response, Server, limits, start, start_with};
use super::inline::{Reader, mutate};

// A `String` is encoded as a request with that text as its first field.

/// Starts a server with the snapshottable directory `/d`, which joe owns.
fn start_with_root(limits: Limits) -> Server {
    let server = start_with(limits);
    server.backend.apply(Op::SetSettings(Box::default())).unwrap();
    server.backend.apply(Op::RaiseFormat(Format::NEWEST)).unwrap();
    mkdirs(&server, "/d", 0o755);
    mutate(
        &server,
        Mutation::SetOwner { path: "/d".into(), owner: Some("joe".into()), group: None },
    );
    Client::new(&server, "hdfs").call("allowSnapshot", &"/d".to_owned()).message::<()>();
    server
}

fn mkdirs(server: &Server, path: &str, permission: u16) {
    let path = path.into();
    mutate(server, Mutation::Mkdirs { path, permission, unmasked: None, create_parent: true });
}

fn put(server: &Server, path: &str, content: &'static str) {
    let options = CreateOptions {
        permission: 0o644,
        unmasked: None,
        if_exists: IfExists::Overwrite,
        create_parent: true,
        replication: 1,
        block_size: 1024,
    };
    mutate(server, Mutation::PutFile { path: path.into(), options, content: content.into() });
}

fn remove(server: &Server, path: &str) {
    mutate(server, Mutation::Delete { path: path.into(), recursive: true });
}

/// Takes a snapshot of `root`, and allows that first.
pub fn take(server: &Server, root: &str, name: &str) {
    mutate(server, Mutation::Snapshot(SnapshotOp::Allow { path: root.into() }));
    let create = SnapshotOp::Create { path: root.into(), name: name.into(), schedule: None };
    mutate(server, Mutation::Snapshot(create));
}

fn create(client: &mut Client, name: Option<&str>) -> Response {
    let (snapshot_root, snapshot_name) = ("/d".into(), name.map(Into::into));
    client.call("createSnapshot", &CreateSnapshotRequestProto { snapshot_root, snapshot_name })
}

fn names(client: &mut Client) -> Vec<String> {
    let response: GetSnapshotListingResponseProto =
        client.call("getSnapshotListing", &"/d".to_owned()).message();
    let all = response.snapshot_list.unwrap().snapshot_listing;
    assert!(all.iter().all(|one| one.parent_fullpath == b"/d" && !one.is_deleted));
    all.into_iter().map(|one| String::from_utf8(one.dir_status.path).unwrap()).collect()
}

fn diff(client: &mut Client, path: &str, from: &str, to: &str) -> Response {
    let request = GetSnapshotDiffReportRequestProto {
        snapshot_root: path.into(),
        from_snapshot: from.into(),
        to_snapshot: to.into(),
    };
    client.call("getSnapshotDiffReport", &request)
}

fn lines(response: Response) -> Vec<String> {
    let line = |entry: SnapshotDiffReportEntryProto| {
        let [path, target] =
            [&entry.fullpath[..], entry.target_path()].map(String::from_utf8_lossy);
        format!("{} {path} {target}", entry.modification_label).trim_end().to_owned()
    };
    let report = response.message::<GetSnapshotDiffReportResponseProto>().diff_report;
    report.diff_report_entries.into_iter().map(line).collect()
}

fn diff_page(client: &mut Client, start_path: Vec<u8>) -> Response {
    let request = GetSnapshotDiffReportListingRequestProto {
        snapshot_root: "/d".into(),
        from_snapshot: "a".into(),
        to_snapshot: "b".into(),
        cursor: Some(SnapshotDiffReportCursorProto { start_path, index: -1 }),
    };
    client.call("getSnapshotDiffReportListing", &request)
}

fn first_block(server: &Server, path: &str) -> LocatedBlockProto {
    let request = GetBlockLocationsRequestProto { src: path.into(), offset: 0, length: 1 };
    let response = Client::new(server, "joe").call("getBlockLocations", &request);
    response.message::<GetBlockLocationsResponseProto>().locations.unwrap().blocks.remove(0)
}

#[test]
fn below_format_5_no_snapshot_can_be_allowed_or_created() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    for method in ["allowSnapshot", "createSnapshot"] {
        let (class, _) = client.call(method, &"/".to_owned()).exception();
        assert_eq!(class, "UnsupportedOperationException", "{method}");
    }
    assert!(client.call("getSnapshottableDirListing", &()).body.unwrap().is_empty());
}

#[test]
fn repeated_calls_create_rename_and_delete_a_snapshot_once() {
    let server = start_with_root(limits());
    let mut client = Client::new(&server, "joe");
    let path = create(&mut client, None).message::<CreateSnapshotResponseProto>().snapshot_path;
    let name = path.strip_prefix("/d/.snapshot/").unwrap();
    assert_eq!(name.replace(char::is_numeric, "0"), "s00000000-000000.000");
    server.backend.advance_time(std::time::Duration::from_secs(1));
    client.last_call -= 1;
    assert_eq!(create(&mut client, None).message::<String>(), path);
    assert_eq!(names(&mut client), [name]);
    assert_eq!(create(&mut client, Some(name)).exception().0, "SnapshotException");

    let rename = RenameSnapshotRequestProto {
        snapshot_root: "/d".into(),
        snapshot_old_name: name.into(),
        snapshot_new_name: "new".into(),
    };
    client.call("renameSnapshot", &rename).message::<()>();
    client.last_call -= 1;
    client.call("renameSnapshot", &rename).message::<()>();
    assert_eq!(names(&mut client), ["new"]);

    let disallow = || Client::new(&server, "hdfs").call("disallowSnapshot", &"/d".to_owned());
    assert_eq!(disallow().exception().0, "SnapshotException");
    let delete =
        DeleteSnapshotRequestProto { snapshot_root: "/d".into(), snapshot_name: "new".into() };
    client.call("deleteSnapshot", &delete).message::<()>();
    client.last_call -= 1;
    client.call("deleteSnapshot", &delete).message::<()>();
    assert_eq!(client.call("deleteSnapshot", &delete).exception().0, "SnapshotException");
    disallow().message::<()>();
    assert_eq!(create(&mut client, None).exception().0, "SnapshotException");
}

#[test]
fn only_the_owner_and_superusers_change_snapshots_and_find_their_directory() {
    let server = start_with_root(limits());
    take(&server, "/d", "a");
    let (mut joe, mut ann) = (Client::new(&server, "joe"), Client::new(&server, "ann"));
    assert_eq!(create(&mut ann, None).exception().0, "AccessControlException");
    for method in ["allowSnapshot", "disallowSnapshot"] {
        assert_eq!(joe.call(method, &"/d".to_owned()).exception().0, "AccessControlException");
    }
    let none: GetSnapshottableDirListingResponseProto =
        ann.call("getSnapshottableDirListing", &()).message();
    assert_eq!(none.snapshottable_dir_list, Some(Default::default()));
    assert_eq!(joe.call("deleteSnapshot", &"/d".to_owned()).exception().0, "IOException");
    let response: GetSnapshottableDirListingResponseProto =
        joe.call("getSnapshottableDirListing", &()).message();
    let [root] = &response.snapshottable_dir_list.unwrap().snapshottable_dir_listing[..] else {
        panic!("not one directory")
    };
    assert_eq!((&root.parent_fullpath[..], &root.dir_status.path[..]), (&b"/"[..], &b"d"[..]));
    assert_eq!((root.snapshot_number, root.snapshot_quota), (1, 65_536));
}

#[test]
fn a_list_of_many_snapshots_is_complete_and_sorted() {
    let server = start_with_root(limits());
    let expected = Vec::from_iter((0..501).map(|number| format!("s{number:03}")));
    expected.iter().rev().for_each(|name| take(&server, "/d", name));
    assert_eq!(names(&mut Client::new(&server, "ann")), expected);
}

#[test]
fn statuses_flag_the_directory_and_summaries_count_what_snapshots_keep() {
    let server = start_with_root(limits());
    put(&server, "/d/sub/f", "12345");
    take(&server, "/d", "a");
    remove(&server, "/d/sub");
    let mut client = Client::new(&server, "joe");
    let info: GetFileInfoResponseProto = client.call("getFileInfo", &"/d".to_owned()).message();
    assert_eq!(info.fs.unwrap().flags, Some(8));
    for need_location in [false, true] {
        let request =
            GetListingRequestProto { src: "/".into(), start_after: vec![], need_location };
        let listing: GetListingResponseProto = client.call("getListing", &request).message();
        assert_eq!(listing.dir_list.unwrap().partial_listing[0].flags, Some(8));
    }
    let response = client.call("getContentSummary", &"/d".to_owned());
    let all = response.message::<GetContentSummaryResponseProto>().summary;
    assert_eq!((all.file_count, all.directory_count, all.length), (1, 2, 5));
    assert_eq!((all.snapshot_file_count(), all.snapshot_directory_count()), (1, 1));
    assert_eq!((all.snapshot_length(), all.snapshot_space_consumed()), (5, 5));
}

#[test]
fn a_diff_has_both_directions_and_an_observer_answers_it() {
    let server = start_with_root(limits());
    ["/d/gone", "/d/moved", "/d/sub/short"].iter().for_each(|path| put(&server, path, "12345"));
    take(&server, "/d", "a");
    remove(&server, "/d/gone");
    put(&server, "/d/new", "");
    let (src, dst, mode) = ("/d/moved".into(), "/d/there".into(), RenameMode::NoReplace);
    mutate(&server, Mutation::Rename { src, dst, mode });
    mutate(&server, Mutation::Truncate { path: "/d/sub/short".into(), length: 2 });
    take(&server, "/d", "b");
    server.backend.set_state(Role::Observer);
    let mut client = Client::new(&server, "joe");
    assert_eq!(diff(&mut client, "/d", "a", "b").exception().0, "StandbyException");
    client.state_id = Some(0);
    let forward = ["M", "+ new", "- gone", "R moved there", "M sub/short"];
    assert_eq!(lines(diff(&mut client, "/d", "a", "b")), forward);
    assert_eq!(lines(diff(&mut client, "/d", "a", "")), forward);
    let back = ["M", "- new", "+ gone", "R there moved", "M sub/short"];
    assert_eq!(lines(diff(&mut client, "/d", "b", "a")), back);
    assert_eq!(lines(diff(&mut client, "/d/sub", "a", "b")), ["M short"]);
    assert!(lines(diff(&mut client, "/d", "b", "")).is_empty());
    assert_eq!(diff(&mut client, "/d", "a", "none").exception().0, "SnapshotException");
    assert_eq!(names(&mut client), ["a", "b"]);

    let page = diff_page(&mut client, Vec::new());
    let page = page.message::<GetSnapshotDiffReportListingResponseProto>().diff_report;
    assert!(page.is_from_earlier);
    assert_eq!(page.cursor, Some(SnapshotDiffReportCursorProto { start_path: vec![], index: -1 }));
    // Clients show an entry only if a modified reference has the id of its directory.
    let root = page.modified_entries.iter().find(|entry| entry.fullpath.is_empty()).unwrap();
    let mut entries = page.created_entries.iter().chain(&page.deleted_entries);
    assert!(root.is_reference && entries.all(|entry| entry.dir_id == root.dir_id));
    let deleted = page.deleted_entries.iter().map(|one| (one.is_reference, one.target_path()));
    assert_eq!(Vec::from_iter(deleted), [(false, &b""[..]), (true, b"there")]);
}

#[test]
fn the_pages_of_a_diff_have_each_entry_once() {
    let server = start_with_root(Limits { list_page: 10, ..limits() });
    take(&server, "/d", "a");
    let expected = Vec::from_iter((0..95).map(|number| format!("f{number:02}")));
    expected.iter().for_each(|name| put(&server, &format!("/d/{name}"), ""));
    take(&server, "/d", "b");
    let mut client = Client::new(&server, "joe");
    let (mut start, mut created, mut modified, mut pages) = (Vec::new(), Vec::new(), 0, 0);
    while pages == 0 || !start.is_empty() {
        let page = diff_page(&mut client, start);
        let page = page.message::<GetSnapshotDiffReportListingResponseProto>().diff_report;
        created.extend(page.created_entries.into_iter().map(|entry| entry.fullpath));
        (modified, pages) = (modified + page.modified_entries.len(), pages + 1);
        start = page.cursor.unwrap().start_path;
    }
    assert_eq!(created, Vec::from_iter(expected.into_iter().map(String::into_bytes)));
    assert!(modified == 1 && pages >= 5, "{modified} {pages}");
    for start in [&b"x"[..], b"\xff\xff", b"00"] {
        assert_eq!(diff_page(&mut client, start.into()).exception().0, "IllegalArgumentException");
    }
}

#[test]
fn a_diff_needs_the_permission_to_list_the_changed_directories_of_both_versions() {
    let server = start_with_root(limits());
    mkdirs(&server, "/d/x", 0o755);
    take(&server, "/d", "before");
    mkdirs(&server, "/d/x/private", 0o700);
    put(&server, "/d/x/private/f", "");
    take(&server, "/d", "a");
    let mut joe = Client::new(&server, "joe");
    assert_eq!(diff(&mut joe, "/d", "before", "").exception().0, "AccessControlException");
    remove(&server, "/d/x/private");
    // The subdirectory has had another path.
    let (src, dst, mode) = ("/d/x".into(), "/d/y".into(), RenameMode::NoReplace);
    mutate(&server, Mutation::Rename { src, dst, mode });
    take(&server, "/d", "b");
    for (path, from, to) in [("/d", "a", "b"), ("/d", "", "a"), ("/d/y", "a", "b")] {
        assert_eq!(diff(&mut joe, path, from, to).exception().0, "AccessControlException");
        assert!(!lines(diff(&mut Client::new(&server, "hdfs"), path, from, to)).is_empty());
    }
    assert_eq!(diff_page(&mut joe, Vec::new()).exception().0, "AccessControlException");
    assert_eq!(lines(diff(&mut joe, "/d", "before", "b")), ["M", "R x y"]);
}

#[test]
fn the_list_of_snapshottable_directories_is_collected_in_steps_and_sorted() {
    let server = start_with_root(limits());
    let names = Vec::from_iter((0..90).map(|number| format!("{number:0250}")));
    for path in names.iter().rev().map(|name| format!("/many/{name}")) {
        mkdirs(&server, &path, 0o755);
        mutate(&server, Mutation::Snapshot(SnapshotOp::Allow { path }));
    }
    let (mut client, queries) = (Client::new(&server, "hdfs"), server.backend.queries());
    let response: GetSnapshottableDirListingResponseProto =
        client.call("getSnapshottableDirListing", &()).message();
    let all = response.snapshottable_dir_list.unwrap().snapshottable_dir_listing;
    let listed = all.into_iter().skip(1).map(|one| one.dir_status.path);
    assert!(listed.eq(names.into_iter().map(String::into_bytes)));
    assert!(server.backend.queries() >= queries + 3);
}

#[test]
fn a_diff_that_is_too_large_for_one_response_fails_and_its_pages_work() {
    let server = start_with_root(limits());
    let deep = format!("/d{}", format!("/{}", "n".repeat(250)).repeat(30));
    mkdirs(&server, &deep, 0o755);
    take(&server, "/d", "a");
    (0..2400).for_each(|number| put(&server, &format!("{deep}/{number}"), ""));
    take(&server, "/d", "b");
    let mut client = Client::new(&server, "hdfs");
    // This diff takes seconds of CPU time in an unoptimised build.
    client.stream.set_read_timeout(Some(std::time::Duration::from_mins(5))).unwrap();
    let queries = server.backend.queries();
    let (class, message) = diff(&mut client, "/d", "a", "b").exception();
    assert!(class == "IOException" && message.contains("too large for one response"), "{message}");
    assert!(server.backend.queries() > queries + 10, "it runs in steps");
    assert!(diff_page(&mut client, Vec::new()).body.unwrap().len() < 4 << 20);
}

#[test]
fn each_version_of_an_inline_file_keeps_its_bytes_also_at_another_server() {
    let server = super::inline::start_with_key();
    put(&server, "/d/f", "first");
    take(&server, "/d", "a");
    mutate(&server, Mutation::Truncate { path: "/d/f".into(), length: 2 });
    take(&server, "/d", "b");
    put(&server, "/d/f", "present");
    let versions = [("/d/.snapshot/a/f", "first"), ("/d/.snapshot/b/f", "fi"), ("/d/f", "present")];
    let blocks = versions.map(|(path, content)| (first_block(&server, path), content));
    let other = server.restarted();
    for (block, content) in &blocks {
        for server in [&server, &other] {
            let read = Reader::new(server).read(block, 0, block.b.num_bytes());
            assert_eq!(read.unwrap(), content.as_bytes());
        }
    }
    mutate(&server, Mutation::Snapshot(SnapshotOp::Delete { path: "/d".into(), name: "a".into() }));
    assert_eq!(Reader::new(&server).read(&blocks[0].0, 0, 5).unwrap(), b"first");
    assert_eq!(Reader::new(&other).read(&blocks[0].0, 0, 5), Err(Status::Error));
}

#[test]
fn the_cursor_of_a_batched_listing_has_no_name_of_another_time() {
    let server = start_with_root(limits());
    mkdirs(&server, "/d/visible", 0o755);
    take(&server, "/d", "s");
    mutate(&server, Mutation::SetPermission { path: "/d".into(), permission: 0o711 });
    (0..3000).for_each(|number| mkdirs(&server, &format!("/d/secret{number}"), 0o755));
    let (mut client, mut next, mut names) =
        (Client::new(&server, "ann"), Some(Vec::new()), Vec::new());
    while let Some(start_after) = next {
        let paths = vec![String::from("/d/.snapshot/s"); 2];
        let request = GetBatchedListingRequestProto { paths, start_after, need_location: false };
        let page: GetBatchedListingResponseProto =
            client.call("getBatchedListing", &request).message();
        assert!(!String::from_utf8_lossy(&page.start_after).contains("secret"));
        names.extend(page.listings.into_iter().flat_map(|it| it.partial_listing).map(|it| it.path));
        next = page.has_more.then_some(page.start_after);
    }
    assert_eq!(names, [b"visible"; 2]);
}
