//! The systems that are compared: Hadoop's NameNode with three JournalNodes, and three metafs
//! servers. Each starts with empty disks.

use std::net::SocketAddr;
use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use clap::ValueEnum;
use futures::future::try_join_all;
use metafs_admin_api::Role;
use metafs_e2e::binaries::Programs;
use metafs_e2e::cluster::{Cluster, Options, SUPERUSER, TIMEOUT};
use metafs_e2e::namenode::{self, NameNode};
use metafs_e2e::sasl::{Kerberos, Login};
use metafs_e2e::security::{self, Security};
use metafs_e2e::server::{Server, Timings};
use metafs_e2e::wait::eventually;
use metafs_e2e::{flood, procfs};
use metafs_namespace::Settings;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;
use tokio::process::Command;

use super::datanodes::DataNodes;
use super::warehouse::USERS;
use crate::user::{self, USER};

/// The name of the NameNode's audit log.
const AUDIT_LOG: &str = "hdfs-audit.log";

/// With shorter queues, the flood would block the threads that read the other user's calls.
const FAIR_QUEUE: &[(&str, &str)] = &[
    ("ipc.8020.callqueue.impl", "org.apache.hadoop.ipc.FairCallQueue"),
    ("ipc.8020.scheduler.impl", "org.apache.hadoop.ipc.DecayRpcScheduler"),
    // Hadoop's default. More handlers would compete with the other user's for the cores.
    ("dfs.namenode.handler.count", "10"),
    ("ipc.server.handler.queue.size", "4000"),
    ("ipc.server.listen.queue.size", "4096"),
];

/// Lets the NameNode close a file before its block is reported, so that no client calls twice.
const EARLY_CLOSE: &[(&str, &str)] = &[("dfs.namenode.file.close.num-committed-allowed", "1")];

/// How a system is configured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Setup {
    Plain,
    Observer,
    /// The NameNode has FairCallQueue.
    Fair,
    /// DataNodes are registered all the time.
    Blocks,
    /// Like `Blocks`, with an audit log.
    Production,
}

impl Setup {
    pub fn has_datanodes(self) -> bool {
        matches!(self, Self::Blocks | Self::Production)
    }

    fn namenode_settings(self) -> Vec<(String, String)> {
        let settings = match self {
            Self::Plain | Self::Observer => return Vec::new(),
            Self::Fair => FAIR_QUEUE,
            Self::Blocks | Self::Production => EARLY_CLOSE,
        };
        // Otherwise the NameNode starts a shell to find the groups of a user.
        let users = USERS.map(|user| format!("{user}=users")).join(";");
        let groups = format!("{SUPERUSER}=supergroup;{USER}=users;{}=users;{users}", flood::USER);
        let groups = [("hadoop.user.group.static.mapping.overrides", groups.as_str())];
        settings.iter().chain(&groups).map(|&(name, value)| (name.into(), value.into())).collect()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize, ValueEnum)]
#[serde(rename_all = "camelCase")]
pub enum System {
    /// Hadoop's NameNode with its global lock.
    #[value(name = "namenode")]
    NameNode,
    /// Hadoop's NameNode with its fine-grained lock.
    #[value(name = "namenode-fine")]
    NameNodeFine,
    /// Three metafs servers.
    Metafs,
    /// Three more that stay open with --protection, to show what security costs.
    MetafsOpen,
    /// Three metafs servers from the directory in METAFS_BASELINE_DIR. Only the JSON has them.
    Baseline,
}

/// A running system.
pub struct Target {
    pub system: System,
    pub setup: Setup,
    /// Empty unless the setup has DataNodes.
    pub datanodes: DataNodes,
    /// RPC address of the active server.
    pub active: SocketAddr,
    /// RPC address of the observer.
    pub observer: Option<SocketAddr>,
    /// Name and process id of each server, starting with the active one.
    pub processes: Vec<(String, u32)>,
    running: Running,
    kerberos: Option<Kerberos>,
}

enum Running {
    NameNode(Box<NameNode>, TempDir),
    Metafs(Box<Cluster>),
}

impl Target {
    /// Starts a system with its data in `base`.
    pub async fn start(
        system: System,
        setup: Setup,
        kerberos: Option<Kerberos>,
        base: &Path,
    ) -> anyhow::Result<Self> {
        std::fs::create_dir_all(base)
            .with_context(|| format!("cannot create {}", base.display()))?;
        let mut target = match system {
            System::NameNode | System::NameNodeFine => {
                start_namenode(system, setup, kerberos, base, namenode::Options::default()).await
            }
            System::Metafs | System::Baseline => start_metafs(system, setup, kerberos, base).await,
            System::MetafsOpen => start_metafs(system, setup, None, base).await,
        }?;
        user::give_root_at(target.active, target.login(SUPERUSER)).await?;
        if setup.has_datanodes() {
            target.datanodes = DataNodes::register(&target).await?;
        }
        Ok(target)
    }

