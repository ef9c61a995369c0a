//! DataNodes, and the files that clients write to them.

mod appends;
mod balancer;
mod encoding;
mod failures;
mod favored;
mod groups;
mod moves;
mod reports;
mod reservations;
mod rolling_upgrade;
mod snapshots;
mod tokens;

use metafs_frontend::Role;
use metafs_namespace::{Op, Settings};
use metafs_rpc::proto::hdfs::datanode::datanode_command_proto::Type as CommandType;
use metafs_rpc::proto::hdfs::datanode::received_deleted_block_info_proto::BlockStatus;
use metafs_rpc::proto::hdfs::datanode::{
    BlockReceivedAndDeletedRequestProto, BlockReportContextProto, BlockReportRequestProto,
    BlockReportResponseProto, DatanodeRegistrationProto, HeartbeatRequestProto,
    HeartbeatResponseProto, ReceivedDeletedBlockInfoProto, RegisterDatanodeRequestProto,
    RegisterDatanodeResponseProto, StorageBlockReportProto, StorageReceivedDeletedBlocksProto,
};
use metafs_rpc::proto::hdfs::nnha_status_heartbeat_proto::State;
use metafs_rpc::proto::hdfs::{
    AbandonBlockRequestProto, AddBlockRequestProto, AddBlockResponseProto, AppendRequestProto,
    AppendResponseProto, BlockProto, CompleteRequestProto, CompleteResponseProto,
    CreateRequestProto, CreateResponseProto, DatanodeIdProto, DatanodeReportTypeProto,
    DatanodeStorageProto, ExtendedBlockProto, FsPermissionProto, FsyncRequestProto,
    GetAdditionalDatanodeRequestProto, GetAdditionalDatanodeResponseProto,
    GetBlockLocationsRequestProto, GetBlockLocationsResponseProto, GetDatanodeReportRequestProto,
    GetDatanodeReportResponseProto, GetDatanodeStorageReportRequestProto,
    GetDatanodeStorageReportResponseProto, GetFileInfoResponseProto, GetFsStatsResponseProto,
    GetListingRequestProto, GetListingResponseProto, GetLocatedFileInfoRequestProto,
    LocatedBlockProto, LocatedBlocksProto, StorageReportProto, StorageTypeProto,
    UpdateBlockForPipelineRequestProto, UpdateBlockForPipelineResponseProto,
    UpdatePipelineRequestProto, VersionResponseProto,
};

use super::common::{Client, Server, start};

const DATANODE: &str = "org.apache.hadoop.hdfs.server.protocol.DatanodeProtocol";
const BLOCK_SIZE: u64 = 1 << 20;

/// A DataNode that sends reports and stores nothing.
struct Datanode {
    client: Client,
    registration: DatanodeRegistrationProto,
    pool: String,
}

impl Datanode {
    /// Registers a DataNode, and sends its first heartbeat and full report.
    fn start(server: &Server, name: &str) -> Self {
        let mut datanode = Self::registered(Client::new(server, "any-user"), name);
        assert!(datanode.heartbeat().cmds.is_empty());
        assert_eq!(datanode.full_report(&[]).cmd, None);
        datanode
    }

    fn registered(mut client: Client, name: &str) -> Self {
        let version: VersionResponseProto =
            client.call_protocol(DATANODE, "versionRequest", &()).message();
        let registration = DatanodeRegistrationProto {
            datanode_id: DatanodeIdProto {
                ip_addr: "0.0.0.0".into(),
                host_name: format!("{name}.example"),
                datanode_uuid: format!("uuid-{name}"),
                xfer_port: 9866,
                info_port: 9864,
                ipc_port: 9867,
                info_secure_port: Some(0),
            },
            storage_info: version.info.storage_info,
            software_version: "3.4.2".into(),
            ..Default::default()
        };
        let mut datanode = Self { client, registration, pool: version.info.block_pool_id };
        datanode.register();
        datanode
    }

    fn register(&mut self) {
        let request = RegisterDatanodeRequestProto { registration: self.registration.clone() };
        let response = self.client.call_protocol(DATANODE, "registerDatanode", &request);
        self.registration = response.message::<RegisterDatanodeResponseProto>().registration;
    }

    fn storage(&self) -> DatanodeStorageProto {
        DatanodeStorageProto {
            storage_uuid: format!("DS-{}", self.registration.datanode_id.datanode_uuid),
            state: None,
            storage_type: Some(StorageTypeProto::Disk.into()),
        }
    }

