//! Sets up a test: starts operators with the permissions of the chart, creates a namespace with
//! simulated kubelets and servers, and waits for conditions.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use axum::http::{Request, Response};
use clap::Parser;
use k8s_openapi::api::authentication::v1::TokenRequest;
use k8s_openapi::api::core::v1::{
    Namespace, Node, PersistentVolume, PersistentVolumeClaim, Pod, ServiceAccount,
};
use k8s_openapi::api::events::v1::Event;
use kube::api::{
    Api, DeleteParams, DynamicObject, ListParams, Patch, PatchParams, PostParams, Preconditions,
};
use kube::client::{Body, ClientBuilder};
use kube::config::{AuthInfo, KubeConfigOptions, Kubeconfig};
use kube::core::{ApiResource, GroupVersionKind, ObjectMeta};
use kube::{Client, Config, ResourceExt};
use metafs_crds::{MetadataCluster, MetadataClusterSpec, Raft};
use metafs_operator::config::Options;
use metafs_operator::metrics::Metrics;
use metafs_operator::run::{ExitReason, run};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::runtime::Runtime;
use tokio::sync::{OnceCell, Semaphore, SemaphorePermit, oneshot};
use tokio::task::JoinHandle;

use crate::kubelet::Kubelet;
use crate::servers::Servers;
use crate::watched::Watched;

/// The number of tests that may run at the same time. More would overload the API server.
const PARALLEL_TESTS: u32 = 4;
static SLOTS: Semaphore = Semaphore::const_new(PARALLEL_TESTS as usize);
static INSTALLED: OnceCell<()> = OnceCell::const_new();
static NAMESPACES: AtomicU32 = AtomicU32::new(0);

/// A machine that runs other suites can be ten times slower for two minutes. This must stay below
/// the five minutes for which a test turns the operator's polling off.
const WAIT_TIMEOUT: Duration = Duration::from_secs(240);

const SYSTEM: &str = "metafs-system";
const SHORT_LEASE: &str = "--lease-seconds=10";
const ACCOUNT: &str = "metafs-operator";

/// The API server, and the namespace of one test.
pub struct Harness {
    pub admin: Client,
    pub namespace: String,
    pub nodes: Vec<String>,
    pub kubelet: Kubelet,
    clusters: Watched<MetadataCluster>,
    config: Config,
    forbidden: Arc<std::sync::Mutex<Vec<String>>>,
    /// Options that keep the operators of this test apart from those of other tests.
    scope: Vec<String>,
    _slots: SemaphorePermit<'static>,
}

/// A running operator with its own runtime.
pub struct Operator {
    runtime: Option<Runtime>,
    task: JoinHandle<ExitReason>,
    stop: Option<oneshot::Sender<()>>,
    pub metrics: Arc<Metrics>,
}

impl Operator {
    /// Stops the operator as SIGKILL does: it finishes nothing and keeps its Lease.
    pub fn kill(mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }

    /// Stops the operator as SIGTERM does.
    pub async fn stop(mut self) -> ExitReason {
        let _ = self.stop.take().map(|stop| stop.send(()));
        let reason = (&mut self.task).await.unwrap();
        self.kill();
        reason
    }

    /// Whether this operator holds the Lease.
    pub fn is_leader(&self) -> bool {
        self.metrics.encode().unwrap().lines().any(|line| line == "metafs_operator_leading 1")
    }
}

impl Drop for Operator {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

async fn config() -> Config {
    let path = std::env::var("METAFS_TEST_KUBECONFIG").expect(
        "METAFS_TEST_KUBECONFIG must name a kubeconfig \
         (`e2e/up --control-plane-only` starts a control plane and prints one)",
    );
    let kubeconfig = Kubeconfig::read_from(path).expect("reading METAFS_TEST_KUBECONFIG");
    Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await.unwrap()
}

impl Harness {
    /// For a test that runs beside others. Its operators have their own Lease, and watch only its
    /// namespace.
    pub async fn new() -> Self {
        let harness = Self::with_slots(1).await;
        let scope = ["lease-name", "watch-namespaces"]
            .map(|option| format!("--{option}={}", harness.namespace));
        Self { scope: scope.into(), ..harness }
    }

