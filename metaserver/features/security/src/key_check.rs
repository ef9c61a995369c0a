//! Watches the keys of the encryption zones. No backup contains them, and no other check would
//! notice that one is gone.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use metafs_kms::Kms;
use metafs_server_member::duty::{Duty, IDLE_PAUSE, Step, Term};
use metafs_types::KeyProblem;

use crate::state::{Member, SecurityState};
use crate::zone_keys::{AT_ONCE, ZonesByKey, worst};

/// The time between two checks of a key that works.
const INTERVAL: Duration = Duration::from_secs(600);
/// The time until a new or failing key is checked.
const PAUSE: Duration = Duration::from_secs(5);
/// A new leader reports a KMS that is silent for so long, and does not wait for the timeout.
const FIRST_ANSWER: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct KeyCheck {
    has_checked: bool,
    kms: Option<Arc<Kms>>,
    /// When each key has last worked with that client.
    worked: BTreeMap<String, Instant>,
    /// When each of the other keys has last failed, and why.
    failed: BTreeMap<String, (Instant, KeyProblem)>,
    /// The zones that had no date of their key in the last round, although they could get one.
    undated: BTreeSet<u64>,
}

impl KeyCheck {
    /// Makes the keys of new zones due, but only once, since a KMS may give no dates.
    fn expect_dates(&mut self, zones: &ZonesByKey) {
        let known = std::mem::take(&mut self.undated);
        for (name, zones) in zones {
            for (id, _) in zones.iter().filter(|(_, date)| date.is_none()) {
                self.undated.insert(*id);
                if !known.contains(id) {
                    self.worked.remove(name);
                }
            }
        }
    }

    /// Checks those of the keys in use that are due, and reports the problems as they are found.
    ///
    /// Many failures end a round early. The keys take turns, so that none hides another.
    async fn round<F: Future<Output = Vec<Option<KeyProblem>>>>(
        &mut self,
        mut names: BTreeSet<String>,
        check: impl Fn(Vec<String>) -> F,
        mut report: impl FnMut(Vec<KeyProblem>),
    ) {
        self.failed.retain(|name, _| names.contains(name));
        names.retain(|name| !self.worked.contains_key(name));
        let mut due = Vec::from_iter(names);
        due.sort_by_cached_key(|name| self.failed.get(name).map(|(at, _)| *at));
        let (start, mut failed_again) = (Instant::now(), 0);
        for names in due.chunks(AT_ONCE) {
            let mut answers = pin!(check(names.to_vec()));
            let answers = match tokio::time::timeout(FIRST_ANSWER, &mut answers).await {
                Ok(answers) => answers,
                Err(_) => {
                    if !self.has_checked {
                        let cause = "The KMS has not answered this leader yet".into();
                        report(vec![KeyProblem { is_missing: false, cause }]);
                    }
                    answers.await
                }
            };
            self.has_checked = true;
            let has_failed = answers.iter().any(Option::is_some);
            for (name, answer) in names.iter().zip(answers) {
                let was_failing = self.failed.remove(name).is_some();
                if let Some(problem) = answer {
                    failed_again += usize::from(was_failing);
                    self.failed.insert(name.clone(), (Instant::now(), problem));
                } else {
                    self.worked.insert(name.clone(), start);
                }
            }
            if failed_again >= AT_ONCE || has_failed && start.elapsed() > PAUSE {
                break;
            }
            report(self.problems());
            tokio::task::yield_now().await;
        }
        report(self.problems());
    }

    fn problems(&self) -> Vec<KeyProblem> {
        worst(self.failed.values().map(|(_, problem)| problem))
    }
}

impl Duty<SecurityState> for KeyCheck {
    const NAME: &'static str = "the check of the zones' keys";
    const ERROR_PAUSE: Duration = PAUSE;
    const RUNS_BEFORE_TAKEOVER: bool = true;

    async fn lead(&mut self, Member { server, .. }: &Member, _: Term) -> Step {
        let start = Instant::now();
        let zones = &server.zones_by_key().await?;
        // With very many zones, listing them takes a hundredth of the time.
        let pause = (start.elapsed() * 100).clamp(PAUSE, INTERVAL);
        let settings = server.node().and_then(|node| node.frontend_settings());
        let former = std::mem::replace(&mut self.kms, server.kms().ok());
        let same = former.filter(|kms| self.kms.as_ref().is_some_and(|now| Arc::ptr_eq(kms, now)));
        self.worked.retain(|name, at| {
            at.elapsed() < INTERVAL && same.as_ref().is_some_and(|kms| !kms.is_failing(name))
        });
        if same.is_none() && self.kms.is_some() {
            for (_, problem) in self.failed.values_mut() {
                problem.cause = "The leader has not asked the present KMS for this key yet".into();
            }
        }
        if server.may_record_dates() {
            self.expect_dates(zones);
        }
        let check = |names: Vec<String>| async move { server.check_keys(&names, zones).await };
        let report = |problems: Vec<KeyProblem>| {
            let mut known = server.key_problems().lock();
            for problem in problems.iter().filter(|problem| !known.contains(problem)) {
                tracing::warn!(cause = problem.cause, "an encryption zone gets no key");
            }
            *known = problems;
        };
        self.round(zones.keys().cloned().collect(), check, report).await;
        server.set_keys_checked_with(settings);
        Ok(pause)
    }

    async fn follow(&mut self, member: &Member) -> Step {
        member.server.key_problems().lock().clear();
        Ok(IDLE_PAUSE)
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    /// The KMS refuses twenty keys, but for the one that it lacks.
    async fn round(duty: &mut KeyCheck, missing: &str) -> Vec<KeyProblem> {
        let names = (10..30).map(|number: u8| number.to_string()).collect();
        let answer = |cause: String| Some(KeyProblem { is_missing: cause == missing, cause });
        let check = |names: Vec<String>| ready(names.into_iter().map(answer).collect());
        let mut shown = Vec::new();
        duty.round(names, check, |problems| shown = problems).await;
        shown
    }

    #[tokio::test]
    async fn refused_keys_do_not_hide_a_missing_one() {
        let mut duty = KeyCheck::default();
        let shown = round(&mut duty, "29").await;
        assert_eq!((shown.len(), shown[0].cause.as_str()), (AT_ONCE, "29"));
        for expected in ["29", "29", "28", "28"] {
            assert_eq!(round(&mut duty, "28").await[0].cause, expected);
        }
    }

    #[test]
    fn each_zone_without_a_date_makes_its_key_due_once() {
        let mut duty = KeyCheck::default();
        for (zones, is_due) in [
            (vec![(1, None)], true),
            (vec![(1, None)], false),
            (vec![(1, Some(5)), (2, None)], true),
            (vec![(1, Some(5)), (2, Some(5))], false),
        ] {
            duty.worked.insert("key".into(), Instant::now());
            duty.expect_dates(&[("key".into(), zones)].into());
            assert_eq!(duty.worked.is_empty(), is_due);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_leader_reports_a_silent_kms_before_the_timeout() {
        let (mut duty, mut shown) = (KeyCheck::default(), Vec::new());
        let round = duty.round(["key".to_owned()].into(), |_| pending(), |found| shown = found);
        assert!(tokio::time::timeout(FIRST_ANSWER * 2, round).await.is_err());
        assert!(shown[0].cause.contains("not answered"));
    }
}
