//! Computes the rows of snapshots from their trees, from the newest snapshot to the oldest.
//!
//! A row is saved if it differs from what a read would find so far: the same inode in the next
//! snapshot of that root which has it, or else the live one.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bytes::Bytes;
use smol_str::SmolStr;

use super::losses::Losses;
use super::{Below, Builder, Item, Sink, tier};
use crate::blocks::{BlockOwner, FileBlock, RECOVERY_HOLDER};
use crate::error::RowsError;
use crate::inode::{Dentry, Inode, OpenFile, Usage};
use crate::keys;
use crate::snapshots::fields::{Counters, Cover, Fields};
use crate::snapshots::keys::{Section, by_id, by_name, changed, lost, old};
use crate::snapshots::saved::{Fate, Lost, Saved};
use crate::snapshots::sharing::{Hold, holder};
use crate::snapshots::{Snapshot, SnapshotRef};
use crate::tiers::storage_policy::StoragePolicy;

/// An inode in a list that describes a tree. The top is first, and a directory precedes its entries.
#[derive(Clone, Debug)]
pub struct Node {
    /// An unchanged inode should keep its `Arc`, which spares a comparison.
    pub item: Arc<Item>,
    /// The position of its directory in the list. The top has none.
    pub parent: usize,
    pub name: SmolStr,
    /// The entries that are not in the list. They are the same in all snapshots and the live tree.
    pub rest: Below,
}

/// An inode of the live tree.
#[derive(Clone, Debug)]
pub struct Live {
    pub node: Node,
    /// The snapshots with a lower id do not have it in its present directory.
    pub since: u32,
    pub allows_snapshots: bool,
}

#[derive(Clone, Debug)]
pub struct SnapshotTree {
    pub id: u32,
    pub name: String,
    pub time_ms: i64,
    /// Its top must be a live directory that allows snapshots. No inode or name may repeat.
    pub nodes: Vec<Node>,
}

/// An inode as one snapshot or the live tree has it.
#[derive(Clone)]
pub(super) struct Version {
    pub item: Arc<Item>,
    parent: u64,
    name: SmolStr,
    below: Below,
    /// Without those of [`Node::rest`].
    entries: BTreeMap<SmolStr, Dentry>,
}

impl Version {
    /// `top` is the directory and the name of the first node.
    fn of_all<'a>(
        nodes: impl DoubleEndedIterator<Item = &'a Node> + ExactSizeIterator + Clone,
        top: (u64, SmolStr),
    ) -> Vec<Self> {
        let version = |Node { item, name, rest, .. }: &Node| Self {
            item: item.clone(),
            parent: 0,
            name: name.clone(),
            below: *rest,
            entries: BTreeMap::new(),
        };
        let mut versions: Vec<_> = nodes.clone().map(version).collect();
        for (at, node) in nodes.enumerate().skip(1).rev() {
            let (below, inode) = (versions[at].below, &node.item.inode);
            let directory = &mut versions[node.parent];
            directory.below.add(&node.item, below);
            let entry = Dentry { child: inode.id, kind: inode.kind() };
            directory.entries.insert(node.name.clone(), entry);
            versions[at].parent = directory.item.id();
        }
        (versions[0].parent, versions[0].name) = top;
        versions
    }

    pub fn inode(&self) -> Inode {
        self.item.placed(self.parent, self.name.clone(), self.below)
    }

    fn has_attributes_of(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.item, &other.item)
            && (self.parent, &self.name, self.below) == (other.parent, &other.name, other.below)
    }

    fn attribute_rows(&self) -> Result<BTreeMap<Vec<u8>, Bytes>, RowsError> {
        self.item.attribute_rows(&self.inode()).map(BTreeMap::from_iter)
    }
}

/// An inode in the snapshots of one root.
struct Seen {
    /// In the oldest snapshot so far.
    version: Version,
    cover: Cover,
    /// Whether one of them has it at another place than the live tree.
    has_moved: bool,
}

/// A saved row. Its [`Saved::from`] is only known at the end.
struct Pending {
    snapshot: SnapshotRef,
    inode: u64,
    row: Vec<u8>,
    saved: Saved,
}

/// The inodes that differ in any snapshot, with all directories above them.
pub struct History {
    live: Vec<Live>,
    versions: Vec<Version>,
    /// What `live` has for each id.
    positions: HashMap<u64, usize>,
    /// The same order as `live`.
    fields: Vec<Fields>,
    counters: Counters,
    /// By inode and root.
    seen: HashMap<(u64, u64), Seen>,
    snapshots: Vec<(u64, Snapshot)>,
    saved: Vec<Pending>,
    lost: Vec<(u32, u64, Lost)>,
    /// The blocks of saved rows, with their holds.
    held: BTreeMap<u64, FileBlock>,
}

