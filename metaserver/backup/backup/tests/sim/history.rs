//! Fixed scenarios: the retention, restores to a time, and the verifications of an upload.

use std::sync::Arc;
use std::time::Duration;

use metafs_backup::status::UploadStatus;
use metafs_backup::{
    Area, Contents, Key, RestoreConfig, Retrier, UploadConfig, inspect, run_upload,
};
use metafs_format::Format;
use metafs_types::{UploadPhase, moment};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use crate::sim::clock::now_ms;
use crate::sim::cluster::{History, Replica, SharedHistory, State, leader_replica};
use crate::sim::config::{RETENTION, restore_config, upload_config};
use crate::sim::network::{Faults, Network};
use crate::sim::restore::{Restored, restore_rows, restore_to, restore_with};
use crate::sim::rng::SeededRng;
use crate::sim::store::Client;

pub const SECOND: Duration = Duration::from_secs(1);
pub const MINUTE: Duration = Duration::from_secs(60);
pub const HOUR: Duration = Duration::from_secs(3600);

/// A time, and the state that was backed up then.
pub type Moment = (i64, State);

/// One store, for several clusters.
pub struct Site {
    pub rng: SeededRng,
    pub store: Arc<Client>,
}

/// A leader that uploads until it is dropped.
pub struct Leader {
    pub rng: SeededRng,
    pub replica: Arc<Replica>,
    pub status: watch::Receiver<UploadStatus>,
    pub verify_requested: watch::Sender<bool>,
    _task: AbortOnDropHandle<metafs_backup::UploadOutcome>,
}

pub fn cluster(id: &str, format: Format) -> SharedHistory {
    Arc::new(Mutex::new(History { format, ..History::new(id, State::new()) }))
}

pub fn keep_an_hour(config: &mut UploadConfig) {
    config.history = Some(HOUR);
}

pub fn keep_one_base(config: &mut UploadConfig) {
    config.max_journal_changes = u64::MAX;
}

impl Site {
    pub fn new() -> Self {
        let rng = SeededRng::new(1);
        let network = Network::new(&rng, Faults::default());
        Self { rng, store: Arc::new(Client { server: Arc::default(), network }) }
    }

    pub fn lead(&self, history: &SharedHistory, change: impl FnOnce(&mut UploadConfig)) -> Leader {
        history.lock().leader += 1;
        let mut config = upload_config(history.lock().cluster.clone(), &self.rng);
        config.restored_to = history.lock().target();
        change(&mut config);
        let (replica, verify_requested) =
            (leader_replica(history), config.verify_requested.clone());
        let (sender, status) = watch::channel(UploadStatus::default());
        let cancel = CancellationToken::new();
        let upload = run_upload(replica.clone(), self.store.clone(), config, sender, cancel);
        let _task = AbortOnDropHandle::new(tokio::spawn(upload));
        Leader { rng: self.rng.clone(), replica, status, verify_requested, _task }
    }

    pub async fn restore(&self, into: &SharedHistory, time: &str) -> Result<Restored, String> {
        let config = restore_config(into.lock().cluster.clone(), &self.rng);
        let config = RestoreConfig { target_time: Some(time.into()), takeover: true, ..config };
        restore_with(into, self.store.clone(), config).await
    }

    pub async fn assert_restores(&self, moments: &[Moment]) {
        for (time_ms, state) in moments {
            let restored = restore_to(*time_ms, self.store.clone(), &self.rng).await.unwrap();
            assert_eq!(restored.state, *state, "at {time_ms}");
        }
    }

    pub async fn latest(&self) -> Restored {
        let rows = self.store.server.lock().rows.clone();
        restore_rows(rows, &self.rng).await.unwrap()
    }

    pub async fn contents(&self) -> Contents {
        inspect(&*self.store, &Retrier::new(self.rng.random(), |_| ())).await.unwrap().unwrap()
    }

    /// Cuts a byte off the newest row of an area.
    pub fn damage(&self, is_area: fn(Area) -> bool) -> Key {
        let rows = &mut self.store.server.lock().rows;
        let in_area = rows.iter_mut().filter(|(key, _)| is_area(key.area));
        let (key, row) = in_area.max_by_key(|(key, _)| (key.epoch, key.number)).unwrap();
        row.value.truncate(row.value.len() - 1);
        *key
    }

