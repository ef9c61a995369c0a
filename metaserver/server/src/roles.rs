//! The server's role, and its effect on elections.
//!
//! The role for clients follows from the Raft role and from the role that the settings declare. A
//! declared observer campaigns only if no other member can lead. If it becomes the leader, it
//! transfers the leadership as soon as a standby has caught up.
//!
//! [`ha_state`] and [`decide`] are pure. [`run`] carries the decisions out.

use std::sync::Arc;
use std::time::{Duration, Instant};

use metafs_admin_api::Role;
use metafs_consensus::{RaftRole, Status};
use metafs_namespace::Settings;
use metafs_namespace::settings::DeclaredRole;

use crate::read_wait_queue::ObserverMetrics;
use crate::replica::Replica;

/// Number of election timeouts without a leader after which an observer campaigns. It may have the
/// only copy of the last committed entry, and then no other member can be elected.
const CAMPAIGN_AFTER: u32 = 2;

/// Interval at which an observer that leads tries to transfer the leadership.
const TRANSFER_INTERVAL: Duration = Duration::from_secs(2);

/// Returns the role of a server for clients, from its Raft role and its declared role.
pub fn ha_state(role: RaftRole, declared: Option<DeclaredRole>) -> Role {
    match (role, declared) {
        (RaftRole::Pristine, _) | (_, None) => Role::None,
        (RaftRole::Leader { confirmed: true }, _) => Role::Active,
        (RaftRole::Leader { confirmed: false }, _) => Role::Standby,
        (
            RaftRole::Learner | RaftRole::Follower | RaftRole::Candidate,
            Some(DeclaredRole::Observer),
        ) => Role::Observer,
        (
            RaftRole::Learner | RaftRole::Follower | RaftRole::Candidate,
            Some(DeclaredRole::Standby),
        ) => Role::Standby,
    }
}

/// The input of [`decide`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Observed {
    declared: DeclaredRole,
    is_leader: bool,
    /// Time since the last message from a leader.
    since_leader_contact: Duration,
    /// Maximum election timeout.
    election_max: Duration,
    /// A voting standby that answers and has caught up.
    standby: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Decision {
    /// Whether this member may campaign.
    may_campaign: bool,
    /// The member to transfer the leadership to.
    transfer_to: Option<u64>,
}

fn decide(observed: Observed) -> Decision {
    let Observed { declared, is_leader, since_leader_contact, election_max, standby } = observed;
    match declared {
        DeclaredRole::Standby => Decision { may_campaign: true, transfer_to: None },
        DeclaredRole::Observer => Decision {
            may_campaign: is_leader || since_leader_contact >= election_max * CAMPAIGN_AFTER,
            transfer_to: standby.filter(|_| is_leader),
        },
    }
}

/// Returns a standby that can take over from this leader. It must have answered within `timeout`.
fn transfer_candidate(status: &Status, settings: &Settings, timeout: Duration) -> Option<u64> {
    let timeout_ms = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
    status
        .members
        .iter()
        .filter(|(_, member)| {
            member.voter && settings.role_of(&member.peer.name) == DeclaredRole::Standby
        })
        .filter_map(|(id, _)| Some((*id, status.peers.get(id)?)))
        .filter(|(_, peer)| peer.last_contact_ms.is_some_and(|ms| ms <= timeout_ms))
        .filter(|(_, peer)| peer.matched.is_some_and(|matched| matched >= status.committed))
        .max_by_key(|(_, peer)| peer.matched)
        .map(|(id, _)| id)
}

/// Returns the role that the settings declare for this server; `None` before the cluster is formed.
pub fn declared(node: &Replica) -> Option<DeclaredRole> {
    node.settings().map(|settings| settings.role_of(&node.own().name))
}

/// Decides at startup whether the server may campaign, before [`run`] does so regularly.
pub fn initialise(node: &Replica, election_max: Duration) {
    let observed = Observed {
        declared: declared(node).unwrap_or(DeclaredRole::Standby),
        is_leader: false,
        since_leader_contact: node.since_leader_contact(),
        election_max,
        standby: None,
    };
    node.set_campaigning(decide(observed).may_campaign);
}

