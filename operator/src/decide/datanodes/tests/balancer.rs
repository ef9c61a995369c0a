use std::time::Duration;

use metafs_admin_api::AdminState;

use super::simulator::{Simulator, leader};
use crate::decide::Reason;
use crate::decide::datanodes::balancer::{Action, next};
use crate::view::balancer::{BalancerView, Run};
use crate::view::datanodes::DataNodesView;

fn with_run(run: Run) -> DataNodesView {
    let balancer = Some(BalancerView { threshold_percent: 10, run_id: "id".into(), run });
    DataNodesView { balancer, ..Simulator::ready(3).view() }
}

#[test]
fn the_balancer_runs_during_no_decommission_and_no_rollout() {
    assert_eq!(next(&with_run(Run::Due), Reason::Ready), Action::Create("id"));
    assert_eq!(next(&with_run(Run::Running), Reason::Electing), Action::Keep);
    assert_eq!(next(&with_run(Run::Running), Reason::Rolling), Action::Delete);
    let changes: [fn(&mut DataNodesView); 4] = [
        |view| view.nodes[2].wanted = false,
        |view| view.nodes[1].retiring = true,
        |view| view.nodes[0].pod.as_mut().unwrap().outdated = true,
        |view| leader(view).datanodes[0].admin_state = AdminState::Decommissioning,
    ];
    for change in changes {
        for (run, action) in [
            (Run::Due, Action::Keep),
            (Run::Running, Action::Delete),
            (Run::Succeeded, Action::Keep),
        ] {
            let mut view = with_run(run);
            change(&mut view);
            assert_eq!(next(&view, Reason::Ready), action);
        }
    }
}

#[test]
fn a_failed_run_is_repeated_after_a_while() {
    for (seconds, is_exhausted, repeats) in
        [(179, false, false), (180, false, true), (180, true, false), (3600, true, true)]
    {
        let ago = Duration::from_secs(seconds);
        let view = with_run(Run::Failed { why: String::new(), ago, is_exhausted });
        assert_eq!(next(&view, Reason::Ready) == Action::Delete, repeats);
    }
}