    pub fn has(&self, key: Key) -> bool {
        self.store.server.lock().rows.contains_key(&key)
    }
}

impl Leader {
    pub async fn until(&mut self, holds: impl FnMut(&UploadStatus) -> bool) -> UploadStatus {
        timeout(HOUR, self.status.wait_for(holds)).await.unwrap().unwrap().clone()
    }

    /// Writes once a second.
    pub async fn write_for(&mut self, seconds: u64) -> Vec<Moment> {
        let mut moments = Vec::new();
        self.until(UploadStatus::synced).await;
        for _ in 0..seconds {
            sleep(SECOND / 2).await;
            {
                let mut history = self.replica.history.lock();
                (0..4).for_each(|_| history.write(&self.rng));
                self.replica.apply_up_to(history.applied());
                moments.push((now_ms(), (*history.last().state).clone()));
            }
            sleep(SECOND / 2).await;
        }
        moments
    }

    pub async fn verify(&mut self) -> metafs_types::BackupVerification {
        self.verify_requested.send_replace(true);
        let mut requested = self.verify_requested.subscribe();
        timeout(HOUR, requested.wait_for(|requested| !requested)).await.unwrap().unwrap();
        self.until(|status| status.verification.running_percent.is_none()).await.verification
    }
}

#[tokio::test(start_paused = true)]
async fn the_window_covers_the_retention_and_other_times_are_refused_with_it() {
    let site = Site::new();
    let mut a = site.lead(&cluster("a", Format::V4), |c| c.history = Some(20 * SECOND));
    let moments = a.write_for(60).await;
    sleep(SECOND).await;
    site.assert_restores(&moments[41..]).await;
    assert!(!site.has(Key::journal(1, 20)));
    let window = a.status.borrow().window.unwrap();
    assert!((moments[25].0..=moments[41].0).contains(&window.earliest_ms), "{window:?}");
    let outside = [window.earliest_ms - 1, window.latest_ms + 1].map(moment::show);
    for text in [&outside[0], &outside[1], "2027-01-15 08:00"] {
        let new = cluster("b", Format::V4);
        let reason = site.restore(&new, text).await.err().unwrap();
        assert!(reason.contains(&moment::show_window(window)), "{reason}");
        assert_eq!(new.lock().progress, None, "the time can still be corrected");
    }
}

#[tokio::test(start_paused = true)]
async fn many_base_backups_are_thinned_out_and_all_times_stay() {
    let site = Site::new();
    let mut a = site.lead(&cluster("a", Format::V4), |config| {
        (config.history, config.max_journal_changes) = (Some(HOUR), 1);
    });
    let size = || site.store.server.lock().rows[&Key::META].value.len();
    let moments = a.write_for(350).await;
    let before = size();
    a.write_for(150).await;
    assert!(size() < before * 11 / 10, "{before} bytes, then {}", size());
    site.assert_restores(&moments).await;
}

#[tokio::test(start_paused = true)]
async fn a_backup_of_format_3_gains_the_way_back() {
    let (site, history) = (Site::new(), cluster("a", Format::V3));
    let mut moments = site.lead(&history, keep_one_base).write_for(10).await;
    site.assert_restores(&moments).await;
    history.lock().format = Format::V4;
    moments.extend(site.lead(&history, keep_an_hour).write_for(20).await);
    site.assert_restores(&moments).await;
}

#[tokio::test(start_paused = true)]
async fn going_back_twice_fences_no_living_owner_and_keeps_all_history() {
    let site = Site::new();
    let mut a = site.lead(&cluster("a", Format::V4), keep_an_hour);
    let mut moments = a.write_for(20).await;
    let first = cluster("b", Format::V4);
    site.restore(&first, &moment::show(moments[3].0)).await.unwrap();
    assert_eq!(first.lock().last().next_inode, a.replica.history.lock().last().next_inode);

    // The user opens it, without a retention.
    let mut b = site.lead(&first, |_| ());
    moments.extend(a.write_for(10).await);
    assert_eq!(b.status.borrow().phase, UploadPhase::WaitingForOwner);
    assert_eq!(a.status.borrow().epoch, 1);
    assert_eq!(site.contents().await.applied_target, None);
    drop(a);
    moments.extend(b.write_for(2 * RETENTION.as_secs()).await);
    assert_eq!(site.contents().await.applied_target, Some(moment::show(moments[3].0)));

    let second = cluster("c", Format::V4);
    site.restore(&second, &moment::show(moments[25].0)).await.unwrap();
    drop(b);
    moments.extend(site.lead(&second, keep_an_hour).write_for(10).await);
    assert_eq!(site.latest().await.cluster, "c");
    site.assert_restores(&moments).await;
}

