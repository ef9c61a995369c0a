//! What a simulated DataNode tells one server. After an error it waits for its next heartbeat, and
//! it registers and reports again when the server asks.

use std::cell::RefCell;
use std::collections::HashSet;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use metafs_e2e::cluster::{SUPERUSER, TIMEOUT};
use metafs_e2e::rpc::{Connection, Session};
use metafs_e2e::simulated_datanode::{PROTOCOL, encode_report};
use metafs_rpc::proto::hdfs::datanode::{
    BlockReceivedAndDeletedRequestProto, BlockReportContextProto, BlockReportRequestProto,
    DatanodeRegistrationProto, HeartbeatRequestProto, HeartbeatResponseProto,
    RegisterDatanodeRequestProto, StorageBlockReportProto, StorageReceivedDeletedBlocksProto,
};
use metafs_rpc::proto::hdfs::{
    DatanodeIdProto, DatanodeStorageProto, StorageReportProto, VersionResponseProto,
};
use prost::Message;
use tokio::sync::Mutex;
use tokio::time::{Instant, MissedTickBehavior, interval_at};

use super::fleet::{Event, FIRST_PORT, Fleet};

const DISK_BYTES: u64 = 16 << 40;

/// A server as the DataNodes see it.
pub struct Endpoint {
    address: SocketAddr,
    /// One for each host.
    connections: Vec<Mutex<(Session, Option<Connection>)>>,
    /// The DataNodes whose full report it has accepted. Clear this when the server stops.
    pub reported: RefCell<HashSet<u64>>,
    pub last_error: RefCell<Option<String>>,
}

impl Endpoint {
    /// Lets all DataNodes talk to a server, in tasks of the current `LocalSet`.
    pub fn connect(fleet: &Rc<Fleet>, address: SocketAddr, heartbeat: Duration) -> Rc<Self> {
        let unconnected = |_| {
            let mut session = Session::new(SUPERUSER);
            (session.state_id, session.timeout) = (None, 2 * TIMEOUT);
            Mutex::new((session, None))
        };
        let server = Rc::new(Self {
            address,
            connections: (0..fleet.topology.hosts()).map(unconnected).collect(),
            reported: RefCell::default(),
            last_error: RefCell::default(),
        });
        for number in 0..fleet.topology.datanodes {
            let link = Link {
                fleet: Rc::clone(fleet),
                server: Rc::clone(&server),
                number,
                stage: Stage::Unknown,
                registration: DatanodeRegistrationProto::default(),
                pool: String::new(),
                unsent: Vec::new(),
            };
            tokio::task::spawn_local(link.run(heartbeat));
        }
        server
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Unknown,
    Registered,
    Reported,
}

struct Link {
    fleet: Rc<Fleet>,
    server: Rc<Endpoint>,
    number: u64,
    stage: Stage,
    registration: DatanodeRegistrationProto,
    pool: String,
    unsent: Vec<Event>,
}

impl Link {
    async fn run(mut self, heartbeat: Duration) {
        let mut events = self.fleet.subscribe(self.number);
        let share = self.number as f64 / self.fleet.topology.datanodes as f64;
        let mut heartbeats = interval_at(Instant::now() + heartbeat.mul_f64(share), heartbeat);
        heartbeats.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let mut is_answered = false;
        loop {
            let result = tokio::select! {
                _ = heartbeats.tick() => self.keep_in_touch().await,
                count = events.recv_many(&mut self.unsent, usize::MAX) => match count {
                    0 => return,
                    _ if is_answered => self.send_events().await,
                    _ => continue,
                },
            };
            is_answered = result.is_ok();
            if let Err(error) = result {
                *self.server.last_error.borrow_mut() = Some(format!("{error:#}"));
            }
        }
    }

    async fn keep_in_touch(&mut self) -> anyhow::Result<()> {
        if self.stage != Stage::Unknown {
            self.send_heartbeat().await?;
        }
        if self.stage == Stage::Unknown {
            self.register().await?;
            self.send_heartbeat().await?;
        }
        self.send_events().await
    }

