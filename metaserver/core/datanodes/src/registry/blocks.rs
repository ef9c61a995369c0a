//! What clients and tools learn about the state of blocks, and what they contribute to it.

use std::time::{Duration, Instant};

use metafs_namespace::blocks::{Block, FileBlock};
use metafs_namespace::storage_type::StorageType;
use metafs_types::striping::{InternalId, MAX_WIDTH, row_id};
use metafs_types::{Orphan, Orphans, RestoredBlocks};
use rand::seq::SliceRandom;

use super::Datanodes;
use crate::rules::groups::Group;
use crate::rules::{self, Condition, Holder};
use crate::state::block;
use crate::{
    BlockHealth, BlockLoad, BlockRisks, BlocksStatus, Location, Registration, Replica,
    ReplicaState, StorageKind, Version, leaving, open_group, placement,
};

/// Limit of steps of a scan for a sample. They cover about four million blocks.
const SAMPLE_STEPS: usize = 1000;
/// See [`Datanodes::is_new_leader`].
const NEW_LEADER_TIME: Duration = Duration::from_secs(3);

impl Datanodes {
    /// Whether this server has just started, so that it may not know all replicas yet.
    pub fn awaits_reports(&self, now: Instant) -> bool {
        self.state.read().awaits_reports(now)
    }

    /// Whether the first reports after the start of this server may still bring a block's replicas.
    pub fn awaits_first_report(&self, id: u64, now: Instant) -> bool {
        let state = self.state.read();
        state.awaits_replicas(now) && !state.first_added.contains(id)
    }

    /// Whether the leader of `term` has only just taken over, so that reports which have reached
    /// the former leader may still be on their way to it.
    pub fn is_new_leader(&self, term: u64, now: Instant) -> bool {
        let state = self.state.read();
        let leadership = state.leadership.as_ref().filter(|own| own.term == term);
        leadership.and_then(|own| own.since).is_none_or(|since| now < since + NEW_LEADER_TIME)
    }

    /// Whether a DataNode waits for this block to be decommissioned, or to enter maintenance.
    pub fn holds_up_leaving(
        &self,
        block: &FileBlock,
        replication: u16,
        default_replication: u16,
        now: Instant,
    ) -> bool {
        let state = self.state.read();
        let (holders, replication) = (state.holders_of(block, now), block.replication(replication));
        let needed =
            leaving::needed(&state, block, replication, default_replication, &holders, now);
        needed.iter().filter_map(|uuid| state.datanodes.get(uuid)).any(|own| !own.orders.is_drained)
    }

    /// Whether this leader has added a block, and no DataNode has reported it as finalized since.
    pub fn is_unconfirmed(&self, id: u64) -> bool {
        self.state.read().unconfirmed.contains(id)
    }

    /// Whether the reports of a block that its writer has finished may still be on their way: this
    /// leader has added it, or a live DataNode has its version from before an append.
    pub fn is_finishing(&self, stored: &FileBlock, now: Instant) -> bool {
        let (state, id) = (self.state.read(), stored.block.id);
        let is_older = |own: &Holder, part: &Block| own.condition(part) == Condition::Outdated;
        let may_update = |own: &Holder| own.standing.is_live && is_older(own, &stored.block);
        !state.has_enough(stored.into(), |own, part| !is_older(own, part), now)
            && (state.unconfirmed.contains(id) || state.row_holders(id, now).iter().any(may_update))
    }

    /// Whether a block may have been reported before this server started, so that only a full
    /// report brings it.
    pub fn awaits_report_of(&self, stored: &FileBlock, now: Instant) -> bool {
        let state = self.state.read();
        let mut targets = stored.pipeline.iter().flatten().filter(|to| !to.is_hole());
        !state.unconfirmed.contains(stored.block.id)
            && state.awaits_reports(now)
            && targets.any(|to| state.datanodes.get(&to.datanode).is_none_or(|d| !d.is_known))
    }

    /// Counts the replicas of a block whose length is final, or the distinct indices of a group.
    pub fn health(
        &self,
        version: impl Into<Version>,
        replication: u16,
        now: Instant,
    ) -> BlockHealth {
        let version: Version = version.into();
        let (state, block) = (self.state.read(), &version.block);
        if let Some(group) = version.group() {
            return group.health(&state.row_holders(block.id, now), state.spread(now));
        }
        rules::health(block, replication, &state.holders(block.id, now), state.has_racks(now))
    }

