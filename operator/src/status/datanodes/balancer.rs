//! `status.dataNodes.balancer`, and events about it.

use std::collections::BTreeMap;

use metafs_admin_api::{AdminState, DatanodesStatus};
use metafs_crds::{BalancerState, BalancerStatus, MetadataClusterStatus};

use crate::convert::{int, sentence};
use crate::decide::Reason;
use crate::decide::datanodes::balancer::{retry_after, why_not_now};
use crate::events::ClusterEvent;
use crate::status::summary::Blockers;
use crate::view::balancer::Run;
use crate::view::datanodes::DataNodesView;

pub fn status(
    view: &DataNodesView,
    cluster: Reason,
    blockers: &Blockers,
) -> Option<BalancerStatus> {
    use BalancerState::{Failed, Running, Succeeded, Waiting};
    let (balancer, mut status) = (view.balancer.as_ref()?, BalancerStatus::default());
    (status.state, status.message) = match (&blockers.balancer_error, &balancer.run) {
        (Some(error), _) => (Failed, sentence(error)),
        (_, Run::Due | Run::Obsolete | Run::Starting) => (
            Waiting,
            why_not_now(view, cluster).unwrap_or("The Balancer waits for its pod.").into(),
        ),
        (_, Run::Running) => (Running, "The Balancer is moving blocks.".into()),
        (_, Run::Succeeded) => (Succeeded, "The Balancer has found the cluster balanced.".into()),
        (_, Run::Failed { why, is_exhausted, .. }) => {
            let minutes = retry_after(*is_exhausted).as_secs() / 60;
            (
                Failed,
                format!("The Balancer has failed, and runs again within {minutes} minutes: {why}"),
            )
        }
    };
    status.bytes_left_to_move =
        view.leader().map(|leader| int(bytes_left(leader, balancer.threshold_percent)));
    Some(status)
}

/// Computes what the Balancer prints as "Bytes Left To Move". It balances each storage type apart.
fn bytes_left(leader: &DatanodesStatus, threshold_percent: u8) -> u64 {
    let mut by_type: BTreeMap<_, Vec<(u128, u128)>> = BTreeMap::new();
    let used =
        leader.datanodes.iter().filter(|own| own.live && own.admin_state == AdminState::InService);
    for (type_, own) in used.flat_map(|own| &own.storage_types) {
        let used = own.capacity_bytes.saturating_sub(own.remaining_bytes);
        by_type.entry(type_).or_default().push((used.into(), own.capacity_bytes.into()));
    }
    let (mut over, mut under) = (0, 0);
    for nodes in by_type.values() {
        let all_used: u128 = nodes.iter().map(|(used, _)| used).sum();
        let all_capacity: u128 = nodes.iter().map(|(_, capacity)| capacity).sum();
        for &(used, capacity) in nodes {
            let share = capacity.saturating_mul(all_used) / all_capacity.max(1);
            let slack = capacity * u128::from(threshold_percent) / 100;
            over += used.saturating_sub(share + slack);
            under += share.saturating_sub(used + slack);
        }
    }
    u64::try_from(over.max(under)).unwrap_or(u64::MAX)
}

pub fn event(
    previous: Option<&MetadataClusterStatus>,
    current: &MetadataClusterStatus,
) -> Option<ClusterEvent> {
    let of = |status: &MetadataClusterStatus| status.data_nodes.as_ref()?.balancer.clone();
    let before = previous.and_then(of).map(|old| old.state);
    let new = of(current).filter(|new| Some(new.state) != before)?;
    Some(match new.state {
        BalancerState::Running => ClusterEvent::normal("BalancerStarted", "Balance", new.message),
        BalancerState::Succeeded => ClusterEvent::normal("Balanced", "Balance", new.message),
        BalancerState::Failed => ClusterEvent::warning("BalancerFailed", "Balance", new.message),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use metafs_admin_api::{DatanodeStatus, StorageSpace};

    use super::*;

    #[test]
    fn only_bytes_beyond_the_threshold_and_within_a_storage_type_are_left_to_move() {
        let nodes = [("DISK", 400), ("DISK", 400), ("DISK", 1000), ("SSD", 0)];
        let nodes = nodes.map(|(type_, remaining_bytes)| {
            let space = StorageSpace { capacity_bytes: 1000, remaining_bytes };
            DatanodeStatus {
                live: true,
                storage_types: [(type_.into(), space)].into(),
                ..Default::default()
            }
        });
        let leader = DatanodesStatus { datanodes: nodes.into(), ..Default::default() };
        assert_eq!([10, 40].map(|percent| bytes_left(&leader, percent)), [300, 0]);
    }
}
