//! Deletes the locations that the backup has left. A repetition continues after any interruption.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use metafs_backup::new_address::{self, is_unused};
use metafs_backup::{Contents, StoreError, StoreErrorKind, kept_history};
use metafs_backup_stores::{delete_borrowed_note, delete_era, era_path};
use metafs_block_store::homes::{compare, compare_backups, objection};
use metafs_namespace::backup::moves::MoveStep;
use metafs_namespace::block_backup::StoreComparison;
use metafs_namespace::settings::BackupSettings;
use metafs_namespace::{Action, Restriction};
use metafs_store_access::{Access, namespace_place};
use tokio::time::{Instant, sleep};

use super::{INTERVAL, Move, published, rules};
use crate::status::backup_status;

/// A history that expires so soon is awaited.
const SHORT_HISTORY: Duration = Duration::from_secs(120);
/// The time between two looks at the owner of a backup whose objects are being deleted.
const GUARD_INTERVAL: Duration = Duration::from_secs(2);

/// A former location whose backup belongs to this cluster.
struct Former {
    left: BackupSettings,
    contents: Contents,
    /// The store of its namespace is that of the present backup.
    is_present: bool,
}

enum Finding {
    Own(Box<Former>),
    /// Nothing can be deleted there, for this reason.
    Nothing(String),
}

