//! Runs a cluster in the test process, with temporary volumes and loopback sockets.
//!
//! The tests of the server include this file too. There, `subject` has the real namespace.
#![allow(dead_code)]

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use metafs_consensus::{
    KeyFile, LogLimits, NodeConfig, Peer, ProposeError, RaftRole, StartError, Timings, Transport,
};
use tempfile::TempDir;
use tokio::net::TcpListener;

use super::subject::{Applied, Command, Replica, checksum, settings, start_replica};

pub const KEY: &str = "0123456789abcdef0123456789abcdef";

/// Timeout of all waits. It is generous, because no successful test reaches it.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns timings with which a stall of half a second causes no election and fails no request.
pub fn cluster_timings() -> Timings {
    Timings { election_min_ms: 700, election_max_ms: 1200, ..Timings::loopback() }
}

pub struct Member {
    pub dir: PathBuf,
    pub peer: Peer,
    /// The address on which it accepts connections. Other members may use a proxy's address.
    pub listen: String,
    pub limits: LogLimits,
    timings: Timings,
    pub node: Option<Arc<Replica>>,
}

impl Member {
    pub fn node(&self) -> &Arc<Replica> {
        self.node.as_ref().expect("the member runs")
    }

    pub async fn start(&mut self, key: &Path) {
        assert!(self.node.is_none());
        self.node = Some(
            start_with(&self.dir, &self.peer, key, &self.listen, self.limits, self.timings).await,
        );
    }

    /// Stops the member. `transfer`: it first transfers the leadership.
    pub async fn stop(&mut self, transfer: bool) {
        if let Some(node) = self.node.take() {
            node.shutdown(transfer).await;
        }
    }
}

/// Starts a node. Waits if the previous user of the volume has not unlocked it yet.
pub async fn start(dir: &Path, peer: &Peer, key: &Path) -> Arc<Replica> {
    start_with(dir, peer, key, &peer.raft, LogLimits::default(), Timings::loopback()).await
}

async fn start_with(
    dir: &Path,
    peer: &Peer,
    key: &Path,
    listen: &str,
    limits: LogLimits,
    timings: Timings,
) -> Arc<Replica> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match try_start_with(dir, peer, key, listen, limits, timings).await {
            Ok(node) => return node,
            Err(e) if e.to_string().contains("in use by another process") => {
                assert!(Instant::now() < deadline, "{e}");
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            Err(e) => panic!("{e}"),
        }
    }
}

/// Starts a node, or returns the error.
pub async fn try_start(dir: &Path, peer: &Peer, key: &Path) -> Result<Arc<Replica>, StartError> {
    try_start_with(dir, peer, key, &peer.raft, LogLimits::default(), Timings::loopback()).await
}

