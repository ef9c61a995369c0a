//! Triggers reconciles for changes that the watches of the controller do not cover:
//!
//! - of the user's Secret with credentials for the backup. The watch selects it by its name, so no
//!   other Secret is read.
//! - of the leader's status: its role, its backup, and the counts of the namespace. One request
//!   every two seconds reads it.
//!
//! No decision depends on the state here.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures::channel::mpsc;
use futures::{Stream, StreamExt, TryStreamExt};
use k8s_openapi::api::core::v1::Secret;
use kube::Client;
use kube::api::{Api, WatchEvent, WatchParams};
use kube::core::{DeserializeGuard, PartialObjectMeta};
use kube::runtime::reflector::ObjectRef;
use metafs_admin_api::{NamespaceStats, Status};
use metafs_crds::{MetadataCluster, MetadataClusterStatus};
use tokio::task::JoinHandle;
use tracing::debug;

use crate::convert::int;
use crate::metrics::ClusterLabels;
use crate::view::backup::TriggerState;

/// Time between two status requests to the leader.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Shortest time between two writes of the status for new counts. While clients write, the counts
/// change all the time.
pub const COUNT_INTERVAL: Duration = Duration::from_secs(4);
/// Failed status requests after which a reconcile is triggered.
const MAX_FAILURES: u32 = 2;
/// Time before a failed watch is started again.
const WATCH_RETRY: Duration = Duration::from_secs(5);

/// A resource that may not match the schema.
pub type GuardedCluster = DeserializeGuard<MetadataCluster>;

/// What to watch for a cluster until its next reconcile.
#[derive(Clone, Debug, Default)]
pub struct WatchTargets {
    /// Name of the user's Secret.
    pub secret: Option<String>,
    pub leader: Option<PolledLeader>,
}

#[derive(Clone, Debug)]
pub struct PolledLeader {
    pub client: metafs_admin_api::Client,
    /// State of the leader in the last reconcile.
    pub last_state: TriggerState,
    pub shown_counts: Counts,
}

/// The counts of the namespace, as the resource shows them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts([Option<i64>; 3]);

impl Counts {
    pub fn shown(status: &MetadataClusterStatus) -> Self {
        Self([status.files, status.directories, status.bytes])
    }

    fn reported(status: &Status) -> Self {
        let NamespaceStats { files, directories, bytes, .. } = status.namespace;
        Self([files, directories, bytes].map(|count| Some(int(count))))
    }
}

/// A task that is aborted when this is dropped.
struct Task(JoinHandle<()>);

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

#[derive(Default)]
struct WatchTasks {
    secret: Option<(String, Task)>,
    leader: Option<Task>,
}

pub struct Triggers {
    kubernetes: Client,
    sender: mpsc::UnboundedSender<ObjectRef<GuardedCluster>>,
    receiver: Mutex<Option<mpsc::UnboundedReceiver<ObjectRef<GuardedCluster>>>>,
    tasks: Mutex<HashMap<ClusterLabels, WatchTasks>>,
}

impl Triggers {
    pub fn new(kubernetes: Client) -> Self {
        let (sender, receiver) = mpsc::unbounded();
        Self { kubernetes, sender, receiver: Mutex::new(Some(receiver)), tasks: Mutex::default() }
    }

    /// Returns the stream of resources to reconcile. After the first call the stream is empty.
    pub fn reconciles(&self) -> impl Stream<Item = ObjectRef<GuardedCluster>> + Send + use<> {
        let receiver = self.receiver.lock().unwrap_or_else(PoisonError::into_inner).take();
        futures::stream::iter(receiver).flatten()
    }

