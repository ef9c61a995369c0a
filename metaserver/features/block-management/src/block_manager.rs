//! Runs the [`Manager`] of blocks while this server leads.
//!
//! On every member, this task also passes the replicated settings and marks on to the DataNodes'
//! registry, and sweeps it.

use std::panic::resume_unwind;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::join_all;
use metafs_datanodes::{Clearance, Datanodes, Manager, Outcome, Progress};
use metafs_namespace::blocks::BlockChanges;
use metafs_namespace::command::BlockOp;
use metafs_namespace::settings::TablestoreMode;
use metafs_namespace::{Action, Op, RowsError, View};
use metafs_server_member::block_ids::leader_term;
use metafs_server_member::duty::{Duty, Step, Term};
use metafs_server_member::replica::Replica;

use crate::state::{BlockManagementState, Member};

/// Pause when there is nothing to do.
const IDLE_PAUSE: Duration = Duration::from_millis(200);

/// After a sweep, work for the next one collects for so many times as long, unless it is urgent.
const SWEEP_PAUSE_FACTOR: u32 = 19;
/// A sweep that has removed much says nothing about the time of the next one.
const MAX_SWEEP_PAUSE: Duration = Duration::from_secs(60);

/// Runs until the server stops.
pub(crate) async fn sweep(datanodes: Arc<Datanodes>) {
    let mut due = Instant::now();
    loop {
        tokio::time::sleep(IDLE_PAUSE).await;
        let (start, datanodes) = (Instant::now(), datanodes.clone());
        if datanodes.needs_sweep() && (start >= due || datanodes.is_sweep_urgent()) {
            run_blocking(move || datanodes.sweep()).await;
            due = Instant::now() + (start.elapsed() * SWEEP_PAUSE_FACTOR).min(MAX_SWEEP_PAUSE);
        }
    }
}

#[derive(Default)]
pub(crate) struct Blocks {
    manager: Option<Manager>,
    /// The transaction id of the last stop that was cancelled.
    cancelled: u64,
    /// The number of steps that the restore had taken when the manager began.
    restore_steps: u64,
}

impl Duty<BlockManagementState> for Blocks {
    const NAME: &'static str = "the block manager";
    const RUNS_BEFORE_TAKEOVER: bool = true;
    const ERROR_PAUSE: Duration = Duration::from_secs(5);

    async fn lead(&mut self, Member { server, node }: &Member, term: Term) -> Step {
        // While it was cut off, this leader answered heartbeats as a standby. DataNodes obey it
        // again only with a higher state id, which any log entry gives it.
        if term.is_regained && server.datanodes().capacity(Instant::now()).capacity > 0 {
            propose(server, Op::RestartLeases).await;
        }
        // The jobs that workers had at a stop are lost, as at the end of a term.
        let stop = node.view(|view| view.move_out())??;
        if !stop.phase.is_stopped() && stop.txid != self.cancelled {
            (self.manager, self.cancelled) = (None, stop.txid);
        }
        // A small restore can replace all rows between two steps of the manager.
        let steps = node.view(|view| view.restore_state())??.map_or(0, |own| own.next_step);
        if steps != self.restore_steps {
            (self.manager, self.restore_steps) = (None, steps);
        }
        let advanced = advance(server, node, term.number, &mut self.manager).await;
        let has_more = advanced.inspect_err(|_| self.manager = None)?;
        Ok(if has_more { Duration::ZERO } else { IDLE_PAUSE })
    }

    async fn follow(&mut self, Member { server, node }: &Member) -> Step {
        // A new manager starts with a check of all blocks.
        node.take_block_changes();
        update_registry(server, node)?;
        Ok(IDLE_PAUSE)
    }
}

fn update_registry(server: &BlockManagementState, node: &Replica) -> Result<(), RowsError> {
    server.datanodes().configure(node.view(|view| view.datanode_settings())??);
    server.datanodes().set_inherited_stamp(node.view(|view| view.eras())??.inherited_stamp());
    server.datanodes().set_flushed_through(node.view(|view| view.flushed_through())??);
    server.datanodes().forget_replaced(Instant::now());
    server.datanodes().follow_marks(|| node.view(|view| view.damaged_replicas())?, Instant::now())
}

