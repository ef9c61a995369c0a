//! The operations on directory snapshots, and inline files in them.

use metafs_namespace::{Format, Mutation, Op};
use serde_json::{Value, json};

use crate::common::{Server, limits, settings, start_with};

const SNAPSHOT: &str = "org.apache.hadoop.hdfs.protocol.SnapshotException";
pub const READ_ONLY: &str = "org.apache.hadoop.hdfs.protocol.SnapshotAccessControlException";

/// Makes joe's directory `/d` snapshottable.
pub fn with_root(server: Server) -> Server {
    server.backend.apply(Op::RaiseFormat(Format::NEWEST)).unwrap();
    server.put("/d?op=MKDIRS").expect(200);
    server.put("/d?op=ALLOWSNAPSHOT&user.name=hdfs").expect(200);
    server
}

fn start() -> Server {
    with_root(crate::common::start())
}

pub fn take(server: &Server, name: &str) {
    let created = server.put(&format!("/d?op=CREATESNAPSHOT&snapshotname={name}")).expect(200);
    assert_eq!(created.json(), json!({"Path": format!("/d/.snapshot/{name}")}));
}

#[test]
fn a_snapshot_is_created_listed_renamed_and_deleted() {
    let server = start();
    assert_eq!(server.get("/d?op=GETFILESTATUS").json()["FileStatus"]["snapshotEnabled"], true);
    assert_eq!(server.get("/d?op=GETSNAPSHOTLIST").json(), json!({"SnapshotList": []}));
    let created = server.put("/d?op=CREATESNAPSHOT").expect(200).json();
    let name = created["Path"].as_str().unwrap().strip_prefix("/d/.snapshot/s2").unwrap();
    let rename = format!("/d?op=RENAMESNAPSHOT&oldsnapshotname=s2{name}&snapshotname=a");
    server.put(&format!("{rename}&user.name=ann")).expect(403);
    server.put(&rename).expect(200);

    let listed = &server.get("/d?op=GETSNAPSHOTLIST").json()["SnapshotList"][0];
    assert_eq!([&listed["fullPath"], &listed["deletionStatus"]], ["/d/.snapshot/a", "ACTIVE"]);
    assert!(listed["dirStatus"]["pathSuffix"] == "a" && listed["snapshotID"].is_u64());
    let roots = server.get("/?op=GETSNAPSHOTTABLEDIRECTORYLIST").json();
    let root = &roots["SnapshottableDirectoryList"][0];
    assert_eq!([&root["parentFullPath"], &root["dirStatus"]["pathSuffix"]], ["/", "d"]);
    assert_eq!([&root["snapshotNumber"], &root["snapshotQuota"]], [1, 65_536]);
    let entries = server.get("/d/.snapshot?op=LISTSTATUS").json();
    assert_eq!(entries["FileStatuses"]["FileStatus"][0]["pathSuffix"], "a");

    let disallow = "/d?op=DISALLOWSNAPSHOT&user.name=hdfs";
    server.put(disallow).expect_error(403, SNAPSHOT, "");
    server.delete("/d?op=DELETESNAPSHOT").expect(400);
    server.delete("/d?op=DELETESNAPSHOT&snapshotname=a").expect(200);
    server.put(disallow).expect(200);
    server.get("/d?op=GETSNAPSHOTLIST").expect_error(403, SNAPSHOT, "");
}

#[test]
fn both_forms_of_a_diff_have_hadoops_documents() {
    let server = start();
    server.create_file("/d/gone", "12345");
    server.create_file("/d/moved", "");
    take(&server, "a");
    server.delete("/d/gone?op=DELETE").expect(200);
    let summary = &server.get("/d?op=GETCONTENTSUMMARY").json()["ContentSummary"];
    assert_eq!([&summary["snapshotFileCount"], &summary["snapshotLength"]], [1, 5]);
    server.put("/d/moved?op=RENAME&destination=/d/there").expect(200);
    server.create_file("/d/new", "");
    let entries = json!([
        {"sourcePath": "", "type": "MODIFY"},
        {"sourcePath": "new", "type": "CREATE"},
        {"sourcePath": "gone", "type": "DELETE"},
        {"sourcePath": "moved", "targetPath": "there", "type": "RENAME"},
    ]);
    assert_eq!(
        server.get("/d?op=GETSNAPSHOTDIFF&oldsnapshotname=a&snapshotname=").json(),
        json!({"SnapshotDiffReport":
            {"diffList": entries, "fromSnapshot": "a", "snapshotRoot": "/d", "toSnapshot": ""}})
    );
    take(&server, "b");
    let id = |path| {
        server.get(&format!("{path}?op=GETFILESTATUS")).json()["FileStatus"]["fileId"].clone()
    };
    let page = server.get("/d?op=GETSNAPSHOTDIFFLISTING&oldsnapshotname=b&snapshotname=a").json();
    let page = &page["SnapshotDiffReportListing"];
    assert!(page["isFromEarlier"] == false && page["lastIndex"] == -1 && page["lastPath"] == "");
    let renamed = json!({"dirId": id("/d"), "fileId": id("/d/there"), "isReference": true,
        "sourcePath": "moved", "targetPath": "there"});
    assert_eq!(page["deleteList"][1], renamed);
    assert_eq!(page["createList"][0]["sourcePath"], "new");
    assert_eq!(page["modifyList"][0]["dirId"], id("/d"));
}

