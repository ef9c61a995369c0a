//! Orders the deletion of replicas, and notices when a DataNode does not confirm it.

use std::time::{Duration, Instant};

use metafs_namespace::blocks::Block;

use crate::orders::Deletion;
use crate::replicas::StorageNumber;
use crate::rules::Holder;
use crate::state::State;

/// Limit of deletions that a DataNode has not confirmed.
const MAX_PENDING: usize = 3000;

/// Time for an order to be sent, and again for its confirmation.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Orders the deletion of a replica. Returns false if its DataNode is too busy.
pub(super) fn order(
    state: &mut State,
    holder: &Holder,
    keep: Option<(Block, Vec<StorageNumber>)>,
    now: Instant,
) -> bool {
    let Some(orders) = state.orders(holder).filter(|o| o.deletions.len() < MAX_PENDING) else {
        return false;
    };
    let replica = holder.replica;
    tracing::debug!(?holder, ?keep, "ordering the deletion of a replica");
    orders.moved.remove(replica.block);
    orders.deletions.insert(replica.block, Deletion { replica, keep, since: now, is_sent: false });
    true
}

/// Ends the orders that have timed out, and returns their blocks.
pub(super) fn expire(state: &mut State, now: Instant) -> Vec<u64> {
    let mut ids = Vec::new();
    for orders in state.datanodes.values_mut().map(|datanode| &mut datanode.orders) {
        let mut is_unsure = false;
        for (id, deletion) in orders.deletions.extract_if(.., |_, d| now >= d.since + TIMEOUT) {
            ids.push(id);
            is_unsure |= deletion.is_sent;
        }
        if is_unsure {
            // Only a full report shows whether the command or its confirmation was lost.
            orders.distrust();
            orders.needs_report = true;
        }
    }
    ids
}
