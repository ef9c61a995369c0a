//! The conditions Ready, Progressing, Stalled and Reconciling. They summarize the whole reconcile.

use metafs_crds::{MetadataClusterStatus, condition};

use super::condition::ConditionValue;
use super::failures::STEP_FAILED;
use super::storage;
use crate::convert::sentence;
use crate::decide::{Decision, Reason};
use crate::status::backup::conditions::problems::keeps_failing;
use crate::status::backup::conditions::service::{
    RestoreLimit, closed, held_up, refused_target, restore_limit, stalled_restore,
};
use crate::status::backup::conditions::{
    BACKUP_EXISTS, SETTINGS_REFUSED, TARGET_TIME_REFUSED, awaited_decision, settings_pending,
};
use crate::validate::ValidatedCluster;
use crate::validate::invalid::Rejection;
use crate::view::backup::{ReportedBackup, is_running};
use crate::view::{MemberView, View};

/// Reason: an object cannot be applied until a person changes something.
pub const OBJECT_REFUSED: &str = "ObjectRefused";

/// Errors of a reconcile that the status reports. None of them ends the reconcile.
#[derive(Clone, Debug, Default)]
pub struct Blockers {
    /// Why an object cannot be applied.
    pub object_error: Option<String>,
    /// Why Kubernetes rejects larger volumes.
    pub resize_error: Option<String>,
    /// The same for the volumes of DataNodes.
    pub datanode_resize_error: Option<String>,
    /// Why the pod of the Balancer cannot be created or deleted.
    pub balancer_error: Option<String>,
    /// Why the step of this reconcile failed.
    pub step_error: Option<String>,
    /// Why housekeeping or a disruption budget failed, if no other field has that error.
    pub task_error: Option<String>,
    /// The error of a step or task that keeps failing ([`super::failures`]).
    pub lasting_error: Option<String>,
    /// Why the servers reject the settings.
    pub settings_error: Option<String>,
    /// What is wrong with the credentials for the backup.
    pub credentials_error: Option<String>,
    /// Why the DataNodes are not created yet.
    pub datanodes_wait: Option<String>,
}

/// The state of the cluster, for three conditions.
#[derive(Clone, Debug)]
pub struct Summary {
    reason: String,
    message: String,
    ready: bool,
    progressing: bool,
    stalled: bool,
}

impl Summary {
    /// The summary of a reconcile that ended early with an error of the user.
    pub fn stalled(reason: &'static str, message: String) -> Self {
        Self { reason: reason.into(), message, ready: false, progressing: false, stalled: true }
    }

    /// The summary of a cluster that waits because of its backup.
    fn waiting(ConditionValue { reason, message, .. }: ConditionValue, stalled: bool) -> Self {
        Self { reason, message, ready: false, progressing: !stalled, stalled }
    }

