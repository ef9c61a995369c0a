//! Writers and readers while replicas are lost, or are not reported yet.

use std::time::{Duration, Instant};

use metafs_datanodes::Manager;
use metafs_frontend::LATE_REPORT_TIMEOUT;
use metafs_namespace::blocks::{Block, Target};
use metafs_namespace::{Mutation, Reply};
use metafs_rpc::proto::hdfs::datanode::ErrorReportRequestProto;

use super::*;
use crate::common::CLIENT;

#[test]
fn a_block_that_was_reported_once_does_not_hold_up_its_writer() {
    let server = start();
    let mut datanode = Datanode::start(&server, "a");
    let mut writer = Writer::create(&server, "/f");
    let first = written(&writer.add_block(None), BLOCK_SIZE);
    datanode.has_received(&first);
    let second = written(&writer.add_block(Some(&first)), BLOCK_SIZE);
    datanode.full_report(&[]);
    let third = written(&writer.add_block(Some(&second)), 5);
    datanode.has_received(&third);
    assert!(!writer.complete(Some(&third)), "the second block was never reported");
    datanode.has_received(&second);
    datanode.full_report(&[&third]);
    assert!(writer.complete(Some(&third)));
    datanode.full_report(&[]);
    assert!(writer.complete(Some(&third)), "a repeated call succeeds");
}

#[test]
fn a_writer_continues_under_a_leader_that_lacks_the_reports() {
    let server = start();
    let mut datanode = Datanode::start(&server, "a");
    let mut writer = Writer::create(&server, "/f");
    let add_under_former_leader = |previous| {
        let (path, inode, holder) = ("/f".into(), writer.inode.unwrap(), Writer::HOLDER.into());
        let pipeline = vec![Target { datanode: "late".into(), storage: "DS-late".into() }];
        let add = Mutation::AddBlock { path, inode, holder, previous, pipeline };
        match server.backend.apply(Op::Client(Settings::default().caller("hdfs"), add)) {
            Ok(Reply::BlockAdded(added)) => Block { length: BLOCK_SIZE, ..added.block },
            other => panic!("{other:?}"),
        }
    };
    let second = add_under_former_leader(Some(add_under_former_leader(None)));
    let second = ExtendedBlockProto {
        pool_id: datanode.pool.clone(),
        block_id: second.id,
        generation_stamp: second.generation_stamp,
        num_bytes: Some(second.length),
    };
    datanode.registration.datanode_id.datanode_uuid = "late".into();
    datanode.registration.datanode_id.host_name = "late.example".into();
    datanode.register();

    let AddBlockRequestProto { src, client_name, previous: last, file_id, .. } =
        writer.add_block_request(Some(&second));
    let complete = CompleteRequestProto { src, client_name, last, file_id };
    assert_eq!(writer.client.call("complete", &complete).exception().0, "RetriableException");
    let third = written(&writer.add_block(Some(&second)), 5);
    assert!(!writer.complete(Some(&third)), "no full report is needed for this block");
    datanode.has_received(&third);
    assert!(writer.complete(Some(&third)));
}

#[test]
fn a_datanode_with_a_fatal_disk_error_is_dead_until_it_registers_again() {
    let server = start();
    let [mut failing, mut other] = ["a", "b"].map(|name| Datanode::start(&server, name));
    other.has_received(&write_file(&server, &mut failing, "/f", 5));
    let mut reader = Client::new(&server, "hdfs");
    let mut replicas = || locations(&mut reader, "/f", 0, 5).blocks[0].locs.len();
    for (error_code, expected) in [(1, 2), (3, 1)] {
        let registartion = failing.registration.clone();
        let request = ErrorReportRequestProto { registartion, error_code, msg: "/disk".into() };
        failing.client.call_protocol(DATANODE, "errorReport", &request).message::<()>();
        assert_eq!(replicas(), expected, "after the error {error_code}");
    }
    assert_eq!(failing.heartbeat().cmds[0].cmd_type(), CommandType::RegisterCommand);
    failing.register();
    assert_eq!(replicas(), 2);
}

#[test]
fn a_writer_that_has_lost_its_lease_is_told_so_although_no_block_is_reported() {
    let server = start();
    let _datanode = Datanode::start(&server, "a");
    let mut writer = Writer::create(&server, "/f");
    let first = written(&writer.add_block(None), BLOCK_SIZE);
    let last = written(&writer.add_block(Some(&first)), BLOCK_SIZE);
    let recover = metafs_rpc::proto::hdfs::RecoverLeaseRequestProto {
        src: "/f".into(),
        client_name: "other".into(),
    };
    writer.client.call("recoverLease", &recover).message::<()>();
    let add = writer.add_block_request(Some(&last));
    assert_eq!(writer.client.call("addBlock", &add).exception().0, "LeaseExpiredException");
    let complete = CompleteRequestProto {
        src: "/f".into(),
        client_name: Writer::HOLDER.into(),
        last: Some(last),
        file_id: writer.inode,
    };
    assert_eq!(writer.client.call("complete", &complete).exception().0, "LeaseExpiredException");
}

