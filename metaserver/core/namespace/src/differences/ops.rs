//! Maintains the marks of [`crate::differences`], and applies the steps of the [`crate::survey`].

use crate::batch::Batch;
use crate::differences::survey;
use crate::differences::{Differences, SurveyStep};
use crate::error::{Failure, RowsError};
use crate::features::DIFFERENCES;
use crate::inode::{Inode, ROOT};
use crate::keys;
use crate::path::resolve::{ResolvedPath, Tree};
use crate::reply::Reply;
use crate::rows::Rows;
use crate::undelete::kept_trees;

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Adds `differences` to the mark of a directory, and to the marks above it.
    pub(crate) fn mark(&mut self, mut id: u64, differences: Differences) -> Result<(), RowsError> {
        if differences == Differences::NONE || !self.state.format.has(DIFFERENCES) {
            return Ok(());
        }
        while let Some(directory) = self.overlay.inode(id)?.filter(|d| d.has_subdirectories()) {
            let present = self.differences_below(&directory)?;
            let mark = present.with(differences);
            if mark == present {
                break;
            }
            self.overlay.set_raw(&keys::differences(id), Some(keys::encode(&mark)?))?;
            id = directory.parent;
        }
        Ok(())
    }

    /// Marks the new parent of a moved inode.
    pub(crate) fn mark_moved(&mut self, parent: &Inode, moved: &Inode) -> Result<(), RowsError> {
        let below = self.differences_below(moved)?;
        self.mark(parent.id, Differences::between(parent, moved).with(below))
    }

    /// Marks a change of owner, group, mode or ACL. `before` was resolved before the change.
    pub(crate) fn mark_changed(&mut self, before: &ResolvedPath<'_>) -> Result<(), RowsError> {
        let Some(old) = before.target().filter(|inode| inode.is_directory()) else { return Ok(()) };
        let Some(new) = self.overlay.inode(old.id)? else { return Ok(()) };
        self.mark(old.id, Differences::between(old, &new))?;
        let Some(parent) = before.parent() else { return Ok(()) };
        self.mark(parent.id, Differences::between(parent, &new))
    }

    /// Removes the mark of a directory that has no subdirectories any more.
    pub(crate) fn forget_differences(&mut self, id: u64) -> Result<(), RowsError> {
        if !self.state.format.has(DIFFERENCES) {
            return Ok(());
        }
        self.overlay.set_raw(&keys::differences(id), None)
    }

    /// Starts the survey of a new or loaded namespace. Without directories it is complete at once.
    pub(crate) fn start_survey(&mut self) -> Result<(), RowsError> {
        if !self.state.format.has(DIFFERENCES) {
            return Ok(());
        }
        let is_needed = self.overlay.inode(ROOT)?.is_some_and(|root| root.has_subdirectories())
            || kept_trees::totals(self)?.usage.directories > 0;
        // The survey after a raise starts at 0, so a late step of it does not match.
        self.set_survey_position(is_needed.then_some(ROOT))
    }

    pub(crate) fn survey(&mut self, step: &SurveyStep) -> Result<Reply, Failure> {
        if survey::position(self)? == Some(step.from) {
            for &(directory, differences) in &step.found {
                self.mark(directory, differences)?;
            }
            self.set_survey_position(step.next)?;
        }
        Ok(Reply::Done)
    }

    fn set_survey_position(&mut self, next: Option<u64>) -> Result<(), RowsError> {
        self.overlay.set_raw(keys::SURVEY_KEY, Some(keys::encode(&next)?))
    }
}
