//! The snapshots of an image.
//!
//! HDFS records what an inode was before its first change after a snapshot, as a *diff* under that
//! snapshot's id. To see an inode in a snapshot, apply its diffs from that id on, the newest first.

use super::inode::Inode;
use super::messages::{self, Block, DiffsHead, SnapshotsHead};
use super::section::{LIST_RECORD, Section, USUAL_RECORD, unpack};
use super::{Image, ImageError, Problem, until_error};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Snapshots {
    /// The id of the next snapshot. The first one has 0.
    pub next_id: u32,
    /// The directories that allow snapshots.
    pub roots: Vec<u64>,
    pub list: Vec<Snapshot>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot {
    pub id: u32,
    /// The attributes of its directory, with the snapshot's name.
    pub root: Inode,
}

/// The diffs of one inode, the newest first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diffs {
    pub id: u64,
    pub list: Vec<Diff>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diff {
    pub snapshot: u32,
    /// The former attributes if they have changed, without blocks.
    pub before: Option<Box<Inode>>,
    pub change: Change,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    File {
        /// The former length.
        length: u64,
        /// The former blocks if the file was truncated.
        blocks: Vec<Block>,
    },
    Directory {
        /// Whether [`Snapshot::root`] has the former attributes.
        is_root: bool,
        /// The names of the entries that are newer than the snapshot.
        created: Vec<Vec<u8>>,
        /// The entries that were deleted or renamed.
        deleted: Vec<Entry>,
    },
}

/// An entry of a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    pub id: u64,
    /// Its name before a rename; `None`: that of the inode.
    pub name: Option<Vec<u8>>,
}

/// Entries refer to renamed inodes by an index.
pub(super) fn referred(references: &[Entry], index: u64) -> Result<&Entry, Problem> {
    let found = usize::try_from(index).ok().and_then(|index| references.get(index));
    found.ok_or_else(|| Problem::Damaged(format!("the reference {index} is missing")))
}

impl Image {
    /// # Errors
    /// If the section is damaged.
    pub fn snapshots(&self) -> Result<Snapshots, ImageError> {
        self.read_snapshots().map_err(|problem| self.error(problem))
    }

    fn read_snapshots(&self) -> Result<Snapshots, Problem> {
        let mut section = self.section("SNAPSHOT");
        let head: SnapshotsHead = section.next(USUAL_RECORD)?.unwrap_or_default();
        let mut list = Vec::new();
        for _ in 0..head.count {
            let messages::Snapshot { id, root } = section.expect()?;
            list.push(Snapshot { id, root: self.strings.inode(root)? });
        }
        section.end()?;
        Ok(Snapshots { next_id: head.next_id, roots: head.roots, list })
    }

    pub(super) fn read_references(&self) -> Result<Vec<Entry>, Problem> {
        let mut section = self.section("INODE_REFERENCE");
        let mut references = Vec::new();
        while let Some(stored) = section.next::<messages::Reference>(USUAL_RECORD)? {
            if stored.id == 0 {
                return Err(section.damaged("has an invalid record"));
            }
            let name = stored.destination_snapshot.is_none().then_some(stored.name);
            references.push(Entry { id: stored.id, name });
        }
        Ok(references)
    }

    /// Reads the diffs of all inodes that have changed since a snapshot.
    ///
    /// # Errors
    /// If a section is damaged. The iterator ends after its first error.
    pub fn diffs(&self) -> Result<impl Iterator<Item = Result<Diffs, ImageError>>, ImageError> {
        let references = self.read_references().map_err(|problem| self.error(problem))?;
        let mut section = self.section("SNAPSHOT_DIFF");
        Ok(until_error(self, move || {
            let Some(DiffsHead { kind, id, count }) = section.next(USUAL_RECORD)? else {
                return Ok(None);
            };
            let mut list: Vec<Diff> = Vec::new();
            for _ in 0..count {
                let diff = match kind {
                    1 => self.file_diff(&mut section, id)?,
                    2 => self.directory_diff(&mut section, id, &references)?,
                    _ => return Err(section.damaged("has an unknown type of diff")),
                };
                if list.last().is_some_and(|newer| newer.snapshot <= diff.snapshot) {
                    return Err(section.damaged(&format!("has unsorted diffs of inode {id}")));
                }
                list.push(diff);
            }
            Ok(Some(Diffs { id, list }))
        }))
    }

    fn file_diff(&self, section: &mut Section<'_>, id: u64) -> Result<Diff, Problem> {
        let messages::FileDiff { snapshot, length, name, before, blocks } = section.expect()?;
        let before = before.map(|file| self.strings.file(id, name, file)).transpose()?;
        Ok(Diff { snapshot, before: before.map(Box::new), change: Change::File { length, blocks } })
    }

    fn directory_diff(
        &self,
        section: &mut Section<'_>,
        id: u64,
        references: &[Entry],
    ) -> Result<Diff, Problem> {
        let stored: messages::DirectoryDiff = section.expect_within(LIST_RECORD)?;
        let plain = unpack(&stored.deleted).map(|id| Ok(Entry { id: id?, name: None }));
        let renamed = unpack(&stored.deleted_references);
        let entries = plain.chain(renamed.map(|at| referred(references, at?).cloned()));
        let limit = self.inode_count as usize;
        let deleted = entries.take(limit + 1).collect::<Result<Vec<_>, _>>()?;
        if deleted.len().max(stored.created as usize) > limit {
            return Err(section.damaged("has more entries than there are inodes"));
        }
        let names = (0..stored.created).map(|_| Ok(section.expect::<messages::Created>()?.name));
        let created = names.collect::<Result<_, Problem>>()?;
        let before = stored.before.map(|before| self.strings.directory(id, stored.name, before));
        let change = Change::Directory { is_root: stored.is_root, created, deleted };
        Ok(Diff { snapshot: stored.snapshot, before: before.transpose()?.map(Box::new), change })
    }
}