    fn heartbeat_request(&self) -> HeartbeatRequestProto {
        let report = StorageReportProto {
            capacity: Some(100 << 30),
            dfs_used: Some(1 << 30),
            remaining: Some(90 << 30),
            storage: Some(self.storage()),
            ..Default::default()
        };
        HeartbeatRequestProto {
            registration: self.registration.clone(),
            reports: vec![report],
            ..Default::default()
        }
    }

    fn heartbeat(&mut self) -> HeartbeatResponseProto {
        let request = self.heartbeat_request();
        self.client.call_protocol(DATANODE, "sendHeartbeat", &request).message()
    }

    /// Sends a full report with finalized replicas.
    fn full_report(&mut self, blocks: &[&ExtendedBlockProto]) -> BlockReportResponseProto {
        let mut buffer = Vec::new();
        for block in blocks {
            let zig_zag = block.block_id << 1;
            for number in [zig_zag, block.num_bytes(), block.generation_stamp, 0] {
                prost::encoding::encode_varint(number, &mut buffer);
            }
        }
        let report = StorageBlockReportProto {
            storage: self.storage(),
            blocks: Vec::new(),
            number_of_blocks: Some(blocks.len() as u64),
            blocks_buffers: vec![buffer.into()],
        };
        let request = BlockReportRequestProto {
            registration: self.registration.clone(),
            block_pool_id: self.pool.clone(),
            reports: vec![report],
            context: Some(BlockReportContextProto {
                total_rpcs: 1,
                cur_rpc: 0,
                id: 1,
                lease_id: Some(0),
            }),
        };
        self.client.call_protocol(DATANODE, "blockReport", &request).message()
    }

    fn report(&mut self, block: &ExtendedBlockProto, status: BlockStatus) {
        let event = ReceivedDeletedBlockInfoProto {
            block: BlockProto {
                block_id: block.block_id,
                gen_stamp: block.generation_stamp,
                num_bytes: block.num_bytes,
            },
            status: status.into(),
            delete_hint: None,
        };
        let request = BlockReceivedAndDeletedRequestProto {
            registration: self.registration.clone(),
            block_pool_id: self.pool.clone(),
            blocks: vec![StorageReceivedDeletedBlocksProto {
                storage_uuid: self.storage().storage_uuid,
                blocks: vec![event],
                storage: Some(self.storage()),
            }],
        };
        self.client.call_protocol(DATANODE, "blockReceivedAndDeleted", &request).message::<()>();
    }

    fn has_received(&mut self, block: &ExtendedBlockProto) {
        self.report(block, BlockStatus::Received);
    }
}

/// A file that a client writes.
struct Writer {
    client: Client,
    path: String,
    inode: Option<u64>,
}

impl Writer {
    const HOLDER: &str = "DFSClient_1";

    fn create(server: &Server, path: &str) -> Self {
        Self::create_with(Client::new(server, "hdfs"), path)
    }

    fn create_with(mut client: Client, path: &str) -> Self {
        let request = CreateRequestProto {
            src: path.into(),
            masked: FsPermissionProto { perm: 0o644 },
            client_name: Self::HOLDER.into(),
            create_flag: 1,
            create_parent: true,
            replication: 2,
            block_size: BLOCK_SIZE,
            ..Default::default()
        };
        let created: CreateResponseProto = client.call("create", &request).message();
        Self { client, path: path.into(), inode: created.fs.unwrap().file_id }
    }

    fn add_block_request(&self, previous: Option<&ExtendedBlockProto>) -> AddBlockRequestProto {
        AddBlockRequestProto {
            src: self.path.clone(),
            client_name: Self::HOLDER.into(),
            previous: previous.cloned(),
            file_id: self.inode,
            ..Default::default()
        }
    }

    fn add_block(&mut self, previous: Option<&ExtendedBlockProto>) -> LocatedBlockProto {
        let request = self.add_block_request(previous);
        self.client.call("addBlock", &request).message::<AddBlockResponseProto>().block
    }

    fn complete(&mut self, last: Option<&ExtendedBlockProto>) -> bool {
        let request = CompleteRequestProto {
            src: self.path.clone(),
            client_name: Self::HOLDER.into(),
            last: last.cloned(),
            file_id: self.inode,
        };
        self.client.call("complete", &request).message::<CompleteResponseProto>().result
    }
}