    /// For a test whose operators watch all namespaces, as they do by default.
    pub async fn alone() -> Self {
        Self::with_slots(PARALLEL_TESTS).await
    }

    /// Installs the resource definition and the permissions, and creates a namespace.
    async fn with_slots(count: u32) -> Self {
        let slots = SLOTS.acquire_many(count).await.unwrap();
        let _ = tracing_subscriber::fmt()
            .with_env_filter(tracing_subscriber::EnvFilter::from_default_env())
            .with_test_writer()
            .try_init();
        let config = config().await;
        let admin = Client::try_from(config.clone()).unwrap();
        INSTALLED.get_or_init(|| install(&admin)).await;
        let number = NAMESPACES.fetch_add(1, Ordering::Relaxed);
        let namespace = format!("test-{}-{number}", std::process::id());
        let api: Api<Namespace> = Api::all(admin.clone());
        let object = Namespace {
            metadata: ObjectMeta { name: Some(namespace.clone()), ..ObjectMeta::default() },
            ..Namespace::default()
        };
        api.create(&PostParams::default(), &object).await.unwrap();
        let nodes: Vec<String> = (0..6).map(|n| format!("{namespace}-node{n}")).collect();
        let kubelet = Kubelet::start(admin.clone(), &namespace, &nodes).await;
        Self {
            clusters: Watched::start(Api::namespaced(admin.clone(), &namespace)),
            admin,
            namespace,
            nodes,
            kubelet,
            config,
            forbidden: Arc::default(),
            scope: Vec::new(),
            _slots: slots,
        }
    }

    /// Returns a client configuration with only the permissions of the operator's chart.
    async fn restricted_config(&self) -> Config {
        let accounts: Api<ServiceAccount> = Api::namespaced(self.admin.clone(), SYSTEM);
        let request = TokenRequest::default();
        let token: TokenRequest = accounts
            .create_subresource("token", ACCOUNT, &PostParams::default(), &request)
            .await
            .unwrap();
        let mut config = self.config.clone();
        config.auth_info =
            AuthInfo { token: Some(token.status.unwrap().token.into()), ..AuthInfo::default() };
        config
    }

    /// Returns a client with only the permissions of the operator's chart.
    pub async fn restricted_client(&self) -> Client {
        let recorder = ForbiddenRecorder(self.forbidden.clone());
        ClientBuilder::try_from(self.restricted_config().await)
            .unwrap()
            .with_layer(&recorder)
            .build()
    }

    /// Returns an administrator's client that does not repeat a request after status 429.
    pub fn client_without_retries(&self) -> Client {
        let mut config = self.config.clone();
        config.default_retry = false;
        Client::try_from(config).unwrap()
    }

    /// Returns the requests that the API server has forbidden since the last call.
    pub fn take_forbidden(&self) -> Vec<String> {
        std::mem::take(&mut self.forbidden.lock().unwrap())
    }

    /// Starts an operator with only the permissions of its chart.
    pub async fn operator(&self, identity: &str) -> Operator {
        self.operator_with_poll(identity, 1).await
    }

    /// Starts an operator whose Lease expires soon after [`Operator::kill`].
    pub async fn operator_to_kill(&self, identity: &str) -> Operator {
        self.operator_with(identity, &["--image=metafs:1", "--poll-seconds=1", SHORT_LEASE]).await
    }

    /// Starts an operator that polls each cluster at this interval.
    pub async fn operator_with_poll(&self, identity: &str, poll_seconds: u32) -> Operator {
        let poll = format!("--poll-seconds={poll_seconds}");
        self.operator_with(identity, &["--image=metafs:1", &poll]).await
    }

