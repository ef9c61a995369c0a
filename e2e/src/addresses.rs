//! Free loopback addresses and ports. Each server gets its own address, so that all can use the
//! standard ports and clusters of parallel tests do not meet.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{self, UnixDatagram};

use anyhow::bail;
use tokio::net::TcpSocket;

use crate::server::ports;

/// It does not listen. A process that another test starts has the socket until its `exec`, and
/// would keep a server from the port meanwhile.
fn is_free(address: SocketAddr) -> bool {
    let bind = |socket: TcpSocket| socket.set_reuseaddr(true).and_then(|()| socket.bind(address));
    TcpSocket::new_v4().and_then(bind).is_ok()
}

/// Takes the network 127.a.b/24 until this process ends, unless a process has it already.
///
/// Its ports are free before its servers start, and whenever a test has stopped them.
fn reserve(a: u8, b: u8) -> bool {
    let name = net::SocketAddr::from_abstract_name(format!("metafs-e2e-127.{a}.{b}"));
    name.and_then(|name| UnixDatagram::bind_addr(&name)).map(std::mem::forget).is_ok()
}

/// Returns `count` addresses from a random network 127.a.b/24 that no other test gets.
pub fn pick(count: usize) -> anyhow::Result<Vec<IpAddr>> {
    for _ in 0..64 {
        // Other programs use 127.0, and the operator's tests 127.40.
        let (a, b) = (rand::random_range(64..=254), rand::random_range(0..=255));
        let addresses: Vec<IpAddr> = (1..=count)
            .map(|host| Ipv4Addr::new(127, a, b, u8::try_from(host).unwrap_or(u8::MAX)).into())
            .collect();
        let has_free_ports =
            |address: &IpAddr| ports::ALL.iter().all(|port| is_free((*address, *port).into()));
        if addresses.iter().all(has_free_ports) && reserve(a, b) {
            return Ok(addresses);
        }
    }
    bail!("found no free loopback network in 64 attempts")
}

/// Consecutive ports of 127.0.0.1. No other test gets them, even while nothing listens on them.
#[derive(Debug)]
pub struct Ports {
    /// The first one. It is bound as a lock for the others.
    pub base: u16,
    _lock: TcpListener,
}

impl Ports {
    pub const COUNT: u16 = 100;

    pub fn reserve() -> anyhow::Result<Self> {
        let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
        for _ in 0..64 {
            // Below the ports of outgoing connections, and Kubernetes' node ports.
            let base = Self::COUNT * rand::random_range(110..300);
            if let Ok(lock) = bind(base)
                && (base + 1..base + Self::COUNT).all(|port| bind(port).is_ok())
            {
                return Ok(Self { base, _lock: lock });
            }
        }
        bail!("found no {} free ports in 64 attempts", Self::COUNT)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn reserved_ports_are_not_given_out_again() {
        let all: Vec<_> = (0..50).map(|_| super::Ports::reserve().expect("free ports")).collect();
        let distinct: std::collections::BTreeSet<_> = all.iter().map(|ports| ports.base).collect();
        assert_eq!(distinct.len(), all.len());
    }

    /// Among so many random networks, some are all but sure to be equal.
    #[test]
    fn a_network_is_not_given_out_again_while_nothing_listens_in_it() {
        let all: Vec<_> = (0..900).map(|_| super::pick(1).expect("a free address")).collect();
        let distinct: std::collections::BTreeSet<_> = all.iter().collect();
        assert_eq!(distinct.len(), all.len());
    }

    #[test]
    fn picked_addresses_are_distinct_loopback_addresses() {
        let picked = super::pick(5).expect("free addresses");
        let distinct: std::collections::BTreeSet<_> = picked.iter().collect();
        assert_eq!(distinct.len(), 5);
        assert!(picked.iter().all(std::net::IpAddr::is_loopback));
    }
}
