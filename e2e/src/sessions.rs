//! Sessions of Hadoop RPC that read at observers, and what each of them must see.
//!
//! Each key is a file with a version in an extended attribute. One writer counts the version up.
//! All retries of a write have the same call id, so the write happens at most once. Every answer is
//! checked:
//!
//! - A session never sees an older version than before (monotonic reads).
//! - A session sees its own writes.
//! - After `msync`, and at the active server, a session sees all writes that were acknowledged
//!   before.
//! - No session sees a version that was never written.
//!
//! Like ObserverReadProxyProvider, clients try observers first, and then the active server.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use metafs_rpc::proto::hdfs::{
    CompleteRequestProto, CompleteResponseProto, CreateRequestProto, CreateResponseProto,
    GetXAttrsRequestProto, GetXAttrsResponseProto, SetXAttrRequestProto, XAttrProto,
};
use parking_lot::Mutex;
use prost::Message;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::time::{Instant, sleep};

use crate::cluster::SUPERUSER;
use crate::rpc::{CLIENT_PROTOCOL, Connection, Exception, Session};

/// The test fails if no server answers a call for this long.
const CALL_TIMEOUT: Duration = Duration::from_secs(60);
/// Pause before the next server is tried.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// The extended attribute with the version.
const XATTR: &str = "version";

/// A session with a connection to each server.
pub struct Client {
    session: Session,
    servers: Vec<SocketAddr>,
    connections: Vec<Option<Connection>>,
    /// The server that last answered as the active one.
    active: usize,
}

/// The role of the server that answered a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AnsweredBy {
    Active,
    Observer,
}

/// The result of sending a call once.
enum Attempt<A> {
    Answer(A),
    /// The call must be retried, here or at another server. Contains the reason.
    Retry(String),
    Exception(Exception),
}

impl Client {
    pub fn new(servers: &[SocketAddr]) -> Self {
        let mut session = Session::new(SUPERUSER);
        session.timeout = Duration::from_secs(4);
        let connections = servers.iter().map(|_| None).collect();
        Self { session, servers: servers.to_vec(), connections, active: 0 }
    }

    async fn attempt<A: Message + Default>(
        &mut self,
        server: usize,
        call_id: i32,
        retry: i32,
        method: &str,
        request: &impl Message,
    ) -> Attempt<A> {
        let mut connection = match self.connections[server].take() {
            Some(connection) => connection,
            None => match Connection::open(&self.session, self.servers[server]).await {
                Ok(connection) => connection,
                Err(error) => return Attempt::Retry(format!("{error:#}")),
            },
        };
        let session = &mut self.session;
        let result = connection
            .call_with_id(session, call_id, retry, CLIENT_PROTOCOL, method, request)
            .await;
        match result {
            Err(error) => Attempt::Retry(format!("{error:#}")),
            Ok(result) => {
                self.connections[server] = Some(connection);
                match result {
                    Ok(answer) => Attempt::Answer(answer),
                    Err(exception) => match exception.name() {
                        "StandbyException"
                        | "RetriableException"
                        | "ObserverRetryOnActiveException" => Attempt::Retry(exception.to_string()),
                        _ => Attempt::Exception(exception),
                    },
                }
            }
        }
    }

    /// Calls the active server, which may change meanwhile. All retries use the same call id.
    pub async fn call_active<A: Message + Default>(
        &mut self,
        method: &str,
        request: &impl Message,
    ) -> anyhow::Result<A> {
        let call_id = self.session.new_call_id();
        let start = Instant::now();
        let mut retry = 0;
        loop {
            let reason = match self.attempt(self.active, call_id, retry, method, request).await {
                Attempt::Answer(answer) => return Ok(answer),
                Attempt::Exception(exception) => bail!("{method}: {exception}"),
                Attempt::Retry(reason) => reason,
            };
            ensure!(start.elapsed() < CALL_TIMEOUT, "no server answers {method}: {reason}");
            retry += 1;
            self.active = (self.active + 1) % self.servers.len();
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Reads at an observer if one answers, or else at the active server.
    pub async fn read<A: Message + Default>(
        &mut self,
        observers: &[usize],
        method: &str,
        request: &impl Message,
    ) -> anyhow::Result<(A, AnsweredBy)> {
        for observer in observers {
            let call_id = self.session.new_call_id();
            match self.attempt(*observer, call_id, 0, method, request).await {
                Attempt::Answer(answer) => return Ok((answer, AnsweredBy::Observer)),
                Attempt::Exception(exception) => bail!("{method} at an observer: {exception}"),
                Attempt::Retry(_) => {}
            }
        }
        let answer = self.call_active(method, request).await?;
        // While it tried all servers, an observer may have answered after all.
        let is_observer = observers.contains(&self.active);
        Ok((answer, if is_observer { AnsweredBy::Observer } else { AnsweredBy::Active }))
    }
}

#[derive(Debug, Default)]
struct Key {
    path: String,
    /// The highest version that the writer tried to write.
    attempted: AtomicU64,
    /// The highest version that was acknowledged.
    acknowledged: AtomicU64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// Acknowledged writes.
    pub writes: u64,
    /// Reads that observers answered.
    pub observer_reads: u64,
    /// Reads that the active server answered.
    pub active_reads: u64,
    pub msyncs: u64,
}

impl std::fmt::Display for Stats {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { writes, observer_reads, active_reads, msyncs } = self;
        write!(
            f,
            "{writes} acknowledged writes, {observer_reads} reads at the observer, \
             {active_reads} at the leader, {msyncs} msyncs"
        )
    }
}

/// Runs sessions and checks what they see.
pub struct Sessions {
    keys: Vec<Key>,
    servers: Vec<SocketAddr>,
    /// Indices of the observers.
    observers: Vec<usize>,
    stop: AtomicBool,
    stats: Mutex<Stats>,
}

fn get_xattrs(path: &str) -> GetXAttrsRequestProto {
    GetXAttrsRequestProto { src: path.to_owned(), x_attrs: Vec::new() }
}

fn version(response: &GetXAttrsResponseProto) -> anyhow::Result<u64> {
    match response.x_attrs.iter().find(|xattr| xattr.name == XATTR) {
        None => Ok(0),
        Some(xattr) => {
            let value = xattr.value.as_deref().unwrap_or_default();
            Ok(u64::from_be_bytes(value.try_into().context("a version has 8 bytes")?))
        }
    }
}

impl Sessions {
    /// Creates `count` keys.
    pub async fn new(
        count: usize,
        servers: Vec<SocketAddr>,
        observers: Vec<usize>,
    ) -> anyhow::Result<Arc<Self>> {
        let mut client = Client::new(&servers);
        let mut keys = Vec::new();
        for number in 0..count {
            let path = format!("/sessions/{number}");
            let create = CreateRequestProto {
                src: path.clone(),
                client_name: "sessions".into(),
                create_flag: 1,
                create_parent: true,
                replication: 1,
                block_size: 1 << 20,
                ..CreateRequestProto::default()
            };
            let file: CreateResponseProto = client.call_active("create", &create).await?;
            let complete = CompleteRequestProto {
                src: path.clone(),
                client_name: "sessions".into(),
                last: None,
                file_id: file.fs.and_then(|status| status.file_id),
            };
            let _: CompleteResponseProto = client.call_active("complete", &complete).await?;
            keys.push(Key { path, ..Key::default() });
        }
        Ok(Arc::new(Self {
            keys,
            servers,
            observers,
            stop: AtomicBool::new(false),
            stats: Mutex::default(),
        }))
    }

