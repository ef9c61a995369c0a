//! Block tokens and block keys, with and without authentication.

use std::sync::Arc;
use std::time::Duration;

use futures::executor::block_on;
use metafs_frontend::Backend as _;
use metafs_frontend::security::{self, Security, housekeeping};
use metafs_hadoop_client::credentials::Credentials;
use metafs_hadoop_client::token::{BlockKey, Grant, Mode, verify};
use metafs_hadoop_client::transfer::framing::read_message;
use metafs_hadoop_client::transfer::{Protected, handshake};
use metafs_memory_backend::MemoryBackend;
use metafs_namespace::Mutation;
use metafs_ports::Capacity;
use metafs_rpc::proto::common::TokenProto;
use metafs_rpc::proto::hdfs::{
    BaseHeaderProto, BlockOpResponseProto, ExportedBlockKeysProto,
    GetDataEncryptionKeyResponseProto, GetServerDefaultsResponseProto, OpBlockChecksumProto,
    ReportBadBlocksRequestProto, Status,
};
use metafs_rpc::wire;
use metafs_sasl::Protection;
use prost::Message;
use tokio::io::AsyncWriteExt as _;

use super::*;
use crate::common::{limits, start_backend};
use crate::{inline, secure, snapshots};

fn start_secure(security: Security) -> Server {
    let service_accounts = Some(Arc::new(secure::Accounts) as _);
    start_with_keys(Security { service_accounts, ..security })
}

fn start_with_keys(security: Security) -> Server {
    let backend = MemoryBackend::secure(security);
    backend.apply(Op::SetSettings(Box::default())).unwrap();
    let server =
        start_backend(backend, limits(), Capacity { connections: 99, memory: 64 << 20 }, 2);
    chmod(&server, "/", 0o777);
    server
}

fn chmod(server: &Server, path: &str, permission: u16) {
    inline::mutate(server, Mutation::SetPermission { path: path.into(), permission });
}

fn user(server: &Server, name: &str) -> Client {
    secure::client(server, name, Protection::Authentication)
}

fn with_datanode() -> (Server, Datanode) {
    let server = start_secure(Security::default());
    let datanode = add_datanode(&server, "a");
    (server, datanode)
}

fn add_datanode(server: &Server, name: &str) -> Datanode {
    let mut client = Client::connect_to(server.datanode_addr);
    client.send(&wire::connection_header());
    client.send_context("hdfs");
    let mut datanode = Datanode::registered(client, name);
    assert!(key_update(&mut datanode).is_some());
    datanode.full_report(&[]);
    datanode
}

fn key_update(datanode: &mut Datanode) -> Option<ExportedBlockKeysProto> {
    datanode.heartbeat().cmds.into_iter().find_map(|command| Some(command.key_update_cmd?.keys))
}

/// Checks the token of a block with the keys that the DataNode got at its registration.
#[track_caller]
fn assert_grants(datanode: &Datanode, located: &LocatedBlockProto, user: &str, mode: Mode) {
    let keys = &datanode.registration.keys.all_keys;
    let find = |id| {
        let key = keys.iter().find(|key| key.key_id == id)?;
        Some(BlockKey { id, secret: key.key_bytes().try_into().unwrap() })
    };
    let now_ms = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
    assert_eq!(verify(&located.block_token, &find, now_ms), Ok(()));
    let (user, pool, block) = (user.into(), datanode.pool.clone(), located.b.block_id);
    let expected = Grant { user, pool, block, mode, inline: Vec::new() };
    assert_eq!(Grant::claimed_by(&located.block_token), Ok(expected));
}

#[track_caller]
fn assert_denied(client: &mut Client, method: &str, request: &impl Message) {
    assert_eq!(client.call(method, request).exception().0, "AccessControlException", "{method}");
}

fn update_request(block: &ExtendedBlockProto) -> UpdateBlockForPipelineRequestProto {
    UpdateBlockForPipelineRequestProto { block: block.clone(), client_name: Writer::HOLDER.into() }
}

fn additional_request(
    file: &Writer,
    blk: &ExtendedBlockProto,
) -> GetAdditionalDatanodeRequestProto {
    GetAdditionalDatanodeRequestProto {
        src: file.path.clone(),
        blk: blk.clone(),
        client_name: Writer::HOLDER.into(),
        file_id: file.inode,
        ..Default::default()
    }
}

fn append_request() -> AppendRequestProto {
    AppendRequestProto { src: "/f".into(), client_name: Writer::HOLDER.into(), flag: None }
}

