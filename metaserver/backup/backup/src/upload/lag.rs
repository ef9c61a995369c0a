//! Measures the lag: the age of the oldest entry that is not backed up.
//!
//! It outlasts the sessions of an upload. A long lag is replicated, so it outlasts the leader too.

use std::collections::VecDeque;
use std::time::Duration;

use futures::future::BoxFuture;
use metafs_namespace::backup::UploadProgress;
use metafs_namespace::features::BACKUP_LAG;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::meta::millis;
use crate::status::{SYNCED_MS, UploadStatus};
use crate::traits::Source;

use super::session::JournalEnd;

/// Minimum time between two samples, and so the precision of the lag.
const SAMPLE: Duration = Duration::from_millis(50);
/// Maximum number of samples. If there are more, a shrinking lag is reported slightly too small.
const MAX_SAMPLES: usize = 20_000;
/// How often the lag is published if nothing changes.
const TICK: Duration = Duration::from_millis(250);
/// How often the lag is compared with the replicated one.
const REPLICATE: Duration = Duration::from_secs(1);

/// Keeps the lag in the status up to date after an upload has ended, as a fenced one does.
pub fn track_lag<'a>(
    source: &'a dyn Source,
    status: &'a watch::Sender<UploadStatus>,
) -> BoxFuture<'a, !> {
    Box::pin(async move { run(source, status, &saved_end(source)).await })
}

/// The end of the journal as far as the cluster knows it without the store.
pub fn saved_end(source: &dyn Source) -> watch::Sender<JournalEnd> {
    watch::Sender::new(JournalEnd { index: source.upload_progress().index, ..Default::default() })
}

pub async fn run(
    source: &dyn Source,
    status: &watch::Sender<UploadStatus>,
    journal_end: &watch::Sender<JournalEnd>,
) -> ! {
    let since_ms = source.upload_progress().behind_since_ms;
    let saved_ms = since_ms
        .and_then(|since_ms| source.clocks().cluster_ms.saturating_sub(since_ms).try_into().ok());
    let inherited_ms = status.borrow().lag_ms.max(saved_ms.unwrap_or(0));
    tokio::select! {
        biased;
        never = measure(source, status, journal_end.subscribe(), inherited_ms) => never,
        never = replicate(source, status) => never,
    }
}

/// `inherited_ms` is the age of the entries that wait at the start.
async fn measure(
    source: &dyn Source,
    status: &watch::Sender<UploadStatus>,
    mut journal_end: watch::Receiver<JournalEnd>,
    inherited_ms: u64,
) -> ! {
    let (mut applied, started) = (source.applied(), Instant::now());
    let mut waiting = VecDeque::from([(*applied.borrow(), 0)]);
    loop {
        let clock_ms = inherited_ms.saturating_add(millis(started.elapsed()));
        let now = *applied.borrow_and_update();
        let done = journal_end.borrow_and_update().index;
        let newest = waiting.back().map_or(done, |(index, _)| *index);
        if now > newest && waiting.len() < MAX_SAMPLES {
            waiting.push_back((now, clock_ms));
        }
        while waiting.front().is_some_and(|(index, _)| *index <= done) {
            waiting.pop_front();
        }
        let lag_ms = waiting.front().map_or(0, |(_, since_ms)| clock_ms - since_ms);
        status.send_if_modified(|status| {
            let before = (status.applied, status.lag_entries, status.lag_ms);
            let after = (now, now.saturating_sub(done), lag_ms);
            (status.applied, status.lag_entries, status.lag_ms) = after;
            before != after
        });
        sleep(SAMPLE).await;
        tokio::select! {
            biased;
            Ok(()) = applied.changed() => {}
            Ok(()) = journal_end.changed() => {}
            () = sleep(TICK) => {}
        }
    }
}

/// Replicates when the lag began. An outage costs two log entries.
async fn replicate(source: &dyn Source, status: &watch::Sender<UploadStatus>) -> ! {
    loop {
        sleep(REPLICATE).await;
        let (saved, lag_ms) = (source.upload_progress(), status.borrow().lag_ms);
        let behind_since_ms = (lag_ms >= SYNCED_MS)
            .then(|| source.clocks().cluster_ms.saturating_sub_unsigned(lag_ms));
        let moved_ms = behind_since_ms.unwrap_or(0).abs_diff(saved.behind_since_ms.unwrap_or(0));
        let progress = UploadProgress { behind_since_ms, ..saved };
        if moved_ms >= SYNCED_MS
            && saved.epoch > 0
            && source.format().has(BACKUP_LAG)
            && let Err(error) = source.save_upload_progress(progress).await
        {
            tracing::debug!(%error, "cannot save the lag of the backup");
        }
    }
}
