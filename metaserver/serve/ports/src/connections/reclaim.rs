//! Selects the connections to close when connections or memory run out. Pure.
//!
//! The address that uses most loses first. So no client can lock out others, however much it asks
//! for. If no address has many connections, those in use stay, and the new one is rejected.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

/// How long a request or a memory reservation is protected.
///
/// A request is not cut off earlier for a client that has many connections itself. Memory is taken
/// only from connections that have held some for this long.
const PROTECTED_FOR: Duration = Duration::from_secs(10);

/// Time for the first request. Afterwards a connection without one is closed before the others.
const FIRST_REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

/// One in this many idle connections is closed at a time. So a flood of new connections does not
/// examine all open ones each time.
const IDLE_FRACTION: usize = 64;

/// An address has many connections above this number, or above one in so many of all.
const MANY: u64 = 64;
const MANY_FRACTION: u64 = 16;

/// A connection counts as in use for so long after its start or its last request.
const IN_USE_FOR: Duration = Duration::from_secs(1);

/// An open connection that may be closed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate {
    pub(super) id: u64,
    pub(super) address: IpAddr,
    /// Whether a request is in progress.
    pub(super) busy: bool,
    pub(super) has_sent_request: bool,
    /// Time since a request last began or ended.
    pub(super) inactive_for: Duration,
    /// Permits of the shared memory that it has reserved, and for how long it has had any.
    pub(super) permits: u32,
    pub(super) reserved_for: Duration,
}

/// Returns the sum of `value` for each address, and the largest sum.
fn sum_by_address(
    candidates: &[Candidate],
    value: impl Fn(&Candidate) -> u64,
) -> (HashMap<IpAddr, u64>, u64) {
    let mut sums = HashMap::new();
    for candidate in candidates {
        *sums.entry(candidate.address).or_default() += value(candidate);
    }
    let largest = sums.values().copied().max().unwrap_or_default();
    (sums, largest)
}

/// Whether no address has many connections. Then it does not matter where a new one comes from.
pub(super) fn is_crowd(open: &[Candidate]) -> bool {
    are_few(sum_by_address(open, |_| 1).1, open)
}

fn are_few(count: u64, open: &[Candidate]) -> bool {
    count <= MANY.min(open.len() as u64 / MANY_FRACTION)
}

/// Selects connections to close in favour of one from `newcomer`. None: the new one is rejected.
pub(super) fn select_for_connection(open: &[Candidate], newcomer: Option<IpAddr>) -> Vec<u64> {
    let (counts, largest) = sum_by_address(open, |_| 1);
    let of_largest = || open.iter().filter(|candidate| counts[&candidate.address] == largest);
    let is_crowd = are_few(largest, open);
    let mut idle: Vec<&Candidate> = if is_crowd {
        open.iter().filter(|own| !own.busy && own.inactive_for >= IN_USE_FOR).collect()
    } else {
        of_largest().filter(|candidate| !candidate.busy).collect()
    };
    if idle.is_empty() {
        let own = newcomer.and_then(|address| counts.get(&address)).copied().unwrap_or_default();
        let newcomer_has_few = !is_crowd && own * 2 <= largest;
        return of_largest()
            .filter(|candidate| newcomer_has_few || candidate.inactive_for >= PROTECTED_FOR)
            .max_by_key(|candidate| candidate.inactive_for)
            .map(|candidate| candidate.id)
            .into_iter()
            .collect();
    }
    let count = (1 + open.len() / IDLE_FRACTION).min(idle.len());
    let order = |candidate: &&Candidate| {
        let silent = !candidate.has_sent_request && candidate.inactive_for >= FIRST_REQUEST_TIMEOUT;
        (Reverse(silent), Reverse(candidate.inactive_for))
    };
    idle.select_nth_unstable_by_key(count - 1, order);
    idle.iter().take(count).map(|candidate| candidate.id).collect()
}