fn written(block: &LocatedBlockProto, length: u64) -> ExtendedBlockProto {
    ExtendedBlockProto { num_bytes: Some(length), ..block.b.clone() }
}

fn locations(client: &mut Client, src: &str, offset: u64, length: u64) -> LocatedBlocksProto {
    let request = GetBlockLocationsRequestProto { src: src.into(), offset, length };
    let response = client.call("getBlockLocations", &request);
    response.message::<GetBlockLocationsResponseProto>().locations.unwrap()
}

/// Writes a file of one block of `length` bytes to a DataNode.
fn write_file(
    server: &Server,
    datanode: &mut Datanode,
    path: &str,
    length: u64,
) -> ExtendedBlockProto {
    let mut writer = Writer::create(server, path);
    let block = written(&writer.add_block(None), length);
    datanode.has_received(&block);
    assert!(writer.complete(Some(&block)));
    block
}

#[test]
fn a_file_of_two_blocks_can_be_written_and_located() {
    let server = start();
    let mut datanodes = ["a", "b"].map(|name| Datanode::start(&server, name));
    let mut writer = Writer::create(&server, "/d/f");

    let first = writer.add_block(None);
    assert_eq!((first.offset, first.b.pool_id.as_str()), (0, datanodes[0].pool.as_str()));
    assert_eq!((first.locs.len(), first.storage_types.len(), first.storage_ids.len()), (2, 2, 2));
    assert_eq!(first.locs[0].id.ip_addr, "127.0.0.1");
    // The client has lost the response.
    assert_eq!(writer.add_block(None).b, first.b);
    let first = written(&first, BLOCK_SIZE);
    datanodes.iter_mut().for_each(|datanode| datanode.has_received(&first));

    let second = writer.add_block(Some(&first));
    assert_eq!(second.offset, BLOCK_SIZE);
    assert!(second.b.block_id > first.block_id);
    let open = locations(&mut writer.client, "/d/f", 0, 10 * BLOCK_SIZE);
    assert_eq!((open.file_length, open.under_construction), (BLOCK_SIZE, true));
    assert!(!open.is_last_block_complete);
    assert_eq!(open.last_block.unwrap().locs.len(), 2);

    let second = written(&second, 5);
    datanodes[1].has_received(&second);
    assert!(writer.complete(Some(&second)));
    assert!(writer.complete(Some(&second)), "a repeated call succeeds");

    let mut reader = Client::new(&server, "joe");
    let all = locations(&mut reader, "/d/f", 0, u64::MAX);
    assert_eq!((all.file_length, all.under_construction), (BLOCK_SIZE + 5, false));
    assert!(all.is_last_block_complete);
    let found: Vec<_> =
        all.blocks.iter().map(|block| (block.b.clone(), block.offset, block.locs.len())).collect();
    assert_eq!(found, [(first, 0, 2), (second.clone(), BLOCK_SIZE, 1)]);
    let end = locations(&mut reader, "/d/f", BLOCK_SIZE, 1);
    assert_eq!(end.blocks.iter().map(|block| &block.b).collect::<Vec<_>>(), [&second]);

    let request = GetLocatedFileInfoRequestProto { src: Some("/d/f".into()), ..Default::default() };
    let file: GetFileInfoResponseProto = reader.call("getLocatedFileInfo", &request).message();
    let located = file.fs.unwrap().locations.unwrap();
    assert_eq!((located.file_length, located.blocks.len()), (BLOCK_SIZE + 5, 2));
    let request =
        GetListingRequestProto { src: "/d".into(), start_after: Vec::new(), need_location: true };
    let listing: GetListingResponseProto = reader.call("getListing", &request).message();
    let entry = listing.dir_list.unwrap().partial_listing.remove(0);
    assert_eq!((entry.length, entry.locations.unwrap().blocks.len()), (BLOCK_SIZE + 5, 2));
}

#[test]
fn a_file_is_closed_only_after_a_datanode_has_reported_its_last_block() {
    let server = start();
    let mut datanode = Datanode::start(&server, "a");
    let mut writer = Writer::create(&server, "/f");
    let block = written(&writer.add_block(None), 7);
    assert!(!writer.complete(Some(&block)));
    datanode.report(&block, BlockStatus::Receiving);
    assert!(!writer.complete(Some(&block)));
    datanode.has_received(&block);
    assert!(writer.complete(Some(&block)));
}