    pub fn new(
        cluster: &ValidatedCluster,
        view: &View,
        decision: &Decision,
        blockers: &Blockers,
        reported: &ReportedBackup<'_>,
        previous: Option<&MetadataClusterStatus>,
    ) -> Self {
        let all_ready = view.all_wanted().all(MemberView::ready) && view.leader().is_some();
        let decided = match storage::unbound_claims(view) {
            Some(claims) => format!("{} {claims}", sentence(&decision.message)),
            None => sentence(&decision.message),
        };
        if let Some(Rejection { reason, message }) = &cluster.rejection {
            let meanwhile = match (cluster.repairs_while_paused, cluster.paused) {
                (true, _) => "Until this is corrected, the operator only replaces what is lost.",
                (_, true) => "spec.paused is true, so the operator changes nothing.",
                _ => "Until this is corrected, the last accepted spec stays in force.",
            };
            let mut parts = vec![sentence(message), meanwhile.to_owned()];
            parts.extend(blockers.object_error.iter().chain(&blockers.lasting_error).map(sentence));
            parts.push(format!("State of the servers: {decided}"));
            return Self::stalled(reason, parts.join(" "));
        }
        if cluster.paused {
            return Self {
                reason: "Paused".into(),
                message: format!("spec.paused is true, so the operator changes nothing. {decided}"),
                ready: all_ready,
                progressing: false,
                stalled: false,
            };
        }
        if let Some(error) = &blockers.object_error {
            let message = format!("{} State of the servers: {decided}", sentence(error));
            return Self::stalled(OBJECT_REFUSED, message);
        }
        let waits = decision.step.is_none()
            && (decision.reason.is_progressing() || decision.reason == Reason::Degraded);
        let reason = match decision.reason {
            _ if waits && storage::is_stuck(view) => Reason::PodStuck,
            // Otherwise Flux would count the corrected spec as failed.
            Reason::PodStuck if storage::may_be_corrected(view) => Reason::Starting,
            // A rollout lasts until its last pod is ready. Meanwhile that pod may be silent, or
            // even ready for Kubernetes and silent for the operator.
            Reason::Starting | Reason::Electing | Reason::Degraded if was_rolling(previous) => {
                Reason::Rolling
            }
            other => other,
        };
        let mut sentences = vec![decided];
        if let Some(error) = &blockers.lasting_error {
            sentences.push(format!("The operator keeps failing, and retries: {}", sentence(error)));
            // These reasons are more urgent, and may be the cause.
            if !reason.is_stalled() && reason != Reason::QuorumLost {
                return Self::stalled(STEP_FAILED, sentences.join(" "));
            }
        } else if let Some(error) = &blockers.step_error {
            sentences.push(format!("This failed, and the operator will retry: {error}"));
        }
        if let Some(error) = &blockers.settings_error {
            let message = format!("The servers reject the current spec: {error}");
            if reason == Reason::Ready {
                // The operator sends the settings again and again. If a restore is running, the
                // servers accept them when it has finished.
                let restores = reported.recovery().is_some_and(|r| is_running(r.state));
                return Self {
                    reason: SETTINGS_REFUSED.into(),
                    message,
                    ready: false,
                    progressing: restores,
                    stalled: !restores,
                };
            }
            sentences.push(message);
        }
        let (backup, credentials_error) =
            (cluster.backup.as_ref(), blockers.credentials_error.as_deref());
        // A spec that the leader has yet to apply may be the correction, so it has not failed.
        let may_stall = reported.settings_applied
            || reported.leader.is_none()
            || blockers.settings_error.is_some();
        let awaited = awaited_decision(reported, backup);
        let stall = || stalled_restore(reported, backup, blockers.datanodes_wait.as_deref());
        if let Some(awaited) = awaited.or_else(stall) {
            // Also while pods start: DataNodes cannot register before the restore, and it may be
            // stalled because they never start.
            if !reason.is_stalled() {
                return Self::waiting(awaited, may_stall);
            }
            sentences.push(awaited.message);
        }
        // DataNodes that wait for the restore must not hide why it stands still.
        let servers_rest = reason == Reason::Ready
            || (all_ready
                && !reason.is_stalled()
                && matches!(decision.reason, Reason::Starting | Reason::Degraded));
        let closed = closed(reported, backup, credentials_error);
        if let Some(closed) = closed.or_else(|| refused_target(reported)) {
            if servers_rest {
                let problem = reported.upload().and_then(|upload| upload.problem.as_ref());
                let needs_user = problem.is_some_and(keeps_failing)
                    || [BACKUP_EXISTS, TARGET_TIME_REFUSED].contains(&closed.reason.as_str());
                return Self::waiting(closed, needs_user && may_stall);
            }
            sentences.push(closed.message);
        }
        let limit = restore_limit(reported);
        // Ready is about the pods, also if the restore fails.
        let ready = reason == Reason::Ready && all_ready;
        if servers_rest
            && may_stall
            && let Some(cause) = held_up(reported, backup, credentials_error)
        {
            return Self { ready, ..Self::waiting(cause, true) };
        }
        if servers_rest && limit == Some(RestoreLimit::Failed) {
            let message = RestoreLimit::Failed.message().to_owned();
            return Self { ready, ..Self::stalled("RecoveryFailed", message) };
        }
        if let Some(error) = blockers.task_error.as_ref().filter(|_| ready && !may_stall) {
            let pending = settings_pending();
            let message = format!("{} {}", pending.message, sentence(error));
            return Self::waiting(ConditionValue { message, ..pending }, false);
        }
        sentences.extend(limit.map(|limit| limit.message().to_owned()));
        let sentences: Vec<String> = sentences.into_iter().map(sentence).collect();
        Self {
            reason: reason.as_str().into(),
            message: sentences.join(" "),
            ready,
            progressing: reason.is_progressing(),
            stalled: reason.is_stalled(),
        }
    }

    /// The conditions Ready, Progressing and Stalled.
    pub fn conditions(&self) -> [(&'static str, ConditionValue); 3] {
        let progressing = if self.progressing {
            ConditionValue::new(true, &self.reason, &self.message)
        } else {
            let reason = if self.reason == "Paused" { "Paused" } else { "Settled" };
            ConditionValue::new(false, reason, "The operator changes nothing at present.")
        };
        let stalled = if self.stalled {
            ConditionValue::new(true, &self.reason, &self.message)
        } else {
            ConditionValue::new(false, "NotStalled", "No manual action is needed.")
        };
        [
            (condition::READY, self.ready_condition()),
            (condition::PROGRESSING, progressing),
            (condition::STALLED, stalled),
        ]
    }

    /// The condition Reconciling, if it is True. The servers are ready during a restore, but what
    /// depends on the cluster must wait.
    pub fn reconciling(&self, reported: &ReportedBackup<'_>) -> Option<ConditionValue> {
        let restores = reported.recovery().is_some_and(|recovery| is_running(recovery.state));
        let reason = if self.progressing { &self.reason } else { "Recovering" };
        ((self.progressing || restores) && !self.stalled)
            .then(|| ConditionValue::new(true, reason, &self.message))
    }

    pub fn ready_condition(&self) -> ConditionValue {
        ConditionValue::new(self.ready, &self.reason, &self.message)
    }
}

fn was_rolling(previous: Option<&MetadataClusterStatus>) -> bool {
    previous.is_some_and(|previous| {
        previous.conditions.iter().any(|c| {
            c.type_ == condition::PROGRESSING
                && c.status == "True"
                && c.reason == Reason::Rolling.as_str()
        })
    })
}
