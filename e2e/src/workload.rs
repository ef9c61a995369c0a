//! Concurrent clients that record all their operations, for the campaigns of faults.
//!
//! The clients use a few small directories. [`Recorder::verify`] reads all of them, so that lost
//! writes are found, and checks that each history is linearizable. To keep the histories short, a
//! new directory replaces an old one after [`OPERATIONS_PER_DIRECTORY`] operations.
//!
//! Clients use WebHDFS at the leader. If there are observers, they answer some listings over Hadoop
//! RPC. After an `msync`, such a listing must be as linearizable as one from the leader.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use futures::future::join_all;
use metafs_rpc::proto::hdfs::hdfs_file_status_proto::FileType;
use metafs_rpc::proto::hdfs::{GetListingRequestProto, GetListingResponseProto};
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::cluster::{Cluster, SUPERUSER, TIMEOUT};
use crate::linearizability::Operation;
use crate::linearizability::checker::{Verdict, check, explain};
use crate::linearizability::directory::{Directory, Entry, Input, NAMES, Output, length};
use crate::sessions;
use crate::wait::eventually;
use crate::webhdfs::{CallError, Client};

/// Number of directories in use at the same time.
const DIRECTORIES: usize = 4;

/// Number of operations after which a directory is replaced.
const OPERATIONS_PER_DIRECTORY: usize = 250;

/// Maximum number of steps to check one history.
const MAX_CHECK_STEPS: usize = 20_000_000;

/// Timeout of a response. After it, the outcome is unknown.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The reads that show the whole state of a directory.
const STATE_READS: [Input; 4] = [Input::List, Input::Read(0), Input::Read(1), Input::Read(2)];

/// The operations in one directory.
pub type History = Vec<Operation<Input, Output>>;

#[derive(Clone, Copy, Debug, Default)]
pub struct Stats {
    /// Operations that the namespace answered.
    pub answered: usize,
    /// Writes that succeeded.
    pub acknowledged: usize,
    /// Writes with an unknown outcome.
    pub unknown: usize,
    pub directories: usize,
}

impl std::ops::AddAssign for Stats {
    fn add_assign(&mut self, other: Self) {
        self.answered += other.answered;
        self.acknowledged += other.acknowledged;
        self.unknown += other.unknown;
        self.directories += other.directories;
    }
}

impl std::fmt::Display for Stats {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { answered, acknowledged, unknown, directories } = self;
        write!(
            f,
            "{answered} answers ({acknowledged} acknowledged writes) in {directories} directories, \
             {unknown} writes without an answer"
        )
    }
}

/// The addresses of a cluster's servers.
#[derive(Clone, Debug)]
pub struct Endpoints {
    webhdfs: Vec<SocketAddr>,
    rpc: Vec<SocketAddr>,
    /// Indices of the observers.
    observers: Vec<usize>,
}

impl Endpoints {
    /// Servers of which clients use only WebHDFS.
    pub fn webhdfs(addresses: Vec<SocketAddr>) -> Self {
        Self { webhdfs: addresses, rpc: Vec::new(), observers: Vec::new() }
    }

    pub fn of(cluster: &Cluster) -> Self {
        let declared = &cluster.settings().observers;
        let all = cluster.servers().iter().enumerate();
        let observers = all.filter(|(_, server)| declared.contains(&server.name()));
        Self {
            webhdfs: cluster.webhdfs_addresses(),
            rpc: cluster.servers().iter().map(|server| server.rpc_address()).collect(),
            observers: observers.map(|(index, _)| index).collect(),
        }
    }
}

/// A directory that clients currently use.
#[derive(Debug)]
struct ActiveDirectory {
    path: String,
    operations: usize,
}

/// Runs clients and records their histories.
#[derive(Debug)]
pub struct Recorder {
    /// Parent of all directories.
    root: String,
    /// A client rests for a random time below this after each operation. Without pauses, all
    /// operations overlap, and few orders are invalid.
    pub max_pause: Duration,
    start: Instant,
    /// The next value of a file, or name of a directory.
    next_value: AtomicU64,
    stop: AtomicBool,
    active: Mutex<Vec<ActiveDirectory>>,
    /// History of each directory since the last check.
    histories: Mutex<BTreeMap<String, History>>,
    /// The final state of each checked directory, as answers to [`STATE_READS`].
    checked: Mutex<BTreeMap<String, Vec<Output>>>,
    /// The writes in each directory that a standby rejected.
    ///
    /// They are not in the histories, as nothing happened. But if a violation shows a value that
    /// was never written, it may be one of these.
    rejected_by_standbys: Mutex<BTreeMap<String, String>>,
}

