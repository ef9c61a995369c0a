//! A `metaserver` process with its configuration, data directory and log.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::OpenOptions;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context as _, bail};
use metafs_admin_api::{Client, Status};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::process::{Child, Command};

use crate::binaries::Programs;
use crate::disk::{Disk, Lost};
use crate::http::Connection;
use crate::wait::eventually;

/// The superuser of test clusters.
pub const SUPERUSER: &str = "hdfs";

/// The standard ports.
pub mod ports {
    pub const RPC: u16 = 8020;
    pub const WEBHDFS: u16 = 9870;
    pub const RAFT: u16 = 8030;
    pub const ADMIN: u16 = 8031;
    pub const HEALTH: u16 = 9872;
    pub const HTTPS: u16 = 9871;
    /// Only in a secure cluster without Kerberos.
    pub const DATANODES: u16 = 8022;
    /// Those that every server has.
    pub const ALL: [u16; 5] = [RPC, WEBHDFS, RAFT, ADMIN, HEALTH];
}

/// Raft's timing.
#[derive(Clone, Copy, Debug)]
pub struct Timings {
    pub heartbeat_ms: u64,
    /// Minimum election timeout.
    pub election_min_ms: u64,
    /// Maximum election timeout.
    pub election_max_ms: u64,
}

impl Timings {
    /// The defaults of `metaserver`.
    pub const PRODUCTION: Self =
        Self { heartbeat_ms: 300, election_min_ms: 1500, election_max_ms: 3000 };
}

impl Default for Timings {
    /// Short, as for loopback, but longer than a busy machine with two cores delays a heartbeat.
    fn default() -> Self {
        Self { heartbeat_ms: 50, election_min_ms: 250, election_max_ms: 500 }
    }
}

#[derive(Clone, Debug)]
pub struct ServerConfig {
    pub programs: Programs,
    /// The address, which is also the server's name.
    pub address: IpAddr,
    /// Directory for configuration, data and log.
    pub dir: PathBuf,
    pub cluster_key: String,
    pub timings: Timings,
    pub log_filter: String,
    /// Network namespace in which the server runs.
    pub netns: Option<String>,
    /// File with certificates that the server trusts in addition to those that it knows.
    pub trusted_certificates: Option<PathBuf>,
    /// Soft and hard limit of open files. By default, those of this process.
    pub open_files_limit: Option<(u32, u32)>,
    /// Whether the data directory is on a simulated disk.
    pub simulated_disk: bool,
    /// Number of threads that answer requests. By default, it depends on the cores.
    pub threads: Option<usize>,
}

/// A server. Its process may run or not.
#[derive(Debug)]
pub struct Server {
    config: ServerConfig,
    process: Option<Child>,
    frozen: bool,
    /// The command that starts the program.
    wrapper: Vec<OsString>,
    environment: BTreeMap<String, OsString>,
    works_in_own_dir: bool,
    admin: Client,
    // Dropped after the process, which uses it.
    disk: Option<Disk>,
}

impl Server {
    /// Writes the configuration file. Does not start the process.
    pub fn new(config: ServerConfig) -> anyhow::Result<Self> {
        std::fs::create_dir_all(&config.dir)?;
        std::fs::write(config.dir.join("key"), &config.cluster_key)?;
        let Timings { heartbeat_ms, election_min_ms, election_max_ms } = config.timings;
        let text = format!(
            "dataDir: {dir}/data\n\
             keyFile: {dir}/key\n\
             advertise: \"{{name}}\"\n\
             listen: {{host: \"{{name}}\"}}\n\
             raft: {{heartbeatMs: {heartbeat_ms}, electionMinMs: {election_min_ms}, \
             electionMaxMs: {election_max_ms}}}\n\
             log: {{filter: {filter:?}}}\n\
             tablestoreCredentials: {dir}/tablestore\n",
            dir = config.dir.display(),
            filter = config.log_filter,
        );
        std::fs::write(config.dir.join("server.yaml"), text)?;
        let admin = Client::new(
            SocketAddr::new(config.address, ports::ADMIN).to_string(),
            &config.cluster_key,
            Duration::from_secs(5),
        )?;
        // The process has this path in its arguments. The brackets keep grep from finding itself.
        crate::cleanup::at_exit(&format!(
            "for p in $(grep -ls '{}/server[.]yaml' /proc/[0-9]*/cmdline); do \
             p=${{p#/proc/}}; kill -9 ${{p%/cmdline}}; done",
            config.dir.display()
        ))?;
        let data = config.dir.join("data");
        let disk = if config.simulated_disk {
            std::fs::create_dir_all(&data)?;
            Some(Disk::mount(&data).context("cannot mount a simulated disk")?)
        } else {
            None
        };
        Ok(Self {
            config,
            process: None,
            frozen: false,
            wrapper: Vec::new(),
            environment: BTreeMap::new(),
            works_in_own_dir: false,
            admin,
            disk,
        })
    }

