//! Limits how many DataNodes send a full report at a time.
//!
//! A DataNode asks for a lease with each heartbeat until it gets one, and then sends its report at
//! once.

use std::time::{Duration, Instant};

use crate::lock::CORES;

/// So many leases are allowed on any machine, as in HDFS.
const MIN_LIMIT: usize = 6;

/// Time after which a lease ends without a report.
const DURATION: Duration = Duration::from_secs(5 * 60);

#[derive(Debug)]
struct Lease {
    /// The UUID of the DataNode.
    uuid: String,
    number: u64,
    expires: Instant,
}

#[derive(Debug)]
pub(crate) struct ReportLeases {
    leases: Vec<Lease>,
    limit: usize,
}

impl Default for ReportLeases {
    fn default() -> Self {
        Self::for_cores(*CORES)
    }
}

impl ReportLeases {
    /// Allows a lease for each core, because a report uses one.
    pub fn for_cores(cores: usize) -> Self {
        Self { leases: Vec::new(), limit: cores.max(MIN_LIMIT) }
    }

    /// Gives a DataNode a lease in place of the one that it has. Returns its number; 0: not now.
    pub fn grant(&mut self, uuid: &str, now: Instant) -> u64 {
        self.leases.retain(|lease| lease.expires > now && lease.uuid != uuid);
        if self.leases.len() >= self.limit {
            return 0;
        }
        let number = rand::random_range(1..=u64::MAX);
        self.leases.push(Lease { uuid: uuid.to_owned(), number, expires: now + DURATION });
        number
    }

    /// Ends a lease after the report. The number is 0 if an administrator triggered the report.
    pub fn end(&mut self, uuid: &str, number: u64) {
        self.leases.retain(|lease| lease.uuid != uuid || lease.number != number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leases_are_limited_until_they_end_or_expire() {
        let (mut leases, start) = (ReportLeases::for_cores(1), Instant::now());
        let numbers: Vec<u64> =
            (0..MIN_LIMIT).map(|uuid| leases.grant(&uuid.to_string(), start)).collect();
        assert!(!numbers.contains(&0));
        assert_eq!(leases.grant("6", start), 0);
        leases.end("0", 0);
        leases.end("0", numbers[1]);
        assert_eq!(leases.grant("6", start), 0);
        leases.end("0", numbers[0]);
        assert_ne!(leases.grant("6", start), 0);
        assert_eq!(leases.grant("7", start + DURATION - Duration::from_secs(1)), 0);
        assert_ne!(leases.grant("7", start + DURATION), 0);
    }

    #[test]
    fn a_large_machine_grants_a_lease_for_each_core() {
        let (mut leases, now) = (ReportLeases::for_cores(32), Instant::now());
        assert_eq!(
            (0..40_u32).filter(|uuid| leases.grant(&uuid.to_string(), now) != 0).count(),
            32
        );
    }

    #[test]
    fn datanode_has_one_lease_at_a_time() {
        let (mut leases, now) = (ReportLeases::for_cores(1), Instant::now());
        for _ in 0..2 * MIN_LIMIT {
            assert_ne!(leases.grant("0", now), 0);
        }
        assert_eq!(leases.leases.len(), 1);
    }
}
