//! Lists directories. Small ones are read at once, and others page by page.

use std::ops::Range;
use std::sync::Arc;

use metafs_format::Format;

use super::View;
use crate::caller::Caller;
use crate::erasure_coding::{Scheme, nearest};
use crate::error::{ErrorKind, Failure, FsError};
use crate::inode::Inode;
use crate::path;
use crate::path::reserved;
use crate::path::resolve::ResolvedPath;
use crate::permission::access::Access;
use crate::reply::{FileStatus, Listing};
use crate::rows::{Children, Rows};
use crate::snapshots::DOT_SNAPSHOT;
use crate::zones::ZoneKey;

/// Limit of entries in a small directory.
const SMALL: u32 = 128;

/// A page of a listing. It shares its inodes with the storage's cache.
pub struct Page {
    children: Arc<Children>,
    range: Range<usize>,
    /// The path is a file. It is the only entry, and has an empty name.
    is_file: bool,
    /// See [`Listing::remaining`].
    pub remaining: u32,
    /// The format version of the cluster, on which the encoding may depend.
    pub format: Format,
}

impl Page {
    /// The inode and the name of each entry.
    pub fn entries(&self) -> impl ExactSizeIterator<Item = (&Inode, &str)> {
        let inodes = self.children.inodes.get(self.range.clone()).unwrap_or_default();
        inodes.iter().map(|inode| (&**inode, if self.is_file { "" } else { inode.name.as_str() }))
    }

    /// The inodes of a directory's entries, for [`View::page_in`].
    pub fn inodes(&self) -> &[Arc<Inode>] {
        self.children.inodes.get(self.range.clone()).unwrap_or_default()
    }

    /// Shows the scheme that subdirectories inherit. The cache must not keep it, because it can
    /// change above the directory.
    #[inline]
    pub(super) fn under_scheme(self, scheme: Option<Scheme>) -> Self {
        if scheme.is_none() || !self.inodes().iter().any(|inode| inode.inherits_scheme()) {
            return self;
        }
        let inodes = Vec::from_iter(self.inodes().iter().map(|it| it.clone().under_scheme(scheme)));
        Self { range: 0..inodes.len(), children: Children::new(inodes), ..self }
    }

    /// Encodes the page. All callers must pass the same function: the bytes are kept for as long as
    /// the storage caches the inodes.
    pub fn encoded(&self, encode: fn(&Self) -> Vec<u8>) -> Vec<u8> {
        if self.range.start > 0 {
            return encode(self);
        }
        let own = (self.format, self.range.len(), self.remaining);
        let (shape, bytes) = self.children.encoded.get_or_init(|| (own, encode(self).into()));
        if *shape == own { bytes.to_vec() } else { encode(self) }
    }
}

/// The start of a listing that omits all names before `name`. No name has the byte 255.
fn right_before(name: &str) -> Vec<u8> {
    let mut start = name.as_bytes().to_vec();
    if let Some(lower) = start.pop().and_then(|last| last.checked_sub(1)) {
        start.extend([lower, u8::MAX]);
    }
    start
}

