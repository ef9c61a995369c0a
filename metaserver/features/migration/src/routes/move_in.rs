//! Shows a move from HDFS, and takes its steps; see [`metafs_namespace::move_in`].

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use futures::FutureExt as _;
use metafs_admin_api::{
    Call, Done, ErrorCode, MAX_DATANODES, MoveInStatus, SealRequest, TakeOverRequest, UnsealRequest,
};
use metafs_datanodes::AbsentBlocks;
use metafs_namespace::features::HDFS_DATANODES;
use metafs_namespace::move_in::hdfs_datanodes::HdfsDataNode;
use metafs_namespace::move_in::{Accepted, Facts, MoveIn, MoveOp, Obstacle, Phase, Seal};
use metafs_namespace::{Op, RowsError, View};
use metafs_server_member::replica::Replica;
use metafs_server_process::admin_port::{AdminError, done};
use tracing::Instrument as _;

use crate::cutover::datanodes::{
    Comparison, Doubt, RENEW_MS, Registered, is_stale, owes_heartbeat,
};
use crate::cutover::{Hindrance, policies, seals, tokens, zones};
use crate::state::{AdminState, MigrationState};

/// How long a takeover waits for the count of the blocks that the last edits have changed.
const COUNT_TIMEOUT: Duration = Duration::from_secs(3);
const COUNT_INTERVAL: Duration = Duration::from_millis(20);
/// How often a takeover looks for new heartbeats.
const HEARTBEAT_POLL: Duration = Duration::from_millis(50);

/// Limit of each name in the list of the DataNodes of HDFS, bytes.
const MAX_NAME: usize = 512;
/// Limit of the paths and the URI in a seal together, bytes. Each status repeats them.
const MAX_PATHS: usize = 8 << 10;

/// What prevents the takeover now, although the record and the blocks may allow it.
#[derive(Default)]
struct Present {
    unconfirmed_seals: Vec<String>,
    doubts: Vec<Doubt>,
    hindrances: Vec<Hindrance>,
}

impl Present {
    /// `hindrances` are those of the encryption zones.
    fn observe(
        server: &MigrationState,
        node: &Replica,
        (record, facts): (&MoveIn, &Facts),
        mut hindrances: Vec<Hindrance>,
        accepted: &BTreeSet<String>,
    ) -> Result<Self, RowsError> {
        if record.phase != Phase::Following || facts.is_importing {
            return Ok(Self::default());
        }
        let (term, now, datanodes) = (term(node), Instant::now(), server.datanodes());
        let unconfirmed = (record.name_nodes.iter())
            .filter(|(name, seal)| seal.is_some() && !server.seals().has(name, term, now));
        let (hdfs, time_ms) = node.view(|view| (view.hdfs_datanodes(), view.time_ms()))?;
        let hdfs = hdfs?;
        let registered = Vec::from_iter(datanodes.datanodes(now).into_iter().map(Registered::from));
        let comparison = Comparison {
            hdfs: hdfs.as_ref(),
            expects_list: node.view(|view| view.format().has(HDFS_DATANODES))?
                && !server.seals().are_of_older_caller(),
            registered: &registered,
            planned_service: &|node| datanodes.planned_service(node),
            under_replicated: datanodes.move_counts().under_replicated,
            now_ms: server.clock().time(time_ms),
        };
        let age = node
            .view(|view| view.policy_record())??
            .map(|it| server.security().policy_age(&it, comparison.now_ms));
        let settings = node.settings().unwrap_or_default();
        hindrances.extend(policies::hindrance(&settings, server.seals().show_ranger(), age));
        hindrances.retain(|it| it.name.is_none_or(|name| !accepted.contains(name)));
        Ok(Self {
            hindrances,
            unconfirmed_seals: unconfirmed.map(|(name, _)| name.clone()).collect(),
            doubts: comparison.doubts(accepted),
        })
    }

    /// Describes `others` and these obstacles.
    fn sentences(&self, others: &[Obstacle]) -> Vec<String> {
        let seals = self.unconfirmed_seals.iter().map(|name| seals::unconfirmed(name));
        let doubts = self.doubts.iter().map(Doubt::to_string);
        let hindrances = self.hindrances.iter().map(Hindrance::sentence);
        others
            .iter()
            .map(Obstacle::to_string)
            .chain(seals)
            .chain(hindrances)
            .chain(doubts)
            .collect()
    }