/// Applies the decisions, and updates the lag metrics, until the server stops.
pub async fn run(node: Arc<Replica>, metrics: ObserverMetrics, election_max: Duration) {
    let mut tick = tokio::time::interval((election_max / 8).max(Duration::from_millis(20)));
    tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut campaigning: Option<bool> = None;
    let mut last_transfer: Option<Instant> = None;
    let mut last_caught_up = Instant::now();
    loop {
        tick.tick().await;
        let status = node.status();
        let is_leader = matches!(status.role, RaftRole::Leader { .. });
        if is_leader || (status.caught_up && node.since_leader_contact() < election_max) {
            last_caught_up = Instant::now();
        }
        let lag_entries = status.committed.saturating_sub(status.applied);
        metrics.set_lag(lag_entries, last_caught_up.elapsed());
        let Some(settings) = node.settings() else { continue };
        let standby =
            is_leader.then(|| transfer_candidate(&status, &settings, election_max)).flatten();
        let observed = Observed {
            declared: settings.role_of(&node.own().name),
            is_leader,
            since_leader_contact: node.since_leader_contact(),
            election_max,
            standby,
        };
        let Decision { may_campaign, transfer_to } = decide(observed);
        if campaigning != Some(may_campaign) {
            if may_campaign && observed.declared == DeclaredRole::Observer && !is_leader {
                tracing::warn!("no leader: this observer is starting an election");
            }
            node.set_campaigning(may_campaign);
            campaigning = Some(may_campaign);
        }
        let is_due = last_transfer.is_none_or(|at| at.elapsed() > TRANSFER_INTERVAL);
        if let Some(to) = transfer_to.filter(|_| is_due) {
            tracing::info!("this leader is an observer: transferring the leadership to a standby");
            last_transfer = Some(Instant::now());
            if let Err(error) = node.transfer_leader(Some(to)).await {
                tracing::warn!(%error, "cannot transfer the leadership");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn observer() -> Observed {
        Observed {
            declared: DeclaredRole::Observer,
            is_leader: false,
            since_leader_contact: Duration::from_millis(100),
            election_max: Duration::from_millis(300),
            standby: Some(3),
        }
    }

    #[test]
    fn an_observer_campaigns_only_without_a_leader() {
        assert_eq!(decide(observer()), Decision { may_campaign: false, transfer_to: None });
        let since_leader_contact = Duration::from_millis(600);
        let alone = Observed { since_leader_contact, ..observer() };
        assert_eq!(decide(alone), Decision { may_campaign: true, transfer_to: None });
        let standby = Observed { declared: DeclaredRole::Standby, ..observer() };
        assert_eq!(decide(standby), Decision { may_campaign: true, transfer_to: None });
    }

    #[test]
    fn an_observer_that_leads_transfers_the_leadership_to_a_standby() {
        let leader = Observed { is_leader: true, ..observer() };
        assert_eq!(decide(leader), Decision { may_campaign: true, transfer_to: Some(3) });
        assert_eq!(decide(Observed { standby: None, ..leader }).transfer_to, None);
        let standby = Observed { declared: DeclaredRole::Standby, ..leader };
        assert_eq!(decide(standby).transfer_to, None);
    }

    #[test]
    fn the_role_follows_from_the_raft_role_and_the_declared_role() {
        let declared = Some(DeclaredRole::Observer);
        assert_eq!(ha_state(RaftRole::Leader { confirmed: true }, declared), Role::Active);
        assert_eq!(ha_state(RaftRole::Leader { confirmed: false }, declared), Role::Standby);
        assert_eq!(ha_state(RaftRole::Follower, declared), Role::Observer);
        assert_eq!(ha_state(RaftRole::Learner, declared), Role::Observer);
        assert_eq!(ha_state(RaftRole::Follower, Some(DeclaredRole::Standby)), Role::Standby);
        assert_eq!(ha_state(RaftRole::Follower, None), Role::None);
        assert_eq!(ha_state(RaftRole::Pristine, declared), Role::None);
    }
}
