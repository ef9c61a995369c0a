//! Starts a server, runs it until it must stop, and shuts it down.
//!
//! At startup, the admin API and the health port come first, so that they can report why a server
//! does not start. Then come the volume, the credentials and Raft, and last the frontends. At
//! shutdown, the leader first transfers the leadership. Then the frontends close.
//!
//! After damage, and for new files of its volume, the server starts again within its process.

use std::num::NonZeroUsize;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use metafs_config::{Config, RaftTimings};
use metafs_consensus::identity::{Identity, IdentityError};
use metafs_consensus::{KeyFile, LogLimits, NodeConfig, StartError, Timings};
use metafs_ports::{Connections, PortMetrics};
use metafs_rpc::RpcMetrics;
use metafs_store::CacheSizes;
use metafs_webhdfs::WebMetrics;
use parking_lot::RwLock;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Registry;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use crate::admin::{self, AdminState};
use crate::backup::{self, BackupMetrics};
use crate::clock::Leadership;
use crate::damage::halted::Halted;
use crate::damage::mode::{Mode, is_damage};
use crate::damage::{salvage, succession};
use crate::leader;
pub use crate::lifecycle::run_error::RunError;
use crate::lifecycle::shutdown::{self, Frontends};
use crate::replica::{Replica, purge_stopped};
use crate::serving::frontends::open_frontends;
use crate::serving::read_wait_queue::ObserverMetrics;
use crate::state::ServerState;
use crate::state::certificates::{self, Certificates};
use crate::system::disk::Space;
use crate::system::http_port;
use crate::system::listen::listen_for;
use crate::system::process::{self, ProcessCollector};
use crate::system::resources::{self, Resources};
use crate::system::tasks::Tasks;
use crate::telemetry::datanode_metrics::DatanodeMetrics;
use crate::telemetry::health::{self, HealthPort};
use crate::telemetry::logging::LogFilter;
use crate::telemetry::server_metrics::ServerMetrics;
use crate::telemetry::verifier_metrics::VerifierMetrics;
use crate::{roles, security};

/// Interval at which the free space of the volume is checked.
const DISK_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Timeout of [`wait_until_unlocked`].
const UNLOCK_TIMEOUT: Duration = Duration::from_secs(10);
/// The file from which Kubernetes reads the reason of an exit.
const TERMINATION_LOG: &str = "/dev/termination-log";

/// Runs a server until SIGTERM or SIGINT, or until it fails.
///
/// This function is not async. Otherwise the server would be compiled again in the binary.
pub fn run(
    config: Config,
    commit: &'static str,
    log_filter: LogFilter,
    threads: Option<NonZeroUsize>,
) -> std::io::Result<ExitCode> {
    let signals = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    Ok(signals.block_on(run_server(config, commit, log_filter, threads)))
}

/// Like [`run`], as a future. Logs the error if the server fails.
pub(crate) async fn run_server(
    config: Config,
    commit: &'static str,
    log_filter: LogFilter,
    threads: Option<NonZeroUsize>,
) -> ExitCode {
    match serve_repeatedly(config, commit, log_filter, threads).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!(%error, "server stopped");
            // This file exists only in a pod.
            if std::path::Path::new(TERMINATION_LOG).exists() {
                let _ = std::fs::write(TERMINATION_LOG, error.to_string());
            }
            ExitCode::FAILURE
        }
    }
}

/// Gives each start a runtime of its own, so that no task outlasts its server.
async fn serve_repeatedly(
    config: Config,
    commit: &'static str,
    log_filter: LogFilter,
    threads: Option<NonZeroUsize>,
) -> Result<(), RunError> {
    let stopping = stop_signal()?;
    let (mut mode, mut retries) = (Mode::Normal, 0);
    loop {
        let retry = mode.retry_after(retries);
        let server = Box::pin(serve(
            config.clone(),
            commit,
            log_filter.clone(),
            mode,
            retry,
            stopping.clone(),
        ));
        let ended = tokio::task::spawn_blocking(move || {
            process::runtime(threads).map_err(RunError::Threads)?.block_on(server)
        });
        let next = ended.await.map_err(|error| RunError::Fatal(error.to_string()))??;
        let Some(next) = next.filter(|_| !*stopping.borrow()) else { return Ok(()) };
        tracing::warn!(mode = ?next, "starting the server again");
        retries += u32::from(retry.is_some() && next == Mode::Normal);
        mode = next;
        wait_until_unlocked(&config.data_dir).await;
    }
}

