//! Checks the free space of a node's volume.
//!
//! A server must stop while it still has enough space to shut down cleanly. It must not start
//! without enough space, and it rejects snapshots that do not fit.

use std::path::Path;

use rustix::fs::statvfs;

/// Free and total space of a volume in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Space {
    /// Free space for an unprivileged process.
    pub free: u64,
    pub total: u64,
}

/// Space that must stay free: enough to flush RocksDB's write buffers and to close the database.
const RESERVE: u64 = 96 << 20;

impl Space {
    /// Measures the volume that contains `dir`.
    pub fn of(dir: &Path) -> std::io::Result<Self> {
        let stat = statvfs(dir)?;
        Ok(Self { free: stat.f_bavail * stat.f_frsize, total: stat.f_blocks * stat.f_frsize })
    }

    /// The space that must stay free: 96 MiB, or a tenth of a small volume.
    pub fn reserve(self) -> u64 {
        RESERVE.min(self.total / 10)
    }

    /// Returns an error message if a server must not run on this volume.
    ///
    /// `stopped`: the server has already stopped because of it. It needs twice the reserve to start
    /// again, so that it does not flap.
    pub fn too_full(self, stopped: bool) -> Option<String> {
        let needed = if stopped { self.reserve() * 2 } else { self.reserve() };
        (self.free < needed).then(|| {
            format!(
                "disk full: {} MiB free of {} MiB, {} MiB needed; enlarge the volume or free space \
                 on it",
                self.free >> 20,
                self.total >> 20,
                needed >> 20,
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_stops_below_the_reserve_and_starts_again_above_twice_the_reserve() {
        let space = |free_mib: u64| Space { free: free_mib << 20, total: 10 << 30 };
        assert_eq!(space(97).too_full(false), None);
        assert!(
            space(95)
                .too_full(false)
                .is_some_and(|reason| reason.starts_with("disk full: 95 MiB free"))
        );
        assert!(space(191).too_full(true).is_some());
        assert_eq!(space(192).too_full(true), None);
    }

    #[test]
    fn reserve_of_a_small_volume_is_a_tenth_of_it() {
        let space = Space { free: 11 << 20, total: 100 << 20 };
        assert_eq!(space.too_full(false), None);
        assert!(space.too_full(true).is_some());
    }
}
