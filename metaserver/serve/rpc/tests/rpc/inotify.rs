//! The two calls of inotify.

use metafs_frontend::Role;
use metafs_namespace::command::RenameMode;
use metafs_namespace::settings::EventSettings;
use metafs_namespace::{Format, Mutation, Op, Settings, xattr};
use metafs_rpc::proto::hdfs::{
    CloseEventProto, CreateEventProto, EventProto, EventType, EventsListProto,
    GetCurrentEditLogTxidResponseProto, GetEditsFromTxidRequestProto,
    GetEditsFromTxidResponseProto, INodeType, MetadataUpdateEventProto, MetadataUpdateType,
    RenameEventProto, TruncateEventProto, UnlinkEventProto,
};
use prost::Message;

use super::common::{Client, Server, start};
use super::inline::{mutate, put};

const METHODS: [&str; 2] = ["getCurrentEditLogTxid", "getEditsFromTxid"];

/// Returns a server that records events, a superuser's client, and the txid of the next event.
fn start_recording() -> (Server, Client, i64) {
    let server = start();
    server.backend.apply(Op::RaiseFormat(Format::NEWEST)).unwrap();
    let events = Some(EventSettings { max_bytes: 1 << 20 });
    let settings = Settings { generation: 1, events, ..Settings::default() };
    server.backend.apply(Op::SetSettings(Box::new(settings))).unwrap();
    let mut client = Client::new(&server, "hdfs");
    let current: GetCurrentEditLogTxidResponseProto = client.call(METHODS[0], &()).message();
    (server, client, current.txid + 1)
}

fn edits(client: &mut Client, txid: i64) -> EventsListProto {
    let response = client.call(METHODS[1], &GetEditsFromTxidRequestProto { txid });
    response.message::<GetEditsFromTxidResponseProto>().events_list
}

#[track_caller]
fn next<M: Message + Default>(events: &mut impl Iterator<Item = EventProto>, kind: EventType) -> M {
    let event = events.next().unwrap();
    assert_eq!(event.r#type(), kind);
    M::decode(&event.contents[..]).unwrap()
}

#[test]
fn only_a_superuser_reads_events_and_only_at_the_active_server() {
    let (server, mut client, _) = start_recording();
    for method in METHODS {
        let (class, _) = Client::new(&server, "joe").call(method, &()).exception();
        assert_eq!(class, "AccessControlException");
    }
    server.backend.set_state(Role::Observer);
    client.state_id = Some(0);
    for method in METHODS {
        assert_eq!(client.call(method, &()).exception().0, "StandbyException");
    }
}

#[test]
fn changes_arrive_as_hadoops_events() {
    let (server, mut client, txid) = start_recording();
    let path = || "/f".to_owned();
    put(&server, 5, 1024);
    mutate(&server, Mutation::Truncate { path: path(), length: 2 });
    mutate(&server, Mutation::SetTimes { path: path(), mtime: Some(7), atime: None });
    let name = xattr::parse_name("user.a").unwrap();
    let (value, create, replace) = ("v".into(), true, false);
    mutate(
        &server,
        Mutation::SetXAttr { path: path(), name: name.clone(), value, create, replace },
    );
    mutate(&server, Mutation::RemoveXAttr { path: path(), name });
    mutate(
        &server,
        Mutation::Rename { src: path(), dst: "/g".into(), mode: RenameMode::NoReplace },
    );
    mutate(&server, Mutation::Delete { path: "/g".into(), recursive: false });

    let events = &mut edits(&mut client, txid).batch.into_iter().flat_map(|batch| batch.events);
    let created: CreateEventProto = next(events, EventType::EventCreate);
    assert_eq!((created.r#type(), &*created.path), (INodeType::ITypeFile, "/f"));
    assert_eq!((created.perms.perm, created.replication()), (0o600, 3));
    assert_eq!(next::<CloseEventProto>(events, EventType::EventClose).file_size, 5);
    assert_eq!(next::<TruncateEventProto>(events, EventType::EventTruncate).file_size, 2);
    let events = &mut events.skip_while(|event| event.r#type() == EventType::EventClose);
    let times: MetadataUpdateEventProto = next(events, EventType::EventMetadata);
    assert_eq!(
        (times.r#type(), times.mtime(), times.atime()),
        (MetadataUpdateType::MetaTypeTimes, 7, -1)
    );
    for (is_removed, value) in [(false, &b"v"[..]), (true, b"")] {
        let update: MetadataUpdateEventProto = next(events, EventType::EventMetadata);
        assert_eq!((update.x_attrs_removed(), update.x_attrs[0].value()), (is_removed, value));
    }
    assert_eq!(next::<RenameEventProto>(events, EventType::EventRename).dest_path, "/g");
    assert_eq!(next::<UnlinkEventProto>(events, EventType::EventUnlink).path, "/g");
    assert_eq!(events.next(), None);
}

#[test]
fn responses_continue_each_other_and_a_gap_shows_in_the_first_txid() {
    let (server, mut client, first) = start_recording();
    let idle = edits(&mut client, first);
    assert_eq!((idle.first_txid, idle.last_txid, idle.sync_txid), (-1, -1, first - 1));
    for number in 0..1500 {
        let path = format!("/{number}");
        mutate(
            &server,
            Mutation::Mkdirs { path, permission: 0, unmasked: None, create_parent: true },
        );
    }
    let mut txid = first;
    for count in [1000, 500] {
        let list = edits(&mut client, txid);
        assert_eq!((list.first_txid, list.batch.len()), (txid, count));
        assert!(list.batch.iter().all(|batch| (txid..=list.last_txid).contains(&batch.txid)));
        assert!(list.sync_txid >= list.last_txid);
        txid = list.last_txid + 1;
    }
    assert_eq!(edits(&mut client, txid).last_txid, -1);
    for outside in [i64::MIN, 0, txid + 1, i64::MAX] {
        let oldest = edits(&mut client, outside).first_txid;
        assert!((1..=first).contains(&oldest), "{outside} {oldest}");
    }
}
