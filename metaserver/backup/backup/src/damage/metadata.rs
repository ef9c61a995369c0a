//! Reads the metadata row, from an earlier revision if the newest is damaged.
//!
//! An owner writes the row twice before it deletes anything, so the revision before the newest
//! lists a whole backup. The runs that have started since are found in the journal.

use metafs_format::Format;
use metafs_types::moment;

use crate::frame::{DamagedRow, Position, TAG_SEAL};
use crate::meta::{Activity, Meta, Run};
use crate::objects::Name;
use crate::read::commit;
use crate::retry::Retrier;
use crate::store::{Key, Store};
use crate::timeline;

/// The metadata row, and the damage in its newest revision if an earlier one stands in for it.
///
/// # Errors
/// If it is newer than this program, or no revision can stand in.
pub async fn read(
    store: &dyn Store,
    retrier: &Retrier,
) -> Result<(Option<Meta>, Option<DamagedRow>), DamagedRow> {
    let mut is_first = true;
    let (newest, damage) = loop {
        let Some(row) = retrier.retry(|| store.get(Key::META)).await else {
            return Ok((None, None));
        };
        match Meta::decode(&row) {
            Ok(meta) => return Ok((Some(meta), None)),
            Err(damage) if damage.is_newer() => return Err(damage),
            // The network or this machine may have changed it.
            Err(_) if is_first => is_first = false,
            Err(damage) => break (row.tag, damage),
        }
    };
    for tag in (1..newest).rev() {
        let Some(row) = retrier.retry(|| store.revision(tag)).await else { break };
        if let Ok(earlier) = Meta::decode(&row) {
            let what = format!("(object {}) {}", Name::Revision(newest), damage.what);
            if may_precede_another_backup(&earlier) {
                let former = earlier.backup().map_or("no complete backup".into(), |(_, chain)| {
                    let time = moment::show(chain.time_ms);
                    format!("the backup of {} from about {time}", chain.cluster.name)
                });
                let what = format!(
                    "{what}, and may have named another backup. The revision before it has \
                     {former}. To use that revision, move the damaged object out of the store"
                );
                return Err(DamagedRow::new(Key::META, what));
            }
            let damage = DamagedRow::new(Key::META, what);
            tracing::warn!(%damage, "using an earlier revision of the backup's metadata");
            return match Box::pin(catch_up(store, retrier, earlier, newest.abs_diff(tag))).await {
                Some(meta) => Ok((Some(meta), Some(damage))),
                None => Err(damage),
            };
        }
    }
    Err(damage)
}

/// Whether the next revision may be the only one that has completed a new chain or reinstated a
/// backup. Version 0.2.0 writes those changes once, and can own any backup below format 5.
fn may_precede_another_backup(meta: &Meta) -> bool {
    let has_new_chain = meta.chains.len() > usize::from(meta.base.is_some());
    let may_reinstate = meta.owner.activity == Activity::Released && !meta.replaced.is_empty();
    meta.format < Format::V5 && (has_new_chain || may_reinstate)
}

/// Adds what the `lost` revisions after `meta` may have recorded.
///
/// `None`: they may have completed a newer backup, so that `meta` would give an old state.
async fn catch_up(store: &dyn Store, retrier: &Retrier, mut meta: Meta, lost: u64) -> Option<Meta> {
    // Each of them may have given out an epoch.
    let epochs = meta.owner.epoch..=meta.owner.epoch + lost;
    (meta.revision, meta.owner.epoch) = (meta.revision + lost, *epochs.end());
    let Some(id) = meta.base.as_ref().map(|base| base.chain) else {
        return (lost == 1).then_some(meta);
    };
    for epoch in epochs {
        let (from, to) = (Key::journal(epoch, 1), Key::journal(epoch + 1, 0));
        if meta.chain(id)?.runs.iter().any(|run| run.epoch == epoch)
            || retrier.retry(|| store.list(from, to, 1)).await.iter().all(|row| row.1 == TAG_SEAL)
        {
            continue;
        }
        let (first, _) = commit(store, retrier, Position { epoch, batch: 1 }).await.ok()?;
        let end = timeline::latest(store, retrier, &meta).await.ok()?;
        // The first batch of a new chain covers no log entry.
        let continues = first.from < first.to
            && first.from == end.last.to
            && first.chain_changes == end.last.chain_changes + first.changes;
        if continues && meta.open_run().is_none_or(|run| run.epoch != epoch) {
            let mut chain = end.chain;
            chain.runs.push(Run { epoch, committed: 1, last: None });
            (meta.chains, meta.backfill) = (vec![chain], None);
        } else if lost > 1 {
            return None;
        }
    }
    Some(meta)
}
