//! Keeps the node and the addresses of each pod. Pure.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;

use k8s_openapi::api::core::v1::{Pod, PodIP};
use kube::Resource;
use kube::core::ObjectMeta;
use kube::runtime::watcher::Event;
use metafs_admin_api::Machine;
use serde::Deserialize;

use crate::observe::datanodes::rack;
use crate::view::datanodes::Rack;

const ZONE_LABEL: &str = "topology.kubernetes.io/zone";

/// The labels of each node.
pub type Nodes = BTreeMap<String, BTreeMap<String, String>>;

/// The fields of a pod that tell where it is. The others are not even decoded.
#[derive(Clone, Debug, Deserialize, Resource)]
#[resource(inherit = Pod)]
pub struct PlacedPod {
    metadata: ObjectMeta,
    spec: Option<Spec>,
    status: Option<Status>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Spec {
    node_name: Option<String>,
}

#[derive(Clone, Debug, Deserialize)]
struct Status {
    #[serde(default, rename = "podIPs")]
    pod_ips: Vec<PodIP>,
    /// A node can replace the source address of a connection by its own.
    #[serde(rename = "hostIP")]
    host_ip: Option<String>,
}

/// A node, and addresses on it.
type Place = (String, Vec<IpAddr>);

impl PlacedPod {
    fn into_entry(self) -> Option<(String, Place)> {
        let Status { pod_ips, host_ip } = self.status?;
        let texts = pod_ips.into_iter().map(|own| own.ip).chain(host_ip);
        let addresses = texts.filter_map(|text| text.parse().ok()).collect();
        Some((self.metadata.uid?, (self.spec?.node_name?, addresses)))
    }
}

/// The pods of one watch, by their uids.
#[derive(Debug, Default)]
pub struct Pods {
    known: HashMap<String, Place>,
    /// The part of a new list that has arrived.
    listed: HashMap<String, Place>,
    pub is_listed: bool,
}

impl Pods {
    /// Returns whether an address may have changed.
    pub fn apply(&mut self, event: Event<PlacedPod>) -> bool {
        match event {
            Event::Apply(pod) => {
                let Some((uid, place)) = pod.into_entry() else { return false };
                return self.known.insert(uid, place.clone()) != Some(place);
            }
            Event::Delete(pod) => {
                return pod.metadata.uid.and_then(|uid| self.known.remove(&uid)).is_some();
            }
            Event::Init => self.listed.clear(),
            Event::InitApply(pod) => self.listed.extend(pod.into_entry()),
            Event::InitDone => {
                (self.known, self.is_listed) = (std::mem::take(&mut self.listed), true);
                return true;
            }
        }
        false
    }

    pub fn are_on(&self, nodes: &Nodes) -> bool {
        self.known.values().all(|(node, _)| nodes.contains_key(node))
    }
}

/// Returns the nodes with their pods, for a cluster with these `spec.dataNodes.rackLabels`.
pub fn machines(
    watches: &[Pods],
    nodes: &Nodes,
    rack_labels: &[String],
) -> BTreeMap<String, Machine> {
    let mut machines = HashMap::new();
    for (node, addresses) in watches.iter().flat_map(|pods| pods.known.values()) {
        let machine = machines.entry(node).or_insert_with(|| {
            let Some(labels) = nodes.get(node) else { return Machine::default() };
            let rack =
                if let Rack::Path(path) = rack(rack_labels, labels) { Some(path) } else { None };
            Machine { zone: labels.get(ZONE_LABEL).cloned(), rack, ..Machine::default() }
        });
        machine.addresses.extend(addresses);
    }
    machines.into_iter().map(|(name, machine)| (name.clone(), machine)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(number: u8) -> PlacedPod {
        let status = json!({ "podIPs": [{ "ip": format!("10.0.0.{number}") }] });
        let pod = json!({ "metadata": { "uid": number.to_string() }, "spec": { "nodeName": "n1" }, "status": status });
        serde_json::from_value(pod).unwrap()
    }

    #[test]
    fn a_new_list_replaces_the_pods_only_when_it_is_complete() {
        let nodes = Nodes::from([("n1".into(), [(ZONE_LABEL.into(), "a".into())].into())]);
        let mut pods = [Pods::default()];
        for (event, is_change, addresses) in [
            (Event::Apply(pod(1)), true, json!(["10.0.0.1"])),
            (Event::Apply(pod(1)), false, json!(["10.0.0.1"])),
            (Event::Init, false, json!(["10.0.0.1"])),
            (Event::InitApply(pod(2)), false, json!(["10.0.0.1"])),
            (Event::InitDone, true, json!(["10.0.0.2"])),
        ] {
            assert_eq!(pods[0].apply(event), is_change);
            let expected = json!({ "n1": { "zone": "a", "rack": "/a", "addresses": addresses } });
            assert_eq!(json!(machines(&pods, &nodes, &[ZONE_LABEL.into()])), expected);
        }
        assert!(pods[0].apply(Event::Delete(pod(2))));
        assert!(machines(&pods, &nodes, &[]).is_empty());
    }
}