fn is_acknowledged_write(operation: &Operation<Input, Output>) -> bool {
    operation.input.is_write() && operation.output == Some(Output::Done)
}

impl Recorder {
    /// Creates the first directories below `root`.
    pub async fn new(root: &str, client: &mut Client) -> anyhow::Result<Self> {
        let recorder = Self {
            root: root.to_owned(),
            max_pause: Duration::from_millis(8),
            start: Instant::now(),
            next_value: AtomicU64::new(1),
            stop: AtomicBool::new(false),
            active: Mutex::default(),
            histories: Mutex::default(),
            checked: Mutex::default(),
            rejected_by_standbys: Mutex::default(),
        };
        for _ in 0..DIRECTORIES {
            let directory = recorder.create_directory(client).await?;
            recorder.active.lock().push(directory);
        }
        Ok(recorder)
    }

    /// Runs `count` clients until [`Self::stop`] is called.
    pub async fn run_clients(&self, count: usize, endpoints: &Endpoints, seed: u64) {
        let clients = (0..count).map(async |number| {
            let mut client = Client::new(endpoints.webhdfs.clone(), SUPERUSER);
            client.timeout = RESPONSE_TIMEOUT;
            let random = StdRng::seed_from_u64(seed ^ (number as u64 + 1));
            self.run_client(number, client, endpoints, random).await;
        });
        join_all(clients).await;
    }

    /// Stops the clients once they have a successful write. The faults of a round can leave no time
    /// for one, and its check would then show nothing.
    pub async fn stop_after_a_write(&self) -> anyhow::Result<()> {
        let has_one = || self.histories.lock().values().flatten().any(is_acknowledged_write);
        let written = eventually("a write", TIMEOUT, async || Ok(has_one().then_some(()))).await;
        self.stop();
        written
    }

    /// Stops the clients after their current operation.
    pub fn stop(&self) {
        self.stop.store(true, Ordering::Relaxed);
    }

    /// Reads all directories, checks all histories, and then clears them.
    pub async fn verify(&self, client: &mut Client) -> anyhow::Result<Stats> {
        let paths: Vec<String> = self.histories.lock().keys().cloned().collect();
        for path in paths {
            let mut state = Vec::new();
            for input in STATE_READS {
                let start = self.now();
                let result = perform(client, &path, input, true).await;
                let output = output(input, &result)
                    .with_context(|| format!("cannot read {path} at the end: {result:?}"))?;
                state.push(output);
                let (output, end) = (Some(output), self.now());
                self.record(&path, Operation { client: usize::MAX, input, output, start, end });
            }
            self.checked.lock().insert(path, state);
        }
        let histories = std::mem::take(&mut *self.histories.lock());
        let mut stats = Stats { directories: histories.len(), ..Stats::default() };
        for (path, history) in &histories {
            let count = |condition: fn(&Operation<Input, Output>) -> bool| {
                history.iter().filter(|operation| condition(operation)).count()
            };
            stats.answered += count(|operation| operation.output.is_some());
            stats.unknown += count(|operation| operation.output.is_none());
            stats.acknowledged += count(is_acknowledged_write);
            self.check(path, history)?;
        }
        Ok(stats)
    }

    fn check(&self, path: &str, history: &History) -> anyhow::Result<()> {
        match check(&Directory, history, MAX_CHECK_STEPS) {
            Verdict::Linearizable => Ok(()),
            Verdict::Violation { longest, stuck } => bail!(
                "{path} is not linearizable: {}writes that a standby rejected:\n{}",
                explain(&Directory, history, &longest, &stuck),
                self.rejected_by_standbys.lock().get(path).map_or("", String::as_str)
            ),
            Verdict::Undecided => bail!(
                "{path}: no verdict after {MAX_CHECK_STEPS} steps; {} operations",
                history.len()
            ),
        }
    }