    /// Replaces the targets that are watched for a cluster.
    pub fn watch(&self, cluster: &ClusterLabels, targets: WatchTargets) {
        let WatchTargets { secret, leader } = targets;
        let mut tasks = self.tasks.lock().unwrap_or_else(PoisonError::into_inner);
        if secret.is_none() && leader.is_none() {
            tasks.remove(cluster);
            return;
        }
        let trigger = Trigger {
            sender: self.sender.clone(),
            resource: ObjectRef::new(&cluster.name).within(&cluster.namespace),
        };
        let tasks = tasks.entry(cluster.clone()).or_default();
        if tasks.secret.as_ref().map(|(name, _)| name) != secret.as_ref() {
            tasks.secret = secret.map(|name| {
                let secrets: Api<Secret> =
                    Api::namespaced(self.kubernetes.clone(), &cluster.namespace);
                let task = tokio::spawn(watch_secret(secrets, name.clone(), trigger.clone()));
                (name, Task(task))
            });
        }
        tasks.leader = leader.map(|leader| Task(tokio::spawn(poll_leader(leader, trigger))));
    }

    /// Stops watching for a cluster.
    pub fn forget(&self, cluster: &ClusterLabels) {
        self.watch(cluster, WatchTargets::default());
    }
}

/// Triggers reconciles of one resource.
#[derive(Clone)]
struct Trigger {
    sender: mpsc::UnboundedSender<ObjectRef<GuardedCluster>>,
    resource: ObjectRef<GuardedCluster>,
}

impl Trigger {
    fn reconcile(&self) {
        // An error means that the controller has ended.
        let _ = self.sender.unbounded_send(self.resource.clone());
    }
}

/// Triggers a reconcile for each change of a Secret. Only the metadata of the Secret is
/// transferred.
async fn watch_secret(secrets: Api<Secret>, name: String, trigger: Trigger) {
    // With bookmarks, the API server handles a watch from version "0" as a streamed list. It
    // rejects this if its etcd is old.
    let params =
        WatchParams::default().fields(&format!("metadata.name={name}")).disable_bookmarks();
    let mut version = "0".to_owned();
    let mut has_worked = true;
    loop {
        match watch_once(&secrets, &params, &mut version, &trigger).await {
            Ok(()) => has_worked = true,
            Err(error) => {
                debug!(secret = name, %error, "watching a Secret failed; retrying");
                "0".clone_into(&mut version);
                // Changes may be missed until the watch works again. One reconcile is enough.
                if std::mem::take(&mut has_worked) {
                    trigger.reconcile();
                }
                tokio::time::sleep(WATCH_RETRY).await;
            }
        }
    }
}

async fn watch_once(
    secrets: &Api<Secret>,
    params: &WatchParams,
    version: &mut String,
    trigger: &Trigger,
) -> Result<(), kube::Error> {
    let mut events = std::pin::pin!(secrets.watch_metadata(params, version).await?);
    while let Some(event) = events.try_next().await? {
        let version_of =
            |object: &PartialObjectMeta<Secret>| object.metadata.resource_version.clone();
        match event {
            WatchEvent::Added(object)
            | WatchEvent::Modified(object)
            | WatchEvent::Deleted(object) => {
                if let Some(new) = version_of(&object) {
                    *version = new;
                }
                trigger.reconcile();
            }
            // Bookmarks are disabled.
            WatchEvent::Bookmark(_) => {}
            WatchEvent::Error(status) => return Err(kube::Error::Api(status)),
        }
    }
    Ok(())
}

/// Polls the leader until its state changes, or until it does not answer. Then it triggers a
/// reconcile, which starts the next poll.
async fn poll_leader(leader: PolledLeader, trigger: Trigger) {
    let PolledLeader { client, last_state, shown_counts } = leader;
    let start = Instant::now();
    let mut failures = 0;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let must_reconcile = match client.status().await {
            Ok(status) => {
                failures = 0;
                let counts_due = start.elapsed() >= COUNT_INTERVAL;
                TriggerState::new(&status) != last_state
                    || (counts_due && Counts::reported(&status) != shown_counts)
            }
            Err(error) => {
                debug!(leader = client.address(), %error, "the leader did not return its status");
                failures += 1;
                failures >= MAX_FAILURES
            }
        };
        if must_reconcile {
            trigger.reconcile();
            return;
        }
    }
}