/// Jumps before a client needs it. That also raises the state id, without which running DataNodes
/// ignore a leader whose volume was reset.
async fn jump(server: &BlockManagementState, node: &Replica, term: u64) -> Result<(), RowsError> {
    let (datanodes, now) = (server.datanodes(), Instant::now());
    let highest = datanodes.highest(now);
    let (clearance, is_allowed) = node
        .view(|view| (datanodes.clearance(view, term, highest), view.allows(Action::Maintain)))?;
    if clearance? == Clearance::AfterJump
        && is_allowed?
        && datanodes.capacity(now).capacity > 0
        && server.propose(Op::Blocks(BlockOp::Jump)).await.is_ok_and(|done| done.reply.is_ok())
    {
        datanodes.set_jumped(term);
    }
    Ok(())
}

/// Starts or ends the manager, and runs a step. Returns whether the next one should follow at once.
async fn advance(
    server: &Arc<BlockManagementState>,
    node: &Arc<Replica>,
    term: u64,
    manager: &mut Option<Manager>,
) -> Result<bool, RowsError> {
    // First, because the step's report claims to cover all changes up to this time.
    let now = Instant::now();
    let facts = server.backups().facts(node);
    let changes = node.take_block_changes();
    update_registry(server, node)?;
    // The snapshot of each step would make a restore or an import write its rows in small pieces.
    let (pool, is_complete) = node.view(|view| (view.block_pool(), view.allows(Action::Assess)))?;
    let running = manager.take();
    if pool?.is_none() || !is_complete? || leader_term(node) != Some(term) {
        return Ok(false);
    }
    let mut running =
        running.unwrap_or_else(|| Manager::new(server.datanodes().clone(), term, now));
    running.set_backup_facts(facts);
    let stepping = run_blocking({
        let (server, node) = (server.clone(), node.clone());
        move || (step(&server, &node, &mut running, changes, now), running)
    });
    let Some((outcome, running)) = stepping.await else { return Ok(false) };
    let Some(Outcome { proposals, has_more }) = outcome? else { return Ok(false) };
    *manager = Some(running);
    server.backups().announce_jobs();
    jump(server, node, term).await?;
    if !proposals.is_empty() {
        // A repaired mark would hide the damage from the next leader.
        server.backups().replicate_alarm(node).await;
    }
    join_all(proposals.into_iter().map(|op| propose(server, Op::Blocks(op)))).await;
    Ok(has_more)
}

/// Runs `work` on a thread that may block. `None`: the server is stopping.
async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    let span = tracing::Span::current();
    let work = move || span.in_scope(work);
    match tokio::task::spawn_blocking(work).await.map_err(|error| error.try_into_panic()) {
        Ok(result) => Some(result),
        Err(Ok(panic)) => resume_unwind(panic),
        Err(Err(_)) => None,
    }
}

/// Runs a step on a snapshot, so that the state machine is not blocked.
///
/// `None`: the namespace is being imported or restored, so it lacks blocks that were not removed.
fn step(
    server: &BlockManagementState,
    node: &Replica,
    manager: &mut Manager,
    changes: BlockChanges,
    now: Instant,
) -> Result<Option<Outcome>, RowsError> {
    node.with_snapshot(|rows| {
        let view = View::new(rows)?;
        if !view.allows(Action::Assess)? {
            return Ok(None);
        }
        let uploaded = server.backups().uploaded_index();
        let backed_up = (view.tablestore_mode()? != TablestoreMode::Disabled).then_some(uploaded);
        let progress = Progress { applied: rows.applied(), backed_up };
        let outcome = manager.step(&view, changes, progress, now)?;
        node.read_blocks_ahead(&outcome.proposals);
        Ok(Some(outcome))
    })
}

async fn propose(server: &BlockManagementState, op: Op) {
    match server.propose(op).await.map(|applied| applied.reply) {
        Ok(Ok(_)) => {}
        Ok(Err(error)) => tracing::debug!(%error, "an operation on blocks is outdated"),
        Err(error) => tracing::debug!(%error, "an operation on blocks is postponed"),
    }
}