#[test]
fn the_last_path_of_a_page_starts_the_next_one() {
    let server =
        with_root(start_with(settings(), metafs_webhdfs::Limits { list_page: 2, ..limits() }));
    take(&server, "a");
    (0..9).for_each(|number| server.create_file(&format!("/d/{number}"), ""));
    take(&server, "b");
    let (mut start, mut pages) = (String::new(), Vec::<Value>::new());
    while pages.is_empty() || !start.is_empty() {
        let query = format!("oldsnapshotname=a&snapshotname=b&snapshotdiffstartpath={start}");
        let page =
            server.get(&format!("/d?op=GETSNAPSHOTDIFFLISTING&{query}&snapshotdiffindex=-1"));
        let page = page.expect(200).json()["SnapshotDiffReportListing"].take();
        start = page["lastPath"].as_str().unwrap().to_owned();
        pages.push(page);
    }
    let created: usize =
        pages.iter().map(|page| page["createList"].as_array().unwrap().len()).sum();
    assert!(created == 9 && pages.len() > 2, "{pages:?}");
}

#[test]
fn a_reader_of_a_snapshot_never_gets_the_present_version_of_its_file() {
    let server = start();
    server.create_file("/d/f", "first");
    let checksum = server.download("/d/f?op=GETFILECHECKSUM").json();
    take(&server, "a");
    server.post("/d/f?op=TRUNCATE&newlength=1").expect(200);
    server.upload("POST", "/d/f?op=APPEND", b"urther").expect(200);
    let location = server.location("GET", "/d/.snapshot/a/f?op=OPEN");
    let seek = || server.get(&format!("{location}&offset=2"));
    assert_eq!(server.get(&location).expect(200).text(), "first");
    assert_eq!(seek().expect(200).text(), "rst");
    assert_eq!(server.download("/d/.snapshot/a/f?op=GETFILECHECKSUM").json(), checksum);
    server.delete("/d?op=DELETESNAPSHOT&snapshotname=a").expect(200);
    server.get(&location).expect(404);
    seek().expect(404);
    take(&server, "a");
    seek().expect(404);
}

#[test]
fn writes_below_a_snapshot_are_refused() {
    let server = start();
    server.create_file("/d/f", "first");
    take(&server, "a");
    for (method, op) in [("POST", "APPEND"), ("PUT", "CREATE&overwrite=true")] {
        let target = format!("/d/.snapshot/a/f?op={op}");
        server.upload(method, &target, b"more").expect_error(403, READ_ONLY, "");
    }
    for (method, op) in
        [("DELETE", "DELETE"), ("POST", "TRUNCATE&newlength=1"), ("PUT", "SETTIMES")]
    {
        server.call(method, &format!("/d/.snapshot/a/f?op={op}")).expect_error(403, READ_ONLY, "");
    }
}

#[test]
fn no_batch_of_a_snapshot_is_empty_although_the_directory_has_gained_many_entries() {
    let server = start();
    for name in ["a", "c"] {
        server.put(&format!("/d/{name}?op=MKDIRS")).expect(200);
    }
    take(&server, "s");
    for path in (0..3000).flat_map(|number| ["b", "d"].map(|name| format!("/d/{name}{number}"))) {
        let mkdirs =
            Mutation::Mkdirs { path, permission: 0o755, unmasked: None, create_parent: true };
        server.backend.apply(Op::Client(settings().caller("hdfs"), mkdirs)).unwrap();
    }
    for (after, name, remaining) in [("", "a", 1), ("&startAfter=a", "c", 0)] {
        let batch = server.get(&format!("/d/.snapshot/s?op=LISTSTATUS_BATCH{after}")).json();
        let page = &batch["DirectoryListing"];
        assert_eq!(page["partialListing"]["FileStatuses"]["FileStatus"][0]["pathSuffix"], name);
        assert_eq!(page["remainingEntries"], remaining);
    }
}