    /// Gives the servers of metafs a KMS.
    pub async fn set_key_provider(&self, uri: &str) -> anyhow::Result<()> {
        let Running::Metafs(cluster) = &self.running else { bail!("a NameNode has no settings") };
        let key_provider = Some(uri.to_owned());
        let settings = Settings { generation: 2, key_provider, ..cluster.settings().clone() };
        cluster.server(cluster.leader().await?).admin().put_settings(&settings).await?;
        Ok(())
    }

    /// The newest term of Raft. Each election begins a new one. `None` for the NameNode.
    pub async fn term(&self) -> anyhow::Result<Option<u64>> {
        let Running::Metafs(cluster) = &self.running else { return Ok(None) };
        let statuses = try_join_all(cluster.servers().iter().map(Server::status)).await?;
        Ok(statuses.iter().map(|status| status.term).max())
    }

    /// The value of a metric at the active server. `None` for the NameNode.
    pub async fn metric(&self, name: &str) -> anyhow::Result<Option<f64>> {
        let Running::Metafs(cluster) = &self.running else { return Ok(None) };
        let active = cluster.servers().iter().find(|server| server.rpc_address() == self.active);
        active.context("there is no active server")?.metric(name).await.map(Some)
    }

    /// Fails if the NameNode writes no audit log. Warns if metafs has dropped lines of its log.
    pub async fn check_audit_log(&self) -> anyhow::Result<()> {
        match &self.running {
            Running::NameNode(_, dir) => {
                ensure!(dir.path().join(AUDIT_LOG).metadata()?.len() > 0, "the audit log is empty");
            }
            Running::Metafs(cluster) => {
                warn_of_dropped_lines(cluster.server(cluster.leader().await?)).await?;
            }
        }
        Ok(())
    }

    pub fn security(&self) -> Option<&Security> {
        match &self.running {
            Running::NameNode(namenode, _) => namenode.security(),
            Running::Metafs(cluster) => cluster.security(),
        }
    }

    /// `None` for an open system.
    pub fn login(&self, user: &str) -> Option<Login> {
        self.kerberos.as_ref()?.login(self.security()?, user)
    }

    /// The RPC addresses of all servers, starting with the active one.
    pub fn rpc_addresses(&self) -> Vec<SocketAddr> {
        let mut addresses: Vec<_> = match &self.running {
            Running::NameNode(..) => self.observer.into_iter().chain([self.active]).collect(),
            Running::Metafs(cluster) => cluster.servers().iter().map(Server::rpc_address).collect(),
        };
        addresses.sort_by_key(|address| *address != self.active);
        addresses
    }

    /// The process ids of all servers.
    pub fn pids(&self) -> Vec<u32> {
        self.processes.iter().map(|(_, pid)| *pid).collect()
    }

    /// The resident memory of each server in MiB.
    pub fn memory(&self) -> anyhow::Result<Vec<(String, f64)>> {
        let memory = |(name, pid): &(String, u32)| {
            Ok((name.clone(), procfs::resident(*pid)? as f64 / f64::from(1 << 20)))
        };
        self.processes.iter().map(memory).collect()
    }

    /// The used heap of the NameNode after a garbage collection, in MiB. `None` for metafs.
    pub async fn live_heap(&self) -> anyhow::Result<Option<f64>> {
        let Running::NameNode(..) = self.running else { return Ok(None) };
        let (_, pid) = self.processes.first().context("there is no process")?;
        live_heap(*pid).await.map(Some)
    }

    /// Stops the system and deletes its data.
    pub async fn stop(self) -> anyhow::Result<()> {
        drop(self.datanodes);
        match self.running {
            Running::NameNode(namenode, _dir) => namenode.stop().await?,
            Running::Metafs(mut cluster) => {
                for server in cluster.servers_mut() {
                    server.terminate(TIMEOUT).await?;
                }
            }
        }
        Ok(())
    }
}

pub async fn warn_of_dropped_lines(server: &Server) -> anyhow::Result<()> {
    let (_, text) = server.health("/metrics").await?;
    let counts = text.lines().filter(|line| line.starts_with("metafs_log_dropped"));
    for count in counts.filter(|line| !line.ends_with(" 0")) {
        eprintln!("WARNING: the audit log is incomplete: {count}");
    }
    Ok(())
}

/// The used heap of a JVM after a garbage collection, in MiB.
pub async fn live_heap(pid: u32) -> anyhow::Result<f64> {
    // This collects and counts in one pause. A second command would count new garbage too.
    let text = jcmd(pid, "GC.class_histogram").await?;
    let total = text.lines().find(|line| line.starts_with("Total"));
    let bytes = total.and_then(|line| line.split_whitespace().nth(2)?.parse::<f64>().ok());
    Ok(bytes.context("GC.class_histogram shows no total")? / f64::from(1 << 20))
}