/// Writes `/f` as `ann`.
fn closed_file(server: &Server, datanode: &mut Datanode) -> (Writer, LocatedBlockProto) {
    let mut writer = Writer::create_with(user(server, "ann"), "/f");
    let block = writer.add_block(None);
    datanode.has_received(&written(&block, 5));
    assert!(writer.complete(Some(&written(&block, 5))));
    (writer, block)
}

#[test]
fn a_writer_gets_the_token_for_each_step() {
    let (server, mut datanode) = with_datanode();
    let (mut writer, block) = closed_file(&server, &mut datanode);
    assert_grants(&datanode, &block, "ann", Mode::Write);
    let appended: AppendResponseProto = writer.client.call("append", &append_request()).message();
    assert_grants(&datanode, &appended.block.unwrap(), "ann", Mode::Write);
    chmod(&server, "/f", 0);
    let named = ExtendedBlockProto { pool_id: "another".into(), ..block.b };
    let updated: UpdateBlockForPipelineResponseProto =
        writer.client.call("updateBlockForPipeline", &update_request(&named)).message();
    assert_grants(&datanode, &updated.block, "ann", Mode::Write);
    let request = additional_request(&writer, &named);
    let additional: GetAdditionalDatanodeResponseProto =
        writer.client.call("getAdditionalDatanode", &request).message();
    assert_grants(&datanode, &additional.block, "ann", Mode::Copy);
}

#[test]
fn only_a_reader_gets_tokens_also_from_an_observer() {
    let (server, mut datanode) = with_datanode();
    closed_file(&server, &mut datanode);
    let mut joe = user(&server, "joe");
    server.backend.set_state(Role::Observer);
    joe.state_id = Some(0);
    let info = |token| GetLocatedFileInfoRequestProto {
        src: Some("/f".into()),
        need_block_token: Some(token),
    };
    let opened: GetFileInfoResponseProto = joe.call("getLocatedFileInfo", &info(true)).message();
    for file in [locations(&mut joe, "/f", 0, 1), *opened.fs.unwrap().locations.unwrap()] {
        assert_grants(&datanode, &file.blocks[0], "joe", Mode::Read);
        assert_grants(&datanode, &file.last_block.unwrap(), "joe", Mode::Read);
    }
    chmod(&server, "/f", 0o600);
    assert_denied(&mut joe, "getLocatedFileInfo", &info(true));
    let open = GetBlockLocationsRequestProto { src: "/f".into(), offset: 0, length: 1 };
    assert_denied(&mut joe, "getBlockLocations", &open);
    let list = GetListingRequestProto { src: "/".into(), start_after: vec![], need_location: true };
    for response in [joe.call("getListing", &list), joe.call("getLocatedFileInfo", &info(false))] {
        let body = String::from_utf8_lossy(&response.body.unwrap()).into_owned();
        assert!(body.contains("uuid-a") && !body.contains("HDFS_BLOCK_TOKEN"), "{body}");
    }
}

#[test]
fn the_name_of_a_lease_gives_another_user_no_right() {
    let (server, _datanode) = with_datanode();
    let mut writer = Writer::create_with(user(&server, "ann"), "/f");
    let block = writer.add_block(None).b;
    let mut other = Writer::create_with(user(&server, "joe"), "/own");
    other.add_block(None);
    let (joe, before) = (&mut user(&server, "joe"), server.backend.state_id());
    assert_denied(joe, "addBlock", &writer.add_block_request(None));
    assert_denied(joe, "updateBlockForPipeline", &update_request(&block));
    assert_denied(joe, "getAdditionalDatanode", &additional_request(&writer, &block));
    assert_denied(joe, "getAdditionalDatanode", &additional_request(&other, &block));
    let (src, holder, file_id) = (|| "/own".to_owned(), || Writer::HOLDER.to_owned(), writer.inode);
    let sync =
        FsyncRequestProto { src: src(), client: holder(), last_block_length: Some(1), file_id };
    assert_denied(joe, "fsync", &sync);
    let complete = CompleteRequestProto { src: src(), client_name: holder(), last: None, file_id };
    assert_denied(joe, "complete", &complete);
    let abandon =
        AbandonBlockRequestProto { b: block.clone(), src: src(), holder: holder(), file_id };
    assert_denied(joe, "abandonBlock", &abandon);
    let update = UpdatePipelineRequestProto {
        client_name: holder(),
        old_block: block,
        ..Default::default()
    };
    assert_denied(joe, "updatePipeline", &update);
    assert_eq!(server.backend.state_id(), before);
}