#[tokio::test(start_paused = true)]
async fn a_target_that_stays_in_the_manifest_restores_the_latest_state_once_it_was_opened() {
    let site = Site::new();
    let namesake = |id| {
        let history = cluster(id, Format::V4);
        history.lock().cluster.name = "demo".into();
        history
    };
    let moments = site.lead(&namesake("a"), keep_an_hour).write_for(6).await;
    let (target, at_target) = (moment::show(moments[2].0), &moments[2].1);
    site.restore(&namesake("never-opened"), &target).await.unwrap();
    let (mut expected, mut owner) = (at_target.clone(), None);
    for id in ["b", "c", "d"] {
        let (new, before) = (namesake(id), site.contents().await.owner);
        assert_eq!(site.restore(&new, &target).await.unwrap().state, expected, "{id}");
        assert_eq!(site.contents().await.owner, before);
        expected = owner.insert(site.lead(&new, keep_an_hour)).write_for(3).await.remove(2).1;
    }
    // Another name, or another way to write the time, is a new request.
    let same_time = target.replace('Z', "+00:00");
    for (new, text) in [(cluster("copy", Format::V4), &target), (namesake("e"), &same_time)] {
        assert_eq!(site.restore(&new, text).await.unwrap().state, *at_target);
    }
}

#[tokio::test(start_paused = true)]
async fn a_target_that_leaves_the_window_during_the_restore_asks_for_a_new_cluster() {
    let (site, new) = (Site::new(), cluster("b", Format::V4));
    let mut a = site.lead(&cluster("a", Format::V4), |c| c.history = Some(5 * SECOND));
    a.write_for(4).await;
    site.restore(&new, "2s ago").await.unwrap();
    new.lock().progress.as_mut().unwrap().ended = None;
    a.write_for(20).await;
    let reason = site.restore(&new, "2s ago").await.err().unwrap();
    assert!(reason.contains("create a new cluster"), "{reason}");
}

#[tokio::test(start_paused = true)]
async fn an_outage_of_the_store_is_no_sign_of_a_dead_owner() {
    let site = Site::new();
    let patient = |config: &mut UploadConfig| {
        (config.owner_timeout, config.replace_backup_of) = (20 * SECOND, Some("a".into()));
    };
    let mut a = site.lead(&cluster("a", Format::V4), |config| config.heartbeat = 5 * SECOND);
    a.write_for(1).await;
    let b = site.lead(&cluster("b", Format::V4), patient);
    for lost in [0, 1000].repeat(10) {
        site.store.network.faults.lock().lost = lost;
        sleep(33 * SECOND).await;
    }
    assert_eq!(b.status.borrow().phase, UploadPhase::WaitingForOwner);
}

