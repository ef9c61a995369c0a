//! Simulates the scheduler, the kubelets and a storage class without volume expansion.
//!
//! Binds pods to nodes, gives them addresses on the loopback network, runs a simulated server for
//! each pod ([`crate::servers`]), reports the status of the pods, and provisions volumes.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use k8s_openapi::api::core::v1::{
    ConfigMap, Node, PersistentVolume, PersistentVolumeClaim, Pod, Secret,
};
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, DeleteParams, Patch, PatchParams, PostParams};
use kube::{Client, ResourceExt};
use metafs_operator::names::files;
use metafs_tls::{Mode, Tls};
use serde_json::json;
use tokio::task::JoinSet;

use crate::harness::ensure_deleted;
use crate::servers::{OLD_IMAGE, Servers, build_of};
use crate::watched::Watched;

/// An image that no pod can pull.
pub const MISSING: &str = "missing:1";
/// If the name of an image contains this, it passes its check, but no server can pull it.
pub const BROKEN: &str = "broken";
/// Pods that request this much memory fit on no node.
pub const TOO_MUCH_MEMORY: &str = "512Gi";
/// The storage class that never provisions a volume.
pub const NO_VOLUMES: &str = "no-volumes";

const HOSTNAME: &str = "kubernetes.io/hostname";

static ADDRESSES: AtomicU32 = AtomicU32::new(1);

/// Returns an address that no other pod of this process has.
fn new_address() -> IpAddr {
    let [_, a, b, c] = ADDRESSES.fetch_add(1, Ordering::Relaxed).to_be_bytes();
    IpAddr::V4(Ipv4Addr::new(127, 40 + a, b, c))
}

#[derive(Default)]
struct Faults {
    lost_nodes: BTreeSet<String>,
    /// Whether new volumes can be used on all nodes.
    network_volumes: bool,
}

/// The simulated kubelets for the pods of one namespace.
pub struct Kubelet {
    pub servers: Servers,
    faults: Arc<Mutex<Faults>>,
    _tasks: JoinSet<()>,
}

struct Running {
    uid: String,
    ip: IpAddr,
    ready: Option<bool>,
    /// The server has rejected its configuration.
    crashed: bool,
}

struct Loop {
    client: Client,
    namespace: String,
    servers: Servers,
    faults: Arc<Mutex<Faults>>,
    nodes: Vec<String>,
    running: HashMap<String, Running>,
    pods: Watched<Pod>,
    secrets: Watched<Secret>,
}