#[test]
fn a_user_who_may_only_append_cannot_copy_the_block_or_report_it() {
    let (server, mut datanode) = with_datanode();
    let (mut writer, block) = closed_file(&server, &mut datanode);
    chmod(&server, "/f", 0o622);
    let joe = &mut user(&server, "joe");
    let report = ReportBadBlocksRequestProto { blocks: vec![block.clone()] };
    assert_denied(joe, "reportBadBlocks", &report);
    assert!(!locations(&mut writer.client, "/f", 0, 1).blocks[0].corrupt);
    let appended: AppendResponseProto = joe.call("append", &append_request()).message();
    let append_call = joe.last_call;
    assert_grants(&datanode, &appended.block.unwrap(), "joe", Mode::Write);
    assert_denied(joe, "getAdditionalDatanode", &additional_request(&writer, &block.b));
    // A repeated call gets its reply from the retry cache.
    chmod(&server, "/f", 0o600);
    joe.last_call = append_call - 1;
    assert_denied(joe, "append", &append_request());
}

#[test]
fn a_reader_may_report_a_bad_replica() {
    let (server, mut datanode) = with_datanode();
    closed_file(&server, &mut datanode);
    let joe = &mut user(&server, "joe");
    let report = ReportBadBlocksRequestProto { blocks: locations(joe, "/f", 0, 1).blocks };
    joe.call("reportBadBlocks", &report).message::<()>();
    assert!(locations(joe, "/f", 0, 1).blocks[0].corrupt);
}

#[test]
fn the_permissions_in_a_snapshot_decide_about_a_block_that_only_it_has() {
    let (server, mut datanode) = with_datanode();
    closed_file(&server, &mut datanode);
    chmod(&server, "/f", 0o606);
    snapshots::take(&server, "/", "s");
    inline::mutate(&server, Mutation::Delete { path: "/f".into(), recursive: false });
    let (joe, path) = (&mut user(&server, "joe"), "/.snapshot/s/f");
    let blocks = locations(joe, path, 0, 1).blocks;
    assert_grants(&datanode, &blocks[0], "joe", Mode::Read);
    let (class, _) = joe.call("updateBlockForPipeline", &update_request(&blocks[0].b)).exception();
    assert_eq!(class, "FileNotFoundException");
    joe.call("reportBadBlocks", &ReportBadBlocksRequestProto { blocks }).message::<()>();
    assert!(locations(joe, path, 0, 1).blocks[0].corrupt);
}

#[test]
fn a_block_token_carries_the_snapshot_of_an_inline_file() {
    let server = start_secure(Security::default());
    inline::put(&server, 1000, BLOCK_SIZE);
    snapshots::take(&server, "/", "s");
    inline::rotate(&server);
    inline::mutate(&server, Mutation::Truncate { path: "/old".into(), length: 0 });
    let block = locations(&mut user(&server, "hdfs"), "/.snapshot/s/f", 0, 1).blocks.remove(0);
    assert_eq!(checksum(&server.restarted(), &block, None), Some(Status::Success));
    let request =
        GetBlockLocationsRequestProto { src: "/.snapshot/s/f".into(), offset: 0, length: 1 };
    assert_denied(&mut user(&server, "joe"), "getBlockLocations", &request);
}

#[test]
fn a_datanode_has_each_key_before_its_use_and_gets_updates_from_the_leader() {
    let (server, mut datanode) = with_datanode();
    assert_eq!(key_update(&mut datanode), None);
    server.backend.advance_time(Duration::from_hours(10));
    block_on(housekeeping::update_keys(&*server.backend)).unwrap();
    let (_, block) = closed_file(&server, &mut datanode);
    assert_grants(&datanode, &block, "ann", Mode::Write);
    server.backend.set_state(Role::Standby);
    assert_eq!(key_update(&mut datanode), None);
    server.backend.set_state(Role::Active);
    let keys = key_update(&mut datanode).unwrap();
    assert_ne!(keys.current_key.key_id, datanode.registration.keys.current_key.key_id);
    assert_eq!((keys.all_keys.len(), key_update(&mut datanode)), (3, None));
    datanode.register();
    assert!(key_update(&mut datanode).is_some());
}

