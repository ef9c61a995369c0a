//! Turns orders into the commands of a heartbeat's answer.

use std::time::{Duration, Instant};

use metafs_types::striping::row_id;

use crate::Commands;
use crate::orders::Deletion;
use crate::rules::Holder;
use crate::state::{State, block};

/// Limit of deletions in one answer (`dfs.block.invalidate.limit`).
const MAX_DELETIONS: usize = 1000;

/// Limit of recoveries in one answer. The DataNode runs them one after another.
const MAX_RECOVERIES: usize = 32;

/// Bytes to copy for truncations after which an answer gets no more such commands. Each one must
/// end before the leader repeats it.
const MAX_COPIED_BYTES: u64 = 16 << 20;

impl State {
    /// Returns the commands for a DataNode. `lease`: the report lease in the same answer, if the
    /// DataNode has asked for one.
    pub fn take_commands(&mut self, uuid: &str, lease: Option<u64>, now: Instant) -> Commands {
        let due = self.due_deletions(uuid, now);
        let mut commands = Commands::default();
        let (Some(leadership), Some(datanode)) =
            (&mut self.leadership, self.datanodes.get_mut(uuid))
        else {
            return commands;
        };
        let orders = &mut datanode.orders;
        if lease.is_some() {
            orders.verifying_lease = lease.filter(|lease| *lease != 0);
        }
        let is_reporting = lease.is_some() || !datanode.is_reported;
        commands.register = orders.needs_report && !orders.is_verified && !is_reporting;
        commands.balancer_bandwidth = orders.balancer_bandwidth.take();
        if !leadership.may_command {
            return commands;
        }
        for id in due {
            if let Some(deletion) = orders.deletions.get_mut(&id) {
                (deletion.is_due, deletion.since) = (false, now);
                deletion.times_sent += 1;
                commands.delete.push(block(&deletion.replica));
            }
        }
        commands.copy = std::mem::take(&mut orders.copies).into_values().collect();
        commands.repair = std::mem::take(&mut orders.repairs).into_values().collect();
        let mut copied: u64 = 0;
        let own = leadership.recoveries.extract_if(.., |_, recovery| {
            let is_sent = (recovery.copy.is_none() || copied < MAX_COPIED_BYTES)
                && recovery.participants.iter().any(|own| own.datanode.registration.uuid == uuid);
            if is_sent && recovery.copy.is_some() {
                copied = copied.saturating_add(recovery.block.length);
            }
            is_sent
        });
        commands.recover = own.take(MAX_RECOVERIES).map(|(_, recovery)| recovery).collect();
        // The DataNode locks the replicas in this order, and a lost peer stalls it for minutes. The
        // next attempt breaks only the locks from before that. Elsewhere, its copy is overwritten.
        for recovery in commands.recover.iter_mut().filter(|own| own.copy.is_some()) {
            recovery.participants.sort_by_key(|own| {
                let other = &own.datanode.registration.uuid;
                let silence = self.datanodes.get(other).map(|known| known.silence(now));
                (other != uuid, silence.unwrap_or(Duration::MAX))
            });
        }
        commands
    }

    fn due_deletions(&self, uuid: &str, now: Instant) -> Vec<u64> {
        let deletions = self.datanodes.get(uuid).into_iter().flat_map(|d| &d.orders.deletions);
        let due = deletions.filter(|(_, order)| order.is_due && self.is_valid(uuid, order, now));
        due.map(|(id, _)| *id).take(MAX_DELETIONS).collect()
    }

    /// Checks a deletion again at the last moment.
    ///
    /// The DataNodes that keep the block must have sent a heartbeat since the order. Otherwise they
    /// may have died just before it.
    fn is_valid(&self, uuid: &str, deletion: &Deletion, now: Instant) -> bool {
        let Some(keep) = &deletion.keep else { return true };
        let id = row_id(deletion.replica.block);
        let holders = self.row_holders(id, now);
        let is_unchanged = |h: &Holder| h.replica == deletion.replica && self.uuid(h) == uuid;
        let has_object = || {
            self.leadership
                .iter()
                .all(|own| !own.board.absent.contains(id) && !own.board.archived.contains(id))
        };
        !deletion.awaits_row
            && holders.iter().any(is_unchanged)
            && (!keep.is_empty() || has_object())
            && keep.iter().all(|(block, storage)| {
                let mut same = holders.iter().filter(|holder| holder.replica.block == block.id);
                same.any(|holder| holder.storage == *storage && holder.is_safe(block))
                    && self.storage(*storage).is_some_and(|(d, _)| d.last_seen > deletion.since)
            })
    }
}
