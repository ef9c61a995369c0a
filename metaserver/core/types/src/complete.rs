//! The complete time: the latest moment as of which the backup can restore all files.

use serde::{Deserialize, Serialize};

/// A moment of which the backup has every file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CompleteTime {
    /// In ms since the epoch.
    pub time_ms: i64,
    /// Whether the backup also has every byte that was flushed to open files before it.
    pub open_files: bool,
}

/// What the leader reports about the complete time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CompleteStatus {
    /// The latest one that the store has recorded.
    pub latest: Option<CompleteTime>,
    /// The age of `latest`, or for how long there has been none.
    pub age_ms: u64,
    /// How often open files are backed up. `None`: they are not.
    pub interval_seconds: Option<u32>,
    /// Why the complete time was withdrawn.
    pub withdrawn: Option<String>,
    /// What the next one waits for, in words that can follow "waits for".
    pub waits_for: Option<String>,
    /// The first paths of the files that it waits for.
    pub waiting_files: Vec<String>,
    /// The number of all such files.
    pub waiting_file_count: u64,
    /// Blocks that no file has any more, and that are held for the complete time.
    pub held_blocks: u64,
    /// Their size.
    pub held_bytes: u64,
}