/// Selects connections to close for their memory: an eighth of `total`, if they hold that much.
///
/// None: all memory is in use by requests that make progress.
pub(super) fn select_for_memory(open: &[Candidate], total: u32) -> Vec<u64> {
    let (sums, largest) = sum_by_address(open, |candidate| candidate.permits.into());
    let mut holders: Vec<&Candidate> = open
        .iter()
        .filter(|candidate| candidate.permits > 0 && candidate.reserved_for >= PROTECTED_FOR)
        .filter(|candidate| sums[&candidate.address] == largest)
        .collect();
    holders.sort_unstable_by_key(|candidate| Reverse(candidate.reserved_for));
    let mut freed = 0;
    holders
        .into_iter()
        .take_while(|candidate| {
            let needed = freed <= total / 8;
            freed += candidate.permits;
            needed
        })
        .map(|candidate| candidate.id)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(last_byte: u8) -> IpAddr {
        [10, 0, 0, last_byte].into()
    }

    fn candidate(id: u64, from: u8, busy: bool, seconds: u64) -> Candidate {
        let inactive_for = Duration::from_secs(seconds);
        Candidate {
            id,
            address: address(from),
            busy,
            has_sent_request: true,
            inactive_for,
            permits: 0,
            reserved_for: inactive_for,
        }
    }

    #[test]
    fn the_address_with_most_connections_loses_its_longest_idle_one() {
        let open = [
            candidate(1, 1, false, 900),
            candidate(2, 2, false, 10),
            candidate(3, 2, false, 30),
            candidate(4, 2, true, 500),
        ];
        assert_eq!(select_for_connection(&open, Some(address(3))), [3]);
        // Also when the new connection comes from that address.
        assert_eq!(select_for_connection(&open, Some(address(2))), [3]);
        assert_eq!(select_for_connection(&open, None), [3]);
    }

    #[test]
    fn connections_without_a_request_are_closed_first_unless_they_are_new() {
        let silent =
            |id, seconds| Candidate { has_sent_request: false, ..candidate(id, 1, false, seconds) };
        let open = [candidate(1, 1, false, 900), silent(2, 5), silent(3, 0)];
        assert_eq!(select_for_connection(&open, None), [2]);
        let open = [candidate(1, 1, false, 900), silent(3, 0)];
        assert_eq!(select_for_connection(&open, None), [1]);
    }

    #[test]
    fn requests_are_cut_off_only_for_clients_with_few_connections_or_if_they_take_long() {
        let busy: Vec<_> = (0..4).map(|id| candidate(id, 1, true, id)).collect();
        assert_eq!(select_for_connection(&busy, Some(address(2))), [3]);
        assert!(select_for_connection(&busy, Some(address(1))).is_empty());
        let mut slow = busy;
        slow.push(candidate(9, 1, true, 60));
        assert_eq!(select_for_connection(&slow, Some(address(1))), [9]);
        assert!(select_for_connection(&[], None).is_empty());
    }

    #[test]
    fn clients_of_many_machines_do_not_displace_each_other() {
        let mut open: Vec<_> = (0..32).map(|id| candidate(id, id as u8, id > 3, 0)).collect();
        assert!(select_for_connection(&open, Some(address(99))).is_empty());
        open.push(candidate(50, 50, false, 2));
        assert_eq!(select_for_connection(&open, Some(address(99))), [50]);
    }

    #[test]
    fn many_idle_connections_are_closed_at_a_time() {
        let open: Vec<_> = (0..6400).map(|id| candidate(id, 1, false, id)).collect();
        let mut closed = select_for_connection(&open, Some(address(2)));
        closed.sort_unstable();
        assert_eq!(closed, (6299..6400).collect::<Vec<_>>());
    }

    #[test]
    fn memory_is_reclaimed_from_the_address_with_most_of_it_if_held_for_long() {
        let holder = |id, from, permits, seconds| Candidate {
            permits,
            ..candidate(id, from, true, seconds)
        };
        let open = [holder(1, 1, 60, 100), holder(2, 2, 50, 20), holder(3, 2, 50, 30)];
        assert_eq!(select_for_memory(&open, 200), [3]);
        assert_eq!(select_for_memory(&open, 800), [3, 2]);
        assert!(select_for_memory(&[holder(1, 1, 60, 1)], 60).is_empty());
        assert!(select_for_memory(&[candidate(1, 1, true, 100)], 60).is_empty());
    }
}
