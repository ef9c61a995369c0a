//! Keeps a stock of wrapped keys for each key of a zone that is in use. One task refills it.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use crate::hosts::{Hosts, Transport};
use crate::{Error, Metadata, WrappedKey, protocol};

/// The most keys of one request. The next one is sent when half as many are left.
pub(crate) const BATCH: usize = 500;
/// Older keys are dropped, so that a new version of the zone's key takes effect.
pub(crate) const LIFETIME: Duration = Duration::from_secs(60);
/// Callers wait only for a refill that is younger, so they do not pile up behind a silent KMS.
pub(crate) const MAX_WAIT: Duration = Duration::from_secs(5);
/// The time after a failure in which no request is sent.
pub(crate) const PAUSE: Duration = Duration::from_secs(1);

pub struct Kms {
    hosts: Hosts,
    stocks: Mutex<HashMap<String, Stock>>,
    /// The number of keys in the next request.
    batch: AtomicUsize,
}

#[derive(Default)]
struct Stock {
    /// With the time of their arrival, the oldest first.
    keys: VecDeque<(Instant, WrappedKey)>,
    refill: Option<Refill>,
    /// How the last refill has ended.
    failure: Option<(Instant, Error)>,
}

#[derive(Clone)]
struct Refill {
    /// The channel closes at the end.
    end: watch::Receiver<()>,
    wait_until: Instant,
}

enum Next {
    Key(WrappedKey),
    Wait(Refill),
}

impl Stock {
    fn expire(&mut self, now: Instant) {
        let old = self.keys.iter().take_while(|(at, _)| *at + LIFETIME <= now).count();
        self.keys.drain(..old);
        self.failure.take_if(|(at, _)| *at + LIFETIME <= now);
    }

    fn needs_refill(&self, now: Instant) -> bool {
        self.keys.len() <= BATCH / 2
            && self.refill.is_none()
            && self.failure.as_ref().is_none_or(|(at, _)| *at + PAUSE <= now)
    }
}

impl Kms {
    /// `urls` are those of the hosts, such as `https://one:9600/kms`.
    pub fn new(transport: impl Transport, urls: Vec<String>) -> Arc<Self> {
        Arc::new(Self {
            hosts: Hosts::new(transport, urls),
            stocks: Mutex::default(),
            batch: BATCH.into(),
        })
    }

    /// Proves that the KMS knows a key, and wraps keys with it for this server.
    ///
    /// The key may have been deleted or replaced, so an answer empties its stock.
    pub async fn check(&self, name: &str) -> Result<Metadata, Error> {
        let metadata = self.metadata(name).await?;
        if let Some(stock) = self.stocks.lock().get_mut(name) {
            stock.keys.clear();
            stock.failure = None;
        }
        let metadata = metadata.ok_or_else(|| Error::UnknownKey(name.to_owned()))?;
        self.generate(name, 1).await?;
        Ok(metadata)
    }

    /// Whether the last refill for this key has failed.
    pub fn is_failing(&self, name: &str) -> bool {
        self.stocks.lock().get(name).is_some_and(|stock| stock.failure.is_some())
    }

    /// Returns a wrapped key that no other caller gets.
    pub async fn take(self: &Arc<Self>, name: &str) -> Result<WrappedKey, Error> {
        let deadline = Instant::now() + MAX_WAIT;
        loop {
            let Refill { mut end, wait_until } = match self.next(name)? {
                Next::Key(key) => return Ok(key),
                Next::Wait(refill) => refill,
            };
            let until = wait_until.min(deadline);
            if Instant::now() >= until || timeout_at(until, end.changed()).await.is_err() {
                return Err(late());
            }
        }
    }

    fn next(self: &Arc<Self>, name: &str) -> Result<Next, Error> {
        let (mut stocks, now) = (self.stocks.lock(), Instant::now());
        let stock = stocks.entry(name.to_owned()).or_default();
        stock.expire(now);
        if stock.needs_refill(now) {
            let (running, end) = watch::channel(());
            let wait = if stock.failure.is_some() { PAUSE } else { MAX_WAIT };
            stock.refill = Some(Refill { end, wait_until: now + wait });
            tokio::spawn(self.clone().refill(name.to_owned(), running));
        }
        match (stock.keys.pop_front(), &stock.refill) {
            (Some((_, key)), _) => Ok(Next::Key(key)),
            (None, Some(refill)) if now < refill.wait_until => Ok(Next::Wait(refill.clone())),
            _ => Err(stock.failure.clone().map_or_else(late, |(_, error)| error)),
        }
    }

    async fn refill(self: Arc<Self>, name: String, _running: watch::Sender<()>) {
        let (count, start) = (self.batch.load(Ordering::Relaxed), Instant::now());
        let mut result = self.generate(&name, count).await;
        self.batch.store(next_batch(count, start.elapsed(), result.is_ok()), Ordering::Relaxed);
        // For an unknown key, the KMS answers with an internal error.
        if matches!(result, Err(Error::Unavailable(_)))
            && timeout_at(Instant::now() + PAUSE, self.metadata(&name)).await == Ok(Ok(None))
        {
            result = Err(Error::UnknownKey(name.clone()));
        }
        let (mut stocks, now) = (self.stocks.lock(), Instant::now());
        stocks.retain(|_, stock| {
            stock.expire(now);
            !stock.keys.is_empty() || stock.refill.is_some() || stock.failure.is_some()
        });
        let stock = stocks.entry(name).or_default();
        (stock.refill, stock.failure) = (None, None);
        match result {
            Ok(keys) => stock.keys.extend(keys.into_iter().take(BATCH).map(|key| (now, key))),
            Err(error) => stock.failure = Some((now, error)),
        }
    }

    async fn metadata(&self, name: &str) -> Result<Option<Metadata>, Error> {
        // A URL cannot contain these names.
        if matches!(name, "" | "." | "..") {
            return Ok(None);
        }
        self.hosts.ask(&protocol::metadata_path(name), protocol::metadata).await
    }

    async fn generate(&self, name: &str, count: usize) -> Result<Vec<WrappedKey>, Error> {
        self.hosts.ask(&protocol::generate_path(name, count), protocol::wrapped_keys).await
    }
}

/// A slow KMS gets smaller requests. Otherwise each would time out, although [`Kms::check`] passes.
fn next_batch(count: usize, took: Duration, has_succeeded: bool) -> usize {
    if took > MAX_WAIT / 2 {
        count.div_ceil(8)
    } else if has_succeeded && took < MAX_WAIT / 4 {
        BATCH.min(2 * count)
    } else {
        count
    }
}

fn late() -> Error {
    Error::Unavailable("it has sent no wrapped key in time".into())
}
