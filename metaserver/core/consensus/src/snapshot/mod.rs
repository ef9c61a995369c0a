//! Transfers snapshots of the state machine to members that are too far behind the log.
//!
//! The leader creates a checkpoint and sends its files ([`send`]). The receiver verifies
//! them ([`receive`]), and the state machine installs the result.
//!
//! Each side needs memory for one chunk of a file. The checkpoint consists of hard links. The
//! receiver needs disk space for a second copy of the state until the installation.

pub mod receive;
pub mod send;

use std::io;
use std::path::Path;

use tokio::runtime::{Handle, RuntimeFlavor};

/// Size of the chunks in which files are sent.
pub const CHUNK: usize = 256 << 10;

/// Deletes the files of a snapshot in a `drop`. Another thread runs this worker's tasks meanwhile.
fn delete(dir: &Path) -> io::Result<()> {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => {
            tokio::task::block_in_place(|| std::fs::remove_dir_all(dir))
        }
        _ => std::fs::remove_dir_all(dir),
    }
}
