//! Looks up host names, and caches their addresses.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, Shared};
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use metafs_load::{Gate, on_behalf};
use parking_lot::{Mutex, MutexGuard};
use tokio::time::{Instant, timeout};

/// How long a result is used. It is short, because a pod gets a new address with each start.
const LIFETIME: Duration = Duration::from_secs(10);

/// How long a client waits for the resolver.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Each lookup blocks a thread. A resolver that hangs must leave threads for other work.
const THREADS: usize = 16;

/// Limits of the number and the length of names that clients choose.
const MAX_NAMES: usize = 1024;
const MAX_LENGTH: usize = 255;

/// Yields the addresses of a name, and the time of the answer.
type Lookup = Shared<BoxFuture<'static, (Arc<[IpAddr]>, Instant)>>;

/// All clients share one lookup for each name.
pub struct HostNames {
    lookups: Mutex<HashMap<String, Lookup>>,
    threads: Gate,
}

impl Default for HostNames {
    fn default() -> Self {
        Self { lookups: Mutex::default(), threads: Gate::new(THREADS) }
    }
}

impl HostNames {
    /// Whether one of the names has this address. One without an answer in time has none.
    pub async fn include(&self, names: &[&String], ip: IpAddr) -> bool {
        let has_ip =
            self.lookups(names).any(|(addresses, _)| async move { addresses.contains(&ip) });
        timeout(TIMEOUT, has_ip).await.unwrap_or(false)
    }

    /// Looks up a name that a client has chosen; `None`: it exceeds a limit. The caller limits the
    /// time.
    pub async fn addresses(&self, name: &str) -> Option<Arc<[IpAddr]>> {
        let lookup = {
            let mut lookups = self.recent();
            let has_room = lookups.len() < MAX_NAMES && name.len() <= MAX_LENGTH;
            (has_room || lookups.contains_key(name)).then(|| self.join(&mut lookups, name))?
        };
        Some(lookup.await.0)
    }

    fn lookups(&self, names: &[&String]) -> FuturesUnordered<Lookup> {
        let mut lookups = self.recent();
        names.iter().map(|name| self.join(&mut lookups, name)).collect()
    }

    fn recent(&self) -> MutexGuard<'_, HashMap<String, Lookup>> {
        let (mut lookups, now) = (self.lookups.lock(), Instant::now());
        lookups.retain(|_, lookup| lookup.peek().is_none_or(|(_, time)| now < *time + LIFETIME));
        lookups
    }

    fn join(&self, lookups: &mut HashMap<String, Lookup>, name: &str) -> Lookup {
        let new = || start(name.to_owned(), self.threads.clone());
        lookups.entry(name.to_owned()).or_insert_with(new).clone()
    }
}

/// Starts a lookup, which ends even if no client waits for it any more.
fn start(name: String, threads: Gate) -> Lookup {
    let lookup = on_behalf(resolve(name, threads))
        .map(|addresses| (addresses, Instant::now()))
        .boxed()
        .shared();
    tokio::spawn(lookup.clone());
    lookup
}

async fn resolve(name: String, threads: Gate) -> Arc<[IpAddr]> {
    let _thread = threads.enter().await;
    match tokio::net::lookup_host((name.as_str(), 0)).await {
        Ok(addresses) => addresses.map(|address| address.ip().to_canonical()).collect(),
        Err(error) => {
            tracing::warn!(name, %error, "cannot look up a host name");
            Arc::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    #[tokio::test]
    async fn lookups_that_hang_leave_no_room_for_more_names_of_clients() {
        let hosts = HostNames::default();
        let hanging = (0..MAX_NAMES).map(|name| (name.to_string(), pending().boxed().shared()));
        hosts.lookups.lock().extend(hanging);
        assert_eq!(hosts.addresses("localhost").await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn an_address_is_cached_until_its_lifetime_ends() {
        let (hosts, name) = (HostNames::default(), "localhost".to_owned());
        let former = IpAddr::from([127, 9, 9, 9]);
        let answer = ready((Arc::from([former]), Instant::now()));
        hosts.lookups.lock().insert(name.clone(), answer.boxed().shared());
        assert!(hosts.include(&[&name], former).await);
        tokio::time::advance(LIFETIME).await;
        tokio::time::resume();
        assert!(!hosts.include(&[&name], former).await);
        assert!(hosts.include(&[&name], [127, 0, 0, 1].into()).await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_lookup_that_hangs_grants_nothing_and_delays_no_other_name() {
        let (hosts, ip, start) = (HostNames::default(), [127, 0, 0, 1].into(), Instant::now());
        let (slow, fast) = ("slow".to_owned(), "fast".to_owned());
        hosts.lookups.lock().extend([
            (slow.clone(), pending().boxed().shared()),
            (fast.clone(), ready((Arc::from([ip]), start)).boxed().shared()),
        ]);
        assert!(hosts.include(&[&slow, &fast], ip).await);
        assert_eq!(start.elapsed(), Duration::ZERO);
        assert!(!hosts.include(&[&slow], ip).await);
    }
}
