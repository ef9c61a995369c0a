//! Decides when the store is searched for garbage, and when garbage is deleted.
//! [`metafs_block_store::garbage`] does both.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use metafs_backup::{BlockObjects, ObjectPin, StoreError, StoreErrorKind};
use metafs_block_store::garbage::{Collector, Counts, Namespace};
use metafs_block_store::homes::objection;
use metafs_namespace::Action;
use metafs_namespace::block_backup::Piece;
use metafs_server_member::clock::now_ms;
use metafs_server_member::duty::{Duty, IDLE_PAUSE, Step, Term};
use metafs_server_process::tasks::spawn_child;
use parking_lot::MutexGuard;
use tokio::sync::OnceCell;
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

use super::marked_objects::MarkedObjects;
use super::{saved_checks, sweep};
use crate::state::{BlockBackupState, GarbageReport, Member};

/// The longest time between two searches.
const DAY: Duration = Duration::from_secs(24 * 3600);
/// Bounds of the pause after a failure. It is as long as the failures have lasted, because listings
/// cost money.
const MIN_PAUSE: Duration = Duration::from_secs(5);
const MAX_PAUSE: Duration = Duration::from_secs(3600);
/// A search also measures the size of the store. It is repeated if that may be off by more than `1
/// / PRECISION`.
const PRECISION: u64 = 20;

#[derive(Default)]
pub(crate) struct Garbage(Option<AbortOnDropHandle<()>>);

impl Duty<BlockBackupState> for Garbage {
    const NAME: &'static str = "the deletion of objects";

    async fn lead(&mut self, member: &Member, _: Term) -> Step {
        if !member.node.view(|view| view.uploads_blocks())?? {
            return self.follow(member).await;
        }
        self.0.get_or_insert_with(|| spawn_child(Box::pin(run(member.clone()))));
        Ok(IDLE_PAUSE)
    }

    async fn follow(&mut self, member: &Member) -> Step {
        self.0 = None;
        *published(member) = GarbageReport::default();
        Ok(IDLE_PAUSE)
    }
}

fn published(member: &Member) -> MutexGuard<'_, GarbageReport> {
    member.server.block_backup().garbage.lock()
}

/// What the backup's metadata says about its objects, if this server may delete garbage now.
fn owned(member: &Member) -> Option<BlockObjects> {
    let blocks = member.server.backup().upload()?.blocks?;
    let eras = member.node.view(|view| view.eras()).ok()?.ok()?;
    let is_current = eras.backup == blocks.backup && eras.configured?.is_same(&blocks.place);
    (is_current && member.restrictions().ok()?.allows(Action::Destroy)).then_some(blocks)
}

async fn run(member: Member) {
    let mut schedule = Schedule::default();
    let mut not_before = Instant::now();
    loop {
        sleep(IDLE_PAUSE).await;
        let Some(blocks) = owned(&member).filter(|blocks| !blocks.eras.is_empty()) else {
            continue;
        };
        let is_requested = std::mem::take(&mut published(&member).is_requested);
        if !is_requested && Instant::now() < not_before {
            continue;
        }
        schedule.must_search |= is_requested;
        let result = schedule.step(&member, &blocks).await;
        let now = Instant::now();
        let mut report = published(&member);
        let since = report.error.take().map_or(now, |(_, since)| since);
        report.counts = schedule.collector.counts();
        not_before = now;
        if let Err(error) = result {
            tracing::warn!(%error, "cannot free space in the store of the blocks");
            not_before += (now - since).clamp(MIN_PAUSE, MAX_PAUSE);
            report.error = Some((error, since));
        }
    }
}

#[derive(Default)]
struct Schedule {
    collector: Collector,
    must_search: bool,
    /// Why the objects of an era must stay.
    objection: Option<String>,
    /// The lineage of the last pass, if that has succeeded, and the time of the last search.
    last: Option<(u64, i64)>,
    /// The oldest complete time during the last pass. When it changes, its objects may be deleted.
    oldest_pin: Option<ObjectPin>,
    /// The [`uncertainty`] of the last search. It is 0 after a repeated search, so that there is no
    /// third.
    uncertainty: u64,
}

