//! Tests of rollouts.

use std::time::Duration;

use super::{formed, run_until_ready, step_names, steps_until_ready, steps_within};
use crate::decide::{Reason, Step, decide};

fn restarted_pods(steps: &[Step]) -> Vec<&str> {
    steps
        .iter()
        .filter_map(|step| match step {
            Step::Restart { pod, .. } => Some(pod.as_str()),
            _ => None,
        })
        .collect()
}

#[test]
fn the_leader_restarts_last_after_it_transferred_leadership() {
    let mut simulator = formed(3);
    simulator.leader = simulator.volumes.get(&1).map(|volume| volume.node);
    simulator.template += 1;
    let steps = run_until_ready(&mut simulator);
    assert_eq!(step_names(&steps), ["restart", "restart", "transfer", "restart"]);
    assert_eq!(restarted_pods(&steps), ["demo-2", "demo-0", "demo-1"]);
}

#[test]
fn leadership_goes_to_a_standby_before_an_observer() {
    let mut simulator = formed(5);
    simulator.observers = 3;
    simulator.leader = simulator.volumes.get(&0).map(|volume| volume.node);
    simulator.template += 1;
    let steps = run_until_ready(&mut simulator);
    let to: Vec<&str> = steps
        .iter()
        .filter_map(|s| match s {
            Step::TransferLeader { name, .. } => Some(name.as_str()),
            _ => None,
        })
        .collect();
    assert_eq!(to, ["demo-1"]);
}

#[test]
fn a_single_server_is_restarted() {
    let mut simulator = formed(1);
    simulator.template += 1;
    assert_eq!(steps_until_ready(&mut simulator), ["restart"]);
}

#[test]
fn read_replicas_restart_before_the_voters() {
    let mut simulator = formed(3);
    simulator.read_replicas_wanted = 2;
    run_until_ready(&mut simulator);
    simulator.template += 1;
    let steps = run_until_ready(&mut simulator);
    assert_eq!(
        restarted_pods(&steps),
        ["demo-read-1", "demo-read-0", "demo-2", "demo-1", "demo-0"]
    );
}

#[test]
fn a_bad_template_stops_at_the_first_pod_and_the_next_template_starts_with_it() {
    let mut simulator = formed(3);
    simulator.template += 1;
    simulator.bad_templates.insert(simulator.template);
    let mut restarts = 0;
    for _ in 0..20 {
        simulator.tick();
        let decision = decide(&simulator.view());
        if let Some(step) = &decision.step {
            restarts += 1;
            simulator.execute(step);
        }
    }
    assert_eq!(restarts, 1);
    assert!(simulator.has_quorum());
    let decision = decide(&simulator.view());
    assert_eq!(decision.reason, Reason::PodStuck);
    assert_eq!(decision.message, "demo-2: the image cannot be pulled");

    simulator.template += 1;
    let first = decide(&simulator.view()).step;
    assert!(matches!(&first, Some(Step::Restart { pod, .. }) if pod == "demo-2"), "{first:?}");
    run_until_ready(&mut simulator);
}

#[test]
fn a_bad_template_stops_at_the_first_read_replica() {
    let mut simulator = formed(3);
    simulator.read_replicas_wanted = 2;
    run_until_ready(&mut simulator);
    simulator.template += 1;
    simulator.bad_templates.insert(simulator.template);
    for _ in 0..20 {
        simulator.tick();
        if let Some(step) = decide(&simulator.view()).step {
            assert!(matches!(&step, Step::Restart { pod, .. } if pod == "demo-read-1"), "{step:?}");
            simulator.execute(&step);
        }
    }
    assert_eq!(decide(&simulator.view()).reason, Reason::PodStuck);
    assert_eq!(simulator.alive_voters().len(), 3);
}

