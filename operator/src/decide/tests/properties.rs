//! Properties that hold for random histories of a simulated cluster.

use metafs_admin_api::NodeId;
use proptest::prelude::*;

use crate::decide::simulator::{READ, SimulatedVolume, Simulator, name, ordinal};
use crate::decide::{Reason, Step, decide};
use crate::names::Group;

/// Something that happens to the cluster.
#[derive(Clone, Debug)]
enum Event {
    /// The user changes `spec.replicas`.
    SetReplicas(u32),
    SetObservers(u32),
    SetReadReplicas(u32),
    Crash(u32),
    Repair(u32),
    /// The operator cannot reach the server.
    Isolate(u32),
    /// The server answers, but stores no new writes.
    Throttle(u32),
    LoseNode(u32),
    /// The node is lost, and its Node object is deleted.
    DeleteNode(u32),
    RestoreNode(u32),
    /// The user deletes pod and volume.
    DeleteVolume(u32),
    /// The server sets its damaged files aside, and returns with a new node id.
    Heal(u32),
    /// The user names a survivor although there is a quorum.
    NameSurvivor(u32),
    NewTemplate {
        bad: bool,
    },
    /// The API server refuses the pods of the present template, as after a new policy.
    RefusePods,
    /// The operator dies before it executes its decision.
    KillOperator,
    /// A server dies while it forms the cluster.
    InterruptFormation,
    Wait,
}

fn event() -> impl Strategy<Value = Event> {
    let ordinal = prop_oneof![4 => 0_u32..5, 1 => READ..READ + 2];
    prop_oneof![
        2 => prop_oneof![Just(1_u32), Just(3), Just(5)].prop_map(Event::SetReplicas),
        2 => (0_u32..4).prop_map(Event::SetObservers),
        2 => (0_u32..3).prop_map(Event::SetReadReplicas),
        3 => ordinal.clone().prop_map(Event::Crash),
        3 => ordinal.clone().prop_map(Event::Repair),
        2 => ordinal.clone().prop_map(Event::Isolate),
        2 => ordinal.clone().prop_map(Event::Throttle),
        2 => ordinal.clone().prop_map(Event::LoseNode),
        1 => ordinal.clone().prop_map(Event::DeleteNode),
        2 => ordinal.clone().prop_map(Event::RestoreNode),
        2 => ordinal.clone().prop_map(Event::Heal),
        1 => ordinal.clone().prop_map(Event::NameSurvivor),
        2 => ordinal.prop_map(Event::DeleteVolume),
        2 => any::<bool>().prop_map(|bad| Event::NewTemplate { bad }),
        1 => Just(Event::RefusePods),
        2 => Just(Event::KillOperator),
        1 => Just(Event::InterruptFormation),
        8 => Just(Event::Wait),
    ]
}

/// Applies an event, unless it destroys the quorum, or leaves an acknowledged write on a minority
/// of the volumes. No operator can repair that.
fn apply(simulator: &mut Simulator, event: &Event) {
    let before = simulator.clone();
    match event {
        Event::SetReplicas(wanted) => {
            simulator.voters_wanted = *wanted;
            simulator.observers = simulator.observers.min(wanted.saturating_sub(2));
        }
        Event::SetObservers(observers) => {
            simulator.observers = (*observers).min(simulator.voters_wanted.saturating_sub(2));
        }
        Event::SetReadReplicas(number) => simulator.read_replicas_wanted = *number,
        Event::Crash(ordinal) => {
            if let Some(pod) = simulator.pods.get_mut(ordinal) {
                pod.crashed = true;
            }
        }
        Event::Repair(ordinal) => {
            if let Some(pod) = simulator.pods.get_mut(ordinal) {
                pod.crashed = false;
                pod.unreachable = false;
                pod.throttled = false;
            }
        }
        Event::Isolate(ordinal) => simulator.set_unreachable(*ordinal, true),
        Event::Throttle(ordinal) => simulator.set_throttled(*ordinal, true),
        Event::LoseNode(ordinal) => simulator.lose_node(*ordinal, 0),
        Event::DeleteNode(ordinal) => simulator.delete_node(*ordinal),
        Event::RestoreNode(ordinal) => simulator.restore_node(*ordinal),
        // While a formation is recorded, but not finished, only a person can replace a volume.
        Event::DeleteVolume(_)
            if simulator.record.cluster_id.is_some() && simulator.membership.is_none() => {}
        Event::DeleteVolume(ordinal) => {
            simulator.pods.remove(ordinal);
            simulator.volumes.remove(ordinal);
        }
        Event::Heal(ordinal) => {
            let follows = |volume: &SimulatedVolume| {
                is_member(simulator, volume)
                    && simulator.leader.is_some_and(|leader| leader != volume.node)
            };
            if simulator.is_up(*ordinal) && simulator.volumes.get(ordinal).is_some_and(follows) {
                simulator.set_aside(*ordinal);
            }
        }
        Event::NameSurvivor(ordinal) => {
            let volume =
                simulator.volumes.get(ordinal).filter(|_| simulator.view().quorum_answers());
            simulator.continue_from = volume.map(|volume| volume.node);
        }
        Event::NewTemplate { bad } => {
            simulator.template += 1;
            if *bad {
                simulator.bad_templates.insert(simulator.template);
            }
        }
        Event::RefusePods => {
            simulator.refused_templates.insert(simulator.template);
        }
        Event::KillOperator | Event::InterruptFormation | Event::Wait => {}
    }
    let is_fault = matches!(
        event,
        Event::Crash(_)
            | Event::LoseNode(_)
            | Event::DeleteNode(_)
            | Event::DeleteVolume(_)
            | Event::Heal(_)
    );
    let is_repairable = simulator.has_quorum() && simulator.writes_are_safe();
    if is_fault && before.membership.is_some() && !is_repairable {
        *simulator = before;
    }
}

