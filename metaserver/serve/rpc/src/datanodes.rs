//! Converts between types of [`metafs_datanodes`] and Hadoop's messages, for several protocols.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use metafs_datanodes::{
    AdminState, DatanodeInfo, Location, Registration, StorageKind, StorageReport,
};
pub(crate) use metafs_frontend::storage_type;
use metafs_namespace::access::Access;
use metafs_namespace::blocks::Block;
use metafs_namespace::striping::GroupId;
use metafs_namespace::{ErrorKind, Failure};
use metafs_types::wall_clock::now_ms;

use crate::call::{Call, CallResult, decode_nested};
use crate::file_rights::{self, Subject};
use crate::groups;
use crate::proto::hdfs::datanode_info_proto::AdminState as AdminStateProto;
use crate::proto::hdfs::{
    BlockProto, DatanodeIdProto, DatanodeInfoProto, DatanodeStorageProto, ExtendedBlockProto,
    LocatedBlockProto, ReportBadBlocksRequestProto, StorageReportProto, StorageTypeProto,
};

const MAX_VERSION_LENGTH: usize = 100;

/// Returns the identity of a DataNode at this address.
pub(crate) fn registration(id: &DatanodeIdProto, ip: IpAddr, version: &str) -> Registration {
    Registration {
        uuid: id.datanode_uuid.clone(),
        ip,
        host_name: id.host_name.clone(),
        data_port: id.xfer_port,
        http_port: id.info_port,
        https_port: id.info_secure_port(),
        rpc_port: id.ipc_port,
        version: version[..version.floor_char_boundary(MAX_VERSION_LENGTH)].into(),
    }
}

/// Clients append a colon and the port, so an IPv6 address needs its brackets.
pub(crate) fn ip_addr(ip: IpAddr) -> String {
    if ip.is_ipv6() { format!("[{ip}]") } else { ip.to_string() }
}

pub(crate) fn datanode_id(registration: Registration) -> DatanodeIdProto {
    let Registration { uuid, ip, host_name, data_port, http_port, https_port, rpc_port, .. } =
        registration;
    DatanodeIdProto {
        ip_addr: ip_addr(ip),
        host_name,
        datanode_uuid: uuid,
        xfer_port: data_port,
        info_port: http_port,
        ipc_port: rpc_port,
        info_secure_port: Some(https_port),
    }
}

pub(crate) fn storage_kind(kind: StorageTypeProto) -> StorageKind {
    match kind {
        StorageTypeProto::Disk => StorageKind::Disk,
        StorageTypeProto::Ssd => StorageKind::Ssd,
        StorageTypeProto::Archive => StorageKind::Archive,
        StorageTypeProto::RamDisk => StorageKind::RamDisk,
        StorageTypeProto::Provided => StorageKind::Provided,
        StorageTypeProto::Nvdimm => StorageKind::Nvdimm,
    }
}

pub(crate) fn storage_report(report: StorageReportProto) -> StorageReport {
    let (failed, capacity, used) = (report.failed(), report.capacity(), report.dfs_used());
    let (remaining, block_pool_used) = (report.remaining(), report.block_pool_used());
    let non_dfs_used = report.non_dfs_used();
    let (storage, kind) = match report.storage {
        Some(storage) => (storage.storage_uuid.clone(), storage_kind(storage.storage_type())),
        None => (report.storage_uuid, StorageKind::default()),
    };
    StorageReport {
        storage,
        kind,
        failed,
        capacity,
        used,
        remaining,
        block_pool_used,
        non_dfs_used,
    }
}

pub(crate) fn storage_report_to_proto(report: StorageReport) -> StorageReportProto {
    let StorageReport {
        storage,
        kind,
        failed,
        capacity,
        used,
        remaining,
        block_pool_used,
        non_dfs_used,
    } = report;
    StorageReportProto {
        storage_uuid: storage.clone(),
        failed: Some(failed),
        capacity: Some(capacity),
        dfs_used: Some(used),
        remaining: Some(remaining),
        block_pool_used: Some(block_pool_used),
        storage: Some(DatanodeStorageProto {
            storage_uuid: storage,
            state: None,
            storage_type: Some(storage_type(kind).into()),
        }),
        non_dfs_used: Some(non_dfs_used),
        mount: None,
    }
}

/// Returns a DataNode with the totals of its storages.
pub(crate) fn datanode_info(datanode: DatanodeInfo) -> DatanodeInfoProto {
    let sum = |field: fn(&StorageReport) -> u64| Some(datanode.total(field));
    let admin_state = match datanode.admin_state {
        AdminState::InService => AdminStateProto::Normal,
        AdminState::Decommissioning => AdminStateProto::DecommissionInprogress,
        AdminState::Decommissioned => AdminStateProto::Decommissioned,
        AdminState::EnteringMaintenance => AdminStateProto::EnteringMaintenance,
        AdminState::InMaintenance => AdminStateProto::InMaintenance,
    };
    let now = now_ms().cast_unsigned();
    DatanodeInfoProto {
        capacity: sum(|storage| storage.capacity),
        dfs_used: sum(|storage| storage.used),
        remaining: sum(|storage| storage.remaining),
        block_pool_used: sum(|storage| storage.block_pool_used),
        non_dfs_used: sum(|storage| storage.non_dfs_used),
        last_update: Some(now.saturating_sub(datanode.silent_ms)),
        last_block_report_time: datanode.reported_ms.map(|age| now.saturating_sub(age)),
        xceiver_count: Some(datanode.transfers),
        location: Some(datanode.rack),
        admin_state: Some(admin_state.into()),
        num_blocks: Some(u32::try_from(datanode.replicas).unwrap_or(u32::MAX)),
        id: datanode_id(datanode.registration),
        ..DatanodeInfoProto::default()
    }
}

