//! Records which DataNodes a group of erasure-coded blocks cannot do without.

use metafs_namespace::blocks::FileBlock;

use super::{Reserves, Round};
use crate::group_parts::{Part, in_pipeline, reported};
use crate::rules::Holder;
use crate::rules::groups::{Group, Margin};
use crate::state::State;

fn margin<'a>(parts: &[Part<'a>], needed: usize, test: fn(&Part<'a>) -> bool) -> Margin<'a> {
    Margin::new(parts.iter().filter(|own| test(own)).map(|own| own.place), needed)
}

impl Reserves {
    pub(super) fn record_group(
        &mut self,
        state: &State,
        round: &Round,
        (row, group): (&FileBlock, Group),
        holders: &[Holder],
    ) {
        let (id, is_open) = (group.id.get(), row.is_being_written());
        let has_writer = is_open && row.recovery.is_none();
        let is_void = holders.is_empty() && !has_writer;
        let parts = if is_void || (row.lost_from.is_some() && group.is_ruined(holders)) {
            Vec::new()
        } else if row.has_targets() && !row.has_unknown_pipeline {
            in_pipeline(state, row, holders, round.now)
        } else {
            reported(state, group, is_open, holders)
        };
        let needed = if is_open { group.striping.data.into() } else { group.needed() };
        let serving = margin(&parts, needed, Part::serves);
        let staying = margin(&parts, needed, Part::stays);
        let is_readable = serving.is_enough();
        if staying.is_enough() {
            self.last.set_all(id, staying.essential());
        } else {
            // With those of a DataNode that returns, each of these blocks may restore the group.
            self.last.set_all(id, parts.iter().map(|own| own.place.datanode));
        }
        let sure = is_open.then(|| margin(&parts, needed, Part::surely_serves));
        let sure = sure.as_ref().unwrap_or(&serving);
        if sure.is_enough() {
            self.without_spare.set_all(id, sure.essential());
        } else {
            // A writer may still use DataNodes that this leader does not know yet.
            let is_useful = is_readable || has_writer;
            let all = parts.iter().filter(|own| is_useful && own.serves());
            self.without_spare.set_all(id, all.map(|own| own.place.datanode));
        }
        let expected = margin(&parts, needed, Part::stays_or_returns);
        let lacks = !is_open
            && is_readable
            && expected.indices().min(expected.datanodes()) < group.wanted().count();
        self.lacking.set(id, u32::try_from(staying.datanodes()).ok().filter(|_| lacks));
        let lasting = is_open.then(|| margin(&parts, needed, Part::surely_stays));
        let lasting = lasting.as_ref().unwrap_or(&staying);
        self.pairs.set(id, is_readable && !lasting.survives_two());
        self.in_one_rack.set(id, round.has_racks && is_readable && !lasting.survives_rack());
        let striping = group.striping;
        self.policies
            .set(group.id.number(), Some((striping.policy, striping.data, striping.parity)));
    }
}
