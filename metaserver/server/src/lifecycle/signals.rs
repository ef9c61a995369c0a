//! The requests to stop a server, or to start it again.

use std::sync::Arc;

use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use super::run_error::RunError;
use crate::damage::mode::Mode;
use crate::state::ServerState;
use crate::system::tasks::Tasks;

/// Lets the admin API answer the request for a restart, if there was one.
pub(super) async fn restart_if_asked(server: &ServerState, mut ports: Tasks) -> Option<Mode> {
    if !server.restart().is_cancelled() {
        return None;
    }
    ports.join_all().await;
    Some(Mode::Normal)
}

/// Returns a channel that becomes true with `signal`, or when the server must start again.
pub(super) fn signal_or_restart(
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

/// Waits until the value is true.
pub(crate) async fn wait_for(mut flag: watch::Receiver<bool>) {
    // This fails if the sender is gone, which happens only at the end of the process.
    let _ = flag.wait_for(|value| *value).await;
}
