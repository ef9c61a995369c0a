//! The condition WorkersReady.

use std::time::Duration;

use super::OBJECT_REFUSED;
use super::condition::ConditionValue;
use crate::convert::sentence;
use crate::decide::Reason;
use crate::view::workers::WorkersView;

/// Time that a worker gets to start and to reach the leader.
const START_TIMEOUT: Duration = Duration::from_secs(120);

pub fn condition(
    WorkersView { wanted, pods, is_rolled_out, error }: &WorkersView,
) -> ConditionValue {
    let ready = pods.values().filter(|pod| pod.ready).count();
    let count = format!("{ready} of {wanted} workers are ready.");
    let stuck = pods.iter().find_map(|(name, pod)| Some((name, pod.start_error.as_ref()?)));
    let late = pods.iter().find(|(_, pod)| pod.unready_for >= START_TIMEOUT);
    let (reason, cause) = match (error, stuck, late) {
        (Some(why), ..) => (OBJECT_REFUSED, why.clone()),
        (_, Some((name, why)), _) => (Reason::PodStuck.as_str(), format!("Pod {name}: {why}")),
        (.., Some((name, _))) => {
            ("WorkerUnready", format!("The leader does not reach {name}. See its events and log"))
        }
        _ if ready == *wanted && *is_rolled_out => {
            return ConditionValue::new(true, "Ready", count);
        }
        _ => (Reason::Rolling.as_str(), "Kubernetes is starting or replacing workers".to_owned()),
    };
    ConditionValue::new(false, reason, format!("{count} {}", sentence(cause)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::tests::ready_cluster;
    use crate::view::PodView;

    #[test]
    fn an_unready_worker_is_named_when_it_is_stuck_or_late() {
        let ready = ready_cluster().view().members.remove(0).pod.unwrap();
        let starting = PodView { ready: false, ..ready.clone() };
        let late = PodView { unready_for: START_TIMEOUT, ..starting.clone() };
        let stuck = PodView { start_error: Some("no image".into()), ..starting.clone() };
        for (pod, is_rolled_out, reason, text) in [
            (ready.clone(), true, "Ready", "1 of 1"),
            (ready, false, "Rolling", "1 of 1"),
            (starting, true, "Rolling", "0 of 1"),
            (late, true, "WorkerUnready", "reach one"),
            (stuck, true, "PodStuck", "one: no image"),
        ] {
            let pods = [("one".to_owned(), pod)].into();
            let value = condition(&WorkersView { wanted: 1, pods, is_rolled_out, error: None });
            assert!(value.reason == reason && value.message.contains(text), "{value:?}");
        }
    }
}
