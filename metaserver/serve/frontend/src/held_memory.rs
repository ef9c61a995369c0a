//! Counts what a call keeps while it waits against the memory for requests.

use metafs_namespace::{ErrorKind, FsError};
use metafs_ports::{Client, MemoryReservation, UNRESERVED_MEMORY};

/// Bytes that a call may keep without a reservation. The locations of a few blocks fit.
const SMALL: usize = 4 << 10;

/// Reserves `bytes` until the result is dropped.
///
/// # Errors
/// Retriable if the memory is exhausted.
pub fn hold_memory(client: &Client, bytes: usize) -> Result<Option<MemoryReservation>, FsError> {
    if bytes <= SMALL {
        return Ok(None);
    }
    // The unreserved part belongs to the connection, which may have a thousand calls.
    let mut reservation = client.reservation();
    if reservation.try_resize(UNRESERVED_MEMORY + bytes) {
        return Ok(Some(reservation));
    }
    let message = "Server is too busy: there is no memory for large requests; try again";
    Err(FsError::new(ErrorKind::Retriable, message))
}
