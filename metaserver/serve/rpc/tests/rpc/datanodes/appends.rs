//! Appends that must leave the last block as it is.

use std::time::{Duration, Instant};

use metafs_frontend::Backend as _;
use metafs_namespace::Format;
use metafs_namespace::settings::DatanodeSettings;

use super::*;
use crate::common::Response;

const NEW_BLOCK: Option<u32> = Some(32);

fn append(server: &Server, user: &str, flag: Option<u32>) -> Response {
    let request = AppendRequestProto { src: "/f".into(), client_name: Writer::HOLDER.into(), flag };
    Client::new(server, user).call("append", &request)
}

/// Starts a server whose first DataNode registered so long ago that it awaits no reports.
fn settled_server() -> Server {
    let (server, other) = (start(), start());
    Datanode::start(&other, "early");
    let early = other.backend.datanodes().datanodes(Instant::now()).remove(0).registration;
    let then = Instant::now().checked_sub(Duration::from_secs(31)).unwrap();
    server.backend.datanodes().register(early, then).unwrap();
    server
}

#[test]
fn a_file_whose_last_block_is_only_on_a_dead_datanode_stays_closed() {
    for (length, flag) in [(5, None), (5, NEW_BLOCK), (BLOCK_SIZE, None)] {
        let server = settled_server();
        let mut datanode = Datanode::start(&server, "a");
        write_file(&server, &mut datanode, "/f", length);
        server.backend.datanodes().mark_failed("uuid-a");
        let (class, message) = append(&server, "hdfs", flag).exception();
        assert_eq!(class, "IOException");
        assert!(message.ends_with("src=/f is not sufficiently replicated yet."), "{message}");
        assert_eq!(append(&server, "joe", flag).exception().0, "AccessControlException");
        datanode.register();
        append(&server, "hdfs", flag).message::<AppendResponseProto>();
    }
}

#[test]
fn an_append_is_retried_while_a_report_is_due() {
    let server = settled_server();
    let mut datanode = Datanode::start(&server, "a");
    let block = write_file(&server, &mut datanode, "/f", 5);
    datanode.report(&block, BlockStatus::Deleted);
    Datanode::registered(Client::new(&server, "hdfs"), "late");
    assert_eq!(append(&server, "hdfs", None).exception().0, "RetriableException");
}

#[test]
fn an_append_is_retried_until_an_unregistered_datanode_would_count_as_dead() {
    let server = settled_server();
    let mut datanode = Datanode::start(&server, "a");
    let block = write_file(&server, &mut datanode, "/f", 5);
    datanode.report(&block, BlockStatus::Deleted);
    assert_eq!(append(&server, "hdfs", None).exception().0, "RetriableException");
    let settings = DatanodeSettings { dead_after_seconds: 30, ..DatanodeSettings::default() };
    server.backend.datanodes().configure(settings);
    assert_eq!(append(&server, "hdfs", None).exception().0, "IOException");
    Datanode::start(&server, "late").has_received(&block);
    append(&server, "hdfs", None).message::<AppendResponseProto>();
}

#[test]
fn an_append_with_a_new_block_leaves_the_last_one_complete_from_format_5_on() {
    for format in [Format::V4, Format::V5] {
        let server = start();
        server.backend.apply(Op::RaiseFormat(format)).unwrap();
        let mut datanode = Datanode::start(&server, "a");
        let first = write_file(&server, &mut datanode, "/f", 5);
        let opened: AppendResponseProto = append(&server, "hdfs", NEW_BLOCK).message();
        assert_eq!(opened.block.unwrap().b, first);
        let mut client = Client::new(&server, "hdfs");
        assert_eq!(locations(&mut client, "/f", 0, 5).is_last_block_complete, format == Format::V5);
        let mut writer = Writer { client, path: "/f".into(), inode: opened.stat.unwrap().file_id };
        let second = written(&writer.add_block(Some(&first)), 7);
        datanode.has_received(&second);
        assert!(writer.complete(Some(&second)));
        assert_eq!(locations(&mut writer.client, "/f", 0, 12).file_length, 12);
    }
}