    /// Counts the readable replicas, or the indices of a group, that only stopped DataNodes have.
    /// A DataNode that is out of service and stale was most likely stopped, but is not dead yet.
    pub fn only_on_stopped(&self, stored: &FileBlock, now: Instant) -> usize {
        let state = self.state.read();
        let readable = |holders: &[Holder]| {
            let health = match Group::of(stored) {
                Some(group) => group.health(holders, state.spread(now)),
                None => rules::health(&stored.block, 1, holders, false),
            };
            health.in_service + health.leaving
        };
        let mut holders = state.row_holders(stored.block.id, now);
        let all = readable(&holders);
        holders.retain(|own| own.standing.is_in_service() || !own.standing.is_stale);
        all - readable(&holders)
    }

    /// Returns the replicas of a block on live DataNodes, corrupt ones too. Each comes with whether
    /// it is in excess of `replication`.
    pub fn all_replicas(
        &self,
        stored: &FileBlock,
        replication: usize,
        now: Instant,
    ) -> Vec<(Location, bool)> {
        let (state, block) = (self.state.read(), &stored.block);
        let mut holders = state.row_holders(block.id, now);
        holders.retain(|own| stored.striping.is_none() || rules::part(stored, own).length > 0);
        let excess = match Group::of(stored) {
            Some(group) => group.excess(stored.tier, &holders),
            None => rules::excess(block, replication, stored.tier, &holders),
        };
        let describe = |holder: &Holder| {
            let is_corrupt = holder.condition(&rules::part(stored, holder)) == Condition::Corrupt;
            Some((Location { is_corrupt, ..state.locate(holder, now)? }, excess.contains(&holder)))
        };
        let useful = holders.iter().filter(|own| own.rank(&rules::part(stored, own)).is_some());
        useful.filter_map(describe).collect()
    }

    /// Whether a live DataNode has a good replica of a block, so that an append can continue it.
    pub fn has_live_replica(&self, version: impl Into<Version>, now: Instant) -> bool {
        let is_good = |own: &Holder, part: &Block| {
            own.standing.is_live && own.condition(part) == Condition::Good
        };
        self.state.read().has_enough(version.into(), is_good, now)
    }

    /// Whether a block may be on a DataNode that has not found this server yet: none has reported
    /// this version of it, and an absent one would not count as dead yet.
    pub fn awaits_holder_of(&self, version: impl Into<Version>, now: Instant) -> bool {
        let version: Version = version.into();
        let (state, block) = (self.state.read(), version.block);
        let is_older = |holder: &Holder| holder.replica.generation_stamp < block.generation_stamp;
        state.expects_datanodes(now) && !state.has_enough(version, |own, _| !is_older(own), now)
    }

    /// Whether this leader counts one of the last two blocks of an open file as missing. Their
    /// replicas alone do not show that, because a report or a recovery may be on its way.
    pub fn is_recent_block_missing(&self, id: u64) -> bool {
        let state = self.state.read();
        state.leadership.iter().any(|own| own.status.is_some() && own.missing_recent.contains(id))
    }

    /// Returns the address of a live DataNode of a host, with this data port if there is one.
    /// `names` are host names or IP addresses.
    pub fn address_on(&self, names: &[String], port: Option<u32>, now: Instant) -> Option<String> {
        let state = self.state.read();
        let named = names.iter().flat_map(|name| state.datanodes.named(name));
        let on_host = named.filter(|d| d.is_live(now)).map(|d| &d.registration);
        let found = on_host.min_by_key(|r| (Some(r.data_port) != port, rand::random::<u32>()));
        found.map(Registration::address)
    }

    /// Whether all readable replicas of a block are newer than its final version.
    pub fn has_only_newer(&self, version: impl Into<Version>, now: Instant) -> bool {
        let Version { block, .. } = version.into();
        rules::needs_trimming(&block, &self.state.read().holders(block.id, now))
    }

    /// Whether a block may have a replica on a DataNode that is expected back, or one that may
    /// prove intact.
    pub fn may_return(&self, version: impl Into<Version>, replication: u16, now: Instant) -> bool {
        let version: Version = version.into();
        if self.state.read().awaits_reread(version.block.id, now) {
            return true;
        }
        if let Some(group) = version.group() {
            return self.group_may_return(&group, now);
        }
        let (state, block) = (self.state.read(), &version.block);
        let holders = state.holders(block.id, now);
        (holders.len() < replication.into() && state.may_lack_datanodes(now))
            || holders.iter().any(|holder| rules::is_in_maintenance(block, holder))
    }

