//! Visits a tree with the blocks of its files, for `fsck` and `listCorruptFileBlocks`.
//!
//! Each step is one short query, so commands are applied in between. A walk remembers only its
//! position. It may miss entries that are renamed meanwhile, or visit them twice.
//!
//! A step resolves the path of that position once, and keeps only the names of its entries. So the
//! cost of an entry does not depend on its depth.

use std::sync::Arc;
use std::time::Instant;

use metafs_datanodes::Datanodes;
use metafs_namespace::blocks::{Block, FileBlock};
use metafs_namespace::inode::Inode;
use metafs_namespace::path::MAX_PATH_DEPTH;
use metafs_namespace::reply::FileStatus;
use metafs_namespace::snapshots::DOT_SNAPSHOT;
use metafs_namespace::{Caller, ErrorKind, Failure, FsError, path};

use crate::backend::{Backend, CommittedView};

/// A step ends when it has read about this many rows.
const STEP_ROWS: usize = 2000;
/// In a deep tree it reads so many for each level, since the next step resolves all levels again.
const LEVEL_ROWS: usize = 4;

/// Bytes of names that count as a further row. This limits the memory of a step.
const ROW_BYTES: usize = 256;
/// Checking and reporting a file takes about as long as reading so many rows.
const FILE_ROWS: usize = 3;
/// Entries that are listed at a time.
const PAGE: usize = 128;
/// Limits the memory of an ordinary user's walk to the root, the levels of the longest path, and
/// two more in a snapshot. Only renames make a deeper tree.
const MAX_LEVELS: usize = MAX_PATH_DEPTH + 3;

/// A file or a directory.
#[derive(Clone, Debug)]
pub struct Entry {
    pub path: String,
    pub status: FileStatus,
    /// Empty for directories and inline files.
    pub blocks: Vec<FileBlock>,
}

impl Entry {
    pub fn is_in_snapshot(&self) -> bool {
        self.status.file_ref().snapshot.is_some()
    }

    /// Returns the blocks that have neither an object nor enough good replicas, and expect none.
    /// It leaves accepted losses out.
    pub fn lost_blocks<'a>(&'a self, datanodes: &'a Datanodes) -> impl Iterator<Item = Block> + 'a {
        let now = Instant::now();
        let open = if self.status.under_construction { 2 } else { 0 };
        let (earlier, last) = self.blocks.split_at(self.blocks.len().saturating_sub(open));
        // A client may append to any block of a file in a snapshot.
        let settled = earlier.iter().filter(|stored| !stored.is_being_written());
        let recent = earlier.iter().filter(|stored| stored.is_being_written()).chain(last);
        let is_lost = move |stored: &&FileBlock| {
            let health = datanodes.health(*stored, self.status.replication, now);
            health.in_service + health.leaving < crate::needed_replicas(stored)
                && !datanodes.is_in_store(stored)
                && !stored.has_accepted_loss()
        };
        let settled = settled.filter(is_lost);
        // A new leader counts a block as missing only after it has checked all others too.
        // The replicas are counted last, because a report may arrive between the tests.
        let recent = recent.filter(move |last| {
            datanodes.is_recent_block_missing(last.block.id)
                || (!last.is_being_written() && !datanodes.is_finishing(last, now) && is_lost(last))
        });
        settled.chain(recent).map(|stored| stored.block)
    }
}

/// An [`Entry`] without its path.
struct Found {
    /// So many bytes of the path before are the path of its directory.
    shared: usize,
    status: FileStatus,
    blocks: Vec<FileBlock>,
}

/// The entries that one query has found.
#[derive(Default)]
pub struct Step {
    /// The path at which the step has started.
    start: String,
    found: std::vec::IntoIter<Found>,
    last: Option<Entry>,
}

impl Step {
    pub fn next_entry(&mut self) -> Option<&Entry> {
        let Found { shared, status, blocks } = self.found.next()?;
        let before = self.last.take().map(|entry| entry.path);
        let mut path = before.unwrap_or_else(|| std::mem::take(&mut self.start));
        path.truncate(shared);
        push_name(&mut path, &status.name);
        Some(self.last.insert(Entry { path, status, blocks }))
    }

    pub fn is_finished(&self) -> bool {
        self.found.as_slice().is_empty()
    }
}

/// Like [`path::join`], without a copy. The top of a walk has an empty name, which adds nothing.
pub fn push_name(path: &mut String, name: &str) {
    if !name.is_empty() && path != "/" {
        path.push('/');
    }
    path.push_str(name);
}

