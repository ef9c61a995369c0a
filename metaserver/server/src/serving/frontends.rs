//! Opens the ports for clients and DataNodes.

use std::sync::Arc;

use metafs_config::Config;
use metafs_consensus::KeyFile;
use metafs_ports::Connections;
use metafs_rpc::{RpcMetrics, RpcServer};
use metafs_webhdfs::{Encryption, WebHdfsServer, WebMetrics, serve_with};
use tokio::net::TcpListener;

use crate::leader;
use crate::lifecycle::run_error::RunError;
use crate::lifecycle::shutdown::Frontends;
use crate::replica::Replica;
use crate::security::Access;
use crate::serving::backend::RaftBackend;
use crate::serving::read_wait_queue::{ObserverMetrics, ReadWaitQueue};
use crate::serving::web_page::PageHost;
use crate::serving::{external, monitoring};
use crate::state::ServerState;
use crate::system::listen::listen_for;
use crate::system::tasks::Tasks;

/// The ports for clients and DataNodes. Connections wait in them until [`open_frontends`].
pub(crate) struct Listeners {
    web: TcpListener,
    https: Option<TcpListener>,
    rpc: TcpListener,
    datanodes: Option<TcpListener>,
    outside_rpc: Option<TcpListener>,
    outside_web: Option<TcpListener>,
    connections: Arc<Connections>,
}

impl Listeners {
    pub(crate) fn bind(config: &Config, connections: Arc<Connections>) -> Result<Self, RunError> {
        let outside = config.external.as_ref();
        let listen_outside = |port| listen_for("outside clients", (config.rpc.ip(), port).into());
        Ok(Self {
            web: listen_for("WebHDFS", config.web)?,
            https: config.https.map(|at| listen_for("WebHDFS with TLS", at)).transpose()?,
            rpc: listen_for("Hadoop RPC", config.rpc)?,
            datanodes: config.datanodes.map(|at| listen_for("DataNodes", at)).transpose()?,
            outside_rpc: outside.map(|ports| listen_outside(ports.rpc)).transpose()?,
            outside_web: outside.map(|ports| listen_outside(ports.web)).transpose()?,
            connections,
        })
    }
}

/// What the frontends need in the background goes to `tasks`.
pub(crate) fn open_frontends(
    server: &Arc<ServerState>,
    node: &Arc<Replica>,
    key: Arc<KeyFile>,
    access: Access,
    listeners: Listeners,
    (web_metrics, rpc_metrics, observer_metrics): (WebMetrics, RpcMetrics, ObserverMetrics),
    tasks: &mut Tasks,
) -> Frontends {
    let (config, connections) = (server.config(), listeners.connections);
    let waiting_reads = ReadWaitQueue::new(node.applied(), observer_metrics);
    tasks.spawn("the queue of waiting reads", waiting_reads.clone().run());

    let outside = config.external.as_ref();
    if let Some(outside) = outside {
        tasks.spawn(
            "the external addresses",
            external::follow(server.clone(), outside.addresses_file.clone()),
        );
    }
    tracing::info!(name = config.own.name, id = format!("{:016x}", node.id()), "serving");
    let backend = RaftBackend::new(server.clone(), node.clone(), key, access, waiting_reads);
    let backend = Arc::new(backend);
    let _ = server.block_backup().backend.set(Arc::<RaftBackend>::downgrade(&backend));
    leader::start_with_backend(server, node, backend.clone(), tasks);
    let web_limits = metafs_webhdfs::Limits {
        rest_csrf: config.webhdfs.rest_csrf_enabled,
        relay_contents: config.webhdfs.relay_contents,
        ports: (config.web.port(), config.rpc.port()),
        external_port: outside.map(|ports| ports.web),
        ..Default::default()
    };
    let activity = Arc::new(metafs_web_page::Activity::default());
    let (of_rpc, of_web) = (rpc_metrics.clone(), web_metrics.calls().clone());
    let calls = move || [of_rpc.buckets_of_clients(), of_web.buckets()];
    tasks.spawn("the charts of the web page", activity.clone().record(calls));
    let pages = metafs_web_page::router(Arc::new(PageHost(backend.clone())), activity);
    let pages =
        pages.merge(monitoring::router(server.clone(), backend.clone(), rpc_metrics.clone()));
    let web = WebHdfsServer::with_pages(backend.clone(), web_limits, web_metrics, pages);
    let rpc_limits =
        metafs_rpc::Limits { external_port: outside.map(|ports| ports.rpc), ..Default::default() };
    let rpc = RpcServer::new(backend, rpc_limits, rpc_metrics);

    let mut frontends = Frontends::default();
    // Members know only each other's port for WebHDFS, so that one accepts TLS too.
    let https_only = config.security.tls.as_ref().is_some_and(|tls| tls.https_only);
    let https = listeners.https.map(|listener| ("WebHDFS with TLS", listener, true));
    let outside_web =
        listeners.outside_web.map(|listener| ("WebHDFS for outside", listener, https_only));
    for (name, listener, is_required) in
        https.into_iter().chain(outside_web).chain([("WebHDFS", listeners.web, https_only)])
    {
        let tls = server.peers().tls().map(|tls| Encryption { tls: tls.clone(), is_required });
        let port = serve_with(listener, connections.clone(), web.clone(), tls, frontends.closing());
        frontends.tasks.spawn(name, port);
    }
    if let Some(listener) = listeners.datanodes {
        let port = metafs_rpc::serve_datanodes(
            listener,
            connections.clone(),
            rpc.clone(),
            frontends.closing(),
        );
        frontends.tasks.spawn("the port for DataNodes", port);
    }
    if let Some(listener) = listeners.outside_rpc {
        let port =
            metafs_rpc::serve(listener, connections.clone(), rpc.clone(), frontends.closing());
        frontends.tasks.spawn("Hadoop RPC for outside", port);
    }
    let rpc = metafs_rpc::serve(listeners.rpc, connections, rpc, frontends.closing());
    frontends.tasks.spawn("Hadoop RPC", rpc);
    frontends
}
