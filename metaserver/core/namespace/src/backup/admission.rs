//! Decides whether a new cluster that uploads may serve clients.
//!
//! The store may contain a backup for the cluster, and a namespace that took a write can no longer
//! be restored. So the cluster stays closed until its leader has looked for a backup. The leader's
//! decision is replicated.

use serde::{Deserialize, Serialize};

use crate::error::{ErrorKind, FsError};
use crate::settings::{BackupMode, Settings};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Admission {
    /// There is no decision. The cluster serves clients.
    #[default]
    Undecided,
    /// The cluster waits for a decision, and does not serve clients.
    Closed,
    /// The cluster restores the existing backup.
    Restoring,
    /// The cluster serves clients. This is final.
    Open,
}

impl Admission {
    /// Updates the admission for new settings.
    ///
    /// `first`: these settings form the cluster. `restore_started`: rows of a backup may have been
    /// written.
    pub(crate) fn with(self, settings: &Settings, first: bool, restore_started: bool) -> Self {
        let uploads = settings.backup_mode() == Some(BackupMode::AsyncUpload);
        match self {
            Self::Undecided if first && uploads => Self::Closed,
            Self::Closed if !uploads => Self::Undecided,
            Self::Restoring if !uploads && !restore_started => Self::Undecided,
            same => same,
        }
    }

    /// Applies a leader's decision `next`. `untouched`: no inode was ever created.
    ///
    /// # Errors
    /// Io if the decision is too late or impossible.
    pub(crate) fn decide(self, next: Self, untouched: bool) -> Result<Self, FsError> {
        let invalid = |reason: &str| Err(FsError::new(ErrorKind::Io, reason));
        match (self, next) {
            (same, next) if same == next => Ok(same),
            (Self::Open | Self::Restoring, _) => {
                invalid("The decision about the existing backup was made before")
            }
            (_, Self::Undecided) => invalid("Undecided is not a decision"),
            (Self::Undecided, Self::Closed | Self::Restoring) if !untouched => {
                invalid("The namespace has been used: it stays open and cannot be restored")
            }
            (Self::Undecided | Self::Closed, next) => Ok(next),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Admission::{Closed, Open, Restoring, Undecided};

    const ALL: [Admission; 4] = [Undecided, Closed, Restoring, Open];

    #[test]
    fn decisions_are_final_and_never_close_a_used_namespace() {
        for from in ALL {
            for to in ALL {
                for untouched in [false, true] {
                    let decided = from.decide(to, untouched).ok();
                    let allowed = match (from, to) {
                        (from, to) if from == to => true,
                        (Undecided, Closed | Restoring) => untouched,
                        (Undecided | Closed, Open) | (Closed, Restoring) => true,
                        _ => false,
                    };
                    assert_eq!(decided, allowed.then_some(to), "{from:?} to {to:?}, {untouched}");
                }
            }
        }
    }
}
