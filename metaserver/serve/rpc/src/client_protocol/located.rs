//! Describes the blocks of files in Hadoop's messages, and where clients find them.

use std::net::{IpAddr, SocketAddr};
use std::time::Instant;

use metafs_datanodes::{AdminState, Datanodes, Location, STALE_AFTER};
use metafs_frontend::{Backend, CommittedView, LATE_BLOCKS, Role, block_backup, file_end};
use metafs_namespace::blocks::{Block, FileBlock, FileBlocks};
use metafs_namespace::{Caller, ErrorKind, Failure, FsError, RowsError};

use crate::call::Call;
use crate::error::RpcError;
use crate::external::Addresses;
use crate::proto::hdfs::{LocatedBlockProto, LocatedBlocksProto};
use crate::{datanodes, ec_policy, groups};

/// Finds the replicas of blocks.
pub(super) struct Locator<'a> {
    backend: &'a dyn Backend,
    pub(super) datanodes: &'a Datanodes,
    /// The id of the block pool.
    pub(super) pool: String,
    pub(super) client: IpAddr,
    /// Where the client has reached this server.
    pub(super) server: SocketAddr,
    pub(super) addresses: Addresses,
    pub(super) now: Instant,
    is_tiering: bool,
}

impl<'a> Locator<'a> {
    /// Creates a locator for the blocks in `view`. Without a block pool there are none.
    pub(super) fn in_view(call: &'a Call<'_>, view: &CommittedView<'_>) -> Result<Self, RowsError> {
        let pool = view.block_pool()?.map(|pool| pool.pool_id).unwrap_or_default();
        let (datanodes, client) = (call.backend().datanodes(), call.client_ip());
        let (backend, server) = (call.backend(), call.context.local);
        let is_tiering = view.settings_ref().is_some_and(|all| all.tiers_blocks());
        Ok(Self {
            backend,
            is_tiering,
            datanodes,
            pool,
            client,
            server,
            addresses: call.addresses(),
            now: Instant::now(),
        })
    }

    pub(super) fn blocks(&self, file: &FileBlocks) -> LocatedBlocksProto {
        let FileBlocks { length, under_construction, blocks, last, .. } = file;
        let located = |(offset, block): &(u64, FileBlock)| self.block_of(file, *offset, block);
        LocatedBlocksProto {
            file_length: *length,
            under_construction: *under_construction,
            blocks: blocks.iter().map(located).collect(),
            last_block: last.as_ref().map(located),
            // HDFS returns false for files without blocks.
            is_last_block_complete: file_end::is_last_block_complete(file),
            file_encryption_info: super::convert::encryption_info(file.encryption.as_deref()),
            ec_policy: file.ec_policy.map(ec_policy::to_proto),
        }
    }

    pub(super) fn is_tiered(&self, block: &FileBlock) -> bool {
        self.is_tiering && block.tier.is_tiered() && block.is_finished() && block.striping.is_none()
    }

    pub(super) fn block_of(
        &self,
        file: &FileBlocks,
        offset: u64,
        block: &FileBlock,
    ) -> LocatedBlockProto {
        let mut located = match self.is_tiered(block) {
            true => self.tiered_block(offset, block, file.layout.replication()),
            false => self.block(offset, block),
        };
        located.b.num_bytes = Some(file.clip(offset, block).length);
        located
    }

    /// Names workers after the replicas of a WARM or COLD block, because these may be deleted while a
    /// client reads. `hadoop fs -setrep -w` waits for as many locations as the `replication`.
    fn tiered_block(&self, offset: u64, block: &FileBlock, replication: u16) -> LocatedBlockProto {
        let is_stored = block.backed_up().is_some() && self.datanodes.is_in_store(block);
        let mut locations = self.datanodes.locations(&block.block, self.now);
        let has_replica = !self.datanodes.is_read_from_store(block, self.now);
        locations.retain(|replica| has_replica && !replica.is_corrupt);
        if locations.is_empty() && !is_stored {
            return self.block(offset, block);
        }
        self.datanodes.sort_for(self.client, &mut locations);
        let count = usize::from(replication.max(2)).saturating_sub(locations.len()).max(1);
        locations.extend(block_backup::workers(self.datanodes, block.block.id, self.server, count));
        self.block_at(offset, block.block, locations)
    }

    /// Returns a block with its finalized replicas, or with its pipeline while it is being written.
    pub(super) fn block(&self, offset: u64, block: &FileBlock) -> LocatedBlockProto {
        if self.datanodes.is_read_from_store(block, self.now) {
            // Only the leader learns whether a block without a mark has an object.
            let is_known = block.backed_up().is_some() || self.backend.leader_term().is_some();
            if block.striping.is_some() {
                // Clients use only the first location of each index.
                let locations = match is_known {
                    true => block_backup::group_workers(self.datanodes, block, self.server),
                    false => self.datanodes.locations(block, self.now),
                };
                return self.block_at(offset, block.block, locations);
            }
            let mut workers = block_backup::workers(self.datanodes, block.block.id, self.server, 2);
            workers.retain(|_| is_known);
            if self.datanodes.has_live_replica(&block.block, self.now) {
                // A DataNode whose heartbeats are late may still serve it.
                workers.extend(self.datanodes.locations(&block.block, self.now));
            }
            return self.block_at(offset, block.block, workers);
        }
        let mut locations = metafs_frontend::locate(self.datanodes, block, self.now);
        if block.is_finished() {
            skip_maintenance(block, &mut locations);
        }
        // A reader of a group needs all indices, and the best replica of each is first already.
        if block.striping.is_none() {
            self.datanodes.sort_for(self.client, &mut locations);
        }
        let corrupt = metafs_frontend::is_corrupt(block, &locations);
        LocatedBlockProto { corrupt, ..self.block_at(offset, block.block, locations) }
    }