/// How long a call waits for the report of a replica that was just written.
///
/// DataNodes send it within milliseconds. Clients that get an error or false pause for 400 ms.
pub(crate) const REPORT_TIMEOUT: Duration = Duration::from_millis(300);

pub(crate) fn block(proto: &ExtendedBlockProto) -> Block {
    Block {
        id: proto.block_id,
        generation_stamp: proto.generation_stamp,
        length: proto.num_bytes(),
    }
}

pub(crate) fn block_to_proto(block: Block) -> BlockProto {
    let Block { id, generation_stamp, length } = block;
    BlockProto { block_id: id, gen_stamp: generation_stamp, num_bytes: Some(length) }
}

/// Returns a block or a group with its DataNodes, and with empty tokens.
pub(crate) fn located_block(
    pool: &str,
    offset: u64,
    block: Block,
    locations: Vec<Location>,
) -> LocatedBlockProto {
    let Block { id, generation_stamp, length } = block;
    let b = ExtendedBlockProto {
        pool_id: pool.to_owned(),
        block_id: id,
        generation_stamp,
        num_bytes: Some(length),
    };
    // Clients know a group by this field, even if it is empty.
    let block_indices = GroupId::of(id).map(|_| Vec::new());
    let mut located =
        LocatedBlockProto { b, offset, block_indices, ..LocatedBlockProto::default() };
    add_locations(&mut located, locations);
    located
}

/// Adds DataNodes to a block. Each one needs a storage type and a storage id, which writers use.
pub(crate) fn add_locations(block: &mut LocatedBlockProto, locations: Vec<Location>) {
    for Location { datanode, storage, kind, index, .. } in locations {
        if let Some(index) = index {
            groups::add_index(block, index);
        }
        block.locs.push(datanode_info(datanode));
        block.storage_types.push(storage_type(kind).into());
        block.storage_ids.push(storage);
    }
}

/// Marks the replicas that a client has found damaged. In a secure cluster it must be a reader.
///
/// Only the active server accepts it, as in HDFS.
pub(crate) async fn report_bad_blocks(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let ReportBadBlocksRequestProto { blocks } = decode_nested(request)?;
    call.read_active(|_, _| Ok(())).await?;
    if call.backend().security().is_on() {
        for located in &blocks {
            let subject = Subject::Block(located.b.block_id);
            let check = call.read_active(|view, caller| {
                match file_rights::check(view, caller, subject, Access::READ) {
                    // The file was deleted during the read.
                    Err(Failure::Fs(error)) if error.kind == ErrorKind::FileNotFound => Ok(false),
                    result => result.map(|()| true),
                }
            });
            if check.await? {
                mark_damaged(call, located);
            }
            tokio::task::yield_now().await;
        }
    } else {
        blocks.iter().for_each(|located| mark_damaged(call, located));
    }
    Ok(Vec::new())
}

/// Marks the replicas of a block at its locations.
pub(crate) fn mark_damaged(call: &Call<'_>, located: &LocatedBlockProto) {
    let (block, reporter) = (block(&located.b), call.context.ip);
    for (position, datanode) in located.locs.iter().map(|own| &own.id.datanode_uuid).enumerate() {
        let block = Block { id: groups::replica_id(located, position), ..block };
        if call.backend().datanodes().mark_damaged(datanode, &block, Instant::now()) {
            tracing::warn!(%reporter, %block, datanode, "a replica is corrupt");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn storage_reports_keep_their_values() {
        let report = StorageReport {
            storage: "DS-1".into(),
            kind: StorageKind::Ssd,
            failed: true,
            capacity: 1,
            used: 2,
            remaining: 3,
            block_pool_used: 4,
            non_dfs_used: 5,
        };
        assert_eq!(storage_report(storage_report_to_proto(report.clone())), report);
    }

    #[test]
    fn storage_reports_of_old_datanodes_have_only_a_uuid() {
        let report = StorageReportProto { storage_uuid: "DS-1".into(), ..Default::default() };
        assert_eq!(
            storage_report(report),
            StorageReport { storage: "DS-1".into(), ..Default::default() }
        );
    }

    #[test]
    fn the_address_of_the_connection_replaces_that_of_the_registration() {
        let id = DatanodeIdProto {
            ip_addr: "127.0.0.1".into(),
            host_name: "dn-0.dn".into(),
            datanode_uuid: "uuid".into(),
            xfer_port: 9866,
            info_port: 9864,
            ipc_port: 9867,
            info_secure_port: Some(0),
        };
        let registered = registration(&id, [10, 0, 0, 7].into(), "3.4.2");
        assert_eq!(datanode_id(registered), DatanodeIdProto { ip_addr: "10.0.0.7".into(), ..id });
    }
}
