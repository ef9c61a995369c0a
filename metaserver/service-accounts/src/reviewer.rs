//! Bounds the reviews, because every client can ask for one before it has authenticated.
//!
//! Tokens that were accepted before have a lane of their own, so a flood of false ones does not
//! delay them. Only accepted tokens are kept, so it cannot evict them either.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quick_cache::sync::Cache;
use sha2::{Digest as _, Sha256};
use tokio::sync::{Mutex, Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep_until, timeout};

use crate::api_server::ApiServer;
use crate::rules::Rules;

/// For so long an accepted token needs no new review.
const VALIDITY: Duration = Duration::from_secs(10);
const KEPT_TOKENS: usize = 10_000;
/// Time between the starts of two reviews in a lane.
const PACE: Duration = Duration::from_millis(10);
/// Concurrent reviews in a lane.
const WIDTH: usize = 8;
const QUEUE_TIMEOUT: Duration = Duration::from_secs(5);

/// Why a token has no user.
#[derive(Debug)]
pub enum ReviewError {
    /// The token is not accepted. The text is for the client.
    Refused(String),
    /// There is no verdict. The cause is for the server's log.
    Unavailable(anyhow::Error),
}

/// Authenticates the tokens of ServiceAccounts.
pub struct Reviewer {
    api_server: ApiServer,
    rules: Rules,
    /// The user and the time of the review, by the token's hash.
    accepted: Cache<[u8; 32], (String, Instant)>,
    known: Lane,
    unknown: Lane,
}

impl Reviewer {
    pub fn new(api_server: ApiServer, rules: Rules) -> Self {
        let accepted = Cache::new(KEPT_TOKENS);
        Self { api_server, rules, accepted, known: Lane::new(), unknown: Lane::new() }
    }

    pub fn api_server(&self) -> &ApiServer {
        &self.api_server
    }

    /// Returns the user for a token.
    pub async fn user(&self, token: &str) -> Result<String, ReviewError> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        self.rules.screen(token, now.as_secs()).map_err(ReviewError::Refused)?;
        let hash: [u8; 32] = Sha256::digest(token).into();
        let lane = match self.accepted.get(&hash) {
            Some((user, reviewed)) if reviewed.elapsed() < VALIDITY => return Ok(user),
            Some(_) => &self.known,
            None => &self.unknown,
        };
        let busy = || ReviewError::Unavailable(anyhow::anyhow!("too many tokens await a review"));
        let _turn = lane.enter().await.ok_or_else(busy)?;
        let status = self.api_server.review(token, &[&self.rules.audience]).await;
        match self.rules.user(&status.map_err(ReviewError::Unavailable)?) {
            Ok(user) => {
                self.accepted.insert(hash, (user.to_owned(), Instant::now()));
                Ok(user.to_owned())
            }
            Err(reason) => {
                self.accepted.remove(&hash);
                Err(ReviewError::Refused(reason))
            }
        }
    }
}

/// Limits both the rate and the concurrency, as a client can abandon a review.
struct Lane {
    running: Semaphore,
    next_start: Mutex<Instant>,
}

impl Lane {
    fn new() -> Self {
        Self { running: Semaphore::new(WIDTH), next_start: Mutex::new(Instant::now()) }
    }

    async fn enter(&self) -> Option<SemaphorePermit<'_>> {
        let entering = async {
            let permit = self.running.acquire().await.ok()?;
            let mut next_start = self.next_start.lock().await;
            sleep_until(*next_start).await;
            *next_start = Instant::now() + PACE;
            Some(permit)
        };
        timeout(QUEUE_TIMEOUT, entering).await.ok()?
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_lane_bounds_rate_concurrency_and_waiting() {
        let (lane, start) = (Lane::new(), Instant::now());
        for _ in 0..=100 {
            assert!(lane.enter().await.is_some());
        }
        assert!(start.elapsed() >= PACE * 100);
        let mut turns = Vec::new();
        while let Some(turn) = lane.enter().await {
            turns.push(turn);
        }
        assert_eq!(turns.len(), WIDTH);
    }
}
