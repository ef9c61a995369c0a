//! Counts the memory of a diff or a list while it grows, and limits what one user collects at once.

use std::sync::LazyLock;

use metafs_load::{Gate, Permit};
use metafs_namespace::{ErrorKind, FsError};
use metafs_ports::{Client, MemoryReservation};

/// The responses that one user collects at a time, and the large ones among them.
static ALL: LazyLock<Gate> = LazyLock::new(|| Gate::for_each_account(4));
static LARGE: LazyLock<Gate> = LazyLock::new(|| Gate::for_each_account(1));
const LARGE_MEMORY: usize = 4 << 20;

/// The bytes of an entry without its paths.
const ENTRY: usize = 160;
/// An entry is collected, sorted or converted, and encoded.
const COPIES: usize = 3;

/// It ends with the collection. The protocol then encodes the response, and reserves its bytes.
pub(super) struct Room {
    pub entries: usize,
    pub path_bytes: usize,
    memory: MemoryReservation,
    _permit: Permit,
    large: Option<Permit>,
}

impl Room {
    /// Waits only for other calls of the same user.
    pub async fn take(client: &Client) -> Self {
        let _permit = ALL.enter().await;
        Self { entries: 0, path_bytes: 0, memory: client.reservation(), _permit, large: None }
    }

    pub fn is_large(&self) -> bool {
        self.large.is_some()
    }

    /// Counts what a step has found.
    pub async fn add(&mut self, entries: usize, path_bytes: usize) -> Result<(), FsError> {
        self.entries += entries;
        self.path_bytes += path_bytes;
        let bytes = COPIES * (self.entries * ENTRY + self.path_bytes);
        // As a large request may, one response may take all the memory of a small server.
        if !self.memory.try_resize(bytes.min(self.memory.total())) {
            let message = "The server has no memory for this response at the moment; retry";
            return Err(FsError::new(ErrorKind::Retriable, message));
        }
        if bytes > LARGE_MEMORY && self.large.is_none() {
            self.large = Some(LARGE.enter().await);
        }
        Ok(())
    }
}
