//! `DatanodeProtocol`, with which DataNodes register and report their replicas.
//!
//! A DataNode registers with every server, and sends its reports to all of them. Each server
//! answers from its own state, without a state id and without ReadIndex. Only the active server
//! sends commands that copy, recover or delete replicas.
//!
//! If a server does not know a DataNode after a restart, or counts it as dead, it answers with the
//! register command. The DataNode then registers again and sends a full report. An
//! UnregisteredNodeException would end the DataNode's connection to this server for good, so only a
//! DataNode of another cluster gets it.

mod address;
mod commands;
mod recovery;
mod reports;
mod slow;

use std::time::{Duration, Instant};

use metafs_datanodes::{Commands, Heartbeat, HeartbeatReply, NotRegistered, RegistrationError};
use metafs_frontend::replicas::BlockAccess;
use metafs_frontend::{Backend, Freshness};
use metafs_namespace::blocks::BlockPool;
use metafs_namespace::move_out::MoveOutPhase;

use crate::call::{Call, CallResult, decode_nested, encode};
use crate::datanodes;
use crate::error::RpcError;
use crate::method_table::method_table;
use crate::namespace_info::{ha_state, namespace_info};
use crate::proto::hdfs::datanode::{
    DatanodeCommandProto, DatanodeRegistrationProto, ErrorReportRequestProto,
    HeartbeatRequestProto, HeartbeatResponseProto, RegisterDatanodeRequestProto,
    RegisterDatanodeResponseProto,
};
use crate::proto::hdfs::nnha_status_heartbeat_proto::State;
use crate::proto::hdfs::{
    NnhaStatusHeartbeatProto, ReportBadBlocksRequestProto, StorageInfoProto, VersionResponseProto,
};
use commands::register_command;
pub(crate) use reports::discard_incremental;

method_table! {
    /// Runs a method of `DatanodeProtocol`.
    fn dispatch {
        "versionRequest" => version,
        "registerDatanode" => register,
        "sendHeartbeat" => heartbeat,
        "blockReport" => reports::full,
        "blockReceivedAndDeleted" => reports::incremental,
        "cacheReport" => cache_report,
        "errorReport" => error_report,
        "reportBadBlocks" => report_bad_blocks,
        "commitBlockSynchronization" => recovery::commit,
    }
}

method_table! {
    /// Runs a method of `DatanodeLifelineProtocol`.
    fn dispatch_lifeline {
        "sendLifeline" => lifeline,
    }
}

/// Returns what identifies the cluster. DataNodes ask before they register.
async fn version(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    // A DataNode repeats this call until it succeeds. So it waits here for the first block keys.
    BlockAccess::of(call.backend())?;
    encode(&VersionResponseProto { info: namespace_info(call.backend()).await? })
}

/// Checks that the DataNode belongs to this cluster. Returns the id of the block pool.
async fn check_cluster(
    call: &Call<'_>,
    registration: &DatanodeRegistrationProto,
) -> Result<String, RpcError> {
    let BlockPool { namespace_id, cluster_id, pool_id, creation_time, .. } =
        call.backend().block_pool().await?;
    let StorageInfoProto { namespce_id, cluster_id: theirs, c_time, layout_version: _ } =
        &registration.storage_info;
    if (*namespce_id, theirs, *c_time) == (namespace_id, &cluster_id, creation_time) {
        return Ok(pool_id);
    }
    let uuid = &registration.datanode_id.datanode_uuid;
    tracing::warn!(ip = %call.context.ip, uuid, cluster = theirs, "a DataNode of another cluster");
    Err(RpcError::application(
        "org.apache.hadoop.hdfs.protocol.UnregisteredNodeException",
        format!(
            "Unregistered server: the DataNode {uuid} belongs to the cluster {theirs} with the \
             namespace id {namespce_id}, and this server to {cluster_id} with {namespace_id}. Use \
             an empty data directory, or the servers of the other cluster"
        ),
    ))
}

async fn register(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let RegisterDatanodeRequestProto { mut registration } = decode_nested(request)?;
    check_cluster(call, &registration).await?;
    registration.keys = BlockAccess::of(call.backend())?.export();
    let version = &registration.software_version;
    let ip = Box::pin(address::find(call, &registration.datanode_id)).await?;
    let datanode = datanodes::registration(&registration.datanode_id, ip, version);
    call.backend().datanodes().register(datanode, Instant::now()).map_err(|error| match error {
        RegistrationError::NotListed(_) => RpcError::application(
            "org.apache.hadoop.hdfs.server.protocol.DisallowedDatanodeException",
            error.to_string(),
        ),
        _ => RpcError::io(error.to_string()),
    })?;
    call.backend()
        .datanodes()
        .set_outside(&registration.datanode_id.datanode_uuid, call.is_outside());
    // The DataNode sends this registration from now on.
    registration.datanode_id.ip_addr = datanodes::ip_addr(ip);
    encode(&RegisterDatanodeResponseProto { registration })
}

