//! Lists the trees of [`crate::undelete`]. Nothing here checks permissions.

use crate::blocks::RECOVERY_HOLDER;
use crate::error::{Failure, RowsError};
use crate::keys::{self, table};
use crate::path;
use crate::path::resolve::{Committed, Tree};
use crate::rows::Rows;
use crate::state::time_jumps::TimeJumps;
use crate::undelete::kept_trees;
use crate::undelete::{
    Deletion, Kept, KeptFilter, KeptPage, KeptTotals, before_trash, within_trash,
};
use crate::view::View;

/// Rows can only be scanned forwards. So a listing steps backwards by so many ids at a time.
/// Their keys differ only in the last byte.
const WINDOW: u64 = 256;
/// A page ends after about so many scanned rows, because writes wait for it.
const MAX_COST: u64 = 16 * 1024;
/// Looking up an inode takes about as long as scanning so many rows.
const LOOKUP_COST: u64 = 8;
/// So many bytes of a path count as a scanned row.
const PATH_BYTES: usize = 64;
/// Limit of the checkpoints that are searched in a trash that was deleted as a whole.
const MAX_CHECKPOINTS: usize = 1024;

/// The former path of what is at or below `wanted` in the tree `top`, which may not have that path.
fn wanted_path(wanted: &str, top: &str) -> Option<String> {
    let seen_at = |place: &str| {
        if path::starts_with(place, wanted) {
            return Some(top.to_owned());
        }
        path::starts_with(wanted, place).then(|| format!("{top}{}", &wanted[place.len()..]))
    };
    seen_at(top).or_else(|| {
        within_trash(top).filter(|rest| !rest.is_empty())?;
        seen_at(before_trash(top).unwrap_or_default())
    })
}

