//! Finds out whether a silent server's node is lost, and whether its volume is lost with the node.
//!
//! The node affinity of a PersistentVolume shows whether only one node can use it. A local volume
//! selects a node, and a network volume a zone or nothing. The claim's annotation `selected-node`
//! does not help: every claim has it, with the first node, and it is never updated.

use std::collections::btree_map::{BTreeMap, Entry};
use std::time::Duration;

use k8s_openapi::api::core::v1::{
    Node, NodeSelectorRequirement, NodeSelectorTerm, PersistentVolume, PersistentVolumeClaim, Pod,
};
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, ListParams};
use kube::{Client, ResourceExt};

use crate::convert::time_since;
use crate::error::{Error, ErrorContext};
use crate::fetch::volume_of;

/// Label that every kubelet sets on its node.
const HOSTNAME: &str = "kubernetes.io/hostname";
/// Annotation with the node that a claim was provisioned for.
const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";

/// Selects one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OnlyNode {
    Name(String),
    /// No other node has this label.
    Label {
        key: String,
        value: String,
    },
}

/// Returns the only node that can use a volume. `None`: other nodes can use it too.
///
/// `nodes` has known node names. Some drivers for local storage use their own labels, with the name
/// of the node as the value.
fn only_node(volume: &PersistentVolume, nodes: &[&str]) -> Option<OnlyNode> {
    let affinity = volume.spec.as_ref()?.node_affinity.as_ref()?;
    let terms = &affinity.required.as_ref()?.node_selector_terms;
    let first = selected_node(terms.first()?, nodes)?;
    terms.iter().all(|term| selected_node(term, nodes).as_ref() == Some(&first)).then_some(first)
}

/// Returns the node that a term selects. All requirements of a term must hold, so it is enough that
/// one of them selects a node.
fn selected_node(term: &NodeSelectorTerm, nodes: &[&str]) -> Option<OnlyNode> {
    fn single(requirement: &NodeSelectorRequirement) -> Option<(&str, &str)> {
        match requirement.values.as_deref()? {
            [value] if requirement.operator == "In" => Some((&requirement.key, value)),
            _ => None,
        }
    }
    let by_name = term.match_fields.iter().flatten().filter_map(single).find_map(|(key, value)| {
        (key == "metadata.name").then(|| OnlyNode::Name(value.to_owned()))
    });
    let by_label = || {
        let mut labels = term.match_expressions.iter().flatten().filter_map(single);
        let (key, value) = labels.find(|(key, value)| *key == HOSTNAME || nodes.contains(value))?;
        Some(OnlyNode::Label { key: key.to_owned(), value: value.to_owned() })
    };
    by_name.or_else(by_label)
}

/// Returns how long a node has not been ready. `None`: it is ready.
fn unready_for(node: &Node, now: Timestamp) -> Option<Duration> {
    let conditions = node.status.as_ref()?.conditions.as_deref()?;
    let ready = conditions.iter().find(|condition| condition.type_ == "Ready")?;
    let changed = ready.last_transition_time.as_ref().map(|time| time.0);
    (ready.status != "True").then(|| time_since(changed, now))
}

/// Returns the only node that can use the volume of a claim. `None`: it has no local volume.
///
/// # Errors
/// [`Error::Kubernetes`]
pub async fn node_of_volume(
    client: &Client,
    claim: &PersistentVolumeClaim,
    pod: Option<&Pod>,
) -> Result<Option<OnlyNode>, Error> {
    let pod_node = pod.and_then(|pod| pod.spec.as_ref()?.node_name.as_deref());
    let selected = claim.annotations().get(SELECTED_NODE).map(String::as_str);
    let known: Vec<&str> = pod_node.into_iter().chain(selected).collect();
    Ok(volume_of(client, claim).await?.and_then(|volume| only_node(&volume, &known)))
}

/// Returns the claims with local volumes, and their node. One volume stands for its storage class.
///
/// # Errors
/// [`Error::Kubernetes`]
pub async fn local_claims<'a>(
    client: &Client,
    claims: &[&'a PersistentVolumeClaim],
    pod: Option<&Pod>,
) -> Result<Vec<(&'a PersistentVolumeClaim, OnlyNode)>, Error> {
    let (mut classes, mut local) = (BTreeMap::new(), Vec::new());
    for &claim in claims {
        let is_lost = claim.status.as_ref().is_some_and(|own| own.phase.as_deref() == Some("Lost"));
        let spec = claim.spec.as_ref().filter(|spec| spec.volume_name.is_some() && !is_lost);
        let Some(spec) = spec else { continue };
        let node = match classes.entry(&spec.storage_class_name) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(node_of_volume(client, claim, pod).await?),
        };
        local.extend(node.clone().map(|node| (claim, node)));
    }
    Ok(local)
}

