//! Passes the marks of damaged replicas on from one leader to the next.

use std::collections::BTreeSet;
use std::time::Instant;

use metafs_namespace::blocks::damaged::DamagedReplica;
use metafs_namespace::command::BlockOp;
use metafs_namespace::features::DAMAGED_REPLICAS;
use metafs_namespace::{Rows, RowsError, View};
use metafs_types::striping::row_id;

use super::Findings;
use crate::orders::Leadership;
use crate::state::{State, block};
use crate::{Datanodes, ReplicaState};

/// Limit of recorded replicas. Each change writes all of them.
const MAX_RECORDED: usize = 1024;

#[derive(Debug, Default)]
pub(super) struct Marks {
    has_inherited: bool,
    /// The marks that this leader has inherited or recorded, and that have not ended.
    kept: Vec<DamagedReplica>,
}

/// Whether a DataNode may still list a replica that is absent now.
fn may_report(state: &State, uuid: &str, now: Instant) -> bool {
    match state.datanodes.get(uuid) {
        Some(own) => !own.is_reported || own.is_reporting || own.is_stale(now),
        None => state.replaced.iter().all(|own| own != uuid),
    }
}

impl Marks {
    /// Marks a recorded replica again if a report lists it without its mark. A DataNode knows no
    /// marks, and a replica that it lists on another disk looks like a new copy.
    ///
    /// Call it before the checks of a step.
    pub fn restore<R: Rows + ?Sized>(
        &mut self,
        datanodes: &Datanodes,
        view: &View<'_, R>,
        now: Instant,
    ) -> Result<(), RowsError> {
        if !std::mem::replace(&mut self.has_inherited, true) {
            for own in view.damaged_replicas()? {
                self.kept.extend(view.block_by_id(own.block.id)?.map(|_| own));
            }
            self.kept.iter().for_each(|own| datanodes.reread(own.clone()));
        }
        let state = datanodes.state.read();
        let mut unmarked = Vec::new();
        self.kept.retain(|own| {
            let found = state.finished_replica(&own.datanode, &own.block, now);
            if found.as_ref().is_some_and(|it| it.replica.state == ReplicaState::Finalized) {
                unmarked.push(own.clone());
            }
            found.is_some() || may_report(&state, &own.datanode, now)
        });
        let is_current =
            |it: &Leadership| it.ended_marks.is_empty() && it.recorded_marks == self.kept;
        if unmarked.is_empty() && state.leadership.iter().all(is_current) {
            return Ok(());
        }
        drop(state);
        let mut state = datanodes.state.write();
        let ended = state.leadership.as_mut().map(|it| std::mem::take(&mut it.ended_marks));
        let lasts = |own: &DamagedReplica| {
            !ended.iter().flatten().any(|(id, uuid)| *id == own.block.id && *uuid == own.datanode)
        };
        self.kept.retain(lasts);
        state.leadership.iter_mut().for_each(|it| it.recorded_marks.clone_from(&self.kept));
        for own in unmarked.into_iter().filter(lasts) {
            state.mark(&own.datanode, &own.block, ReplicaState::Damaged, now);
            state.reread(own);
        }
        Ok(())
    }

    /// Lists the marks to record: first those of missing blocks, then those on live DataNodes.
    fn present(
        &self,
        datanodes: &Datanodes,
        Findings { corrupt, missing, .. }: &Findings,
        now: Instant,
    ) -> Vec<DamagedReplica> {
        let mut ids = BTreeSet::new();
        ids.extend(corrupt.from(0).filter(|id| missing.contains(*id)).take(MAX_RECORDED));
        ids.extend(corrupt.from(0).take(MAX_RECORDED));
        let state = datanodes.state.read();
        let marked = (ids.into_iter().flat_map(|id| state.row_holders(id, now)))
            .filter(|own| own.replica.state == ReplicaState::Damaged)
            .map(|own| DamagedReplica {
                block: block(&own.replica),
                datanode: state.uuid(&own).into(),
            });
        let mut all = Vec::from_iter(marked.chain(self.kept.iter().cloned()));
        let by_place = |a: &DamagedReplica, b: &DamagedReplica| {
            (a.block.id, &a.datanode).cmp(&(b.block.id, &b.datanode))
        };
        all.sort_by(by_place);
        all.dedup_by(|a, b| by_place(a, b).is_eq());
        all.sort_by_cached_key(|own| {
            let is_live = state.datanodes.get(&own.datanode).is_some_and(|it| it.is_live(now));
            (!missing.contains(row_id(own.block.id)), !is_live)
        });
        all.truncate(MAX_RECORDED);
        all.sort_by(by_place);
        all
    }

    /// Proposes the present marks if the row differs, and asks for a read of the doubtful ones.
    pub fn record<R: Rows + ?Sized>(
        &mut self,
        datanodes: &Datanodes,
        view: &View<'_, R>,
        findings: &Findings,
        now: Instant,
    ) -> Result<Option<BlockOp>, RowsError> {
        if !view.format().has(DAMAGED_REPLICAS) {
            return Ok(None);
        }
        let stored = view.damaged_replicas()?;
        self.kept = self.present(datanodes, findings, now);
        if self.kept == stored {
            return Ok(None);
        }
        let added = Vec::from_iter(self.kept.iter().filter(|own| !stored.contains(own)));
        let mut state = datanodes.state.write();
        for own in added {
            // Another leader may have found it intact since this server got the report.
            if !state.leadership.iter().any(|it| it.marked.contains(own.block.id)) {
                state.reread(own.clone());
            }
        }
        Ok(Some(BlockOp::SetDamaged(self.kept.clone())))
    }
}