#[test]
fn a_block_needs_a_replica_of_the_block_before_the_previous_one() {
    let server = start();
    let mut datanode = Datanode::start(&server, "a");
    let mut writer = Writer::create(&server, "/f");
    let first = written(&writer.add_block(None), BLOCK_SIZE);
    let second = written(&writer.add_block(Some(&first)), BLOCK_SIZE);
    let request = writer.add_block_request(Some(&second));
    let (class, _) = writer.client.call("addBlock", &request).exception();
    assert_eq!(class, "NotReplicatedYetException");
    datanode.has_received(&first);
    assert_eq!(writer.add_block(Some(&second)).offset, 2 * BLOCK_SIZE);
}

#[test]
fn an_abandoned_block_is_replaced_by_one_on_another_datanode() {
    let server = start();
    let _datanodes = ["a", "b"].map(|name| Datanode::start(&server, name));
    let mut writer = Writer::create(&server, "/f");
    let block = writer.add_block(None);
    let abandon = AbandonBlockRequestProto {
        b: block.b.clone(),
        src: "/f".into(),
        holder: Writer::HOLDER.into(),
        file_id: writer.inode,
    };
    writer.client.call("abandonBlock", &abandon).message::<()>();
    let mut request = writer.add_block_request(None);
    request.exclude_nodes = vec![block.locs[0].clone()];
    let next: AddBlockResponseProto = writer.client.call("addBlock", &request).message();
    assert_ne!(next.block.b.block_id, block.b.block_id);
    assert_eq!(next.block.locs.len(), 1);
    assert_eq!(next.block.locs[0].id, block.locs[1].id);

    let mut writer = Writer::create(&server, "/g");
    let mut request = writer.add_block_request(None);
    request.exclude_nodes = block.locs;
    let (class, message) = writer.client.call("addBlock", &request).exception();
    assert_eq!(class, "IOException");
    assert!(message.starts_with("File /g could not be written to any DataNode"), "{message}");
}

#[test]
fn a_datanode_that_failed_at_another_address_is_not_excluded() {
    let server = start();
    let _datanode = Datanode::start(&server, "a");
    let mut failed = Writer::create(&server, "/f").add_block(None).locs;
    failed[0].id.ip_addr = "127.9.9.9".into();
    let mut writer = Writer::create(&server, "/g");
    let mut request = writer.add_block_request(None);
    request.exclude_nodes = failed;
    let next: AddBlockResponseProto = writer.client.call("addBlock", &request).message();
    assert_eq!(next.block.locs.len(), 1);
}

#[test]
fn a_client_continues_with_another_datanode_after_a_failure() {
    let server = start();
    let mut datanodes = ["a", "b", "c"].map(|name| Datanode::start(&server, name));
    let mut writer = Writer::create(&server, "/f");
    let mut block = writer.add_block(None);
    block.locs.pop();
    block.storage_ids.pop();
    let additional = GetAdditionalDatanodeRequestProto {
        src: "/f".into(),
        blk: block.b.clone(),
        existings: block.locs.clone(),
        excludes: Vec::new(),
        num_additional_nodes: 1,
        client_name: Writer::HOLDER.into(),
        existing_storage_uuids: block.storage_ids.clone(),
        file_id: writer.inode,
    };
    let pipeline = writer.client.call("getAdditionalDatanode", &additional);
    let pipeline = pipeline.message::<GetAdditionalDatanodeResponseProto>().block;
    assert_eq!((pipeline.locs.len(), pipeline.storage_ids.len()), (2, 2));
    assert_eq!(pipeline.storage_types.len(), 2);
    assert_eq!(pipeline.locs[0].id, block.locs[0].id);
    assert_ne!(pipeline.locs[1].id, block.locs[0].id);

    let request = UpdateBlockForPipelineRequestProto {
        block: block.b.clone(),
        client_name: Writer::HOLDER.into(),
    };
    let updated = writer.client.call("updateBlockForPipeline", &request);
    let updated = updated.message::<UpdateBlockForPipelineResponseProto>().block.b;
    assert!(updated.generation_stamp > block.b.generation_stamp);
    let update = UpdatePipelineRequestProto {
        client_name: Writer::HOLDER.into(),
        old_block: block.b.clone(),
        new_block: updated.clone(),
        new_nodes: pipeline.locs.iter().map(|datanode| datanode.id.clone()).collect(),
        storage_ids: pipeline.storage_ids.clone(),
    };
    writer.client.call("updatePipeline", &update).message::<()>();
    // A retry, which would fail if it were applied again.
    writer.client.last_call -= 1;
    writer.client.call("updatePipeline", &update).message::<()>();
    let open = locations(&mut writer.client, "/f", 0, 1).last_block.unwrap();
    assert_eq!(open.b.generation_stamp, updated.generation_stamp);
    assert_eq!(open.storage_ids, pipeline.storage_ids);

    let outdated = ExtendedBlockProto { num_bytes: Some(3), ..block.b };
    let last = ExtendedBlockProto { num_bytes: Some(3), ..updated };
    datanodes[0].has_received(&outdated);
    assert!(!writer.complete(Some(&last)), "the replica has an old generation stamp");
    datanodes[1].has_received(&last);
    assert!(writer.complete(Some(&last)));
}

