//! Lists snapshots, and resolves the paths and the blocks in them.

use std::sync::Arc;

use crate::blocks::scan::scan_while;
use crate::blocks::{Block, BlockOwner, FileBlock, FileBlocks};
use crate::caller::Caller;
use crate::error::{ErrorKind, Failure, RowsError};
use crate::inode::{Inode, ROOT};
use crate::path::resolve::{Committed, ResolvedPath};
use crate::permission::access::Access;
use crate::reply::FileStatus;
use crate::rows::{Rows, read_block, read_row};
use crate::settings::Settings;
use crate::snapshots::covers::{CoverFinder, newest_below};
use crate::snapshots::keys::{Section, by_id, by_name, lost, old_parts, versions};
use crate::snapshots::saved::{Lost, Saved};
use crate::snapshots::versions::{Version, find_snapshot};
use crate::snapshots::{
    DOT_SNAPSHOT, FileRef, ListedSnapshot, Snapshot, SnapshotCounts, SnapshotRef, Snapshottable,
    is_holder,
};
use crate::view::View;
use crate::{keys, path};

/// A step through the snapshottable directories ends after so many, or so many bytes of paths.
const STEP_ROOTS: usize = 250;
const STEP_BYTES: usize = 8 << 10;

/// What clients see as the directory `.snapshot`.
fn dot_snapshot(root: &Inode) -> Arc<Inode> {
    let mut inode = Inode::root(&Settings::default(), 0);
    (inode.id, inode.parent, inode.name) = (0, root.id, DOT_SNAPSHOT.into());
    (inode.owner, inode.group, inode.permission) = ("".into(), "".into(), 0o777);
    Arc::new(inode)
}

impl Inode {
    /// Whether this is a directory `.snapshot`, which has no row.
    #[inline]
    pub(crate) fn is_dot_snapshot(&self) -> bool {
        self.id == 0 && self.name == DOT_SNAPSHOT
    }
}

