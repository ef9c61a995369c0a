//! Empties and measures the trash while this server leads.
//!
//! A *round* visits each `/user/NAME/.Trash`: it deletes the expired checkpoints, and renames
//! `Current` to a new one. These are ordinary mutations of the superuser, so a round needs no
//! state, and can be repeated.

mod checkpoints;
mod round;

use std::sync::Arc;
use std::time::{Duration, Instant};

use metafs_admin_api::TrashStatus;

use self::checkpoints::Schedule;
use self::round::Trashes;
use crate::replica::Replica;
use crate::state::ServerState;
use crate::state::block_ids::leader_term;

/// The longest time until the task notices new settings or a new role.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The shortest time between two measurements.
const MEASURE_INTERVAL: Duration = Duration::from_secs(10);
/// A new leader makes up for a round that was due so shortly before its election.
const FAILOVER_MS: i64 = 30_000;

/// What a leader remembers while there is a trash.
struct Progress {
    /// No round is owed for the cluster time up to here.
    done_ms: i64,
    next_measurement: Instant,
    size: TrashStatus,
}

/// Runs until the server stops.
pub async fn run(server: Arc<ServerState>, node: Arc<Replica>) {
    let mut progress = None;
    loop {
        let pause = step(&server, &node, &mut progress).await.unwrap_or_else(|error| {
            tracing::warn!(%error, "the work on the trash is postponed");
            MEASURE_INTERVAL
        });
        *server.trash().lock() = progress.as_ref().map(|progress| progress.size);
        tokio::time::sleep(pause).await;
    }
}

/// Does what is due. Returns the pause until the next call.
async fn step(
    server: &ServerState,
    node: &Replica,
    progress: &mut Option<Progress>,
) -> anyhow::Result<Duration> {
    let settings = node.settings().filter(|_| leader_term(node).is_some());
    let Some((schedule, settings)) = settings.as_deref().and_then(Schedule::of).zip(settings)
    else {
        *progress = None;
        return Ok(POLL_INTERVAL);
    };
    let now = || node.view(|view| server.clock().time(view.time_ms()));
    let now_ms = now()?;
    let progress = progress.get_or_insert(Progress {
        done_ms: now_ms - FAILOVER_MS,
        next_measurement: Instant::now(),
        size: TrashStatus::default(),
    });
    let (is_loading, emptied) = node.view(|view| {
        (view.is_importing() || view.check_readable().is_err(), view.empties_trash())
    })?;
    progress.size.emptied = emptied?;
    // Only the reports show whether the namespace is older than the DataNodes.
    let awaits_reports = server.datanodes().awaits_reports(Instant::now())
        && node.view(|view| view.block_pool())??.is_some();
    if is_loading || awaits_reports {
        return Ok(POLL_INTERVAL);
    }
    let trashes = Trashes::new(server, node, settings);
    if schedule.round_after(progress.done_ms) <= now_ms && trashes.may_change()? {
        trashes.empty(schedule, now_ms).await?;
    }
    progress.done_ms = now_ms;
    let start = Instant::now();
    if progress.next_measurement <= start {
        progress.size = TrashStatus { emptied: progress.size.emptied, ..trashes.measure().await? };
        // With very many users, measuring takes a hundredth of the time.
        progress.next_measurement = start + MEASURE_INTERVAL.max(start.elapsed() * 100);
    }
    // A checkpoint that is made a second late would live for one more round.
    let left_ms = (schedule.round_after(now_ms) - now()?).max(1);
    Ok(POLL_INTERVAL.min(Duration::from_millis(left_ms.unsigned_abs())))
}