#[test]
fn an_append_continues_the_last_block_unless_it_is_full() {
    let server = start();
    let mut datanode = Datanode::start(&server, "a");
    let partial = write_file(&server, &mut datanode, "/partial", 5);
    write_file(&server, &mut datanode, "/full", BLOCK_SIZE);
    let mut client = Client::new(&server, "hdfs");
    let mut append = |src: &str| {
        let request =
            AppendRequestProto { src: src.into(), client_name: Writer::HOLDER.into(), flag: None };
        client.call("append", &request).message::<AppendResponseProto>()
    };
    let opened = append("/partial");
    let block = opened.block.unwrap();
    assert_eq!((block.b, block.offset, block.locs.len()), (partial, 0, 1));
    assert_eq!(opened.stat.unwrap().length, 5);
    assert_eq!(append("/full").block, None);
}

#[test]
fn flushed_data_of_an_open_file_counts() {
    let server = start();
    let _datanode = Datanode::start(&server, "a");
    let mut writer = Writer::create(&server, "/f");
    writer.add_block(None);
    let fsync = FsyncRequestProto {
        src: "/f".into(),
        client: Writer::HOLDER.into(),
        last_block_length: Some(9),
        file_id: writer.inode,
    };
    writer.client.call("fsync", &fsync).message::<()>();
    let open = locations(&mut writer.client, "/f", 0, 1);
    assert_eq!((open.file_length, open.last_block.unwrap().b.num_bytes()), (0, 9));
}

#[test]
fn a_flush_follows_a_renamed_file_and_needs_its_lease() {
    let server = start();
    let mut writer = Writer::create(&server, "/f");
    let fsync = |client: &str| FsyncRequestProto {
        src: "/former-name".into(),
        client: client.into(),
        last_block_length: None,
        file_id: writer.inode,
    };
    writer.client.call("fsync", &fsync(Writer::HOLDER)).message::<()>();
    assert_eq!(writer.client.call("fsync", &fsync("other")).exception().0, "LeaseExpiredException");
}

#[test]
fn a_datanode_that_is_not_registered_gets_the_register_command() {
    let first = start();
    let mut datanode = Datanode::start(&first, "a");
    let block = write_file(&first, &mut datanode, "/f", 5);
    // This server has the same cluster, and does not know the DataNode.
    let second = start();
    datanode.client = Client::new(&second, "any-user");
    datanode
        .client
        .call_protocol(DATANODE, "versionRequest", &())
        .message::<VersionResponseProto>();
    let commands = datanode.heartbeat().cmds;
    assert_eq!(commands.len(), 1);
    assert_eq!(commands[0].cmd_type(), CommandType::RegisterCommand);
    assert!(commands[0].register_cmd.is_some());
    let command = datanode.full_report(&[&block]).cmd.unwrap();
    assert_eq!(command.cmd_type(), CommandType::RegisterCommand);
    datanode.has_received(&block);

    datanode.register();
    assert!(datanode.heartbeat().cmds.is_empty());
    assert_eq!(datanode.full_report(&[&block]).cmd, None);
}

