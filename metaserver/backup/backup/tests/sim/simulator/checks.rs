//! Checks the backups of a simulation against the histories of the clusters.

use std::time::Duration;

use metafs_backup::{Retrier, inspect, reinstate};
use metafs_types::UploadPhase;
use tokio::time::Instant;

use crate::sim::cluster::{SharedHistory, State};
use crate::sim::config::RETENTION;
use crate::sim::network::{Backend, Faults};
use crate::sim::restore::{Restored, copy_of, restore_from, restore_rows};
use crate::sim::store::Rows;

use super::{RunningRestore, Simulator};

impl<R: Backend> Simulator<R> {
    /// Compares a restored state with the history of cluster `id`.
    pub(super) fn compare(&self, id: &str, index: u64, state: &State, what: &str) {
        let history = self.histories[id].lock();
        let entry = history.entries.get(index as usize);
        let entry = entry.unwrap_or_else(|| panic!("{what}: {id} never was at {index}"));
        assert_eq!(*entry.state, *state, "{what}: not the state of {id} at {index}");
    }

    /// Checks that only clusters that may do so have replaced a complete backup, and that replaced
    /// backups are kept and can be restored.
    async fn check_replaced(&mut self, rows: &Rows, when: Instant) {
        let store = copy_of(rows.clone(), &self.rng);
        let retrier = Retrier::new(self.rng.random(), |_| ());
        let Some(contents) = inspect(&*store, &retrier).await.unwrap() else { return };
        let current = contents.backup.map(|backup| backup.summary.cluster_id);
        if let Some(before) = self.current.clone()
            && current.as_ref() != Some(&before)
        {
            let by = current.clone().expect("a complete backup has been lost");
            let may = self.may_replace.get(&by).is_some_and(|may| may.contains(&before));
            assert!(may, "{by} replaced the backup of {before}");
            self.replaced.push((before, when));
        }
        self.current = current;
        // Backups may expire early: a heartbeat that took effect without a response counts twice.
        self.replaced.retain(|(_, since)| when - *since < RETENTION / 2);
        let kept: Vec<String> =
            contents.replaced.into_iter().map(|(b, _)| b.summary.cluster_id).collect();
        for (id, _) in &self.replaced {
            assert!(kept.contains(id), "the backup of {id} was not kept: {kept:?}");
        }
        if let Some(id) = kept.first().filter(|_| self.rng.one_in(10)) {
            reinstate(&*store, &retrier, id).await.unwrap();
            let rows = store.server.lock().rows.clone();
            let restored = restore_rows(rows, &self.rng).await.unwrap();
            assert_eq!(restored.cluster, *id);
            self.compare(id, restored.index, &restored.state, "a reinstated backup");
        }
    }

    /// Restores the rows after each change of the store, and compares them with the history.
    pub(super) async fn check_changes(&mut self) {
        loop {
            let next = self.changes.lock().queue.pop_front();
            let Some((rows, backed_up, when)) = next else { return };
            for upload in &self.uploads {
                assert_eq!(upload.status.borrow().verification.damage, None);
            }
            self.check_replaced(&rows, when).await;
            let store = self.backend.store_with(&rows).await;
            let over_client = u64::from(store.is_some());
            let restored = match store {
                Some(store) => restore_from(store, &self.rng).await,
                None => restore_rows(rows.clone(), &self.rng).await,
            };
            match restored {
                Ok(restored) => {
                    self.check_moments(&rows, &restored, when).await;
                    let Restored { cluster, index, base_id, state, .. } = restored;
                    self.bases.insert(base_id);
                    self.summary.restores += 1;
                    self.summary.over_client += over_client;
                    self.complete = true;
                    self.compare(&cluster, index, &state, "a restore");
                    let reported = backed_up.get(&cluster).copied().unwrap_or(0);
                    if index < reported {
                        let history = self.histories[&cluster].lock();
                        let reported = &history.entries[reported as usize].state;
                        assert_eq!(**reported, state, "{cluster} reported more than {index}");
                    }
                }
                Err(reason) => {
                    assert!(!self.complete, "a complete backup cannot be restored: {reason}");
                    self.summary.without_backup += 1;
                }
            }
        }
    }

    /// Ends all faults and elects a leader in one cluster. Everything that it has must be backed
    /// up.
    pub(super) async fn check_end(&mut self) {
        *self.backend.network().faults.lock() = Faults { slow_ms: 5, ..Faults::default() };
        for upload in &self.uploads {
            upload.cancel.cancel();
        }
        for (_, RunningRestore { task, .. }) in &self.restores {
            task.abort();
        }
        let writable = |history: &&SharedHistory| history.lock().is_writable();
        let ids = self.histories.iter().filter(|(_, history)| writable(history));
        let ids: Vec<String> = ids.map(|(id, _)| id.clone()).collect();
        let id = ids[self.rng.below(ids.len() as u64) as usize].clone();
        let mut replace_backup_of = None;
        let index = loop {
            self.start_upload(&id, true, replace_backup_of);
            self.histories[&id].lock().write(&self.rng);
            let upload = self.uploads.last().unwrap();
            let index = self.histories[&id].lock().applied();
            upload.replica.apply_up_to(index);
            let mut status = upload.status.clone();
            let ended = status.wait_for(|s| {
                let exists = s.phase == UploadPhase::BackupExists;
                exists || (s.synced() && s.uploaded.index >= index)
            });
            let ended = tokio::time::timeout(Duration::from_secs(600), ended).await;
            let last = upload.status.borrow().clone();
            assert!(ended.is_ok(), "not synced up to {index}: {last:?}");
            assert_eq!(last.existing_backup.is_some(), last.phase == UploadPhase::BackupExists);
            // If there is another backup, the next leader may replace it.
            let Some(backup) = last.existing_backup else { break index };
            replace_backup_of = Some(backup.cluster_id);
            upload.cancel.cancel();
        };
        self.check_changes().await;
        let rows = self.backend.rows();
        self.check_last(&id, index, restore_rows(rows, &self.rng).await);
        // Restores the store itself as well, with faults.
        self.change_faults();
        self.check_last(&id, index, restore_from(self.backend.client(), &self.rng).await);
        self.summary.over_client += 1;
        for upload in &self.uploads {
            upload.task.abort();
        }
    }

    /// Checks that a restore has the last state of cluster `id`.
    fn check_last(&mut self, id: &str, last: u64, restored: Result<Restored, String>) {
        let Restored { cluster, index, state, .. } = restored.unwrap();
        assert_eq!(cluster, id);
        self.compare(id, index, &state, "the last restore");
        let history = self.histories[id].lock();
        assert_eq!(*history.entries[last as usize].state, state, "not the last state");
        self.summary.restores += 1;
    }
}
