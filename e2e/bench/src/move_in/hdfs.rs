//! One NameNode without JournalNodes, on a generated image.

use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::ensure;
use metafs_e2e::cluster::SUPERUSER;
use metafs_e2e::daemon::Daemon;
use metafs_e2e::hadoop::{Hadoop, Site};
use metafs_e2e::rpc::{Connection, Session};
use metafs_e2e::server::ports;
use metafs_e2e::{addresses, procfs};
use metafs_rpc::proto::hdfs::{
    GetFileInfoRequestProto, GetFileInfoResponseProto, RollEditsResponseProto, SafeModeActionProto,
    SetSafeModeRequestProto,
};
use prost::Message;
use tempfile::TempDir;

use super::{TIMEOUT, image};
use crate::rpc::target::live_heap;

const SETTINGS: &[(&str, &str)] = &[
    ("hadoop.user.group.static.mapping.overrides", "hdfs=supergroup;alice=users"),
    ("dfs.ha.namenode.id", "nn1"),
    ("dfs.namenode.handler.count", "64"),
    (
        "dfs.namenode.lock.model.provider.class",
        "org.apache.hadoop.hdfs.server.namenode.fgl.FineGrainedFSNamesystemLock",
    ),
    ("dfs.namenode.file.close.num-committed-allowed", "1"),
];

/// The heap has so many bytes for each file, and [`BASE_HEAP`] more. With less, collections
/// would slow the start.
pub const HEAP_PER_FILE: u64 = 700;
const BASE_HEAP: u64 = 512 << 20;

/// It ends when this is dropped.
pub struct Hdfs {
    pub files: u64,
    pub address: SocketAddr,
    pub hadoop: Hadoop,
    pub daemon: Daemon,
    /// From the start of the process until it has answered a call.
    pub start_seconds: f64,
    /// The highest resident memory until then, bytes.
    pub start_memory: u64,
    dir: TempDir,
}

impl Hdfs {
    /// Starts on an image with `files`, in safe mode. The heap has room for `more_files`.
    pub async fn start(files: u64, more_files: u64, base: &Path) -> anyhow::Result<Self> {
        let dir = TempDir::with_prefix_in("move-in-", std::path::absolute(base)?)?;
        let name = dir.path().join("name");
        eprintln!("writing an image with {files} files");
        image::write(&name, files)?;
        let address = SocketAddr::new(addresses::pick(1)?[0], ports::RPC);
        let site = Site::new("ns", &[address.ip()]).with(SETTINGS);
        let site = site.with(&[("dfs.namenode.name.dir", format!("file://{}", name.display()))]);
        let hadoop = Hadoop::configure(&dir.path().join("conf"), site).await?;
        let heap = (BASE_HEAP + HEAP_PER_FILE * (files + more_files)) >> 20;
        eprintln!("starting the NameNode with a heap of {heap} MiB");
        let (mut command, start) = (hadoop.command(), Instant::now());
        command.env("HADOOP_OPTS", format!("-Xms{heap}m -Xmx{heap}m")).arg("namenode");
        let mut daemon = hadoop.spawn("namenode", &mut command)?;
        daemon
            .wait_within("its RPC port", TIMEOUT, |_| TcpStream::connect(address).is_ok())
            .await?;
        let mut hdfs =
            Self { files, address, hadoop, daemon, start_seconds: 0.0, start_memory: 0, dir };
        let request = GetFileInfoRequestProto { src: "/warehouse".into() };
        let GetFileInfoResponseProto { fs } = hdfs.call("getFileInfo", &request).await?;
        ensure!(fs.is_some(), "the NameNode has not loaded the image");
        hdfs.start_seconds = start.elapsed().as_secs_f64();
        hdfs.start_memory = procfs::peak_resident(hdfs.daemon.pid)?;
        Ok(hdfs)
    }

    /// A directory that is removed with the NameNode's.
    pub fn scratch(&self) -> &Path {
        self.dir.path()
    }

    pub fn name_dir(&self) -> PathBuf {
        self.dir.path().join("name")
    }

    /// The used heap after a garbage collection, MiB.
    pub async fn live_heap(&self) -> anyhow::Result<f64> {
        live_heap(self.daemon.pid).await
    }

    pub async fn leave_safe_mode(&self) -> anyhow::Result<()> {
        let action = SafeModeActionProto::SafemodeLeave.into();
        self.call("setSafeMode", &SetSafeModeRequestProto { action, checked: None }).await
    }

    /// Starts a new segment of edits. Returns its first transaction, which is the newest of all.
    pub async fn roll_edits(&self) -> anyhow::Result<u64> {
        let RollEditsResponseProto { new_segment_tx_id } = self.call("rollEdits", &()).await?;
        Ok(new_segment_tx_id)
    }

    async fn call<A: Message + Default>(
        &self,
        method: &str,
        request: &impl Message,
    ) -> anyhow::Result<A> {
        let (mut session, deadline) = (Session::new(SUPERUSER), Instant::now() + TIMEOUT);
        session.timeout = TIMEOUT;
        let mut connection = Connection::open(&session, self.address).await?;
        loop {
            match connection.call(&mut session, method, request).await? {
                // Its port opens before its start has ended.
                Err(error)
                    if error.class.ends_with("RetriableException") && Instant::now() < deadline =>
                {
                    tokio::time::sleep(super::pair::POLL_INTERVAL).await;
                }
                answer => return Ok(answer?),
            }
        }
    }
}
