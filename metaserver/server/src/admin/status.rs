//! Reports the status of this server.

use axum::Json;
use axum::extract::{RawQuery, State};
use metafs_admin_api::{
    FormatRange, Health, Leader, Member, MemberProgress, NamespaceStats, NodeId, Phase, Role,
    Status,
};
use metafs_consensus::{self as consensus, Peer, StateMachine as _};
use metafs_namespace::View;
use metafs_namespace::reply::Totals;
use metafs_namespace::settings::DeclaredRole;
use metafs_types::verdict::for_caller;

use super::query::Query;
use super::{AdminError, AdminState};
use crate::damage::halted::Halted;
use crate::state::ServerState;

/// `GET /v1/status`.
pub async fn get(
    State(admin): State<AdminState>,
    RawQuery(query): RawQuery,
) -> Result<Json<Status>, AdminError> {
    Ok(Json(for_caller(own(&admin).await?, Query(query).known_format())))
}

pub(super) async fn own(admin: &AdminState) -> Result<Status, AdminError> {
    if admin.server.halted().get().is_none() {
        admin.node()?;
    }
    let server = admin.server.clone();
    let status =
        tokio::task::spawn_blocking(move || server_status(&server)).await.map_err(|error| {
            AdminError::new(metafs_admin_api::ErrorCode::Internal, error.to_string())
        })?;
    status.ok_or_else(|| {
        AdminError::new(metafs_admin_api::ErrorCode::Unavailable, "the server is starting")
    })
}

/// Converts a peer to the type of the API.
pub fn member(Peer { name, raft, admin, web }: Peer) -> Member {
    Member { name, raft, admin, web }
}

/// Maximum number of log entries by which a ready member is behind. Under load, all followers are
/// behind for short times, and must stay ready.
const MAX_READY_LAG: u64 = 4096;

/// Returns whether the server is ready, and why not. `stopped_reason` is that of [`ServerState`].
///
/// A leader with `damage` stays ready, because no other server could answer its clients.
pub fn readiness(
    status: &consensus::Status,
    stopped_reason: Option<String>,
    damage: Option<String>,
) -> Health {
    let is_leader = matches!(status.role, consensus::RaftRole::Leader { .. });
    let node_error = || status.fatal.clone().or_else(|| status.replication_error.clone());
    let reason = stopped_reason.or_else(node_error).or_else(|| {
        if !status.members.contains_key(&status.node_id) {
            Some("not a member of a formed cluster".to_owned())
        } else if let Some(receiving) = &status.receiving {
            let percent =
                (receiving.bytes_done * 100).checked_div(receiving.bytes_total).unwrap_or(0);
            Some(format!("receiving a snapshot ({percent}%)"))
        } else if let Some(damage) = damage.filter(|_| !is_leader) {
            Some(format!("the volume is damaged: {damage}"))
        } else if status.leader.is_none() {
            Some("no leader is known".to_owned())
        } else if !status.has_settings {
            Some("waiting for the settings of the cluster".to_owned())
        } else if status.committed.saturating_sub(status.applied) > MAX_READY_LAG {
            let behind = status.committed - status.applied;
            Some(format!("catching up with the leader: {behind} entries behind"))
        } else {
            None
        }
    });
    Health { ready: reason.is_none(), reason }
}

fn phase_and_role(status: &consensus::Status, declared: Option<DeclaredRole>) -> (Phase, Role) {
    let is_observer = declared == Some(DeclaredRole::Observer);
    match (status.role, status.members.get(&status.node_id)) {
        (consensus::RaftRole::Pristine, _) => (Phase::Pristine, Role::None),
        (_, None) => (Phase::Outside, Role::None),
        (consensus::RaftRole::Leader { confirmed: true }, _) => (Phase::Member, Role::Active),
        (consensus::RaftRole::Leader { confirmed: false }, _) => (Phase::Member, Role::Standby),
        (_, Some(_)) if is_observer => (Phase::Member, Role::Observer),
        (_, Some(member)) if !member.voter => (Phase::Member, Role::Learner),
        (_, Some(_)) => (Phase::Member, Role::Standby),
    }
}

