//! Limits the number of connections that are still in the handshake.
//!
//! Any host that can reach the port can open a connection, so only a few may exist without a proof
//! of the cluster's key. When there are too many, the address with the most of them loses its
//! oldest one. A member needs only one or two for a few milliseconds, so it can connect during a
//! flood of idle connections.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;

use parking_lot::Mutex;
use tokio::sync::oneshot;

/// Maximum number of such connections. The other descriptors are for members.
const MAX_HANDSHAKES: usize = crate::CONNECTIONS / 2;

/// The connections that are still in the handshake.
#[derive(Default)]
pub struct Admission(Mutex<Handshakes>);

#[derive(Default)]
struct Handshakes {
    next_id: u64,
    /// By id, so the oldest is first.
    active: BTreeMap<u64, Handshake>,
}

struct Handshake {
    from: IpAddr,
    /// Dropping it notifies the [`Permit`] of the eviction.
    _eviction: oneshot::Sender<()>,
}

/// Allows a connection to perform the handshake, until the permit is dropped or evicted.
pub struct Permit<'a> {
    admission: &'a Admission,
    id: u64,
    eviction: oneshot::Receiver<()>,
}

impl Admission {
    /// Admits a connection, and evicts another one if there are too many.
    pub fn admit(&self, from: IpAddr) -> Permit<'_> {
        let (sender, eviction) = oneshot::channel();
        let mut handshakes = self.0.lock();
        let id = handshakes.next_id;
        handshakes.next_id += 1;
        handshakes.active.insert(id, Handshake { from: network(from), _eviction: sender });
        if handshakes.active.len() > MAX_HANDSHAKES
            && let Some(victim) = choose_victim(&handshakes.active)
        {
            handshakes.active.remove(&victim);
        }
        Permit { admission: self, id, eviction }
    }
}

impl Permit<'_> {
    /// Waits until the permit is evicted.
    pub async fn evicted(&mut self) {
        let _ = (&mut self.eviction).await;
    }
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        self.admission.0.lock().active.remove(&self.id);
    }
}

/// Maps an IPv6 address to its /64 network, since one host can use all addresses of it.
fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
        address => address,
    }
}

/// Returns the oldest connection of the address with the most connections.
fn choose_victim(active: &BTreeMap<u64, Handshake>) -> Option<u64> {
    let mut counts: HashMap<IpAddr, usize> = HashMap::new();
    for handshake in active.values() {
        *counts.entry(handshake.from).or_default() += 1;
    }
    let most = counts.values().max()?;
    let mut oldest_first = active.iter();
    oldest_first.find(|(_, handshake)| counts.get(&handshake.from) == Some(most)).map(|(id, _)| *id)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(last: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, last])
    }

    fn is_evicted(permit: &mut Permit<'_>) -> bool {
        permit.eviction.try_recv() == Err(oneshot::error::TryRecvError::Closed)
    }

    #[test]
    fn address_with_the_most_connections_loses_its_oldest() {
        let admission = Admission::default();
        let mut member = admission.admit(address(1));
        let mut idle: Vec<_> =
            (0..2 * MAX_HANDSHAKES).map(|_| admission.admit(address(2))).collect();
        assert!(!is_evicted(&mut member));
        let evicted = idle.iter_mut().map(is_evicted).filter(|evicted| *evicted).count();
        assert_eq!(evicted, MAX_HANDSHAKES + 1);
        assert!(is_evicted(&mut idle[0]) && !is_evicted(&mut idle[2 * MAX_HANDSHAKES - 1]));
        assert!(!is_evicted(&mut admission.admit(address(3))));
        drop(idle);
        assert_eq!(admission.0.lock().active.len(), 1);
    }

    #[test]
    fn handshakes_leave_descriptors_for_members() {
        let admission = Admission::default();
        let mut permits: Vec<_> = (0..=255).map(|last| admission.admit(address(last))).collect();
        let open = permits.iter_mut().map(is_evicted).filter(|evicted| !evicted).count();
        assert!(open <= crate::CONNECTIONS / 2, "{open}");
    }

    #[test]
    fn ipv6_network_counts_as_one_address() {
        let parse = |text: &str| text.parse::<IpAddr>().unwrap();
        assert_eq!(network(parse("2001:db8:1:2:3::4")), network(parse("2001:db8:1:2:ffff::1")));
        assert_ne!(network(parse("2001:db8:1:2::1")), network(parse("2001:db8:1:3::1")));
        assert_eq!(network(parse("::ffff:10.0.0.1")), address(1));
    }
}