impl<'a, R: Rows + ?Sized> View<'a, R> {
    /// The rows that belong to an inode which a query has found.
    #[inline]
    pub(crate) fn rows_of(&self, inode: &Inode) -> Version<'a, R> {
        Version { rows: self.rows, snapshot: inode.snapshot() }
    }

    /// The rows of the snapshot that an inode was read from, or else the live ones.
    pub fn version_of(&self, inode: &Inode) -> impl Rows + use<'a, R> {
        self.rows_of(inode)
    }

    pub(crate) fn snapshot(&self, snapshot: SnapshotRef) -> Result<Option<Snapshot>, RowsError> {
        read_row(self.rows, &by_id(snapshot))
    }

    /// Reads an inode without a permission check. `None`: it does not exist, or its snapshot.
    ///
    /// # Errors
    /// If rows cannot be read.
    #[inline]
    pub fn inode(&self, file: impl Into<FileRef>) -> Result<Option<Arc<Inode>>, RowsError> {
        match file.into() {
            FileRef { inode, snapshot: None } => self.rows.inode(inode),
            FileRef { snapshot: Some(at), .. } if self.snapshot(at)?.is_none() => Ok(None),
            FileRef { inode, snapshot } => Version { rows: self.rows, snapshot }.inode(inode),
        }
    }

    /// The directory `.snapshot/NAME`.
    fn top_of(&self, root: u64, snapshot: &Snapshot) -> Result<Arc<Inode>, RowsError> {
        let at = SnapshotRef { root, id: snapshot.id };
        let top = Version { rows: self.rows, snapshot: Some(at) }.inode(root)?;
        let top = top.ok_or_else(|| keys::corrupt(&by_id(at), "it has no directory".into()))?;
        let (name, mtime) = (snapshot.name.as_str().into(), snapshot.time_ms);
        let counts_by_type = top.counts_by_type || top.storage_policy == 0;
        let top = Inode { name, mtime, counts_by_type, ..Arc::unwrap_or_clone(top) };
        Ok(Arc::new(Inode { storage_policy: snapshot.storage_policy, ..top }))
    }

    /// Continues with a path whose next name is `.snapshot`, at a snapshottable directory.
    #[cold]
    pub(crate) fn enter_snapshot(&self, resolved: &mut ResolvedPath<'_>) -> Result<(), RowsError> {
        let ResolvedPath { names, inodes, .. } = resolved;
        let Some(root) = inodes.last().cloned() else { return Ok(()) };
        inodes.push(dot_snapshot(&root));
        let [name, below @ ..] = &names[inodes.len() - 1..] else { return Ok(()) };
        let found = find_snapshot(&mut Committed(self.rows), root.id, name)?;
        let mut next = found.map(|snapshot| self.top_of(root.id, &snapshot)).transpose()?;
        if let Some((top, [.., live, _])) = next.as_ref().zip(Some(&mut inodes[..])) {
            // As in HDFS, the way in needs the rights that the directory granted at that time.
            *live = top.clone();
        }
        let mut below = below.iter();
        while let Some(inode) = next.take() {
            if let Some(name) = below.next().filter(|_| inode.is_directory()) {
                next = self.rows_of(&inode).child(inode.id, name.as_bytes())?;
            }
            inodes.push(inode);
        }
        Ok(())
    }

    /// Up to `limit` snapshots of a root, sorted by name, each with its directory. It checks no
    /// permission.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn snapshots_of(
        &self,
        root: u64,
        after: &[u8],
        limit: usize,
    ) -> Result<Vec<(Snapshot, Arc<Inode>)>, RowsError> {
        let (start, mut ids) = (by_name(root, after), Vec::new());
        self.scan_while(&Section::ByName.key(root), &start, |key, value| {
            if key != start && ids.len() < limit {
                ids.push(keys::decode(key, value)?);
            }
            Ok(ids.len() < limit)
        })?;
        let read = |id| {
            let missing = || keys::corrupt(&by_id(SnapshotRef { root, id }), "missing".into());
            let snapshot = self.snapshot(SnapshotRef { root, id })?.ok_or_else(missing)?;
            self.top_of(root, &snapshot).map(|top| (snapshot, top))
        };
        ids.into_iter().map(read).collect()
    }

    fn readable_root(&self, caller: &Caller, path: &str) -> Result<u64, Failure> {
        self.at(caller, path, |resolved| {
            self.check_target(caller, resolved, Access::READ)?;
            Ok(resolved.snapshottable()?.id)
        })
    }

    /// `getSnapshotListing`: up to `limit` snapshots, sorted by name, after the name `after`.
    ///
    /// # Errors
    /// FileNotFound; PathIsNotDirectory; AccessControl; Snapshot.
    pub fn snapshots(
        &self,
        caller: &Caller,
        path: &str,
        after: &str,
        limit: usize,
    ) -> Result<Vec<ListedSnapshot>, Failure> {
        let root = match self.readable_root(caller, path) {
            // The root has an empty list until snapshots are allowed.
            Err(Failure::Fs(error)) if error.kind == ErrorKind::Snapshot && path == "/" => ROOT,
            found => found?,
        };
        let describe = |(snapshot, top): (Snapshot, Arc<Inode>)| {
            let lost: Lost = read_row(self.rows, &lost(snapshot.id, root))?.unwrap_or_default();
            let status = FileStatus::of(&top, &snapshot.name);
            Ok(ListedSnapshot { snapshot, status, kept: lost.held.all.usage() })
        };
        self.snapshots_of(root, after.as_bytes(), limit)?.into_iter().map(describe).collect()
    }

    /// The snapshots of a directory that belong to a schedule, the oldest first.
    ///
    /// # Errors
    /// As [`Self::snapshots`].
    pub fn scheduled_snapshots(
        &self,
        caller: &Caller,
        path: &str,
    ) -> Result<Vec<Snapshot>, Failure> {
        let (prefix, mut found) = (Section::ById.key(self.readable_root(caller, path)?), vec![]);
        self.scan_while(&prefix, &prefix, |key, value| {
            let snapshot: Snapshot = keys::decode(key, value)?;
            found.extend(snapshot.schedule.is_some().then_some(snapshot));
            Ok(true)
        })?;
        found.reverse();
        Ok(found)
    }

    /// `getSnapshottableDirListing`: those that the caller owns, or all for a superuser.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn snapshottable(&self, caller: &Caller) -> Result<Vec<Snapshottable>, RowsError> {
        let (mut all, mut next) = (Vec::new(), Some(0));
        while let Some(start) = next {
            let found;
            (found, next) = self.snapshottable_from(caller, start)?;
            all.extend(found);
        }
        all.sort_by(|a, b| path::split(&a.path).cmp(&path::split(&b.path)));
        Ok(all)
    }

    /// A short step of [`Self::snapshottable`], by inode id from `start` on. Also returns the start
    /// of the next step, if there is one.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn snapshottable_from(
        &self,
        caller: &Caller,
        start: u64,
    ) -> Result<(Vec<Snapshottable>, Option<u64>), RowsError> {
        let (mut ids, mut found, mut bytes) = (Vec::new(), Vec::new(), 0);
        self.scan_while(&Section::Roots.prefix(), &Section::Roots.key(start), |key, _| {
            ids.extend(keys::trailing_id(key));
            Ok(ids.len() <= STEP_ROOTS)
        })?;
        for (count, id) in ids.into_iter().enumerate() {
            if count == STEP_ROOTS || bytes > STEP_BYTES {
                return Ok((found, Some(id)));
            }
            if let Some(root) = self.rows.inode(id)?
                && (caller.superuser || root.owner == caller.user)
                && let Some(path) = self.path_of(id)?
            {
                let (status, fields) = (FileStatus::of(&root, &root.name), root.snapshots.get());
                let (snapshots, kept) = (fields.snapshots, fields.held.all.usage());
                bytes += path.len();
                found.push(Snapshottable { path, status, snapshots, kept });
            }
        }
        Ok((found, None))
    }

    /// Returns the counts of the whole namespace, in O(1).
    ///
    /// # Errors
    /// If the root cannot be read.
    pub fn snapshot_counts(&self) -> Result<SnapshotCounts, RowsError> {
        let Some(top) = self.rows.inode(ROOT)? else { return Ok(SnapshotCounts::default()) };
        let fields = top.snapshots.get();
        Ok(SnapshotCounts {
            directories: top.snapshots.roots(),
            snapshots: fields.snapshots,
            merging: fields.counters.merging,
            kept: fields.held.all.usage(),
        })
    }

    /// The path of an inode below `.snapshot`; `None`: the snapshot lacks it, or is deleted.
    pub(crate) fn path_in(&self, at: SnapshotRef, id: u64) -> Result<Option<String>, RowsError> {
        let Some((snapshot, root)) = self.snapshot(at)?.zip(self.path_of(at.root)?) else {
            return Ok(None);
        };
        let top = path::join(&path::join(&root, DOT_SNAPSHOT), &snapshot.name);
        let below = Version { rows: self.rows, snapshot: Some(at) }.path_below(at.root, id)?;
        Ok(below.map(|below| if below.is_empty() { top } else { path::join(&top, &below) }))
    }

    /// Returns a path under which clients can read the file of a block: the live one, or else one
    /// in a snapshot. `None`: it is deleted, and no snapshot has it.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn visible_path(&self, file: u64) -> Result<Option<String>, RowsError> {
        let (live, tree) = (self.short_path_of(file)?, &mut Committed(self.rows));
        if live.is_some() || self.snapshot_counts()?.snapshots == 0 {
            return Ok(live);
        }
        let covers = CoverFinder::default().find(tree, file)?;
        let mut places = Vec::from_iter(covers.iter().map(|(cover, at)| (*at, cover.from, file)));
        let held = is_holder(file).then(|| self.rows.block(file, 0)).transpose()?.flatten();
        for hold in held.iter().flat_map(FileBlock::holds) {
            // The file has changed when it gave the block up.
            let prefix = versions(hold.root, &keys::inode(hold.file));
            self.scan_while(&prefix, &prefix, |key, value| {
                let at = old_parts(key).map(|(_, id)| SnapshotRef { root: hold.root, id });
                let Saved { from, .. } = keys::decode(key, value)?;
                places.extend(at.map(|at| (at, from, hold.file)));
                Ok(true)
            })?;
        }
        for (SnapshotRef { root, id }, from, file) in places {
            // A cover may include snapshots that lack the file.
            let mut until = id.saturating_add(1);
            while let Some(found) =
                newest_below(tree, root, until)?.filter(|it| it.id >= from && it.horizon > file)
            {
                if let Some(path) = self.path_in(SnapshotRef { root, id: found.id }, file)? {
                    return Ok(Some(path));
                }
                until = found.id;
            }
        }
        Ok(None)
    }

    /// Adds the blocks that overlap `start..end` of a file in a snapshot.
    ///
    /// Each is the present row of its block, so that its replicas can be found. It may have grown
    /// since.
    pub(crate) fn add_snapshot_blocks(
        &self,
        inode: &Inode,
        (start, end): (u64, u64),
        found: &mut FileBlocks,
    ) -> Result<(), RowsError> {
        let (prefix, mut blocks, mut position) = (keys::block_prefix(inode.id), Vec::new(), 0_u64);
        scan_while(&self.rows_of(inode), &prefix, &prefix, |key, value| {
            let FileBlock { block, .. } = keys::decode(key, value)?;
            let first = position;
            position = position.saturating_add(block.length);
            blocks.extend((block.length > 0).then_some((first, position, block)));
            Ok(position < found.length)
        })?;
        let mut locate = |(first, last, saved): &(u64, u64, Block)| {
            let present = self.present_block(saved)?;
            if present.block.length > saved.length || !present.is_finished() {
                found.appended.insert(*first, found.length.min(*last).saturating_sub(*first));
            }
            Ok::<_, RowsError>((*first, present))
        };
        let wanted = blocks.iter().filter(|(first, last, _)| *first < end && *last > start);
        found.blocks = wanted.map(&mut locate).collect::<Result<_, _>>()?;
        found.last = blocks.last().map(locate).transpose()?;
        Ok(())
    }

    fn present_block(&self, saved: &Block) -> Result<FileBlock, RowsError> {
        let read = |id| {
            let key = keys::block_owner(id);
            let missing = || keys::corrupt(&key, "a snapshot has this block, but no file".into());
            let BlockOwner { file, index } = read_row(self.rows, &key)?.ok_or_else(missing)?;
            read_block(self.rows, file, index)
        };
        let block = read(saved.id)?;
        // Until DataNodes have made a copy, its bytes are at the start of its source.
        let present = block.copy_of().map_or(Ok(block), |source| read(source.id))?;
        if present.block.length >= saved.length {
            return Ok(present);
        }
        // Its end is lost. No replica and no object has this version, so it shows as damaged.
        let mut longer = FileBlock::committed(Block { length: saved.length, ..present.block });
        longer.striping = present.striping;
        let FileBlock { mark, line, lost_from, .. } = present;
        Ok(if lost_from.is_some() { FileBlock { mark, line, lost_from, ..longer } } else { longer })
    }
}
