//! Hadoop's NameNode with three JournalNodes, to compare metafs with.
//!
//! `NAMENODE_OPTS` and `JOURNALNODE_OPTS` are options for the JVMs. The default heaps are enough
//! for a few million files.

use std::net::{IpAddr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::daemon::{self, Daemon};
use crate::hadoop::{self, Hadoop, Site};
use crate::security::{self, Security};
use crate::server::ports;
use crate::{addresses, delay};

const NAMESERVICE: &str = "ns";
const JOURNAL_PORT: u16 = 8485;
const DELAYED_JOURNAL_PORT: u16 = 8486;

/// An image of ten million files takes minutes to load.
const START_TIMEOUT: Duration = Duration::from_secs(900);

const SETTINGS: &[(&str, &str)] = &[
    ("hadoop.user.group.static.mapping.overrides", "hdfs=supergroup;alice=users"),
    ("dfs.ha.fencing.methods", "shell(/bin/true)"),
    ("dfs.namenode.handler.count", "64"),
    ("dfs.namenode.accesstime.precision", "0"),
    // NNThroughputBenchmark has blocks of 16 bytes, and sends no heartbeats while it writes them.
    ("dfs.namenode.fs-limits.min-block-size", "1"),
    ("dfs.namenode.heartbeat.recheck-interval", "43200000"),
];

/// For reads from an observer.
const OBSERVER_SETTINGS: &[(&str, &str)] = &[
    ("dfs.namenode.state.context.enabled", "true"),
    ("dfs.ha.tail-edits.in-progress", "true"),
    ("dfs.ha.tail-edits.period", "0ms"),
];

/// Adds a buffered audit log to the usual logging. The path of its file follows.
const AUDIT_LOGGING: &str = "
log4j.logger.org.apache.hadoop.hdfs.server.namenode.FSNamesystem.audit=INFO,audit
log4j.additivity.org.apache.hadoop.hdfs.server.namenode.FSNamesystem.audit=false
log4j.appender.audit=org.apache.log4j.FileAppender
log4j.appender.audit.BufferedIO=true
log4j.appender.audit.layout=org.apache.log4j.PatternLayout
log4j.appender.audit.layout.ConversionPattern=%d{ISO8601} %p %c{2}: %m%n
log4j.appender.audit.File=";

#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Whether a second NameNode runs as an observer.
    pub observer: bool,
    /// The first three bytes of the addresses. By default, those of a free loopback network.
    pub network: Option<[u8; 3]>,
    /// Adds or replaces settings of `hdfs-site.xml`.
    pub site: Vec<(String, String)>,
    /// A file for the audit log. Without it, that log is off.
    pub audit_log: Option<PathBuf>,
    /// Turns on Kerberos and HTTPS.
    pub security: Option<security::Options>,
    /// A storage directory on which the NameNode starts. It is moved, within its file system.
    pub image: Option<PathBuf>,
    /// Replaces `NAMENODE_OPTS`.
    pub jvm: Option<String>,
    /// Added to each round trip to a JournalNode.
    pub journal_delay: Option<Duration>,
}

/// All its processes end when this is dropped.
#[derive(Debug)]
pub struct NameNode {
    hadoop: Hadoop,
    active: IpAddr,
    observer: Option<IpAddr>,
    daemons: Vec<Daemon>,
    security: Option<Security>,
}

