//! Undoes the diffs of an image, to get the tree of each snapshot.
//!
//! Only the inodes that are not plain take part. Each snapshot is one walk over those that it has.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use metafs_hdfs_storage::image::{
    Body, Change, Diff, Diffs, Entry, Image, Inode, Parents, ROOT, Snapshot,
};
use metafs_namespace::build::{Below, History, Item, Live, Node, SnapshotTree};
use metafs_namespace::path::check_snapshot_name;
use smol_str::SmolStr;

use super::Flaw;
use super::item::{self, Context, Extent};
use crate::check::obstacle::{self, Obstacle};

/// What the sections about snapshots record.
pub struct Records {
    next_id: u32,
    roots: HashSet<u64>,
    snapshots: BTreeMap<Reverse<u32>, Snapshot>,
    /// For each inode, the oldest first.
    diffs: HashMap<u64, Vec<Diff>>,
    /// The inodes of deleted and renamed entries.
    removed: HashSet<u64>,
    /// By directory and name: the newest snapshot that lacks the entry.
    created: HashMap<u64, HashMap<Vec<u8>, u32>>,
}

impl Records {
    pub fn read(image: &Image) -> Result<Self, Flaw> {
        let section = image.snapshots()?;
        let mut records = Self {
            next_id: section.next_id,
            roots: section.roots.into_iter().collect(),
            snapshots: BTreeMap::new(),
            diffs: HashMap::new(),
            removed: HashSet::new(),
            created: HashMap::new(),
        };
        for snapshot in section.list {
            let id = snapshot.id;
            let fits = id < records.next_id && records.roots.contains(&snapshot.root.id);
            if !fits || records.snapshots.insert(Reverse(id), snapshot).is_some() {
                return Err(Flaw::Damaged(format!("snapshot {id} has a wrong id or directory")));
            }
        }
        for diffs in image.diffs()? {
            let Diffs { id, mut list } = diffs?;
            list.reverse();
            for Diff { snapshot, change, .. } in &list {
                let Change::Directory { created, deleted, .. } = change else { continue };
                records.removed.extend(deleted.iter().map(|entry| entry.id));
                let names = created.iter().map(|name| (name.clone(), *snapshot));
                records.created.entry(id).or_default().extend(names);
            }
            if !list.is_empty() && records.diffs.insert(id, list).is_some() {
                return Err(Flaw::Damaged(format!("it has two lists of diffs for inode {id}")));
            }
        }
        Ok(records)
    }

    /// Whether they say anything about an inode itself.
    pub fn mention(&self, inode: &Inode, parents: &Parents) -> bool {
        let id = inode.id;
        self.roots.contains(&id)
            || self.diffs.contains_key(&id)
            || self.removed.contains(&id)
            || !self.created.is_empty()
                && parents.of(id).is_some_and(|parent| self.since(parent, &inode.name) > 0)
    }

    /// See [`Live::since`].
    fn since(&self, directory: u64, name: &[u8]) -> u32 {
        let lacking = self.created.get(&directory).and_then(|names| names.get(name));
        lacking.map_or(0, |id| id.saturating_add(1))
    }
}

/// An inode at the time of the last snapshot that had it, or else at present.
struct State {
    inode: Inode,
    extent: Extent,
    /// What `inode` and `extent` convert to.
    item: Arc<Item>,
    rest: Below,
    /// Positions in [`Past::states`].
    entries: BTreeMap<SmolStr, usize>,
    /// The diffs that are not undone yet, the oldest first.
    diffs: Vec<Diff>,
    is_live: bool,
    seen_in: Option<u32>,
    is_shortened: bool,
}

/// The inodes that are not plain.
#[derive(Default)]
pub struct Past {
    states: Vec<State>,
    positions: HashMap<u64, usize>,
}

/// What the snapshots of an image have become.
pub struct Converted {
    pub history: History,
    pub snapshots: u64,
    /// See [`super::Summary`], for this field and the next.
    pub unreachable: u64,
    pub shortened: u64,
}

