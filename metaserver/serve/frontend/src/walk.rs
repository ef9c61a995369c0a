//! Visits a tree with the blocks of its files, for `fsck` and `listCorruptFileBlocks`.
//!
//! Each step is one short query, so commands are applied in between. A walk remembers only its
//! position. It may miss entries that are renamed meanwhile, or visit them twice.

use std::time::Instant;

use metafs_datanodes::Datanodes;
use metafs_namespace::blocks::{Block, FileBlock};
use metafs_namespace::inode::Kind;
use metafs_namespace::reply::FileStatus;
use metafs_namespace::snapshots::DOT_SNAPSHOT;
use metafs_namespace::{Caller, ErrorKind, Failure, FsError, path};

use crate::backend::{Backend, CommittedView};
use crate::snapshots;

/// A step ends when it has read about this many rows.
const STEP_ROWS: usize = 2000;

/// Bytes of a path that count as a row. This limits the memory of a step.
const ROW_BYTES: usize = 32;

/// Entries that are listed at a time. Those after a directory are listed again later.
const PAGE: usize = 32;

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

    /// Returns the blocks that have neither an object nor a good live replica, and expect none.
    /// It leaves accepted losses out.
    pub fn lost_blocks<'a>(&'a self, datanodes: &'a Datanodes) -> impl Iterator<Item = Block> + 'a {
        let now = Instant::now();
        // A client may append to the last block of a file in a snapshot.
        let is_appended_to = self.blocks.last().is_some_and(FileBlock::is_being_written);
        let recent = if self.status.under_construction { 2 } else { is_appended_to.into() };
        let (settled, recent) = self.blocks.split_at(self.blocks.len().saturating_sub(recent));
        let settled = settled.iter().filter(move |stored| {
            let health = datanodes.health(&stored.block, self.status.replication, now);
            health.in_service + health.leaving == 0
                && !datanodes.is_in_store(stored)
                && !stored.has_accepted_loss()
        });
        let recent = recent.iter().filter(|last| datanodes.is_recent_block_missing(last.block.id));
        settled.chain(recent).map(|stored| stored.block)
    }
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
    Within { directory: String, after: Option<String> },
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
        let mut walk = Self::new(top);
        walk.leave(last);
        walk
    }

    /// Returns the next entries, which may be none; `None`: the walk has ended.
    ///
    /// # Errors
    /// FileNotFound if the top does not exist; AccessControl; Standby or Retriable.
    pub async fn next(
        &mut self,
        backend: &dyn Backend,
        caller: &Caller,
    ) -> Result<Option<Vec<Entry>>, FsError> {
        if matches!(self.position, Position::End) {
            return Ok(None);
        }
        tokio::task::yield_now().await;
        let step = |view: &CommittedView<'_>| {
            let mut walk = self.clone();
            Ok((walk.step(view, backend.datanodes(), caller)?, walk.position))
        };
        let (entries, position) = backend.query_uncached(step).await?;
        self.position = position;
        Ok(Some(entries))
    }

    fn step(
        &mut self,
        view: &CommittedView<'_>,
        datanodes: &Datanodes,
        caller: &Caller,
    ) -> Result<Vec<Entry>, Failure> {
        let (mut entries, mut rows) = (Vec::new(), 0);
        while rows < STEP_ROWS {
            let page = match self.position.clone() {
                Position::Start => vec![self.top_entry(view, caller)?],
                Position::Within { directory, after } => {
                    let page = list(view, caller, &directory, after.as_deref())?;
                    rows += cost(&directory) + page.len();
                    if page.is_empty() {
                        self.leave(&directory);
                    }
                    page
                }
                Position::End => break,
            };
            for (path, status) in page {
                rows += cost(&path);
                if status.kind == Kind::Directory {
                    self.enter(
                        view,
                        caller,
                        Entry { path, status, blocks: Vec::new() },
                        &mut entries,
                    )?;
                    break;
                }
                self.leave(&path);
                // A listing with locations shows the same blocks, so no more permission is needed.
                let mut file = view.inode_blocks(status.file_ref(), 0, u64::MAX)?;
                if let Some(file) = file.as_mut().filter(|file| !file.under_construction) {
                    crate::file_end::fall_back_to_object(datanodes, file);
                }
                let blocks = file.into_iter().flat_map(|file| file.blocks);
                let blocks: Vec<_> = blocks.map(|(_, block)| block).collect();
                rows += blocks.len();
                entries.push(Entry { path, status, blocks });
                if rows >= STEP_ROWS {
                    break;
                }
            }
        }
        Ok(entries)
    }

    /// Visits a directory, and moves the position to the start of its snapshots or its entries.
    fn enter(
        &mut self,
        view: &CommittedView<'_>,
        caller: &Caller,
        entry: Entry,
        entries: &mut Vec<Entry>,
    ) -> Result<(), Failure> {
        let mut directory = entry.path.clone();
        let has_snapshots =
            self.has_snapshots && entry.status.is_snapshottable && !snapshots::is_below(&directory);
        entries.push(entry);
        if has_snapshots {
            directory = path::join(&directory, DOT_SNAPSHOT);
            let entry = |status| Entry { path: directory.clone(), status, blocks: Vec::new() };
            entries.extend(view.file_status(caller, &directory)?.map(entry));
        }
        self.position = Position::Within { directory, after: None };
        Ok(())
    }

    fn top_entry(
        &self,
        view: &CommittedView<'_>,
        caller: &Caller,
    ) -> Result<(String, FileStatus), Failure> {
        let top = &self.top;
        let missing =
            || FsError::new(ErrorKind::FileNotFound, format!("Path '{top}' does not exist"));
        let status = view.file_status(caller, top)?.ok_or_else(missing)?;
        if status.kind == Kind::File {
            // The caller has listed no directory, and needs the permission to read the file.
            view.read(caller, top, 0, Some(0))?;
        }
        Ok((top.clone(), status))
    }

    /// Moves the position behind `visited` and everything below it.
    fn leave(&mut self, visited: &str) {
        self.position = match path::split(visited) {
            Some((parent, name)) if path::starts_with(parent, &self.top) => {
                let after = (name != DOT_SNAPSHOT).then(|| name.to_owned());
                Position::Within { directory: parent.to_owned(), after }
            }
            _ => Position::End,
        };
    }
}

fn cost(path: &str) -> usize {
    1 + path::components(path).count() + path.len() / ROW_BYTES
}

/// Returns the next entries of a directory with their paths; none if the directory is gone.
fn list(
    view: &CommittedView<'_>,
    caller: &Caller,
    directory: &str,
    after: Option<&str>,
) -> Result<Vec<(String, FileStatus)>, Failure> {
    let page = view.list(caller, directory, after.map(str::as_bytes), PAGE)?;
    let entries = page.into_iter().flat_map(|page| page.entries);
    // A file that has replaced the directory is listed without a name.
    let named = entries.filter(|status| !status.name.is_empty());
    Ok(named.map(|status| (path::join(directory, &status.name), status)).collect())
}
