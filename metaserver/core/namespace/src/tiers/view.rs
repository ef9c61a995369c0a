//! Finds storage policies, and the trees that are WARM or COLD. Nothing here checks permissions.

use crate::error::RowsError;
use crate::inode::ROOT;
use crate::keys;
use crate::path::MAX_PATH_DEPTH;
use crate::restrictions::Action;
use crate::rows::{Rows, read_row};
use crate::snapshots::FileRef;
use crate::tiers::storage_policy::StoragePolicy;
use crate::tiers::{Section, TierTotals};
use crate::view::View;

impl<R: Rows + ?Sized> View<'_, R> {
    /// The policy that an inode has or inherits.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn policy_of(&self, file: impl Into<FileRef>) -> Result<StoragePolicy, RowsError> {
        let mut file = file.into();
        // Renames can make a deeper tree, in which no file can be written.
        for _ in 0..=MAX_PATH_DEPTH {
            match self.inode(file)? {
                Some(inode) if inode.storage_policy == 0 && inode.id != ROOT => {
                    if let Some(at) = file.snapshot.filter(|at| at.root == inode.id) {
                        let inherited = self.snapshot(at)?.map_or(0, |it| it.storage_policy);
                        return Ok(StoragePolicy::of(inherited));
                    }
                    file.inode = inode.parent;
                }
                found => return Ok(StoragePolicy::of(found.map_or(0, |own| own.storage_policy))),
            }
        }
        Ok(StoragePolicy::Hot)
    }

    /// # Errors
    /// If the row cannot be read.
    pub fn tier_totals(&self) -> Result<TierTotals, RowsError> {
        Ok(read_row(self.rows, &Section::Totals.prefix())?.unwrap_or_default())
    }

    /// Returns the paths of up to `limit` trees, the oldest first, and the number of all. Only
    /// among very many trees does that number include deleted ones.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn tiered_trees(
        &self,
        limit: usize,
    ) -> Result<(Vec<(String, StoragePolicy)>, u64), RowsError> {
        let (mut count, mut ids, mut trees) = (self.tier_totals()?.trees, Vec::new(), Vec::new());
        if count > 0 && self.allows(Action::Assess)? {
            let prefix = Section::Trees.prefix();
            self.scan_while(&prefix, &prefix, |key, _| {
                ids.extend(keys::trailing_id(key));
                Ok(ids.len() < 5 * limit)
            })?;
        }
        for id in ids {
            match self.short_path_of(id)?.zip(self.rows.inode(id)?) {
                Some((path, inode)) => trees.push((path, StoragePolicy::of(inode.storage_policy))),
                None => count = count.saturating_sub(1),
            }
        }
        trees.truncate(limit);
        Ok((trees, count))
    }
}
