//! Serves Hadoop RPC on a listening port.

use std::sync::Arc;

use futures::future::BoxFuture;
use metafs_ports::port::{self, Handler, Port};
use metafs_ports::{Connection, Connections};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

use crate::connection;
use crate::peer::Audience;
use crate::server::RpcServer;

/// Serves Hadoop RPC on `listener` until `shutdown` resolves.
///
/// Then it accepts no more connections and calls. It returns when the calls in progress are
/// finished, or after the grace period.
pub fn serve(
    listener: TcpListener,
    connections: Arc<Connections>,
    server: Arc<RpcServer>,
    shutdown: BoxFuture<'static, ()>,
) -> BoxFuture<'static, ()> {
    serve_port(listener, connections, server, Audience::Clients, shutdown)
}

/// Like [`serve`], for the port that serves only DataNodes.
///
/// Without Kerberos it takes each peer for a DataNode, so the network must keep others away.
pub fn serve_datanodes(
    listener: TcpListener,
    connections: Arc<Connections>,
    server: Arc<RpcServer>,
    shutdown: BoxFuture<'static, ()>,
) -> BoxFuture<'static, ()> {
    serve_port(listener, connections, server, Audience::Datanodes, shutdown)
}

fn serve_port(
    listener: TcpListener,
    connections: Arc<Connections>,
    server: Arc<RpcServer>,
    audience: Audience,
    shutdown: BoxFuture<'static, ()>,
) -> BoxFuture<'static, ()> {
    let port = Port {
        connections,
        metrics: server.metrics.port.clone(),
        peer_timeout: server.limits.peer_timeout,
        grace: server.limits.grace,
    };
    Box::pin(port::serve(listener, port, Arc::new(RpcPort { server, audience }), shutdown))
}

struct RpcPort {
    server: Arc<RpcServer>,
    audience: Audience,
}

impl Handler for RpcPort {
    async fn serve(
        self: Arc<Self>,
        stream: TcpStream,
        connection: Connection,
        shutdown: CancellationToken,
    ) {
        connection::serve(stream, &connection, &self.server, self.audience, &shutdown).await;
    }

    fn rejection(&self, limit: usize) -> Vec<u8> {
        connection::rejection(limit)
    }
}