impl History {
    /// `live` starts with `/`. All snapshots have an id below `next_id`, and all inodes one below
    /// `next_inode`. No directory that allows snapshots may be below another one.
    pub fn new(live: Vec<Live>, next_id: u32, next_inode: u64) -> Self {
        let fields = |live: &Live| Fields {
            is_root: live.allows_snapshots,
            since: live.since,
            ..Fields::default()
        };
        Self {
            versions: Version::of_all(live.iter().map(|live| &live.node), Default::default()),
            positions: live.iter().zip(0..).map(|(live, at)| (live.node.item.id(), at)).collect(),
            fields: live.iter().map(fields).collect(),
            // `since` tells which inodes a snapshot lacks, so all can have the same horizon.
            counters: Counters { next_id, horizon: next_inode, merging: 0 },
            live,
            seen: HashMap::new(),
            snapshots: Vec::new(),
            saved: Vec::new(),
            lost: Vec::new(),
            held: BTreeMap::new(),
        }
    }

    /// Adds a snapshot that is older than all before.
    ///
    /// # Errors
    /// If a count is too large, or its directory is not live.
    pub fn add(&mut self, tree: SnapshotTree) -> Result<(), RowsError> {
        let SnapshotTree { id, name, time_ms, nodes } = tree;
        let snapshot = SnapshotRef { root: nodes.first().map_or(0, |top| top.item.id()), id };
        let Some(&top) = self.positions.get(&snapshot.root) else {
            return Err(keys::corrupt(&by_id(snapshot), "it has no directory".into()));
        };
        let place = (self.versions[top].parent, self.versions[top].name.clone());
        let versions = Version::of_all(nodes.iter(), place);
        let mut losses = Losses::new(&nodes, &versions);
        for (at, version) in versions.iter().enumerate() {
            self.save(snapshot, at, version, &mut losses)?;
        }
        let chain: Vec<_> = self.chain(top).collect();
        let above = chain.iter().map(|at| &self.versions[*at].item.inode);
        for (inode, amount) in losses.charges(above.clone()) {
            self.lost.push((id, inode, amount));
            if let Some(at) = self.positions.get(&inode) {
                self.fields[*at].held = self.fields[*at].held.plus(amount.held);
            }
        }
        let mut policies = std::iter::once(&nodes[0].item.inode).chain(above.skip(1));
        let with_policy = policies.find(|inode| inode.storage_policy != 0);
        let storage_policy = with_policy.map_or(0, |inode| inode.storage_policy);
        let (horizon, schedule, differences) = (self.counters.horizon, None, None);
        let row = Snapshot {
            id,
            name,
            time_ms,
            schedule,
            horizon,
            storage_policy,
            differences,
            is_deleted: false,
        };
        self.snapshots.push((snapshot.root, row));
        self.fields[top].newest.get_or_insert((id, horizon));
        chain.into_iter().for_each(|at| self.fields[at].snapshots += 1);
        versions.into_iter().for_each(|version| self.remember(snapshot, version));
        Ok(())
    }

