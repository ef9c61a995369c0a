//! Decides where a step of a diff ends, and whether a page may end there.
//!
//! A step passes names that neither version has. The directory may have been closed in their time.
//! If they moved the end of a page, a client could spell them by trying cursors. So:
//!
//! - Among the entries of a directory, a page ends only after a fixed amount of reported changes.
//! - A step that starts among them ends with them, so later steps do not depend on its start.

use super::READ_BYTES;
use super::changed::{Between, Found};
use super::compare::Comparison;
use super::cursor::{DiffStart, entries_at};
use crate::error::Failure;
use crate::rows::Rows;
use crate::snapshots::Change;

/// The work that a step may do for each row of its budget, and the least weight of a changed row.
const ROW_WORK: usize = 16 * READ_BYTES;

/// What ends with a step.
#[derive(PartialEq, Eq)]
enum End {
    Step,
    Page,
    Diff,
}

impl<R: Rows + ?Sized> Comparison<'_, R> {
    /// Returns the changes of up to `budget` rows, and the start of the next step.
    pub fn step(
        mut self,
        between: &Between<'_, impl Rows + ?Sized>,
        start: &DiffStart,
        budget: usize,
    ) -> Result<(Vec<Change>, Option<DiffStart>), Failure> {
        [self.earlier.climbs, self.later.climbs] = start.climbs.clone();
        let mut reported = start.reported.unwrap_or(0);
        let end = if self.is_climbing() {
            self.earlier.climb()?;
            self.later.climb()?;
            End::Step
        } else {
            match self.visit_rows(between, &mut reported, budget) {
                Err(_) if self.is_climbing() => End::Step,
                end => end?,
            }
        };
        let next = DiffStart {
            cursor: self.cursor.to_text(),
            reported: (end == End::Step).then_some(reported),
            climbs: [self.earlier.climbs, self.later.climbs],
        };
        Ok((self.changes, (end != End::Diff).then_some(next)))
    }

    fn is_climbing(&self) -> bool {
        self.earlier.climbs.is_pending() || self.later.climbs.is_pending()
    }

    /// After an error, the cursor and the changes are those before the failed row.
    fn visit_rows(
        &mut self,
        between: &Between<'_, impl Rows + ?Sized>,
        reported: &mut usize,
        budget: usize,
    ) -> Result<End, Failure> {
        // Otherwise the answers to invented cursors would spell the names in a hidden directory.
        self.enter()?;
        let directory = entries_at(&self.cursor.position);
        let Found { positions, mut has_more } =
            between.rows_after(&self.cursor.position, budget)?;
        // The longest way to an inode does not count, since the next step may have to repeat it.
        let (mut longest, limit) = (self.work(), budget.saturating_mul(ROW_WORK));
        for position in positions {
            let entries = entries_at(&position);
            if position <= self.cursor.position {
                continue;
            } else if directory.is_some() && entries != directory {
                has_more = false;
                break;
            }
            // The step after a climb must start among the entries, whichever name is the first.
            if let Some(first) = entries.filter(|first| first[..] > self.cursor.position[..]) {
                self.cursor.advance(first.to_vec());
            }
            let (cursor, count) = (self.cursor.clone(), self.changes.len());
            match self.visit(position, between) {
                Ok(way) => longest = longest.max(way),
                Err(error) => {
                    self.cursor = cursor;
                    self.changes.truncate(count);
                    return Err(error);
                }
            }
            if self.changes.len() > count {
                let bytes: usize = self.changes[count..].iter().map(Change::path_bytes).sum();
                *reported += bytes.max(ROW_WORK);
            }
            if *reported >= limit {
                return Ok(End::Page);
            } else if self.work() - longest > limit {
                has_more = true;
                break;
            }
        }
        if !has_more {
            if directory.is_none() {
                return Ok(End::Diff);
            }
            self.cursor.pass_entries();
        }
        Ok(if entries_at(&self.cursor.position).is_some() { End::Step } else { End::Page })
    }

    /// Compares a row. Returns the work of reaching its inode or of comparing it, whichever is more.
    fn visit(
        &mut self,
        position: Vec<u8>,
        between: &Between<'_, impl Rows + ?Sized>,
    ) -> Result<usize, Failure> {
        self.cursor.advance(position);
        let before = self.work();
        let is_inside = self.enter()?;
        let entered = self.work();
        if is_inside {
            self.compare(between)?;
        }
        Ok((entered - before).max(self.work() - entered))
    }
}
