//! The NetworkPolicy: which peers can connect to which port of the servers. Kubernetes always lets
//! a node connect to its pods, so the kubelet's probes need no rule.

use std::collections::BTreeMap;

use k8s_openapi::api::networking::v1::{
    NetworkPolicy, NetworkPolicyIngressRule, NetworkPolicyPeer, NetworkPolicyPort,
    NetworkPolicySpec,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::core::ObjectMeta;
use metafs_crds::Access;

use super::metadata::metadata;
use crate::names;
use crate::validate::ValidatedCluster;

/// Builds the NetworkPolicy. Returns `None` if the cluster neither wants nor needs one.
pub fn build(cluster: &ValidatedCluster) -> Option<NetworkPolicy> {
    let Access { network_policy, clients, monitoring } = &cluster.access;
    if !network_policy && !cluster.security.needs_policies {
        return None;
    }
    let members = pods_with(names::cluster_selector(&cluster.name));
    let datanodes =
        cluster.datanodes.as_ref().map(|_| pods_with(names::datanodes::selector(&cluster.name)));
    let operator = NetworkPolicyPeer {
        namespace_selector: Some(labelled(BTreeMap::from([(
            "kubernetes.io/metadata.name".into(),
            cluster.operator_namespace.clone(),
        )]))),
        pod_selector: Some(labelled(BTreeMap::from([(
            "app.kubernetes.io/name".into(),
            names::FIELD_MANAGER.into(),
        )]))),
        ip_block: None,
    };
    let security = &cluster.security;
    // A server reports its problems with security on the health port.
    let mut for_operator = vec![names::ADMIN_PORT];
    for_operator.extend(security.is_on().then_some(names::HEALTH_PORT));
    let mut for_datanodes = vec![names::RPC_PORT];
    for_datanodes.extend(security.spec.is_without_kdc().then_some(names::DATANODES_PORT));
    let mut for_outside = numbers(&names::external::PORTS);
    let exposes_admin = cluster.endpoints.iter().any(|endpoint| endpoint.exposes_admin);
    for_outside.extend(exposes_admin.then_some(names::ADMIN_PORT));
    let rules = [
        allow(Some(&[members]), &numbers(&security.ports())),
        allow(Some(&[operator]), &for_operator),
        allow(clients.as_deref(), &numbers(&security.client_ports())),
        allow(monitoring.as_deref(), &[names::HEALTH_PORT]),
        allow(Some(datanodes.as_slice()), &for_datanodes),
        allow_balancer(cluster, &for_datanodes),
        allow_workers(cluster, names::ADMIN_PORT),
        cluster.external.as_ref().and_then(|_| allow(clients.as_deref(), &for_outside)),
    ];
    let metadata = metadata(cluster, cluster.name.clone());
    Some(ingress_policy(metadata, names::cluster_selector(&cluster.name), rules))
}

pub(super) fn allow_balancer(
    cluster: &ValidatedCluster,
    ports: &[u16],
) -> Option<NetworkPolicyIngressRule> {
    cluster.datanodes.as_ref()?.balancer()?;
    allow(Some(&[pods_with(names::datanodes::balancer_selector(&cluster.name))]), ports)
}

/// The rule does not depend on the field `workers`, so that removed ones can finish their work.
pub(super) fn allow_workers(
    cluster: &ValidatedCluster,
    port: u16,
) -> Option<NetworkPolicyIngressRule> {
    cluster.backup.as_ref()?.settings.blocks.as_ref()?;
    allow(Some(&[pods_with(names::workers::selector(&cluster.name))]), &[port])
}

pub(super) fn numbers(ports: &[(&str, u16)]) -> Vec<u16> {
    ports.iter().map(|(_, port)| *port).collect()
}

/// Returns a policy with which the selected pods accept only what the rules allow.
pub(super) fn ingress_policy(
    metadata: ObjectMeta,
    selector: BTreeMap<String, String>,
    rules: impl IntoIterator<Item = Option<NetworkPolicyIngressRule>>,
) -> NetworkPolicy {
    NetworkPolicy {
        metadata,
        spec: Some(NetworkPolicySpec {
            pod_selector: Some(labelled(selector)),
            policy_types: Some(vec!["Ingress".into()]),
            ingress: Some(rules.into_iter().flatten().collect()),
            egress: None,
        }),
    }
}

/// The pods with these labels in the namespace of the policy.
pub(super) fn pods_with(labels: BTreeMap<String, String>) -> NetworkPolicyPeer {
    NetworkPolicyPeer { pod_selector: Some(labelled(labels)), ..NetworkPolicyPeer::default() }
}

/// Returns a rule that opens ports to these peers. `None` stands for everyone. For an empty list
/// there is no rule, because Kubernetes reads a rule without peers as "everyone".
pub(super) fn allow(
    peers: Option<&[NetworkPolicyPeer]>,
    ports: &[u16],
) -> Option<NetworkPolicyIngressRule> {
    if peers.is_some_and(<[_]>::is_empty) {
        return None;
    }
    let ports = ports.iter().map(|port| NetworkPolicyPort {
        port: Some(IntOrString::Int((*port).into())),
        protocol: Some("TCP".into()),
        end_port: None,
    });
    Some(NetworkPolicyIngressRule { from: peers.map(<[_]>::to_vec), ports: Some(ports.collect()) })
}

fn labelled(labels: BTreeMap<String, String>) -> LabelSelector {
    LabelSelector { match_labels: Some(labels), ..LabelSelector::default() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::Group;
    use crate::validate::tests::valid;
    use metafs_crds::MetadataClusterSpec;

    type Labels = BTreeMap<String, String>;

    fn labels<const N: usize>(labels: [(&str, &str); N]) -> Labels {
        labels.map(|(name, value)| (name.to_owned(), value.to_owned())).into()
    }

    /// Origin of a connection.
    struct Source {
        namespace: &'static str,
        /// `None` for a host outside of Kubernetes.
        pod: Option<Labels>,
        address: &'static str,
    }

    fn selects(selector: &LabelSelector, labels: &Labels) -> bool {
        assert!(selector.match_expressions.is_none(), "the evaluator knows matchLabels only");
        selector.match_labels.iter().flatten().all(|(name, value)| labels.get(name) == Some(value))
    }

    /// Evaluates a peer as the documentation of the API describes it.
    fn is_peer(peer: &NetworkPolicyPeer, from: &Source, policy_namespace: &str) -> bool {
        if let Some(block) = &peer.ip_block {
            let (network, bits) = block.cidr.split_once('/').unwrap();
            let bits: u32 = bits.parse().unwrap();
            let number =
                |address: &str| -> u32 { address.parse::<std::net::Ipv4Addr>().unwrap().into() };
            return (number(network) ^ number(from.address)).leading_zeros() >= bits;
        }
        let Some(pod) = &from.pod else { return false };
        let in_namespace = match &peer.namespace_selector {
            Some(selector) => {
                selects(selector, &labels([("kubernetes.io/metadata.name", from.namespace)]))
            }
            None => from.namespace == policy_namespace,
        };
        in_namespace && peer.pod_selector.as_ref().is_none_or(|selector| selects(selector, pod))
    }

    /// Whether a connection to a port of a server is allowed. Without a policy for the pod, all
    /// are.
    fn reaches(cluster: &ValidatedCluster, from: &Source, port: u16) -> bool {
        let Some(policy) = build(cluster) else { return true };
        admits(policy, &names::labels(&cluster.name, Group::ReadReplicas), from, port)
    }

    fn admits(policy: NetworkPolicy, target: &Labels, from: &Source, port: u16) -> bool {
        let (namespace, spec) = (policy.metadata.namespace.unwrap(), policy.spec.unwrap());
        if !selects(&spec.pod_selector.unwrap(), target) {
            return true;
        }
        spec.ingress.unwrap().iter().any(|rule| {
            let to_port = |open: &NetworkPolicyPort| {
                open.port == Some(IntOrString::Int(port.into()))
                    && open.protocol.as_deref() == Some("TCP")
            };
            let peers = rule.from.as_deref().unwrap_or_default();
            let from_peer = |peer| is_peer(peer, from, &namespace);
            rule.ports.iter().flatten().any(to_port)
                && (peers.is_empty() || peers.iter().any(from_peer))
        })
    }

    fn pod(namespace: &'static str, pod: Labels) -> Source {
        Source { namespace, pod: Some(pod), address: "10.1.0.9" }
    }

    const PORTS: [u16; 5] = [8020, 9870, 8030, 8031, 9872];

    /// The open ports for: a server, the operator, another pod in the same namespace, a pod in
    /// another namespace, a host outside of Kubernetes.
    fn open(access: Access) -> [Vec<u16>; 5] {
        let cluster = valid(MetadataClusterSpec { access, ..MetadataClusterSpec::default() });
        let operator = labels([("app.kubernetes.io/name", "metafs-operator")]);
        [
            pod("data", names::labels("demo", Group::Voters)),
            pod("metafs-system", operator),
            pod("data", labels([("app", "spark")])),
            // The labels of a server do not help in another namespace.
            pod("other", names::labels("demo", Group::Voters)),
            Source { namespace: "", pod: None, address: "192.168.7.1" },
        ]
        .map(|from| PORTS.into_iter().filter(|port| reaches(&cluster, &from, *port)).collect())
    }

    #[test]
    fn by_default_raft_and_admin_ports_are_closed_and_others_are_open() {
        let all = PORTS.to_vec();
        let public = vec![8020, 9870, 9872];
        let operator = vec![8020, 9870, 8031, 9872];
        assert_eq!(
            open(Access::default()),
            [all, operator, public.clone(), public.clone(), public]
        );
    }

    #[test]
    fn ports_for_clients_and_monitoring_can_be_restricted() {
        let namespace = |name: &str| NetworkPolicyPeer {
            namespace_selector: Some(labelled(labels([("kubernetes.io/metadata.name", name)]))),
            ..NetworkPolicyPeer::default()
        };
        let outside = NetworkPolicyPeer {
            ip_block: Some(k8s_openapi::api::networking::v1::IPBlock {
                cidr: "192.168.0.0/16".into(),
                except: None,
            }),
            ..NetworkPolicyPeer::default()
        };
        let access = Access {
            clients: Some(vec![namespace("data"), outside]),
            monitoring: Some(Vec::new()),
            ..Access::default()
        };
        let clients = vec![8020, 9870];
        assert_eq!(
            open(access),
            [PORTS.to_vec(), vec![8031], clients.clone(), Vec::new(), clients]
        );
    }

    #[test]
    fn datanodes_reach_only_the_rpc_port_and_only_clients_reach_them() {
        let clients = Some(vec![pods_with(labels([("app", "spark")]))]);
        let cluster = valid(MetadataClusterSpec {
            access: Access { clients, monitoring: Some(Vec::new()), ..Access::default() },
            data_nodes: Some(metafs_crds::DataNodes::default()),
            ..MetadataClusterSpec::default()
        });
        let datanode = pod("data", names::datanodes::labels("demo"));
        let open: Vec<u16> =
            PORTS.into_iter().filter(|port| reaches(&cluster, &datanode, *port)).collect();
        assert_eq!(open, [8020]);

        let pods = crate::build::PodCounts { voters: 3, read_replicas: 0, datanodes: 3 };
        let policy = crate::build::datanodes::objects(&cluster, pods).unwrap().network_policy;
        let target = names::datanodes::labels("demo");
        for (from, expected) in [
            (datanode, true),
            (pod("data", names::labels("demo", Group::Voters)), true),
            (pod("data", names::labels("demo", Group::ReadReplicas)), true),
            (pod("data", labels([("app", "spark")])), true),
            (pod("data", names::datanodes::labels("other")), false),
        ] {
            for port in [9864, 9866, 9867] {
                assert_eq!(admits(policy.clone().unwrap(), &target, &from, port), expected);
            }
        }
    }

    #[test]
    fn all_ports_are_open_without_a_policy() {
        let access = Access { network_policy: false, ..Access::default() };
        assert!(open(access).iter().all(|ports| ports == &PORTS));
    }
}