impl Past {
    pub fn add(&mut self, inode: Inode, item: Item, rest: Below) -> Result<(), Flaw> {
        if self.positions.insert(inode.id, self.states.len()).is_some() {
            return Err(Flaw::Damaged(format!("it has inode {} twice", inode.id)));
        }
        self.states.push(State {
            inode,
            extent: Extent::Live,
            item: Arc::new(item),
            rest,
            entries: BTreeMap::new(),
            diffs: Vec::new(),
            is_live: false,
            seen_in: None,
            is_shortened: false,
        });
        Ok(())
    }

    /// Converts the live tree and all snapshots. `progress` gets how many are done, and how many
    /// there are.
    pub fn convert(
        mut self,
        image: &Image,
        parents: &Parents,
        context: &Context,
        mut records: Records,
        progress: &mut dyn FnMut(usize, usize),
    ) -> Result<Converted, Flaw> {
        for at in 0..self.states.len() {
            let id = self.states[at].inode.id;
            self.states[at].diffs = records.diffs.remove(&id).unwrap_or_default();
            if let Some(parent) = parents.of(id) {
                self.link(self.position(parent)?, &Entry { id, name: None })?;
            }
        }
        let live = self.live_tree(&records)?;
        let mut history = History::new(live, records.next_id, image.last_inode + 1);
        for (done, snapshot) in records.snapshots.values().enumerate() {
            progress(done, records.snapshots.len());
            history.add(self.tree_of(snapshot, &records, context)?)?;
        }
        let count = |is: fn(&State) -> bool| self.states.iter().filter(|it| is(it)).count() as u64;
        Ok(Converted {
            history,
            snapshots: records.snapshots.len() as u64,
            unreachable: count(|state| !state.is_live && state.seen_in.is_none()),
            shortened: count(|state| state.is_shortened),
        })
    }

    fn position(&self, id: u64) -> Result<usize, Flaw> {
        let found = self.positions.get(&id).copied();
        found.ok_or_else(|| Flaw::Damaged(format!("inode {id} is missing")))
    }

    fn link(&mut self, directory: usize, entry: &Entry) -> Result<(), Flaw> {
        let at = self.position(entry.id)?;
        let name = entry.name.as_ref().unwrap_or(&self.states[at].inode.name);
        let name = SmolStr::from(item::name(entry.id, name)?);
        let State { inode, entries, .. } = &mut self.states[directory];
        match entries.insert(name.clone(), at) {
            None if entry.id != ROOT => Ok(()),
            _ => Err(Flaw::Damaged(format!("directory {} has {name:?} twice", inode.id))),
        }
    }

    /// Lists a tree, directory by directory. `visit` may change an inode before it is listed.
    fn walk(
        &mut self,
        top: u64,
        mut visit: impl FnMut(&mut Self, usize) -> Result<(), Flaw>,
    ) -> Result<Vec<Node>, Flaw> {
        let mut queue =
            std::collections::VecDeque::from([(self.position(top)?, 0, SmolStr::default())]);
        let mut nodes = Vec::new();
        while let Some((at, parent, name)) = queue.pop_front() {
            visit(self, at)?;
            let State { item, rest, entries, .. } = &self.states[at];
            queue.extend(entries.iter().map(|(name, at)| (*at, nodes.len(), name.clone())));
            nodes.push(Node { item: item.clone(), parent, name, rest: *rest });
        }
        Ok(nodes)
    }

    fn live_tree(&mut self, records: &Records) -> Result<Vec<Live>, Flaw> {
        let nodes = self.walk(ROOT, |past, at| {
            past.states[at].is_live = true;
            Ok(())
        })?;
        let (mut live, mut is_covered) = (Vec::<Live>::new(), Vec::new());
        for node in nodes {
            let (id, parent) = (node.item.id(), live.get(node.parent));
            let allows_snapshots = records.roots.contains(&id);
            let is_below_root = parent.is_some() && is_covered[node.parent];
            if allows_snapshots && is_below_root {
                return Err(Flaw::Obstacle(id, Obstacle::NestedSnapshots));
            }
            if allows_snapshots
                && !matches!(self.states[self.position(id)?].inode.body, Body::Directory(_))
            {
                return Err(Flaw::Damaged(format!("the file {id} allows snapshots")));
            }
            let since =
                parent.map_or(0, |it| records.since(it.node.item.id(), node.name.as_bytes()));
            is_covered.push(allows_snapshots || is_below_root);
            live.push(Live { node, since, allows_snapshots });
        }
        Ok(live)
    }