#[tokio::test(start_paused = true)]
async fn the_next_leader_keeps_a_relative_target_and_follows_a_changed_one() {
    let site = Site::new();
    let mut a = site.lead(&cluster("a", Format::V4), keep_one_base);
    let moments = a.write_for(10).await;
    let new = cluster("b", Format::V4);
    for (text, expected) in [("5s ago", 4), ("5s ago", 4), (&moment::show(moments[1].0)[..], 1)] {
        assert_eq!(site.restore(&new, text).await.unwrap().state, moments[expected].1);
        // As if its leader had crashed before the last step.
        new.lock().progress.as_mut().unwrap().ended = None;
        a.write_for(3).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_schedule_and_the_last_success_survive_a_failover() {
    let (site, history) = (Site::new(), cluster("a", Format::V4));
    let lead = || site.lead(&history, |config| config.verify_interval = Some(MINUTE));
    let success = |status: &UploadStatus| status.verification.last_success_ms;
    let first = success(&lead().until(|status| success(status).is_some()).await);
    sleep(20 * SECOND).await;
    let mut next = lead();
    assert_eq!(success(&next.until(UploadStatus::synced).await), first);
    let second = success(&next.until(|status| success(status) > first).await);
    assert_eq!((second.unwrap() - first.unwrap()) / 1000, 60);
}

#[tokio::test(start_paused = true)]
async fn damage_starts_a_new_backup_and_the_damaged_one_is_kept_for_the_retention() {
    let is_base: fn(Area) -> bool = |area| matches!(area, Area::Base(_));
    for (format, mark) in [(Format::V3, 1), (Format::V4, 4)] {
        for (is_area, epoch) in [(is_base, 1), (|area| area == Area::Journal, 2)] {
            let (site, history) = (Site::new(), cluster("a", format));
            (0..15).for_each(|_| history.lock().write(&site.rng));
            let mut a = site.lead(&history, keep_one_base);
            a.write_for(3).await;
            let key = site.damage(is_area);
            let message = a.verify().await.damage.unwrap().message;
            assert!(message.contains(&key.to_string()), "{message}");

            let moments = a.write_for(RETENTION.as_secs() - 3).await;
            assert_eq!(site.latest().await.state, moments.last().unwrap().1);
            assert_eq!((a.status.borrow().epoch, site.has(key)), (epoch, true));
            assert_eq!(site.contents().await.replaced.len(), 1);
            assert_eq!(site.store.server.lock().rows[&Key::META].value[0], mark);
            assert!(a.status.borrow().verification.damage.is_some());
            assert_eq!(a.verify().await.damage, None);
            sleep(10 * SECOND).await;
            assert!(!site.has(key));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_times_of_a_damaged_base_are_restored_from_the_one_before_it() {
    let site = Site::new();
    let mut a = site.lead(&cluster("a", Format::V4), keep_an_hour);
    let mut moments = a.write_for(18).await;
    // First the complete base backup, then one that has become history.
    for seconds in [0, 15] {
        site.damage(|area| matches!(area, Area::Base(_)));
        moments.extend(a.write_for(seconds).await);
        assert!(a.verify().await.damage.is_some());
        moments.extend(a.write_for(15).await);
        assert_eq!(a.verify().await.damage, None);
        site.assert_restores(&moments).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_damaged_batch_fails_only_the_restores_that_need_it() {
    let site = Site::new();
    let mut a = site.lead(&cluster("a", Format::V4), keep_one_base);
    let before = a.write_for(6).await;
    let key = site.damage(|area| area == Area::Journal);
    let new = cluster("b", Format::V4);
    site.restore(&new, &moment::show(before[0].0)).await.unwrap();
    let later = restore_to(before[4].0 - 1, site.store.clone(), &site.rng).await.unwrap().index;
    let used = a.replica.history.lock().entries[later as usize].next_inode;
    assert!(new.lock().last().next_inode >= used, "the ids of the later history stay used");
    let after = a.write_for(5).await;
    site.assert_restores(&before[..4]).await;
    let reason = restore_to(after[2].0, site.store.clone(), &site.rng).await.err().unwrap();
    assert!(reason.contains(&key.to_string()), "{reason}");
}

#[tokio::test(start_paused = true)]
async fn a_failed_request_is_not_damage() {
    let site = Site::new();
    let mut a = site.lead(&cluster("a", Format::V4), |_| ());
    a.write_for(3).await;
    site.store.network.faults.lock().lost = 1000;
    a.verify_requested.send_replace(true);
    a.until(|status| status.verification_outage.is_some()).await;
    sleep(MINUTE).await;
    site.store.network.faults.lock().lost = 0;
    let ended = a.until(|status| status.verification.running_percent.is_none()).await.verification;
    assert_eq!((ended.last_success_ms.is_some(), ended.damage), (true, None));
}

#[tokio::test(start_paused = true)]
async fn a_paced_upload_writes_a_batch_a_second_and_a_base_after_many() {
    let (site, history) = (Site::new(), cluster("a", Format::V4));
    let mut a = site.lead(&history, |config| {
        let paced = UploadConfig::new(config.cluster.clone()).paced(Some(SECOND));
        *config = UploadConfig { max_journal_batches: 25, ..paced };
    });
    a.until(UploadStatus::synced).await;
    let first_base = site.latest().await.base_id;
    for _ in 0..600 {
        history.lock().write(&site.rng);
        a.replica.apply_up_to(history.lock().applied());
        sleep(SECOND / 10).await;
        assert!(a.status.borrow().lag_ms < 2_000);
    }
    let counters = a.status.borrow().counters;
    assert!(counters.batches <= 62 && counters.rows <= 80, "{counters:?}");
    assert_ne!(site.latest().await.base_id, first_base);
}
