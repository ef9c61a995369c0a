//! Free loopback addresses and ports. Each server gets its own address, so that all can use the
//! standard ports and clusters of parallel tests do not meet.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};

use anyhow::bail;
use tokio::net::TcpSocket;

use crate::server::ports;

/// It does not listen. A process that another test starts has the socket until its `exec`, and
/// would keep a server from the port meanwhile.
fn is_free(address: SocketAddr) -> bool {
    let bind = |socket: TcpSocket| socket.set_reuseaddr(true).and_then(|()| socket.bind(address));
    TcpSocket::new_v4().and_then(bind).is_ok()
}

/// Returns `count` addresses from a random network 127.a.b/24 whose ports are free.
pub fn pick(count: usize) -> anyhow::Result<Vec<IpAddr>> {
    for _ in 0..64 {
        // Other programs use 127.0.
        let (a, b) = (rand::random_range(1..=254), rand::random_range(0..=255));
        let addresses: Vec<IpAddr> = (1..=count)
            .map(|host| Ipv4Addr::new(127, a, b, u8::try_from(host).unwrap_or(u8::MAX)).into())
            .collect();
        if addresses
            .iter()
            .all(|address| ports::ALL.iter().all(|port| is_free((*address, *port).into())))
        {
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

    #[test]
    fn picked_addresses_are_distinct_loopback_addresses() {
        let picked = super::pick(5).expect("free addresses");
        let distinct: std::collections::BTreeSet<_> = picked.iter().collect();
        assert_eq!(distinct.len(), 5);
        assert!(picked.iter().all(std::net::IpAddr::is_loopback));
    }
}