    /// The positions of a live inode and of the directories above it.
    fn chain(&self, at: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(at), |at| (*at > 0).then(|| self.live[*at].node.parent))
    }

    /// Saves the rows in which the version at the position `at` differs from the next one.
    fn save(
        &mut self,
        snapshot: SnapshotRef,
        at: usize,
        version: &Version,
        losses: &mut Losses<'_>,
    ) -> Result<(), RowsError> {
        let inode = version.item.id();
        let next = match self.seen.get(&(inode, snapshot.root)) {
            Some(seen) => Some(&seen.version),
            None => self.positions.get(&inode).map(|at| &self.versions[*at]),
        };
        let mut save = |row, saved| self.saved.push(Pending { snapshot, inode, row, saved });
        let plain = |value| Saved::whole(value, 0, 0);
        if next.is_none_or(|next| !next.has_attributes_of(version)) {
            let (rows, later) = (version.attribute_rows()?, next.map(Version::attribute_rows));
            for (row, value) in differences(&rows, later.transpose()?.as_ref()) {
                save(row.clone(), plain(value.cloned()));
            }
        }
        for (name, entry) in differences(&version.entries, next.map(|next| &next.entries)) {
            save(keys::dentry(inode, name.as_bytes()), plain(entry.map(keys::encode).transpose()?));
            entry.inspect(|entry| losses.entry(entry.child));
        }
        let (item, next) = (&version.item, next.map(|next| &next.item));
        if next.is_some_and(|next| Arc::ptr_eq(next, item)) {
            return Ok(());
        }
        let (extents, later) =
            (item.extents(), next.map(|next| next.extents()).unwrap_or_default());
        let (replication, then) = (item.replication(), next.map(|next| next.replication()));
        for index in 0..extents.len().max(later.len()) {
            let row = keys::block(inode, index as u32);
            let Some((extent, present)) = extents.get(index).zip(item.blocks.get(index)) else {
                save(row, Saved::whole(None, 0, replication));
                continue;
            };
            let fate = match (later.get(index).filter(|later| later.id == extent.id), then) {
                (Some(later), Some(then))
                    if (later.length, then) == (extent.length, replication) =>
                {
                    continue;
                }
                (Some(_), Some(then)) => Fate::Shared(then),
                (None, Some(_)) => Fate::Cut(present.block.length),
                (_, None) => Fate::Deleted(present.block.length),
            };
            let block = FileBlock { striping: present.striping, ..FileBlock::committed(*extent) };
            let value = Some(keys::encode(&block)?);
            let saved = Saved { fate, ..Saved::whole(value, 0, replication) };
            if extent.length > 0 {
                losses.data(at, &saved, extent.length);
                let hold = Hold { root: snapshot.root, file: inode, replication };
                let block = self.held.entry(extent.id).or_insert_with(|| present.clone());
                block.sharing.edit(|shares| shares.count(hold, extent.length, 1));
            }
            save(row, saved);
        }
        Ok(())
    }

    fn remember(&mut self, SnapshotRef { root, id }: SnapshotRef, version: Version) {
        let inode = version.item.id();
        let is_elsewhere =
            |at: &usize| self.versions[*at].parent != version.parent || id < self.live[*at].since;
        let has_moved = inode != root && self.positions.get(&inode).is_some_and(is_elsewhere);
        let newer = self.seen.get(&(inode, root));
        let cover = Cover { root, from: id, until: newer.map_or(id + 1, |seen| seen.cover.until) };
        let has_moved = has_moved || newer.is_some_and(|seen| seen.has_moved);
        self.seen.insert((inode, root), Seen { version, cover, has_moved });
    }

    /// Writes the rows of all its live inodes and snapshots. Returns the counts of the live tree.
    ///
    /// # Errors
    /// If a count is too large, or the sink fails.
    pub fn write<S: Sink>(mut self, out: &mut Builder<S>) -> Result<Usage, S::Error> {
        self.complete_fields();
        let mut tiers: Vec<StoragePolicy> = Vec::with_capacity(self.live.len());
        for ((live, version), fields) in self.live.iter().zip(&self.versions).zip(self.fields) {
            let Node { item, parent, name, .. } = &live.node;
            let tier = tier(item.policy(), name, tiers.get(*parent).copied().unwrap_or_default());
            tiers.push(tier);
            let mut inode = version.inode();
            inode.snapshots.edit(|stored| *stored = fields);
            let blocks = item.blocks.iter().map(|block| {
                let sharing = self.held.remove(&block.block.id).map(|held| held.sharing);
                let tier = tier.for_striping(block.striping);
                FileBlock { tier, sharing: sharing.unwrap_or_default(), ..block.clone() }
            });
            out.write(&inode, item, blocks)?;
            if live.allows_snapshots {
                out.sink.put(&Section::Roots.key(inode.id), &keys::PRESENT)?;
            }
        }
        for block in self.held.into_values() {
            let mut holder = holder(&block);
            let lease = || OpenFile { holder: RECOVERY_HOLDER.into(), append: true, host: None };
            holder.file_mut()?.lease = block.is_being_written().then(lease);
            out.put(&keys::inode(holder.id), &holder)?;
            out.write_block(BlockOwner { file: holder.id, index: 0 }, &block)?;
        }
        for (root, row) in self.snapshots {
            out.put(&by_name(root, row.name.as_bytes()), &row.id)?;
            out.put(&by_id(SnapshotRef { root, id: row.id }), &row)?;
        }
        for (snapshot, inode, amount) in self.lost {
            out.put(&lost(snapshot, inode), &amount)?;
        }
        for Pending { snapshot, inode, row, saved } in self.saved {
            let from = self.seen.get(&(inode, snapshot.root)).map_or(0, |seen| seen.cover.from);
            out.put(&old(snapshot, &row), &Saved { from, ..saved })?;
            out.sink.put(&changed(snapshot, &row), &keys::PRESENT)?;
        }
        Ok(self.versions[0].inode().usage())
    }

    fn complete_fields(&mut self) {
        for ((inode, _), seen) in self.seen.iter().filter(|(_, seen)| seen.has_moved) {
            let pins = &mut self.fields[self.positions[inode]].pins;
            pins.insert(pins.partition_point(|pin| pin.root < seen.cover.root), seen.cover);
        }
        for (at, live) in self.live.iter().enumerate().skip(1).rev() {
            let roots = self.fields[at].roots_below + u64::from(live.allows_snapshots);
            self.fields[live.node.parent].roots_below += roots;
        }
        let horizon = if self.snapshots.is_empty() { 0 } else { self.counters.horizon };
        self.fields[0].counters = Counters { horizon, ..self.counters };
    }
}

/// The keys whose values differ, each with its value in `own`.
fn differences<'a, K: Ord, V: PartialEq>(
    own: &'a BTreeMap<K, V>,
    next: Option<&'a BTreeMap<K, V>>,
) -> Vec<(&'a K, Option<&'a V>)> {
    if next == Some(own) {
        return Vec::new();
    }
    let changed = own.iter().filter(|(key, value)| next.and_then(|it| it.get(key)) != Some(value));
    let added = next.into_iter().flat_map(BTreeMap::keys).filter(|key| !own.contains_key(key));
    changed.map(|(key, value)| (key, Some(value))).chain(added.map(|key| (key, None))).collect()
}
