//! Makes jobs for the blocks whose turn it is, a little ahead of the workers.

use metafs_namespace::blocks::{FileBlock, Target};
use metafs_namespace::{Rows, RowsError, View};
use metafs_types::block_jobs::{Job, Task};
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use rand::seq::IteratorRandom as _;

use super::Backup;
use crate::job_board::Lane;
use crate::manager::round::Round;
use crate::manager::{STEP, copies, deletions};
use crate::rules::{Holder, Priority, objects};
use crate::state::State;
use crate::storage_types::Fallback;
use crate::{Datanodes, Location};

/// Bytes of the jobs of a lane that wait for a worker.
const READY_BYTES: u64 = 1 << 30;

fn weight(job: &Job) -> u64 {
    job.block.length.clamp(READY_BYTES / 1024, READY_BYTES / 8)
}

fn target(Location { datanode, storage, .. }: Location) -> Target {
    Target { datanode: datanode.registration.uuid, storage }
}

impl Backup {
    /// Fills the board with jobs.
    pub fn order<R: Rows + ?Sized>(
        &mut self,
        datanodes: &Datanodes,
        view: &View<'_, R>,
        round: &Round,
    ) -> Result<(), RowsError> {
        let taken = datanodes.state.write().leadership.as_mut().map(|own| {
            let ready = own.board.ready.each_ref().map(|jobs| jobs.iter().map(weight).sum::<u64>());
            (std::mem::take(&mut own.board.wanted), ready)
        });
        let (wanted, ready) = taken.unwrap_or_default();
        let post = |this: &mut Self, id, is_queued| {
            let Some(stored) = view.block_by_id(id)? else { return Ok::<_, RowsError>(None) };
            Ok(datanodes
                .state
                .write_slice(|state| this.post(state, round, &stored.block, is_queued)))
        };
        for id in wanted.from(0) {
            post(self, id, false)?;
        }
        for (lane, mut ready) in ready.into_iter().enumerate() {
            let is_held_up = lane == Lane::Evict as usize
                && (self.evictions.is_congested() || self.facts.is_unverified);
            let mut turns = 0..if is_held_up { 0 } else { STEP };
            while ready < READY_BYTES
                && turns.next().is_some()
                && let Some(id) = self.queues[lane].take(1).pop()
            {
                ready += post(self, id, true)?.unwrap_or(0);
            }
        }
        if !wanted.is_empty()
            && let Some(own) = &mut datanodes.state.write().leadership
        {
            for jobs in &mut own.board.ready {
                jobs.make_contiguous().sort_by_key(|job| !wanted.contains(job.block.id));
            }
        }
        Ok(())
    }

    /// Puts the job that a block needs on the board, and returns its weight.
    fn post(
        &mut self,
        state: &mut State,
        round: &Round,
        block: &FileBlock,
        is_queued: bool,
    ) -> Option<u64> {
        let id = block.block.id;
        let holders = state.holders(id, round.now);
        if self.busy.contains(id) {
            return None;
        }
        let Some(lane) = self.lane(round, block, &holders) else {
            // Its DataNode may have become stale, and no event tells of its return.
            if is_queued {
                self.rest(id);
            }
            return None;
        };
        let task = match lane {
            Lane::Check => Task::Check,
            Lane::Evict if block.mark.map(|mark| mark.era) == self.context.era => Task::Check,
            Lane::Evict => self.copy_into_era(state, round, block, &holders)?,
            Lane::Load => load(state, round, block, &holders, self.rng())
                .or_else(|| self.upload(state, round, block, &holders))?,
            Lane::Fresh | Lane::Backlog => self.upload(state, round, block, &holders)?,
        };
        let mut job = Job { block: block.block, mark: block.mark, task };
        if matches!(job.task, Task::Upload { .. }) && self.archived.is_due(id) {
            job.mark.iter_mut().for_each(|mark| mark.is_damaged = true);
        }
        let weight = weight(&job);
        state.leadership.as_mut()?.board.ready[lane as usize].push_back(job);
        self.busy.insert(id);
        self.jobs += 1;
        Some(weight)
    }

    /// It is another one for each job, and the same in each run of a simulation.
    fn rng(&self) -> SmallRng {
        SmallRng::seed_from_u64(self.jobs)
    }

    fn upload(
        &self,
        state: &State,
        round: &Round,
        block: &FileBlock,
        holders: &[Holder],
    ) -> Option<Task> {
        self.can_upload(block, holders).then(|| self.copy_into_era(state, round, block, holders))?
    }

    fn copy_into_era(
        &self,
        state: &State,
        round: &Round,
        block: &FileBlock,
        holders: &[Holder],
    ) -> Option<Task> {
        let era = self.context.era?;
        let source = objects::sources(&block.block, holders).choose(&mut self.rng());
        let source = source.and_then(|holder| state.locate(holder, round.now)).map(target);
        Some(Task::Upload { era, source })
    }
}

/// Takes the next step towards one replica from the object. DataNodes copy the others.
///
/// If each DataNode has a bad replica, one of these must go first. It may have good parts, so a
/// worker reads the whole object before.
fn load(
    state: &mut State,
    round: &Round,
    block: &FileBlock,
    holders: &[Holder],
    mut rng: SmallRng,
) -> Option<Task> {
    if !objects::lacks_replica(block, holders) {
        return None;
    }
    let shortage = (1, Priority::LastReplica);
    let mut request = copies::placement_request(state, round, block, holders, shortage);
    // A restored cluster may have other disks than the former one.
    request.types.fallback = Fallback::Any;
    if let Some(location) = state.choose(&request, &mut rng, round.now).pop() {
        return Some(Task::Load(target(location)));
    }
    let obstacle = objects::obstacle(block, holders, round.pool.last_generation_stamp)?;
    if !state.leadership.as_mut()?.board.found.remove(block.block.id) {
        return Some(Task::Check);
    }
    deletions::order(state, obstacle, Some((block.block, Vec::new())), round.now);
    None
}