/// Waits for the last threads of a server to close its volume. The next start reports a failure.
async fn wait_until_unlocked(dir: &std::path::Path) {
    let unlocked = async {
        while matches!(Identity::open(dir), Err(IdentityError::Locked(_))) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let _ = tokio::time::timeout(UNLOCK_TIMEOUT, unlocked).await;
}

/// Runs a server once. Returns the mode in which it must start again, if it must.
async fn serve(
    config: Config,
    commit: &'static str,
    log_filter: LogFilter,
    mode: Mode,
    retry_after: Option<Duration>,
    signal: watch::Receiver<bool>,
) -> Result<Option<Mode>, RunError> {
    let resources = Resources::claim();
    if let Some(warning) = resources.open_files_warning() {
        tracing::warn!("{warning}");
    }
    let connections = Connections::new(resources.beside(&config.security).for_clients());
    let admin_listener = listen_for("the admin API", config.admin)?;
    let health_listener = listen_for("health and metrics", config.health)?;
    let raft_listener = listen_for("Raft", config.raft)?;
    let key = KeyFile::new(&config.key_file);
    let certificates = Certificates::new(&config).map_err(RunError::Tls)?;
    if let Some(certificates) = &certificates {
        // For the admin API of a server that gets no further. A later check reports a failure.
        certificates.reload();
    }
    let server =
        Arc::new(ServerState::new(config, commit, certificates, connections.load().clone()));
    let stopping = signal_or_restart(signal, server.clone());
    let (admin_metrics, health_metrics) = (PortMetrics::default(), PortMetrics::default());
    let registry = {
        let mut registry = process_metrics();
        log_filter.register(&mut registry);
        connections.register(&mut registry);
        admin_metrics.register(registry.sub_registry_with_prefix("metafs_admin"));
        health_metrics.register(registry.sub_registry_with_prefix("metafs_health"));
        registry.register_collector(Box::new(VerifierMetrics(server.clone())));
        registry.register_collector(Box::new(ServerMetrics(server.clone())));
        registry.register_collector(Box::new(server.security_problems().clone()));
        if let Some(certificates) = server.certificates() {
            registry.register_collector(Box::new(certificates.clone()));
        }
        Arc::new(RwLock::new(registry))
    };

    let mut ports = Tasks::default();
    let replacing = Arc::new(tokio::sync::Mutex::new(()));
    let admin = http_port::serve(
        admin_listener,
        resources::ADMIN_CONNECTIONS + resources.for_workers(),
        admin_metrics,
        admin::router(
            AdminState {
                server: server.clone(),
                log_filter,
                admission: Arc::default(),
                replacing: replacing.clone(),
            },
            key.clone(),
            server.config(),
        ),
        server.peers().tls().cloned(),
        wait_for(stopping.clone()),
    );
    ports.spawn("the admin API", admin);
    let health = http_port::serve(
        health_listener,
        resources::HEALTH_CONNECTIONS,
        health_metrics,
        health::router(HealthPort { server: server.clone(), registry: registry.clone() }),
        None,
        wait_for(stopping.clone()),
    );
    ports.spawn("the port for health and metrics", health);

    if let Some(pause) = retry_after {
        let server = server.clone();
        tokio::spawn(async move {
            tokio::time::sleep(pause).await;
            let _alone = replacing.lock().await;
            server.restart().cancel();
        });
    }
    let stalled = match &mode {
        Mode::Normal | Mode::Retrying => None,
        Mode::Stalled(damage) => Some(damage.clone()),
        Mode::Halted(reason) => {
            halt(&server, reason)?;
            let (caches, stop) = (resources.for_caches(), wait_for(stopping.clone()));
            let reads = serve_salvage(&server, raft_listener, key, connections, caches, stop);
            if let Err(error) = reads.await {
                tracing::warn!(%error, "cannot serve what is readable");
            }
            return stay_halted(&server, stopping, ports).await;
        }
    };
    if !wait_for_space(&server, stopping.clone()).await? {
        return Ok(None);
    }
    let mut tasks = Tasks::default();
    let access = tokio::select! {
        biased;
        access = security::start(&server, key.clone(), &mut tasks) => access,
        () = wait_for(stopping.clone()) => return Ok(restart_if_asked(&server, ports).await),
    };
    let caches = resources.for_caches();
    let node = match start_node(&server, raft_listener, key.clone(), caches, stalled.clone()).await
    {
        Ok(node) => node,
        Err(error) => return Ok(Some(mode.after_start_error(&error).ok_or(error)?)),
    };
    if let Some(damage) = &stalled {
        server.set_stopped(Some(format!("the volume is damaged: {damage}")));
        // No other voter needs its vote.
        if node.status().members.iter().all(|(id, member)| *id == node.id() || !member.voter) {
            node.shutdown(false).await;
            return Ok(Some(Mode::Halted(damage.clone())));
        }
    }
    let (web_metrics, rpc_metrics) = (WebMetrics::default(), RpcMetrics::default());
    let observer_metrics = ObserverMetrics::default();
    {
        let mut registry = registry.write();
        node.register_metrics(&mut registry);
        web_metrics.register(&mut registry);
        rpc_metrics.register(&mut registry);
        observer_metrics.register(&mut registry);
        server.clock().register(&mut registry);
        let backup_metrics = BackupMetrics::new(node.clone(), server.clone());
        registry.register_collector(Box::new(backup_metrics));
        registry.register_collector(Box::new(DatanodeMetrics(server.datanodes().clone())));
    }
    let election_max = Duration::from_millis(server.config().timings.election_max_ms);
    roles::initialise(&node, election_max);
    match node.view(|view| view.time_ms()) {
        Ok(replicated_ms) => {
            server.clock().observe(replicated_ms, Leadership::Following { leader_ms: None });
        }
        Err(error) => return Err(RunError::Fatal(error.to_string())),
    }
    tokio::join!(
        succession::ask_at_start(&server, &node),
        security::members::ask_at_start(&server, &node)
    );
    server.set_node(node.clone());

    tasks.spawn("the verifier", server.verifier().clone().run(node.clone()));
    tasks.spawn("the check of the members", security::members::watch(server.clone(), node.clone()));
    tasks.spawn(
        "the watch of former members",
        succession::watch_former(server.clone(), node.clone()),
    );
    leader::start_healing(&server, &node, &mut tasks);
    let role = roles::run(server.clone(), node.clone(), observer_metrics.clone(), election_max);
    tasks.spawn("the task for the server's role", role);
    if stalled.is_some() || server.restart().is_cancelled() {
        return run_node(
            &server,
            &node,
            &mode,
            stopping,
            [tasks, ports],
            &mut Frontends::default(),
        )
        .await;
    }
    leader::start(&server, &node, &mut tasks);
    let backup = backup::run(
        server.clone(),
        node.clone(),
        server.backup().clone(),
        server.config().tablestore_credentials.clone(),
    );
    tasks.spawn("the backup", backup);
    let metrics = (web_metrics, rpc_metrics, observer_metrics);
    let mut frontends =
        open_frontends(&server, &node, key, access, connections, metrics, &mut tasks)?;

    // The frontends stay open during the shutdown, and send clients to the new leader.
    let outcome = run_node(&server, &node, &mode, stopping, [tasks, ports], &mut frontends).await;
    frontends.close().await;
    outcome
}

/// Waits for the end of a server with a node, and shuts that down. Returns what [`serve`] does.
async fn run_node(
    server: &ServerState,
    node: &Replica,
    mode: &Mode,
    stopping: watch::Receiver<bool>,
    [mut tasks, mut ports]: [Tasks; 2],
    frontends: &mut Frontends,
) -> Result<Option<Mode>, RunError> {
    let failure = async {
        tokio::select! {
            biased;
            reason = node.fatal() => reason.to_string(),
            reason = disk_full(server) => reason,
        }
    };
    let outcome =
        run_until_end(wait_for(stopping), failure, [&mut tasks, &mut ports, &mut frontends.tasks])
            .await;
    if let Err(error) = &outcome {
        server.set_stopped(Some(error.to_string()));
    }
    let is_planned = outcome.is_ok() && !server.restart().is_cancelled();
    let may_transfer = !is_planned || shutdown::drain(server, node, frontends).await;
    drop(tasks);
    if server.restart().is_cancelled() {
        node.shutdown(false).await;
        return Ok(restart_if_asked(server, ports).await);
    }
    if let Some(damage) = node.fatal_reason().filter(|reason| is_damage(reason)) {
        let has_withdrawn = node.shutdown_damaged().await.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot withdraw the commands that were not applied");
            false
        });
        return Ok(Some(if has_withdrawn { Mode::Retrying } else { mode.after_damage(damage) }));
    }
    node.shutdown(may_transfer).await;
    outcome.map(|()| None)
}

