use super::formed;
use crate::decide::quorum_budget::max_unavailable;

#[test]
fn drains_take_as_many_voters_as_the_present_and_the_declared_quorum_tolerate() {
    for (voters, wanted, missing) in [(1, 1, 1), (3, 3, 1), (5, 5, 2), (3, 7, 1), (5, 3, 1)] {
        let mut view = formed(voters).view();
        view.voters_wanted = wanted;
        assert_eq!(max_unavailable(&view), missing, "{voters} to {wanted}");
    }
}

#[test]
fn a_pod_with_a_new_volume_counts_as_missing_until_it_votes() {
    for (voters, missing) in [(3, 0), (5, 1)] {
        let mut view = formed(voters).view();
        view.members[2].server.as_mut().unwrap().node_id = view.members[1].node_id().unwrap();
        assert_eq!(max_unavailable(&view), missing);
    }
}

#[test]
fn no_voter_is_evicted_while_the_next_pod_of_a_voter_is_refused() {
    for voters in [1, 3] {
        let mut view = formed(voters).view();
        for (pod, missing) in [("demo-datanode-0".into(), 1), (view.members[0].name.clone(), 0)] {
            view.scheduling.refused_replacements.insert(pod, "exceeded quota".into());
            assert_eq!(max_unavailable(&view), missing);
        }
    }
}