/// Returns the status; `None` until the Raft node has started.
///
/// This blocks, as it reads the sizes of files.
pub(crate) fn server_status(server: &ServerState) -> Option<Status> {
    if let Some(halted) = server.halted().get() {
        return Some(halted_status(server, halted));
    }
    let node = server.node()?;
    let status = node.status();
    let health = readiness(&status, server.stopped_reason(), node.damage());
    let settings = node.settings();
    let declared = settings.as_ref().map(|settings| settings.role_of(&node.own().name));
    let (phase, role) = phase_and_role(&status, declared);
    let namespace = node.view(|view| view.totals()).and_then(|totals| totals).unwrap_or_default();
    let space = crate::system::disk::Space::of(&server.config().data_dir).unwrap_or_default();
    let consensus::Status {
        node_id,
        cluster_id,
        term,
        leader,
        last_log,
        committed,
        applied,
        membership_index,
        joint,
        members,
        peers,
        ..
    } = status;
    let members = members
        .into_iter()
        .map(|(id, consensus::Member { peer, voter })| {
            let progress = peers.get(&id);
            let snapshot = progress.and_then(|progress| progress.snapshot.as_ref());
            let entry = MemberProgress {
                member: member(peer).into(),
                voter,
                matched_index: if id == node_id && role == Role::Active {
                    Some(last_log)
                } else {
                    progress.and_then(|progress| progress.matched)
                },
                last_contact_ms: progress.and_then(|progress| progress.last_contact_ms),
                snapshot_percent: snapshot.map(|transfer| {
                    let percent =
                        (transfer.bytes_done * 100).checked_div(transfer.bytes_total).unwrap_or(0);
                    u8::try_from(percent.min(100)).unwrap_or(100)
                }),
            };
            (NodeId(id), entry)
        })
        .collect();
    Some(Status {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        commit: Some(server.commit().to_owned()),
        format_version: node.format(),
        supported_formats: FormatRange::SUPPORTED,
        raft_protocol: consensus::protocol_version(node.format()),
        node_id: NodeId(node_id),
        own: server.config().own.clone(),
        cluster_id,
        phase,
        role,
        health,
        term,
        leader: leader.map(|(id, peer)| Leader { node_id: NodeId(id), member: Some(member(peer)) }),
        last_log_index: last_log,
        committed_index: committed,
        applied_index: applied,
        membership_index,
        membership_joint: joint,
        members,
        settings_generation: settings.as_ref().map(|settings| settings.generation),
        forced_roles: settings.map(|settings| settings.forced_roles.clone()).unwrap_or_default(),
        trash: *server.trash().lock(),
        teams: server.teams().lock().clone(),
        undelete: node.view(metafs_frontend::undelete::status).flatten().unwrap_or_default(),
        namespace: namespace_stats(namespace),
        integrity: server.integrity(),
        backup: crate::backup::backup_status(server, node),
        disk_used_bytes: crate::system::disk::usage(&server.config().data_dir),
        disk_free_bytes: space.free,
        uptime_seconds: server.started().elapsed().as_secs(),
        vitals: Some(super::vitals::vitals(server)),
    })
}

fn namespace_stats(namespace: Totals) -> NamespaceStats {
    NamespaceStats {
        directories: namespace.directories,
        files: namespace.files,
        bytes: namespace.length,
        open_files: namespace.open_files,
        checksum: format!("{:032x}", namespace.checksum),
        cleaning_up: namespace.reap_pending,
    }
}

/// Returns what a halted server can still read.
fn halted_status(server: &ServerState, halted: &Halted) -> Status {
    let (identity, store) =
        (&halted.volume.identity, halted.remains.as_ref().map(|own| &own.store));
    let applied = store.and_then(|store| store.last_applied()).map_or(0, |id| id.index);
    let totals = store.and_then(|store| store.read(|rows| View::new(rows)?.totals()).ok());
    let members = halted.membership.nodes().map(|(id, peer)| {
        let progress = MemberProgress {
            member: member(peer.clone()).into(),
            voter: halted.membership.voter_ids().any(|voter| voter == *id),
            matched_index: None,
            last_contact_ms: None,
            snapshot_percent: None,
        };
        (NodeId(*id), progress)
    });
    Status {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        commit: Some(server.commit().to_owned()),
        format_version: identity.format(),
        supported_formats: FormatRange::SUPPORTED,
        raft_protocol: consensus::protocol_version(identity.format()),
        node_id: NodeId(identity.node_id()),
        own: server.config().own.clone(),
        cluster_id: identity.cluster_id(),
        phase: Phase::Outside,
        role: Role::None,
        health: Health { ready: false, reason: server.stopped_reason() },
        term: halted.last.map_or(0, |id| id.leader_id.term),
        leader: None,
        last_log_index: halted.last.map_or(0, |id| id.index),
        committed_index: applied,
        applied_index: applied,
        membership_index: 0,
        membership_joint: false,
        members: members.collect(),
        settings_generation: None,
        forced_roles: Default::default(),
        namespace: namespace_stats(totals.unwrap_or_default()),
        integrity: server.integrity(),
        backup: None,
        trash: None,
        teams: None,
        undelete: None,
        disk_used_bytes: crate::system::disk::usage(identity.dir()),
        disk_free_bytes: crate::system::disk::Space::of(identity.dir()).unwrap_or_default().free,
        uptime_seconds: server.started().elapsed().as_secs(),
        vitals: Some(super::vitals::vitals(server)),
    }
}