    /// Starts an operator with additional command line options.
    pub async fn operator_with(&self, identity: &str, options: &[&str]) -> Operator {
        let config = self.restricted_config().await;
        let recorder = ForbiddenRecorder(self.forbidden.clone());
        let identity = format!("--identity={identity}");
        let namespace = format!("--lease-namespace={SYSTEM}");
        let mut common = vec!["metafs-operator", &identity, &namespace];
        if !options.contains(&SHORT_LEASE) {
            // An operator stops if a busy machine delays the renewal of its Lease.
            common.push("--lease-seconds=60");
        }
        let is_given = |own: &str| {
            options.iter().any(|given| given.split('=').next() == own.split('=').next())
        };
        let scope = self.scope.iter().map(String::as_str).filter(|own| !is_given(own));
        let options = Options::parse_from(common.iter().chain(options).copied().chain(scope));
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
            .unwrap();
        let metrics = Arc::new(Metrics::default());
        let shared_metrics = metrics.clone();
        let (stop, stopped) = oneshot::channel::<()>();
        let task = runtime.spawn(async move {
            let client = ClientBuilder::try_from(config).unwrap().with_layer(&recorder).build();
            run(client, &options, shared_metrics, async {
                let _ = stopped.await;
            })
            .await
        });
        Operator { runtime: Some(runtime), task, stop: Some(stop), metrics }
    }

    pub fn servers(&self) -> &Servers {
        &self.kubelet.servers
    }

    pub fn api<K>(&self) -> Api<K>
    where
        K: kube::Resource<Scope = k8s_openapi::NamespaceResourceScope>,
        K::DynamicType: Default,
    {
        Api::namespaced(self.admin.clone(), &self.namespace)
    }

    /// Creates a MetadataCluster.
    pub async fn create(&self, name: &str, spec: MetadataClusterSpec) {
        let cluster = MetadataCluster::new(name, spec);
        self.api::<MetadataCluster>().create(&PostParams::default(), &cluster).await.unwrap();
    }

    /// Merges a patch into the spec of a cluster.
    pub async fn change(&self, name: &str, spec: serde_json::Value) {
        let patch = Patch::Merge(serde_json::json!({ "spec": spec }));
        self.api::<MetadataCluster>().patch(name, &PatchParams::default(), &patch).await.unwrap();
    }

    pub async fn get(&self, name: &str) -> MetadataCluster {
        self.api::<MetadataCluster>().get(name).await.unwrap()
    }

    /// Returns the uids of a cluster's volume claims, by name.
    pub async fn claims(&self, name: &str) -> BTreeMap<String, String> {
        let params = ListParams::default().labels(&format!("metafs.dev/cluster={name}"));
        let claims = self.api::<PersistentVolumeClaim>().list(&params).await.unwrap().items;
        claims.into_iter().map(|claim| (claim.name_any(), claim.uid().unwrap())).collect()
    }

    /// Deletes the volume claim of a server, and the pod that uses it.
    pub async fn delete_volume(&self, pod: &str) {
        let (claims, pods) = (self.api::<PersistentVolumeClaim>(), self.api::<Pod>());
        let user = pods.get(pod).await.unwrap();
        claims.delete(&format!("data-{pod}"), &DeleteParams::default()).await.unwrap();
        ensure_deleted(&pods, &user, DeleteParams::default()).await;
    }

    /// Deletes a Node object and a pod on it. Kubernetes would delete the pod a minute later.
    pub async fn delete_node(&self, node: &str, pod: &str) {
        let (pods, now) = (self.api::<Pod>(), DeleteParams::default().grace_period(0));
        let pod = pods.get(pod).await.unwrap();
        Api::<Node>::all(self.admin.clone()).delete(node, &now).await.unwrap();
        ensure_deleted(&pods, &pod, now).await;
    }