#[test]
fn only_a_datanode_of_another_cluster_is_rejected() {
    let server = start();
    let mut datanode = Datanode::start(&server, "a");
    datanode.registration.storage_info.cluster_id = "CID-other".into();
    let request = datanode.heartbeat_request();
    let response = datanode.client.call_protocol(DATANODE, "sendHeartbeat", &request);
    let (class, message) = response.exception();
    assert_eq!(class, "UnregisteredNodeException");
    assert!(message.contains("belongs to the cluster CID-other"), "{message}");
}

#[test]
fn only_the_active_server_reports_itself_as_active_to_datanodes() {
    let server = start();
    let mut datanode = Datanode::start(&server, "a");
    let status = datanode.heartbeat().ha_status;
    assert_eq!(status.state(), State::Active);
    assert!(status.txid > 0);
    for (role, expected) in [(Role::Standby, State::Standby), (Role::Observer, State::Observer)] {
        server.backend.set_state(role);
        assert_eq!(datanode.heartbeat().ha_status.state(), expected);
        let version = datanode.client.call_protocol(DATANODE, "versionRequest", &());
        assert_eq!(version.message::<VersionResponseProto>().info.state(), expected);
    }
}

#[test]
fn an_observer_sends_clients_to_the_active_server_if_it_knows_no_replica() {
    let server = start();
    let mut datanode = Datanode::start(&server, "a");
    let block = write_file(&server, &mut datanode, "/f", 5);
    server.backend.set_state(Role::Observer);
    let mut reader = Client::new(&server, "hdfs");
    reader.state_id = Some(0);
    assert_eq!(locations(&mut reader, "/f", 0, 5).blocks[0].locs.len(), 1);
    datanode.report(&block, BlockStatus::Deleted);
    let request = GetBlockLocationsRequestProto { src: "/f".into(), offset: 0, length: 5 };
    let (class, _) = reader.call("getBlockLocations", &request).exception();
    assert_eq!(class, "ObserverRetryOnActiveException");
}

#[test]
fn a_block_is_corrupt_when_all_its_replicas_are() {
    let server = start();
    let [mut first, mut second] = ["a", "b"].map(|name| Datanode::start(&server, name));
    let block = write_file(&server, &mut first, "/f", 5);
    let mut reader = Client::new(&server, "hdfs");
    let mut located = || {
        let found = locations(&mut reader, "/f", 0, 5).blocks.remove(0);
        (found.corrupt, found.locs.len())
    };
    let short = ExtendedBlockProto { num_bytes: Some(4), ..block.clone() };
    second.has_received(&short);
    assert_eq!(located(), (false, 1));
    first.report(&block, BlockStatus::Deleted);
    assert_eq!(located(), (true, 1));
}

#[test]
fn datanodes_and_their_space_are_reported_to_superusers() {
    let server = start();
    let _datanodes = ["a", "b"].map(|name| Datanode::start(&server, name));
    let mut client = Client::new(&server, "hdfs");
    let mut report = |kind: DatanodeReportTypeProto| {
        let request = GetDatanodeReportRequestProto { r#type: kind.into() };
        let response = client.call("getDatanodeReport", &request);
        response.message::<GetDatanodeReportResponseProto>().di
    };
    assert!(report(DatanodeReportTypeProto::Dead).is_empty());
    let live = report(DatanodeReportTypeProto::Live);
    assert_eq!(live.len(), 2);
    assert_eq!(live[0].id.host_name, "a.example");
    assert!(live[0].last_update().abs_diff(live[0].last_block_report_time()) < 60_000);
    assert_eq!((live[0].capacity(), live[0].remaining()), (100 << 30, 90 << 30));

    let request =
        GetDatanodeStorageReportRequestProto { r#type: DatanodeReportTypeProto::All.into() };
    let storages: GetDatanodeStorageReportResponseProto =
        client.call("getDatanodeStorageReport", &request).message();
    assert_eq!(storages.datanode_storage_reports.len(), 2);
    assert_eq!(storages.datanode_storage_reports[0].storage_reports.len(), 1);

    let stats: GetFsStatsResponseProto = client.call("getFsStats", &()).message();
    assert_eq!((stats.capacity, stats.used, stats.remaining), (200 << 30, 2 << 30, 180 << 30));

    let mut joe = Client::new(&server, "joe");
    let request = GetDatanodeReportRequestProto { r#type: DatanodeReportTypeProto::All.into() };
    assert_eq!(joe.call("getDatanodeReport", &request).exception().0, "AccessControlException");
}
