//! Full and incremental reports of replicas.
//!
//! They can be the largest requests. So they are decoded in parts, and each part needs little more
//! memory than it has on the wire.
//!
//! Both may be larger than other requests ([`crate::Limits::max_report`]). A DataNode never splits
//! an incremental report, however many events it has collected while a server was away.

use std::sync::Arc;
use std::time::{Duration, Instant};

use metafs_datanodes::{
    Datanodes, FullReportError, NotRegistered, Replica, ReplicaEvent, ReplicaState, report,
};
use metafs_frontend::Role;
use prost::Message as _;
use tokio::sync::Semaphore;

use super::{check_cluster, register_command};
use crate::call::{Call, CallResult, decode, decode_nested, encode};
use crate::datanodes::storage_kind;
use crate::error::RpcError;
use crate::proto::hdfs::DatanodeStorageProto;
use crate::proto::hdfs::datanode::received_deleted_block_info_proto::BlockStatus;
use crate::proto::hdfs::datanode::{
    BlockReportContextProto, BlockReportResponseProto, DatanodeRegistrationProto,
    ReceivedDeletedBlockInfoProto, StorageBlockReportProto,
};
use crate::wire::{self, WireError};

/// Maximum number of events that are processed at a time. Other calls run in between.
const MAX_EVENTS: usize = 1000;

/// A smaller part of a report counts as this large, because each part takes the lock.
const MIN_EVENTS: usize = 20;

/// How late a standby answers an incremental report; see [`answer_delay`].
const STANDBY_DELAY: Duration = Duration::from_millis(100);

/// How late the other servers answer an incremental report of a busy DataNode.
const BUSY_DELAY: Duration = Duration::from_millis(2);

/// Limits the threads of full reports, which may come without a lease. Raft needs the same pool.
static FULL_REPORTS: Semaphore = Semaphore::const_new(64);

/// A report whose storages are not decoded yet.
struct Report<'a> {
    registration: DatanodeRegistrationProto,
    storages: Vec<&'a [u8]>,
    /// Empty in an incremental report.
    context: BlockReportContextProto,
}

/// Decodes a `BlockReportRequestProto` or a `BlockReceivedAndDeletedRequestProto`. The fields that
/// both have are the same.
fn decode_report(request: &[u8]) -> Result<Report<'_>, RpcError> {
    let (mut registration, mut storages, mut context) = (&b""[..], Vec::new(), &b""[..]);
    for (number, content) in wire::split(request).map_err(undecodable)? {
        match number {
            1 => registration = content,
            3 => storages.push(content),
            4 => context = content,
            _ => {}
        }
    }
    let registration = decode_nested(registration)?;
    Ok(Report { registration, storages, context: decode(context)? })
}

fn undecodable(error: WireError) -> RpcError {
    RpcError::undecodable_request(&error)
}

/// Replaces what is known about the replicas of one or more storages.
pub(super) async fn full(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let Report { registration, storages, context } = decode_report(request)?;
    check_cluster(call, &registration).await?;
    let is_large = request.len() > call.server.limits.max_frame;
    let storages = decode_storages(storages, is_large).await?;
    let backend = Arc::clone(&call.server.backend);
    let uuid = registration.datanode_id.datanode_uuid;
    let permit = FULL_REPORTS.acquire().await;
    let process = move || {
        let _permit = permit;
        process_full(backend.datanodes(), &uuid, storages, &context)
    };
    let stopped = |_| RpcError::io("The server stopped while it processed the report");
    let command = match tokio::task::spawn_blocking(process).await.map_err(stopped)? {
        Ok(()) => None,
        Err(FullReportError::NotRegistered(_)) => Some(register_command()),
        Err(error) => return Err(RpcError::io(error.to_string())),
    };
    encode(&BlockReportResponseProto { cmd: command })
}

/// Decodes the storages of a full report field by field. Other calls run in between.
async fn decode_storages(
    storages: Vec<&[u8]>,
    is_large: bool,
) -> Result<Vec<StorageBlockReportProto>, RpcError> {
    /// A list of replicas has a field for each 64 KiB, and a storage has a few others.
    const MAX_FIELDS: usize = 16 << 10;
    /// The list in the form before Hadoop 2.7, which needs up to eight times its size in memory.
    const OLD_LIST: usize = 2;
    /// The storage itself: a message, whose fields must be counted.
    const STORAGE: usize = 1;
    let (mut reports, mut fields) = (Vec::new(), 0);
    for mut rest in storages {
        let mut report = StorageBlockReportProto::default();
        while !rest.is_empty() {
            let before = rest;
            let (number, content) = wire::take_field(&mut rest).map_err(undecodable)?;
            fields += 1;
            if fields > MAX_FIELDS || is_large && number == OLD_LIST {
                return Err(RpcError::io("A large block report must have buffers of 64 KiB"));
            }
            let field = &before[..before.len() - rest.len()];
            match number {
                STORAGE => report.storage = decode_nested(content)?,
                _ => report.merge(field).map_err(|error| undecodable(error.into()))?,
            }
            tokio::task::coop::consume_budget().await;
        }
        reports.push(report);
    }
    Ok(reports)
}

