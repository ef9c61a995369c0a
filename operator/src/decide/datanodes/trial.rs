//! Takes back an image or an `hdfsSite` with which DataNodes do not start. Pure.
//!
//! No dry run finds such a mistake. If it stayed in the template, each DataNode that restarts for
//! any reason would stay down too.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use k8s_openapi::jiff::Timestamp;
use metafs_crds::DataNodes;
use serde::{Deserialize, Serialize};

use crate::crashes::{crash_error, main_container};
use crate::names::CONFIG_HASH;

/// A registry may be down for so many seconds.
const PULL_SECONDS: i64 = 120;

/// Exists from a change of the two fields until a DataNode is ready with it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Trial {
    /// The last value that has worked, as in the next field.
    image: String,
    hdfs_site: BTreeMap<String, String>,
    /// The pods that were ready before.
    working: BTreeSet<String>,
    /// The pods that failed with the former values too, so their failures say nothing.
    #[serde(default)]
    broken: BTreeSet<String>,
    /// What has happened to a pod with the new values.
    failure: Option<String>,
}

impl Trial {
    /// Returns the trial for a new spec. `earlier` is that of the spec `before`.
    pub fn begin(
        earlier: Option<Self>,
        before: &DataNodes,
        new: &DataNodes,
        pods: &[Pod],
    ) -> Option<Self> {
        let is_same = before.image == new.image
            && before.hdfs_site == new.hdfs_site
            && before.resources == new.resources;
        let mut trial = earlier.unwrap_or_else(|| Self {
            image: before.image.clone(),
            hdfs_site: before.hdfs_site.clone(),
            working: BTreeSet::new(),
            broken: names(pods, is_broken).collect(),
            failure: None,
        });
        trial.failure.take_if(|_| !is_same);
        trial.working.extend(names(pods, is_ready));
        trial.broken.retain(|name| !trial.working.contains(name));
        let differs = trial.image != new.image || trial.hdfs_site != new.hdfs_site;
        (differs && !trial.working.is_empty()).then_some(trial)
    }

    /// Judges by the pods with the new image and hash of the configuration. `None`: they work.
    pub fn observe(
        self,
        pods: &[Pod],
        (image, hash): (&str, &str),
        now: Timestamp,
    ) -> Option<Self> {
        if self.failure.is_some() {
            return Some(self);
        }
        let new = pods.iter().filter(|pod| {
            let own_hash = pod.metadata.annotations.as_ref().and_then(|all| all.get(CONFIG_HASH));
            let mut containers = pod.spec.iter().flat_map(|spec| &spec.containers);
            own_hash.is_some_and(|own| own == hash)
                && (image == self.image
                    || containers.any(|own| own.image.as_deref() == Some(image)))
        });
        if new.clone().any(is_ready) {
            return None;
        }
        // An added DataNode counts too, because no other one restarts while it is down.
        let counts = |pod: &&Pod| pod.metadata.name.iter().any(|name| !self.broken.contains(name));
        let failure = new.filter(counts).find_map(|pod| failure(pod, now));
        Some(Self { failure, ..self })
    }

    /// After a failure, puts the former values into `spec`, and returns the message for the status.
    pub fn take_back(&self, spec: &mut DataNodes) -> Option<String> {
        let failure = self.failure.as_ref()?;
        (spec.image, spec.hdfs_site) = (self.image.clone(), self.hdfs_site.clone());
        Some(format!(
            "The DataNodes keep their former image and hdfsSite. Correct spec.dataNodes: a change \
             of image, hdfsSite or resources tries again. With the new values, {failure}"
        ))
    }
}

fn names(pods: &[Pod], test: fn(&Pod) -> bool) -> impl Iterator<Item = String> {
    pods.iter().filter(move |pod| test(pod)).filter_map(|pod| pod.metadata.name.clone())
}

fn is_broken(pod: &Pod) -> bool {
    !is_ready(pod)
        && main_container(pod).is_some_and(|own| own.restart_count > 0 || pull_error(own).is_some())
}

fn pull_error(container: &ContainerStatus) -> Option<&String> {
    let reason = container.state.as_ref()?.waiting.as_ref()?.reason.as_ref();
    reason.filter(|reason| reason.contains("Image"))
}