    /// The server's name, which is its address as text.
    pub fn name(&self) -> String {
        self.config.address.to_string()
    }

    /// The socket address with one of the [`ports`].
    pub fn address(&self, port: u16) -> SocketAddr {
        SocketAddr::new(self.config.address, port)
    }

    pub fn webhdfs_address(&self) -> SocketAddr {
        self.address(ports::WEBHDFS)
    }

    pub fn rpc_address(&self) -> SocketAddr {
        self.address(ports::RPC)
    }

    /// A client for the server's admin API.
    pub fn admin(&self) -> &Client {
        &self.admin
    }

    /// The directory with everything of this server.
    pub fn dir(&self) -> &Path {
        &self.config.dir
    }

    pub fn data_dir(&self) -> PathBuf {
        self.config.dir.join("data")
    }

    /// The directory from which the server reads its access key for Tablestore.
    pub fn credentials_dir(&self) -> PathBuf {
        self.config.dir.join("tablestore")
    }

    pub fn config_file(&self) -> PathBuf {
        self.config.dir.join("server.yaml")
    }

    /// The log of all runs.
    pub fn log_file(&self) -> PathBuf {
        self.config.dir.join("log")
    }

    fn clock_offset_file(&self) -> PathBuf {
        self.config.dir.join("clock-offset")
    }

    /// Shifts the server's wall clock. Takes effect within about a second.
    pub fn set_clock_offset(&self, milliseconds: i64) -> anyhow::Result<()> {
        self.set_clock_offsets(milliseconds, 0)
    }

    /// Shifts both clocks, as if this time had passed. Takes effect within about a second.
    pub fn advance_clocks(&self, milliseconds: i64) -> anyhow::Result<()> {
        self.set_clock_offsets(milliseconds, milliseconds)
    }

    /// Sets the offsets of the wall clock and of the monotonic clock.
    fn set_clock_offsets(&self, wall: i64, monotonic: i64) -> anyhow::Result<()> {
        // A rename is atomic, so the server never reads half of the file.
        let new = self.config.dir.join("clock-offset.new");
        std::fs::write(&new, format!("{wall} {monotonic}"))?;
        Ok(std::fs::rename(new, self.clock_offset_file())?)
    }

    /// The process id, if the process runs.
    pub fn pid(&self) -> Option<u32> {
        self.process.as_ref().and_then(Child::id)
    }

    /// Whether the process was started, and has neither ended nor been frozen since.
    pub fn is_running(&self) -> bool {
        self.process.is_some() && !self.frozen
    }

    pub fn programs(&self) -> &Programs {
        &self.config.programs
    }

    /// Chooses the version that runs from the next start on.
    pub fn set_programs(&mut self, programs: Programs) {
        self.config.programs = programs;
    }

    /// Restricts the server to the first core that this process may use, from the next start on.
    pub fn pin_to_first_core(&mut self) -> anyhow::Result<()> {
        let status = std::fs::read_to_string("/proc/self/status")?;
        let list = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:"));
        let first = list.and_then(|list| list.trim().split([',', '-']).next());
        self.run_under(&format!("taskset -c {}", first.context("the allowed cores are unknown")?));
        Ok(())
    }

    /// Puts these words before the server's command, from the next start on.
    pub fn run_under(&mut self, command: &str) {
        self.wrapper = command.split(' ').map(Into::into).collect();
    }