/// Opens the volume without Raft.
fn halt(server: &ServerState, reason: &str) -> Result<(), RunError> {
    tracing::error!(reason, "halted");
    server.set_stopped(Some(reason.to_owned()));
    // This blocks no task, because `serve` has a thread of its own.
    let _ = server.halted().set(Halted::open(&server.config().data_dir, reason.to_owned())?);
    Ok(())
}

/// Answers reads on a halted server, for as long as it seems to be the only member.
async fn serve_salvage(
    server: &Arc<ServerState>,
    raft: TcpListener,
    key: Arc<KeyFile>,
    connections: Arc<Connections>,
    caches: CacheSizes,
    stopping: impl Future<Output = ()>,
) -> anyhow::Result<()> {
    let Some(node) = salvage::start(server, key.clone(), caches).await? else { return Ok(()) };
    let (mut tasks, mut frontends) = (Tasks::default(), Frontends::default());
    let serving = async {
        // Another member would call within this time.
        tokio::time::sleep(Duration::from_millis(server.config().timings.election_max_ms)).await;
        let access = security::start(server, key.clone(), &mut tasks).await;
        frontends = open_frontends(
            server,
            &node,
            key,
            access,
            connections,
            Default::default(),
            &mut tasks,
        )?;
        anyhow::bail!(node.fatal().await)
    };
    let outcome = tokio::select! {
        biased;
        () = stopping => Ok(()),
        () = salvage::called_by_member(&raft) => Ok(()),
        failure = serving => failure,
    };
    frontends.close().await;
    node.shutdown(false).await;
    outcome
}

