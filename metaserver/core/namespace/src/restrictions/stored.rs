//! Derives the restrictions from the stored flags, for queries and for commands.

use super::Restriction::*;
use super::{Action, Restrictions};
use crate::backup::admission::Admission;
use crate::backup::{self, RestorePhase, RestoreState};
use crate::batch::Batch;
use crate::error::{Failure, FsError, RowsError};
use crate::inode::ROOT;
use crate::keys;
use crate::move_out::MoveOutPhase;
use crate::rows::Rows;
use crate::settings::{BackupMode, Settings};
use crate::state::State;
use crate::view::View;

impl Restrictions {
    /// Those that forbid [`Action::Serve`]. They need no further row.
    pub fn passive(state: &State, settings: Option<&Settings>) -> Self {
        Self::stored(state, settings, None).forbidding(Action::Serve)
    }

    /// Adds the restriction of a phase of the way back to HDFS.
    #[must_use]
    pub fn with_move_out(self, phase: MoveOutPhase) -> Self {
        let stop = if phase == MoveOutPhase::HandedOver { HandedOver } else { StoppedForMoveOut };
        self.with(stop, phase.is_stopped())
    }

    /// All stored ones but [`SafeMode`], whose row the queries of clients need not read.
    fn stored(state: &State, settings: Option<&Settings>, restore: Option<&RestoreState>) -> Self {
        let found = Self::default()
            .with(Following, state.is_following)
            .with_move_out(state.move_out)
            .with(Importing, state.import.is_some())
            .with(Draining, state.drain_started_ms.is_some());
        let Some(settings) = settings else { return found.with(NotFormed, true) };
        // Each import and each restore raises the next inode id.
        let is_empty = state.next_inode == ROOT + 1 && !state.is_following;
        let phase = match restore.map(|restore| &restore.phase) {
            None => AwaitingRestore,
            Some(RestorePhase::Loading) => Restoring,
            Some(RestorePhase::Failed { .. }) => RestoreFailed,
            Some(RestorePhase::Finished) => Restored,
        };
        found
            .with(AwaitingImport, settings.move_in && is_empty)
            .with(AwaitingAdmission, state.admission == Admission::Closed)
            .with(phase, backup::mode(settings, state.admission, restore) == BackupMode::Recovery)
    }
}

impl<R: Rows + ?Sized> View<'_, R> {
    /// The restrictions that all members share.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn restrictions(&self) -> Result<Restrictions, RowsError> {
        let is_manual = self.rows().get(keys::SAFE_MODE_KEY)?.is_some();
        Ok(self.restrictions_but_safe_mode()?.with(SafeMode, is_manual))
    }

    /// Whether [`Self::restrictions`] allow an action. A server knows further ones, which matter
    /// for [`Action::Allocate`], [`Action::Command`] and [`Action::Destroy`].
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn allows(&self, action: Action) -> Result<bool, RowsError> {
        Ok(self.restrictions()?.allows(action))
    }

    /// Checks whether clients may read.
    ///
    /// # Errors
    /// That of the restriction.
    pub fn check_readable(&self) -> Result<(), Failure> {
        let causes = self.restrictions_but_safe_mode()?.forbidding(Action::Read);
        let Some(cause) = causes.first() else { return Ok(()) };
        let error = cause.error(Action::Read);
        if cause == RestoreFailed
            && let Some(RestorePhase::Failed { reason }) = self.restore_state()?.map(|it| it.phase)
        {
            return Err(FsError::new(error.kind, format!("{}: {reason}", error.message)).into());
        }
        Err(error.into())
    }

    fn restrictions_but_safe_mode(&self) -> Result<Restrictions, RowsError> {
        let settings = self.settings.as_deref();
        let restore = settings.map_or(Ok(None), |own| self.relevant_restore_state(own))?;
        Ok(Restrictions::stored(&self.state, settings, restore.as_ref()))
    }
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// The restrictions after the commands so far.
    pub(crate) fn restrictions(&mut self) -> Result<Restrictions, RowsError> {
        let admission = self.state.admission;
        let may_restore = self.settings().is_some_and(|own| backup::may_restore(own, admission));
        let restore = if may_restore { self.restore_state()? } else { None };
        let is_manual = self.overlay.raw(keys::SAFE_MODE_KEY)?.is_some();
        let settings = self.settings().map(|own| &**own);
        Ok(Restrictions::stored(&self.state, settings, restore.as_ref()).with(SafeMode, is_manual))
    }

    /// Checks an action that is no client's.
    pub(crate) fn check_allowed(&mut self, action: Action) -> Result<(), Failure> {
        let mut causes = self.restrictions()?.rejecting(action);
        if self.in_format_1 {
            // The first release did its housekeeping during an import too.
            causes = causes.without(Importing);
        }
        causes.first().map_or(Ok(()), |cause| Err(cause.error(action).into()))
    }

    /// Runs `step` after [`Self::check_allowed`].
    pub(crate) fn if_allowed<T>(
        &mut self,
        action: Action,
        step: impl FnOnce(&mut Self) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        self.check_allowed(action)?;
        step(self)
    }
}
