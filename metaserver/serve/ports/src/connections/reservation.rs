//! Reservations of the memory that all clients share for large requests and responses.

use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::sync::SemaphorePermit;
use tokio::time::{interval, timeout};

use super::{Client, Connections, Entry};

/// Bytes that each connection may use without a reservation.
///
/// Most requests and responses need no more, so they are served even when the shared memory is
/// exhausted.
pub const UNRESERVED_MEMORY: usize = 64 << 10;

/// Maximum number of copies of a request in memory: as received, decoded, and encoded for the log.
pub const MAX_REQUEST_COPIES: usize = 3;

/// Bytes for each permit of the semaphore that guards the shared memory.
const PERMIT_BYTES: usize = 16 << 10;

/// Interval at which a waiting request tries to reclaim memory from others.
const RECLAIM_INTERVAL: Duration = Duration::from_secs(1);

/// The part of the shared memory that a connection has reserved. Dropping it releases the memory.
#[derive(Debug)]
pub struct MemoryReservation {
    client: Client,
    permits: u32,
}

/// Returns the number of permits for `bytes`.
pub(super) fn permits(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(PERMIT_BYTES)).unwrap_or(u32::MAX >> 3).min(u32::MAX >> 3)
}

impl MemoryReservation {
    pub(super) fn new(client: Client) -> Self {
        Self { client, permits: 0 }
    }

    fn connections(&self) -> &Connections {
        &self.client.0.connections
    }

    /// Bytes that all connections share.
    pub fn total(&self) -> usize {
        self.connections().capacity.memory
    }

    /// Whether no shared memory is left. A request that waits for more has taken all the rest.
    pub fn is_exhausted(&self) -> bool {
        self.connections().memory.available_permits() == 0
    }

    /// Returns the number of permits that `bytes` need.
    fn permits_for(&self, bytes: usize) -> u32 {
        if bytes <= UNRESERVED_MEMORY {
            return 0;
        }
        let needed = permits(bytes - UNRESERVED_MEMORY);
        // One request that is larger than the whole memory may reserve all of it. It must be the
        // only one of its connection.
        if self.permits == 0 {
            needed.min(permits(self.connections().capacity.memory))
        } else {
            needed
        }
    }

    /// Makes the reservation large enough for `bytes`, and releases memory if it is far too large.
    ///
    /// Returns false and changes nothing if there is not enough memory.
    #[inline]
    pub fn try_resize(&mut self, bytes: usize) -> bool {
        if bytes <= UNRESERVED_MEMORY && self.permits == 0 {
            return true;
        }
        self.try_resize_shared(bytes)
    }

    fn try_resize_shared(&mut self, bytes: usize) -> bool {
        let needed = self.permits_for(bytes);
        if needed <= self.permits {
            if needed <= self.permits / 2 {
                self.release(self.permits - needed);
            }
            return true;
        }
        let more = needed - self.permits;
        let acquired =
            self.connections().memory.try_acquire_many(more).map(SemaphorePermit::forget);
        if acquired.is_ok() {
            self.add(more);
            return true;
        }
        self.connections().memory_refusals.inc();
        self.connections().reclaim_memory();
        false
    }

    /// Like [`MemoryReservation::try_resize`], but waits up to `max_wait` for memory.
    pub async fn resize_within(&mut self, bytes: usize, max_wait: Duration) -> bool {
        if self.try_resize(bytes) {
            return true;
        }
        let more = self.permits_for(bytes) - self.permits;
        let client = self.client.clone();
        let connections = &client.0.connections;
        let mut reclaim = interval(RECLAIM_INTERVAL);
        let acquire = async {
            let _first = connections.memory_queue.enter().await;
            let mut acquire = pin!(connections.memory.acquire_many(more));
            loop {
                tokio::select! {
                    permit = &mut acquire => return permit,
                    _ = reclaim.tick() => connections.reclaim_memory(),
                }
            }
        };
        let Ok(Ok(permit)) = timeout(max_wait, acquire).await else { return false };
        // The reservation counts the permits itself.
        permit.forget();
        self.add(more);
        true
    }

    fn add(&mut self, more: u32) {
        let Entry { connections, permits, reserved_since_ms, .. } = &*self.client.0;
        if permits.fetch_add(more, Relaxed) == 0 {
            reserved_since_ms.store(connections.now_ms(), Relaxed);
        }
        connections.memory_used.inc_by(i64::from(more) * PERMIT_BYTES as i64);
        self.permits += more;
    }

    fn release(&mut self, released: u32) {
        let Entry { connections, permits, .. } = &*self.client.0;
        permits.fetch_sub(released, Relaxed);
        connections.memory_used.dec_by(i64::from(released) * PERMIT_BYTES as i64);
        connections.memory.add_permits(released as usize);
        self.permits -= released;
    }
}

impl Drop for MemoryReservation {
    fn drop(&mut self) {
        if self.permits > 0 {
            self.release(self.permits);
        }
    }
}
