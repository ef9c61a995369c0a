//! Verifies the backup at an interval and on request, and records what it finds.
//!
//! All damage makes a new base backup due. Damage in the current journal also ends the session, and
//! the next one starts a new chain. The exception is [repeated archiving](metafs_types::archiving).

use std::future::pending;
use std::time::Duration;

use metafs_types::archiving::REPEATED;
use tokio::time::Instant;

use crate::meta::{Findings, FoundDamage, HISTORY, Meta};
use crate::retry::Retrier;
use crate::store::StoreErrorKind;
use crate::verify::{Damage, ReadError, Reading, verify};

use super::SessionEnd;
use super::session::Session;

/// Pause after a verification that came to no result, such as one without space for its file.
const RETRY: Duration = Duration::from_secs(300);

/// Below format 4 the backup stores no result, so each leader verifies it: after this time.
const SETTLE: Duration = Duration::from_secs(600);

/// Verifies until the session ends.
pub async fn run(session: &Session<'_>) -> Result<!, SessionEnd> {
    let Session { config, status, .. } = session;
    // Its own failed requests do not stop the upload, and are shown apart.
    let publish = (*status).clone();
    let retrier = Retrier::new(config.random.clone(), move |outage| {
        publish.send_modify(|status| status.verification_outage = outage);
    });
    let progress = |percent| status.send_modify(|s| s.verification.running_percent = Some(percent));
    let mut min_pause = Duration::ZERO;
    loop {
        wait_until_due(session, min_pause).await;
        progress(0);
        if config.verify_requested.send_replace(false)
            && session.findings.lock().is_archived_repeatedly()
        {
            session.replacements.lock().is_requested = true;
        }
        let reading = Reading::new(config.scratch.clone(), &progress);
        min_pause = Duration::ZERO;
        match verify(session.store, &retrier, &reading).await {
            Ok(verified) => {
                tracing::info!(index = verified.index, "the backup is intact");
                let last_success_ms = Some((config.now_ms)());
                *session.findings.lock() = Findings { last_success_ms, damage: None };
                session.update(|_| ()).await?;
            }
            Err(ReadError::Damaged(damages)) => record_damage(session, &damages).await?,
            Err(error) => {
                let (kind, message) = (StoreErrorKind::Rejected, error.to_string());
                retrier.record_error(&kind.error(message));
                min_pause = RETRY;
            }
        }
        status.send_modify(|status| status.verification.running_percent = None);
    }
}

/// Waits for the schedule or a request, and for a complete backup that is not known as damaged.
async fn wait_until_due(session: &Session<'_>, min_pause: Duration) {
    let config = session.config;
    if !session.findings.lock().is_archived_repeatedly() {
        session.replacements.lock().is_requested = false;
    }
    let scheduled = async {
        let Some(interval) = config.verify_interval else { return pending().await };
        let first = if session.source.format().has(HISTORY) { Duration::ZERO } else { SETTLE };
        let pause = session.findings.lock().due_in(interval, (config.now_ms)()).unwrap_or(first);
        tokio::time::sleep(pause.max(min_pause).min(interval)).await;
    };
    let granted = async {
        let pause = session.replacements.lock().due_in(Instant::now().into_std());
        let Some(pause) = pause else { return pending().await };
        tokio::time::sleep(pause.max(min_pause)).await;
    };
    let mut requested = config.verify_requested.subscribe();
    tokio::select! {
        biased;
        _ = requested.wait_for(|requested| *requested) => {}
        () = scheduled => {}
        () = granted => {}
    }
    let is_ready = |meta: &Meta| {
        let own = meta.base.as_ref().filter(|base| base.chain == session.chain);
        // A full store may have lost the rows of what has expired.
        own.is_some_and(|base| !session.distrusts(base.id)) && !meta.has_expired(config.retention)
    };
    session.wait_for_meta(is_ready).await;
}

/// Decides whether this damage makes a new base backup due.
fn replaces(session: &Session<'_>, damages: &[Damage]) -> bool {
    if !damages.iter().all(|damage| damage.is_archived) {
        return true;
    }
    let now = Instant::now().into_std();
    let was_archived = session.findings.lock().is_archived();
    let mut replacements = session.replacements.lock();
    if was_archived || replacements.has_any() {
        return replacements.grant(now);
    }
    replacements.record(now);
    true
}

async fn record_damage(session: &Session<'_>, damages: &[Damage]) -> Result<(), SessionEnd> {
    let current = damages.iter().find(|damage| damage.is_current);
    let message = current.or(damages.first()).map(|d| d.message.clone()).unwrap_or_default();
    tracing::error!(damage = message, "the backup is damaged");
    if !replaces(session, damages) {
        let (found_ms, message) = ((session.config.now_ms)(), format!("{REPEATED}: {message}"));
        session.findings.lock().damage =
            Some(FoundDamage { found_ms, message, base: None, chain: None, is_repeated: true });
        session.update(|_| ()).await?;
        return Ok(());
    }
    let base = current.and_then(|damage| damage.base_id);
    let chain = current.filter(|damage| !damage.in_base).map(|_| session.chain);
    {
        let mut findings = session.findings.lock();
        let (found_ms, is_repeated) = ((session.config.now_ms)(), findings.damage.is_some());
        findings.damage = Some(FoundDamage { found_ms, message, base, chain, is_repeated });
    }
    *session.suspect_base.lock() = session.meta.borrow().base.as_ref().map(|base| base.id);
    let mark = |meta: &mut Meta| {
        for damage in damages {
            if let Some(id) = damage.base_id {
                meta.history.mark_damaged(id, damage.in_base);
                meta.points.drop_base(id);
            }
        }
    };
    session.update(mark).await?;
    if chain.is_some() { Err(SessionEnd::Retry) } else { Ok(()) }
}