    fn acceptable(&self) -> Vec<String> {
        let doubts = self.doubts.iter().map(|doubt| doubt.kind.name());
        self.hindrances.iter().filter_map(|it| it.name).chain(doubts).map(str::to_owned).collect()
    }
}

fn term(node: &Replica) -> u64 {
    node.role().borrow().term
}

fn observe(server: &MigrationState, node: &Replica) -> Result<Option<(MoveIn, Facts)>, RowsError> {
    node.view(|view| {
        let Some(record) = view.move_in()? else { return Ok(None) };
        let facts = server.datanodes().takeover_facts(view, Instant::now())?;
        let lacks_tokens = tokens::are_missing(server, view.rows())?;
        Ok(Some((record, Facts { lacks_tokens, ..facts })))
    })?
}

fn reporting_datanodes(server: &MigrationState) -> u64 {
    let datanodes = server.datanodes().datanodes(Instant::now());
    datanodes.iter().filter(|own| !is_stale(own) && own.is_reported).count() as u64
}

/// Returns the state that this server has applied; `None`: the namespace is not from HDFS.
pub fn status(server: &MigrationState, node: &Replica) -> Result<Option<MoveInStatus>, RowsError> {
    status_with(server, node, None)
}

/// Each poll of a server asks for its [`status`], so that does not look for `reencryptions`.
fn status_with(
    server: &MigrationState,
    node: &Replica,
    reencryptions: Option<Hindrance>,
) -> Result<Option<MoveInStatus>, RowsError> {
    let Some((record, facts)) = observe(server, node)? else { return Ok(None) };
    let (pool, time_ms) = node.view(|view| (view.block_pool(), view.time_ms()))?;
    let now_ms = server.clock().time(time_ms);
    let counts = server.datanodes().move_counts();
    let obstacles = record.obstacles(&facts, Accepted::default());
    let keys = zones::without_keys(&server.security().key_problems());
    let of_zones = keys.into_iter().chain(reencryptions).collect();
    let present = Present::observe(server, node, (&record, &facts), of_zones, &BTreeSet::new())?;
    Ok(Some(MoveInStatus {
        phase: record.phase,
        importing: facts.is_importing,
        block_pool: pool?.unwrap_or_default().pool_id,
        txid: record.txid,
        checksum: record.checksum,
        lag: record.lag(),
        followed_seconds_ago: record
            .followed_ms
            .map(|time_ms| u64::try_from(now_ms.saturating_sub(time_ms) / 1000).unwrap_or(0)),
        stopped: record.stopped,
        name_nodes: record.name_nodes.into_iter().map(|(id, seal)| (id, seal.is_some())).collect(),
        name_node_addresses: record.addresses,
        running_name_nodes: server.running_name_nodes().lock().clone(),
        journal: server.seals().journal(),
        sealed_directories: server.seals().directories(),
        data_nodes: reporting_datanodes(server),
        missing_blocks: facts.missing_blocks,
        under_replicated_blocks: counts.under_replicated,
        obstacles: present.sentences(&obstacles),
        acceptable: present.acceptable(),
        unconfirmed_seals: present.unconfirmed_seals,
        held_blocks: counts.held_blocks,
        held_bytes: counts.held_bytes,
    }))
}

fn internal(error: impl ToString) -> AdminError {
    AdminError::new(ErrorCode::Internal, error.to_string())
}

fn found<T>(read: Result<Option<T>, RowsError>) -> Result<T, AdminError> {
    let message = "this cluster has not imported an HDFS; see `metactl move-in import`";
    read.map_err(internal)?.ok_or_else(|| AdminError::new(ErrorCode::Conflict, message))
}

pub async fn get(admin: AdminState, _: Call) -> Result<MoveInStatus, AdminError> {
    let node = admin.node()?;
    node.read().await?;
    let reencryptions = reencryptions(node).await?;
    found(status_with(&admin.server, node, reencryptions))
}

/// Whether the cluster follows HDFS, and has its whole namespace.
fn is_following(node: &Replica) -> Result<bool, AdminError> {
    let record = node.view(|view| view.move_in()).flatten().map_err(internal)?;
    Ok(record.is_some_and(|it| it.phase == Phase::Following && !it.is_replacing))
}

async fn reencryptions(node: &Replica) -> Result<Option<Hindrance>, AdminError> {
    match is_following(node)? {
        true => zones::reencryptions(node).await.map_err(internal),
        false => Ok(None),
    }
}