/// Processes a request of a full report. Blocks for up to a second.
fn process_full(
    datanodes: &Datanodes,
    uuid: &str,
    storages: Vec<StorageBlockReportProto>,
    context: &BlockReportContextProto,
) -> Result<(), FullReportError> {
    for report in storages {
        let StorageBlockReportProto { storage, blocks, number_of_blocks, blocks_buffers } = report;
        let kind = storage_kind(storage.storage_type());
        match number_of_blocks {
            Some(count) => {
                let replicas = report::from_buffers(count, &blocks_buffers);
                datanodes.full_report(uuid, &storage.storage_uuid, kind, replicas)?;
            }
            None => {
                let replicas = report::from_numbers(&blocks);
                datanodes.full_report(uuid, &storage.storage_uuid, kind, replicas)?;
            }
        }
    }
    // A report may have a request for each storage.
    if context.cur_rpc >= context.total_rpcs.saturating_sub(1) {
        datanodes.finish_report(uuid, context.lease_id());
    }
    Ok(())
}

/// Adds and removes replicas.
pub(super) async fn incremental(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let Report { registration, storages, context: _ } = decode_report(request)?;
    check_cluster(call, &registration).await?;
    let (datanodes, uuid) = (call.backend().datanodes(), &registration.datanode_id.datanode_uuid);
    let (mut count, mut in_turn) = (0, 0);
    for mut report in storages {
        let storage = storage_of(report).await?;
        let kind = storage_kind(storage.storage_type());
        while !report.is_empty() {
            let infos = take_events(&mut report)?;
            let cost = infos.len().max(MIN_EVENTS);
            // After a pause, the report waits behind the calls of all other DataNodes again. So
            // the few events of each disk share a turn.
            if in_turn + cost > MAX_EVENTS {
                in_turn = 0;
                tokio::task::yield_now().await;
            }
            count += infos.len();
            in_turn += cost;
            for ReceivedDeletedBlockInfoProto { block, delete_hint, .. } in &infos {
                if let Some(source) = delete_hint.as_ref().filter(|uuid| !uuid.is_empty()) {
                    datanodes.mark_moved(source, block.block_id, Instant::now());
                }
            }
            let events: Vec<_> = infos.iter().map(event_of).collect();
            let result = datanodes.incremental_report(uuid, &storage.storage_uuid, kind, &events);
            if let Err(NotRegistered) = result {
                // The answer to its next heartbeat makes the DataNode send a full report.
                return Ok(Vec::new());
            }
        }
    }
    if let Some(delay) = answer_delay(call.backend().ha_state(), count) {
        tokio::time::sleep(delay).await;
    }
    Ok(Vec::new())
}

/// Gives up an incremental report for which there is no memory, and asks for a full one.
///
/// The caller answers with success, because a DataNode repeats a rejected report for ever. `head`
/// has the first bytes after the header of the call. `None`: they name no DataNode.
pub(crate) fn discard_incremental(datanodes: &Datanodes, mut head: &[u8]) -> Option<()> {
    let _method = wire::take_slice(&mut head).ok()?;
    let bytes = prost::decode_length_delimiter(&mut head).ok()?;
    let (1, registration) = wire::take_field(&mut head).ok()? else { return None };
    let registration: DatanodeRegistrationProto = decode_nested(registration).ok()?;
    let uuid = registration.datanode_id.datanode_uuid;
    tracing::warn!(uuid, bytes, "no memory for an incremental report; asking for a full one");
    datanodes.require_registration(&uuid);
    Some(())
}

/// Returns how long the answer to an incremental report with `count` events waits.
///
/// The DataNode collects its next events meanwhile, so a busy one sends far fewer reports. Its
/// reports to other servers do not wait. Clients wait for reports, except for those to a standby.
fn answer_delay(role: Role, count: usize) -> Option<Duration> {
    match role {
        Role::Standby => Some(STANDBY_DELAY),
        _ => (count > 1).then_some(BUSY_DELAY),
    }
}

