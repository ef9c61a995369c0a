//! Runs a verification, which may take many minutes, without delaying a shutdown.

use std::io;

use tokio::sync::oneshot;

use super::interface::{OnProgress, Verdict};

/// Runs `verify` on a thread that may block. Its argument fails once this future is dropped.
pub async fn spawn_verification(
    verify: impl FnOnce(OnProgress<'_>) -> io::Result<Verdict> + Send + 'static,
) -> io::Result<Verdict> {
    let (caller, _waiting) = oneshot::channel::<()>();
    let mut progress =
        move |_| if caller.is_closed() { Err(io::ErrorKind::Interrupted.into()) } else { Ok(()) };
    tokio::task::spawn_blocking(move || verify(&mut progress)).await.map_err(io::Error::other)?
}
