//! Raises the format version, which ends the time in which an upgrade can be rolled back.
//!
//! 1. The wait starts when every member is ready, has the declared image and supports the version.
//!    It ends when a pod is not ready, or is to be replaced.
//! 2. The status of the resource has the start of the wait, and there is no raise without it. A
//!    rollback removes it, both by the older operator and by the older definition of the resource.
//! 3. The step locks out older operators first, and then raises the version.
//! 4. At all other times the lock follows the version that the servers report. This covers a raise
//!    by `metactl`, and one that failed.

use metafs_admin_api::Format;

use super::decision::{Decision, Reason};
use super::step::{Housekeeping, Step};
use super::unready::why_unready;
use crate::view::{Leader, MemberView, View};

/// What happens next to the format version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Plan {
    /// No newer version is supported.
    Current,
    /// A pin forbids this version.
    Pinned(Format),
    /// Why the wait for this version cannot start.
    Blocked(Format, String),
    Waiting(Format),
    Due(Format),
}

pub fn plan(leader: Leader<'_>) -> Plan {
    let (view, current) = (leader.view, leader.view.format());
    let newest = view.servers().map(|server| server.supported_formats.newest);
    let newest = newest.fold(current, Format::max).min(Format::NEWEST);
    let to = newest.min(limit(view));
    if newest <= current {
        Plan::Current
    } else if to <= current {
        Plan::Pinned(newest)
    } else if let Some(why) = blocker(leader, to) {
        Plan::Blocked(to, why)
    } else if view.upgrade.healthy_for.is_some_and(|time| time >= view.upgrade.raise_after) {
        Plan::Due(to)
    } else {
        Plan::Waiting(to)
    }
}

/// The format version of a new cluster. One that replaces a lost cluster gets the version of that
/// one, which its backup has too, unless the declared store needs a higher one.
pub fn first(view: &View) -> Format {
    let of_lost = view.upgrade.lock.max(view.upgrade.lowest_first.min(limit(view)));
    let limit = if view.record.stands_in_for.is_some() { of_lost } else { limit(view) };
    view.servers().map(|server| server.supported_formats.newest).fold(limit, Format::min)
}

/// Whether a wait goes on although the operator misses an answer or sees an election.
pub fn wait_continues(view: &View) -> bool {
    let stays_ready = |member: &MemberView| {
        member.pod.as_ref().is_some_and(|pod| pod.ready && !pod.outdated && !pod.terminating)
    };
    view.upgrade.next_image.is_none() && view.all_wanted().all(stays_ready)
}

fn limit(view: &View) -> Format {
    view.upgrade.pin.map_or(Format::NEWEST, |pin| pin.min(Format::NEWEST))
}

fn blocker(leader: Leader<'_>, to: Format) -> Option<String> {
    let view = leader.view;
    if let Some(image) = &view.upgrade.next_image {
        return Some(format!("the servers do not run the declared image {}", image.name));
    }
    if !view.template_observed {
        return Some("the StatefulSet is changing".into());
    }
    // An older worker would not understand the jobs of the new format.
    let workers = view.workers.as_ref().filter(|own| !own.pods.is_empty());
    if workers.is_some_and(|own| !own.is_rolled_out || own.error.is_some()) {
        return Some("the workers of the block backup do not all have their new template".into());
    }
    let of_member = |member: &MemberView| {
        let name = &member.name;
        let Some(server) = member.server.as_ref().filter(|_| member.ready()) else {
            return Some(why_unready(member));
        };
        if !server.supported_formats.contains(to) {
            return Some(format!("{name} runs metafs {}", server.version));
        }
        member.pod.as_ref()?.outdated.then(|| format!("{name} has an older template"))
    };
    view.members.iter().filter(|member| view.expects_pod(member)).find_map(of_member).or_else(
        || {
            let (_, absent) =
                leader.status.members.iter().find(|(node, _)| !leader.is_alive(**node))?;
            Some(format!("the member {} is absent", absent.member.name))
        },
    )
}

/// Adds the raise to a decision, or else corrects the lock.
pub fn combine(view: &View, mut decision: Decision) -> Decision {
    let (format, lock, leader) = (view.format(), view.upgrade.lock, view.leader());
    if let Some(to) = leader.and_then(|leader| raise(leader, &decision)) {
        // The settings depend on the format version, and the next reconcile sends them.
        decision.housekeeping.retain(|task| *task != Housekeeping::PutSettings);
        decision.step = Some(Step::RaiseFormat { to });
        return decision;
    }
    let knows_every_raise = |leader: Leader<'_>| {
        let status = leader.status;
        leader.is_followed()
            && status.health.ready
            && status.applied_index >= status.committed_index
    };
    if lock < format || (lock > format && leader.is_some_and(knows_every_raise)) {
        decision.housekeeping.push(Housekeeping::Lock { format });
    }
    decision
}

fn raise(leader: Leader<'_>, decision: &Decision) -> Option<Format> {
    let view = leader.view;
    if leader.status.settings_generation.is_none() && decision.step.is_none() {
        // The formation was interrupted. The lock has the version that it had chosen.
        return Some(view.upgrade.lock.max(view.upgrade.lowest_first).min(first(view)))
            .filter(|to| *to > view.format());
    }
    match plan(leader) {
        Plan::Due(to) if decision.reason == Reason::Ready => Some(to),
        _ => None,
    }
}

/// Leaves a cluster alone if this operator does not know its format version.
pub fn too_new(format: Format) -> Option<Decision> {
    (format > Format::NEWEST).then(|| {
        let message = format!(
            "The cluster has format version {format}, and this operator knows only those up to {}. \
             It changes nothing, and the servers keep running. Upgrade the operator.",
            Format::NEWEST
        );
        let housekeeping = vec![Housekeeping::Lock { format }];
        Decision { housekeeping, ..Decision::wait(Reason::OperatorTooOld, message) }
    })
}
