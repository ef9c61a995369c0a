//! What this server knows about DataNodes and blocks. The leader knows the most.

use std::time::Instant;

use axum::response::Response;
use metafs_datanodes::{AdminState, DatanodeInfo, Datanodes};
use metafs_namespace::FsError;
use metafs_ports::Client;
use serde::Serialize;

use crate::json;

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
    /// The storage types on which those blocks find no room.
    awaited_types: Vec<&'static str>,
    version: String,
    failed_disks: u32,
    disks: Vec<Disk>,
}

#[derive(Serialize)]
struct Disk {
    id: String,
    kind: &'static str,
    failed: bool,
    capacity: u64,
    used: u64,
    remaining: u64,
}

pub(crate) fn datanodes(known: &Datanodes, client: &Client) -> Result<Response, FsError> {
    let all = known.datanodes(Instant::now()).into_iter().map(|info| describe(known, info));
    json::answer(&Vec::from_iter(all), client)
}

fn describe(known: &Datanodes, info: DatanodeInfo) -> Datanode {
    let disks = info.storages.iter().map(|report| Disk {
        id: report.storage.clone(),
        kind: report.kind.name(),
        failed: report.failed,
        capacity: report.capacity,
        used: report.used,
        remaining: report.remaining,
    });
    let awaited = known.types_awaited_by(&info.registration.uuid);
    Datanode {
        name: format!("{}:{}", info.registration.host_name, info.registration.data_port),
        address: info.registration.address(),
        rack: info.rack,
        live: info.is_live,
        state: info.admin_state,
        silent_ms: info.silent_ms,
        replicas: info.replicas,
        needed: known.blocks_that_need(&info.registration.uuid),
        awaited_types: awaited.iter().map(|own| own.name()).collect(),
        version: info.registration.version.to_string(),
        failed_disks: info.failed_volumes,
        disks: disks.collect(),
    }
}