/// Asks the server for the checksum of a block. `None`: it has refused the connection.
fn checksum(
    server: &Server,
    block: &LocatedBlockProto,
    sasl: Option<(&Credentials, Protection)>,
) -> Option<Status> {
    let token = Some(block.block_token.clone());
    let header = BaseHeaderProto { block: block.b.clone(), token, trace_info: None };
    let request = OpBlockChecksumProto { header, block_checksum_options: None };
    let request = [vec![0, 28, 85], request.encode_length_delimited_to_vec()].concat();
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let stream = tokio::net::TcpStream::connect(server.addr).await.unwrap();
        let mut stream = match sasl {
            Some((credentials, kind)) => handshake::initiate(stream, credentials, &[kind]).await,
            None => Ok(Protected::plain(stream)),
        }
        .ok()?;
        stream.write_all(&request).await.ok()?;
        stream.flush().await.ok()?;
        Some(read_message::<BlockOpResponseProto>(&mut stream).await.ok()?.status())
    })
}

fn inline_block(server: &Server) -> LocatedBlockProto {
    inline::put(server, 1000, BLOCK_SIZE);
    locations(&mut user(server, "hdfs"), "/f", 0, 1).blocks.remove(0)
}

#[test]
fn an_inline_file_needs_the_protection_of_data_transfer() {
    let data_transfer_protection = vec![Protection::Integrity, Protection::Privacy];
    let server = start_secure(Security { data_transfer_protection, ..Security::default() });
    let block = inline_block(&server);
    let with = |kind| checksum(&server, &block, Some((&(&block.block_token).into(), kind)));
    assert_eq!([Protection::Integrity, Protection::Privacy].map(with), [Some(Status::Success); 2]);
    assert_eq!((with(Protection::Authentication), checksum(&server, &block, None)), (None, None));
}

#[test]
fn an_encryption_key_opens_a_connection_but_no_inline_file() {
    let server = start_secure(Security { encrypt_data_transfer: true, ..Security::default() });
    let (block, mut joe) = (inline_block(&server), user(&server, "joe"));
    let defaults: GetServerDefaultsResponseProto = joe.call("getServerDefaults", &()).message();
    assert!(defaults.server_defaults.encrypt_data_transfer());
    let key: GetDataEncryptionKeyResponseProto = joe.call("getDataEncryptionKey", &()).message();
    let credentials = Credentials::from(&key.data_encryption_key.unwrap());
    let sasl = Some((&credentials, Protection::Privacy));
    assert_eq!(checksum(&server, &block, sasl), Some(Status::Success));
    assert_eq!(checksum(&server, &block, None), None);
    // A handshake with a block token shows its identifier to the network.
    let password = Grant::claimed_by(&block.block_token).unwrap().inline;
    let inner = TokenProto { password, ..TokenProto::default() };
    let altered = TokenProto { password: vec![0; 20], ..block.block_token.clone() };
    for block_token in [TokenProto::default(), inner, altered] {
        let block = LocatedBlockProto { block_token, ..block.clone() };
        assert_eq!(checksum(&server, &block, sasl), Some(Status::ErrorAccessToken));
    }
}

#[test]
fn a_failed_handshake_asks_for_a_new_token_only_while_the_path_names_the_file() {
    let data_transfer_protection = vec![Protection::Integrity];
    let server = start_secure(Security { data_transfer_protection, ..Security::default() });
    let refused = TokenProto { password: vec![0; 20], ..inline_block(&server).block_token };
    let is_final = || {
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            let stream = tokio::net::TcpStream::connect(server.addr).await.unwrap();
            let credentials = Credentials::from(&refused);
            let result = handshake::initiate(stream, &credentials, &[Protection::Integrity]).await;
            result.err().unwrap().to_string().contains("another file")
        })
    };
    assert!(!is_final());
    inline::rotate(&server);
    assert!(is_final());
}

#[test]
fn a_worker_looks_for_an_object_only_with_the_token_to_read_its_block() {
    let (server, mut datanode) = with_datanode();
    let (_, to_write) = closed_file(&server, &mut datanode);
    let to_read = locations(&mut user(&server, "ann"), "/f", 0, 1).blocks.remove(0);
    // The block has no object.
    assert_eq!(checksum(&server, &to_read, None), Some(Status::Error));
    let [mut other_block, mut other_pool, mut altered, mut empty] =
        [(); 4].map(|()| to_read.clone());
    other_block.b.block_id += 1;
    other_pool.b.pool_id.push('1');
    altered.block_token.password[0] ^= 1;
    empty.block_token = TokenProto::default();
    for refused in [to_write, other_block, other_pool, altered, empty] {
        assert_eq!(checksum(&server, &refused, None), Some(Status::ErrorAccessToken));
    }
}

