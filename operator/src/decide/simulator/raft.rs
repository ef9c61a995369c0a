//! The simulated Raft group.

use std::collections::BTreeSet;

use metafs_admin_api::NodeId;

use super::{CATCH_UP_TICKS, Membership, READ, Simulator};

impl Simulator {
    /// Lets the members catch up, and acknowledges a write if a majority of the voters stores it.
    pub(super) fn replicate(&mut self) {
        self.inform_members();
        let Some(membership) = self.membership.clone().filter(|_| self.leader.is_some()) else {
            return;
        };
        let storing: BTreeSet<u32> =
            self.volumes.keys().copied().filter(|ordinal| self.stores(*ordinal)).collect();
        for (_, volume) in self.volumes.iter_mut().filter(|(ordinal, _)| storing.contains(ordinal))
        {
            volume.behind = volume.behind.saturating_sub(1);
            if volume.behind == 0 {
                volume.writes = self.writes;
            }
        }
        let complete: BTreeSet<u32> = self
            .volumes
            .iter()
            .filter(|(ordinal, volume)| storing.contains(ordinal) && volume.writes == self.writes)
            .map(|(ordinal, _)| *ordinal)
            .collect();
        let votes = self.volumes.iter().filter(|(ordinal, volume)| {
            complete.contains(ordinal) && membership.voters.contains_key(&volume.node)
        });
        if votes.count() <= membership.voters.len() / 2 {
            return;
        }
        self.writes += 1;
        for (ordinal, volume) in &mut self.volumes {
            if complete.contains(ordinal) {
                volume.writes = self.writes;
            } else if volume.behind == 0 {
                volume.behind = CATCH_UP_TICKS;
            }
        }
    }

    /// Whether the member receives the log and stores it.
    pub(super) fn stores(&self, ordinal: u32) -> bool {
        let Some(membership) = &self.membership else { return false };
        let throttled = self.pods.get(&ordinal).is_some_and(|pod| pod.throttled);
        self.is_up(ordinal)
            && self.volumes.get(&ordinal).is_some_and(|volume| {
                // No other member can have entries that the leader has not stored.
                (!throttled || self.leader == Some(volume.node)) && membership.contains(volume.node)
            })
    }

    /// Sends the cluster id to all running members.
    pub(super) fn inform_members(&mut self) {
        let Some(membership) = self.membership.clone().filter(|_| self.leader.is_some()) else {
            return;
        };
        for ordinal in self.volumes.keys().copied().collect::<Vec<_>>() {
            let up = self.is_up(ordinal);
            let Some(volume) = self.volumes.get_mut(&ordinal) else { continue };
            if up && membership.contains(volume.node) {
                volume.cluster = Some(membership.cluster.clone());
            }
        }
    }

    /// Changes the membership. Returns whether the old and the new majority agreed.
    pub(super) fn change_membership(
        &mut self,
        change: impl FnOnce(&mut Membership) -> bool,
    ) -> bool {
        if self.leader.is_none() || !self.commit() {
            return false;
        }
        let before = self.membership.clone();
        let Some(membership) = &mut self.membership else { return false };
        if !change(membership) {
            return false;
        }
        membership.index += 1;
        let committed = self.commit();
        if !committed {
            self.membership = before;
        }
        committed
    }

    /// Stores all writes on a majority of the voters. Returns `false` if too few of them run.
    fn commit(&mut self) -> bool {
        let Some(membership) = self.membership.clone() else { return false };
        let quorum = membership.voters.len() / 2 + 1;
        let mut voters: Vec<u32> = self
            .volumes
            .iter()
            .filter(|(o, v)| self.stores(**o) && membership.voters.contains_key(&v.node))
            .map(|(ordinal, _)| *ordinal)
            .collect();
        if voters.len() < quorum {
            return false;
        }
        // The voters with the most writes are the first to have the rest.
        voters.sort_by_key(|ordinal| {
            std::cmp::Reverse(self.volumes.get(ordinal).map_or(0, |volume| volume.writes))
        });
        for ordinal in voters.into_iter().take(quorum) {
            if let Some(volume) = self.volumes.get_mut(&ordinal) {
                (volume.writes, volume.behind) = (self.writes, 0);
            }
        }
        true
    }

    /// Elects a leader if there is none.
    pub(super) fn elect(&mut self) {
        let alive = self.alive_voters();
        if !self.has_quorum() {
            self.leader = None;
            return;
        }
        if self.leader.is_some_and(|leader| alive.contains(&leader)) {
            return;
        }
        let quorum = self.membership.as_ref().map_or(0, |m| m.voters.len() / 2 + 1);
        let voters: Vec<(NodeId, u64, bool)> = self
            .volumes
            .values()
            .filter(|volume| alive.contains(&volume.node))
            .map(|volume| (volume.node, volume.writes, volume.cluster.is_some()))
            .collect();
        let wins = |writes: u64| voters.iter().filter(|v| v.1 <= writes).count() >= quorum;
        let winner = voters
            .iter()
            .filter(|(_, writes, knows_cluster)| *knows_cluster && wins(*writes))
            .min_by_key(|(node, writes, _)| (*writes, *node));
        if let Some((_, writes, _)) = winner {
            self.lost_writes += self.writes - writes;
        }
        self.leader = winner.map(|(node, ..)| *node);
        self.term += 1;
    }

    /// Whether a server is ready: a member that has every write, while there is a leader.
    pub(super) fn is_ready(&self, ordinal: u32) -> bool {
        let Some(membership) = &self.membership else { return false };
        self.is_up(ordinal)
            && self.leader.is_some()
            && self.is_complete(ordinal)
            && self.volumes.get(&ordinal).is_some_and(|volume| {
                let is_learner = ordinal >= READ && membership.learners.contains_key(&volume.node);
                is_learner || membership.voters.contains_key(&volume.node)
            })
    }
}
