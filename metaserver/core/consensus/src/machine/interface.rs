//! The interface of a state machine.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use crate::types::{Entry, LogId, Outcome, SnapshotMeta};

/// The names of the members that answer reads while they do not lead.
pub type Observers = Arc<BTreeSet<String>>;

/// How [`StateMachine::apply`] may use its thread.
#[derive(Clone, Copy)]
pub enum Pace<'a> {
    /// It may block, and applies at least one entry. It calls the function between short steps.
    Blocking(&'a dyn Fn()),
    /// It stops after this time, and before anything that may take long. It may apply nothing.
    Short(Duration),
}

/// The result of reading a whole state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    Intact,
    /// With the reason.
    Damaged(String),
}

/// Called between the short steps of a verification, with the rows so far. An error ends it.
pub type OnProgress<'a> = &'a mut dyn FnMut(u64) -> io::Result<()>;

/// The state that the committed commands change. Every member must compute the same from them.
///
/// The methods that return a result may block.
pub trait StateMachine: Send + Sync {
    /// Applies the first of `entries`, and returns an outcome for each of these.
    ///
    /// Calls of `apply` and [`StateMachine::install`] never overlap.
    fn apply(&self, entries: &[Entry], pace: Pace<'_>) -> io::Result<Vec<Outcome>>;

    /// The last applied entry and membership.
    fn meta(&self) -> SnapshotMeta;

    /// The last applied entry. It covers all that a reader has seen, and waits for no batch.
    fn last_applied(&self) -> Option<LogId>;

    /// The members that must get each commit at once, and should not lead. `None` until the
    /// cluster has its first settings. It waits for no batch.
    fn observers(&self) -> Option<Observers>;

    /// Makes everything applied so far durable, and returns what that is.
    fn flush(&self) -> io::Result<SnapshotMeta>;

    /// Creates the directory `dir` with a copy of the state, in plain files.
    ///
    /// Fails if the state is known to be damaged.
    fn checkpoint(&self, dir: &Path) -> io::Result<()>;

    /// Approximate size of a checkpoint in bytes.
    fn checkpoint_bytes(&self) -> u64;

    /// Reads what the checkpoint at `dir` contains, without changing it.
    fn inspect(&self, dir: &Path) -> io::Result<SnapshotMeta>;

    /// Reads all of the checkpoint at `dir`. An error says nothing about its content.
    fn verify_checkpoint(&self, dir: &Path, progress: OnProgress<'_>) -> io::Result<Verdict>;

    /// Reads all of the state itself, and remembers damage.
    fn verify(&self, progress: OnProgress<'_>) -> io::Result<Verdict>;

    /// Durably replaces the state with the checkpoint at `dir`, which contains `meta`.
    fn install(&self, dir: &Path, meta: &SnapshotMeta) -> io::Result<()>;

    /// Ends all background work. Nothing is applied afterwards. Blocks.
    fn close(&self);
}