#[test]
fn a_leader_that_follows_an_hdfs_is_a_standby_that_sends_block_keys() {
    use metafs_rpc::proto::hdfs::nnha_status_heartbeat_proto::State;
    let (server, mut datanode) = with_datanode();
    server.backend.set_following(true);
    server.backend.advance_time(Duration::from_hours(11));
    block_on(housekeeping::update_keys(&*server.backend)).unwrap();
    let answer = datanode.heartbeat();
    assert_eq!(answer.ha_status.state(), State::Standby);
    assert!(matches!(&answer.cmds[..], [command] if command.key_update_cmd.is_some()));
    server.backend.set_following(false);
    let answer = datanode.heartbeat();
    assert_eq!(answer.ha_status.state(), State::Active);
    // Until then, the DataNode signs with a key of HDFS, which a restarted one does not know.
    assert!(matches!(&answer.cmds[..], [command] if command.key_update_cmd.is_some()));
}

fn start_open(encrypt_data_transfer: bool) -> Server {
    start_with_keys(Security {
        always_block_tokens: true,
        encrypt_data_transfer,
        ..Security::default()
    })
}

#[test]
fn an_open_server_signs_tokens_with_keys_that_authentication_would_not_use() {
    let server = start_open(false);
    let mut datanode = Datanode::registered(Client::new(&server, "hdfs"), "a");
    assert!(key_update(&mut datanode).unwrap().is_block_token_enabled);
    datanode.full_report(&[]);
    server.backend.advance_time(Duration::from_hours(10));
    block_on(housekeeping::update_keys(&*server.backend)).unwrap();
    let block = Writer::create_with(Client::new(&server, "ann"), "/f").add_block(None);
    assert_grants(&datanode, &block, "ann", Mode::Write);
    let file = locations(&mut Client::new(&server, "joe"), "/f", 0, 1);
    assert_grants(&datanode, &file.last_block.unwrap(), "joe", Mode::Read);

    let disclosed = key_update(&mut datanode).unwrap().all_keys;
    assert_eq!(disclosed.len(), 3);
    for stored in security::keys(&*server.backend).unwrap().block.all() {
        assert!(disclosed.iter().all(|key| key.key_bytes() != stored.secret));
    }
}

#[test]
fn an_open_server_with_block_tokens_checks_them_for_inline_files() {
    for encrypts in [false, true] {
        let server = start_open(encrypts);
        inline::put(&server, 1000, BLOCK_SIZE);
        let client = &mut Client::new(&server, "hdfs");
        let mut block = locations(client, "/f", 0, 1).blocks.remove(0);
        let key: GetDataEncryptionKeyResponseProto =
            client.call("getDataEncryptionKey", &()).message();
        let credentials = key.data_encryption_key.as_ref().map(Credentials::from);
        let sasl = credentials.as_ref().map(|own| (own, Protection::Privacy));
        assert_eq!(sasl.is_some(), encrypts);
        assert_eq!(checksum(&server, &block, sasl), Some(Status::Success));
        block.block_token.password[0] ^= 1;
        assert_eq!(checksum(&server, &block, sasl), Some(Status::ErrorAccessToken));
    }
}

#[test]
fn a_group_has_a_token_for_itself_and_for_each_index() {
    let server = start_secure(Security::default());
    let datanodes = ["a", "b", "c", "d", "e", "f"].map(|name| add_datanode(&server, name));
    groups::stripe_all_files(&server);
    let mut writer = Writer::create_with(user(&server, "ann"), "/f");
    let added = writer.add_block(None);
    let updated: UpdateBlockForPipelineResponseProto =
        writer.client.call("updateBlockForPipeline", &update_request(&added.b)).message();
    let read = locations(&mut writer.client, "/f", 0, 1).last_block.unwrap();
    for (group, count, mode) in
        [(added, 6, Mode::Write), (updated.block, 9, Mode::Write), (read, 6, Mode::Read)]
    {
        assert_grants(&datanodes[0], &group, "ann", mode);
        assert_eq!((group.block_indices().len(), group.block_tokens.len()), (count, count));
        for (index, block_token) in (0..).zip(group.block_tokens) {
            let b = groups::internal(&group.b, index);
            let internal = LocatedBlockProto { b, block_token, ..Default::default() };
            assert_grants(&datanodes[0], &internal, "ann", mode);
        }
    }
}
