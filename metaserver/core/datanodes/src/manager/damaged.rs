//! Passes the marks of damaged replicas on to the other members, and so to the next leader.

use std::collections::BTreeSet;
use std::time::Instant;

use metafs_namespace::blocks::damaged::DamagedReplica;
use metafs_namespace::command::BlockOp;
use metafs_namespace::features::DAMAGED_REPLICAS;
use metafs_namespace::{Rows, RowsError, View};
use metafs_types::striping::row_id;

use super::Findings;
use crate::marks::{MAX_RECORDED, lacking};
use crate::orders::Reread;
use crate::state::{State, block};
use crate::{Datanodes, ReplicaState};

/// Takes over the recorded marks, and asks for a read of each. Further calls do nothing.
///
/// Call it before the first check of a block.
pub(super) fn inherit<R: Rows + ?Sized>(
    datanodes: &Datanodes,
    view: &View<'_, R>,
    now: Instant,
) -> Result<(), RowsError> {
    if datanodes.state.read().decides_marks() {
        return Ok(());
    }
    let (recorded, mut inherited) = (view.damaged_replicas()?, Vec::new());
    for own in &recorded {
        inherited.extend(view.block_by_id(own.block.id)?.map(|_| own.clone()));
    }
    let mut state = datanodes.state.write();
    state.follow_marks(recorded, now);
    state.marks.keep(inherited.iter().cloned());
    if let Some(leadership) = &mut state.leadership {
        leadership.changed.extend(inherited.iter().map(|own| own.block.id));
        leadership.to_reread = inherited.into_iter().map(Reread::new).collect();
        leadership.decides_marks = true;
    }
    Ok(())
}

/// Whether a DataNode may still list a replica that is absent now.
fn may_report(state: &State, uuid: &str, now: Instant) -> bool {
    match state.datanodes.get(uuid) {
        Some(own) => !own.is_reported || own.is_reporting || own.is_stale(now),
        None => state.replaced.iter().all(|own| own != uuid),
    }
}

/// Lists the marks to record: first those of missing blocks, then those on live DataNodes.
fn present(
    state: &State,
    ids: &BTreeSet<u64>,
    findings: &Findings,
    now: Instant,
) -> Vec<DamagedReplica> {
    let marked = (ids.iter().flat_map(|id| state.row_holders(*id, now)))
        .filter(|own| own.replica.state == ReplicaState::Damaged)
        .map(|own| DamagedReplica {
            block: block(&own.replica),
            datanode: state.uuid(&own).into(),
        });
    let lasting = state.marks.kept().filter(|own| {
        may_report(state, &own.datanode, now)
            || state.finished_replica(&own.datanode, &own.block, now).is_some()
    });
    let mut all = Vec::from_iter(marked.chain(lasting.cloned()));
    let by_place = |a: &DamagedReplica, b: &DamagedReplica| {
        (a.block.id, &a.datanode).cmp(&(b.block.id, &b.datanode))
    };
    all.sort_by(by_place);
    all.dedup_by(|a, b| by_place(a, b).is_eq());
    all.sort_by_cached_key(|own| {
        let is_live = state.datanodes.get(&own.datanode).is_some_and(|it| it.is_live(now));
        (!findings.missing.contains(row_id(own.block.id)), !is_live)
    });
    all.truncate(MAX_RECORDED);
    all.sort_by(by_place);
    all
}

/// Proposes the present marks if the row differs, and asks for a read of the doubtful ones.
pub(super) fn record<R: Rows + ?Sized>(
    datanodes: &Datanodes,
    view: &View<'_, R>,
    findings: &Findings,
    now: Instant,
) -> Result<Option<BlockOp>, RowsError> {
    if !view.format().has(DAMAGED_REPLICAS) {
        return Ok(None);
    }
    let (Findings { corrupt, missing, .. }, mut ids) = (findings, BTreeSet::new());
    ids.extend(corrupt.from(0).filter(|id| missing.contains(*id)).take(MAX_RECORDED));
    ids.extend(corrupt.from(0).take(MAX_RECORDED));
    let recorded = view.damaged_replicas()?;
    // With one lock for all, no mark returns that a deletion or a read ends meanwhile.
    let mut state = datanodes.state.write();
    let all = present(&state, &ids, findings, now);
    state.marks.keep(all.iter().cloned());
    let has_changed = all != recorded;
    for own in lacking(&all, &recorded) {
        // Another leader may have found it intact since this server got the report.
        let leadership = state.leadership.iter_mut();
        leadership.filter(|it| !it.marked.contains(own.block.id)).for_each(|it| it.reread(own));
    }
    state.marks.recorded = recorded;
    Ok(has_changed.then_some(BlockOp::SetDamaged(all)))
}
