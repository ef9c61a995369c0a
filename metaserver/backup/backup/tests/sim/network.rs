//! The simulated network between the clusters and a store.
//!
//! It loses, repeats and delays requests and responses. Requests may take effect long after their
//! sender has ended. The injected faults are counted.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use metafs_backup::Store;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::rng::SeededRng;
use super::store::Rows;

/// Called with all rows after each change.
pub type OnChange = Box<dyn FnMut(&Rows) + Send>;

/// A store that the simulation can use.
pub trait Backend {
    /// A client of the store.
    type Store: Store;

    /// Whether the store can inject faults of its own, see [`Faults::service`].
    const HAS_SERVICE_FAULTS: bool;

    /// The network in front of the store.
    fn network(&self) -> &Network;

    /// Creates another client.
    fn client(&self) -> Arc<Self::Store>;

    /// Reads all rows, without faults.
    fn rows(&self) -> Rows;

    /// Copies rows into a separate store without faults; `None`: the caller uses one in memory.
    async fn store_with(&self, rows: &Rows) -> Option<Arc<Self::Store>>;
}

/// Frequencies of faults, out of 1000 requests.
#[derive(Clone, Copy, Debug, Default)]
pub struct Faults {
    /// The request is lost.
    pub lost: u32,
    /// The request takes effect, and the response is lost.
    pub unanswered: u32,
    /// The response is lost, and the request takes effect later.
    pub late: u32,
    /// The request takes effect, and once more later.
    pub repeated: u32,
    /// Maximum latency in ms. Sometimes it is a hundred times as long.
    pub slow_ms: u64,
    /// Maximum delay of late and repeated requests in ms.
    pub late_ms: u64,
    /// The store injects a fault of its own.
    pub service: u32,
}

/// Classes of injected faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultClass {
    /// A request or a response is lost or truncated.
    Cut,
    /// A request takes effect much later, or its response is late.
    Delay,
    /// A request takes effect after a later one, or after its sender has ended.
    Reordering,
    /// A request takes effect again.
    Repetition,
    /// The store reports that the request failed, or that the result is unknown.
    ServiceError,
}

/// Numbers of injected faults.
#[derive(Clone, Debug, Default)]
pub struct FaultCounts(BTreeMap<(FaultClass, &'static str), u64>);

impl FaultCounts {
    pub fn count(&mut self, class: FaultClass, what: &'static str) {
        *self.0.entry((class, what)).or_default() += 1;
    }

    pub fn add(&mut self, other: &Self) {
        for (what, count) in &other.0 {
            *self.0.entry(*what).or_default() += count;
        }
    }

    pub fn total(&self, class: FaultClass) -> u64 {
        self.0.iter().filter(|((of, _), _)| *of == class).map(|(_, count)| count).sum()
    }
}

/// There is no response.
#[derive(Clone, Copy, Debug)]
pub struct NoResponse {
    /// The request never arrives either.
    pub lost: bool,
}

/// The network. Clones share it.
#[derive(Clone)]
pub struct Network {
    pub rng: SeededRng,
    pub faults: Arc<Mutex<Faults>>,
    pub injected: Arc<Mutex<FaultCounts>>,
    /// The number of requests sent, and the highest number of those that have arrived.
    order: Arc<Mutex<(u64, u64)>>,
}

impl Network {
    pub fn new(rng: &SeededRng, faults: Faults) -> Self {
        Self {
            rng: rng.clone(),
            faults: Arc::new(Mutex::new(faults)),
            injected: Arc::default(),
            order: Arc::default(),
        }
    }

    pub fn count(&self, class: FaultClass, what: &'static str) {
        self.injected.lock().count(class, what);
    }

    fn delay(&self, faults: &Faults) -> Duration {
        let factor = if self.rng.one_in(50) { 100 } else { 1 };
        if factor > 1 {
            self.count(FaultClass::Delay, "slow");
        }
        Duration::from_millis(self.rng.below(faults.slow_ms * factor + 1))
    }

    fn sent(&self) -> u64 {
        let mut order = self.order.lock();
        order.0 += 1;
        order.0
    }

    fn record_arrival(&self, number: u64) {
        let mut order = self.order.lock();
        if number < order.1 {
            self.count(FaultClass::Reordering, "overtaken");
        }
        order.1 = order.1.max(number);
    }

    /// Sends a request. `effect` runs when it arrives, and returns the response.
    ///
    /// The request continues even if the sender is dropped.
    pub async fn deliver<T, F>(
        &self,
        effect: impl Fn() -> F + Send + 'static,
    ) -> Result<T, NoResponse>
    where
        T: Send + 'static,
        F: Future<Output = T> + Send,
    {
        let faults = *self.faults.lock();
        if faults.slow_ms == 0
            && faults.lost + faults.unanswered + faults.late + faults.repeated == 0
        {
            return Ok(effect().await);
        }
        let (there, back) = (self.delay(&faults), self.delay(&faults));
        let roll = self.rng.below(1000) as u32;
        let bounds = [
            (faults.lost, FaultClass::Cut, "lost"),
            (faults.unanswered, FaultClass::Cut, "unanswered"),
            (faults.late, FaultClass::Delay, "late"),
            (faults.repeated, FaultClass::Repetition, "repeated"),
        ];
        let mut sum = 0;
        let fault = bounds.iter().position(|(share, ..)| {
            sum += share;
            roll < sum
        });
        if let Some((_, class, what)) = fault.map(|fault| bounds[fault]) {
            self.count(class, what);
        }
        let later = Duration::from_millis(self.rng.below(faults.late_ms + 1));
        let (sender, receiver) = oneshot::channel();
        let (network, number) = (self.clone(), self.sent());
        tokio::spawn(async move {
            tokio::time::sleep(there).await;
            let now = match fault {
                Some(0) => None,
                Some(2) => {
                    drop(sender);
                    tokio::time::sleep(later).await;
                    network.record_arrival(number);
                    effect().await;
                    return;
                }
                _ => {
                    network.record_arrival(number);
                    if sender.is_closed() {
                        network.count(FaultClass::Reordering, "sender ended");
                    }
                    Some(effect().await)
                }
            };
            tokio::time::sleep(back).await;
            if let (Some(now), true) = (now, fault != Some(1)) {
                sender.send(now).ok();
            } else {
                drop(sender);
            }
            if fault == Some(3) {
                tokio::time::sleep(later).await;
                network.record_arrival(number);
                effect().await;
            }
        });
        receiver.await.map_err(|_| NoResponse { lost: fault == Some(0) })
    }
}
