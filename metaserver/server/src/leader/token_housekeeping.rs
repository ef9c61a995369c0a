//! Runs [`metafs_frontend::security::housekeeping`] while this server leads.

use std::time::Duration;

use metafs_frontend::Backend as _;
use metafs_frontend::security::{self, housekeeping};
use metafs_namespace::{ErrorKind, FsError};

use crate::serving::backend::RaftBackend;

const PAUSE: Duration = Duration::from_secs(1);
/// Clients of a new cluster wait for its first keys.
const PAUSE_WITHOUT_KEYS: Duration = Duration::from_millis(100);

/// Runs until the server stops.
pub async fn run(backend: RaftBackend) {
    if !backend.security().is_on() {
        return std::future::pending().await;
    }
    let mut reported = None;
    loop {
        if backend.leader_term().is_some() && backend.settings().is_ok() {
            let error = step(&backend).await.err().filter(|error| error.kind != ErrorKind::Standby);
            if let Some(error) = error.as_ref().filter(|_| error != reported) {
                tracing::warn!(%error, "cannot update the tokens and their keys");
            }
            reported = error;
        }
        // Every member opens the keys, so that it has them even if its cluster key is replaced.
        let has_keys = security::keys(&backend).is_ok();
        tokio::time::sleep(if has_keys { PAUSE } else { PAUSE_WITHOUT_KEYS }).await;
    }
}

async fn step(backend: &RaftBackend) -> Result<(), FsError> {
    housekeeping::update_keys(backend).await?;
    while housekeeping::expire_tokens(backend).await? {}
    Ok(())
}
