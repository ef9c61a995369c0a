//! A user who floods servers with listings of a large directory, on many connections.
//!
//! The flood has a thread of its own, so that other clients of this process do not wait behind it.

mod clients;
mod frames;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use anyhow::Context as _;
use futures::future::try_join_all;
use metafs_rpc::proto::hdfs::{FsPermissionProto, MkdirsRequestProto};
use parking_lot::Mutex;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use crate::cluster::SUPERUSER;
use crate::rpc::{Connection, Session};
use crate::wait::eventually;

pub const USER: &str = "etl";
const DIRECTORY: &str = "/wide";
const ENTRIES: usize = 1000;

/// Returns the request for a directory in which all users may write.
pub fn mkdirs_request(src: String) -> MkdirsRequestProto {
    let masked = FsPermissionProto { perm: 0o777 };
    MkdirsRequestProto { src, masked, create_parent: true, unmasked: None }
}

/// Creates directories in which all users may write.
pub async fn create_directories(active: SocketAddr, paths: &[String]) -> anyhow::Result<()> {
    let mut session = Session::new(SUPERUSER);
    let mut connection = Connection::open(&session, active).await?;
    for path in paths {
        connection.call::<()>(&mut session, "mkdirs", &mkdirs_request(path.clone())).await??;
    }
    Ok(())
}

/// Creates the directory that a flood lists.
pub async fn prepare(active: SocketAddr) -> anyhow::Result<()> {
    create_directories(active, &[DIRECTORY.to_owned()]).await?;
    let paths = Vec::from_iter((0..ENTRIES).map(|entry| format!("{DIRECTORY}/part-{entry:05}")));
    try_join_all(paths.chunks(50).map(|paths| create_directories(active, paths))).await.map(drop)
}

#[derive(Clone, Debug)]
pub struct Plan {
    /// The server of each connection of Hadoop RPC.
    pub rpc: Vec<SocketAddr>,
    /// The server of each connection of WebHDFS. These have one listing in flight.
    pub webhdfs: Vec<SocketAddr>,
    /// Calls in flight on each connection of Hadoop RPC.
    pub window: usize,
    /// Whether every eighth call of Hadoop RPC changes the directory.
    pub writes: bool,
    /// Time before a connection replaces its answered calls.
    pub pause: Option<Duration>,
    /// A connection that is silent for this long counts as a failure, and is replaced.
    pub timeout: Duration,
}

impl Plan {
    /// Only listings over Hadoop RPC, as fast as one server answers them.
    pub fn listings(server: SocketAddr, connections: usize, window: usize) -> Self {
        let (rpc, timeout) = (vec![server; connections], Duration::from_secs(120));
        Self { rpc, webhdfs: Vec::new(), window, writes: false, pause: None, timeout }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Stats {
    /// Successful listings over Hadoop RPC.
    pub listings: u64,
    pub webhdfs_listings: u64,
    pub writes: u64,
    /// Exceptions and broken connections.
    pub failures: u64,
    pub first_failure: Option<String>,
    /// Connections that have had a response.
    served: usize,
}

#[derive(Debug)]
struct Shared {
    plan: Plan,
    stats: Mutex<Stats>,
    /// The newest state id in any response. Observers need one.
    state_id: AtomicI64,
    stopping: AtomicBool,
}

/// A running flood. Dropping it closes its connections at once.
#[derive(Debug)]
pub struct Flood {
    shared: Arc<Shared>,
    ended: oneshot::Receiver<()>,
}

impl Flood {
    /// Needs the directory of [`prepare`].
    pub fn start(plan: Plan) -> anyhow::Result<Self> {
        let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
        setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })?;
        let (stats, stopping) = Default::default();
        let shared = Arc::new(Shared { plan, stats, state_id: i64::MIN.into(), stopping });
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let mut tasks = JoinSet::new();
        for number in 0..shared.plan.rpc.len() + shared.plan.webhdfs.len() {
            tasks.spawn_on(clients::run(Arc::clone(&shared), number), runtime.handle());
        }
        let (mut end, ended) = oneshot::channel();
        std::thread::spawn(move || {
            runtime.block_on(async {
                tokio::select! {
                    _ = tasks.join_all() => {}
                    () = end.closed() => {}
                }
            });
            end.send(())
        });
        Ok(Self { shared, ended })
    }

    pub fn stats(&self) -> Stats {
        self.shared.stats.lock().clone()
    }

    /// Waits until the server has answered on every connection.
    pub async fn wait_until_served(&self) -> anyhow::Result<()> {
        let Plan { rpc, webhdfs, timeout, .. } = &self.shared.plan;
        eventually("a response on each connection of the flood", *timeout, async || {
            let stats = self.stats();
            anyhow::ensure!(stats.served >= rpc.len() + webhdfs.len(), "{stats:?}");
            Ok(Some(()))
        })
        .await
    }

    /// Sends no more calls, and waits for those in flight.
    pub async fn stop(mut self) -> anyhow::Result<Stats> {
        self.shared.stopping.store(true, Ordering::Relaxed);
        (&mut self.ended).await.context("the thread of the flood has panicked")?;
        Ok(self.stats())
    }
}
