//! Writes the metadata row for the news about points that should not wait for the next heartbeat.

use tokio::time::Instant;

use super::SessionEnd;
use super::points::Exchanged;
use super::session::Session;

/// Points usually travel with the heartbeat. So many in a row get a write of their own.
const BURST: u32 = 8;
/// It takes so many heartbeats to earn another such write.
const HEARTBEATS_PER_WRITE: u32 = 3;

pub(super) async fn run(session: &Session<'_>) -> Result<!, SessionEnd> {
    let price = session.config.heartbeat * HEARTBEATS_PER_WRITE;
    let (mut news, mut paid_until) = (session.config.points.subscribe(), Instant::now());
    loop {
        let Exchanged { confirmed, withdrawal, .. } = news.borrow_and_update().clone();
        let (latest, now) = (session.meta.borrow().newest_point(), Instant::now());
        let changed =
            confirmed.filter(|(point, _)| latest.is_none_or(|it| !it.has_state_of(point)));
        if withdrawal.is_some() || changed.is_some_and(|(_, is_urgent)| is_urgent) {
            session.update(|_| ()).await?;
        } else if changed.is_some() && paid_until < now + price * BURST {
            paid_until = paid_until.max(now) + price;
            session.update(|_| ()).await?;
        }
        news.changed().await.ok();
    }
}