    /// Waits until the cluster is Ready with its current spec.
    pub async fn ready(&self, name: &str) -> MetadataCluster {
        self.until_status(name, "Ready", |cluster| {
            let observed = cluster.status.as_ref().and_then(|status| status.observed_generation);
            observed == cluster.metadata.generation && condition(cluster, "Ready").0 == "True"
        })
        .await
    }

    /// Waits until the resource fulfils a condition.
    pub async fn until_status(
        &self,
        name: &str,
        description: &str,
        predicate: impl Fn(&MetadataCluster) -> bool,
    ) -> MetadataCluster {
        until(description, || async {
            let seen = self.clusters.all().into_iter().find(|seen| seen.name_any() == name);
            if let Some(seen) = seen.filter(|seen| !predicate(seen)) {
                return Err(seen.status.clone());
            }
            // The watch may not have the test's last change yet.
            let cluster = self.get(name).await;
            if predicate(&cluster) { Ok(cluster) } else { Err(cluster.status) }
        })
        .await
    }

    /// Returns the reasons and texts of the Events about a cluster.
    pub async fn events(&self, name: &str) -> Vec<(String, String)> {
        let events = self.api::<Event>().list(&ListParams::default()).await.unwrap();
        let about = |event: &Event| {
            event.regarding.as_ref().and_then(|object| object.name.clone()).as_deref() == Some(name)
        };
        events
            .items
            .into_iter()
            .filter(about)
            .map(|event| (event.reason.unwrap_or_default(), event.note.unwrap_or_default()))
            .collect()
    }

    /// Waits for an Event with this reason.
    pub async fn event(&self, name: &str, reason: &str) {
        until(&format!("Event {reason}"), || async {
            let events = self.events(name).await;
            let seen: Vec<&str> = events.iter().map(|(seen, _)| seen.as_str()).collect();
            if seen.contains(&reason) { Ok(()) } else { Err(seen.join(" ")) }
        })
        .await;
    }

    /// Deletes everything, stops the operators, and fails if a request was forbidden.
    pub async fn finish(self, operators: Vec<Operator>) {
        let mut forbidden = self.take_forbidden();
        let clusters = self.api::<MetadataCluster>();
        for cluster in clusters.list(&ListParams::default()).await.unwrap() {
            // A cluster that the test has deleted is listed until the operator removes its finalizer.
            ensure_deleted(&clusters, &cluster, DeleteParams::default()).await;
        }
        until("no clusters are left", || async {
            let left = clusters.list(&ListParams::default()).await.unwrap().items;
            if left.is_empty() { Ok(()) } else { Err(format!("{} left", left.len())) }
        })
        .await;
        for operator in operators {
            assert_eq!(operator.stop().await, ExitReason::Shutdown);
        }
        // A late dry run of a pod is refused if its ServiceAccount has gone with the cluster.
        let dry_run = format!("POST /api/v1/namespaces/{}/pods", self.namespace);
        forbidden.extend(self.take_forbidden().into_iter().filter(|request| *request != dry_run));
        assert!(forbidden.is_empty(), "the chart grants too few permissions: {forbidden:?}");
        let _ = Api::<Namespace>::all(self.admin.clone())
            .delete(&self.namespace, &DeleteParams::default())
            .await;
        let params = ListParams::default().labels(&format!("metafs-test={}", self.namespace));
        let _ = Api::<PersistentVolume>::all(self.admin.clone())
            .delete_collection(&DeleteParams::default(), &params)
            .await;
        for node in &self.nodes {
            let _ =
                Api::<Node>::all(self.admin.clone()).delete(node, &DeleteParams::default()).await;
        }
    }
}

/// Deletes an object that a controller may delete first. A successor of the same name stays.
pub async fn ensure_deleted<K>(api: &Api<K>, object: &K, params: DeleteParams)
where
    K: kube::Resource + Clone + Debug + DeserializeOwned,
{
    let params = params.preconditions(Preconditions { uid: object.uid(), resource_version: None });
    match api.delete(&object.name_any(), &params).await {
        Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => {}
        result => drop(result.unwrap()),
    }
}

/// Records every request that the API server forbids.
#[derive(Clone)]
struct ForbiddenRecorder(Arc<std::sync::Mutex<Vec<String>>>);

#[derive(Clone)]
struct RecordingService<S>(S, ForbiddenRecorder);

impl<S> tower::Layer<S> for ForbiddenRecorder {
    type Service = RecordingService<S>;
    fn layer(&self, inner: S) -> RecordingService<S> {
        RecordingService(inner, self.clone())
    }
}

impl<S, B> tower::Service<Request<Body>> for RecordingService<S>
where
    S: tower::Service<Request<Body>, Response = Response<B>>,
    S::Future: Send + 'static,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Response<B>, S::Error>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.0.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let description = format!("{} {}", request.method(), request.uri().path());
        let response = self.0.call(request);
        let ForbiddenRecorder(forbidden) = self.1.clone();
        Box::pin(async move {
            let response = response.await?;
            if response.status() == 403 {
                forbidden.lock().unwrap().push(description);
            }
            Ok(response)
        })
    }
}