    /// Returns the counts of blocks; `None` unless this server leads and has checked all blocks.
    pub fn blocks_status(&self) -> Option<BlocksStatus> {
        self.state.read().leadership.as_ref()?.status
    }

    /// Compares the replicas with a namespace that is restored, and not open yet. `None` unless
    /// this server leads, its DataNodes have reported, and it has checked all blocks.
    pub fn restored_blocks(&self) -> Option<RestoredBlocks> {
        self.state.read().leadership.as_ref()?.restored
    }

    /// Like [`Self::restored_blocks`], if the counts are of the state that the restore has reached
    /// with so many `steps`.
    pub fn restored_blocks_after(&self, steps: u64) -> Option<RestoredBlocks> {
        self.state.read().leadership.as_ref().filter(|own| own.restore_steps == steps)?.restored
    }

    /// Returns more counts of blocks; `None` like [`Self::blocks_status`].
    pub fn block_risks(&self) -> Option<BlockRisks> {
        let state = self.state.read();
        let leadership = state.leadership.as_ref()?;
        leadership.status.and(Some(leadership.risks))
    }

    /// Counts the replicas that a DataNode has to delete although a file has their block.
    pub fn excess_replicas(&self, uuid: &str) -> usize {
        self.state.read().datanodes.get(uuid).map_or(0, |datanode| {
            datanode.orders.deletions.values().filter(|order| order.keep.is_some()).count()
        })
    }

    /// Whether this leader knows of lost replicas that its counts of blocks do not show yet.
    pub fn is_checking(&self, now: Instant) -> bool {
        let state = self.state.read();
        let Some(leadership) = &state.leadership else { return false };
        let Some(counted) = &leadership.counted_dead else { return true };
        !(state.leftovers.is_empty() && leadership.lost.is_empty())
            || state.datanodes.iter().any(|(uuid, d)| !d.is_live(now) && !counted.contains(uuid))
    }

    /// Counts the reported blocks, and the `copies` that truncations are making. The leader adds
    /// the missing ones that no DataNode has reported, and leaves the removed ones out.
    pub fn total_blocks(&self, copies: &[u64]) -> u64 {
        let BlockRisks { unreported, removed, .. } = self.block_risks().unwrap_or_default();
        let state = self.state.read();
        let awaited = copies.iter().filter(|id| state.replicas_of(**id).next().is_none()).count();
        (state.replicas.blocks() + unreported + awaited as u64).saturating_sub(removed)
    }

    /// Returns which replicas the blocks need; `None` like [`Self::blocks_status`].
    pub fn redundancy(&self) -> Option<metafs_types::Redundancy> {
        let state = self.state.read();
        let leadership = state.leadership.as_ref()?;
        leadership.status.map(|_| leadership.redundancy.clone())
    }

    pub fn block_load(&self) -> BlockLoad {
        let state = self.state.read();
        let (unchecked, checks) =
            state.leadership.as_ref().map_or((0, 0), |own| (own.unchecked, own.checks));
        let (reported, memory) = (state.replicas.blocks(), state.replicas.bytes());
        BlockLoad { reported, memory, unchecked, checks }
    }

    /// Returns the ids of the first blocks that [`Self::blocks_status`] counts as missing.
    pub fn first_missing(&self) -> Vec<u64> {
        let state = self.state.read();
        let known = state.leadership.as_ref().filter(|own| own.status.is_some());
        known.map(|own| own.missing.clone()).unwrap_or_default()
    }

    /// Counts the blocks that still need a DataNode that leaves. Only the leader knows them.
    pub fn blocks_that_need(&self, uuid: &str) -> Option<u64> {
        self.state.read().datanodes.get(uuid)?.orders.needed_by
    }

    /// Returns the storage types on which the blocks of a leaving DataNode find no room. Only the
    /// leader knows them.
    pub fn types_awaited_by(&self, uuid: &str) -> Vec<StorageType> {
        let state = self.state.read();
        state.datanodes.get(uuid).map(|own| own.orders.awaited_types.clone()).unwrap_or_default()
    }

