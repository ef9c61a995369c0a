//! An object store in memory, behind the simulated network and the real adapter.

use std::collections::BTreeMap;
use std::fmt;
use std::future::{pending, ready};
use std::sync::Arc;

use bytes::Bytes;
use metafs_backup::objects::{Entry, IfExists, Name, ObjectBackup, Objects, Reply, row_of};
use metafs_backup::{Key, OperationError, Row, StoreErrorKind};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::sim::network::{Backend, Network, OnChange};
use crate::sim::store::Rows;

pub const PREFIX: &str = "p";

#[derive(Default)]
pub struct Quirks {
    /// It ignores the condition of every request whose number is a multiple of this.
    pub ignores_conditions: Option<u64>,
    pub refuses_deletions: bool,
    pub hangs_on_reads_of_bases: bool,
    /// Reads of these objects fail, as those of archived ones do.
    pub unreadable: BTreeMap<String, StoreErrorKind>,
    /// It denies all writes without the condition "create if absent".
    pub is_locked: bool,
    pub denies_writes_of_bases: bool,
    /// It refuses writes while it holds this many bytes.
    pub quota: Option<usize>,
    /// It allows one write a second for each name. This has the time of the last one.
    pub throttles: Option<BTreeMap<String, Instant>>,
}

pub struct Bucket {
    pub objects: BTreeMap<String, Bytes>,
    pub quirks: Quirks,
    pub requests: u64,
    /// What the objects stand for.
    rows: Rows,
    on_change: OnChange,
}

fn parse(name: &str) -> Option<Name> {
    Name::parse(&name[PREFIX.len() + 1..])
}

impl Bucket {
    pub fn size(&self) -> usize {
        self.objects.values().map(Bytes::len).sum()
    }

    fn admit(&mut self, name: &str, if_exists: IfExists) -> Result<(), OperationError> {
        if (self.quirks.is_locked && if_exists == IfExists::Replace)
            || (self.quirks.denies_writes_of_bases && name.contains("/base/"))
        {
            return Err(StoreErrorKind::NoPermission.error("denied").into());
        }
        if self.quirks.quota.is_some_and(|quota| self.size() >= quota) {
            return Err(StoreErrorKind::Quota.error("full").into());
        }
        if let Some(written) = &mut self.quirks.throttles {
            if written.get(name).is_some_and(|at| at.elapsed().as_secs() == 0) {
                return Err(StoreErrorKind::Throttled.error("slow down").into());
            }
            written.insert(name.into(), Instant::now());
        }
        Ok(())
    }

    fn put(&mut self, name: &str, value: Bytes, if_exists: IfExists) -> Result<(), OperationError> {
        self.admit(name, if_exists)?;
        if if_exists == IfExists::Fail
            && self.objects.contains_key(name)
            && !self.quirks.ignores_conditions.is_some_and(|n| self.requests.is_multiple_of(n))
        {
            return Err(OperationError::ConditionFailed);
        }
        self.objects.insert(name.into(), value.clone());
        let newest = self.rows.get(&Key::META).map_or(0, |row| row.tag);
        match parse(name) {
            Some(Name::Row(key)) => self.rows.insert(key, row_of(key, value)),
            Some(Name::Revision(tag)) if tag >= newest => {
                self.rows.insert(Key::META, Row { tag, value })
            }
            _ => return Ok(()),
        };
        (self.on_change)(&self.rows);
        Ok(())
    }

    fn delete(&mut self, names: &[String]) {
        let (before, newest) = (self.rows.len(), self.rows.get(&Key::META).map(|row| row.tag));
        for name in names {
            self.objects.remove(name);
            match parse(name) {
                Some(Name::Row(key)) => self.rows.remove(&key),
                Some(Name::Revision(tag)) if Some(tag) == newest => self.rows.remove(&Key::META),
                _ => None,
            };
        }
        if self.rows.len() < before {
            (self.on_change)(&self.rows);
        }
    }

    fn list(&self, start: &str, after: Option<&String>, limit: usize) -> Vec<Entry> {
        let all =
            self.objects.range(start.to_owned()..).take_while(|(name, _)| name.starts_with(start));
        let page = all.filter(|(name, _)| Some(*name) > after).take(limit);
        page.map(|(name, value)| Entry {
            name: name.clone(),
            size: value.len() as u64,
            is_archived: false,
        })
        .collect()
    }
}

#[derive(Clone)]
pub struct ObjectServer {
    pub bucket: Arc<Mutex<Bucket>>,
    pub network: Network,
}

impl ObjectServer {
    pub fn new(network: Network, on_change: OnChange) -> Self {
        let (objects, quirks, rows) = Default::default();
        let bucket = Bucket { objects, quirks, requests: 0, rows, on_change };
        Self { bucket: Arc::new(Mutex::new(bucket)), network }
    }

    fn send<T: Send + 'static>(
        &self,
        name: &str,
        request: impl Fn(&mut Bucket) -> T + Send + 'static,
    ) -> Reply<'_, T> {
        let bucket = self.bucket.clone();
        bucket.lock().requests += 1;
        let effect = move || ready(request(&mut bucket.lock()));
        // Nine requests of a probe must succeed together. With faults, few uploads would start.
        if name.contains("/probe/") {
            return Box::pin(ready(Ok(effect().into_inner())));
        }
        Box::pin(async move {
            let response = self.network.deliver(effect).await;
            response.map_err(|_| StoreErrorKind::Unreachable.error("no response").into())
        })
    }
}

impl Objects for ObjectServer {
    fn put(&self, name: String, value: Bytes, if_exists: IfExists) -> Reply<'_, ()> {
        let sent =
            self.send(&name.clone(), move |bucket| bucket.put(&name, value.clone(), if_exists));
        Box::pin(async { sent.await? })
    }

    fn get(&self, name: String) -> Reply<'_, Option<Bytes>> {
        if self.bucket.lock().quirks.hangs_on_reads_of_bases && name.contains("/base/") {
            return Box::pin(pending());
        }
        if let Some(kind) = self.bucket.lock().quirks.unreadable.get(&name) {
            return Box::pin(ready(Err(kind.error("archived").into())));
        }
        self.send(&name.clone(), move |bucket| bucket.objects.get(&name).cloned())
    }

    fn list(&self, start: String, after: Option<String>, limit: usize) -> Reply<'_, Vec<Entry>> {
        self.send(&start.clone(), move |bucket| bucket.list(&start, after.as_ref(), limit))
    }

    fn delete(&self, names: Vec<String>) -> Reply<'_, ()> {
        if self.bucket.lock().quirks.refuses_deletions {
            return Box::pin(ready(Err(StoreErrorKind::NoPermission.error("denied").into())));
        }
        self.send(&names[0].clone(), move |bucket| bucket.delete(&names))
    }
}

impl Backend for ObjectServer {
    type Store = ObjectBackup;

    const HAS_SERVICE_FAULTS: bool = false;

    fn network(&self) -> &Network {
        &self.network
    }

    /// It keeps two revisions, so that late writes often find theirs deleted.
    fn client(&self) -> Arc<ObjectBackup> {
        Arc::new(
            ObjectBackup::new(Arc::new(self.clone()), PREFIX, self.network.rng.random()).keeping(2),
        )
    }

    fn rows(&self) -> Rows {
        self.bucket.lock().rows.clone()
    }

    async fn store_with(&self, _: &Rows) -> Option<Arc<ObjectBackup>> {
        None
    }
}

impl fmt::Display for ObjectServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("memory://bucket")
    }
}

impl fmt::Debug for ObjectServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