    /// Reads all checked directories again. They must not have changed since.
    pub async fn verify_again(&self, client: &mut Client) -> anyhow::Result<()> {
        let checked = self.checked.lock().clone();
        for (path, state) in &checked {
            for (input, before) in STATE_READS.into_iter().zip(state) {
                let result = perform(client, path, input, true).await;
                if output(input, &result).as_ref() != Some(before) {
                    bail!("{path}: the answer to {input:?} was {before:?}, and is now {result:?}");
                }
            }
        }
        Ok(())
    }

    async fn run_client(
        &self,
        number: usize,
        mut client: Client,
        endpoints: &Endpoints,
        mut random: StdRng,
    ) {
        let mut session = sessions::Client::new(&endpoints.rpc);
        while !self.stop.load(Ordering::Relaxed) {
            let index = random.random_range(0..DIRECTORIES);
            let (path, is_last) = {
                let mut active = self.active.lock();
                let directory = &mut active[index];
                directory.operations += 1;
                (directory.path.clone(), directory.operations == OPERATIONS_PER_DIRECTORY)
            };
            let input = self.random_input(&mut random);
            if input == Input::List && !endpoints.observers.is_empty() && random.random() {
                self.list_at_observer(number, &mut session, &endpoints.observers, &path).await;
            } else {
                self.perform(number, &mut client, &path, input).await;
            }
            if is_last {
                match self.create_directory(&mut client).await {
                    Ok(directory) => self.active.lock()[index] = directory,
                    Err(error) => eprintln!("cannot replace {path}, so it stays: {error:#}"),
                }
            }
            tokio::time::sleep(self.max_pause.mul_f64(random.random())).await;
        }
    }

    /// Performs an operation at the client's current server.
    async fn perform(&self, number: usize, client: &mut Client, path: &str, input: Input) {
        let start = self.now();
        let result = perform(client, path, input, false).await;
        let output = output(input, &result);
        // After a RetriableException, or without an answer, a write may have happened, or may still
        // happen. A standby executes nothing.
        let was_rejected = match &result {
            Err(CallError::NotSent(_)) => true,
            Err(error) if error.exception() == Some("StandbyException") => {
                if input.is_write() {
                    let line = format!("  client {number} [{start}..] {input:?}: {error}\n");
                    let mut rejected = self.rejected_by_standbys.lock();
                    rejected.entry(path.to_owned()).or_default().push_str(&line);
                }
                true
            }
            _ => false,
        };
        // A read without an answer shows nothing.
        if output.is_some() || (input.is_write() && !was_rejected) {
            let end = self.now();
            self.record(path, Operation { client: number, input, output, start, end });
        }
        if output.is_none() {
            self.find_leader(client).await;
        }
    }

    async fn list_at_observer(
        &self,
        number: usize,
        session: &mut sessions::Client,
        observers: &[usize],
        path: &str,
    ) {
        let start = self.now();
        if let Ok(entries) = list_at_observer(session, observers, path).await {
            let (input, output) = (Input::List, Some(Output::Listing(entries)));
            let end = self.now();
            self.record(path, Operation { client: number, input, output, start, end });
        }
    }