/// Serves only the `ports`, until the server is asked to stop or gets new files.
async fn stay_halted(
    server: &ServerState,
    stopping: watch::Receiver<bool>,
    mut ports: Tasks,
) -> Result<Option<Mode>, RunError> {
    tokio::select! {
        biased;
        () = wait_for(stopping) => Ok(restart_if_asked(server, ports).await),
        reason = ports.join_any() => Err(RunError::Fatal(reason)),
    }
}

/// Lets the admin API answer the request for a restart, if there was one.
async fn restart_if_asked(server: &ServerState, ports: Tasks) -> Option<Mode> {
    if !server.restart().is_cancelled() {
        return None;
    }
    ports.join_all().await;
    Some(Mode::Normal)
}

/// Returns a channel that becomes true with `signal`, or when the server must start again.
fn signal_or_restart(
    signal: watch::Receiver<bool>,
    server: Arc<ServerState>,
) -> watch::Receiver<bool> {
    let (stop, stopping) = watch::channel(false);
    tokio::spawn(async move {
        server.restart().run_until_cancelled(wait_for(signal)).await;
        let _ = stop.send(true);
    });
    stopping
}

/// Returns a channel that becomes true on SIGTERM or SIGINT.
pub(crate) fn stop_signal() -> Result<watch::Receiver<bool>, RunError> {
    let mut terminate = signal(SignalKind::terminate()).map_err(RunError::Signal)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(RunError::Signal)?;
    let (stop, stopping) = watch::channel(false);
    tokio::spawn(async move {
        tokio::select! { _ = terminate.recv() => {}, _ = interrupt.recv() => {} }
        tracing::info!("received a signal: shutting down");
        let _ = stop.send(true);
    });
    Ok(stopping)
}

/// Waits until the server is asked to stop, or must stop because of a failure. The end of a task is
/// a failure too.
async fn run_until_end(
    stopping: impl Future<Output = ()>,
    failure: impl Future<Output = String>,
    [tasks, ports, frontends]: [&mut Tasks; 3],
) -> Result<(), RunError> {
    // The order matters: ports end when the server is asked to stop, and tasks when the node fails.
    let reason = tokio::select! {
        biased;
        () = stopping => return Ok(()),
        reason = failure => reason,
        reason = tasks.join_any() => reason,
        reason = ports.join_any() => reason,
        reason = frontends.join_any() => reason,
    };
    Err(RunError::Fatal(reason))
}