fn is_ready(pod: &Pod) -> bool {
    let mut conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

fn failure(pod: &Pod, now: Timestamp) -> Option<String> {
    let (name, status) = (pod.metadata.name.as_ref()?, pod.status.as_ref()?);
    let age = status.start_time.as_ref().map_or(0, |start| now.as_second() - start.0.as_second());
    main_container(pod).and_then(|container| {
        if let Some(crash) = crash_error(container) {
            return Some(format!("{name} did not start: {crash}"));
        }
        let reason = pull_error(container)?;
        (age >= PULL_SECONDS)
            .then(|| format!("{name} could not get the image {} ({reason}).", container.image))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn pod(hash: &str, image: &str, status: Value) -> Pod {
        let metadata = json!({"name": "dn-2", "annotations": {CONFIG_HASH: hash}});
        let spec = json!({"containers": [{"name": "c", "image": image}]});
        serde_json::from_value(json!({"metadata": metadata, "spec": spec, "status": status}))
            .unwrap()
    }

    fn ready(hash: &str) -> Pod {
        pod(hash, "good", json!({"conditions": [{"type": "Ready", "status": "True"}]}))
    }

    fn crashed(hash: &str, times: i32) -> Pod {
        let log = "Exiting with status 1: For input string 2O\nSHUTDOWN";
        let exit = json!({"exitCode": 1, "message": log});
        let container = json!({"restartCount": times, "lastState": {"terminated": exit}});
        pod(hash, "good", json!({"containerStatuses": [container]}))
    }

    fn named(name: &str, mut pod: Pod) -> Pod {
        pod.metadata.name = Some(name.into());
        pod
    }

    fn spec(image: &str, handlers: &str) -> DataNodes {
        let hdfs_site = [("dfs.datanode.handler.count".into(), handlers.into())].into();
        DataNodes { image: image.into(), hdfs_site, ..DataNodes::default() }
    }

    #[test]
    fn a_typo_is_taken_back_until_it_is_changed() {
        let (good, typo, now) = (spec("good", "20"), spec("good", "2O"), Timestamp::UNIX_EPOCH);
        assert_eq!(Trial::begin(None, &typo, &good, &[crashed("old", 9)]), None);
        let before = [ready("old"), named("dn-0", crashed("old", 9))];
        let trial = Trial::begin(None, &good, &typo, &before).unwrap();
        let after = |pods: &[Pod]| trial.clone().observe(pods, ("good", "new"), now);
        assert_eq!(
            after(&[ready("old"), crashed("old", 9), crashed("new", 1)]),
            Some(trial.clone())
        );
        assert_eq!(after(&[crashed("new", 3), ready("new")]), None);
        let was_broken = named("dn-0", crashed("new", 9));
        assert_eq!(after(&[was_broken]), Some(trial.clone()));

        let failed = after(&[ready("old"), crashed("new", 3)]).unwrap();
        let failed = failed.observe(&[ready("old")], ("good", "new"), now).unwrap();
        let mut in_force = typo.clone();
        assert!(failed.take_back(&mut in_force).unwrap().ends_with("For input string 2O"));
        assert_eq!(in_force, good);
        let scaled = DataNodes { replicas: 9, ..typo.clone() };
        assert_eq!(Trial::begin(Some(failed.clone()), &typo, &scaled, &[]), Some(failed.clone()));
        assert_eq!(
            Trial::begin(Some(failed.clone()), &typo, &spec("good", "3O"), &[]),
            Some(trial)
        );
        assert_eq!(Trial::begin(Some(failed), &typo, &good, &[]), None);
    }

    #[test]
    fn a_typo_is_taken_back_if_an_added_datanode_meets_it_first() {
        let before = [ready("old"), named("starting", pod("old", "good", json!({})))];
        for name in ["starting", "added"] {
            let trial = Trial::begin(None, &spec("good", "20"), &spec("good", "2O"), &before);
            let pods = [ready("old"), named(name, crashed("new", 3))];
            let trial = trial.unwrap().observe(&pods, ("good", "new"), Timestamp::UNIX_EPOCH);
            assert!(trial.unwrap().failure.is_some(), "{name}");
        }
    }

    #[test]
    fn an_image_is_taken_back_only_if_it_stays_away() {
        let trial =
            Trial::begin(None, &spec("good", "1"), &spec("typo", "1"), &[ready("h")]).unwrap();
        let container = json!({"state": {"waiting": {"reason": "ImagePullBackOff"}}});
        let status = json!({"startTime": "1970-01-01T00:00:00Z", "containerStatuses": [container]});
        let pods = [ready("h"), pod("h", "typo", status)];
        for (second, has_failed) in [(119, false), (120, true)] {
            let now = Timestamp::from_second(second).unwrap();
            let trial = trial.clone().observe(&pods, ("typo", "h"), now).unwrap();
            assert_eq!(trial.failure.is_some(), has_failed);
        }
    }
}