impl Kubelet {
    /// Creates the nodes and starts the kubelets.
    pub async fn start(client: Client, namespace: &str, nodes: &[String]) -> Self {
        let api: Api<Node> = Api::all(client.clone());
        for node in nodes {
            let object: Node = serde_json::from_value(json!({
                "apiVersion": "v1", "kind": "Node",
                "metadata": { "name": node, "labels": { HOSTNAME: node } },
            }))
            .unwrap();
            api.create(&PostParams::default(), &object).await.unwrap();
        }
        let (servers, faults) = (Servers::default(), Arc::<Mutex<Faults>>::default());
        let mut tasks = JoinSet::new();
        for node in nodes {
            tasks.spawn(heartbeats(api.clone(), node.clone(), faults.clone()));
        }
        let mut kubelet_loop = Loop {
            pods: Watched::start(Api::namespaced(client.clone(), namespace)),
            secrets: Watched::start(Api::namespaced(client.clone(), namespace)),
            client,
            namespace: namespace.to_owned(),
            servers: servers.clone(),
            faults: faults.clone(),
            nodes: nodes.to_vec(),
            running: HashMap::new(),
        };
        tasks.spawn(async move {
            loop {
                if let Err(error) = kubelet_loop.synchronize().await {
                    // The object was deleted or changed; the next iteration reads it again.
                    let expected =
                        matches!(&error, kube::Error::Api(s) if matches!(s.code, 404 | 409 | 422));
                    assert!(expected, "kubelet: {error}");
                }
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
        });
        Self { servers, faults, _tasks: tasks }
    }

    /// Reconnects a node that was disconnected, with its pods.
    pub fn reconnect_node(&self, node: &str) {
        self.faults.lock().unwrap().lost_nodes.remove(node);
    }

    /// Provisions volumes from now on that can be used on all nodes.
    pub fn use_network_volumes(&self) {
        self.faults.lock().unwrap().network_volumes = true;
    }

    /// Disconnects a node: its pods stop, and their status is no longer updated.
    pub fn disconnect_node(&self, node: &str) {
        self.faults.lock().unwrap().lost_nodes.insert(node.to_owned());
    }
}

impl Loop {
    async fn synchronize(&mut self) -> Result<(), kube::Error> {
        let lost = self.faults.lock().unwrap().lost_nodes.clone();
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), &self.namespace);
        let list = self.pods.all();
        let uids: BTreeMap<String, String> =
            list.iter().map(|pod| (pod.name_any(), pod.uid().unwrap_or_default())).collect();
        let deleted: Vec<String> = self
            .running
            .iter()
            .filter(|(name, r)| uids.get(*name) != Some(&r.uid))
            .map(|(n, _)| n.clone())
            .collect();
        for name in deleted {
            self.running.remove(&name);
            self.servers.stop(&name);
        }
        self.refresh_keys();
        for pod in list {
            let node = pod.spec.as_ref().and_then(|spec| spec.node_name.clone());
            match node {
                None if pod.labels().contains_key("metafs.dev/image-check") => {
                    answer_check(&pods, &pod).await?;
                }
                // The tests report the state of workers and of the Balancer themselves.
                None if pod.labels().contains_key("metafs.dev/balancer") => {}
                None if pod.labels().contains_key("metafs.dev/workers") => {}
                None => self.bind(&pods, &pod, &lost).await?,
                Some(node) if lost.contains(&node) => {
                    self.servers.stop(&pod.name_any());
                    self.running.remove(&pod.name_any());
                }
                Some(_) => self.run_pod(&pods, &pod).await?,
            }
        }
        Ok(())
    }

    /// Updates the cluster keys that the servers read from their mounted Secrets.
    fn refresh_keys(&self) {
        for secret in self.secrets.all() {
            let key =
                secret.data.as_ref().and_then(|data| str::from_utf8(&data.get("key")?.0).ok());
            if let (Some(key), Some(cluster)) = (key, secret.name_any().strip_suffix("-cluster")) {
                self.servers.set_key(cluster, key);
            }
        }
    }

    /// Binds a pod to the node of its ordinal, or to another one if that node is disconnected.
    async fn bind(
        &self,
        pods: &Api<Pod>,
        pod: &Pod,
        lost: &BTreeSet<String>,
    ) -> Result<(), kube::Error> {
        let name = pod.name_any();
        let healthy: Vec<&String> =
            self.nodes.iter().filter(|node| !lost.contains(*node)).collect();
        let ordinal: usize = name.rsplit('-').next().and_then(|n| n.parse().ok()).unwrap_or(0);
        let own = self.nodes.get(ordinal % self.nodes.len()).filter(|node| !lost.contains(*node));
        let claims: Api<PersistentVolumeClaim> =
            Api::namespaced(self.client.clone(), &self.namespace);
        let Some(claim) = claims.get_opt(&first_claim(pod)).await? else { return Ok(()) };
        let only = self.only_node(&claim).await?;
        let fits = requested_memory(pod).as_deref() != Some(TOO_MUCH_MEMORY);
        let node = match &only {
            Some(only) => Some(only).filter(|only| !lost.contains(*only)),
            None => own.or(healthy.first().copied()),
        };
        let Some(node) = node.filter(|_| fits) else {
            return report_unschedulable(pods, pod).await;
        };
        if !self.provision(&claims, &claim, node).await? {
            return Ok(());
        }
        let binding = json!({
            "apiVersion": "v1", "kind": "Binding", "metadata": { "name": name, "uid": pod.uid() },
            "target": { "apiVersion": "v1", "kind": "Node", "name": node },
        });
        let _: serde_json::Value =
            pods.create_subresource("binding", &name, &PostParams::default(), &binding).await?;
        Ok(())
    }

    /// Returns the only node that can use the volume of a claim, if the volume is local.
    async fn only_node(
        &self,
        claim: &PersistentVolumeClaim,
    ) -> Result<Option<String>, kube::Error> {
        let Some(name) = claim.spec.as_ref().and_then(|spec| spec.volume_name.clone()) else {
            return Ok(None);
        };
        let volumes: Api<PersistentVolume> = Api::all(self.client.clone());
        let volume = volumes.get_opt(&name).await?;
        Ok(volume.and_then(|volume| volume.labels().get(HOSTNAME).cloned()))
    }

    /// Provisions a volume for a claim that has none. Returns whether the claim is bound.
    async fn provision(
        &self,
        claims: &Api<PersistentVolumeClaim>,
        claim: &PersistentVolumeClaim,
        node: &str,
    ) -> Result<bool, kube::Error> {
        let spec = claim.spec.clone().unwrap_or_default();
        if claim.metadata.deletion_timestamp.is_some()
            || spec.storage_class_name.as_deref() == Some(NO_VOLUMES)
        {
            return Ok(false);
        }
        if spec.volume_name.is_some() {
            return Ok(claim.status.as_ref().and_then(|s| s.phase.as_deref()) == Some("Bound"));
        }
        let name = format!("{}-{}", self.namespace, claim.uid().unwrap());
        let network = self.faults.lock().unwrap().network_volumes;
        let mut volume = json!({
            "apiVersion": "v1", "kind": "PersistentVolume",
            "metadata": { "name": name, "labels": { "metafs-test": self.namespace } },
            "spec": {
                "capacity": spec.resources.unwrap_or_default().requests,
                "accessModes": ["ReadWriteOnce"],
                "persistentVolumeReclaimPolicy": "Retain",
                "storageClassName": spec.storage_class_name.unwrap_or_default(),
                "claimRef": {
                    "apiVersion": "v1", "kind": "PersistentVolumeClaim",
                    "namespace": self.namespace, "name": claim.name_any(), "uid": claim.uid(),
                },
            },
        });
        if network {
            volume["spec"]["csi"] = json!({ "driver": "test.metafs.dev", "volumeHandle": name });
        } else {
            let hostname = json!([{ "key": HOSTNAME, "operator": "In", "values": [node] }]);
            volume["metadata"]["labels"][HOSTNAME] = json!(node);
            volume["spec"]["local"] = json!({ "path": "/volume" });
            volume["spec"]["nodeAffinity"] =
                json!({ "required": { "nodeSelectorTerms": [{ "matchExpressions": hostname }] } });
        }
        let volumes: Api<PersistentVolume> = Api::all(self.client.clone());
        if volumes.get_opt(&name).await?.is_none() {
            let volume: PersistentVolume = serde_json::from_value(volume).unwrap();
            volumes.create(&PostParams::default(), &volume).await?;
        }
        // Provisioners set this annotation on every claim and never update it.
        let patch = Patch::Merge(json!({
            "metadata": {
                "uid": claim.uid(),
                "annotations": { "volume.kubernetes.io/selected-node": node },
            },
            "spec": { "volumeName": name },
        }));
        claims.patch(&claim.name_any(), &PatchParams::default(), &patch).await?;
        Ok(false)
    }

    /// Starts, reports or stops a pod that is bound to a connected node.
    async fn run_pod(&mut self, pods: &Api<Pod>, pod: &Pod) -> Result<(), kube::Error> {
        let name = pod.name_any();
        if pod.metadata.deletion_timestamp.is_some() {
            self.servers.stop(&name);
            self.running.remove(&name);
            ensure_deleted(pods, pod, DeleteParams::default().grace_period(0)).await;
            return Ok(());
        }
        let image = pod
            .spec
            .as_ref()
            .and_then(|spec| spec.containers.first()?.image.clone())
            .unwrap_or_default();
        if !self.running.contains_key(&name) && !self.start(pod, &image).await? {
            return Ok(());
        }
        let Some(running) = self.running.get_mut(&name) else { return Ok(()) };
        let broken = image.contains(BROKEN);
        let is_datanode = pod.labels().contains_key("metafs.dev/datanodes");
        let ready = !broken && (is_datanode || self.servers.ready(&name));
        if running.ready == Some(ready) {
            return Ok(());
        }
        let mut status = pod_status(&image, broken, ready, running.ip);
        if running.crashed {
            let exit = json!({ "exitCode": 1, "message": "listen: unknown field `https`" });
            status["containerStatuses"][0]["state"] = json!({ "terminated": exit });
        }
        report(pods, pod, status).await?;
        running.ready = Some(ready);
        Ok(())
    }

    /// Starts a pod. Returns `false` while its volume, key or configuration does not exist.
    async fn start(&mut self, pod: &Pod, image: &str) -> Result<bool, kube::Error> {
        let (name, namespace) = (pod.name_any(), &self.namespace);
        let cluster = pod.labels().get("metafs.dev/cluster").cloned().unwrap_or_default();
        let claims: Api<PersistentVolumeClaim> = Api::namespaced(self.client.clone(), namespace);
        let Some(claim) = claims.get_opt(&first_claim(pod)).await? else { return Ok(false) };
        if claim.metadata.deletion_timestamp.is_some() {
            return Ok(false);
        }
        let ip = new_address();
        let mut crashed = false;
        if let Some(cluster) = pod.labels().get("metafs.dev/datanodes") {
            let host = format!("{name}.{cluster}-datanode.{namespace}.svc.cluster.local");
            self.servers.datanodes(|datanodes| datanodes.register(&host, ip));
        } else if !image.contains(BROKEN) {
            let secrets: Api<Secret> = Api::namespaced(self.client.clone(), namespace);
            let Some(secret) = secrets.get_opt(&format!("{cluster}-cluster")).await? else {
                return Ok(false);
            };
            let key =
                secret.data.and_then(|data| String::from_utf8(data.get("key")?.0.clone()).ok());
            let maps: Api<ConfigMap> = Api::namespaced(self.client.clone(), namespace);
            let Some(config) = maps.get_opt(&format!("{cluster}-config")).await? else {
                return Ok(false);
            };
            let yaml: serde_yaml::Value =
                serde_yaml::from_str(&config.data.unwrap()["server.yaml"]).unwrap();
            let filter = yaml["log"]["filter"].as_str().unwrap().to_owned();
            let mut tls = None;
            if !yaml["security"]["tls"].is_null() {
                let files = secrets.get(&format!("{cluster}-server-files")).await?.data.unwrap();
                let host = yaml["advertise"].as_str().unwrap().replace("{name}", &name);
                tls = Some(Tls::new(&files::pem(&files), &[host], Mode::Require).unwrap());
            }
            crashed = image == OLD_IMAGE && tls.is_some();
            if !crashed {
                self.servers.start(pod, &claim.uid().unwrap(), ip, key.unwrap(), filter, tls).await;
            }
        }
        self.running
            .insert(name, Running { uid: pod.uid().unwrap_or_default(), ip, ready: None, crashed });
        Ok(true)
    }
}