/// Visits each directory before its entries, and those in the order of their names.
#[derive(Clone, Debug)]
pub struct Walk {
    top: String,
    position: Position,
    has_snapshots: bool,
}

#[derive(Clone, Debug)]
enum Position {
    Start,
    Within { directory: String, after: String },
    End,
}

impl Walk {
    pub fn new(top: &str) -> Self {
        Self { top: top.to_owned(), position: Position::Start, has_snapshots: false }
    }

    /// Decides whether it visits the snapshots of a directory, which come before its entries.
    pub fn with_snapshots(self, has_snapshots: bool) -> Self {
        Self { has_snapshots, ..self }
    }

    pub fn top(&self) -> &str {
        &self.top
    }

    /// Continues an earlier walk after the file `last`.
    pub fn resume(top: &str, last: &str) -> Self {
        let position = match path::split(last) {
            Some((parent, name)) if path::starts_with(parent, top) => {
                Position::Within { directory: parent.to_owned(), after: name.to_owned() }
            }
            _ => Position::End,
        };
        Self { position, ..Self::new(top) }
    }

    /// Returns the next entries, which may be none; `None`: the walk has ended.
    ///
    /// # Errors
    /// FileNotFound if the top does not exist; AccessControl; Standby or Retriable.
    pub async fn next(
        &mut self,
        backend: &dyn Backend,
        caller: &Caller,
    ) -> Result<Option<Step>, FsError> {
        let (start, after) = match &self.position {
            Position::Start => (&self.top, ""),
            Position::Within { directory, after } => (directory, after.as_str()),
            Position::End => return Ok(None),
        };
        tokio::task::yield_now().await;
        let step = |view: &CommittedView<'_>| {
            backend.datanodes().follow_marks(|| view.damaged_replicas(), Instant::now())?;
            let mut cursor = Cursor {
                walk: self,
                view,
                datanodes: backend.datanodes(),
                caller,
                directory: start.clone(),
                after: after.to_owned(),
                levels: Vec::new(),
                found: Vec::new(),
                rows: 0,
            };
            let position = match cursor.advance()? {
                true => Position::Within { directory: cursor.directory, after: cursor.after },
                false => Position::End,
            };
            Ok((cursor.found, position))
        };
        let (found, position) = backend.query_uncached(step).await?;
        let step = Step { start: start.clone(), found: found.into_iter(), last: None };
        self.position = position;
        Ok(Some(step))
    }
}

/// A directory at or above the position.
struct Level {
    /// `None`: it has no more entries than those in `listed`, or it is gone.
    directory: Option<Arc<Inode>>,
    /// The next entries, in reverse order.
    listed: Vec<Arc<Inode>>,
}

impl Level {
    fn new(inode: Option<Arc<Inode>>) -> Self {
        Self { directory: inode.filter(|inode| inode.is_directory()), listed: Vec::new() }
    }
}

/// A walk during one query.
struct Cursor<'a, 'v> {
    walk: &'a Walk,
    view: &'a CommittedView<'v>,
    datanodes: &'a Datanodes,
    caller: &'a Caller,
    directory: String,
    /// The entry of `directory` that was visited last.
    after: String,
    /// From the root to `directory`.
    levels: Vec<Level>,
    found: Vec<Found>,
    rows: usize,
}