    /// Sets a variable of the environment, from the next start on.
    pub fn set_env(&mut self, name: &str, value: impl Into<OsString>) {
        self.environment.insert(name.to_owned(), value.into());
    }

    /// Tells the other servers to reach this one at another address, from the next start on.
    pub fn advertise(&self, address: IpAddr) -> anyhow::Result<()> {
        self.configure(&format!("advertise: '{address}'"))
    }

    /// Makes [`Self::dir`] the working directory of the process, from the next start on.
    pub fn work_in_own_dir(&mut self) {
        self.works_in_own_dir = true;
    }

    /// Merges YAML into the configuration file, for the next start. `null` removes a key.
    pub fn configure(&self, change: &str) -> anyhow::Result<()> {
        let mut config = serde_yaml::from_str(&std::fs::read_to_string(self.config_file())?)?;
        merge(&mut config, serde_yaml::from_str(change)?);
        Ok(std::fs::write(self.config_file(), serde_yaml::to_string(&config)?)?)
    }

    /// Starts the process.
    pub fn start(&mut self) -> anyhow::Result<()> {
        if self.process.is_some() {
            bail!("{} already runs", self.name());
        }
        let log = OpenOptions::new().create(true).append(true).open(self.log_file())?;
        let mut words: Vec<OsString> = Vec::new();
        if let Some(netns) = &self.config.netns {
            words.extend(["ip", "netns", "exec", netns].map(Into::into));
        }
        if let Some((soft, hard)) = self.config.open_files_limit {
            words.extend(["prlimit".into(), format!("--nofile={soft}:{hard}").into()]);
        }
        words.extend_from_slice(&self.wrapper);
        let program = std::path::absolute(self.config.programs.find("metaserver")?)?;
        words.push(program.clone().into());
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]).envs(&self.environment);
        command.arg("--config").arg(self.config_file()).args(["--name", &self.name()]);
        if let Some(threads) = self.config.threads {
            command.args(["--threads", &threads.to_string()]);
        }
        if let Some(certificates) = &self.config.trusted_certificates {
            command.env("SSL_CERT_FILE", certificates);
        }
        if self.works_in_own_dir {
            command.current_dir(self.dir());
        }
        command.env("METAFS_TEST_CLOCK_OFFSET_FILE", self.clock_offset_file());
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).kill_on_drop(true);
        self.process =
            Some(command.spawn().with_context(|| format!("cannot start {}", program.display()))?);
        Ok(())
    }

    /// The server's status from its admin API.
    pub async fn status(&self) -> anyhow::Result<Status> {
        Ok(self.admin.status().await?)
    }

    /// Sends a GET request to the health port. Returns the HTTP status and the body.
    pub async fn health(&self, path: &str) -> anyhow::Result<(u16, String)> {
        let mut connection =
            Connection::open(self.address(ports::HEALTH), Duration::from_secs(2)).await?;
        let request =
            format!("GET {path} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n\r\n", self.name());
        let response = connection.call(request.as_bytes()).await?;
        Ok((response.status, response.text()))
    }

    /// The value of a metric. `name` includes the labels.
    pub async fn metric(&self, name: &str) -> anyhow::Result<f64> {
        let (_, text) = self.health("/metrics").await?;
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        let value = value.with_context(|| format!("there is no metric {name}"))?;
        value.trim().parse().with_context(|| format!("{name} is {value}"))
    }

    /// Waits until the admin API answers.
    pub async fn wait_for_admin_api(&mut self, timeout: Duration) -> anyhow::Result<Status> {
        let what = format!("the admin API of {}", self.name());
        let result = eventually(&what, timeout, async || {
            if let Some(status) = self.try_wait()? {
                return Ok(Some(Err(status)));
            }
            Ok(Some(Ok(self.admin.status().await?)))
        });
        match result.await? {
            Ok(status) => Ok(status),
            Err(status) => {
                bail!("{} ended with {status}:\n{}", self.name(), self.log_tail(20))
            }
        }
    }

    /// Waits until the readiness probe succeeds.
    pub async fn wait_until_ready(&self, timeout: Duration) -> anyhow::Result<()> {
        eventually(&format!("{} to be ready", self.name()), timeout, async || {
            match self.health("/readyz").await? {
                (200, _) => Ok(Some(())),
                (status, text) => bail!("/readyz answers {status}: {text}"),
            }
        })
        .await
    }

    /// Sends SIGKILL and waits until the process has ended.
    pub async fn kill(&mut self) -> anyhow::Result<()> {
        self.signal(Signal::KILL)?;
        self.wait_for_exit(Duration::from_secs(10)).await?;
        Ok(())
    }

    /// Sends SIGTERM and waits until the process has ended.
    pub async fn terminate(&mut self, timeout: Duration) -> anyhow::Result<ExitStatus> {
        self.signal(Signal::TERM)?;
        self.wait_for_exit(timeout).await
    }

    /// Waits until the process ends by itself.
    pub async fn wait_for_exit(&mut self, timeout: Duration) -> anyhow::Result<ExitStatus> {
        let name = self.name();
        let process = self.process.as_mut().with_context(|| format!("{name} does not run"))?;
        let status = tokio::time::timeout(timeout, process.wait())
            .await
            .with_context(|| format!("{name} did not end within {timeout:?}"))??;
        self.process = None;
        self.frozen = false;
        Ok(status)
    }

    /// Returns the exit status if the process has ended by itself.
    pub fn try_wait(&mut self) -> anyhow::Result<Option<ExitStatus>> {
        let status = self.process.as_mut().map(Child::try_wait).transpose()?.flatten();
        if status.is_some() {
            self.process = None;
            self.frozen = false;
        }
        Ok(status)
    }

    /// Sends SIGSTOP. The process stops, but its connections stay open.
    pub fn freeze(&mut self) -> anyhow::Result<()> {
        self.signal(Signal::STOP)?;
        self.frozen = true;
        Ok(())
    }

    /// Sends SIGCONT, after [`Self::freeze`].
    pub fn thaw(&mut self) -> anyhow::Result<()> {
        self.signal(Signal::CONT)?;
        self.frozen = false;
        Ok(())
    }

    /// The simulated disk. Fails if the server has none.
    pub fn disk(&self) -> anyhow::Result<&Disk> {
        self.disk.as_ref().with_context(|| format!("{} has no simulated disk", self.name()))
    }

    /// Drops what is not synced; see [`Disk::lose_power`]. The process must have been killed.
    pub fn lose_power(&mut self, seed: Option<u64>) -> anyhow::Result<Lost> {
        if self.process.is_some() {
            bail!("{} still runs: kill it first", self.name());
        }
        let disk = self.disk.as_mut().context("only a simulated disk can lose power")?;
        Ok(disk.lose_power(seed)?)
    }

    /// Empties the volume, as if the disk had been replaced. The process must not run.
    pub fn wipe(&mut self) -> anyhow::Result<()> {
        if self.process.is_some() {
            bail!("{} still runs: stop it before its volume is emptied", self.name());
        }
        match &mut self.disk {
            Some(disk) => disk.replace(),
            None => std::fs::remove_dir_all(self.data_dir()),
        }
        .context("cannot empty the volume")
    }

    /// The last `lines` lines of the log, without those of the audit log.
    pub fn log_tail(&self, lines: usize) -> String {
        let text = std::fs::read(self.log_file()).unwrap_or_default();
        let text = String::from_utf8_lossy(&text);
        let all: Vec<&str> = text.lines().filter(|line| !line.contains(" audit: ")).collect();
        all[all.len().saturating_sub(lines)..].join("\n")
    }

    fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        let pid = self.pid().and_then(|pid| Pid::from_raw(i32::try_from(pid).ok()?));
        let pid = pid.with_context(|| format!("{} does not run", self.name()))?;
        kill_process(pid, signal).with_context(|| format!("cannot signal {}", self.name()))
    }
}

/// Merges maps key by key, and replaces all other values. `null` removes a key.
pub fn merge(value: &mut Value, change: Value) {
    match (value, change) {
        (Value::Object(map), Value::Object(changes)) => {
            for (key, change) in changes {
                merge(map.entry(key).or_insert(Value::Null), change);
            }
            map.retain(|_, value| !value.is_null());
        }
        (value, change) => *value = change,
    }
}
