//! Periodic work of a session: heartbeats, and saving the progress in the cluster.

use metafs_namespace::backup::UploadProgress;
use tokio::time::{Instant, MissedTickBehavior};

use crate::meta::Meta;
use crate::status::Moment;
use crate::traits::ReplicaError;

use super::SessionEnd;
use super::session::{JournalEnd, Session};

/// Writes a heartbeat at each interval, together with the end of the journal.
pub async fn run(session: &Session<'_>) -> Result<!, SessionEnd> {
    let mut tick = tokio::time::interval(session.config.heartbeat);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    tick.tick().await;
    let (mut last, mut known) = (Instant::now(), session.ownership.meta().await);
    loop {
        tick.tick().await;
        let since = last.elapsed();
        let JournalEnd { index, time_ms, .. } = *session.journal_end.borrow();
        let blocks = session.status.borrow().blocks.clone();
        let accepted_ms = *session.config.losses_accepted_ms.borrow();
        let age = |meta: &mut Meta| {
            if let Some(mut blocks) = blocks.clone() {
                blocks.advance(since, Moment { index, time_ms }, meta.history_of(session.chain));
                blocks.accept_losses(accepted_ms, Moment { index, time_ms });
                meta.blocks = Some(blocks);
            }
            // A write that hangs must not end a point that was shown until then.
            meta.age_points(session.chain, since.min(session.config.heartbeat));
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
pub async fn save_progress(session: &Session<'_>) -> Result<!, SessionEnd> {
    let mut journal_end = session.journal_end.subscribe();
    let mut saved = journal_end.borrow_and_update().to;
    loop {
        if journal_end.wait_for(|journal_end| journal_end.to > saved).await.is_err() {
            return Err(ReplicaError("the journal has ended".into()).into());
        }
        let index = journal_end.borrow_and_update().to;
        let progress = UploadProgress {
            epoch: session.ownership.epoch(),
            index,
            ..session.source.upload_progress()
        };
        match session.source.save_upload_progress(progress).await {
            Ok(()) => saved = index,
            Err(error) => tracing::debug!(%error, "cannot save the progress of the backup"),
        }
        tokio::time::sleep(session.config.heartbeat / 2).await;
    }
}
