//! Starts a connection on a socket: first TLS, if the cluster has it, and then the handshake.

use std::net::IpAddr;
use std::time::Duration;

use metafs_format::Format;
use metafs_tls::{Mode, Stream, host_of};
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;

use super::Context;
use super::handshake::{self, HandshakeError, Rejection};

/// Connects to the member with node id `to`. Also returns the newest format that both support.
pub async fn connect(
    context: &Context,
    socket: TcpStream,
    to: u64,
    addr: &str,
) -> Result<(Stream, Format), HandshakeError> {
    configure(&socket)?;
    let mut stream = match &context.transport.tls {
        Some(tls) => match tls.connect_member(socket, host_of(addr)).await.map_err(Into::into) {
            Err(HandshakeError::Io(error)) => return Err(HandshakeError::NoTls(error)),
            stream => stream?,
        },
        None => socket.into(),
    };
    let binding = stream.binding()?;
    let format = handshake::connect(context, &mut stream, &binding, to).await?;
    Ok((stream, format))
}

/// Accepts a member, and also returns its node id.
pub async fn accept(
    context: &Context,
    socket: TcpStream,
    from: IpAddr,
) -> Result<(Stream, u64), HandshakeError> {
    authenticate(context, socket).await.inspect_err(|error| {
        let credential = match error {
            HandshakeError::Tls(_) | HandshakeError::ClearText => "CERTIFICATE",
            HandshakeError::RejectedPeer(Rejection::Key | Rejection::Cluster { .. }) => "KEY",
            _ => return,
        };
        if let Some(audit) = context.transport.audit {
            audit(from, credential);
        }
    })
}

/// The probes close the connections of a machine that has vanished. Those would delay a later
/// failover. The kernel of a paused process still answers them.
fn configure(socket: &TcpStream) -> std::io::Result<()> {
    const PROBE_INTERVAL: Duration = Duration::from_secs(5);
    let probes = TcpKeepalive::new().with_time(PROBE_INTERVAL).with_interval(PROBE_INTERVAL);
    SockRef::from(socket).set_tcp_keepalive(&probes.with_retries(3))?;
    socket.set_nodelay(true)
}

async fn authenticate(
    context: &Context,
    socket: TcpStream,
) -> Result<(Stream, u64), HandshakeError> {
    configure(&socket)?;
    let tls = context.transport.tls.as_ref();
    let mut stream = match tls {
        Some(tls) => tls.accept_member(socket).await?,
        None => socket.into(),
    };
    if !stream.is_tls() && tls.is_some_and(|tls| tls.mode() == Mode::Require) {
        return handshake::reject_clear_text(&mut stream).await;
    }
    let binding = stream.binding()?;
    let peer = handshake::accept(context, &mut stream, &binding).await?;
    Ok((stream, peer))
}
