//! What this server knows about DataNodes and blocks. The leader knows the most.

use std::time::Instant;

use axum::response::Response;
use metafs_datanodes::{AdminState, BlocksStatus, DatanodeInfo, Datanodes};
use metafs_frontend::Client;
use metafs_namespace::FsError;
use serde::{Deserialize, Serialize};

use crate::json;

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Totals {
    pub live: u64,
    /// Without those that may be stopped: decommissioned ones, and those in maintenance.
    pub dead: u64,
    pub failed_disks: u64,
    pub capacity: u64,
    pub used: u64,
    pub remaining: u64,
    /// Blocks of which a DataNode has reported a replica.
    pub reported: u64,
    pub blocks: Option<BlocksStatus>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Datanode {
    name: String,
    address: String,
    rack: String,
    live: bool,
    state: AdminState,
    silent_ms: u64,
    replicas: u64,
    /// Blocks that still need it, if it leaves.
    needed: Option<u64>,
    failed_disks: u32,
    disks: Vec<Disk>,
}

#[derive(Serialize)]
struct Disk {
    id: String,
    kind: String,
    failed: bool,
    capacity: u64,
    used: u64,
    remaining: u64,
}

pub(crate) fn totals(known: &Datanodes) -> Totals {
    let space = known.capacity_in_service(Instant::now());
    let mut totals = Totals {
        capacity: space.capacity,
        used: space.used,
        remaining: space.remaining,
        reported: known.block_load().reported,
        blocks: known.blocks_status(),
        ..Totals::default()
    };
    for datanode in known.datanodes(Instant::now()) {
        match datanode.admin_state {
            _ if datanode.is_live => {
                totals.live += 1;
                totals.failed_disks += u64::from(datanode.failed_volumes);
            }
            AdminState::Decommissioned | AdminState::InMaintenance => {}
            _ => totals.dead += 1,
        }
    }
    totals
}

pub(crate) fn datanodes(known: &Datanodes, client: &Client) -> Result<Response, FsError> {
    let all = known.datanodes(Instant::now()).into_iter().map(|info| describe(known, info));
    json::answer(&Vec::from_iter(all), client)
}

fn describe(known: &Datanodes, info: DatanodeInfo) -> Datanode {
    let disks = info.storages.into_iter().map(|report| Disk {
        id: report.storage,
        kind: format!("{:?}", report.kind),
        failed: report.failed,
        capacity: report.capacity,
        used: report.used,
        remaining: report.remaining,
    });
    Datanode {
        name: format!("{}:{}", info.registration.host_name, info.registration.data_port),
        address: info.registration.address(),
        rack: info.rack,
        live: info.is_live,
        state: info.admin_state,
        silent_ms: info.silent_ms,
        replicas: info.replicas,
        needed: known.blocks_that_need(&info.registration.uuid),
        failed_disks: info.failed_volumes,
        disks: disks.collect(),
    }
}