impl Move<'_> {
    /// Returns what was deleted, and what stays.
    pub(super) async fn delete_former(&self, copied_index: u64) -> anyhow::Result<Vec<String>> {
        self.await_horizon(copied_index).await?;
        while self.member.restrictions()?.contains(Restriction::AwaitingReports) {
            self.show("the first reports of the DataNodes".into(), None);
            sleep(INTERVAL).await;
        }
        self.check_allowed().await?;
        // It changes nothing, but advances the time of an idle cluster.
        self.propose(MoveStep::Copied(copied_index)).await?;
        let (mut own, mut lines, mut has_failed) = (Vec::new(), Vec::new(), false);
        for left in &self.record.left {
            match self.examine(left).await {
                Ok(Finding::Own(former)) => own.push(*former),
                Ok(Finding::Nothing(reason)) => {
                    self.propose(MoveStep::Forget(left.home().identity())).await?;
                    lines
                        .push(format!("Nothing is to be deleted at {}: {reason}.", left.address()));
                }
                Err(error) => {
                    has_failed = true;
                    lines.push(format!("Nothing was deleted at {}: {error}.", left.address()));
                }
            }
        }
        if !own.is_empty() {
            self.show("the start of the verification of the new store".into(), None);
            self.verify().await?;
            self.await_successor(&own).await?;
        }
        // All objects go first. Only a backup shows whose they are, and locations can share one.
        for former in &own {
            self.show(format!("the last checks of {}", former.left.address()), None);
            self.check_owner(former).await?;
            let deleted = tokio::select! {
                deleted = self.delete_objects(former) => deleted,
                error = self.guard(former) => Err(error),
            };
            lines.extend(deleted?);
        }
        for former in &own {
            lines.push(self.delete_namespace(former).await?);
            self.propose(MoveStep::Forget(former.left.home().identity())).await?;
        }
        if !own.is_empty() {
            published(self.member).namespace_bytes = None;
        }
        tracing::info!(?lines, "the deletion of former backups has ended");
        ensure!(!has_failed, "{}", lines.join(" "));
        Ok(lines)
    }

    async fn check_allowed(&self) -> anyhow::Result<()> {
        self.member.node.read().await?;
        ensure!(self.is_current(), "the leader or the settings have changed; try again");
        let is_allowed = self.member.restrictions()?.allows(Action::Destroy);
        ensure!(is_allowed, "safe mode or another restriction forbids deletions");
        Ok(())
    }

    /// The states of the present backup from before the end of the copy need the former objects.
    async fn await_horizon(&self, copied_index: u64) -> anyhow::Result<()> {
        if self.member.node.view(|view| view.eras())??.all.is_empty() {
            return Ok(());
        }
        let stated = self.backup.blocks.as_ref().filter(|own| own.enabled);
        let stated = stated
            .context("the block backup is off, so only the former location has the blocks")?;
        let started = Instant::now();
        loop {
            let upload = self.member.server.backup().upload().unwrap_or_default();
            if upload.blocks.as_ref().is_some_and(|own| own.horizon.index >= copied_index) {
                return Ok(());
            }
            let of_history =
                self.backup.retention().unwrap_or(Duration::from_millis(upload.history_ms));
            let is_long = upload.blocks.is_some_and(|own| {
                let kept = stated.retention().or(own.retention_ms().map(Duration::from_millis));
                kept.is_none_or(|kept| kept.max(of_history) > SHORT_HISTORY)
            });
            let causes =
                String::from_iter(upload.objects_kept_by.iter().map(|own| format!("; {own}")));
            ensure!(
                (!is_long || causes.is_empty()) && started.elapsed() < 2 * SHORT_HISTORY,
                "nothing was deleted, because the history still needs the former objects{causes}. \
                 Repeat the command when it has expired, or lower these retentions"
            );
            self.show(format!("the history from before the move to expire{causes}"), None);
            sleep(INTERVAL).await;
        }
    }

    /// The former backups stay while only they can restore all files, or bring deleted ones back.
    async fn await_successor(&self, all: &[Former]) -> anyhow::Result<()> {
        let had_time = all.iter().any(|former| former.contents.complete.is_some());
        let started = Instant::now();
        loop {
            let blocks = backup_status(&self.member.server, &self.member.node)
                .and_then(|status| status.blocks)
                .context("the leader has changed; try again")?;
            ensure!(
                blocks.lost_deleted_blocks == 0,
                "nothing was deleted, because the present store lacks {} blocks of deleted files. \
                 Repeat the command when these files have expired",
                blocks.lost_deleted_blocks
            );
            if !had_time || blocks.complete.is_none_or(|own| own.restorable().is_some()) {
                return Ok(());
            }
            ensure!(
                started.elapsed() < SHORT_HISTORY,
                "nothing was deleted, because only the former backup has a complete time. `metactl \
                 status --detail` shows what the next one waits for"
            );
            self.show("a complete time in the present backup".into(), None);
            sleep(INTERVAL).await;
        }
    }

    async fn examine(&self, left: &BackupSettings) -> anyhow::Result<Finding> {
        self.show(format!("the check of who owns {}", left.address()), None);
        let access = self.access();
        let store = access.store(left)?;
        let contents = match access.contents(left).await {
            Ok(Some(contents)) => contents,
            Ok(None) => {
                let deleted = self.counter(&access, left.address());
                access.run(access.retrier.retry(|| store.finish_deletion(&deleted))).await?;
                return Ok(Finding::Nothing("it has no backup any more".into()));
            }
            Err(error) if is_gone(&error) => return Ok(Finding::Nothing(error.to_string())),
            Err(error) => return Err(error),
        };
        if let Some(id) = rules::other_owner(&contents, &self.cluster()) {
            return Ok(Finding::Nothing(format!("it belongs to another cluster ({id})")));
        }
        self.show(format!("the comparison of {} with the present store", left.address()), None);
        let is_present = self.is_present(&access, left).await?;
        if !is_present {
            self.show(format!("the check of the history in {}", left.address()), None);
            let replaced = Duration::from_secs(3600) * self.backup.replaced_backup_retention_hours;
            let kept =
                kept_history(store.rows(), &access.retrier, self.backup.retention(), replaced);
            self.check_expired(access.run(kept).await??)?;
        }
        Ok(Finding::Own(Box::new(Former { left: left.clone(), contents, is_present })))
    }

    /// The history of a former backup ages by running time, from the move on.
    fn check_expired(&self, kept: Duration) -> anyhow::Result<()> {
        let (jumps, now_ms) = self.member.node.view(|view| (view.time_jumps(), view.time_ms()))?;
        let end_ms = jumps?.after(self.record.started_ms, i64::try_from(kept.as_millis())?);
        ensure!(
            kept.is_zero() || now_ms >= end_ms,
            "it has the history from before the move, which is kept for {:.2} more hours. Repeat \
             the command then, or lower retentionHours and replacedBackupRetentionHours",
            end_ms.saturating_sub(now_ms) as f64 / 3_600_000.0
        );
        Ok(())
    }

    /// Whether a former address leads to the present backup. It fails if that stays in doubt.
    pub(super) async fn is_present(
        &self,
        access: &Access,
        left: &BackupSettings,
    ) -> anyhow::Result<bool> {
        let nonce = |found: Option<Contents>| found.map(|own| own.heartbeat.1);
        // Each start of the upload takes the backup over with a new random number.
        let (before, there) = loop {
            let before = nonce(access.contents(&self.backup).await?);
            ensure!(before.is_some(), "the present location has no backup");
            let there = nonce(access.contents(left).await?);
            if nonce(access.contents(&self.backup).await?) == before {
                break (before, there);
            }
        };
        if there == before || left.address() == self.backup.address() {
            return Ok(true);
        }
        let Some((here, there)) = namespace_place(&self.backup).zip(namespace_place(left)) else {
            return Ok(false);
        };
        let buckets = self.member.server.blocks().buckets();
        let comparison = compare_backups(buckets, &here, &there).await?;
        ensure!(comparison != StoreComparison::Unknown, "it may be the present store; try again");
        Ok(comparison == StoreComparison::Same)
    }

    /// Fails if the backup has got another owner or writer since it was examined.
    async fn check_owner(&self, former: &Former) -> anyhow::Result<()> {
        self.check_allowed().await?;
        let is_unchanged = self.access().contents(&former.left).await?.is_none_or(|now| {
            rules::other_owner(&now, &self.cluster()).is_none()
                && (former.is_present || is_unused(&former.contents, &now))
        });
        ensure!(
            is_unchanged,
            "a cluster writes to {}, so the deletion has stopped",
            former.left.address()
        );
        Ok(())
    }

    async fn guard(&self, former: &Former) -> anyhow::Error {
        loop {
            sleep(GUARD_INTERVAL).await;
            if let Err(error) = self.check_owner(former).await {
                return error;
            }
        }
    }

    fn counter(&self, access: &Access, what: String) -> impl Fn(u64) + Send + Sync {
        let total = AtomicU64::new(0);
        move |count| {
            access.retrier.record_success();
            let total = total.fetch_add(count, Ordering::Relaxed) + count;
            self.show(format!("the deletion of {what} ({total} objects so far)"), None);
        }
    }

    async fn delete_objects(&self, former: &Former) -> anyhow::Result<Option<String>> {
        let (home, eras) = (former.left.home(), self.member.node.view(|view| view.eras())??);
        let names = rules::eras_at(&home, &eras, former.contents.blocks.as_ref());
        if names.is_empty() {
            return Ok(None);
        }
        let (access, server, place) = (self.access(), &self.member.server, &home.place);
        let present = server.backup().upload().and_then(|upload| upload.blocks);
        let present = present.context("the block backup does not run; try again")?;
        let (bucket, requests) = (access.bucket(place)?, access.requests(place)?);
        let deleted = self.counter(&access, place.to_string());
        let mut line = format!("Deleted the blocks in {place}.");
        for name in names {
            if let Some(reason) = objection(&bucket, &place.prefix, name).await? {
                line = format!("Not all blocks are deleted: {reason}.");
                continue;
            }
            let path = era_path(&place.prefix, name);
            // After an adoption, these may be the very objects of the present backup.
            let is_adopted = present.eras.contains(&name) || eras.own().any(|era| era.name == name);
            let buckets = server.blocks().buckets();
            let comparison = match is_adopted {
                true => compare(buckets, name, &present.place, place).await?,
                false => StoreComparison::Different,
            };
            match comparison {
                StoreComparison::Different => {
                    access.run(delete_era(&*bucket, path, &access.retrier, &deleted)).await?
                }
                StoreComparison::Same => {
                    line = format!("The blocks in {place} stay, because that is the present store.")
                }
                StoreComparison::Unknown => {
                    let rest = requests.send(|| bucket.directories(path.clone())).await?;
                    ensure!(rest.is_empty(), "{place} may be the present store; try again");
                }
            }
        }
        delete_borrowed_note(&*bucket, &requests, &place.prefix).await;
        self.propose(MoveStep::Emptied(home.identity())).await?;
        Ok(Some(line))
    }

    async fn delete_namespace(&self, former: &Former) -> anyhow::Result<String> {
        let (access, address) = (self.access(), former.left.address());
        if former.is_present {
            return Ok(format!(
                "The namespace in {address} stays, because that is the present store."
            ));
        }
        self.check_owner(former).await?;
        let (store, deleted) =
            (access.store(&former.left)?, self.counter(&access, address.clone()));
        let line = format!("Deleted the backup of the namespace in {address}.");
        if access.contents(&former.left).await?.is_none() {
            return Ok(line);
        }
        let Some(url) = self.new_address() else {
            access.run(access.retrier.retry(|| store.destroy(&deleted))).await?;
            return Ok(line);
        };
        let (retrier, examined) = (&access.retrier, &former.contents);
        let location = new_address::Former { store: store.rows(), retrier, examined };
        access.run(location.empty(&url, &deleted)).await??;
        Ok(format!("{line} Only the new address stays there."))
    }
}

fn is_gone(error: &anyhow::Error) -> bool {
    error.downcast_ref::<StoreError>().is_some_and(|own| own.kind == StoreErrorKind::NoBucket)
}
