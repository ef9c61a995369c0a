//! Reports a store that deletes rows by their age. An administrator can turn that on at any time.

use crate::retry::Outage;

use super::SessionEnd;
use super::session::Session;

/// The heartbeats between two checks. Tablestore's shortest time to live is a day.
const HEARTBEATS: u32 = 6;

pub(super) async fn run(session: &Session<'_>) -> Result<!, SessionEnd> {
    loop {
        // After an error the last answer stays. The other requests report an outage.
        if let Ok(found) = session.store.expiry().await {
            session.status.send_modify(|status| {
                let known_ms = status.expiry.as_ref().map(|known| known.since_ms);
                let since_ms = known_ms.unwrap_or_else(session.config.now_ms);
                status.expiry =
                    found.map(|own| Outage { kind: own.kind, message: own.message, since_ms });
            });
        }
        tokio::time::sleep(session.config.heartbeat * HEARTBEATS).await;
    }
}