async fn try_start_with(
    dir: &Path,
    peer: &Peer,
    key: &Path,
    listen: &str,
    limits: LogLimits,
    timings: Timings,
) -> Result<Arc<Replica>, StartError> {
    let deadline = Instant::now() + TIMEOUT;
    let listener = loop {
        match TcpListener::bind(listen).await {
            Ok(listener) => break listener,
            Err(e) => assert!(Instant::now() < deadline, "{e}"),
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    };
    let (own, key) = (peer.clone(), KeyFile::new(key));
    let transport = Transport::default();
    start_replica(dir, NodeConfig { own, listener, key, transport, timings, limits }).await
}

pub struct Cluster {
    pub root: TempDir,
    pub key: PathBuf,
    pub members: Vec<Member>,
    limits: LogLimits,
    timings: Timings,
}

impl Cluster {
    /// Starts members that are not in a cluster yet.
    pub async fn pristine(count: usize) -> Self {
        Self::pristine_with(count, LogLimits::default()).await
    }

    /// Like [`Cluster::pristine`], with other limits of the log.
    pub async fn pristine_with(count: usize, limits: LogLimits) -> Self {
        Self::new(count, limits, cluster_timings()).await
    }

    /// Like [`Cluster::pristine_with`], with other timings.
    pub async fn new(count: usize, limits: LogLimits, timings: Timings) -> Self {
        let root = tempfile::tempdir().unwrap();
        let key = root.path().join("key");
        std::fs::write(&key, KEY).unwrap();
        let mut cluster = Self { root, key, members: Vec::new(), limits, timings };
        for _ in 0..count {
            cluster.add().await;
        }
        cluster
    }

    /// Starts members, forms a cluster and applies its first settings.
    pub async fn formed(count: usize) -> Self {
        Self::formed_with(count, cluster_timings()).await
    }

    /// Like [`Cluster::formed`], with other timings.
    pub async fn formed_with(count: usize, timings: Timings) -> Self {
        let cluster = Self::new(count, LogLimits::default(), timings).await;
        cluster.form().await;
        cluster
    }

    /// Forms a cluster of all members through the first one, and applies its first settings.
    pub async fn form(&self) {
        let voters: BTreeMap<u64, Peer> =
            self.members.iter().map(|m| (m.node().id(), m.peer.clone())).collect();
        self.members[0].node().initialise("test", voters).await.unwrap();
        self.wait_agreed_leader().await;
        self.propose(settings(1)).await.reply.unwrap();
    }

    /// Starts one more member, which is not in the cluster yet.
    pub async fn add(&mut self) -> &mut Member {
        let number = self.members.len();
        // Finds a free port, which the member then binds again.
        let port = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap().port();
        let peer = Peer {
            name: format!("member-{number}"),
            raft: format!("127.0.0.1:{port}"),
            admin: "127.0.0.1:1".into(),
            web: "127.0.0.1:2".into(),
        };
        let dir = self.root.path().join(format!("volume-{number}"));
        let (listen, limits) = (peer.raft.clone(), self.limits);
        let mut member = Member { dir, peer, listen, limits, timings: self.timings, node: None };
        member.start(&self.key.clone()).await;
        self.members.push(member);
        self.members.last_mut().unwrap()
    }

    /// Returns the index of the confirmed leader, if there is one.
    pub fn leader_now(&self) -> Option<usize> {
        self.members.iter().position(|m| {
            m.node
                .as_ref()
                .is_some_and(|n| n.role().borrow().role == RaftRole::Leader { confirmed: true })
        })
    }

    /// Waits for a confirmed leader and returns its index.
    pub async fn leader(&self) -> usize {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            if let Some(leader) = self.leader_now() {
                return leader;
            }
            assert!(Instant::now() < deadline, "no leader");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    /// Waits until there is a leader that all running members know.
    pub async fn wait_agreed_leader(&self) {
        let leader = self.leader().await;
        let id = self.members[leader].node().id();
        for member in self.members.iter().filter(|m| m.node.is_some()) {
            let mut role = member.node().role();
            let agreed = role.wait_for(|r| r.leader.as_ref().map(|l| l.0) == Some(id));
            let _ = tokio::time::timeout(Duration::from_secs(5), agreed).await;
        }
    }

    /// Proposes a command to the current leader, and retries until it is acknowledged.
    pub async fn propose(&self, command: Command) -> Applied {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let leader = self.leader().await;
            match self.members[leader].node().propose(command.clone()).await {
                Ok(applied) => return applied,
                Err(ProposeError::Stopped(reason)) => panic!("{reason}"),
                Err(e) => assert!(Instant::now() < deadline, "{e}"),
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    /// Waits until all running members have applied `index`.
    pub async fn wait_applied(&self, index: u64) {
        for member in self.members.iter().filter(|m| m.node.is_some()) {
            wait_applied(member.node(), index).await;
        }
    }

    /// Waits until all running members have applied the same, and compares their checksums.
    pub async fn checksum(&self) -> u128 {
        let deadline = Instant::now() + TIMEOUT;
        let index = loop {
            let leader = self.leader().await;
            match self.members[leader].node().read().await {
                Ok(index) => break index,
                Err(ProposeError::Stopped(reason)) => panic!("{reason}"),
                Err(e) => assert!(Instant::now() < deadline, "{e}"),
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        };
        self.wait_applied(index).await;
        let sums: Vec<u128> =
            self.members.iter().filter_map(|m| m.node.as_ref()).map(|n| checksum(n)).collect();
        assert!(sums.windows(2).all(|w| w[0] == w[1]), "replicas differ: {sums:x?}");
        sums[0]
    }

    pub async fn stop_all(&mut self) {
        for member in &mut self.members {
            member.stop(false).await;
        }
    }
}

/// Copies a directory recursively.
pub fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).unwrap();
        }
    }
}

/// Proposes a command to `leader`. Retries only after [`ProposeError::Retriable`].
pub async fn propose_to(leader: &Replica, command: Command) -> Applied {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match leader.propose(command.clone()).await {
            Err(ProposeError::Retriable(reason)) => assert!(Instant::now() < deadline, "{reason}"),
            result => return result.unwrap(),
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Waits until `node` has applied `index`.
pub async fn wait_applied(node: &Replica, index: u64) {
    let mut applied = node.applied();
    let reached = applied.wait_for(|a| *a >= index);
    tokio::time::timeout(TIMEOUT, reached).await.expect("applied in time").unwrap();
}

/// Waits until `leader` knows that `target` has the whole log and answers heartbeats.
pub async fn wait_ready_for_transfer(leader: &Replica, target: u64) {
    let progress = || leader.status().peers.remove(&target).unwrap_or_default();
    let ready = async {
        while progress().matched < Some(leader.status().last_log) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        // An earlier answer may be from before a restart of the target.
        let since = Instant::now();
        let elapsed_ms = || since.elapsed().as_millis() as u64;
        while elapsed_ms() <= progress().last_contact_ms.unwrap_or(u64::MAX) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, ready).await.expect("ready in time");
}