/// Reports a node as ready while it is connected. Kubernetes gives a node up after 12 seconds, so
/// this must not wait for the work on pods or for other nodes.
async fn heartbeats(api: Api<Node>, node: String, faults: Arc<Mutex<Faults>>) {
    let mut ticks = tokio::time::interval(Duration::from_secs(4));
    loop {
        ticks.tick().await;
        if faults.lock().unwrap().lost_nodes.contains(&node) {
            continue;
        }
        let now = Timestamp::from_second(Timestamp::now().as_second()).unwrap();
        let status = json!({ "status": { "conditions": [{
            "type": "Ready", "status": "True", "reason": "KubeletReady", "message": "",
            "lastHeartbeatTime": now.to_string(),
        }]}});
        match api.patch_status(&node, &PatchParams::default(), &Patch::Strategic(status)).await {
            Err(kube::Error::Api(status)) if status.code == 404 => {}
            result => drop(result.unwrap()),
        }
    }
}

/// Reports the result of a pod that checks an image.
async fn answer_check(pods: &Api<Pod>, pod: &Pod) -> Result<(), kube::Error> {
    if pod.status.as_ref().is_some_and(|status| status.container_statuses.is_some()) {
        return Ok(());
    }
    let image = pod.spec.as_ref().unwrap().containers[0].image.as_deref().unwrap();
    let mut status = pod_status(image, true, false, new_address());
    if image != MISSING {
        let message = match image {
            OLD_IMAGE => "--threads <THREADS> [env: METAFS_THREADS=]".to_owned(),
            _ => json!(build_of(image)).to_string(),
        };
        status["phase"] = json!("Succeeded");
        status["containerStatuses"][0]["state"] =
            json!({ "terminated": { "exitCode": 0, "message": message } });
    }
    report(pods, pod, status).await
}

