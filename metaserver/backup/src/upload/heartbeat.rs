//! Periodic work of a session: heartbeats, saving the progress in the cluster, measuring the lag.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::time::Duration;

use metafs_namespace::backup::UploadProgress;
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior};

use crate::meta::Meta;
use crate::status::UploadStatus;
use crate::store::Store;
use crate::traits::{ReplicaError, Source};

use super::SessionEnd;
use super::session::{JournalEnd, Session};

/// Minimum time between two samples, and so the precision of the lag.
const SAMPLE: Duration = Duration::from_millis(50);
/// Maximum number of samples. If there are more, a shrinking lag is reported slightly too small.
const MAX_SAMPLES: usize = 20_000;
/// How often the lag is published if nothing changes.
const TICK: Duration = Duration::from_millis(250);

/// Writes a heartbeat at each interval, together with the end of the journal.
pub async fn run<R: Source, S: Store>(
    session: &Session<'_, R, S>,
) -> Result<Infallible, SessionEnd> {
    let mut tick = tokio::time::interval(session.config.heartbeat);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    tick.tick().await;
    let (mut last, mut known) = (Instant::now(), session.ownership.meta().await);
    loop {
        tick.tick().await;
        let since = last.elapsed();
        let age = |meta: &mut Meta| {
            meta.age_replaced(&known.replaced, since);
            meta.history.age(&known.history.periods, since);
        };
        known = session.update(age).await?;
        last = Instant::now();
    }
}

/// Saves the upload's progress in the cluster, twice per heartbeat interval at most.
///
/// The change log is truncated up to the saved index. So this is the end of a committed batch: the
/// next batch needs all changes after it.
pub async fn save_progress<R: Source, S: Store>(
    session: &Session<'_, R, S>,
) -> Result<Infallible, SessionEnd> {
    let mut journal_end = session.journal_end.subscribe();
    let mut saved = journal_end.borrow_and_update().to;
    loop {
        if journal_end.wait_for(|journal_end| journal_end.to > saved).await.is_err() {
            return Err(ReplicaError("the journal has ended".into()).into());
        }
        let index = journal_end.borrow_and_update().to;
        let progress = UploadProgress { epoch: session.ownership.epoch(), index };
        match session.source.save_upload_progress(progress).await {
            Ok(()) => saved = index,
            Err(error) => tracing::debug!(%error, "cannot save the progress of the backup"),
        }
        tokio::time::sleep(session.config.heartbeat / 2).await;
    }
}

/// Measures and publishes the age of the oldest entry that is not backed up.
pub async fn measure_lag<R: Source>(
    source: &R,
    status: &watch::Sender<UploadStatus>,
    journal_end: &watch::Sender<JournalEnd>,
) -> Result<Infallible, SessionEnd> {
    let mut applied = source.applied();
    let mut journal_end = journal_end.subscribe();
    let mut waiting: VecDeque<(u64, Instant)> = VecDeque::new();
    loop {
        let now = *applied.borrow_and_update();
        let done = journal_end.borrow_and_update().index;
        let newest = waiting.back().map_or(done, |(index, _)| *index);
        if now > newest && waiting.len() < MAX_SAMPLES {
            waiting.push_back((now, Instant::now()));
        }
        while waiting.front().is_some_and(|(index, _)| *index <= done) {
            waiting.pop_front();
        }
        let lag = waiting.front().map_or(Duration::ZERO, |(_, since)| since.elapsed());
        let lag_ms = u64::try_from(lag.as_millis()).unwrap_or(u64::MAX);
        status.send_if_modified(|status| {
            let before = (status.applied, status.lag_entries, status.lag_ms);
            let after = (now, now.saturating_sub(done), lag_ms);
            (status.applied, status.lag_entries, status.lag_ms) = after;
            before != after
        });
        tokio::time::sleep(SAMPLE).await;
        tokio::select! {
            biased;
            changed = applied.changed() => {
                if changed.is_err() {
                    return Err(ReplicaError("the replica has been closed".into()).into());
                }
            }
            _ = journal_end.changed() => {}
            () = tokio::time::sleep(TICK) => {}
        }
    }
}