impl Cursor<'_, '_> {
    /// Returns false at the end of the walk.
    fn advance(&mut self) -> Result<bool, Failure> {
        if matches!(self.walk.position, Position::Start) && !self.visit_top()? {
            return Ok(false);
        }
        self.resolve()?;
        // At least half of the rows are read for new entries.
        let (start, mut budget) = (self.rows, STEP_ROWS.max(self.rows));
        while self.rows < start + budget {
            budget = budget.max(LEVEL_ROWS * self.levels.len().min(MAX_LEVELS));
            if self.levels.len() > MAX_LEVELS && !self.caller.superuser {
                let message = format!(
                    "{} is too deep: only a superuser can check more than {MAX_PATH_DEPTH} levels",
                    self.walk.top
                );
                return Err(FsError::new(ErrorKind::Io, message).into());
            }
            if let Some(inode) = self.next_inode()? {
                self.visit(&inode, &inode.name)?;
            } else if !self.leave()? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns whether the top is a directory.
    fn visit_top(&mut self) -> Result<bool, Failure> {
        let top = &self.walk.top;
        let missing =
            || FsError::new(ErrorKind::FileNotFound, format!("Path '{top}' does not exist"));
        let inode = self.view.find(self.caller, top)?.ok_or_else(missing)?;
        if !inode.is_directory() {
            // The caller has listed no directory, and needs the permission to read the file.
            self.view.read(self.caller, top, 0, Some(0))?;
        }
        self.visit(&inode, "")?;
        Ok(inode.is_directory())
    }

    fn resolve(&mut self) -> Result<(), Failure> {
        let chain = self.view.inodes_along(self.caller, &self.directory)?;
        let last_found = chain.iter().rposition(Option::is_some).unwrap_or(0);
        let has_one_entry = |inode: &Inode| inode.directory().is_some_and(|it| it.children == 1);
        self.levels.clear();
        for (index, inode) in chain.into_iter().enumerate() {
            // No entry follows the only one of a directory.
            let open = inode.filter(|inode| index == last_found || !has_one_entry(inode));
            self.levels.push(Level::new(open));
        }
        self.rows += self.levels.len();
        if let Some(level) = self.levels.last_mut().filter(|level| level.directory.is_none()) {
            // `/.reserved` has entries, but no inode.
            let after = Some(self.after.as_bytes());
            let page = self.view.page(self.caller, &self.directory, after, PAGE)?;
            let inodes = page.iter().flat_map(|page| page.inodes());
            level.listed.extend(inodes.filter(|inode| inode.is_directory()).rev().cloned());
        }
        Ok(())
    }

    fn next_inode(&mut self) -> Result<Option<Arc<Inode>>, Failure> {
        let Some(level) = self.levels.last_mut() else { return Ok(None) };
        if level.listed.is_empty()
            && let Some(inode) = level.directory.take()
        {
            let at = (self.directory.as_str(), &*inode);
            let page = self.view.page_in(self.caller, at, &self.after, PAGE)?;
            level.listed.extend(page.inodes().iter().rev().cloned());
            level.directory = (page.remaining > 0).then_some(inode);
            self.rows += 1 + level.listed.len();
        }
        Ok(level.listed.pop())
    }

    /// Adds an entry. For a directory, the position moves to its snapshots or its entries.
    fn visit(&mut self, inode: &Arc<Inode>, name: &str) -> Result<(), Failure> {
        let (status, blocks) = (FileStatus::of(inode, name), self.blocks_of(inode)?);
        let names = name.len() + status.owner.len() + status.group.len();
        self.rows += names / ROW_BYTES + blocks.len();
        self.found.push(Found { shared: self.directory.len(), status, blocks });
        if !inode.is_directory() {
            self.rows += FILE_ROWS;
            name.clone_into(&mut self.after);
            return Ok(());
        }
        push_name(&mut self.directory, name);
        self.after.clear();
        self.levels.push(Level::new(Some(inode.clone())));
        if inode.id == 0 {
            // It has no row, so only its path leads to its entries.
            self.resolve()?;
        } else if self.walk.has_snapshots
            && inode.is_snapshottable()
            && inode.snapshot().is_none()
            && let Some(snapshots) =
                self.view.find(self.caller, &path::join(&self.directory, DOT_SNAPSHOT))?
        {
            self.visit(&snapshots, DOT_SNAPSHOT)?;
        }
        Ok(())
    }

    /// A listing with locations shows the same blocks, so no more permission is needed.
    fn blocks_of(&self, inode: &Inode) -> Result<Vec<FileBlock>, Failure> {
        if inode.is_directory() {
            return Ok(Vec::new());
        }
        let mut file = self.view.blocks_of(inode, 0, u64::MAX)?;
        if !file.under_construction {
            crate::block_backup::fall_back_to_object(self.datanodes, &mut file);
        }
        Ok(file.blocks.into_iter().map(|(_, block)| block).collect())
    }

    /// Moves the position behind its directory. Returns false if that is the top.
    fn leave(&mut self) -> Result<bool, Failure> {
        let above = path::split(&self.directory).filter(|_| self.directory != self.walk.top);
        let Some((parent, name)) = above else { return Ok(false) };
        let (length, leaves_snapshots) = (parent.len(), name == DOT_SNAPSHOT);
        self.after = if leaves_snapshots { String::new() } else { name.to_owned() };
        self.directory.truncate(length);
        self.levels.pop();
        // A path into a snapshot passes a former version of the snapshottable directory.
        if leaves_snapshots || self.directory == "/.reserved" {
            self.resolve()?;
        }
        Ok(true)
    }
}