fn relies_on_seal(node: &Replica, name_node: &str) -> bool {
    let Ok(Ok(Some(record))) = node.view(|view| view.move_in()) else { return false };
    record.phase == Phase::Following && matches!(record.name_nodes.get(name_node), Some(Some(_)))
}

pub async fn seal(admin: AdminState, call: Call<SealRequest>) -> Result<Done, AdminError> {
    let SealRequest { name_node, txid, configured, has_ranger, journal, directories } = call.body;
    if directories.iter().chain(&journal).map(String::len).sum::<usize>() > MAX_PATHS {
        let message = format!("the directories and the journal may have {MAX_PATHS} bytes");
        return Err(AdminError::new(ErrorCode::BadRequest, message));
    }
    let seal = txid.map_or(Seal::Gone, |txid| Seal::Directories { txid });
    let (server, node) = (admin.server.clone(), admin.node()?.clone());
    let (name, term, now) = (name_node.clone(), term(&node), Instant::now());
    let address = configured.get(&name).cloned();
    let done = admin.propose(Op::MoveIn(MoveOp::Seal { name_node, seal, configured })).await?;
    server.seals().confirm(
        name.clone(),
        term,
        now,
        seals::Found { has_ranger, journal, directories },
    );
    if let Some(address) = address {
        let span = tracing::error_span!("seal", name_node = name);
        let watch = async move {
            let is_needed = || relies_on_seal(&node, &name);
            let watch = server.seals().watch(&name, &address, is_needed);
            server.restart().run_until_cancelled(watch).await;
        };
        tokio::spawn(watch.instrument(span).boxed());
    }
    Ok(done)
}

/// After the takeover it changes nothing.
pub async fn put_datanodes(
    admin: AdminState,
    call: Call<Vec<HdfsDataNode>>,
) -> Result<Done, AdminError> {
    let nodes = call.body;
    let has_long_name = |own: &HdfsDataNode| {
        let mut names = [&own.name, &own.address].into_iter().chain(&own.uuid).chain(&own.rack);
        names.any(|name| name.len() > MAX_NAME)
    };
    if nodes.len() > MAX_DATANODES || nodes.iter().any(has_long_name) {
        let message =
            format!("the list may have {MAX_DATANODES} DataNodes, with names of {MAX_NAME} bytes");
        return Err(AdminError::new(ErrorCode::BadRequest, message));
    }
    let node = admin.node()?;
    node.read().await?;
    let read = node.view(|view| (view.move_in(), view.hdfs_datanodes(), view.time_ms()));
    let (record, stored, time_ms) = read.map_err(internal)?;
    let due_ms = admin.server.clock().time(time_ms).saturating_sub(RENEW_MS);
    if record.map_err(internal)?.is_some_and(|own| own.phase != Phase::Following)
        || stored.map_err(internal)?.is_some_and(|own| own.nodes == nodes && own.listed_ms > due_ms)
    {
        return Ok(done(node.applied_index()));
    }
    admin.propose(Op::MoveIn(MoveOp::ListDataNodes(nodes))).await
}

pub async fn unseal(admin: AdminState, call: Call<UnsealRequest>) -> Result<Done, AdminError> {
    let UnsealRequest { name_node, without_reports } = call.body;
    let node = admin.node()?;
    node.read().await?;
    let (record, facts) = found(observe(&admin.server, node))?;
    let problem = if facts.shows_a_takeover() {
        Some(
            "DataNodes have blocks that a cluster of metafs has written after its takeover. A \
             NameNode would delete them, so it must stay sealed",
        )
    } else if !without_reports
        && (facts.missing_blocks.is_none() || reporting_datanodes(&admin.server) == 0)
    {
        // This may be a restored cluster, or one of an earlier trial.
        Some(
            "only the DataNodes can show that no cluster has taken over, and they have not reported \
             to this one yet; retry when `metactl move-in status` counts their blocks",
        )
    } else {
        None
    };
    if let Some(message) = problem.filter(|_| record.phase == Phase::Following) {
        return Err(AdminError::new(ErrorCode::Conflict, message));
    }
    admin.propose(Op::MoveIn(MoveOp::Unseal { name_node })).await
}

