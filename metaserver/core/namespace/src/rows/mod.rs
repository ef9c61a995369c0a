//! The interface to the storage: reads committed rows, and describes the changes to write.
//!
//! The store crate implements [`Rows`] over RocksDB, and [`crate::MemoryRows`] in memory.

pub(crate) mod changes;
pub(crate) mod map;
pub mod memory;
pub mod merge;
pub(crate) mod metered;
pub mod parallel;

use std::borrow::Cow;
use std::ops::{Bound, ControlFlow};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use metafs_format::Form;

use self::changes::RowChanges;
use crate::acl::AclEntry;
use crate::batch::checksum::Checksums;
use crate::blocks::{BlockChanges, FileBlock};
use crate::error::RowsError;
use crate::inode::{Dentry, EntryName, Inode};
use crate::keys;
use crate::settings::Settings;
use crate::state::State;

/// A consistent read-only view of committed rows.
///
/// Implementations may cache decoded values. The default methods read and decode the rows.
pub trait Rows {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError>;

    /// Calls `visit` for the rows with `prefix`, from `from` on, in byte order, until it breaks.
    #[expect(clippy::type_complexity, reason = "a visitor of keys and values")]
    fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), RowsError>;

    /// Like [`Rows::scan`], but it may give up where many rows were deleted lately, because passing
    /// those takes time. Returns `false` if it has given up.
    #[expect(clippy::type_complexity, reason = "a visitor of keys and values")]
    fn try_scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<bool, RowsError> {
        self.scan(prefix, from, visit).map(|()| true)
    }

    fn inode(&self, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        read_inode(self, id)
    }

    fn dentry(&self, parent: u64, name: &[u8]) -> Result<Option<Dentry>, RowsError> {
        read_dentry(self, parent, name)
    }

    /// Like [`Rows::inode`], if the caller has the entry that points to the inode.
    ///
    /// The entry need not be committed. It only helps a cache to find the inode.
    fn inode_of(
        &self,
        _parent: u64,
        _name: &[u8],
        entry: Dentry,
    ) -> Result<Option<Arc<Inode>>, RowsError> {
        self.inode(entry.child)
    }

    /// The inode that a directory entry points to. Queries call it for each component of a path.
    fn child(&self, parent: u64, name: &[u8]) -> Result<Option<Arc<Inode>>, RowsError> {
        read_child(self, parent, name)
    }

    /// The inodes of all entries of a directory, sorted by name. Called only for small directories.
    fn children(&self, directory: u64) -> Result<Arc<Children>, RowsError> {
        read_children(self, directory)
    }

    /// The same for up to `limit` entries of a large directory after the name `after`.
    fn page(&self, directory: u64, after: &[u8], limit: usize) -> Result<Arc<Children>, RowsError> {
        read_page(self, directory, after, limit)
    }

    /// A block of a file, for a query.
    fn block(&self, file: u64, index: u32) -> Result<Option<FileBlock>, RowsError> {
        read_row(self, &keys::block(file, index))
    }

    /// Announces that a query will read the blocks of these files, so that a slow storage can load
    /// them together. Returns false if it has taken none, and the query should ask again later.
    fn expect_blocks(&self, _files: &mut dyn Iterator<Item = u64>) -> bool {
        true
    }

    fn settings(&self) -> Result<Cow<'_, Option<Arc<Settings>>>, RowsError> {
        read_settings(self).map(Cow::Owned)
    }

    fn state(&self) -> Result<Cow<'_, State>, RowsError> {
        read_state(self).map(Cow::Owned)
    }

    fn checksums(&self) -> Result<Checksums, RowsError> {
        Ok(Checksums::of(&*self.state()?))
    }
}

/// What an encoded page depends on besides its inodes: the format version, and the number of its
/// entries and of the remaining ones.
pub(crate) type PageShape = (metafs_format::Format, usize, u32);

