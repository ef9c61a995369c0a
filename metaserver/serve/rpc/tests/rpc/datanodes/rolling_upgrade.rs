//! `dfsadmin -rollingUpgrade`, and what DataNodes hear of it.

use metafs_namespace::command::{RestoreAction, RestoreStep};
use metafs_namespace::settings::{BackupMode, BackupSettings, DirectoryLocation, Location};
use metafs_namespace::{Format, Op, Settings};
use metafs_rpc::proto::hdfs::RollingUpgradeActionProto::{self, Finalize, Query, Start};
use metafs_rpc::proto::hdfs::{RollingUpgradeRequestProto, RollingUpgradeResponseProto};

use super::{DATANODE, Datanode, HeartbeatResponseProto};
use crate::common::{Client, start};

#[test]
fn datanodes_hear_of_the_start_and_the_end_and_both_can_be_repeated() {
    let server = start();
    let mut datanode = Datanode::start(&server, "a");
    let mut finalized = || Some(datanode.heartbeat().rolling_upgrade_status_v2?.finalized());
    let call = |action: RollingUpgradeActionProto| {
        Client::new(&server, "hdfs")
            .call("rollingUpgrade", &RollingUpgradeRequestProto { action: action.into() })
    };
    let run = |action| call(action).message::<RollingUpgradeResponseProto>().rolling_upgrade_info;
    assert_eq!((run(Query), run(Finalize), finalized()), (None, None, None));
    assert!(call(Start).exception().1.contains("format version 4"));

    server.backend.apply(Op::RaiseFormat(Format::V4)).unwrap();
    let started = run(Start).unwrap();
    assert!(started.created_rollback_images && started.start_time > 0);
    assert_eq!([run(Start).unwrap(), run(Query).unwrap()], [started.clone(), started.clone()]);
    assert_eq!(finalized(), Some(false));
    assert!(run(Finalize).unwrap().finalize_time >= started.start_time);
    assert_eq!((run(Query), run(Finalize), finalized()), (None, None, Some(true)));
}

#[test]
fn a_cluster_in_recovery_does_not_make_datanodes_empty_their_trash() {
    let server = start();
    server.backend.apply(Op::RaiseFormat(Format::V4)).unwrap();
    let mut datanode = Datanode::start(&server, "a");
    let mut request = datanode.heartbeat_request();
    request.request_full_block_report_lease = Some(true);
    let mut finalized = || {
        let response = datanode.client.call_protocol(DATANODE, "sendHeartbeat", &request);
        Some(response.message::<HeartbeatResponseProto>().rolling_upgrade_status_v2?.finalized())
    };
    assert_eq!(finalized(), Some(true));
    let location = Location::Directory(DirectoryLocation { path: "/backup".into() });
    let backup = Some(BackupSettings::new(BackupMode::Recovery, location, "demo".into()));
    let settings = Settings { generation: 9, backup, ..Settings::default() };
    let totals = server.backend.peek(|view| Ok(view.backup_totals(0)?)).unwrap();
    server.backend.apply(Op::SetSettings(Box::new(settings))).unwrap();
    let actions = [RestoreAction::Begin { afresh: false }, RestoreAction::Complete(totals)];
    for (number, action) in (0..).zip(actions) {
        let step = RestoreStep { number, cursor: Default::default(), action };
        server.backend.apply(Op::Restore(step)).unwrap();
    }
    assert_eq!(finalized(), None);
}