async fn jcmd(pid: u32, command: &str) -> anyhow::Result<String> {
    let output = Command::new("jcmd")
        .arg(pid.to_string())
        .arg(command)
        .output()
        .await
        .context("cannot run jcmd of the JDK")?;
    if !output.status.success() {
        bail!("jcmd {command}: {}", String::from_utf8_lossy(&output.stderr));
    }
    Ok(String::from_utf8(output.stdout)?)
}

fn security_options(kerberos: &Kerberos) -> security::Options {
    security::Options { protection: kerberos.protection.name().into(), ..Default::default() }
}

/// Registers no DataNodes. `more` has the options that `setup` does not decide.
pub async fn start_namenode(
    system: System,
    setup: Setup,
    kerberos: Option<Kerberos>,
    base: &Path,
    mut more: namenode::Options,
) -> anyhow::Result<Target> {
    let lock = match system {
        System::NameNodeFine => "FineGrainedFSNamesystemLock",
        _ => "GlobalFSNamesystemLock",
    };
    let lock = format!("org.apache.hadoop.hdfs.server.namenode.fgl.{lock}");
    let mut site = setup.namenode_settings();
    site.append(&mut more.site);
    site.push(("dfs.namenode.lock.model.provider.class".to_owned(), lock.clone()));
    let dir = TempDir::with_prefix_in("namenode-", base)?;
    let options = namenode::Options {
        observer: setup == Setup::Observer,
        site,
        audit_log: (setup == Setup::Production).then(|| dir.path().join(AUDIT_LOG)),
        security: kerberos.as_ref().map(security_options),
        ..more
    };
    let namenode = NameNode::start(dir.path(), options).await?;
    let (active, observer) = (namenode.rpc_address(), namenode.observer_address());
    let processes = namenode.processes();
    // Hadoop ignores a setting that it does not know, so look for the lock on the heap.
    let (_, pid) = processes.first().context("there is no process")?;
    let objects = jcmd(*pid, "GC.class_histogram -all").await?;
    ensure!(objects.contains(&lock), "the NameNode does not use {lock}");
    let is_fair = objects.contains("ipc.FairCallQueue");
    ensure!(is_fair || setup != Setup::Fair, "the NameNode does not use FairCallQueue");
    let running = Running::NameNode(Box::new(namenode), dir);
    let datanodes = DataNodes::default();
    Ok(Target { system, setup, datanodes, active, observer, processes, running, kerberos })
}

pub fn metafs_options(system: System, setup: Setup, base: &Path) -> anyhow::Result<Options> {
    let programs = match (system, std::env::var_os("METAFS_BASELINE_DIR")) {
        (System::Baseline, Some(directory)) => Programs::In(directory.into()),
        (System::Baseline, None) => bail!("METAFS_BASELINE_DIR is not set"),
        _ => Programs::Current,
    };
    let settings = Settings {
        generation: 1,
        superuser: SUPERUSER.into(),
        audit_log: setup == Setup::Production,
        ..Settings::default()
    };
    Ok(Options {
        programs,
        timings: Timings::PRODUCTION,
        log_filter: "info".into(),
        settings,
        base_dir: Some(base.to_owned()),
        ..Options::default()
    })
}

async fn start_metafs(
    system: System,
    setup: Setup,
    kerberos: Option<Kerberos>,
    base: &Path,
) -> anyhow::Result<Target> {
    let security = kerberos.as_ref().map(security_options);
    let options = Options { security, ..metafs_options(system, setup, base)? };
    let cluster = Cluster::formed(options).await.context("the cluster does not start")?;
    let leader = cluster.leader().await?;
    let mut observer = None;
    if setup == Setup::Observer {
        let follower = cluster.server(cluster.follower().await?);
        let observers = [follower.name()].into();
        let settings = Settings { generation: 2, observers, ..cluster.settings().clone() };
        cluster.server(leader).admin().put_settings(&settings).await?;
        eventually("the observer", TIMEOUT, async || {
            Ok((follower.status().await?.role == Role::Observer).then_some(()))
        })
        .await?;
        observer = Some(follower.rpc_address());
    }
    let active = cluster.server(leader).rpc_address();
    let process = |server: &Server| Some((server.name(), server.pid()?));
    let mut processes: Vec<_> = cluster.servers().iter().filter_map(process).collect();
    processes.rotate_left(leader);
    let running = Running::Metafs(Box::new(cluster));
    let datanodes = DataNodes::default();
    Ok(Target { system, setup, datanodes, active, observer, processes, running, kerberos })
}