impl<R: Rows + ?Sized> View<'_, R> {
    /// `getListing`: up to `limit` entries after `start_after`; `None`: the path does not exist.
    ///
    /// For a file it returns one entry with an empty name. In a snapshot, a page can be shorter than
    /// `limit`, and the last one can be empty; see [`View::pass_other_entries`].
    ///
    /// # Errors
    /// AccessControl.
    pub fn list(
        &self,
        caller: &Caller,
        path: &str,
        start_after: Option<&[u8]>,
        limit: usize,
    ) -> Result<Option<Listing>, Failure> {
        Ok(self.page(caller, path, start_after, limit)?.map(|page| Listing {
            entries: page.entries().map(|(inode, name)| FileStatus::of(inode, name)).collect(),
            remaining: page.remaining,
        }))
    }

    /// Like [`View::list`], without copies.
    ///
    /// # Errors
    /// AccessControl.
    pub fn page(
        &self,
        caller: &Caller,
        path: &str,
        start_after: Option<&[u8]>,
        limit: usize,
    ) -> Result<Option<Page>, Failure> {
        self.at(caller, path, |resolved| {
            let Some(page) = self.page_at(caller, resolved, start_after, limit)? else {
                return Ok(None);
            };
            // Each snapshot has its own version of the directory above `.snapshot`.
            let replaced =
                if resolved.target().is_some_and(|it| it.is_dot_snapshot()) { 2 } else { 0 };
            let above = &resolved.inodes[..resolved.inodes.len() - replaced];
            let (page, zone) = (page.under_scheme(nearest(above)), self.zone_key(above)?);
            self.with_keys(page, zone.as_ref(), path).map(Some)
        })
    }

    /// Adds the encryption to a page of the directory `given`, which is in `zone`.
    ///
    /// Such a page shares nothing with the cache, because a raw listing must not get its bytes.
    #[inline]
    pub(super) fn with_keys(
        &self,
        page: Page,
        zone: Option<&ZoneKey>,
        given: &str,
    ) -> Result<Page, Failure> {
        if zone.is_none() && !page.children.has_zones {
            return Ok(page);
        }
        let shown = page.inodes().iter().map(|it| self.with_encryption(it.clone(), zone, given));
        let inodes = shown.collect::<Result<Vec<_>, _>>()?;
        Ok(Page { range: 0..inodes.len(), children: Children::new(inodes), ..page })
    }

    /// Passes some of the entries that a directory had only before or after a snapshot. Returns the
    /// name to continue after; `None`: the next entry of the snapshot is near.
    ///
    /// [`View::page`] would pass them all at once, while commands wait. No client may get the name, as
    /// the directory may have been closed in its time. Nor may such names make the end of a page
    /// depend on an invented start, so the last result is right before the next entry.
    ///
    /// # Errors
    /// AccessControl.
    pub fn pass_other_entries(
        &self,
        caller: &Caller,
        path: &str,
        after: &[u8],
    ) -> Result<Option<Vec<u8>>, Failure> {
        if !path.contains(DOT_SNAPSHOT) || after.starts_with(reserved::BY_ID.as_bytes()) {
            return Ok(None);
        }
        self.at(caller, path, |resolved| {
            let has_entries = |it: &Inode| it.directory().is_some_and(|body| body.children > 0);
            let inode = resolved.target().filter(|it| has_entries(it) && !it.is_dot_snapshot());
            let Some((inode, snapshot)) = inode.and_then(|it| Some((it, it.snapshot()?))) else {
                return Ok(None);
            };
            self.check_target(caller, resolved, Access::READ_EXECUTE)?;
            let found = self.rows_of(inode).entries(snapshot, (inode.id, after), 1)?;
            let next = found.inodes.first().filter(|_| !after.is_empty());
            let start = next.map(|next| right_before(&next.name));
            Ok(found.ended_early_at.or(start.filter(|start| start.as_slice() > after)))
        })
    }

    fn page_at(
        &self,
        caller: &Caller,
        resolved: &ResolvedPath<'_>,
        start_after: Option<&[u8]>,
        limit: usize,
    ) -> Result<Option<Page>, Failure> {
        let Some(inode) = resolved.target() else {
            if let Some((parent, DOT_SNAPSHOT)) = path::split(resolved.path) {
                self.at(caller, parent, |above| Ok(above.snapshottable().map(drop)?))?;
            }
            return Ok(self.reserved_page(resolved.path, start_after));
        };
        let policy = resolved.storage_policy();
        let Some(directory) = inode.directory() else {
            let children = Children::new(vec![inode.inheriting(policy)]);
            return Ok(Some(Page {
                children,
                range: 0..1,
                is_file: true,
                remaining: 0,
                format: self.format(),
            }));
        };
        self.check_target(caller, resolved, Access::READ_EXECUTE)?;
        let named = start_after.map(|after| self.name_by_id(caller, after)).transpose()?.flatten();
        let start_after = named.as_deref().or(start_after);
        let count = match inode.is_dot_snapshot() {
            true => resolved.parent().map_or(0, |root| root.snapshots.get().snapshots),
            false => directory.children,
        };
        self.read_page(inode, (count, policy), start_after, limit).map(Some)
    }

    /// Lists a directory with `count` entries, which inherit `policy`. It checks no permission.
    pub(super) fn read_page(
        &self,
        inode: &Inode,
        (count, policy): (u32, u8),
        start_after: Option<&[u8]>,
        limit: usize,
    ) -> Result<Page, Failure> {
        let (after, mut is_short) = (start_after.unwrap_or_default(), false);
        let wanted = limit.saturating_add(1);
        let mut children = if inode.is_dot_snapshot() {
            let snapshots = self.snapshots_of(inode.parent, after, wanted)?;
            Children::new(snapshots.into_iter().map(|(_, top)| top).collect())
        } else if let Some(snapshot) = inode.snapshot() {
            let (rows, wanted) = (self.rows_of(inode), wanted.min(count as usize));
            let mut found = rows.entries(snapshot, (inode.id, after), wanted)?;
            // Clients continue after the last entry of a page, so it needs one.
            while let (Some(name), []) = (&found.ended_early_at, &found.inodes[..]) {
                found = rows.entries(snapshot, (inode.id, name), wanted)?;
            }
            is_short = found.ended_early_at.is_some();
            Children::new(found.inodes)
        } else if count <= SMALL {
            self.rows.children(inode.id)?
        } else {
            self.rows.page(inode.id, after, wanted)?
        };
        if policy != 0 {
            let inodes = children.inodes.iter().map(|child| child.inheriting(policy));
            children = Children::new(inodes.collect());
        }
        let inodes = &children.inodes;
        let start = start_after
            .map_or(0, |after| inodes.partition_point(|child| child.name.as_bytes() <= after));
        let range = start..inodes.len().min(start.saturating_add(limit));
        let remaining = match start_after {
            None => count.saturating_sub(range.len() as u32),
            Some(_) => u32::from(is_short || range.end < inodes.len()),
        };
        Ok(Page { children, range, is_file: false, remaining, format: self.format() })
    }

    /// Lists `/.reserved`; `None` for other paths.
    fn reserved_page(&self, path: &str, start_after: Option<&[u8]>) -> Option<Page> {
        let settings = self.settings.as_deref().filter(|_| path == reserved::TOP)?;
        let mut entries = reserved::entries(settings).to_vec();
        entries.retain(|entry| Some(entry.name.as_bytes()) > start_after);
        let (range, children) = (0..entries.len(), Children::new(entries));
        Some(Page { children, range, is_file: false, remaining: 0, format: self.format() })
    }

    /// The name of an entry that is given as `/.reserved/.inodes/ID`, as the NFS gateway does.
    ///
    /// The start of the page would reveal the name, so the caller must be allowed to list it.
    fn name_by_id(&self, caller: &Caller, entry: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
        if !entry.starts_with(reserved::BY_ID.as_bytes()) {
            return Ok(None);
        }
        let given = String::from_utf8_lossy(entry);
        let name = self.real_path(&given).and_then(|real| {
            let Some((parent, name)) = path::split(&real) else { return Ok(Vec::new()) };
            self.check_access(caller, parent, Access::READ_EXECUTE.bits())?;
            Ok(name.into())
        });
        match name {
            Ok(name) => Ok(Some(name)),
            Err(Failure::Fs(_)) => {
                let message = format!("Can't find startAfter {given}");
                Err(FsError::new(ErrorKind::StartAfterNotFound, message).into())
            }
            Err(error) => Err(error),
        }
    }
}
