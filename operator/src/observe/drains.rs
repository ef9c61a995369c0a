//! Finds the DataNodes on nodes that are being drained, and those whose volumes cannot move.

use k8s_openapi::api::core::v1::Node;
use kube::api::{Api, ListParams};
use kube::{Client, ResourceExt};

use super::local_volumes::{OnlyNode, local_claims};
use crate::error::{Error, ErrorContext};
use crate::fetch::datanodes::FetchedDataNodes;
use crate::view::datanodes::DataNodesView;

/// Sets `cordoned` and `local_to`. This needs no request while all DataNodes are ready, and none
/// may have the last replica of a block.
///
/// # Errors
/// Nodes or volumes cannot be read.
pub async fn observe(
    client: &Client,
    fetched: &FetchedDataNodes,
    view: &mut DataNodesView,
) -> Result<(), Error> {
    let unready: Vec<bool> = view.nodes.iter().map(|n| view.why_unready(n).is_some()).collect();
    let mut cordoned = Vec::new();
    if unready.contains(&true) {
        let params = ListParams::default().fields("spec.unschedulable=true").match_any();
        let nodes = Api::<Node>::all(client.clone()).list_metadata(&params).await;
        cordoned.extend(nodes.context(|| "listing nodes".into())?.iter().map(|n| n.name_any()));
    }
    let leader = view.leader.as_ref().and_then(|name| view.servers.get(name));
    for (node, is_unready) in view.nodes.iter_mut().zip(unready) {
        let pod = fetched.pods.iter().find(|pod| pod.metadata.name.as_ref() == Some(&node.name));
        let place = pod.and_then(|pod| pod.spec.as_ref()?.node_name.as_ref());
        node.cordoned = place.is_some_and(|place| cordoned.contains(place));
        let matters = leader.is_some_and(|leader| {
            is_unready
                || node.cordoned
                || node.last_replica(leader).is_some()
                || node.has_unchecked_replicas(leader)
        });
        if matters {
            let mut local = local_claims(client, &fetched.claims_of(&node.name), pod).await?;
            node.local_to = local.pop().map(|(_, only)| match only {
                OnlyNode::Name(value) | OnlyNode::Label { value, .. } => value,
            });
        }
    }
    Ok(())
}
