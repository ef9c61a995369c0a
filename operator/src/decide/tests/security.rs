//! Tests of rollouts while something is wrong with the security.

use super::formed;
use crate::decide::{Reason, Step, decide};
use crate::security_state::Problem;

fn problem(reason: &'static str) -> Problem {
    Problem { reason, message: "the cause".into() }
}

#[test]
fn a_problem_that_only_restarted_servers_have_stops_the_rollout() {
    let mut view = formed(3).view();
    view.security.problems.insert("demo-2".into(), problem("ClockSkew"));
    assert_eq!(decide(&view).reason, Reason::Ready);

    view.members[..2].iter_mut().for_each(|member| member.pod.as_mut().unwrap().outdated = true);
    let stopped = decide(&view);
    assert_eq!((stopped.reason, stopped.step), (Reason::SecurityInvalid, None));
    assert!(stopped.message.contains("demo-2: the cause"));

    view.security.problems.insert("demo-1".into(), problem("ClockSkew"));
    assert!(matches!(decide(&view).step, Some(Step::Restart { .. })));
}

#[test]
fn a_rollout_does_not_wait_for_an_open_leader_to_make_the_keys_of_tokens() {
    let mut view = formed(3).view();
    view.members[..2].iter_mut().for_each(|member| member.pod.as_mut().unwrap().outdated = true);
    view.security.problems.insert("demo-2".into(), problem("TokenKeysMissing"));
    assert!(matches!(decide(&view).step, Some(Step::Restart { .. })));
}

#[test]
fn the_rollout_that_turns_authentication_on_continues_while_members_differ() {
    let mut view = formed(3).view();
    view.members[..2].iter_mut().for_each(|member| member.pod.as_mut().unwrap().outdated = true);
    view.security.problems.insert("demo-2".into(), problem("AuthenticationDiffers"));
    assert!(matches!(decide(&view).step, Some(Step::Restart { .. })));
}

#[test]
fn a_wrong_spec_stops_the_rollout_unless_it_waits_for_an_upgrade() {
    for (reason, rolls) in [(Problem::SECRET_MISSING, false), (Problem::FORMAT_TOO_LOW, true)] {
        let mut view = formed(3).view();
        view.security.spec_problem = Some(problem(reason));
        assert_eq!(decide(&view).reason, Reason::SecurityInvalid);
        view.members.iter_mut().for_each(|member| member.pod.as_mut().unwrap().outdated = true);
        assert_eq!(decide(&view).step.is_some(), rolls);
    }
}
