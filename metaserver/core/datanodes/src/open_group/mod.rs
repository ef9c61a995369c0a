//! Collects what is known about the internal blocks of an open group. `plan` judges it.

mod plan;

use std::time::{Duration, Instant};

use metafs_namespace::blocks::{Block, FileBlock, Target};

use crate::datanode::Datanode;
use crate::rules::groups::Group;
use crate::rules::{Condition, Holder};
use crate::state::State;
use crate::{Location, ReplicaState, Version};
use plan::{Part, Presence};
pub(crate) use plan::{Plan, has_more_data};

/// A heartbeat that arrives so long after an event was also sent after it.
const HEARTBEAT_DELAY: Duration = Duration::from_secs(10);

fn presence(datanode: &Datanode, now: Instant) -> Presence {
    match (datanode.is_live(now), datanode.is_stale(now)) {
        (false, _) => Presence::Dead,
        (true, true) => Presence::Expected,
        (true, false) => Presence::Answering,
    }
}

impl State {
    /// Returns an open group as its writer has finished it, if DataNodes have reported enough of
    /// that, and no attempt of a recovery can have changed their blocks.
    pub fn finished_group(&self, row: &FileBlock) -> Option<Block> {
        let block = *self.leadership.as_ref()?.finished_groups.get(&row.block.id)?;
        let is_untouched = row.recovery?.stamp.is_none() && block.is_same_version(&row.block);
        let is_reported = self.has_replica(Version { block, striping: row.striping });
        (is_untouched && is_reported && block.length > 0).then_some(block)
    }

    /// Plans the recovery of an open group, which this leader knows of since `began`. Also returns
    /// the participants.
    pub fn plan_recovery(
        &self,
        (row, group): (&FileBlock, &Group),
        holders: &[Holder],
        began: Instant,
        now: Instant,
    ) -> (Plan, Vec<Location>) {
        let (parts, sources) = self.parts((row, group), holders, began, now);
        let plan = plan::plan(group, &parts, self.awaits_reports(now));
        let locate = |at: &usize| {
            let index = parts.get(*at)?.index;
            let found = match sources.get(*at) {
                Some(holder) => self.locate(holder, now),
                None => self.locate_target(row.pipeline.as_ref()?.get(usize::from(index))?, now),
            };
            Some(Location { index: Some(index), ..found? })
        };
        let participants = match &plan {
            Plan::Recover(listed) => listed.iter().filter_map(locate).collect(),
            _ => Vec::new(),
        };
        (plan, participants)
    }

    /// Lists the parts of an open group. The reported ones come first, and each has a holder.
    fn parts<'a>(
        &self,
        (row, group): (&FileBlock, &Group),
        holders: &'a [Holder],
        began: Instant,
        now: Instant,
    ) -> (Vec<Part>, Vec<&'a Holder>) {
        let (mut parts, mut sources) = (Vec::new(), Vec::new());
        let width = group.striping.width();
        let is_current =
            |own: &&Holder| own.index() < width && group.condition(own) != Condition::Outdated;
        for holder in holders.iter().filter(is_current) {
            let Some(datanode) = self.datanodes.at(holder.datanode) else { continue };
            // Only a full report has the length of a block that is being written.
            let is_settled = holder.replica.state != ReplicaState::BeingWritten
                || (datanode.is_reported && datanode.registered > began);
            let (index, presence) = (holder.index(), presence(datanode, now));
            parts.push(Part { index, presence, replica: Some(holder.replica), is_settled });
            sources.push(holder);
        }
        let pipeline: &[Target] = row.pipeline.as_deref().unwrap_or_default();
        let target = |index: u8| pipeline.get(usize::from(index));
        for index in 0..width {
            let is_reported = |own: &Holder| match target(index) {
                _ if own.index() != index => false,
                Some(to) => to.datanode == self.uuid(own),
                None => is_current(&own),
            };
            if !holders.iter().any(is_reported) {
                parts.extend(self.unreported_part(index, target(index), began, now));
            }
        }
        (parts, sources)
    }

    /// Without a `target`, the pipeline is unknown. `None`: the index cannot exist.
    fn unreported_part(
        &self,
        index: u8,
        target: Option<&Target>,
        began: Instant,
        now: Instant,
    ) -> Option<Part> {
        let (presence, is_settled) = match target.and_then(|to| self.datanodes.get(&to.datanode)) {
            _ if target.is_some_and(Target::is_hole) => return None,
            Some(own) if own.is_live(now) && !own.is_reported => (Presence::Expected, false),
            // It reports a new block between its next two heartbeats.
            Some(own) => {
                (presence(own, now), own.is_reported && own.seen_before >= began + HEARTBEAT_DELAY)
            }
            None if target.is_some_and(|to| self.replaced.contains(&to.datanode)) => return None,
            None if self.expects_datanodes(now) || self.awaits_reports(now) => {
                (Presence::Expected, false)
            }
            None => (Presence::Unregistered, false),
        };
        Some(Part { index, presence, replica: None, is_settled })
    }

    /// Whether an open group cannot be recovered without DataNodes that count as dead.
    pub fn is_open_group_lost(&self, row: &FileBlock, now: Instant) -> bool {
        let Some(group) = Group::of(row).filter(|_| row.is_being_written()) else { return false };
        let (parts, _) = self.parts((row, &group), &self.holders_of(row, now), now, now);
        matches!(plan::plan(&group, &parts, self.awaits_reports(now)), Plan::Lost | Plan::Deserted)
    }

    /// Asks for the lengths of open blocks, unless their DataNodes have registered since `began`.
    pub fn request_lengths(&mut self, holders: &[Holder], began: Instant) {
        for holder in holders.iter().filter(|own| own.replica.state == ReplicaState::BeingWritten) {
            if let Some(own) = self.datanodes.at_mut(holder.datanode)
                && own.registered <= began
            {
                own.orders.distrust();
                own.orders.needs_report = true;
            }
        }
    }
}
