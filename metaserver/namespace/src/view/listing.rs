//! Lists directories. Small ones are read at once, so that the storage can cache them; others are
//! read page by page.

use super::View;
use crate::access::Access;
use crate::caller::Caller;
use crate::error::Failure;
use crate::inode::Inode;
use crate::reply::{FileStatus, Listing};
use crate::rows::{Rows, read_page};

/// Limit of entries in a small directory.
const SMALL: u32 = 128;

impl<R: Rows + ?Sized> View<'_, R> {
    /// `getListing`: up to `limit` entries after `start_after`; `None`: the path does not exist.
    ///
    /// For a file it returns one entry with an empty name.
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
        let mut entries = Vec::new();
        let collect = |inode: &Inode, name: &str| entries.push(FileStatus::of(inode, name));
        let remaining = self.visit_listing(caller, path, start_after, limit, collect)?;
        Ok(remaining.map(|remaining| Listing { entries, remaining }))
    }

    /// Like [`View::list`], without copies: `visit` gets the inode and the name of each entry.
    /// Returns [`Listing::remaining`].
    ///
    /// # Errors
    /// AccessControl.
    pub fn visit_listing(
        &self,
        caller: &Caller,
        path: &str,
        start_after: Option<&[u8]>,
        limit: usize,
        mut visit: impl FnMut(&Inode, &str),
    ) -> Result<Option<u32>, Failure> {
        let resolved = self.resolve(caller, path)?;
        let Some(inode) = resolved.target() else {
            return Ok(None);
        };
        let Some(directory) = inode.directory() else {
            visit(inode, "");
            return Ok(Some(0));
        };
        self.check_target(caller, &resolved, Access::READ_EXECUTE)?;
        let (all, page);
        let left = if directory.children <= SMALL {
            all = self.rows.children(inode.id)?;
            let after = start_after
                .map_or(0, |after| all.partition_point(|child| child.name.as_bytes() <= after));
            all.get(after..).unwrap_or_default()
        } else {
            page = read_page(self.rows, inode.id, start_after, limit.saturating_add(1))?;
            &page[..]
        };
        left.iter().take(limit).for_each(|child| visit(child, &child.name));
        Ok(Some(match start_after {
            None => directory.children.saturating_sub(left.len().min(limit) as u32),
            Some(_) => u32::from(left.len() > limit),
        }))
    }
}
