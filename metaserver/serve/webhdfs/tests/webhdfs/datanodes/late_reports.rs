//! A file that another server has closed, while this one still lacks the block's report.

use std::time::Duration;

use metafs_datanodes::{Manager, Progress};
use metafs_frontend::LATE_REPORT_TIMEOUT;
use metafs_namespace::View;
use metafs_namespace::blocks::BlockChanges;

use super::*;

/// The queries that read a file, and the part of each answer that names its DataNode.
const READS: [(&str, &str); 4] = [
    ("op=OPEN&noredirect=true", "http://a:9864/"),
    ("op=GETFILECHECKSUM&noredirect=true", "http://a:9864/"),
    ("op=GET_BLOCK_LOCATIONS", "10.0.0.1"),
    ("op=GETFILEBLOCKLOCATIONS", "10.0.0.1"),
];

fn with_unreported_file() -> Server {
    let server = start_with_datanodes(&["a"]);
    write(&server, "/f", &[&[]]);
    server
}

fn report(server: &Server) {
    let state = ReplicaState::Finalized;
    let replica =
        Replica { block: (1 << 30) + 1, generation_stamp: 1001, length: BLOCK_SIZE, state };
    let events = [(replica, ReplicaEvent::Received)];
    server.backend.datanodes().incremental_report("a", "a", StorageKind::Disk, &events).unwrap();
}

#[test]
fn a_reader_learns_of_no_location_only_after_a_wait() {
    std::thread::scope(|scope| {
        for (query, _) in READS {
            scope.spawn(move || {
                let (server, started) = (with_unreported_file(), Instant::now());
                server.get(&format!("/f?{query}"));
                assert!(started.elapsed() >= LATE_REPORT_TIMEOUT, "{query}");
            });
        }
    });
}

#[test]
fn a_relay_gives_up_only_after_a_wait() {
    let limits = metafs_webhdfs::Limits { relay_contents: true, ..common::limits() };
    let server = with_datanodes(common::start_with(settings(), limits), &["a"]);
    write(&server, "/f", &[&[]]);
    for op in ["OPEN", "GETFILECHECKSUM"] {
        let started = Instant::now();
        server.get(&format!("/f?op={op}&redirected=relay&data=true")).expect(403);
        assert!(started.elapsed() >= LATE_REPORT_TIMEOUT, "{op}");
    }
}

#[test]
fn a_reader_gets_the_location_of_a_report_that_arrives_while_it_waits() {
    for (query, location) in READS {
        let server = with_unreported_file();
        let (queries, started) = (server.backend.queries(), Instant::now());
        std::thread::scope(|scope| {
            let reader = scope.spawn(|| server.get(&format!("/f?{query}")));
            while server.backend.queries() == queries && !reader.is_finished() {
                std::thread::yield_now();
            }
            report(&server);
            let was_in_time = started.elapsed() < LATE_REPORT_TIMEOUT;
            let response = reader.join().unwrap();
            let text = response.text();
            assert!(text.contains(location) || !was_in_time, "{query}: {text}");
        });
    }
}

#[test]
fn fsck_at_a_new_leader_deletes_a_file_only_after_a_wait() {
    // Shortly after its first DataNode has registered, a server deletes nothing.
    let long_ago = Instant::now().checked_sub(Duration::from_hours(1)).unwrap();
    let server = start();
    server.backend.datanodes().register(registration("a", 1), long_ago).unwrap();
    let server = with_datanodes(server, &["a"]);
    write(&server, "/f", &[&[]]);
    let takeover = Instant::now();
    let mut manager = Manager::new(server.backend.shared_datanodes(), 1, takeover);
    let rows = server.backend.copy_of_rows();
    let progress = Progress { applied: 1, backed_up: None };
    manager.step(&View::new(&rows).unwrap(), BlockChanges::default(), progress, takeover).unwrap();

    fsck(&server, "delete=1", &["/f: deleted"], "is CORRUPT");
    assert!(takeover.elapsed() >= LATE_REPORT_TIMEOUT);
}
