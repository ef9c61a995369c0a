//! Serves a connection: the handshake, and then calls, each answered when it is finished.
//!
//! One task serves the whole connection. A call that waits blocks no thread, and later calls may
//! finish before it. A call that needs the disk moves to a task of its own.
//!
//! - [`handshake`]: everything up to the connection context, which names the user.
//! - [`exchange`], [`authentication`]: its messages, and its course in a secure cluster.
//! - [`calls`], [`call_queue`], [`in_progress`]: the calls.
//! - [`transport`], [`input`], [`output`]: the socket and its buffers.
//! - [`stream`], [`wrapping`]: integrity and privacy.
//! - [`headers`]: the headers of requests and responses.
//!
//! Invalid input has the same result as in Hadoop's `Server.Connection`: the same status and
//! exception, and the connection closes in the same cases.

mod authentication;
mod call_queue;
mod calls;
mod close_reason;
mod exchange;
mod handshake;
mod headers;
mod in_progress;
mod input;
mod output;
mod stream;
mod transport;
mod wrapping;
#[cfg(test)]
mod wrapping_tests;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use metafs_load::Lane;
use metafs_ports::Connection;
use tokio::net::TcpStream;
use tokio_util::sync::CancellationToken;

use crate::data_transfer::reads;
use crate::error::RpcError;
use crate::peer::Audience;
use crate::server::RpcServer;
use crate::wire;
use authentication::Attempt;
use close_reason::CloseReason;
use handshake::Opening;
use transport::Transport;

/// Time at shutdown for a handshake, and for the reads of blocks.
const SHUTDOWN_DELAY: Duration = Duration::from_millis(100);

/// Runs `work` until shortly after the shutdown has begun.
async fn until_shutdown<F: Future>(shutdown: &CancellationToken, work: F) -> Option<F::Output> {
    let end = async {
        shutdown.cancelled().await;
        tokio::time::sleep(SHUTDOWN_DELAY).await;
    };
    tokio::select! {
        biased;
        output = work => Some(output),
        () = end => None,
    }
}

/// Returns the only response on a connection beyond the limit. It fails all calls of the client.
pub(crate) fn rejection(limit: usize) -> Vec<u8> {
    let (mut out, header) = (Vec::new(), wire::call_header(&[], wire::NO_CALL, -1));
    headers::put_response(&mut out, header, Err(&RpcError::too_many_connections(limit)), 0);
    out
}

/// Serves a connection until it closes.
pub(crate) async fn serve(
    stream: TcpStream,
    connection: &Connection,
    server: &Arc<RpcServer>,
    audience: Audience,
    shutdown: &CancellationToken,
) {
    let client = connection.client();
    let ip = client.peer().ip();
    let mut transport = Transport::new(stream, client, &server.limits, &server.metrics);
    let handshake = async {
        let handshake = pin!(handshake::run(&mut transport, server, client, audience));
        client.anonymous_share(Lane::Handshakes).run(handshake).await.0
    };
    let reason = match until_shutdown(shutdown, handshake).await {
        Some(Ok(Opening::Rpc(context))) => {
            let reason = calls::run(&mut transport, server, client, &context, shutdown).await;
            if reason.is_unprotected() {
                Attempt::of(&context.identity).report(server, ip, &reason);
            }
            reason
        }
        Some(Ok(Opening::DataTransfer)) => {
            let Transport { stream, input, .. } = &mut transport;
            let reads = reads::serve(&mut stream.socket, input.received(), server, client);
            let result = until_shutdown(shutdown, Box::pin(reads)).await;
            result.and_then(Result::err).map_or(CloseReason::Closed, CloseReason::Io)
        }
        Some(Err(reason)) => {
            handshake::flush(&mut transport, server).await;
            reason
        }
        None => CloseReason::Closed,
    };
    if !matches!(reason, CloseReason::Closed) {
        server.metrics.port.failed.inc();
        tracing::debug!(peer = %ip, %reason, "closed a connection because of an error");
    }
}