/// A server or a DataNode that does not answer.
pub struct UnreachableMember<'a> {
    pub pod: Option<&'a Pod>,
    pub claim: Option<&'a PersistentVolumeClaim>,
    /// How long the pod has not been ready. If the node was deleted, this stands for the time since
    /// then, which is not known.
    pub unready_for: Duration,
}

/// Returns how long two nodes have been lost or not ready: the node of the pod, and the only node
/// that can use the volume.
///
/// # Errors
/// [`Error::Kubernetes`]
pub async fn nodes_gone_for(
    client: &Client,
    member: UnreachableMember<'_>,
    now: Timestamp,
) -> Result<(Option<Duration>, Option<Duration>), Error> {
    let UnreachableMember { pod, claim, unready_for: since_deletion } = member;
    let nodes: Api<Node> = Api::all(client.clone());
    let pod_node = pod.and_then(|pod| pod.spec.as_ref()?.node_name.as_deref());
    let pod_node_gone_for = match pod_node {
        Some(name) => {
            let node = nodes.get_opt(name).await.context(|| format!("reading node {name}"))?;
            node.map_or(Some(since_deletion), |node| unready_for(&node, now))
        }
        None => None,
    };
    let Some(claim) = claim else { return Ok((pod_node_gone_for, None)) };
    let name = claim.spec.as_ref().and_then(|spec| spec.volume_name.as_deref()).unwrap_or_default();
    if name.is_empty() {
        // There is no volume that could move with the pod.
        return Ok((pod_node_gone_for, pod_node_gone_for));
    }
    let selector = match node_of_volume(client, claim, pod).await? {
        None => return Ok((pod_node_gone_for, None)),
        Some(OnlyNode::Name(name)) => {
            ListParams::default().fields(&format!("metadata.name={name}"))
        }
        Some(OnlyNode::Label { key, value }) => {
            ListParams::default().labels(&format!("{key}={value}"))
        }
    };
    let selected = nodes
        .list(&selector)
        .await
        .context(|| format!("reading the node of PersistentVolume {name}"))?;
    // `None` if one of the nodes is ready.
    let gone: Option<Vec<Duration>> = selected.iter().map(|node| unready_for(node, now)).collect();
    let volume_node_gone_for = gone.map(|gone| gone.into_iter().max().unwrap_or(since_deletion));
    Ok((pod_node_gone_for, volume_node_gone_for))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn volume(terms: Value) -> PersistentVolume {
        serde_json::from_value(json!({
            "apiVersion": "v1", "kind": "PersistentVolume", "metadata": { "name": "v" },
            "spec": { "nodeAffinity": { "required": { "nodeSelectorTerms": terms } } },
        }))
        .unwrap()
    }

    fn label(key: &str, values: &[&str]) -> Value {
        json!({ "matchExpressions": [{ "key": key, "operator": "In", "values": values }] })
    }

    #[test]
    fn a_local_volume_belongs_to_the_node_in_its_affinity() {
        let by_label =
            |key: &str| Some(OnlyNode::Label { key: key.to_owned(), value: "worker-3".to_owned() });
        let static_volume = volume(json!([label(HOSTNAME, &["worker-3"])]));
        assert_eq!(only_node(&static_volume, &[]), by_label(HOSTNAME));
        // A label of a storage driver has the name of a node as its value.
        let topolvm = "topology.topolvm.io/node";
        let driver_volume = volume(json!([label(topolvm, &["worker-3"])]));
        assert_eq!(only_node(&driver_volume, &["worker-3"]), by_label(topolvm));
        let by_field = json!([{ "matchFields": [
            { "key": "metadata.name", "operator": "In", "values": ["worker-3"] },
        ]}]);
        assert_eq!(only_node(&volume(by_field), &[]), Some(OnlyNode::Name("worker-3".into())));
    }

    #[test]
    fn a_network_volume_belongs_to_no_node() {
        let zone = "topology.kubernetes.io/zone";
        for (what, terms) in [
            ("a zone, though one node is in it", json!([label(zone, &["eu-1a"])])),
            ("two nodes", json!([label(HOSTNAME, &["worker-3", "worker-4"])])),
            (
                "either of two nodes",
                json!([label(HOSTNAME, &["worker-3"]), label(HOSTNAME, &["worker-4"])]),
            ),
            (
                "all nodes but one",
                json!([{ "matchExpressions": [
                    { "key": HOSTNAME, "operator": "NotIn", "values": ["worker-3"] },
                ]}]),
            ),
        ] {
            assert_eq!(only_node(&volume(terms), &["worker-3"]), None, "{what}");
        }
        assert_eq!(only_node(&PersistentVolume::default(), &["worker-3"]), None, "no affinity");
    }
}