    fn tree_of(
        &mut self,
        snapshot: &Snapshot,
        records: &Records,
        context: &Context,
    ) -> Result<SnapshotTree, Flaw> {
        let Snapshot { id, root } = snapshot;
        let name = obstacle::name(&root.name).ok().filter(|it| check_snapshot_name("", it).is_ok());
        let name = name.ok_or(Flaw::Obstacle(root.id, Obstacle::InvalidName))?.to_owned();
        if !self.states[self.position(root.id)?].is_live {
            return Err(Flaw::Damaged(format!("the directory of snapshot {name:?} is deleted")));
        }
        let nodes = self.walk(root.id, |past, at| {
            if past.states[at].seen_in.replace(*id) == Some(*id) {
                let twice = past.states[at].inode.id;
                return Err(Flaw::Snapshot(root.id, format!("{name:?} has inode {twice} twice")));
            }
            past.go_back(at, *id, records, context)
        })?;
        Ok(SnapshotTree { id: *id, name, time_ms: root.mtime, nodes })
    }

    /// Undoes the changes of an inode since a snapshot.
    fn go_back(
        &mut self,
        at: usize,
        id: u32,
        records: &Records,
        context: &Context,
    ) -> Result<(), Flaw> {
        let state = &mut self.states[at];
        let mut has_changed = !state.is_live && state.extent == Extent::Live;
        if has_changed {
            let abandoned_block = item::written_block(&state.inode, context);
            state.extent = Extent::Saved { length: item::length(&state.inode), abandoned_block };
        }
        while let Some(diff) = self.states[at].diffs.pop_if(|diff| diff.snapshot >= id) {
            self.undo(at, diff, records)?;
            has_changed = true;
        }
        let state = &mut self.states[at];
        if has_changed {
            if let Extent::Saved { length, .. } = &mut state.extent {
                state.is_shortened |= *length > item::length(&state.inode);
                *length = item::length(&state.inode).min(*length);
            }
            state.item = Arc::new(item::item(&state.inode, state.extent, context)?);
        }
        Ok(())
    }

    fn undo(&mut self, at: usize, diff: Diff, records: &Records) -> Result<(), Flaw> {
        let Diff { snapshot, before, change } = diff;
        let State { inode, extent, entries, .. } = &mut self.states[at];
        let id = inode.id;
        let misfit = || Flaw::Damaged(format!("a diff does not fit inode {id}"));
        match (change, &mut inode.body) {
            (Change::File { length, blocks }, Body::File(file)) => {
                let (present, ec_policy) = (std::mem::take(&mut file.blocks), file.ec_policy);
                before.into_iter().for_each(|before| set_attributes(inode, *before));
                let Body::File(file) = &mut inode.body else { return Err(misfit()) };
                if file.ec_policy != ec_policy {
                    return Err(misfit());
                }
                file.blocks = if blocks.is_empty() { present } else { blocks };
                let abandoned_block = match *extent {
                    Extent::Live => None,
                    Extent::Saved { abandoned_block, .. } => abandoned_block,
                };
                *extent = Extent::Saved { length, abandoned_block };
            }
            (Change::Directory { is_root, created, deleted }, Body::Directory(present)) => {
                let mut before = before.map(|before| *before);
                if is_root {
                    let top = records.snapshots.get(&Reverse(snapshot)).ok_or_else(misfit)?;
                    let Body::Directory(then) = &top.root.body else { return Err(misfit()) };
                    // A snapshot does not record the quotas of its directory.
                    present.storage_policy = then.storage_policy;
                    before = Some(Inode { id, body: inode.body.clone(), ..top.root.clone() });
                }
                before.into_iter().for_each(|before| set_attributes(inode, before));
                for name in created {
                    let name = str::from_utf8(&name).map_err(|_| misfit())?;
                    entries.remove(name).ok_or_else(misfit)?;
                }
                deleted.iter().try_for_each(|entry| self.link(at, entry))?;
            }
            _ => return Err(misfit()),
        }
        Ok(())
    }
}

/// An entry without a name of its own refers to the inode's latest one, so that stays.
fn set_attributes(inode: &mut Inode, before: Inode) {
    *inode = Inode { name: std::mem::take(&mut inode.name), ..before };
}
