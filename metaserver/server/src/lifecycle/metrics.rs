//! Registers the metrics of each stage of a start.

use std::sync::Arc;

use metafs_ports::Connections;
use metafs_rpc::RpcMetrics;
use metafs_webhdfs::WebMetrics;
use parking_lot::RwLock;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Registry;

use crate::backup::BackupMetrics;
use crate::replica::Replica;
use crate::serving::read_wait_queue::ObserverMetrics;
use crate::state::ServerState;
use crate::system::process::ProcessCollector;
use crate::telemetry::datanode_metrics::DatanodeMetrics;
use crate::telemetry::logging::LogFilter;
use crate::telemetry::server_metrics::ServerMetrics;
use crate::telemetry::verifier_metrics::VerifierMetrics;

/// Creates the registry, with the metrics that servers and workers share.
pub(crate) fn process_metrics() -> Registry {
    let mut registry = Registry::default();
    registry.register_collector(Box::new(ProcessCollector::new()));
    let build = Info::new([("version", env!("CARGO_PKG_VERSION"))]);
    registry.register("metafs_build", "The running version", build);
    registry
}

/// Creates the registry, with the metrics that do not need the Raft node.
pub(super) fn of_server(
    server: &Arc<ServerState>,
    log_filter: &LogFilter,
    connections: &Arc<Connections>,
) -> Arc<RwLock<Registry>> {
    let mut registry = process_metrics();
    log_filter.register(&mut registry);
    connections.register(&mut registry);
    registry.register_collector(Box::new(VerifierMetrics(server.clone())));
    registry.register_collector(Box::new(ServerMetrics(server.clone())));
    registry.register_collector(Box::new(server.security_problems().clone()));
    if let Some(certificates) = server.certificates() {
        registry.register_collector(Box::new(certificates.clone()));
    }
    Arc::new(RwLock::new(registry))
}

/// Adds the metrics that need the node, and returns those that the frontends count in.
pub(super) fn of_node(
    registry: &mut Registry,
    server: &Arc<ServerState>,
    node: &Arc<Replica>,
) -> (WebMetrics, RpcMetrics, ObserverMetrics) {
    let (web, rpc) = (WebMetrics::default(), RpcMetrics::default());
    let observer = ObserverMetrics::default();
    node.register_metrics(registry);
    web.register(registry);
    rpc.register(registry);
    observer.register(registry);
    server.clock().register(registry);
    registry.register_collector(Box::new(BackupMetrics::new(node.clone(), server.clone())));
    registry.register_collector(Box::new(DatanodeMetrics(server.datanodes().clone())));
    (web, rpc, observer)
}
