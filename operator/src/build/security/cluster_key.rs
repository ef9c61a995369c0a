//! Replaces the cluster key in three steps. A server signs with the first key of its file, and
//! accepts all. So the file has the old and the new key, then the new and the old, then the new.

use std::time::Duration;

use k8s_openapi::ByteString;
use kube::ResourceExt;
use serde_json::{Value, json};

use super::secrets::{Inputs, last_step};
use crate::build::pod_counts::PodCounts;
use crate::build::secret::generate_key;
use crate::cluster_secret::{KEY, KEY_GENERATION, KEY_STEP};
use crate::fetch::field;
use crate::names;

const SEPARATOR: &str = "\n---\n";
const ADDED: &str = "added";
const SIGNING: &str = "signing";
/// Shortest time between two steps, in which calls with the former key end.
const PAUSE: Duration = Duration::from_secs(30);

#[derive(Default)]
pub struct KeyChange {
    pub is_changing: bool,
    pub patch: Option<Value>,
}

pub fn next(inputs: Inputs<'_>, wanted_generation: u32) -> KeyChange {
    let Inputs { cluster, fetched, now, .. } = inputs;
    let (Some(secret), Some(keys)) = (&fetched.secret, fetched.key()) else {
        return KeyChange::default();
    };
    let generation = field(secret, KEY_GENERATION).and_then(|text| text.parse().ok()).unwrap_or(0);
    let write = |keys: &[&str], generation: u32, step: Option<&str>| {
        let bytes = |text: &str| ByteString(text.into());
        let patch = json!({
            "metadata": {
                "resourceVersion": secret.resource_version(),
                "annotations": { names::LAST_STEP: step.map(|_| now.to_string()) },
            },
            "data": {
                KEY: bytes(&keys.join(SEPARATOR)),
                KEY_GENERATION: bytes(&generation.to_string()),
                KEY_STEP: step.map(bytes),
            },
        });
        KeyChange { is_changing: step.is_some(), patch: Some(patch) }
    };
    let servers = PodCounts::new(cluster, fetched).servers(&cluster.name).len();
    let is_due =
        fetched.ready_pods().count() == servers && inputs.may_continue(last_step(secret), PAUSE);
    let mut keys: Vec<&str> = keys.split(SEPARATOR).collect();
    match field(secret, KEY_STEP).as_deref() {
        None if wanted_generation <= generation => KeyChange::default(),
        // The Secret is new, and so is its key.
        None if fetched.record().cluster_id.is_none() => write(&keys, wanted_generation, None),
        _ if !is_due => KeyChange { is_changing: true, patch: None },
        None => write(&[&keys.join(SEPARATOR), &generate_key()], wanted_generation, Some(ADDED)),
        Some(ADDED) => {
            keys.rotate_right(1);
            write(&keys, generation, Some(SIGNING))
        }
        Some(_) => write(&keys[..1], generation, None),
    }
}