    pub(super) fn block_at(
        &self,
        offset: u64,
        block: Block,
        mut locations: Vec<Location>,
    ) -> LocatedBlockProto {
        locations.sort_by_key(|own| !self.addresses.reach(&own.datanode.registration.host_name));
        let mut located = datanodes::located_block(&self.pool, offset, block, locations);
        self.addresses.apply_to_block(&mut located);
        located
    }
}

/// Leaves out the DataNodes in maintenance, which may be off, as long as enough others answer.
fn skip_maintenance(block: &FileBlock, locations: &mut Vec<Location>) {
    let stays = |own: &Location| own.datanode.admin_state != AdminState::InMaintenance;
    let answers = |own: &Location| u128::from(own.datanode.silent_ms) < STALE_AFTER.as_millis();
    let mut others = locations.iter().filter(|own| stays(own) && answers(own));
    let are_enough = match block.striping {
        Some(striping) => {
            groups::suffice(striping, block.block.length, others.filter_map(|own| own.index))
        }
        None => others.next().is_some(),
    };
    if are_enough {
        locations.retain(stays);
    }
}

/// Returns the ids of the blocks that lack locations.
pub(super) fn unlocated(file: &LocatedBlocksProto) -> impl Iterator<Item = u64> {
    let striping = file.ec_policy.as_ref().and_then(ec_policy::striping);
    let blocks = file.blocks.iter().filter(move |block| !groups::is_located(block, striping));
    blocks.map(|block| block.b.block_id)
}

/// Runs the query that opens a file. If blocks lack locations, runs it again after
/// [`metafs_frontend::await_former_leaders_blocks`].
///
/// `unlocated` returns the ids of such blocks in a result.
pub(super) async fn open<T: Send>(
    call: &Call<'_>,
    query: impl Fn(&CommittedView<'_>, &Caller) -> Result<T, Failure> + Send + Sync,
    unlocated: impl Fn(&T) -> Vec<u64>,
) -> Result<T, RpcError> {
    let found = call.read(&query).await?;
    let ids = Vec::from_iter(unlocated(&found).into_iter().rev().take(LATE_BLOCKS));
    if ids.is_empty() {
        return Ok(found);
    }
    // A large result would wait in memory.
    drop(found);
    // Boxed, because it would enlarge the future of each call.
    Box::pin(async {
        let backend = call.backend();
        let find = |id: &u64| Some(backend.peek(|view| Ok(view.block_by_id(*id)?))??.block);
        let blocks = Vec::from_iter(ids.iter().filter_map(find));
        metafs_frontend::await_former_leaders_blocks(backend, blocks.iter()).await;
        call.read(&query).await
    })
    .await
}

/// Returns an error if this server may not know all replicas yet.
///
/// DataNodes report to an observer a moment later than to the active server, to which the client
/// then turns (`checkBlockLocationsWhenObserver`). After a start, clients wait for the reports.
pub(super) fn check_locations<'b>(
    call: &Call<'_>,
    path: &str,
    files: impl IntoIterator<Item = &'b LocatedBlocksProto>,
) -> Result<(), RpcError> {
    check_unlocated(call, path, &Vec::from_iter(files.into_iter().flat_map(unlocated)))
}

/// Like [`check_locations`], with the ids of the blocks that lack locations.
pub(super) fn check_unlocated(call: &Call<'_>, path: &str, blocks: &[u64]) -> Result<(), RpcError> {
    if blocks.is_empty() {
        return Ok(());
    }
    if call.backend().ha_state() == Role::Observer {
        return Err(RpcError::retry_on_active(format!("Zero blocklocations for {path}")));
    }
    if blocks.iter().any(|block| metafs_frontend::is_report_due(call.backend(), *block)) {
        let message = format!("The DataNodes have not reported the blocks of {path} yet; retry");
        return Err(FsError::new(ErrorKind::Retriable, message).into());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use metafs_namespace::striping::{GroupId, Striping};

    use super::*;

    /// HDFS-17599.
    #[test]
    fn a_group_omits_datanodes_in_maintenance_only_if_enough_other_indices_answer() {
        let block = Block { id: GroupId::numbered(1).get(), generation_stamp: 1, length: 3 };
        let striping = Some(Striping { policy: 2, data: 3, parity: 2, cell: 1 });
        let group = FileBlock { striping, ..FileBlock::committed(block) };
        let address = "127.0.0.1:1".parse().unwrap();
        let any = block_backup::group_workers(&Datanodes::default(), &group, address).remove(0);
        // Each word has an index, and perhaps "m" for maintenance or "s" for a stale DataNode.
        for (all, left) in [
            ("0 1m 2 3m 4", vec![0, 2, 4]),
            ("0 1m 2 3m 4s", vec![0, 1, 2, 3, 4]),
            ("0 1m 2 2", vec![0, 1, 2, 2]),
        ] {
            let locate = |word: &str| {
                let mut own = Location { index: word[..1].parse().ok(), ..any.clone() };
                match &word[1..] {
                    "m" => own.datanode.admin_state = AdminState::InMaintenance,
                    "s" => own.datanode.silent_ms = u64::MAX,
                    _ => {}
                }
                own
            };
            let mut locations = Vec::from_iter(all.split(' ').map(locate));
            skip_maintenance(&group, &mut locations);
            assert_eq!(Vec::from_iter(locations.iter().filter_map(|own| own.index)), left, "{all}");
        }
    }
}