async fn heartbeat(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let request: HeartbeatRequestProto = decode_nested(request)?;
    let pool = check_cluster(call, &request.registration).await?;
    let backend = call.backend();
    if Box::pin(address::is_outdated(call, &request.registration.datanode_id)).await {
        backend.datanodes().require_registration(&request.registration.datanode_id.datanode_uuid);
    }
    let reports = request.request_full_block_report_lease();
    // DataNodes follow the active server with the highest state id. The id must include an entry of
    // this server's term, and none of a later one.
    let (is_passive, before) = (backend.is_passive(), backend.leader_term());
    let txid = backend.state_id();
    let leading = backend.leader_term().filter(|term| before == Some(*term));
    // DataNodes take block keys from a standby too, and need them before the takeover from HDFS.
    let term = leading.filter(|_| !is_passive);
    let heartbeat = Heartbeat {
        term,
        transfers: request.xceiver_count(),
        failed_volumes: request.failed_volumes(),
        wants_report_lease: request.request_full_block_report_lease(),
        storages: request.reports.into_iter().map(datanodes::storage_report).collect(),
    };
    let uuid = &request.registration.datanode_id.datanode_uuid;
    let (cmds, lease) = match backend.datanodes().heartbeat(uuid, heartbeat, Instant::now()) {
        Ok(HeartbeatReply { report_lease, commands }) => {
            slow::record(backend.datanodes(), uuid, request.slow_peers, request.slow_disks);
            if commands != Commands::default() {
                // A leader that was frozen may not know yet that it was replaced.
                backend.query(Freshness::Confirmed, |_| Ok(())).await?;
            }
            // The keys come first, because a copy needs them.
            // A passive leader has no term. So it sends them again once it is active: only then do
            // newer DataNodes sign with them.
            let keys = leading.and_then(|_| key_update(backend, uuid, term.unwrap_or(0)));
            (
                keys.into_iter().chain(commands::to_protos(call, commands, &pool)).collect(),
                report_lease,
            )
        }
        Err(NotRegistered) => (vec![register_command()], 0),
    };
    // A report lease of this answer proves that the DataNode has seen this server as active.
    let state = match term {
        Some(_) => State::Active,
        None if is_passive => State::Standby,
        None => ha_state(backend),
    };
    let upgrade = call.server.upgrade_status.for_heartbeat(backend, &pool, reports);
    encode(&HeartbeatResponseProto {
        cmds,
        ha_status: NnhaStatusHeartbeatProto { state: state.into(), txid },
        // Only DataNodes before Hadoop 2.7 need this field.
        rolling_upgrade_status: None,
        rolling_upgrade_status_v2: upgrade,
        full_block_report_lease_id: Some(lease),
        is_slownode: Some(backend.datanodes().is_among_slowest(uuid, Instant::now())),
    })
}

/// A DataNode sends this from another thread and connection while its heartbeats are overdue.
async fn lifeline(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let request: HeartbeatRequestProto = decode_nested(request)?;
    check_cluster(call, &request.registration).await?;
    let lifeline = Heartbeat {
        transfers: request.xceiver_count(),
        failed_volumes: request.failed_volumes(),
        storages: request.reports.into_iter().map(datanodes::storage_report).collect(),
        ..Heartbeat::default()
    };
    let uuid = &request.registration.datanode_id.datanode_uuid;
    call.backend().datanodes().lifeline(uuid, lifeline, Instant::now());
    Ok(Vec::new())
}

/// Longest time after which a DataNode gets unchanged block keys again. An answer may get lost.
const KEY_REPETITION: Duration = Duration::from_secs(600);

/// Returns the block keys if they are due. Only the leader sends them: a server that is behind
/// would make the DataNode sign with an old key.
fn key_update(backend: &dyn Backend, uuid: &str, term: u64) -> Option<DatanodeCommandProto> {
    if backend.is_passive()
        && backend.peek(|view| Ok(view.move_out_phase()))? == MoveOutPhase::HandedOver
    {
        // The DataNode must sign with a key of HDFS.
        return None;
    }
    let access = BlockAccess::of(backend).ok()?;
    let version = access.version()?;
    let repeat = KEY_REPETITION.min(backend.security().block_tokens.key_interval / 4);
    let is_due = backend.datanodes().take_key_update(uuid, term, version, repeat, Instant::now());
    is_due.then(|| commands::key_update_command(access.export()))
}

/// Marks the replicas that a DataNode has found damaged. Only the active server accepts it.
async fn report_bad_blocks(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let ReportBadBlocksRequestProto { blocks } = decode_nested(request)?;
    call.read_active(|_, _| Ok(())).await?;
    blocks.iter().for_each(|block| datanodes::mark_damaged(call, block));
    Ok(Vec::new())
}

/// Does nothing: there is no centralized cache.
async fn cache_report(_call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    Ok(Vec::new())
}

/// The error code of a DataNode that stops because too many of its disks have failed.
const FATAL_DISK_ERROR: u32 = 3;

/// Logs a problem of a DataNode. After a fatal one it is dead, so its replicas are replaced.
async fn error_report(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let ErrorReportRequestProto { registartion, error_code, msg } = decode_nested(request)?;
    let uuid = &registartion.datanode_id.datanode_uuid;
    tracing::warn!(ip = %call.context.ip, uuid, error_code, msg, "a DataNode reports an error");
    if error_code == FATAL_DISK_ERROR {
        check_cluster(call, &registartion).await?;
        call.backend().datanodes().mark_failed(uuid);
    }
    Ok(Vec::new())
}