/// Returns a spec with this number of voting servers.
pub fn spec(replicas: i32) -> MetadataClusterSpec {
    MetadataClusterSpec { replicas, raft: Raft::default(), ..MetadataClusterSpec::default() }
}

/// Returns the status and the reason of a condition.
pub fn condition(cluster: &MetadataCluster, type_: &str) -> (String, String) {
    let conditions = cluster.status.iter().flat_map(|status| &status.conditions);
    conditions
        .filter(|condition| condition.type_ == type_)
        .map(|condition| (condition.status.clone(), condition.reason.clone()))
        .next()
        .unwrap_or_default()
}

/// Returns the message of a condition.
pub fn message(cluster: &MetadataCluster, type_: &str) -> String {
    let conditions = cluster.status.iter().flat_map(|status| &status.conditions);
    let mut of_type = conditions.filter(|condition| condition.type_ == type_);
    of_type.next().map(|condition| condition.message.clone()).unwrap_or_default()
}

/// Repeats `check` until it succeeds; panics with its last error after [`WAIT_TIMEOUT`].
pub async fn until<T, E: Debug, F: Future<Output = Result<T, E>>>(
    description: &str,
    mut check: impl FnMut() -> F,
) -> T {
    let started = Instant::now();
    loop {
        match check().await {
            Ok(value) => return value,
            Err(last) => {
                let timed_out = started.elapsed() >= WAIT_TIMEOUT;
                assert!(!timed_out, "waiting for {description}: {last:#?}");
            }
        }
        // Each check costs the API server CPU time.
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
}

/// Applies `manifests/install.yaml` without the Deployment of the operator.
async fn install(admin: &Client) {
    let text = include_str!("../../../manifests/install.yaml");
    for document in serde_yaml::Deserializer::from_str(text) {
        let object = DynamicObject::deserialize(document).unwrap();
        let types = object.types.clone().unwrap();
        if types.kind == "Deployment" {
            continue;
        }
        let kind = ApiResource::from_gvk(&GroupVersionKind::try_from(&types).unwrap());
        let api: Api<DynamicObject> = match object.namespace() {
            Some(namespace) => Api::namespaced_with(admin.clone(), &namespace, &kind),
            None => Api::all_with(admin.clone(), &kind),
        };
        let params = PatchParams::apply("metafs-tests").force();
        api.patch(&object.name_any(), &params, &Patch::Apply(&object)).await.unwrap();
    }
    until("the definition to be served", || async {
        Api::<MetadataCluster>::all(admin.clone())
            .list(&ListParams::default().limit(1))
            .await
            .map(drop)
    })
    .await;
}
