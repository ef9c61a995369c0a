//! Watches the keys of the encryption zones. No backup contains them, and no other check would
//! notice that one is gone.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use metafs_kms::Kms;

use super::runner::{Duty, IDLE_PAUSE, Member, Step, Term};

/// The time between two checks of a key that works.
const INTERVAL: Duration = Duration::from_secs(600);
/// The time until a new or failing key is checked.
const PAUSE: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct KeyCheck {
    kms: Option<Arc<Kms>>,
    /// When each key has last worked with that client.
    worked: BTreeMap<String, Instant>,
}

impl Duty for KeyCheck {
    const NAME: &'static str = "the check of the zones' keys";
    const ERROR_PAUSE: Duration = PAUSE;
    const RUNS_BEFORE_TAKEOVER: bool = true;

    async fn lead(&mut self, Member { server, .. }: &Member, _: Term) -> Step {
        let start = Instant::now();
        let mut due = server.keys_of_zones().await?;
        // With very many zones, listing them takes a hundredth of the time.
        let pause = (start.elapsed() * 100).clamp(PAUSE, INTERVAL);
        let settings = server.node().and_then(|node| node.frontend_settings());
        let former = std::mem::replace(&mut self.kms, server.kms().ok());
        let same = former.filter(|kms| self.kms.as_ref().is_some_and(|now| Arc::ptr_eq(kms, now)));
        self.worked.retain(|name, at| {
            at.elapsed() < INTERVAL && same.as_ref().is_some_and(|kms| !kms.is_failing(name))
        });
        due.retain(|name| !self.worked.contains_key(name));
        let checked = server.check_keys(due).await;
        self.worked.extend(checked.working.into_iter().map(|name| (name, start)));
        let mut known = server.key_problems().lock();
        for problem in checked.problems.iter().filter(|problem| !known.contains(problem)) {
            tracing::warn!(cause = problem.cause, "an encryption zone gets no key");
        }
        *known = checked.problems;
        server.set_keys_checked_with(settings);
        Ok(pause)
    }

    async fn follow(&mut self, member: &Member) -> Step {
        member.server.key_problems().lock().clear();
        Ok(IDLE_PAUSE)
    }
}
