//! Passes the marks of damaged replicas on from one leader to the next.

use std::collections::BTreeSet;
use std::time::Instant;

use metafs_namespace::blocks::damaged::DamagedReplica;
use metafs_namespace::command::BlockOp;
use metafs_namespace::features::DAMAGED_REPLICAS;
use metafs_namespace::{Rows, RowsError, View};
use metafs_types::striping::row_id;

use super::Findings;
use crate::datanode::Datanode;
use crate::state::block;
use crate::{Datanodes, ReplicaState};

/// Limit of recorded replicas. Each change writes all of them.
const MAX_RECORDED: usize = 1024;

#[derive(Debug, Default)]
pub(super) struct Marks {
    has_inherited: bool,
    /// The marks of former leaders whose DataNodes have not reported yet.
    awaited: Vec<DamagedReplica>,
}

impl Marks {
    /// Marks the recorded replicas that are reported by now. Call it before the checks of a step.
    pub fn inherit<R: Rows + ?Sized>(
        &mut self,
        datanodes: &Datanodes,
        view: &View<'_, R>,
        now: Instant,
    ) -> Result<(), RowsError> {
        if !std::mem::replace(&mut self.has_inherited, true) {
            for own in view.damaged_replicas()? {
                self.awaited.extend(view.block_by_id(own.block.id)?.map(|_| own));
            }
        }
        if self.awaited.is_empty() {
            return Ok(());
        }
        let mut state = datanodes.state.write();
        let may_report = |own: &Datanode| !own.is_reported || own.is_stale(now);
        for own in std::mem::take(&mut self.awaited) {
            if state.mark(&own.datanode, &own.block, ReplicaState::Damaged, now).is_some() {
                state.reread(own);
            } else if state.datanodes.get(&own.datanode).is_none_or(may_report) {
                self.awaited.push(own);
            }
        }
        Ok(())
    }

    /// Lists the marks to record: first those of missing blocks, then those on live DataNodes.
    fn present(
        &self,
        datanodes: &Datanodes,
        stored: &[DamagedReplica],
        Findings { corrupt, missing, .. }: &Findings,
        now: Instant,
    ) -> Vec<DamagedReplica> {
        let mut ids = BTreeSet::from_iter(stored.iter().map(|own| row_id(own.block.id)));
        ids.extend(corrupt.from(0).filter(|id| missing.contains(*id)).take(MAX_RECORDED));
        ids.extend(corrupt.from(0).take(MAX_RECORDED));
        let state = datanodes.state.read();
        let marked = (ids.into_iter().flat_map(|id| state.row_holders(id, now)))
            .filter(|own| own.replica.state == ReplicaState::Damaged)
            .map(|own| DamagedReplica {
                block: block(&own.replica),
                datanode: state.uuid(&own).into(),
            });
        let mut all = Vec::from_iter(marked.chain(self.awaited.iter().cloned()));
        all.sort_by_cached_key(|own| {
            let is_live = state.datanodes.get(&own.datanode).is_some_and(|it| it.is_live(now));
            (!missing.contains(row_id(own.block.id)), !is_live)
        });
        all.truncate(MAX_RECORDED);
        all.sort_by(|a, b| (a.block.id, &a.datanode).cmp(&(b.block.id, &b.datanode)));
        all
    }

    /// Proposes the present marks if the row differs, and asks for a read of the doubtful ones.
    pub fn record<R: Rows + ?Sized>(
        &self,
        datanodes: &Datanodes,
        view: &View<'_, R>,
        findings: &Findings,
        now: Instant,
    ) -> Result<Option<BlockOp>, RowsError> {
        if !view.format().has(DAMAGED_REPLICAS) {
            return Ok(None);
        }
        let stored = view.damaged_replicas()?;
        let all = self.present(datanodes, &stored, findings, now);
        if all == stored {
            return Ok(None);
        }
        let added = Vec::from_iter(all.iter().filter(|own| !stored.contains(own)));
        let removed = Vec::from_iter(stored.iter().filter(|own| !all.contains(own)));
        let mut state = datanodes.state.write();
        for own in added {
            // Another leader may have found it intact since this server got the report.
            if !state.leadership.iter().any(|it| it.marked.contains(own.block.id)) {
                state.reread(own.clone());
            }
        }
        for own in removed {
            // If its former disk reports first, a replica that has moved looks like a new copy.
            let found = state.finished_replica(&own.datanode, &own.block, now);
            if found.is_some_and(|it| it.replica.state == ReplicaState::Finalized) {
                state.reread(own.clone());
            }
        }
        Ok(Some(BlockOp::SetDamaged(all)))
    }
}