/// Counts the blocks that only stale DataNodes have; `None`: reports may still bring them. To
/// accept such a DataNode is not to accept their loss.
async fn silent_blocks(admin: &AdminState) -> Result<Option<u64>, AdminError> {
    let (server, node, now) = (admin.server.clone(), admin.node()?.clone(), Instant::now());
    if !server.datanodes().datanodes(now).iter().any(|own| own.is_live && is_stale(own)) {
        return Ok(Some(0));
    }
    let count = move || -> Result<Option<AbsentBlocks>, RowsError> {
        node.with_snapshot(|rows| {
            server.datanodes().with_silent_blocks(AbsentBlocks::default(), &View::new(rows)?, now)
        })
    };
    let absent = tokio::task::spawn_blocking(count).await.map_err(internal)?.map_err(internal)?;
    Ok(absent.map(|absent| absent.missing))
}

pub async fn take_over(admin: AdminState, call: Call<TakeOverRequest>) -> Result<Done, AdminError> {
    let request = call.body;
    let asked = Instant::now();
    // Other obstacles are named without a wait.
    let mut entry = check_takeover(&admin, &request).await?;
    let node = admin.node()?;
    if request.prepare {
        if is_following(node)? {
            await_heartbeats(&admin.server, asked).await;
            admin.server.seals().prepare(Instant::now());
        }
        return Ok(done(node.applied_index()));
    }
    // A second wait would outdate the proof of the last edit.
    if request.last_txid.is_none() && is_following(node)? {
        await_heartbeats(&admin.server, asked).await;
        entry = check_takeover(&admin, &request).await?;
    }
    admin.propose(Op::MoveIn(entry)).await
}

/// Waits until each DataNode has sent a heartbeat after `since`, or is stale.
async fn await_heartbeats(server: &MigrationState, since: Instant) {
    loop {
        let now = Instant::now();
        if !server.datanodes().datanodes(now).iter().any(|own| owes_heartbeat(own, now - since)) {
            return;
        }
        tokio::time::sleep(HEARTBEAT_POLL).await;
    }
}

/// Returns the entry of the takeover, or an error with all obstacles.
async fn check_takeover(
    admin: &AdminState,
    request: &TakeOverRequest,
) -> Result<MoveOp, AdminError> {
    let TakeOverRequest { missing_in_hdfs, orphan_newer_blocks, ref accept, prepare, last_txid } =
        *request;
    let accepted = Accepted { missing_blocks: missing_in_hdfs, newer_blocks: orphan_newer_blocks };
    let node = admin.node()?;
    node.read().await?;
    let mut of_zones = Vec::from_iter(reencryptions(node).await?);
    if is_following(node)? && !accept.contains(zones::KEYS) {
        let problems = admin.server.security().check_zone_keys().await.map_err(internal)?;
        of_zones.extend(zones::without_keys(&problems));
    }
    let silent = silent_blocks(admin).await?;
    let (index, deadline) = (node.applied_index(), Instant::now() + COUNT_TIMEOUT);
    let (obstacles, reported) = loop {
        let is_counted = admin.server.datanodes().move_counts().index >= index;
        let (record, mut facts) = found(observe(&admin.server, node))?;
        let counts = facts.missing_blocks.zip(silent).filter(|_| is_counted);
        facts.missing_blocks = counts.map(|(missing, silent)| missing + silent);
        let obstacles = record.obstacles(&facts, accepted);
        if !obstacles.contains(&Obstacle::Counting) || Instant::now() >= deadline {
            let present =
                Present::observe(&admin.server, node, (&record, &facts), of_zones, accept);
            let mut sentences = present.map_err(internal)?.sentences(&obstacles);
            if sentences.is_empty() && !prepare && record.phase == Phase::Following {
                sentences.extend(admin.server.seals().unproven(
                    last_txid,
                    record.txid,
                    Instant::now(),
                ));
            }
            break (sentences, facts.reported);
        }
        tokio::time::sleep(COUNT_INTERVAL).await;
    };
    if !obstacles.is_empty() {
        let list: String = obstacles.iter().map(|obstacle| format!("\n- {obstacle}.")).collect();
        return Err(AdminError::new(ErrorCode::Conflict, format!("cannot take over:{list}")));
    }
    Ok(MoveOp::TakeOver { reported })
}

pub async fn finalize(admin: AdminState, _: Call) -> Result<Done, AdminError> {
    admin.propose(Op::MoveIn(MoveOp::Finalize)).await
}