#[test]
fn only_rollout_steps_interrupt_healthy_servers() {
    let mut simulator = formed(3);
    simulator.template += 1;
    let rollout = decide(&simulator.view());
    assert!(matches!(rollout.step, Some(Step::Restart { .. })), "{rollout:?}");
    assert!(rollout.interrupts_healthy_server(&simulator.view()));
    simulator.template -= 1;
    simulator.lose_node(2, 1000);
    let mut view = simulator.view();
    for pod in view.members.iter_mut().filter_map(|member| member.pod.as_mut()) {
        pod.ready_for = view.node_loss_grace;
    }
    let repair = decide(&view);
    assert!(matches!(repair.step, Some(Step::ReplaceVolume { .. })), "{repair:?}");
    assert!(!repair.interrupts_healthy_server(&view));
    // A pod that does not run is not healthy.
    simulator.restore_node(2);
    simulator.template += 1;
    if let Some(pod) = simulator.pods.get_mut(&1) {
        pod.crashed = true;
    }
    let broken = decide(&simulator.view());
    assert!(matches!(&broken.step, Some(Step::Restart { pod, .. }) if pod == "demo-1"));
    assert!(!broken.interrupts_healthy_server(&simulator.view()));
}

#[test]
fn leadership_goes_to_the_next_ordinal_when_clients_know_its_address() {
    for (leader, next) in [(1, 2), (2, 0), (4, 0)] {
        let mut simulator = formed(5);
        simulator.leader = simulator.volumes.get(&leader).map(|volume| volume.node);
        let mut view = simulator.view();
        view.members[leader as usize].pod.as_mut().unwrap().outdated = true;
        let (to, name) = (view.members[next].node_id().unwrap(), format!("demo-{next}"));
        assert_eq!(decide(&view).step, Some(Step::TransferLeader { to, name }));
        view.members[next].server.as_mut().unwrap().uptime_seconds = 29;
        assert_eq!(decide(&view).step, None);
    }
}

#[test]
fn a_leader_of_0_1_0_gets_time_to_reconnect_before_the_next_restart() {
    let mut simulator = formed(3);
    simulator.template += 1;
    let mut view = simulator.view();
    for (seconds, restarts) in [(9, false), (10, true)] {
        let pod = view.members[2].pod.as_mut().unwrap();
        (pod.outdated, pod.ready_for) = (false, Duration::from_secs(seconds));
        assert_eq!(decide(&view).step.is_some(), restarts);
    }
}

#[test]
fn a_refused_template_stalls_the_rollout_before_the_first_restart() {
    let mut simulator = formed(3);
    simulator.template += 1;
    simulator.refused_templates.insert(simulator.template);
    assert!(steps_within(&mut simulator, 5).is_empty());
    assert_eq!(decide(&simulator.view()).reason, Reason::PodRefused);
    simulator.pods.remove(&2);
    let decision = decide(&simulator.view());
    assert_eq!(decision.reason, Reason::PodRefused);
    assert!(decision.message.contains("FailedCreate: the pod is forbidden"), "{decision:?}");
    simulator.refused_templates.clear();
    run_until_ready(&mut simulator);
}

#[test]
fn no_rollout_gives_the_leadership_to_an_added_server() {
    let mut simulator = formed(3);
    simulator.voters_wanted = 5;
    for _ in 0..5 {
        simulator.template += 1;
        run_until_ready(&mut simulator);
        assert!(simulator.view().leader().unwrap().member.ordinal < 3);
    }
}

#[test]
fn an_elected_server_hands_the_leadership_back_only_if_it_was_added() {
    for (founders, transfers) in [(3, 1), (5, 0)] {
        let mut simulator = formed(founders);
        simulator.voters_wanted = 5;
        run_until_ready(&mut simulator);
        simulator.leader = Some(simulator.volume(4).node);
        assert_eq!(steps_within(&mut simulator, 5), ["transfer"].repeat(transfers));
        assert!(simulator.view().leader().unwrap().member.ordinal < founders);
    }
}

#[test]
fn an_added_server_keeps_a_leadership_that_a_person_may_have_asked_for() {
    let mut simulator = formed(3);
    simulator.voters_wanted = 5;
    run_until_ready(&mut simulator);
    simulator.leader = Some(simulator.volume(4).node);
    // A server of 0.2.0 has no vitals.
    for vitals in [r#"{"leadsOnRequest": true}"#, "null"] {
        let mut view = simulator.view();
        view.members[4].server.as_mut().unwrap().vitals = serde_json::from_str(vitals).unwrap();
        assert_eq!(decide(&view).step, None, "{vitals}");
    }
}