impl Schedule {
    async fn step(&mut self, member: &Member, blocks: &BlockObjects) -> Result<(), StoreError> {
        let buckets = &member.server.block_backup().buckets;
        let horizon = blocks.horizon;
        let clients = blocks.eras.iter().map(|era| buckets.client(&blocks.place, *era));
        let clients = clients.collect::<Result<Vec<_>, _>>()?;
        let Some(newest) = clients.last() else { return Ok(()) };
        if self.objection.is_some() {
            self.read_objection(member, blocks).await?;
        }
        let last = self.last.take().filter(|(lineage, _)| *lineage == horizon.lineage);
        let mut searched_ms = match last {
            Some((_, time_ms)) => time_ms,
            None => newest.searched_ms().await?.unwrap_or(0),
        };
        let interval = member.node.settings().and_then(|all| all.backup()?.verify_interval());
        let age = Duration::from_millis(now_ms().abs_diff(searched_ms));
        self.must_search |= age >= interval.unwrap_or(DAY).min(DAY);
        let size = member.server.block_backup().findings.lock().object_bytes;
        let is_recount = is_recount_due(self.uncertainty, size, waiting_bytes(member));
        self.must_search |= is_recount || is_uncounted(member);
        let is_reached =
            self.collector.counts().next_index.is_some_and(|next| next <= horizon.index);
        // Later pins are right for an earlier horizon too, as a point never begins behind it.
        let upload = member.server.backup().upload().unwrap_or_default();
        if upload.blocks.as_ref().is_none_or(|now| now.horizon.lineage != horizon.lineage) {
            return Ok(());
        }
        let oldest_pin = upload.pins.first().copied();
        let is_released = self.collector.counts().is_pinned && oldest_pin != self.oldest_pin;
        if self.must_search || is_reached || is_released || last.is_none() {
            self.read_objection(member, blocks).await?;
            self.oldest_pin = oldest_pin;
            let marked = self.must_search.then(OnceCell::new);
            let owner = Owner { member, blocks, pins: upload.pins, marked };
            let before = saved_checks::count_uploads(member);
            let result = self.collector.pass(&clients, &owner, horizon, self.must_search).await;
            let waiting = waiting_bytes(member);
            let uploaded = saved_checks::count_uploads(member).saturating_sub(before);
            let is_whole = self.must_search && result.is_ok();
            if is_whole {
                let listed = self.collector.counts().listed_bytes;
                self.uncertainty =
                    if is_recount { 0 } else { uncertainty(listed, uploaded, waiting) };
            }
            let mut findings = member.server.block_backup().findings.lock();
            findings.object_bytes =
                size_after(findings.object_bytes, self.collector.counts(), uploaded, is_whole);
            result?;
        }
        if self.must_search {
            searched_ms = now_ms();
            newest.set_searched_ms(searched_ms).await?;
        }
        self.must_search = false;
        self.last = Some((horizon.lineage, searched_ms));
        let Some(reason) = &self.objection else { return Ok(()) };
        Err(StoreErrorKind::Rejected.error(format!("{reason}. If none does, delete that object")))
    }

    /// When an objection ends, only a search finds the garbage that has stayed.
    async fn read_objection(
        &mut self,
        member: &Member,
        blocks: &BlockObjects,
    ) -> Result<(), StoreError> {
        let found = first_objection(member, blocks, &blocks.eras).await?;
        self.must_search |= self.objection.is_some() && self.objection != found;
        self.objection = found;
        Ok(())
    }
}

async fn first_objection(
    member: &Member,
    blocks: &BlockObjects,
    eras: &[u64],
) -> Result<Option<String>, StoreError> {
    let bucket = member.server.block_backup().buckets.bucket(&blocks.place)?;
    for era in eras {
        if let Some(reason) = objection(&bucket, &blocks.place.prefix, *era).await? {
            return Ok(Some(reason));
        }
    }
    Ok(None)
}

