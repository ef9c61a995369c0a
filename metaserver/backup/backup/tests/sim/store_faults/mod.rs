//! A store whose objects are damaged, archived or locked, or that is full or set back.

mod lost_rows;
mod restores;
mod schedules;
mod uploads;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use metafs_backup::status::UploadStatus;
use metafs_backup::{UploadConfig, UploadOutcome, run_upload};
use metafs_format::Format;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use crate::objects::{Bucket, ObjectServer};
use crate::sim::cluster::{History, Replica, State, leader_replica};
use crate::sim::config::upload_config;
use crate::sim::network::{Backend, Faults, Network};
use crate::sim::restore::restore_from;
use crate::sim::rng::SeededRng;

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3600);
/// Longer than any repair takes.
const DEADLINE: Duration = Duration::from_secs(300);

/// One cluster and its bucket.
struct Site {
    rng: SeededRng,
    server: ObjectServer,
    config: UploadConfig,
    replica: Arc<Replica>,
    status: watch::Sender<UploadStatus>,
    leader: Option<AbortOnDropHandle<UploadOutcome>>,
}

fn empty_store(rng: &SeededRng) -> ObjectServer {
    ObjectServer::new(Network::new(rng, Faults::default()), Box::new(|_| ()))
}

fn is_parity(name: &str) -> bool {
    name.starts_with("p/base/") && name.ends_with('1')
}

fn flip(server: &ObjectServer, name: &str, byte: usize, bit: u64) {
    let objects = &mut server.bucket.lock().objects;
    let mut value = objects[name].to_vec();
    value[byte % objects[name].len()] ^= 1 << bit;
    objects.insert(name.into(), value.into());
}

impl Site {
    fn new(seed: u64, history: Option<Duration>) -> Self {
        crate::sim::clock::reset();
        let rng = SeededRng::new(seed);
        let mut cluster = History { format: Format::NEWEST, ..History::new("a", State::new()) };
        (0..15).for_each(|_| cluster.write(&rng));
        let config = UploadConfig { history, ..upload_config(cluster.cluster.clone(), &rng) };
        let replica = leader_replica(&Arc::new(Mutex::new(cluster)));
        let (server, status) = (empty_store(&rng), watch::Sender::default());
        Self { rng, server, config, replica, status, leader: None }
    }

    /// A site that keeps an hour of history, after several base backups.
    async fn with_history() -> Self {
        let mut site = Self::new(1, Some(HOUR));
        site.lead();
        site.write_for(18).await;
        site
    }

    /// Starts a new leader in the place of the present one.
    fn lead(&mut self) {
        self.status = watch::Sender::default();
        let (store, config, status) =
            (self.server.client(), self.config.clone(), self.status.clone());
        let upload =
            run_upload(self.replica.clone(), store, config, status, CancellationToken::new());
        self.leader = Some(AbortOnDropHandle::new(tokio::spawn(upload)));
    }

    fn write(&self) {
        let mut history = self.replica.history.lock();
        (0..4).for_each(|_| history.write(&self.rng));
        self.replica.apply_up_to(history.applied());
    }

    async fn write_for(&self, seconds: u64) {
        for _ in 0..seconds {
            sleep(SECOND / 2).await;
            self.write();
            sleep(SECOND / 2).await;
        }
    }

    async fn until(&self, holds: impl FnMut(&UploadStatus) -> bool) {
        let has_held = timeout(DEADLINE, self.status.subscribe().wait_for(holds)).await.is_ok();
        assert!(has_held, "{:?}", *self.status.borrow());
    }

    async fn until_synced(&self) {
        let index = self.replica.history.lock().applied();
        self.until(|status| status.synced() && status.uploaded.index >= index).await;
    }

    async fn until_damage(&self, text: &str) {
        self.until(|s| s.verification.damage.iter().any(|d| d.message.contains(text))).await;
    }

    fn bucket(&self) -> MutexGuard<'_, Bucket> {
        self.server.bucket.lock()
    }

    fn objects(&self) -> BTreeMap<String, Bytes> {
        self.bucket().objects.clone()
    }

    fn names(&self, start: &str) -> Vec<String> {
        self.objects().into_keys().filter(|name| name.starts_with(start)).collect()
    }

    fn state(&self) -> State {
        (*self.replica.history.lock().last().state).clone()
    }

    /// A separate store with the same objects.
    fn copy(&self) -> ObjectServer {
        let copy = empty_store(&self.rng);
        copy.bucket.lock().objects = self.objects();
        copy.bucket.lock().quirks.unreadable = self.bucket().quirks.unreadable.clone();
        copy
    }

    async fn assert_restores(&self, store: &ObjectServer) {
        let restored = timeout(DEADLINE, restore_from(store.client(), &self.rng)).await;
        assert_eq!(restored.unwrap().unwrap().state, self.state());
    }

    async fn assert_backed_up(&self) {
        self.until_synced().await;
        self.assert_restores(&self.copy()).await;
    }
}
