//! Finds what stands between the namespace and an image for HDFS; see [`crate::move_out`].

use crate::caller::Caller;
use crate::error::RowsError;
use crate::keys;
use crate::move_out::{Leftovers, MoveOut, MoveOutPhase, Tally};
use crate::rows::{Rows, read_row};
use crate::view::View;

/// The rows of so many inline files are scanned at once.
const PAGE: usize = 1024;

impl<R: Rows + ?Sized> View<'_, R> {
    pub fn move_out_phase(&self) -> MoveOutPhase {
        self.state.move_out
    }

    /// The record of the way back.
    ///
    /// # Errors
    /// If the row cannot be read.
    pub fn move_out(&self) -> Result<MoveOut, RowsError> {
        let record: MoveOut = read_row(self.rows, keys::MOVE_OUT_KEY)?.unwrap_or_default();
        Ok(MoveOut { phase: self.state.move_out, ..record })
    }

    /// Looks at the next inline files after the inode id `cursor`, and advances that. Returns the
    /// ids and paths of those that are not deleted; `None`: there are no more.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn inline_files(&self, cursor: &mut u64) -> Result<Option<Vec<(u64, String)>>, RowsError> {
        let (start, mut ids) = (keys::content(cursor.saturating_add(1)), Vec::new());
        self.scan_while(&[keys::table::CONTENT], &start, |key, _| {
            ids.extend(keys::trailing_id(key));
            Ok(ids.len() < PAGE)
        })?;
        let Some(last) = ids.last() else { return Ok(None) };
        *cursor = *last;
        let mut files = Vec::new();
        for id in ids {
            files.extend(self.path_of(id)?.map(|path| (id, path)));
        }
        Ok(Some(files))
    }

    /// Counts what cannot go into an image. It reads all inline files.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn leftovers(&self) -> Result<Leftovers, RowsError> {
        let (mut found, mut cursor) = (Leftovers::default(), 0);
        while let Some(files) = self.inline_files(&mut cursor)? {
            files.into_iter().for_each(|(_, path)| found.inline_files.add(1, path));
        }
        for file in self.recovering_files(usize::MAX)? {
            let recovery = self.file_end(file)?.and_then(|end| end.last?.recovery);
            if recovery.is_some_and(|recovery| recovery.truncates)
                && let Some(path) = self.path_of(file)?
            {
                found.truncations.add(1, path);
            }
        }
        let superuser = Caller { user: String::new(), groups: Vec::new(), superuser: true };
        for root in self.snapshottable(&superuser)? {
            found.snapshots.add(root.snapshots.into(), root.path);
        }
        found.snapshots.count = self.snapshot_counts()?.snapshots.into();
        let kept = self.kept_totals()?;
        if kept.deletions > 0 {
            let first = self.deletions(kept.released_id + 1, u64::MAX, Tally::EXAMPLES)?;
            let examples = first.into_iter().map(|(_, deletion)| deletion.path).collect();
            found.kept_trees = Tally { count: kept.deletions, examples };
        }
        let prefix = keys::TOKEN_COUNT_PREFIX;
        self.scan_while(prefix, prefix, |key, value| {
            let owner = match &key[prefix.len()..] {
                // The rows of such tokens name their key instead.
                [0, ..] => "(issued by HDFS)".into(),
                name => String::from_utf8_lossy(name).into_owned(),
            };
            found.tokens.add(keys::decode::<u32>(key, value)?.into(), owner);
            Ok(true)
        })?;
        Ok(found)
    }
}
