//! What the leader reports about snapshot schedules.

use serde::{Deserialize, Serialize};

/// Why a snapshot schedule does not work. It names no path, as everybody can read the verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScheduleFailure {
    /// Nothing exists at its path.
    Missing,
    /// Its path is a file.
    NotADirectory,
    /// A directory above or below its directory allows snapshots.
    Nested,
    /// A limit of snapshots is reached.
    Limit,
    /// A snapshot that the schedule does not own has the name that is due.
    NameTaken,
    /// A snapshot is due, but safe mode rejects all changes.
    SafeMode,
    /// Any other error, which the leader logs.
    #[serde(other)]
    Other,
}

impl ScheduleFailure {
    /// The end of a sentence that starts with the schedule.
    pub fn predicate(self) -> &'static str {
        match self {
            Self::Missing => "fails, because its directory does not exist",
            Self::NotADirectory => "fails, because its path is a file",
            Self::Nested => "fails, because a directory above or below its own allows snapshots",
            Self::Limit => "fails, because the limit of snapshots is reached",
            Self::NameTaken => "fails, because another snapshot has the name that is due",
            Self::SafeMode => "is overdue, because safe mode rejects all changes",
            Self::Other => "fails with an error that the leader has logged",
        }
    }
}