    /// Sends reads until a server answers. Writes to other servers would only have more unknown
    /// outcomes.
    async fn find_leader(&self, client: &mut Client) {
        loop {
            client.next_server();
            if self.stop.load(Ordering::Relaxed)
                || client.attempt("GET", "/", "op=GETFILESTATUS", b"").await.is_ok()
            {
                return;
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    async fn create_directory(&self, client: &mut Client) -> anyhow::Result<ActiveDirectory> {
        let path = format!("{}/{}", self.root, self.next_value.fetch_add(1, Ordering::Relaxed));
        // MKDIRS can be repeated safely.
        eventually("a new directory", TIMEOUT, async || {
            Ok(client.mkdirs(&path).await?.then_some(()))
        })
        .await?;
        self.histories.lock().insert(path.clone(), History::new());
        Ok(ActiveDirectory { path, operations: 0 })
    }

    fn random_input(&self, random: &mut StdRng) -> Input {
        let name = random.random_range(0..NAMES.len());
        let value = || self.next_value.fetch_add(1, Ordering::Relaxed);
        match random.random_range(0..100) {
            0..15 => Input::Create(name, value()),
            15..35 => Input::Overwrite(name, value()),
            35..60 => Input::Read(name),
            60..72 => Input::Delete(name),
            72..84 => {
                Input::Rename(name, (name + random.random_range(1..NAMES.len())) % NAMES.len())
            }
            84..90 => Input::Mkdir(name),
            _ => Input::List,
        }
    }

    fn record(&self, path: &str, operation: Operation<Input, Output>) {
        self.histories.lock().entry(path.to_owned()).or_default().push(operation);
    }

    /// Nanoseconds since the recorder was created.
    fn now(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }
}

/// The content of a file with this value, padded to [`length`].
fn content(value: u64) -> String {
    format!("{value:>width$}", width = usize::try_from(length(value)).unwrap_or(0))
}

/// Lists a directory at an observer, after an `msync`.
async fn list_at_observer(
    session: &mut sessions::Client,
    observers: &[usize],
    directory: &str,
) -> anyhow::Result<[Entry; NAMES.len()]> {
    let () = session.call_active("msync", &()).await?;
    let request = GetListingRequestProto {
        src: directory.to_owned(),
        start_after: Vec::new(),
        need_location: false,
    };
    let (listing, _): (GetListingResponseProto, _) =
        session.read(observers, "getListing", &request).await?;
    let entries = listing.dir_list.context("the directory does not exist")?.partial_listing;
    Ok(NAMES.map(|name| match entries.iter().find(|entry| entry.path == name.as_bytes()) {
        None => Entry::Free,
        Some(entry) if entry.file_type() == FileType::IsDir => Entry::Directory,
        Some(entry) => Entry::File(entry.length),
    }))
}

/// Sends an operation to the leader if `follow_leader`, or else once to the current server.
async fn perform(
    client: &mut Client,
    directory: &str,
    input: Input,
    follow_leader: bool,
) -> Result<Output, CallError> {
    let path = |name: usize| format!("{directory}/{}", NAMES[name]);
    let (method, path, query, body) = match input {
        Input::Create(name, value) => {
            ("PUT", path(name), "op=CREATE&data=true&overwrite=false".into(), content(value))
        }
        Input::Overwrite(name, value) => {
            ("PUT", path(name), "op=CREATE&data=true&overwrite=true".into(), content(value))
        }
        Input::Read(name) => ("GET", path(name), "op=OPEN&data=true".into(), String::new()),
        Input::Delete(name) => {
            ("DELETE", path(name), "op=DELETE&recursive=true".into(), String::new())
        }
        Input::Rename(from, to) => (
            "PUT",
            path(from),
            format!("op=RENAME&renameoptions=OVERWRITE&destination={}", path(to)),
            String::new(),
        ),
        Input::Mkdir(name) => ("PUT", path(name), "op=MKDIRS".into(), String::new()),
        Input::List => ("GET", directory.to_owned(), "op=LISTSTATUS".into(), String::new()),
    };
    let response = if follow_leader {
        client.call(method, &path, &query, body.as_bytes()).await?
    } else {
        client.attempt(method, &path, &query, body.as_bytes()).await?
    };
    let json = || serde_json::from_slice::<serde_json::Value>(&response.body).unwrap_or_default();
    Ok(match input {
        Input::Create(..) | Input::Overwrite(..) | Input::Rename(..) => Output::Done,
        Input::Delete(_) | Input::Mkdir(_) if json()["boolean"] == true => Output::Done,
        Input::Delete(_) | Input::Mkdir(_) => Output::NotDone,
        // 0 stands for unexpected content, as it is never written.
        Input::Read(_) => Output::Value(response.text().trim().parse().unwrap_or(0)),
        Input::List => {
            let mut entries = [Entry::Free; NAMES.len()];
            for status in json()["FileStatuses"]["FileStatus"].as_array().into_iter().flatten() {
                if let Some(name) = NAMES.iter().position(|name| status["pathSuffix"] == *name) {
                    entries[name] = match status["type"] == "DIRECTORY" {
                        true => Entry::Directory,
                        false => Entry::File(status["length"].as_u64().unwrap_or(0)),
                    };
                }
            }
            Output::Listing(entries)
        }
    })
}

/// The answer of the namespace, or `None` if it did not answer.
fn output(input: Input, result: &Result<Output, CallError>) -> Option<Output> {
    match result {
        Ok(output) => Some(*output),
        Err(error) => match error.exception()? {
            "FileNotFoundException" => Some(Output::NotFound),
            "FileAlreadyExistsException" => Some(Output::Conflict),
            "IOException" if matches!(input, Input::Rename(..)) => Some(Output::Conflict),
            _ => None,
        },
    }
}