/// What happens to a step.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Outcome {
    Executed,
    Lost,
    Interrupted,
}

impl From<&Event> for Outcome {
    fn from(event: &Event) -> Self {
        match event {
            Event::KillOperator => Outcome::Lost,
            Event::InterruptFormation => Outcome::Interrupted,
            _ => Outcome::Executed,
        }
    }
}

fn is_member(simulator: &Simulator, volume: &SimulatedVolume) -> bool {
    simulator.membership.as_ref().is_some_and(|membership| {
        membership.voters.contains_key(&volume.node)
            || membership.learners.contains_key(&volume.node)
    })
}

/// Decides, checks the decision, and executes it.
fn reconcile(simulator: &mut Simulator, outcome: Outcome) -> Result<Reason, TestCaseError> {
    prop_assert_eq!(simulator.lost_writes, 0, "the leader lacks an acknowledged write");
    let view = simulator.view();
    let decision = decide(&view);
    if simulator.refuses_pods() {
        let interrupts = decision.interrupts_healthy_server(&view);
        prop_assert!(!interrupts, "a healthy server makes way for a refused pod");
        let is_silent = decision.step.is_none() && !decision.reason.is_stalled();
        prop_assert!(
            !is_silent || view.scheduling.failed_create.is_none(),
            "a rejection is hidden"
        );
    }
    simulator.execute_housekeeping(&decision.housekeeping);
    let Some(step) = &decision.step else { return Ok(decision.reason) };
    let before = simulator.clone();

    match step {
        Step::FormCluster { cluster_id, members, .. } => {
            prop_assert_eq!(before.formed_times, 0, "formed twice");
            prop_assert_eq!(Some(cluster_id), before.record.cluster_id.as_ref());
            let nodes = members.keys().copied().collect();
            prop_assert_eq!(&Some(nodes), &before.record.formed_of);
            let votes = members.values().all(|m| ordinal(&m.name).is_some_and(|o| o < READ));
            prop_assert!(votes, "formed with a read replica");
            let unused = |known: &Option<String>| known.as_ref().is_none_or(|id| id == cluster_id);
            prop_assert!(
                before.volumes.values().all(|volume| unused(&volume.cluster)),
                "formed from a used volume"
            );
        }
        Step::TransferLeader { to, name: _ } => {
            let can_lead = |ordinal: &u32| {
                *ordinal < before.voters_wanted
                    && before.is_up(*ordinal)
                    && !before.pods.get(ordinal).is_some_and(|pod| pod.unreachable)
                    && before.volumes.get(ordinal).is_some_and(|v| {
                        before.is_complete(*ordinal)
                            && Some(v.node) != before.leader
                            && before
                                .membership
                                .as_ref()
                                .is_some_and(|m| m.voters.contains_key(&v.node))
                    })
            };
            let to = before.ordinal_of(*to).expect("a volume");
            if before.is_observer(to) {
                let standby =
                    before.volumes.keys().find(|o| can_lead(o) && !before.is_observer(**o));
                prop_assert_eq!(standby, None, "an observer leads although there is a standby");
            }
        }
        Step::RemoveLearner { node, .. } => {
            let votes = before.membership.as_ref().is_some_and(|m| m.voters.contains_key(node));
            prop_assert!(!votes, "a voter is removed as a learner");
        }
        Step::StopMember { .. } => prop_assert!(!before.has_quorum(), "stopped with a quorum"),
        Step::Continue { survivor, .. } => {
            prop_assert!(!before.has_quorum(), "continued with a quorum");
            prop_assert_eq!(Some(*survivor), before.continue_from);
            let mut nodes = before.pods.values().filter_map(|pod| pod.node);
            prop_assert!(!nodes.any(|node| before.outages.contains_key(&node)), "a pod may run");
        }
        Step::SetAside { pod, .. } => {
            let volume = &before.volumes[&ordinal(pod).unwrap()];
            prop_assert!(!is_member(&before, volume), "a member loses its files");
        }
        Step::RecordFormation { .. } => {
            prop_assert_eq!(&before.record.cluster_id, &None, "the cluster gets a second id");
        }
        Step::SetVoters { voters, .. } => {
            // A survivor that the spec no longer declares votes until it has handed over.
            let is_surplus = |node: &NodeId| before.ordinal_of(*node) >= Some(before.voters_wanted);
            let hands_over =
                before.view().continuation().is_some() && voters.iter().any(is_surplus);
            prop_assert!(voters.len() % 2 == 1 || hands_over, "an even number of voters");
            let alive = before
                .volumes
                .iter()
                .filter(|(o, v)| before.is_up(**o) && voters.contains(&v.node))
                .count();
            prop_assert!(alive > voters.len() / 2, "the new voters have no quorum");
            let leader = before.leader.expect("a leader");
            prop_assert!(voters.contains(&leader), "the leader is removed");
            for node in voters {
                let is_read_replica =
                    before.ordinal_of(*node).is_some_and(|ordinal| ordinal >= READ);
                prop_assert!(!is_read_replica, "a read replica gets a vote");
                let is_voter =
                    before.membership.as_ref().is_some_and(|m| m.voters.contains_key(node));
                let lacks = before.ordinal_of(*node).map_or(0, |ordinal| {
                    before.writes - before.volumes.get(&ordinal).map_or(0, |v| v.writes)
                });
                // A member that lacks two writes still counts as caught up.
                prop_assert!(is_voter || lacks <= 2, "a member that is behind gets a vote");
            }
        }
        Step::ReplaceVolume { pod, .. } => {
            let volume = ordinal(pod).and_then(|ordinal| before.volumes.get(&ordinal));
            let is_usable = volume.is_some_and(|volume| {
                volume.local_to.is_none_or(|node| !before.outages.contains_key(&node))
            });
            let counts = volume.is_some_and(|volume| is_member(&before, volume));
            prop_assert!(!(is_usable && counts), "a healthy volume is deleted");
            let has_files = volume.is_some_and(|volume| volume.integrity.set_aside_bytes > 0);
            prop_assert!(!(is_usable && has_files), "files that are set aside are deleted");
        }
        Step::DeleteVolume { pod, .. } => {
            let volume = ordinal(pod).and_then(|ordinal| before.volumes.get(&ordinal));
            prop_assert!(
                !volume.is_some_and(|v| is_member(&before, v)),
                "the volume of a member is deleted"
            );
        }
        _ => {}
    }
    match outcome {
        Outcome::Executed => {
            simulator.execute(step);
        }
        Outcome::Interrupted => simulator.interrupt_formation(step),
        Outcome::Lost => {}
    }
    check_voters(&before, simulator, step)?;
    Ok(decision.reason)
}