#[test]
fn a_started_server_awaits_no_report_of_a_lost_block_that_it_has_added() {
    let server = start();
    let mut datanode = Datanode::start(&server, "a");
    let block = write_file(&server, &mut datanode, "/f", 5);
    datanode.report(&block, BlockStatus::Deleted);
    assert!(locations(&mut Client::new(&server, "hdfs"), "/f", 0, 5).blocks[0].locs.is_empty());
}

#[test]
fn a_writer_may_close_its_file_with_the_block_that_it_has_abandoned() {
    let server = start();
    let _datanode = Datanode::start(&server, "a");
    let mut writer = Writer::create(&server, "/f");
    let block = written(&writer.add_block(None), 5);
    let (src, holder, file_id) = ("/f".into(), Writer::HOLDER.into(), writer.inode);
    let abandon = AbandonBlockRequestProto { b: block.clone(), src, holder, file_id };
    writer.client.call("abandonBlock", &abandon).message::<()>();
    assert!(writer.complete(Some(&block)));
    assert_eq!(locations(&mut writer.client, "/f", 0, 5).file_length, 0);
}

#[test]
fn a_standby_leaves_the_report_to_the_leader_while_a_datanode_leaves() {
    use metafs_frontend::Backend as _;
    use metafs_namespace::settings::{DatanodeSettings, HostSettings, Service};
    let server = start();
    let _datanode = Datanode::start(&server, "a");
    server.backend.set_state(Role::Standby);
    let all = GetDatanodeReportRequestProto { r#type: DatanodeReportTypeProto::All.into() };
    let report = || Client::new(&server, "hdfs").call("getDatanodeReport", &all);
    assert_eq!(report().message::<GetDatanodeReportResponseProto>().di.len(), 1);
    let leaving = HostSettings { service: Service::Decommission, ..Default::default() };
    let hosts = [("a.example".to_owned(), leaving)].into();
    server.backend.datanodes().configure(DatanodeSettings { hosts, ..Default::default() });
    assert_eq!(report().exception().0, "StandbyException");
}

#[test]
fn the_block_before_an_abandoned_one_needs_a_replica_before_the_file_is_closed() {
    let server = start();
    let mut datanode = Datanode::start(&server, "a");
    let mut writer = Writer::create(&server, "/f");
    let first = written(&writer.add_block(None), 5);
    let second = written(&writer.add_block(Some(&first)), 0);
    let (src, holder, file_id) = ("/f".into(), Writer::HOLDER.into(), writer.inode);
    let abandon = AbandonBlockRequestProto { b: second.clone(), src, holder, file_id };
    writer.client.call("abandonBlock", &abandon).message::<()>();
    assert!(!writer.complete(Some(&second)));
    datanode.report(&first, BlockStatus::Received);
    assert!(writer.complete(Some(&second)));
}

#[test]
fn only_a_new_leader_holds_a_reader_for_a_late_report() {
    let server = start();
    let mut datanode = Datanode::start(&server, "a");
    let block = write_file(&server, &mut datanode, "/f", 5);
    datanode.report(&block, BlockStatus::Deleted);

    let (mut reader, started) = (Client::new(&server, "hdfs"), Instant::now());
    let open = GetBlockLocationsRequestProto { src: "/f".into(), offset: 0, length: 5 };
    assert!(locations(&mut reader, "/f", 0, 5).blocks[0].locs.is_empty());
    assert!(started.elapsed() >= LATE_REPORT_TIMEOUT);

    let started = Instant::now();
    reader.send_call(CLIENT, "getBlockLocations", &open);
    datanode.has_received(&block);
    let was_in_time = started.elapsed() < LATE_REPORT_TIMEOUT;
    let response: GetBlockLocationsResponseProto = reader.receive().unwrap().message();
    assert!(response.locations.unwrap().blocks[0].locs.len() == 1 || !was_in_time);

    let datanodes = server.backend.shared_datanodes();
    let _manager = Manager::new(datanodes.clone(), 1, started);
    let is_new =
        |term, seconds| datanodes.is_new_leader(term, started + Duration::from_secs(seconds));
    assert_eq!([is_new(1, 2), is_new(1, 4), is_new(2, 4)], [true, false, true]);
}

#[test]
fn a_recovery_stands_in_for_a_held_report_but_revives_no_lost_replica() {
    let server = start();
    let mut datanode = Datanode::start(&server, "a");
    let open = written(&Writer::create(&server, "/f").add_block(None), 5);
    let block = Block { id: open.block_id, generation_stamp: open.generation_stamp + 1, length: 5 };
    let targets = [Target { datanode: "uuid-a".into(), storage: "DS-uuid-a".into() }];
    let known = server.backend.shared_datanodes();
    let has_replica_after_recovery = || {
        known.note_recovered(block.id, (&block).into(), &targets, Instant::now());
        known.has_replica(&block)
    };
    assert!(has_replica_after_recovery());
    datanode.report(&open, BlockStatus::Deleted);
    assert!(!has_replica_after_recovery());
}
