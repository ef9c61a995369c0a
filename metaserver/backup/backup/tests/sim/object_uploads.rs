//! An upload to an object store that loses objects, refuses deletions or hangs.

use std::sync::Arc;
use std::time::Duration;

use metafs_backup::status::UploadStatus;
use metafs_backup::{UploadConfig, run_upload};
use metafs_format::Format;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::objects::ObjectServer;
use crate::sim::cluster::{History, Replica, State, leader_replica};
use crate::sim::config::upload_config;
use crate::sim::network::{Backend, Faults, Network};
use crate::sim::restore::restore_rows;
use crate::sim::rng::SeededRng;

const MINUTE: Duration = Duration::from_secs(60);

struct Upload {
    server: ObjectServer,
    replica: Arc<Replica>,
    status: watch::Receiver<UploadStatus>,
    verify_requested: watch::Sender<bool>,
}

impl Upload {
    /// Returns after several base backups. The upload ends with the runtime.
    async fn start(history: Option<Duration>) -> Self {
        let rng = SeededRng::new(1);
        let server = ObjectServer::new(Network::new(&rng, Faults::default()), Box::new(|_| ()));
        let cluster = History { format: Format::NEWEST, ..History::new("a", State::new()) };
        let config = UploadConfig { history, ..upload_config(cluster.cluster.clone(), &rng) };
        let replica = leader_replica(&Arc::new(Mutex::new(cluster)));
        let (sender, status) = watch::channel(UploadStatus::default());
        let (verify_requested, cancel) =
            (config.verify_requested.clone(), CancellationToken::new());
        tokio::spawn(run_upload(replica.clone(), server.client(), config, sender, cancel));
        let upload = Self { server, replica, status, verify_requested };
        upload.stays_synced_for(20).await;
        upload
    }

    /// Writes once a second, and then restores the last write. Returns the id of the base backup.
    async fn stays_synced_for(&self, seconds: u64) -> u128 {
        let (history, rng) = (&self.replica.history, &self.server.network.rng);
        for _ in 0..seconds {
            (0..4).for_each(|_| history.lock().write(rng));
            self.replica.apply_up_to(history.lock().applied());
            sleep(Duration::from_secs(1)).await;
            assert!(self.status.borrow().synced(), "{:?}", self.status);
        }
        let restored = restore_rows(self.server.rows(), rng).await.unwrap();
        assert_eq!(restored.state, *history.lock().last().state);
        restored.base_id
    }

    async fn until(&mut self, holds: impl FnMut(&UploadStatus) -> bool) {
        timeout(MINUTE, self.status.wait_for(holds)).await.unwrap().unwrap();
    }

    fn objects(&self) -> usize {
        self.server.bucket.lock().objects.len()
    }
}

#[tokio::test(start_paused = true)]
async fn refused_deletions_stop_nothing_and_are_made_up_for() {
    let mut upload = Upload::start(None).await;
    upload.server.bucket.lock().quirks.refuses_deletions = true;
    assert_ne!(upload.stays_synced_for(20).await, upload.stays_synced_for(20).await);
    upload.verify_requested.send_replace(true);
    upload.until(|status| status.verification.last_success_ms.is_some()).await;
    let grown = upload.objects();
    upload.server.bucket.lock().quirks.refuses_deletions = false;
    upload.stays_synced_for(10).await;
    assert!(upload.objects() < grown / 3, "{grown} objects, then {}", upload.objects());
}

#[tokio::test(start_paused = true)]
async fn reads_of_a_verification_that_hang_do_not_delay_the_journal() {
    let mut upload = Upload::start(None).await;
    upload.server.bucket.lock().quirks.hangs_on_reads_of_bases = true;
    upload.verify_requested.send_replace(true);
    upload.until(|status| status.verification_outage.is_some()).await;
    upload.stays_synced_for(20).await;
}

#[tokio::test(start_paused = true)]
async fn the_owner_puts_a_lost_marker_back() {
    let upload = Upload::start(None).await;
    upload.server.bucket.lock().objects.remove("p/meta/0-metafs-backup").unwrap();
    upload.stays_synced_for(10).await;
}

#[tokio::test(start_paused = true)]
async fn damage_in_the_history_starts_one_new_base_backup() {
    let mut upload = Upload::start(Some(60 * MINUTE)).await;
    let before = upload.stays_synced_for(0).await;
    let (oldest, _) = upload.server.bucket.lock().objects.pop_first().unwrap();
    upload.verify_requested.send_replace(true);
    upload.until(|status| status.verification.damage.is_some()).await;
    let damage = upload.status.borrow().verification.damage.clone().unwrap().message;
    assert!(damage.starts_with("in the history"), "{oldest}: {damage}");
    upload.verify_requested.send_replace(true);
    upload.until(|status| status.verification.damage.is_none()).await;
    let after = upload.stays_synced_for(0).await;
    assert_ne!(before, after);
    assert_eq!(upload.stays_synced_for(1).await, after);
}