/// Patches the status of a pod. With the uid, this fails for a successor of the same name.
async fn report(pods: &Api<Pod>, pod: &Pod, status: serde_json::Value) -> Result<(), kube::Error> {
    let patch = Patch::Strategic(json!({ "metadata": { "uid": pod.uid() }, "status": status }));
    pods.patch_status(&pod.name_any(), &PatchParams::default(), &patch).await.map(drop)
}

/// Returns the name of a pod's first volume claim. Only this one gets a volume.
fn first_claim(pod: &Pod) -> String {
    let volumes = pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten());
    let claims = volumes.filter_map(|volume| volume.persistent_volume_claim.as_ref());
    claims.map(|claim| claim.claim_name.clone()).min().unwrap_or_default()
}

fn requested_memory(pod: &Pod) -> Option<String> {
    let container = pod.spec.as_ref()?.containers.first()?;
    let requests = container.resources.as_ref()?.requests.as_ref()?;
    requests.get("memory").map(|memory| memory.0.clone())
}

/// Reports that a pod fits on no node, as the scheduler does.
async fn report_unschedulable(pods: &Api<Pod>, pod: &Pod) -> Result<(), kube::Error> {
    let mut conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    if conditions.any(|condition| condition.type_ == "PodScheduled") {
        return Ok(());
    }
    let status = json!({ "conditions": [{
        "type": "PodScheduled", "status": "False", "reason": "Unschedulable",
        "message": "no node fits",
    }]});
    report(pods, pod, status).await
}

/// Returns the status of a pod that a kubelet reports.
fn pod_status(image: &str, broken: bool, ready: bool, ip: IpAddr) -> serde_json::Value {
    let now = Timestamp::from_second(Timestamp::now().as_second()).unwrap().to_string();
    let is = if ready { "True" } else { "False" };
    let state = match broken {
        true => json!({ "waiting": { "reason": "ImagePullBackOff", "message": "no such image" } }),
        false => json!({ "running": { "startedAt": now } }),
    };
    json!({
        "phase": if broken { "Pending" } else { "Running" },
        "podIP": ip.to_string(),
        "podIPs": [{ "ip": ip.to_string() }],
        "conditions": [
            { "type": "Ready", "status": is, "lastTransitionTime": now },
            { "type": "ContainersReady", "status": is, "lastTransitionTime": now },
        ],
        "containerStatuses": [{
            "name": "metaserver", "image": image, "imageID": "", "ready": ready, "restartCount": 0,
            "started": !broken, "state": state,
        }],
    })
}
