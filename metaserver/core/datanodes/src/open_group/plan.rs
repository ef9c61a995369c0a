//! Decides what becomes of an open group whose writer is gone. Pure.
//!
//! The recovering DataNode keeps the stripes that k of the *listed* blocks have in full. It drops
//! the group if fewer than k of them have data. So an index that is left out can cost all stripes.

use crate::rules::groups::{Group, Indices};
use crate::rules::{Condition, Holder};
use crate::{Replica, ReplicaState};

/// The state of the DataNode of a [`Part`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Presence {
    Answering,
    /// It is stale, or may still register or report.
    Expected,
    Dead,
    /// It would count as dead by now if this server knew it.
    Unregistered,
}

/// A place where an internal block is, or may be.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Part {
    pub index: u8,
    pub presence: Presence,
    /// `None`: none is reported.
    pub replica: Option<Replica>,
    /// The report, or its absence, covers all that was written before the recovery began.
    pub is_settled: bool,
}

impl Part {
    fn may_have(&self, bytes: u64) -> bool {
        !self.is_settled || self.replica.is_some_and(|own| own.length >= bytes)
    }

    fn answers(&self) -> bool {
        self.presence == Presence::Answering
    }

    fn is_damaged(&self) -> bool {
        self.replica.is_some_and(|own| own.state == ReplicaState::Damaged)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Plan {
    /// The parts at these positions take part. Each has another index.
    Recover(Vec<usize>),
    /// DataNodes that are expected may have more stripes.
    Wait,
    /// No stripe exists. DataNodes without HDFS-17358 would fail for ever, so the leader drops it.
    Void,
    /// It needs DataNodes that have never registered, and has no recorded stripe.
    Deserted,
    /// It needs dead DataNodes, or recorded stripes are gone. Only a person may give it up.
    Lost,
}

/// `awaits_reports`: the server has just started, so expected DataNodes come soon.
pub(super) fn plan(group: &Group, parts: &[Part], awaits_reports: bool) -> Plan {
    let (cell, data) = (u64::from(group.striping.cell), usize::from(group.striping.data));
    let useful = || parts.iter().filter(|own| own.may_have(cell));
    let suffice = |test: &dyn Fn(&Part) -> bool| {
        Indices::from_iter(useful().filter(|own| test(own)).map(|own| own.index)).count() >= data
    };
    let has = |presence: Presence| useful().any(|own| own.presence == presence);
    let has_recorded = group.block.length >= group.striping.stripe();
    if !suffice(&|_| true) {
        return if has_recorded { Plan::Lost } else { Plan::Void };
    }
    // A block is short if its DataNode has restarted, or if the writer has gone on without it.
    let newest = parts.iter().filter_map(|own| own.replica).map(|own| own.generation_stamp).max();
    let is_intact = |own: Replica| {
        Some(own.generation_stamp) == newest
            && matches!(own.state, ReplicaState::Finalized | ReplicaState::BeingWritten)
    };
    let are_intact = suffice(&|own| own.answers() && own.replica.is_some_and(is_intact));
    if has(Presence::Expected) && (awaits_reports || !are_intact) {
        return Plan::Wait;
    }
    let had_stripes = has_recorded || suffice(&|own| own.replica.is_some());
    if !suffice(&|own| own.answers() && (own.replica.is_some() || !had_stripes)) {
        return if has_recorded || has(Presence::Dead) { Plan::Lost } else { Plan::Deserted };
    }
    let is_usable =
        |own: &Part| own.answers() && own.may_have(cell) && !(are_intact && own.is_damaged());
    let worth = |own: &Part| {
        own.replica.map(|replica| (is_intact(replica), !own.is_damaged(), replica.length))
    };
    let best = |index: u8| {
        let all = parts.iter().enumerate().filter(|(_, own)| own.index == index && is_usable(own));
        all.max_by_key(|(_, own)| worth(own)).map(|(at, _)| at)
    };
    Plan::Recover((0..group.striping.width()).filter_map(best).collect())
}

/// Whether live DataNodes have recorded stripes, or a first one, that a recovery has missed.
pub(crate) fn has_more_data(group: &Group, length: u64, holders: &[Holder]) -> bool {
    let striping = group.striping;
    let recorded = group.block.length / striping.stripe();
    let has_them = |own: &&Holder| match own.replica.state {
        _ if !own.standing.is_live || group.condition(own) == Condition::Outdated => false,
        ReplicaState::BeingWritten => recorded > 0,
        _ => own.replica.length >= recorded.max(1) * u64::from(striping.cell),
    };
    let indices = Indices::from_iter(holders.iter().filter(has_them).map(Holder::index));
    length / striping.stripe() < recorded.max(1) && indices.count() >= usize::from(striping.data)
}

#[cfg(test)]
mod tests {
    use metafs_namespace::blocks::Block;
    use metafs_types::striping::{GroupId, Striping};

    use super::*;

    /// Each word is a part of RS-3-2: its index, its replica, and perhaps its DataNode's absence.
    fn decide(length: u64, parts: &str) -> Plan {
        let id = GroupId::numbered(1);
        let block = Block { id: id.get(), generation_stamp: 1, length };
        let group =
            Group { id, block, striping: Striping { policy: 2, data: 3, parity: 2, cell: 4 } };
        let part = |word: &str| {
            let (index, rest) = word.split_at(1);
            let (kind, absence) = rest.split_once('/').unwrap_or((rest, ""));
            let replica = |state, generation_stamp, length| {
                Some(Replica { block: 0, generation_stamp, length, state })
            };
            let (replica, is_settled) = match kind {
                "open" => (replica(ReplicaState::BeingWritten, 2, 0), false),
                "behind" => (replica(ReplicaState::BeingWritten, 1, 0), false),
                "empty" => (replica(ReplicaState::BeingWritten, 2, 0), true),
                "restarted" => (replica(ReplicaState::WaitingForRecovery, 2, 8), true),
                "damaged" => (replica(ReplicaState::Damaged, 2, 8), true),
                other => (None, other == "none"),
            };
            let presence = match absence {
                "stale" => Presence::Expected,
                "dead" => Presence::Dead,
                "unknown" => Presence::Unregistered,
                _ => Presence::Answering,
            };
            Part { index: index.parse().unwrap(), presence, replica, is_settled }
        };
        plan(&group, &Vec::from_iter(parts.split(' ').map(part)), false)
    }

    #[test]
    fn a_recovery_lists_each_index_once_and_damaged_blocks_only_in_need() {
        for (parts, listed) in [
            ("0open 1? 2? 4open", vec![0, 1, 2, 3]),
            ("0open 0restarted 1open 2open 3damaged", vec![0, 2, 3]),
            ("0open 1open 3damaged", vec![0, 1, 2]),
            ("0open/stale 1open 2open 3open", vec![1, 2, 3]),
        ] {
            assert_eq!(decide(0, parts), Plan::Recover(listed), "{parts}");
        }
    }

    #[test]
    fn a_recovery_waits_for_a_stale_datanode_unless_k_others_are_intact() {
        for third in ["3restarted", "3behind", "3?", "3none", "2open"] {
            assert_eq!(decide(0, &format!("0open/stale 1open 2open {third}")), Plan::Wait);
        }
    }

    #[test]
    fn the_leader_drops_only_a_group_that_cannot_have_a_stripe() {
        assert_eq!(decide(0, "0open/stale 1none 2none 3open"), Plan::Void);
        assert_eq!(decide(11, "0open 1empty 2empty 3open 4empty"), Plan::Void);
        assert_eq!(decide(12, "0open 1empty 2empty 3open 4empty"), Plan::Lost);
        assert_eq!(decide(0, "0open/dead 1open/dead 2open 3? 4?"), Plan::Lost);
        assert_eq!(decide(0, "0?/unknown 1open 2open"), Plan::Deserted);
    }
}
