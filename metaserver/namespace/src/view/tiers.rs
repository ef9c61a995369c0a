//! Lists the trees that are WARM or COLD. Nothing here checks permissions.

use super::View;
use crate::error::RowsError;
use crate::keys;
use crate::rows::{Rows, read_row};
use crate::tiers::{Section, Tier, TierTotals};

impl<R: Rows + ?Sized> View<'_, R> {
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
    pub fn tiered_trees(&self, limit: usize) -> Result<(Vec<(String, Tier)>, u64), RowsError> {
        let (mut count, mut ids, mut trees) = (self.tier_totals()?.trees, Vec::new(), Vec::new());
        if count > 0 && self.check_readable().is_ok() && !self.is_importing() {
            let prefix = Section::Trees.prefix();
            self.scan_while(&prefix, &prefix, |key, _| {
                ids.extend(keys::trailing_id(key));
                Ok(ids.len() < 5 * limit)
            })?;
        }
        for id in ids {
            match self.path_of(id)?.zip(self.rows.inode(id)?) {
                Some((path, inode)) => trees.push((path, Tier::of(inode.storage_policy))),
                None => count = count.saturating_sub(1),
            }
        }
        trees.truncate(limit);
        Ok((trees, count))
    }
}