impl<R: Rows + ?Sized> View<'_, R> {
    /// Returns the counts of all kept trees, in O(1).
    ///
    /// # Errors
    /// If the row cannot be read.
    pub fn kept_totals(&self) -> Result<KeptTotals, RowsError> {
        kept_trees::totals(&mut Committed(self.rows))
    }

    /// Describes a deletion, or its part with the normal `path`; `None`: that is not kept.
    ///
    /// # Errors
    /// Retriable during a restore.
    pub fn kept(&self, id: u64, path: Option<&str>) -> Result<Option<Kept>, Failure> {
        self.check_readable()?;
        let Some(deletion) = kept_trees::deletion(&mut Committed(self.rows), id)? else {
            return Ok(None);
        };
        let path = path.unwrap_or(&deletion.path).to_owned();
        Ok(self.describe(&self.kept_totals()?, id, &deletion, path)?)
    }

    /// Lists up to `limit` deletions, newest first, with bounded work. `cursor` comes from the page
    /// before: only lower ids follow.
    ///
    /// # Errors
    /// Retriable during a restore.
    pub fn list_kept(
        &self,
        filter: &KeptFilter,
        cursor: Option<u64>,
        limit: usize,
    ) -> Result<KeptPage, Failure> {
        self.check_readable()?;
        let totals = self.kept_totals()?;
        let mut first = totals.released_id + 1;
        let mut end = cursor.unwrap_or(u64::MAX).min(totals.last_id + 1);
        if let Some(since_ms) = filter.since_ms {
            first = self.first_id_after(since_ms.saturating_sub(1), first, end)?;
        }
        if let Some(until_ms) = filter.until_ms {
            end = self.first_id_after(until_ms, first, end)?;
        }
        let (mut entries, mut cost) = (Vec::new(), 0);
        while first < end && cost < MAX_COST {
            let start = ((end - 1) / WINDOW * WINDOW).max(first);
            for (id, deletion) in self.deletions(start, end, usize::MAX)?.into_iter().rev() {
                let paths = self.wanted_paths(filter, &deletion)?;
                if !paths.is_empty() && (entries.len() >= limit.max(1) || cost >= MAX_COST) {
                    return Ok(KeptPage { entries, next: Some(id + 1) });
                }
                cost += (deletion.path.len() / PATH_BYTES) as u64;
                for path in paths {
                    let levels = path::components(&path[deletion.path.len()..]).count() as u64;
                    cost += LOOKUP_COST * (1 + levels);
                    if let Some(kept) = self.describe(&totals, id, &deletion, path)? {
                        entries.push(kept);
                        break;
                    }
                }
            }
            cost += WINDOW;
            end = start;
        }
        Ok(KeptPage { entries, next: (first < end).then_some(end) })
    }

    /// When the oldest kept tree was deleted, ms.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn oldest_kept_ms(&self) -> Result<Option<i64>, RowsError> {
        let totals = self.kept_totals()?;
        if totals.deletions == 0 {
            return Ok(None);
        }
        let oldest = self.deletions(totals.released_id + 1, u64::MAX, 1)?.pop();
        Ok(oldest.map(|(_, deletion)| deletion.time_ms))
    }

    /// When the leader must propose [`crate::Op::ExpireKept`], ms of replicated time.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn next_kept_expiry_ms(&self) -> Result<Option<i64>, RowsError> {
        let Some(oldest_ms) = self.oldest_kept_ms()? else { return Ok(None) };
        Ok(Some(self.expiry_ms(&self.kept_totals()?, oldest_ms)?))
    }

    /// The spans of the cluster time in which nothing has aged.
    ///
    /// # Errors
    /// If the row cannot be read.
    pub fn time_jumps(&self) -> Result<TimeJumps, RowsError> {
        Ok(Committed(self.rows).row(keys::TIME_JUMPS_KEY)?.unwrap_or_default())
    }

    /// Whether an inode is in a kept tree.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn is_kept(&self, inode: u64) -> Result<bool, RowsError> {
        Ok(kept_trees::find_by_id(&mut Committed(self.rows), inode)?.is_some())
    }

    /// Looks at up to `limit` open files, and returns those that need [`crate::Op::CloseKept`].
    ///
    /// It advances `cursor`, which is empty before the first open file and after the last one.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn open_kept_files(
        &self,
        cursor: &mut Vec<u8>,
        limit: usize,
    ) -> Result<Vec<u64>, RowsError> {
        let (start, mut open, mut seen) = (std::mem::take(cursor), Vec::new(), 0);
        if self.state.open_files == 0 || self.kept_totals()?.usage.directories == 0 {
            return Ok(open);
        }
        let (prefix, recovering) = ([table::LEASE_FILE], keys::lease_file_prefix(RECOVERY_HOLDER));
        self.scan_while(&prefix, start.as_slice().max(&prefix), |key, _| {
            if seen == limit {
                *cursor = key.to_vec();
                return Ok(false);
            }
            seen += 1;
            open.extend(keys::trailing_id(key).filter(|_| !key.starts_with(&recovering)));
            Ok(true)
        })?;
        let if_kept = |id| self.is_kept(id).map(|is_kept| is_kept.then_some(id)).transpose();
        open.into_iter().filter_map(if_kept).collect()
    }

    /// The paths at which a deletion may have what `filter` asks for, the newest first.
    fn wanted_paths(
        &self,
        filter: &KeptFilter,
        deletion: &Deletion,
    ) -> Result<Vec<String>, RowsError> {
        if filter.user.as_ref().is_some_and(|user| *user != deletion.user) {
            return Ok(Vec::new());
        }
        let (wanted, top) = (filter.path.as_deref().unwrap_or("/"), deletion.path.as_str());
        let path = wanted_path(wanted, top);
        if path.is_some() || within_trash(top) != Some("") {
            return Ok(Vec::from_iter(path));
        }
        // Their names are times, which `Current` follows.
        let checkpoints = Committed(self.rows).entries(deletion.inode, b"", MAX_CHECKPOINTS)?;
        let names = checkpoints.iter().rev().map(|(name, _)| String::from_utf8_lossy(name));
        Ok(names.map(|name| format!("{top}/{name}{wanted}")).collect())
    }

    fn expiry_ms(&self, totals: &KeptTotals, deleted_ms: i64) -> Result<i64, RowsError> {
        Ok(self.time_jumps()?.after(deleted_ms, totals.retention_ms(self.settings.as_deref())))
    }

    fn describe(
        &self,
        totals: &KeptTotals,
        id: u64,
        deletion: &Deletion,
        path: String,
    ) -> Result<Option<Kept>, RowsError> {
        let part = kept_trees::find(&mut Committed(self.rows), deletion, &path)?;
        let expires_ms = self.expiry_ms(totals, deletion.time_ms)?;
        Ok(part.map(|part| Kept {
            id,
            expires_ms,
            deletion: deletion.clone(),
            path,
            kind: part.inode.kind(),
            owner: part.inode.owner.to_string(),
            usage: part.inode.usage(),
        }))
    }

    /// Bisects the ids `low..high` for the one from which on deletions are later than `time_ms`.
    fn first_id_after(&self, time_ms: i64, mut low: u64, mut high: u64) -> Result<u64, RowsError> {
        while low < high {
            let middle = low.midpoint(high);
            match self.deletions(middle, high, 1)?.pop() {
                Some((id, deletion)) if deletion.time_ms <= time_ms => low = id + 1,
                _ => high = middle,
            }
        }
        Ok(low)
    }

    /// Reads the first `limit` deletions with ids in `start..end`.
    pub(crate) fn deletions(
        &self,
        start: u64,
        end: u64,
        limit: usize,
    ) -> Result<Vec<(u64, Deletion)>, RowsError> {
        let mut found = Vec::new();
        // Only the prefix keeps the store from passing all removed rows after the range.
        let (first, last) = (keys::deletion(start), keys::deletion(end - 1));
        let shared = first.iter().zip(&last).take_while(|(a, b)| a == b).count();
        self.scan_while(&first[..shared], &first, |key, value| {
            let Some(id) = keys::trailing_id(key).filter(|id| *id < end) else { return Ok(false) };
            found.push((id, keys::decode(key, value)?));
            Ok(found.len() < limit)
        })?;
        Ok(found)
    }
}