/// Checks that a step did no harm to the voters.
fn check_voters(before: &Simulator, after: &Simulator, step: &Step) -> Result<(), TestCaseError> {
    let target = match step {
        Step::Restart { pod, .. } | Step::MovePod { pod, .. } => Some(pod.clone()),
        Step::ReplaceVolume { pod, .. } | Step::DeleteVolume { pod, .. } => Some(pod.clone()),
        Step::AddLearner { member, .. } => Some(member.name.clone()),
        Step::RemoveLearner { name, .. } => Some(name.clone()),
        Step::Shrink { group: Group::ReadReplicas, .. } => Some(name(READ)),
        _ => None,
    };
    // A step for a read replica does not affect the voters.
    if target.and_then(|name| ordinal(&name)).is_some_and(|ordinal| ordinal >= READ) {
        prop_assert_eq!(after.alive_voters(), before.alive_voters(), "{:?}", step);
        // A leader that does not run can be replaced at any moment.
        if before.leader.is_some_and(|leader| before.alive_voters().contains(&leader)) {
            prop_assert_eq!(after.leader, before.leader, "{:?}", step);
        }
        let voters = |simulator: &Simulator| simulator.membership.clone().map(|m| m.voters);
        prop_assert_eq!(voters(after), voters(before), "{:?}", step);
    }
    // Only the restart of a single server may interrupt the service.
    let has_single_voter = after.membership.as_ref().is_some_and(|m| m.voters.len() == 1);
    let is_restart = matches!(step, Step::Restart { .. });
    if before.has_quorum() && !(is_restart && has_single_voter) {
        prop_assert!(after.has_quorum(), "{step:?} destroyed the quorum");
    }
    let is_safe = after.writes_are_safe() || !before.writes_are_safe();
    prop_assert!(is_safe, "{step:?} left a write on a minority of the volumes");
    Ok(())
}

