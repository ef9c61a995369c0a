//! Passes the marks of damaged replicas on from one leader to the next.

use std::collections::BTreeSet;
use std::time::Instant;

use metafs_namespace::blocks::damaged::DamagedReplica;
use metafs_namespace::command::BlockOp;
use metafs_namespace::features::DAMAGED_REPLICAS;
use metafs_namespace::{Rows, RowsError, View};
use metafs_types::striping::row_id;

use super::Findings;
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
        if !self.has_inherited {
            (self.awaited, self.has_inherited) = (view.damaged_replicas()?, true);
        }
        if self.awaited.is_empty() {
            return Ok(());
        }
        let mut state = datanodes.state.write();
        let may_register = state.may_lack_datanodes(now);
        for own in std::mem::take(&mut self.awaited) {
            if state.mark(&own.datanode, &own.block, ReplicaState::Damaged, now).is_some() {
                if let Some(leadership) = &mut state.leadership {
                    leadership.to_reread.push(own);
                }
            } else if state.datanodes.get(&own.datanode).map_or(may_register, |it| !it.is_known) {
                self.awaited.push(own);
            }
        }
        Ok(())
    }

    /// Proposes the present marks if the row differs. Those of missing blocks have priority.
    pub fn record<R: Rows + ?Sized>(
        &self,
        datanodes: &Datanodes,
        view: &View<'_, R>,
        Findings { corrupt, missing, .. }: &Findings,
        now: Instant,
    ) -> Result<Option<BlockOp>, RowsError> {
        if !view.format().has(DAMAGED_REPLICAS) {
            return Ok(None);
        }
        let (stored, mut seen) = (view.damaged_replicas()?, BTreeSet::new());
        let ids = (corrupt.from(0).filter(|id| missing.contains(*id)).take(MAX_RECORDED))
            .chain(stored.iter().map(|own| row_id(own.block.id)))
            .chain(corrupt.from(0).take(MAX_RECORDED));
        let ids = Vec::from_iter(ids.filter(|id| seen.insert(*id)));
        let state = datanodes.state.read();
        let marked = (ids.into_iter().flat_map(|id| state.row_holders(id, now)))
            .filter(|own| own.replica.state == ReplicaState::Damaged)
            .map(|own| DamagedReplica {
                block: block(&own.replica),
                datanode: state.uuid(&own).into(),
            });
        let mut all = Vec::from_iter(marked.chain(self.awaited.iter().cloned()).take(MAX_RECORDED));
        all.sort_by(|a, b| (a.block.id, &a.datanode).cmp(&(b.block.id, &b.datanode)));
        Ok((all != stored).then_some(BlockOp::SetDamaged(all)))
    }
}
