//! Notices that the store has lost batches whose writes it had confirmed.
//!
//! A store that goes back by more than a heartbeat loses a revision of the metadata row, and the
//! next write of that row fails. This finds the shorter losses, with one listing for each revision.

use crate::frame::DamagedRow;
use crate::meta::Meta;
use crate::store::Key;

use super::session::Session;
use super::{SessionEnd, loss};

/// Rows listed in one request.
const PAGE: usize = 500;

/// Looks for each batch once, after the metadata row has recorded it.
pub async fn run(session: &Session<'_>) -> Result<!, SessionEnd> {
    let committed = |meta: &Meta| meta.open_run().map_or(0, |run| run.committed);
    let mut next = Key::journal(session.ownership.epoch(), 1);
    loop {
        session.wait_for_meta(|meta| committed(meta) >= next.number).await;
        let end = Key { number: committed(&session.meta.borrow()) + 1, ..next };
        let page = session.retrier.retry(|| session.store.list(next, end, PAGE)).await;
        let first = page.first().map_or(end, |(key, _)| *key);
        if first > next {
            check_is_garbage(session, Key { number: first.number - 1, ..next }).await?;
        }
        let found = page.iter().zip(first.number..).take_while(|((key, _), n)| key.number == *n);
        next.number = first.number + found.count() as u64;
    }
}

async fn check_is_garbage(session: &Session<'_>, missing: Key) -> Result<(), SessionEnd> {
    let is_needed = |meta: &Meta| meta.needs(missing);
    // The write fails if another owner may have deleted the batch.
    if !is_needed(&session.meta.borrow()) || !is_needed(&session.update(|_| ()).await?) {
        return Ok(());
    }
    let base = session.meta.borrow().base.clone().filter(|base| base.chain == session.chain);
    let (now_ms, message) =
        ((session.config.now_ms)(), loss(DamagedRow::new(missing, "is missing")));
    session.findings.lock().add(now_ms, message, base.map(|base| base.id), Some(session.chain));
    session.update(|_| ()).await?;
    Err(SessionEnd::Retry)
}