/// Returns the storage of a `StorageReceivedDeletedBlocksProto`. It follows the events.
async fn storage_of(mut report: &[u8]) -> Result<DatanodeStorageProto, RpcError> {
    let (mut found, mut fields) = (&b""[..], 0);
    while !report.is_empty() {
        let before = report;
        match wire::take_field(&mut report).map_err(undecodable)? {
            // The UUID alone, which is also the first field of a storage.
            (1, _) if found.is_empty() => found = &before[..before.len() - report.len()],
            (3, storage) => found = storage,
            _ => {}
        }
        fields += 1;
        if fields % MAX_EVENTS == 0 {
            tokio::task::coop::consume_budget().await;
        }
    }
    decode_nested(found)
}

/// Removes the next events from a `StorageReceivedDeletedBlocksProto`.
fn take_events(report: &mut &[u8]) -> Result<Vec<ReceivedDeletedBlockInfoProto>, RpcError> {
    let mut events = Vec::new();
    for _ in 0..MAX_EVENTS {
        if report.is_empty() {
            break;
        }
        if let (2, event) = wire::take_field(report).map_err(undecodable)? {
            events.push(decode_nested(event)?);
        }
    }
    Ok(events)
}

fn event_of(info: &ReceivedDeletedBlockInfoProto) -> (Replica, ReplicaEvent) {
    let (event, state) = match info.status() {
        BlockStatus::Receiving => (ReplicaEvent::Receiving, ReplicaState::BeingWritten),
        BlockStatus::Received => (ReplicaEvent::Received, ReplicaState::Finalized),
        BlockStatus::Deleted => (ReplicaEvent::Deleted, ReplicaState::Finalized),
    };
    let replica = Replica {
        block: info.block.block_id,
        generation_stamp: info.block.gen_stamp,
        length: info.block.num_bytes(),
        state,
    };
    (replica, event)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::hdfs::BlockProto;
    use crate::proto::hdfs::datanode::StorageReceivedDeletedBlocksProto;

    fn info(id: u64, status: BlockStatus) -> ReceivedDeletedBlockInfoProto {
        ReceivedDeletedBlockInfoProto {
            block: BlockProto { block_id: id, gen_stamp: 1001, num_bytes: Some(5) },
            status: status.into(),
            delete_hint: None,
        }
    }

    #[test]
    fn servers_with_clients_answer_an_idle_datanode_at_once() {
        for role in [Role::Active, Role::Observer] {
            assert_eq!((answer_delay(role, 1), answer_delay(role, 2)), (None, Some(BUSY_DELAY)));
        }
        assert_eq!(answer_delay(Role::Standby, 1), Some(STANDBY_DELAY));
    }

    #[tokio::test]
    async fn events_are_decoded_in_parts() {
        let storage = DatanodeStorageProto { storage_uuid: "DS-1".into(), ..Default::default() };
        let report = StorageReceivedDeletedBlocksProto {
            storage_uuid: "DS-old".into(),
            blocks: (0..2500).map(|id| info(id, BlockStatus::Received)).collect(),
            storage: Some(storage.clone()),
        }
        .encode_to_vec();
        assert_eq!(storage_of(&report).await.unwrap(), storage);
        let (mut rest, mut ids, mut parts) = (&report[..], Vec::new(), 0);
        while !rest.is_empty() {
            ids.extend(take_events(&mut rest).unwrap().iter().map(|info| info.block.block_id));
            parts += 1;
        }
        assert_eq!((ids, parts), ((0..2500).collect(), 3));
    }

    #[test]
    fn events_describe_what_happened_to_a_replica() {
        let replica = |state| Replica { block: 7, generation_stamp: 1001, length: 5, state };
        for (status, event, state) in [
            (BlockStatus::Receiving, ReplicaEvent::Receiving, ReplicaState::BeingWritten),
            (BlockStatus::Received, ReplicaEvent::Received, ReplicaState::Finalized),
            (BlockStatus::Deleted, ReplicaEvent::Deleted, ReplicaState::Finalized),
        ] {
            assert_eq!(event_of(&info(7, status)), (replica(state), event));
        }
    }

    #[tokio::test]
    async fn old_reports_name_only_the_uuid_of_the_storage() {
        let report =
            StorageReceivedDeletedBlocksProto { storage_uuid: "DS-1".into(), ..Default::default() };
        assert_eq!(storage_of(&report.encode_to_vec()).await.unwrap().storage_uuid, "DS-1");
    }

    #[test]
    fn invalid_reports_are_errors() {
        for bytes in [&b"\x1a\x05ab"[..], b"\x0b", b"\xff"] {
            assert!(decode_report(bytes).is_err(), "{bytes:?}");
        }
        assert!(matches!(wire::split(&[8_u8, 0].repeat(3000)), Err(WireError::TooManyFields)));
    }
}