/// Creates the registry, with the metrics that do not need the Raft node.
pub(crate) fn process_metrics() -> Registry {
    let mut registry = Registry::default();
    registry.register_collector(Box::new(ProcessCollector::new()));
    let build = Info::new([("version", env!("CARGO_PKG_VERSION"))]);
    registry.register("metafs_build", "The running version", build);
    registry
}

async fn start_node(
    server: &ServerState,
    listener: TcpListener,
    key: Arc<KeyFile>,
    caches: CacheSizes,
    stalled: Option<String>,
) -> Result<Arc<Replica>, StartError> {
    let config = server.config();
    let RaftTimings { heartbeat_ms, election_min_ms, election_max_ms, read_leases } =
        config.timings;
    let node = NodeConfig {
        own: admin::peer(config.own.clone()),
        listener,
        key,
        timings: Timings { heartbeat_ms, election_min_ms, election_max_ms, read_leases },
        limits: LogLimits::default(),
        transport: certificates::transport(server.peers().tls()),
    };
    Replica::start_with(&config.data_dir, caches, node, stalled).await
}

/// Waits until the volume has enough free space. Returns false if the server is asked to stop.
///
/// The server's own Raft log may have filled the volume. So it is purged, and again whenever there
/// is more space.
async fn wait_for_space(
    server: &ServerState,
    stopping: watch::Receiver<bool>,
) -> Result<bool, RunError> {
    let dir = &server.config().data_dir;
    let dir_error = |source| RunError::DataDir { path: dir.display().to_string(), source };
    std::fs::create_dir_all(dir).map_err(dir_error)?;
    let mut free_at_last_purge = None;
    loop {
        let space = Space::of(dir).map_err(dir_error)?;
        let Some(reason) = space.too_full(free_at_last_purge.is_some()) else { break };
        server.set_stopped(Some(reason.clone()));
        if free_at_last_purge.is_none() {
            tracing::error!(reason, "not serving");
        }
        if free_at_last_purge < Some(space.free) {
            free_at_last_purge = Some(space.free);
            match purge_stopped(dir).await {
                Ok(()) => continue,
                Err(error) => tracing::warn!(%error, "cannot purge the Raft log"),
            }
        }
        let stopped = tokio::time::timeout(DISK_CHECK_INTERVAL, wait_for(stopping.clone()));
        if stopped.await.is_ok() {
            return Ok(false);
        }
    }
    server.set_stopped(None);
    Ok(true)
}

/// Returns the reason when the volume is too full to continue.
async fn disk_full(server: &ServerState) -> String {
    loop {
        tokio::time::sleep(DISK_CHECK_INTERVAL).await;
        match Space::of(&server.config().data_dir) {
            Ok(space) => {
                if let Some(reason) = space.too_full(false) {
                    return reason;
                }
            }
            Err(error) => tracing::warn!(%error, "cannot read the free space of the volume"),
        }
    }
}

/// Waits until the value is true.
pub(crate) async fn wait_for(mut flag: watch::Receiver<bool>) {
    // This fails if the sender is gone, which happens only at the end of the process.
    let _ = flag.wait_for(|value| *value).await;
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    #[tokio::test]
    async fn a_panic_in_any_task_stops_the_server() {
        for position in 0..3 {
            let mut groups = [(); 3].map(|()| Tasks::default());
            for group in &mut groups {
                group.spawn("another task", pending());
            }
            groups[position].spawn("housekeeping", async { panic!("no disk") });
            let ended = run_until_end(pending(), pending(), groups.each_mut()).await;
            let reason = ended.expect_err("it must stop").to_string();
            assert_eq!(reason, "stopped serving: housekeeping panicked: no disk");
        }
    }

    #[tokio::test]
    async fn a_server_that_is_asked_to_stop_reports_no_failure() {
        let mut groups = [(); 3].map(|()| Tasks::default());
        groups[1].spawn("a port", async {});
        tokio::task::yield_now().await;
        run_until_end(ready(()), ready("a failure".into()), groups.each_mut()).await.unwrap();
    }
}