/// Whether the saved checks lack the size of the objects, as after an upgrade.
fn is_uncounted(member: &Member) -> bool {
    let findings = member.server.block_backup().findings.lock();
    findings.loaded.is_some() && findings.object_bytes.is_none()
}

fn waiting_bytes(member: &Member) -> u64 {
    member.server.datanodes().backup_report().map_or(0, |report| report.status.waiting_bytes)
}

/// By how many bytes the size after a search may be off. Blocks that are still `waiting` at its end
/// may be listed already, and count again when their uploads are reported.
fn uncertainty(listed: u64, uploaded: u64, waiting: u64) -> u64 {
    uploaded / 2 + waiting.min(listed)
}

/// Whether the size is imprecise, and so few uploads remain that another search would do better.
fn is_recount_due(uncertainty: u64, size: Option<u64>, waiting: u64) -> bool {
    size.is_some_and(|size| uncertainty > size / PRECISION && waiting <= size / PRECISION)
}

/// The size of all objects after a pass, during which `uploaded` bytes were added. `is_whole`: the
/// pass has listed all directories.
fn size_after(known: Option<u64>, pass: Counts, uploaded: u64, is_whole: bool) -> Option<u64> {
    let all = match is_whole {
        // About half of those uploads went into directories that were listed already.
        true => Some(pass.listed_bytes + uploaded / 2),
        false => known.max(Some(pass.listed_bytes).filter(|bytes| *bytes > 0)),
    };
    all.map(|bytes| bytes.saturating_sub(pass.freed_bytes))
}

/// The namespace, as long as this server leads and its cluster owns the objects.
struct Owner<'a> {
    member: &'a Member,
    blocks: &'a BlockObjects,
    pins: Vec<ObjectPin>,
    /// A search scans the marks once, when the store has listed the first objects.
    marked: Option<OnceCell<Arc<MarkedObjects>>>,
}

fn scan_marks(member: &Member) -> BoxFuture<'_, Result<Arc<MarkedObjects>, StoreError>> {
    Box::pin(async move { sweep::scan(member, MarkedObjects::add).await.map(Arc::new) })
}

impl Namespace for Owner<'_> {
    fn pins(&self) -> &[ObjectPin] {
        &self.pins
    }

    fn unneeded(
        &self,
        era: u64,
        mut objects: Vec<Piece>,
    ) -> BoxFuture<'_, Result<(Vec<Piece>, u64), StoreError>> {
        Box::pin(async move {
            // A pass can take long, and another cluster may adopt the era meanwhile.
            if first_objection(self.member, self.blocks, &[era]).await?.is_some() {
                objects.clear();
            }
            let marked = match &self.marked {
                Some(cell) => Arc::clone(cell.get_or_try_init(|| scan_marks(self.member)).await?),
                None => Arc::<MarkedObjects>::default(),
            };
            let is_same = |now: BlockObjects| {
                now.horizon.lineage == self.blocks.horizon.lineage && now.eras.contains(&era)
            };
            // To a former leader, the objects of all later blocks would look like garbage.
            if self.member.node.read().await.is_err() || !owned(self.member).is_some_and(is_same) {
                return Err(StoreErrorKind::Server.error("the search for garbage was interrupted"));
            }
            let unneeded = sweep::read(self.member, move |view, index| {
                // The scan only keeps objects. Each other one is looked up in the current rows.
                if let Some(position) = view.eras()?.all.iter().position(|own| own.name == era) {
                    objects.retain(|object| !marked.contains(position as u32, object));
                }
                Ok((view.unneeded_objects(era, objects)?, index))
            });
            unneeded.await
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_search_that_overlaps_a_large_share_of_the_uploads_is_repeated_after_them() {
        for large in [uncertainty(0, 500, 0), uncertainty(500, 0, 500)] {
            assert!(!is_recount_due(large, Some(1000), 500));
            assert!(is_recount_due(large, Some(1000), 0));
        }
        for small in [uncertainty(0, 0, 1000), uncertainty(980, 10, 10)] {
            assert!(!is_recount_due(small, Some(1000), 0));
        }
    }
}
