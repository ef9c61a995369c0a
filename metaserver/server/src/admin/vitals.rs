//! Reads what the verdict on health needs to know of this server.

use std::time::Instant;

use metafs_admin_api::{MoveOutPhase, Restriction, Retentions, StorageTotals, UploadPhase, Vitals};

use crate::backup::has_suspect_files;
use crate::serving::client_config::client_access;
use crate::state::certificates::Certificates;
use crate::state::{ServerState, now_ms};
use crate::system::disk::Space;

/// This blocks, as it reads the size of the volume.
pub(super) fn vitals(server: &ServerState) -> Vitals {
    let restrictions = server.node().and_then(|node| node.restrictions(server.datanodes()).ok());
    let suspect = server.node().map(|node| node.view(|view| has_suspect_files(view).ok()));
    let policy_shortages = super::redundancy::policy_shortages(server);
    // It takes a lock that the next expression holds until its end.
    let move_in = server.node().and_then(|node| super::move_in::status(server, node).ok()?);
    Vitals {
        now_ms: now_ms(),
        clock_ahead_seconds: server.clock().ahead_seconds(),
        restrictions: restrictions.map(|all| all.iter().map(|own| own.name().into()).collect()),
        safe_mode: restrictions.is_some_and(|all| all.contains(Restriction::SafeMode)),
        leads_on_request: server.node().is_some_and(|node| server.notice().leads_on_request(node)),
        has_suspect_files: matches!(suspect, Some(Ok(Some(true)))),
        volume_bytes: Space::of(&server.config().data_dir).unwrap_or_default().total,
        reached_connection_limit: server.connections().reached_limit().map(|limit| limit as u64),
        certificate_seconds_left: server.certificates().and_then(Certificates::seconds_left),
        security_problems: server.security_problems().all(),
        host_files_error: server.host_files_error(),
        storage: storage(server),
        awaits_import: server
            .node()
            .is_some_and(|node| node.passive().contains(Restriction::AwaitingImport)),
        client_access: Some(client_access(server.config())),
        key_problems: server.present_key_problems(),
        failing_schedules: server.failing_schedules().lock().clone(),
        exceeded_limits: server.exceeded_limits().lock().clone(),
        policy_shortages,
        move_in,
        move_out: server
            .node()
            .map(|node| node.move_out_phase())
            .filter(|phase| *phase != MoveOutPhase::Serving),
        retentions: retentions(server),
    }
}

fn retentions(server: &ServerState) -> Option<Retentions> {
    let upload = server.backup().upload().filter(|upload| upload.phase == UploadPhase::Tailing)?;
    let objects_ms = upload.blocks.and_then(|blocks| blocks.retention_ms());
    Some(Retentions { history_ms: upload.history_ms, objects_ms })
}

fn storage(server: &ServerState) -> StorageTotals {
    let (known, now) = (server.datanodes(), Instant::now());
    let datanodes = Vec::from_iter(
        known.datanodes(now).into_iter().map(|own| super::datanodes::status(known, own)),
    );
    let pool = server.node().map(|node| node.view(|view| view.block_pool()));
    let copies =
        server.node().and_then(|node| node.view(|view| view.unfinished_copies()).ok()?.ok());
    StorageTotals {
        // A pool that cannot be read may exist.
        has_block_pool: !matches!(pool, Some(Ok(Ok(None)))),
        // In this order, the counts are never older than the other fields.
        checking: known.is_checking(now),
        blocks: known.blocks_status(),
        reported: known.block_load().reported,
        total_blocks: Some(known.total_blocks(&copies.unwrap_or_default())),
        ignored_disks: known.counts(now).ignored_disks as u64,
        rejects_data_nodes: known.rejects_datanodes(now),
        ..StorageTotals::of(&datanodes)
    }
}