    /// Whether a DataNode has ever reported a type besides DISK to this server. Until then, all
    /// storage policies place blocks alike.
    pub fn has_storage_types(&self) -> bool {
        self.state.read().has_types
    }

    /// Explains why no DataNode was chosen, if the storage policy is the reason.
    pub fn explain_lacking_type(
        &self,
        request: &placement::Request,
        now: Instant,
    ) -> Option<String> {
        let lacking = self.state.read().lacking_type(request, &|_| true, now)?.name();
        Some(format!(
            "its storage policy {} needs the storage type {lacking}, and no usable DataNode has \
             room there for a block of {} bytes. Add {lacking} storage, or set another policy",
            request.types.policy.name(),
            request.block_size
        ))
    }

    /// Lists the orphans; `None` like [`Self::blocks_status`].
    pub fn orphans(&self) -> Option<Orphans> {
        let count = self.blocks_status()?.orphaned;
        let ids = self.state.read().leadership.as_ref()?.orphans.clone();
        let orphan = |id: u64| {
            let state = self.state.read();
            let holders = state.row_replicas(id).filter_map(|(at, _)| state.storage(at));
            let names = holders.map(|(datanode, _)| datanode.registration.names());
            let name = format!("blk_{}", id.cast_signed());
            Orphan { name, datanodes: names.map(|[name, ..]| name).collect() }
        };
        Some(Orphans { count, blocks: ids.into_iter().map(orphan).collect() })
    }

    /// Records that the Balancer has moved a replica away from a DataNode.
    pub fn mark_moved(&self, uuid: &str, id: u64, now: Instant) {
        let mut state = self.state.write();
        if state.holders(id, now).iter().any(|holder| state.uuid(holder) == uuid)
            && let Some(datanode) = state.datanodes.get_mut(uuid)
        {
            datanode.moved.insert(id);
        }
    }

    /// Whether a recovery that found only `length` bytes of a block missed a better replica.
    pub fn has_more_data(&self, stored: &FileBlock, length: u64, now: Instant) -> bool {
        let holders = self.state.read().holders_of(stored, now);
        match Group::of(stored) {
            Some(group) => open_group::has_more_data(&group, length, &holders),
            None => rules::has_more_data(&stored.block, length, &holders),
        }
    }

    /// Orders all DataNodes to limit the Balancer to so many bytes a second.
    pub fn set_balancer_bandwidth(&self, bandwidth: u64) {
        for datanode in self.state.write().datanodes.values_mut() {
            datanode.orders.balancer_bandwidth = Some(bandwidth);
        }
    }

    /// Returns up to `limit` finalized replicas of a DataNode with at least `min_length` bytes,
    /// from a random block on. It scans many blocks, so call it on a thread that may block.
    ///
    /// Of a group it returns one internal block. The caller must check the length of the group.
    pub fn sample(
        &self,
        uuid: &str,
        kind: Option<StorageKind>,
        min_length: u64,
        limit: usize,
    ) -> Vec<Block> {
        let storages: Vec<_> = match self.state.read().datanodes.get(uuid) {
            Some(datanode) => datanode
                .storages
                .values()
                .filter(|storage| kind.is_none_or(|kind| storage.kind == kind))
                .filter_map(|storage| storage.number)
                .collect(),
            None => return Vec::new(),
        };
        let middle = self.state.read_slice(|state| state.replicas.random_start());
        let (mut sample, mut steps) = (Vec::new(), 0..SAMPLE_STEPS);
        for ids in [middle..u64::MAX, 0..middle] {
            let mut next = Some(ids.start);
            while let Some(start) = next.filter(|at| ids.contains(at) && sample.len() < limit)
                && steps.next().is_some()
            {
                let visit = |storage, replica: Replica| {
                    let parts = InternalId::of(replica.block).map_or(1, |_| u64::from(MAX_WIDTH));
                    if storages.contains(&storage)
                        && ids.contains(&replica.block)
                        && replica.state == ReplicaState::Finalized
                        && replica.length.saturating_mul(parts) >= min_length
                    {
                        sample.push(block(&replica));
                    }
                };
                next = self.state.read_slice(|state| state.replicas.scan(start, visit));
            }
        }
        sample.dedup_by_key(|own: &mut Block| row_id(own.id));
        sample.shuffle(&mut rand::rng());
        sample.truncate(limit);
        sample
    }
}
