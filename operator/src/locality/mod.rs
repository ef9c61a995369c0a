//! Tells the servers on which node each pod runs, so that clients get near replicas first.
//!
//! One watch serves all clusters. Each server gets the changes directly and keeps them in memory,
//! so they cause no reconcile and no entry in the Raft log. No decision depends on the state here.

mod feed;
mod pods;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::{BoxStream, select_all};
use k8s_openapi::api::core::v1::Node;
use kube::api::{Api, ListParams};
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Client, ResourceExt};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};
use tracing::warn;

use self::feed::Machines;
use self::pods::{Nodes, PlacedPod, Pods};
use crate::metrics::ClusterLabels;
use crate::observe::AdminClients;
use crate::validate::ValidatedCluster;
use crate::view::View;

/// Time for which changes are collected.
const BATCH: Duration = Duration::from_millis(300);
/// Age at which the labels of the nodes are read again.
const NODES_MAX_AGE: Duration = Duration::from_secs(30);
/// The same while a pod is on an unknown node.
const NODES_MIN_AGE: Duration = Duration::from_secs(3);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The servers of a cluster with DataNodes.
#[derive(Clone, Debug)]
pub struct Audience {
    rack_labels: Vec<String>,
    servers: Vec<metafs_admin_api::Client>,
}

impl Audience {
    /// `None`: the cluster has no DataNodes on Kubernetes.
    pub fn of(cluster: &ValidatedCluster, view: &View, admin: &AdminClients) -> Option<Self> {
        let rack_labels = cluster.datanodes.as_ref()?.spec.rack_labels.clone();
        let running = view.members.iter().filter(|member| member.server.is_some());
        let servers =
            running.filter_map(|member| admin.client(&member.name, REQUEST_TIMEOUT).ok()?);
        Some(Self { rack_labels, servers: servers.collect() })
    }
}

type Audiences = HashMap<ClusterLabels, Audience>;

/// The channels to the [`feed`]s, by cluster and address.
type Feeds = HashMap<(ClusterLabels, String), watch::Sender<(metafs_admin_api::Client, Machines)>>;

#[derive(Debug, Default)]
pub struct Locality(watch::Sender<Audiences>);

impl Locality {
    /// Replaces the servers of a cluster.
    pub fn inform(&self, cluster: &ClusterLabels, audience: Option<Audience>) {
        self.0.send_modify(|all| {
            all.remove(cluster);
            all.extend(audience.map(|audience| (cluster.clone(), audience)));
        });
    }

    /// Watches the pods of these namespaces while any cluster needs them. `None` stands for all.
    pub async fn run(self: Arc<Self>, client: Client, namespaces: Vec<Option<String>>) {
        let mut audiences = self.0.subscribe();
        while audiences.wait_for(|all| !all.is_empty()).await.is_ok() {
            follow(&client, &namespaces, &mut audiences).await;
        }
    }
}

/// Returns when no cluster is left.
async fn follow(
    client: &Client,
    namespaces: &[Option<String>],
    audiences: &mut watch::Receiver<Audiences>,
) {
    let watches = namespaces.iter().map(|namespace| watch_pods(client, namespace.as_deref()));
    let mut events =
        select_all(watches.enumerate().map(|(index, own)| own.map(move |event| (index, event))));
    let mut pods = Vec::from_iter(namespaces.iter().map(|_| Pods::default()));
    let (mut nodes, mut nodes_read) = (list_nodes(client).await, Instant::now());
    let (mut feeds, mut tables) = (Feeds::new(), HashMap::new());
    while !audiences.borrow().is_empty() {
        let mut batch =
            std::pin::pin!(events.by_ref().take_until(sleep_until(Instant::now() + BATCH)));
        let mut has_changed = false;
        while let Some((index, event)) = batch.next().await {
            match event {
                Ok(event) => has_changed |= pods[index].apply(event),
                Err(error) => {
                    warn!(%error, "cannot watch the pods, so new ones do not read in their zone");
                    // One namespace must not hold up the others.
                    pods[index].is_listed |= namespaces.len() > 1;
                }
            }
        }
        let is_complete =
            || nodes.as_ref().is_some_and(|nodes| pods.iter().all(|own| own.are_on(nodes)));
        let age = nodes_read.elapsed();
        if age >= NODES_MAX_AGE || has_changed && age >= NODES_MIN_AGE && !is_complete() {
            (nodes, nodes_read) = (list_nodes(client).await.or(nodes), Instant::now());
            has_changed = true;
        }
        // Until the first lists are complete, the servers know more than this operator.
        let Some(nodes) = nodes.as_ref().filter(|_| pods.iter().all(|own| own.is_listed)) else {
            continue;
        };
        if has_changed {
            tables.clear();
        }
        feeds = distribute(feeds, &audiences.borrow(), |labels| {
            let build = || Arc::new(pods::machines(&pods, nodes, labels));
            tables.entry(labels.to_vec()).or_insert_with(build).clone()
        });
    }
}

/// Passes each server the machines for its rack labels. The feeds of former servers end.
fn distribute(
    mut former: Feeds,
    audiences: &Audiences,
    mut machines: impl FnMut(&[String]) -> Machines,
) -> Feeds {
    let mut feeds = Feeds::new();
    for (cluster, Audience { rack_labels, servers }) in audiences {
        for server in servers {
            let key = (cluster.clone(), server.address().to_owned());
            let wanted = (server.clone(), machines(rack_labels));
            let feed = former.remove(&key).unwrap_or_else(|| {
                let (sender, receiver) = watch::channel(wanted.clone());
                tokio::spawn(feed::run(receiver));
                sender
            });
            feed.send_if_modified(|known| {
                !Arc::ptr_eq(&std::mem::replace(known, wanted).1, &known.1)
            });
            feeds.insert(key, feed);
        }
    }
    feeds
}

fn watch_pods(
    client: &Client,
    namespace: Option<&str>,
) -> BoxStream<'static, watcher::Result<watcher::Event<PlacedPod>>> {
    let api = match namespace {
        Some(namespace) => Api::namespaced(client.clone(), namespace),
        None => Api::all(client.clone()),
    };
    // The address of a pod that has ended can belong to another one.
    let running = watcher::Config::default().fields("status.phase!=Failed,status.phase!=Succeeded");
    watcher(api, running.page_size(200)).default_backoff().boxed()
}

async fn list_nodes(client: &Client) -> Option<Nodes> {
    let (api, params) = (Api::<Node>::all(client.clone()), ListParams::default().match_any());
    let nodes = timeout(REQUEST_TIMEOUT, api.list_metadata(&params)).await.ok()?;
    let nodes = nodes.inspect_err(|error| warn!(%error, "cannot list the nodes")).ok()?;
    Some(nodes.iter().map(|node| (node.name_any(), node.labels().clone())).collect())
}