    /// Stops all sessions after their current call.
    pub fn stop(&self) {
        self.stop.store(true, Ordering::SeqCst);
    }

    pub fn stats(&self) -> Stats {
        *self.stats.lock()
    }

    /// Runs a writer for each key, and `readers` sessions that only read, until [`Self::stop`] is
    /// called. Returns the first violation as an error.
    pub async fn run(self: &Arc<Self>, readers: usize, seed: u64) -> anyhow::Result<()> {
        let mut sessions = tokio::task::JoinSet::new();
        for key in 0..self.keys.len() {
            let all = self.clone();
            sessions.spawn(async move { all.run_writer(key).await });
        }
        for reader in 0..readers {
            let all = self.clone();
            let random = StdRng::seed_from_u64(seed.wrapping_add(reader as u64));
            sessions.spawn(async move { all.run_reader(random).await });
        }
        while let Some(result) = sessions.join_next().await {
            if let Err(error) = result? {
                self.stop();
                return Err(error);
            }
        }
        Ok(())
    }

    fn is_running(&self) -> bool {
        !self.stop.load(Ordering::SeqCst)
    }

    /// Reads the version of a key, which must be at least `minimum`.
    async fn read(&self, client: &mut Client, key: &Key, minimum: u64) -> anyhow::Result<u64> {
        let acknowledged = key.acknowledged.load(Ordering::SeqCst);
        let request = get_xattrs(&key.path);
        let (response, server) = client.read(&self.observers, "getXAttrs", &request).await?;
        let version = version(&response)?;
        let minimum = match server {
            AnsweredBy::Active => minimum.max(acknowledged),
            AnsweredBy::Observer => minimum,
        };
        ensure!(
            version >= minimum,
            "{}: version {version} from {server:?} after version {minimum}",
            key.path
        );
        let attempted = key.attempted.load(Ordering::SeqCst);
        ensure!(
            version <= attempted,
            "{}: version {version}, but the last one written is {attempted}",
            key.path
        );
        let mut stats = self.stats.lock();
        match server {
            AnsweredBy::Active => stats.active_reads += 1,
            AnsweredBy::Observer => stats.observer_reads += 1,
        }
        Ok(version)
    }

    async fn run_writer(&self, key: usize) -> anyhow::Result<()> {
        let mut client = Client::new(&self.servers);
        let key = &self.keys[key];
        let mut next = 0_u64;
        while self.is_running() {
            next += 1;
            key.attempted.store(next, Ordering::SeqCst);
            let write = SetXAttrRequestProto {
                src: key.path.clone(),
                x_attr: Some(XAttrProto {
                    namespace: 0,
                    name: XATTR.to_owned(),
                    value: Some(next.to_be_bytes().to_vec()),
                }),
                // CREATE or REPLACE.
                flag: Some(3),
            };
            let () = client.call_active("setXAttr", &write).await?;
            key.acknowledged.store(next, Ordering::SeqCst);
            self.stats.lock().writes += 1;
            let version = self.read(&mut client, key, next).await?;
            ensure!(
                version == next,
                "{}: its only writer wrote {next}, but sees {version}",
                key.path
            );
        }
        Ok(())
    }

    async fn run_reader(&self, mut random: StdRng) -> anyhow::Result<()> {
        let mut client = Client::new(&self.servers);
        // The last version of each key that this session has seen.
        let mut versions = vec![0; self.keys.len()];
        while self.is_running() {
            let number = random.random_range(0..self.keys.len());
            let key = &self.keys[number];
            if random.random_ratio(1, 8) {
                let acknowledged = key.acknowledged.load(Ordering::SeqCst);
                let () = client.call_active("msync", &()).await?;
                versions[number] = acknowledged.max(versions[number]);
                self.stats.lock().msyncs += 1;
            }
            versions[number] = self.read(&mut client, key, versions[number]).await?;
        }
        Ok(())
    }
}
