//! Starts the parts of a server in order.
//!
//! The admin API and the health port come first, so that they can report why a server does not
//! start. Then come the volume, the credentials and Raft, and last the frontends.

use std::sync::Arc;
use std::time::Duration;

use metafs_config::{Config, RaftTimings};
use metafs_consensus::{KeyFile, LogLimits, NodeConfig, StartError, Timings};
use metafs_ports::{Connections, PortMetrics};
use metafs_server_administration::health::{self, HealthPort};
use metafs_server_healing::mode::Mode;
use metafs_server_healing::succession;
use metafs_server_member::clock::Leadership;
use metafs_server_member::replica::Replica;
use metafs_server_member::roles;
use metafs_server_member::state::ServerState;
use metafs_server_process::certificates::{self, Certificates};
use metafs_server_process::http_port;
use metafs_server_process::listen::listen_for;
use metafs_server_process::logging::LogFilter;
use metafs_server_process::peers::peer;
use metafs_server_process::resources::{self, Resources};
use metafs_server_process::run_error::RunError;
use metafs_server_process::signals::wait_for;
use metafs_server_process::tasks::Tasks;
use metafs_server_security::{credentials, members};
use metafs_server_serving::frontends::{Frontends, Listeners};
use metafs_server_serving::row_cache;
use metafs_store::CacheSizes;
use parking_lot::RwLock;
use prometheus_client::registry::Registry;
use tokio::net::TcpListener;
use tokio::sync::watch;

use super::halt::{halt, serve_salvage, stay_halted};
use super::metrics;
use super::restart::{restart_if_asked, signal_or_restart};
use super::space::wait_for_space;
use super::supervise::run_node;
use crate::features::Features;

/// Runs a server once. Returns the mode in which it must start again, if it must.
pub(super) async fn serve(
    config: Config,
    commit: &'static str,
    log_filter: LogFilter,
    mode: Mode,
    retry_after: Option<Duration>,
    signal: watch::Receiver<bool>,
) -> Result<Option<Mode>, RunError> {
    let resources = Resources::claim().with_memory_setting(config.memory);
    resources.limit_huge_pages();
    if let Some(warning) = resources.open_files_warning() {
        tracing::warn!("{warning}");
    }
    let connections = Connections::new(resources.beside(&config.security).for_clients());
    let admin_listener = listen_for("the admin API", config.admin)?;
    let health_listener = listen_for("health and metrics", config.health)?;
    let raft_listener = listen_for("Raft", config.raft)?;
    let key = KeyFile::new(&config.key_file);
    if let Err(error) = key.read() {
        // The file is read at each use, so it may still come.
        tracing::error!(%error, "no member or administrator can connect until keyFile has a key");
    }
    let certificates = Certificates::new(&config).map_err(RunError::Tls)?;
    if let Some(certificates) = &certificates {
        // For the admin API of a server that gets no further. A later check reports a failure.
        certificates.reload();
    }
    let server = Arc::new(ServerState::new(config, commit, certificates, connections.clone()));
    let stopping = signal_or_restart(signal, server.clone());
    let features = Features::new(server.clone(), log_filter.clone());
    let registry = metrics::of_server(&features, &log_filter, &connections);
    let listeners = [admin_listener, health_listener];
    let ports = open_own_ports(listeners, &features, key.clone(), &resources, &registry, &stopping);

    if let Some(pause) = retry_after {
        let volume = features.volume.clone();
        tokio::spawn(async move {
            tokio::time::sleep(pause).await;
            let _alone = volume.replacing.lock().await;
            volume.restart().cancel();
        });
    }
    let stalled = match &mode {
        Mode::Normal | Mode::Retrying => None,
        Mode::Stalled(damage) => Some(damage.clone()),
        Mode::Halted(reason) => {
            halt(&server, reason)?;
            let (caches, stop) = (resources.for_caches(), wait_for(stopping.clone()));
            let reads = serve_salvage(&features, raft_listener, key, connections, caches, stop);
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
        access = credentials::start(&server, key.clone(), &mut tasks) => access,
        () = wait_for(stopping.clone()) => return Ok(restart_if_asked(&server, ports).await),
    };
    let caches = resources.for_caches();
    tracing::info!(memory = resources.budget, sizes = ?caches, "sized the caches");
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
    if stalled.is_none() {
        row_cache::start(&server, &node, resources, &mut tasks).await;
    }
    let metrics = metrics::of_node(&mut registry.write(), &features, &node);
    let election_max = Duration::from_millis(server.config().timings.election_max_ms);
    roles::initialise(&node, election_max);
    match node.view(|view| view.time_ms()) {
        Ok(replicated_ms) => {
            server.clock().observe(replicated_ms, Leadership::Following { leader_ms: None });
        }
        Err(error) => return Err(RunError::Fatal(error.to_string())),
    }
    tokio::join!(succession::ask_at_start(&server, &node), members::ask_at_start(&server, &node));
    let listeners = if stalled.is_some() {
        None
    } else if server.restart().is_cancelled() {
        server.set_stopped(Some("starting".to_owned()));
        None
    } else {
        Some(Listeners::bind(server.config(), connections)?)
    };
    server.set_node(node.clone());

    tasks.spawn("the verifier", features.healing.verifier().clone().run(node.clone()));
    tasks.spawn("the check of the members", members::watch(server.clone(), node.clone()));
    tasks.spawn(
        "the watch of former members",
        succession::watch_former(server.clone(), node.clone()),
    );
    metafs_server_healing::start(&features.healing, &node, &mut tasks);
    let observer_metrics = metrics.observer.clone();
    let report_lag = Box::new(move |entries, time| observer_metrics.set_lag(entries, time));
    let role = roles::run(server.clone(), node.clone(), report_lag, election_max);
    tasks.spawn("the task for the server's role", role);
    let mut frontends = Frontends::default();
    if let Some(listeners) = listeners {
        features.start_duties(&node, &mut tasks);
        frontends = features.open_frontends(&node, key, access, listeners, metrics, &mut tasks);
    }

    // The frontends stay open during the shutdown, and send clients to the new leader.
    let outcome = run_node(&server, &node, &mode, stopping, [tasks, ports], &mut frontends).await;
    frontends.close().await;
    outcome
}

/// Serves the admin API and the health port.
fn open_own_ports(
    [admin_listener, health_listener]: [TcpListener; 2],
    features: &Features,
    key: Arc<KeyFile>,
    resources: &Resources,
    registry: &Arc<RwLock<Registry>>,
    stopping: &watch::Receiver<bool>,
) -> Tasks {
    let server = &features.server;
    let (admin_metrics, health_metrics) = (PortMetrics::default(), PortMetrics::default());
    admin_metrics.register(registry.write().sub_registry_with_prefix("metafs_admin"));
    health_metrics.register(registry.write().sub_registry_with_prefix("metafs_health"));
    let mut ports = Tasks::default();
    let admin = http_port::serve(
        admin_listener,
        resources::ADMIN_CONNECTIONS + resources.for_workers(),
        admin_metrics,
        features.admin_api(key),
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
    ports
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
        own: peer(config.own.clone()),
        listener,
        key,
        timings: Timings { heartbeat_ms, election_min_ms, election_max_ms, read_leases },
        limits: LogLimits::default(),
        transport: certificates::transport(server.peers().tls()),
    };
    Replica::start_with(&config.data_dir, caches, node, stalled).await
}