/// Repairs all faults, and runs the operator until everything is ready.
fn settle(simulator: &mut Simulator) -> Result<(), TestCaseError> {
    let template = simulator.template;
    if simulator.bad_templates.contains(&template) {
        simulator.template += 1;
    }
    for pod in simulator.pods.values_mut() {
        pod.crashed = false;
        pod.unreachable = false;
        pod.throttled = false;
    }
    simulator.outages.clear();
    simulator.refused_templates.clear();
    let mut last = None;
    for _ in 0..200 {
        simulator.tick();
        let reason = reconcile(simulator, Outcome::Executed)?;
        last = Some(reason);
        if reason == Reason::Ready {
            let membership = simulator.membership.clone().expect("formed");
            prop_assert_eq!(
                u32::try_from(membership.voters.len()).unwrap_or(0),
                simulator.voters_wanted
            );
            let learners: Vec<&str> = membership.learners.values().map(String::as_str).collect();
            let count = u32::try_from(learners.len()).unwrap_or(0);
            prop_assert_eq!(count, simulator.read_replicas_wanted, "{:?}", learners);
            prop_assert!(learners.iter().all(|name| ordinal(name).is_some_and(|o| o >= READ)));
            prop_assert!(simulator.pods.values().all(|pod| pod.template == simulator.template));
            prop_assert_eq!(
                simulator.volumes.len(),
                simulator.pods.len(),
                "a surplus volume was not deleted"
            );
            return Ok(());
        }
    }
    Err(TestCaseError::fail(format!(
        "the cluster never gets ready: {last:?} {:?}",
        decide(&simulator.view())
    )))
}

proptest! {
    #![proptest_config(ProptestConfig {
        // PROPTEST_CASES can set another number.
        cases: if std::env::var_os("METAFS_FULL").is_some() { 4000 } else { 800 },
        ..ProptestConfig::default()
    })]

    #[test]
    fn no_step_destroys_a_quorum_or_a_write_and_the_cluster_always_gets_ready(
        first in prop_oneof![Just(1_u32), Just(3), Just(5)],
        network_volumes in any::<bool>(),
        events in prop::collection::vec((event(), 0_u32..4), 0..40),
    ) {
        let mut simulator = Simulator::with_volumes(network_volumes, first);
        for (event, ticks) in &events {
            apply(&mut simulator, event);
            for _ in 0..*ticks {
                simulator.tick();
                prop_assert!(simulator.writes_are_safe(), "a write is on a minority");
                reconcile(&mut simulator, Outcome::Executed)?;
            }
            reconcile(&mut simulator, event.into())?;
        }
        settle(&mut simulator)?;
        prop_assert_eq!(simulator.formed_times, 1);
    }
}

proptest! {
    #[test]
    fn a_cluster_without_a_majority_continues_at_most_once_and_grows_back(
        voters in prop_oneof![Just(3_u32), Just(5)],
        network_volumes in any::<bool>(),
        survivor in 0_u32..3,
        faults in prop::collection::vec(0..4, 4),
        events in prop::collection::vec(event(), 0..30),
    ) {
        let mut simulator = Simulator::with_volumes(network_volumes, voters);
        settle(&mut simulator)?;
        let node = simulator.volume(survivor).node;
        for (other, fault) in (0..voters).filter(|other| *other != survivor).zip(faults) {
            match fault {
                0 => simulator.lose_node(other, 0),
                1 => simulator.delete_node(other),
                2 => simulator.pods.get_mut(&other).unwrap().crashed = true,
                _ => drop((simulator.pods.remove(&other), simulator.volumes.remove(&other))),
            }
        }
        simulator.continue_from = Some(node);
        for event in events.iter().filter(|event| !matches!(event, Event::NameSurvivor(_))) {
            simulator.tick();
            reconcile(&mut simulator, event.into())?;
            apply(&mut simulator, event);
        }
        settle(&mut simulator)?;
        let continuation = simulator.view().continuation();
        prop_assert!(continuation.is_none_or(|continuation| continuation.survivor == node));
        prop_assert_eq!(simulator.formed_times, 1);
    }
}