impl NameNode {
    /// Formats and starts an active NameNode. Configuration, data and logs are in `dir`.
    pub async fn start(dir: &Path, options: Options) -> anyhow::Result<Self> {
        let hosts = match options.network {
            Some([a, b, c]) => [1, 2, 11, 12, 13].map(|d| IpAddr::from([a, b, c, d])).into(),
            None => addresses::pick(5)?,
        };
        let security = match options.security {
            Some(options) => Some(Security::start(dir, &hosts, options).await?),
            None => None,
        };
        let site_of = async |hosts: &[IpAddr]| match &security {
            Some(security) => security.secure(Site::new(NAMESERVICE, hosts)).await,
            None => Ok(Site::new(NAMESERVICE, hosts)),
        };
        let (namenodes, journals) = hosts.split_at(2);
        let mut port = JOURNAL_PORT;
        if let Some(time) = options.journal_delay {
            port = DELAYED_JOURNAL_PORT;
            for &host in journals {
                delay::forward((host, port).into(), (host, JOURNAL_PORT).into(), time)?;
            }
        }
        let quorum = Vec::from_iter(journals.iter().map(|host| format!("{host}:{port}")));
        let edits = format!("qjournal://{}/{NAMESERVICE}", quorum.join(";"));
        let site = site_of(namenodes)
            .await?
            .with(&security.as_ref().map(Security::namenode_settings).unwrap_or_default())
            .with(SETTINGS)
            .with(if options.observer { OBSERVER_SETTINGS } else { &[] })
            .with(&[("dfs.namenode.shared.edits.dir", edits)])
            .with(&[("dfs.namenode.name.dir", "file://${hadoop.tmp.dir}/${dfs.ha.namenode.id}")])
            .with(&options.site);
        let hadoop = Hadoop::configure(&dir.join("daemons"), site).await?;
        if let Some(file) = &options.audit_log {
            let usual = hadoop::script().with_file_name("conf/log4j.properties");
            let text =
                std::fs::read_to_string(usual)? + &format!("{AUDIT_LOGGING}{}\n", file.display());
            std::fs::write(hadoop.dir().join("log4j.properties"), text)?;
        }
        let (active, observer) = (namenodes[0], options.observer.then_some(namenodes[1]));

        let journalnodes = start_journalnodes(&hadoop, journals).await?;
        let jvm = options.jvm.or_else(|| std::env::var("NAMENODE_OPTS").ok());
        let jvm = jvm.as_deref().unwrap_or("-Xmx4g");
        let mut setup = hadoop.command();
        setup.args(["namenode", "-Ddfs.ha.namenode.id=nn1"]);
        if let Some(image) = &options.image {
            std::fs::create_dir_all(hadoop.dir().join("tmp"))?;
            std::fs::rename(image, hadoop.dir().join("tmp/nn1"))?;
            // This loads the image too, so it needs the same heap.
            setup.env("HADOOP_OPTS", jvm).arg("-initializeSharedEdits");
        } else {
            setup.arg("-format");
        }
        daemon::run(setup.arg("-nonInteractive")).await?;
        let mut daemons = vec![start_namenode(&hadoop, "nn1", active, jvm).await?];
        if let Some(host) = observer {
            let own_id = "-Ddfs.ha.namenode.id=nn2";
            hadoop.run(&["namenode", own_id, "-bootstrapStandby", "-nonInteractive"]).await?;
            daemons.push(start_namenode(&hadoop, "nn2", host, jvm).await?);
        }
        daemons.extend(journalnodes);
        // With force, since nn2 may not run, and so cannot confirm that it is a standby.
        hadoop.run(&["haadmin", "-transitionToActive", "--forceactive", "nn1"]).await?;
        if observer.is_some() {
            hadoop.run(&["haadmin", "-transitionToObserver", "nn2"]).await?;
        }
        // The NameNode needs nn2 in its configuration. Its clients should not try a missing one.
        let running = Vec::from_iter([active].into_iter().chain(observer));
        let site = site_of(&running).await?.with(&options.site);
        let hadoop = Hadoop::configure(dir, site).await?;
        Ok(Self { hadoop, active, observer, daemons, security })
    }

    pub fn security(&self) -> Option<&Security> {
        self.security.as_ref()
    }

    /// The configuration for its clients and DataNodes.
    pub fn hadoop(&self) -> &Hadoop {
        &self.hadoop
    }

    pub fn rpc_address(&self) -> SocketAddr {
        SocketAddr::new(self.active, ports::RPC)
    }

    pub fn webhdfs_address(&self) -> SocketAddr {
        SocketAddr::new(self.active, ports::WEBHDFS)
    }

    /// The RPC address of the observer.
    pub fn observer_address(&self) -> Option<SocketAddr> {
        self.observer.map(|host| SocketAddr::new(host, ports::RPC))
    }

    /// Name and id of each process, starting with the active NameNode.
    pub fn processes(&self) -> Vec<(String, u32)> {
        self.daemons.iter().map(|daemon| (daemon.name.clone(), daemon.pid)).collect()
    }

    /// Kills all processes, and waits until they have ended.
    pub async fn stop(self) -> anyhow::Result<()> {
        for daemon in self.daemons {
            daemon.kill().await?;
        }
        Ok(())
    }
}

async fn start_journalnodes(hadoop: &Hadoop, hosts: &[IpAddr]) -> anyhow::Result<Vec<Daemon>> {
    let jvm = std::env::var("JOURNALNODE_OPTS").unwrap_or_else(|_| "-Xmx1g".into());
    let mut daemons = Vec::new();
    for (number, host) in (1..).zip(hosts) {
        let name = format!("jn{number}");
        let mut command = hadoop.command();
        command.env("HADOOP_OPTS", &jvm).arg("journalnode").args([
            format!("-Ddfs.journalnode.rpc-address={host}:{JOURNAL_PORT}"),
            format!("-Ddfs.journalnode.http-address={host}:8480"),
            format!("-Ddfs.journalnode.https-address={host}:8481"),
            format!("-Ddfs.journalnode.edits.dir={}", hadoop.dir().join(&name).display()),
        ]);
        daemons.push(hadoop.spawn(&name, &mut command)?);
    }
    for (daemon, host) in daemons.iter_mut().zip(hosts) {
        wait_for_port(daemon, *host, JOURNAL_PORT).await?;
    }
    Ok(daemons)
}

async fn start_namenode(
    hadoop: &Hadoop,
    id: &str,
    host: IpAddr,
    jvm: &str,
) -> anyhow::Result<Daemon> {
    let own_id = format!("-Ddfs.ha.namenode.id={id}");
    let mut daemon =
        hadoop.spawn(id, hadoop.command().env("HADOOP_OPTS", jvm).args(["namenode", &own_id]))?;
    wait_for_port(&mut daemon, host, ports::RPC).await?;
    Ok(daemon)
}

async fn wait_for_port(daemon: &mut Daemon, host: IpAddr, port: u16) -> anyhow::Result<()> {
    daemon
        .wait_within("its RPC port", START_TIMEOUT, |_| TcpStream::connect((host, port)).is_ok())
        .await
}
