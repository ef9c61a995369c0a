//! Quorums, and the choice of the members that a leader asks. Pure.

use std::collections::BTreeSet;

/// The sets of voters: one, or two during a membership change. A quorum needs a majority of each.
pub(super) type Voters = [BTreeSet<u64>];

/// Whether `members` are a quorum.
pub(in crate::node) fn is_quorum(voters: &Voters, members: &BTreeSet<u64>) -> bool {
    voters.iter().all(|set| set.intersection(members).count() > set.len() / 2)
}

/// Returns all voters except `own`. Those in `before` come first, in the same order.
pub(super) fn order_voters(voters: &Voters, own: u64, before: &[u64]) -> Vec<u64> {
    let mut others: BTreeSet<u64> = voters.iter().flatten().copied().collect();
    others.remove(&own);
    let mut order: Vec<u64> = before.iter().copied().filter(|id| others.remove(id)).collect();
    order.extend(others);
    order
}

/// Returns the shortest prefix of `order` that is a quorum together with `own`, or all of it.
pub(super) fn smallest_quorum<'a>(voters: &Voters, own: u64, order: &'a [u64]) -> &'a [u64] {
    let mut members = BTreeSet::from([own]);
    let mut count = 0;
    while !is_quorum(voters, &members)
        && let Some(next) = order.get(count)
    {
        members.insert(*next);
        count += 1;
    }
    order.get(..count).unwrap_or(order)
}

/// Moves the members that answered to the front of `order`, in the order of their answers.
pub(super) fn prefer_responders(order: &[u64], responders: &[u64]) -> Vec<u64> {
    let rest = order.iter().filter(|id| !responders.contains(id));
    responders.iter().chain(rest).copied().collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn quorum_needs_a_majority_of_each_set() {
        let three = [BTreeSet::from([1, 2, 3])];
        assert!(!is_quorum(&three, &BTreeSet::from([1])));
        assert!(!is_quorum(&three, &BTreeSet::from([1, 7])));
        assert!(is_quorum(&three, &BTreeSet::from([1, 3])));
        assert!(is_quorum(&[BTreeSet::from([4])], &BTreeSet::from([4])));
        // During a membership change there are two sets.
        let joint = [BTreeSet::from([1, 2, 3]), BTreeSet::from([1, 4, 5])];
        assert!(!is_quorum(&joint, &BTreeSet::from([1, 2])));
        assert!(is_quorum(&joint, &BTreeSet::from([1, 2, 4])));
    }

    fn voters() -> impl Strategy<Value = Vec<BTreeSet<u64>>> {
        let set = prop::collection::btree_set(0u64..7, 1..6);
        prop::collection::vec(set, 1..3)
    }

    proptest! {
        #[test]
        fn smallest_quorum_is_a_quorum_and_no_smaller_one_exists(
            voters in voters(),
            own in 0u64..7,
            before in prop::collection::vec(0u64..12, 0..6),
        ) {
            let order = order_voters(&voters, own, &before);
            let all: BTreeSet<u64> = voters.iter().flatten().copied().collect();
            let others: BTreeSet<u64> = order.iter().copied().collect();
            prop_assert_eq!(others.len(), order.len(), "duplicate voters");
            prop_assert!(!others.contains(&own));
            prop_assert!(others.iter().eq(all.iter().filter(|id| **id != own)));

            let chosen = smallest_quorum(&voters, own, &order);
            let with_own = |members: &[u64]| {
                let mut members: BTreeSet<u64> = members.iter().copied().collect();
                members.insert(own);
                members
            };
            prop_assert!(is_quorum(&voters, &with_own(chosen)));
            if let Some((_, fewer)) = chosen.split_last() {
                prop_assert!(!is_quorum(&voters, &with_own(fewer)));
            }
        }

        /// ReadIndex relies on this.
        #[test]
        fn two_quorums_always_overlap(voters in voters()) {
            let all = order_voters(&voters, u64::MAX, &[]);
            let quorums: Vec<BTreeSet<u64>> = (0u32..1 << all.len())
                .map(|chosen| {
                    let members = all.iter().enumerate().filter(|(at, _)| chosen >> at & 1 == 1);
                    members.map(|(_, id)| *id).collect()
                })
                .filter(|members| is_quorum(&voters, members))
                .collect();
            prop_assert!(!quorums.is_empty());
            for one in &quorums {
                prop_assert!(quorums.iter().all(|other| one.intersection(other).next().is_some()));
            }
        }

        #[test]
        fn responders_come_first(
            order in prop::collection::btree_set(0u64..9, 0..7),
            count in 0usize..7,
        ) {
            let order: Vec<u64> = order.into_iter().collect();
            let responders: Vec<u64> = order.iter().rev().take(count).copied().collect();
            let after = prefer_responders(&order, &responders);
            prop_assert_eq!(&after[..responders.len()], &responders[..]);
            let (mut before, mut sorted) = (order, after);
            before.sort_unstable();
            sorted.sort_unstable();
            prop_assert_eq!(before, sorted);
        }
    }
}