/// Entries of a directory.
#[derive(Debug)]
pub struct Children {
    /// Sorted by name.
    pub inodes: Vec<Arc<Inode>>,
    /// Whether one of them is an encryption zone.
    pub(crate) has_zones: bool,
    /// See [`crate::Page::encoded`].
    pub(crate) encoded: OnceLock<(PageShape, Box<[u8]>)>,
}

impl Children {
    pub fn new(inodes: Vec<Arc<Inode>>) -> Arc<Self> {
        let has_zones = inodes.iter().any(|inode| inode.is_zone());
        Arc::new(Self { inodes, has_zones, encoded: OnceLock::new() })
    }

    /// Approximate bytes of memory, with the inodes and their encoded form.
    pub fn size(&self) -> usize {
        const NUMBERS: usize = 64;
        let texts = |inode: &Inode| inode.name.len() + inode.owner.len() + inode.group.len();
        let sizes = self.inodes.iter().map(|inode| inode.size() + texts(inode) + NUMBERS);
        size_of::<Self>() + sizes.sum::<usize>()
    }
}

/// The changes of a batch of commands, to be written atomically.
#[derive(Debug, Default)]
pub struct Changes {
    /// Prefixes of rows to delete before anything else is written.
    pub cleared: Vec<Vec<u8>>,
    /// Each key comes once.
    pub rows: RowChanges,
    /// The changed inodes, for caches; `None`: deleted, or to be read again.
    pub inodes: Vec<(u64, Option<Arc<Inode>>)>,
    /// The changed directory entries, for caches; `None`: deleted.
    pub dentries: Vec<(u64, EntryName, Option<Dentry>)>,
    /// Whether the rows come from an import or a restore. Then an entry and its inode may differ.
    pub is_bulk_load: bool,
    /// The settings if they changed, for caches.
    pub settings: Option<Arc<Settings>>,
    /// The state if it changed, for caches.
    pub state: Option<State>,
    /// Whether the change log must record the changed keys for the backup.
    pub log_for_backup: bool,
    /// Keys of rows that one command changed and a later one changed back, for the change log.
    ///
    /// Another replica may have ended a batch between the two, and uploaded that state.
    pub reverted: Vec<Vec<u8>>,
    /// The backup is complete up to this log index, so the change log may forget earlier changes.
    pub backed_up_index: Option<u64>,
    pub blocks: BlockChanges,
    pub retry_cache: RetryCacheUse,
}

/// How a batch has used the retry cache, for metrics.
#[derive(Clone, Copy, Debug, Default)]
pub struct RetryCacheUse {
    pub hits: u64,
    pub updates: u64,
}

/// Reads a row and decodes it.
pub(crate) fn read_row<R: Rows + ?Sized, T: Form>(
    rows: &R,
    key: &[u8],
) -> Result<Option<T>, RowsError> {
    rows.get(key)?.map(|value| keys::decode(key, &value)).transpose()
}

/// Reads an inode, with the row of its ACL if that is large.
///
/// # Errors
/// If a row cannot be read.
pub fn read_inode<R: Rows + ?Sized>(rows: &R, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
    let inode = read_row::<R, Inode>(rows, &keys::inode(id))?;
    inode.map(|inode| with_large_acl(rows, inode).map(Arc::new)).transpose()
}

/// Completes a decoded inode, if its ACL has a row of its own.
#[inline]
pub(crate) fn with_large_acl<R: Rows + ?Sized>(
    rows: &R,
    mut inode: Inode,
) -> Result<Inode, RowsError> {
    // During an import or a restore the row of the ACL may not exist yet.
    if inode.lacks_large_acl()
        && let Some(entries) = read_row::<R, Vec<AclEntry>>(rows, &keys::acl(inode.id))?
    {
        inode.acl = Some(entries.into());
    }
    Ok(inode)
}

/// Reads a directory entry.
///
/// # Errors
/// If the row cannot be read.
pub fn read_dentry<R: Rows + ?Sized>(
    rows: &R,
    parent: u64,
    name: &[u8],
) -> Result<Option<Dentry>, RowsError> {
    read_row(rows, &keys::dentry(parent, name))
}