    async fn register(&mut self) -> anyhow::Result<()> {
        let VersionResponseProto { info } = self.call("versionRequest", &()).await?;
        let address = self.fleet.topology.address(self.number);
        self.pool = info.block_pool_id;
        self.registration = DatanodeRegistrationProto {
            datanode_id: DatanodeIdProto {
                ip_addr: address.to_string(),
                host_name: address.to_string(),
                datanode_uuid: format!("datanode-{}", self.number),
                xfer_port: FIRST_PORT + self.number as u32,
                ..Default::default()
            },
            storage_info: info.storage_info,
            software_version: info.software_version,
            ..Default::default()
        };
        let request = RegisterDatanodeRequestProto { registration: self.registration.clone() };
        self.call::<()>("registerDatanode", &request).await?;
        self.stage = Stage::Registered;
        Ok(())
    }

    /// A full report follows if the answer has a lease for it.
    async fn send_heartbeat(&mut self) -> anyhow::Result<()> {
        let report = |disk| StorageReportProto {
            capacity: Some(DISK_BYTES),
            remaining: Some(DISK_BYTES),
            storage: Some(self.storage(disk)),
            ..Default::default()
        };
        let request = HeartbeatRequestProto {
            registration: self.registration.clone(),
            reports: (0..self.fleet.topology.disks as usize).map(report).collect(),
            request_full_block_report_lease: Some(self.stage == Stage::Registered),
            ..Default::default()
        };
        let HeartbeatResponseProto { cmds, full_block_report_lease_id: lease, .. } =
            self.call("sendHeartbeat", &request).await?;
        for command in cmds {
            if command.register_cmd.is_some() {
                self.stage = Stage::Unknown;
            } else if let Some(command) = &command.blk_cmd {
                self.fleet.carry_out(self.number, command);
            }
        }
        if self.stage == Stage::Registered && lease.is_some_and(|lease| lease != 0) {
            self.send_report(lease).await?;
        }
        Ok(())
    }

    async fn send_report(&mut self, lease_id: Option<u64>) -> anyhow::Result<()> {
        let disks = self.fleet.replicas(self.number).into_iter().enumerate();
        let reports = disks.map(|(disk, blocks)| StorageBlockReportProto {
            storage: self.storage(disk),
            ..encode_report(blocks.into_iter())
        });
        let request = BlockReportRequestProto {
            registration: self.registration.clone(),
            block_pool_id: self.pool.clone(),
            reports: reports.collect(),
            context: Some(BlockReportContextProto {
                total_rpcs: 1,
                lease_id,
                ..Default::default()
            }),
        };
        self.call::<()>("blockReport", &request).await?;
        self.stage = Stage::Reported;
        self.server.reported.borrow_mut().insert(self.number);
        Ok(())
    }

    async fn send_events(&mut self) -> anyhow::Result<()> {
        if self.unsent.is_empty() {
            return Ok(());
        }
        let topology = self.fleet.topology;
        let of_disk = |disk: usize| {
            let is_here = |it: &&Event| topology.disk(self.number, it.block.block_id) == disk;
            StorageReceivedDeletedBlocksProto {
                storage_uuid: self.storage(disk).storage_uuid,
                blocks: self.unsent.iter().filter(is_here).cloned().collect(),
                storage: Some(self.storage(disk)),
            }
        };
        let disks = (0..topology.disks as usize).map(of_disk);
        let request = BlockReceivedAndDeletedRequestProto {
            registration: self.registration.clone(),
            block_pool_id: self.pool.clone(),
            blocks: disks.filter(|disk| !disk.blocks.is_empty()).collect(),
        };
        self.call::<()>("blockReceivedAndDeleted", &request).await?;
        self.unsent.clear();
        Ok(())
    }

    fn storage(&self, disk: usize) -> DatanodeStorageProto {
        let storage_uuid = format!("DS-{}-{disk}", self.number);
        DatanodeStorageProto { storage_uuid, ..Default::default() }
    }

    async fn call<A: Message + Default>(
        &self,
        method: &str,
        request: &impl Message,
    ) -> anyhow::Result<A> {
        let Endpoint { address, connections, .. } = &*self.server;
        let mut host = connections[self.number as usize % connections.len()].lock().await;
        let (session, idle) = &mut *host;
        let source = self.fleet.topology.address(self.number);
        let mut connection = match idle.take() {
            Some(connection) => connection,
            None => Connection::open_from(session, source, *address).await?,
        };
        let id = session.new_call_id();
        let answer = connection.call_with_id(session, id, 0, PROTOCOL, method, request).await?;
        *idle = Some(connection);
        Ok(answer?)
    }
}
