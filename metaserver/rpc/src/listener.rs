//! Serves Hadoop RPC on a listening port.

use std::future::Future;
use std::sync::Arc;

use metafs_frontend::port::{self, Handler, Port};
use metafs_frontend::{Backend, Connection, Connections, HaService};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

use crate::connection;
use crate::peer::Audience;
use crate::server::RpcServer;

/// Serves Hadoop RPC on `listener` until `shutdown` resolves.
///
/// Then it accepts no more connections and calls. It returns when the calls in progress are
/// finished, or after the grace period.
pub async fn serve<B: Backend + HaService>(
    listener: TcpListener,
    connections: Arc<Connections>,
    server: Arc<RpcServer<B>>,
    shutdown: impl Future<Output = ()>,
) {
    serve_port(listener, connections, server, Audience::Clients, shutdown).await;
}

/// Like [`serve`], for the port that serves only DataNodes.
///
/// Without Kerberos it takes each peer for a DataNode, so the network must keep others away.
pub async fn serve_datanodes<B: Backend + HaService>(
    listener: TcpListener,
    connections: Arc<Connections>,
    server: Arc<RpcServer<B>>,
    shutdown: impl Future<Output = ()>,
) {
    serve_port(listener, connections, server, Audience::Datanodes, shutdown).await;
}

async fn serve_port<B: Backend + HaService>(
    listener: TcpListener,
    connections: Arc<Connections>,
    server: Arc<RpcServer<B>>,
    audience: Audience,
    shutdown: impl Future<Output = ()>,
) {
    let port = Port {
        connections,
        metrics: server.metrics.port.clone(),
        peer_timeout: server.limits.peer_timeout,
        grace: server.limits.grace,
    };
    port::serve(listener, port, Arc::new(RpcPort { server, audience }), shutdown).await;
}

struct RpcPort<B> {
    server: Arc<RpcServer<B>>,
    audience: Audience,
}

/// A rejected connection is closed without a message, as by Hadoop's server. The client tries again
/// at this or another server.
impl<B: Backend + HaService> Handler for RpcPort<B> {
    async fn serve(
        self: Arc<Self>,
        stream: TcpStream,
        connection: Connection,
        shutdown: CancellationToken,
    ) {
        connection::serve(stream, &connection, &self.server, self.audience, &shutdown).await;
    }
}
