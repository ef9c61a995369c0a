//! Finds the DataNodes whose decommission or maintenance must wait for a block.

use std::time::Instant;

use metafs_namespace::blocks::FileBlock;

use crate::group_parts::{in_pipeline, needed_by_writer};
use crate::rules::groups::Group;
use crate::rules::{self, Holder};
use crate::state::State;

/// Returns the group of a row that a client is writing.
pub(crate) fn group_with_writer(row: &FileBlock) -> Option<Group> {
    Group::of(row).filter(|_| row.is_being_written() && row.recovery.is_none())
}

/// Returns the UUIDs of the leaving DataNodes that a block needs. A UUID can occur several times.
pub(crate) fn needed<'a>(
    state: &'a State,
    row: &'a FileBlock,
    replication: u16,
    default_replication: u16,
    holders: &'a [Holder],
    now: Instant,
) -> Vec<&'a str> {
    let mut uuids = group_with_writer(row)
        .map(|group| needed_by_writer(&in_pipeline(state, row, holders, now), group))
        .unwrap_or_default();
    let enough = rules::enough_to_leave(&row.block, replication, default_replication, holders);
    let with_data = holders.iter().filter(|own| rules::needs(row, enough, holders, own));
    uuids.extend(with_data.map(|own| state.uuid(own)));
    uuids
}
