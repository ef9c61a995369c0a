//! Records the locations that the backup has left, until an administrator has them deleted.
//!
//! No backup contains the record, so a restored cluster deletes nothing of its original.

use serde::{Deserialize, Serialize};

use super::UploadProgress;
use crate::block_backup::{Eras, Home};
use crate::features::BACKUP_MOVE;
use crate::keys::{self, BACKUP_MOVE_KEY, ERAS_KEY, UPLOAD_KEY};
use crate::ops::fail;
use crate::path::resolve::Tree;
use crate::rows::read_row;
use crate::settings::{BackupSettings, Settings};
use crate::{Batch, ErrorKind, Failure, Rows, RowsError};

/// An older location is forgotten, and keeps what it has.
const MAX_LEFT: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupMove {
    /// The oldest first. None of them has the [`BackupSettings::home`] of the settings.
    pub left: Vec<BackupSettings>,
    /// The time of the last change of the location. Each change has a later one.
    pub started_ms: i64,
    /// The states from this log index on need nothing in the locations that were left.
    pub copied_index: Option<u64>,
}

/// A location is named by its [`Home::identity`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveStep {
    /// Sets [`BackupMove::copied_index`].
    Copied(u64),
    /// The objects at a location are deleted, so no reader asks that store any more.
    Emptied(String),
    /// Removes a location from the record.
    Forget(String),
}

impl BackupSettings {
    /// The locations of both parts. The place is empty if the settings name no object store.
    pub fn home(&self) -> Home {
        Home { backup: self.address(), place: self.block_place().unwrap_or_default() }
    }
}

/// # Errors
/// If the row cannot be read.
pub fn read_move<R: Rows + ?Sized>(rows: &R) -> Result<Option<BackupMove>, RowsError> {
    read_row(rows, BACKUP_MOVE_KEY)
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Runs before the `next` settings replace the present ones.
    pub(crate) fn record_move(&mut self, next: &Settings) -> Result<(), RowsError> {
        let (from, to) = (self.settings.as_ref().and_then(|all| all.backup()), next.backup());
        let home = |own: &BackupSettings| own.home().identity();
        let target = to.as_ref().map(home);
        if !self.state.format.has(BACKUP_MOVE) || from.as_ref().map(home) == target {
            return Ok(());
        }
        let progress: UploadProgress = self.row(UPLOAD_KEY)?.unwrap_or_default();
        if progress.epoch == 0 {
            return Ok(());
        }
        let eras = Eras::new(self.row(ERAS_KEY)?.unwrap_or_default(), from.as_ref());
        let stays = to.is_some_and(|to| to.address() == eras.backup);
        let has_contents = !stays || eras.own().next().is_some();
        let mut record: BackupMove = self.row(BACKUP_MOVE_KEY)?.unwrap_or_default();
        record.left.retain(|left| Some(home(left)) != target);
        record.left.extend(from.filter(|_| has_contents).and_then(|from| from.backed_up()));
        record.left.drain(..record.left.len().saturating_sub(MAX_LEFT));
        record.started_ms = self.state.time_ms.max(record.started_ms.saturating_add(1));
        self.set_backup_move(&BackupMove { copied_index: None, ..record })
    }

    pub(crate) fn advance_move(&mut self, started_ms: i64, step: &MoveStep) -> Result<(), Failure> {
        let record: Option<BackupMove> = self.row(BACKUP_MOVE_KEY)?;
        let present = self.settings.as_ref().and_then(|all| all.backup()).map(|own| own.home());
        let current = record.filter(|own| own.started_ms == started_ms).zip(present);
        let Some((mut record, present)) = current else {
            return fail(ErrorKind::Io, "The location of the backup has changed".into());
        };
        match step {
            MoveStep::Copied(index) => record.copied_index = Some(*index),
            MoveStep::Forget(home) => record.left.retain(|left| left.home().identity() != *home),
            // Marks name eras by their positions, so an emptied era stays in the list.
            MoveStep::Emptied(home) => self.edit_eras(|all, _| {
                for era in all {
                    if era.homes()[0].identity() == *home {
                        era.move_to(present.clone(), false);
                    }
                    era.former.retain(|former| former.home.identity() != *home);
                }
            })?,
        }
        Ok(self.set_backup_move(&record)?)
    }

    fn set_backup_move(&mut self, record: &BackupMove) -> Result<(), RowsError> {
        let value = (!record.left.is_empty()).then(|| keys::encode(record)).transpose()?;
        self.overlay.set_raw(BACKUP_MOVE_KEY, value)
    }
}