/// Reads the inode that a directory entry points to.
///
/// # Errors
/// If a row cannot be read, or the entry has no inode.
pub fn read_child<R: Rows + ?Sized>(
    rows: &R,
    parent: u64,
    name: &[u8],
) -> Result<Option<Arc<Inode>>, RowsError> {
    follow(parent, name, rows.dentry(parent, name)?, |entry| rows.inode(entry.child))
}

/// Reads the inode of `entry`, if there is an entry.
#[inline]
pub(crate) fn follow(
    parent: u64,
    name: &[u8],
    entry: Option<Dentry>,
    read_inode: impl FnOnce(Dentry) -> Result<Option<Arc<Inode>>, RowsError>,
) -> Result<Option<Arc<Inode>>, RowsError> {
    let Some(entry) = entry else { return Ok(None) };
    read_inode(entry)?.ok_or_else(|| keys::dangling(parent, name, entry.child)).map(Some)
}

/// Reads a block of a file.
pub(crate) fn read_block<R: Rows + ?Sized>(
    rows: &R,
    inode: u64,
    index: u32,
) -> Result<FileBlock, RowsError> {
    let key = keys::block(inode, index);
    read_row(rows, &key)?.ok_or_else(|| keys::corrupt(&key, "missing".into()))
}

/// Reads the replicated settings.
///
/// # Errors
/// If the row cannot be read.
pub fn read_settings<R: Rows + ?Sized>(rows: &R) -> Result<Option<Arc<Settings>>, RowsError> {
    Ok(read_row(rows, keys::SETTINGS_KEY)?.map(Arc::new))
}

/// Reads the state. A new namespace has no such row yet.
///
/// # Errors
/// If the row cannot be read.
pub fn read_state<R: Rows + ?Sized>(rows: &R) -> Result<State, RowsError> {
    Ok(read_row(rows, keys::STATE_KEY)?.unwrap_or_else(State::initial))
}

/// Reads the inodes of all entries of a directory, sorted by name.
///
/// # Errors
/// If a row cannot be read, or an entry has no inode.
pub fn read_children<R: Rows + ?Sized>(
    rows: &R,
    directory: u64,
) -> Result<Arc<Children>, RowsError> {
    read_page(rows, directory, b"", usize::MAX)
}

/// Reads the inodes of up to `limit` entries of a directory, sorted by name, after the name `after`.
///
/// # Errors
/// As [`read_children`].
pub fn read_page<R: Rows + ?Sized>(
    rows: &R,
    directory: u64,
    after: &[u8],
    limit: usize,
) -> Result<Arc<Children>, RowsError> {
    let found = read_entries(rows, directory, after, limit)?;
    let mut page = Vec::with_capacity(found.len());
    for (name, entry) in found {
        let read = |entry| rows.inode_of(directory, &name, entry);
        page.extend(follow(directory, &name, Some(entry), read)?);
    }
    Ok(Children::new(page))
}

/// Reads up to `limit` entries of a directory, sorted by name, after the name `after`. An empty
/// name precedes all others.
///
/// # Errors
/// If a row cannot be read.
pub fn read_entries<R: Rows + ?Sized>(
    rows: &R,
    directory: u64,
    after: &[u8],
    limit: usize,
) -> Result<Vec<(Vec<u8>, Dentry)>, RowsError> {
    let (prefix, start) = (keys::dentry_prefix(directory), keys::dentry(directory, after));
    let mut found = Vec::new();
    let mut failed = None;
    // No entry has an empty name, so excluding `start` never skips one.
    rows.scan(&prefix, Bound::Excluded(&start), &mut |key, value| {
        match keys::decode::<Dentry>(key, value) {
            Ok(entry) => found.push((keys::dentry_name(key).to_vec(), entry)),
            Err(error) => failed = Some(error),
        }
        if failed.is_some() || found.len() >= limit {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    })?;
    match failed {
        Some(error) => Err(error),
        None => Ok(found),
    }
}
