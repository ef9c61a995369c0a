//! Hadoop's configuration and processes. The script `e2e/clients/hadoop` runs them.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use tokio::process::Command;

use crate::daemon::{self, Daemon};
use crate::server::{SUPERUSER, ports};

/// `HADOOP_SCRIPT`, or else the script in the checkout in which this program was compiled.
pub fn script() -> PathBuf {
    let compiled = || Path::new(env!("CARGO_MANIFEST_DIR")).join("clients/hadoop");
    std::env::var_os("HADOOP_SCRIPT").map_or_else(compiled, PathBuf::from)
}

/// Settings of Hadoop's clients and daemons.
#[derive(Debug)]
pub struct Site {
    settings: BTreeMap<String, String>,
    /// The servers, each with its `NAMESERVICE.ID`.
    servers: Vec<(String, IpAddr)>,
    /// The directory of a KDC.
    kdc: Option<PathBuf>,
}

impl Site {
    /// What Hadoop needs to find the servers at these hosts. Their ids are `nn1`, `nn2` and so on.
    pub fn new(nameservice: &str, hosts: &[IpAddr]) -> Self {
        let ids: Vec<_> = (1..=hosts.len()).map(|number| format!("nn{number}")).collect();
        let provider = "org.apache.hadoop.hdfs.server.namenode.ha.ConfiguredFailoverProxyProvider";
        let settings = BTreeMap::from([
            ("fs.defaultFS".into(), format!("hdfs://{nameservice}")),
            ("dfs.nameservices".into(), nameservice.into()),
            (format!("dfs.ha.namenodes.{nameservice}"), ids.join(",")),
            (format!("dfs.client.failover.proxy.provider.{nameservice}"), provider.into()),
            ("dfs.datanode.hostname".into(), "localhost".into()),
            ("mapreduce.jobtracker.staging.root.dir".into(), "${hadoop.tmp.dir}/staging".into()),
        ]);
        let ids = ids.iter().map(|id| format!("{nameservice}.{id}"));
        let site = Self { settings, servers: ids.zip(hosts.iter().copied()).collect(), kdc: None };
        site.with_port("rpc", ports::RPC).with_port("http", ports::WEBHDFS)
    }

    /// Adds `dfs.namenode.KIND-address` for each server.
    pub fn with_port(mut self, kind: &str, port: u16) -> Self {
        self.settings.extend(self.servers.iter().map(|(id, host)| {
            (format!("dfs.namenode.{kind}-address.{id}"), SocketAddr::new(*host, port).to_string())
        }));
        self
    }

    /// Lets Java use the files `krb5.conf` and `hosts` of `dir`, and the superuser's ticket there.
    pub fn with_kdc(self, dir: &Path) -> Self {
        Self { kdc: Some(dir.to_owned()), ..self }
    }

    /// Adds or replaces settings.
    pub fn with<N: ToString, V: ToString>(mut self, settings: &[(N, V)]) -> Self {
        self.settings
            .extend(settings.iter().map(|(name, value)| (name.to_string(), value.to_string())));
        self
    }

    fn xml(&self) -> String {
        let escape = |text: &str| text.replace('&', "&amp;").replace('<', "&lt;");
        let properties = self.settings.iter().map(|(name, value)| {
            let (name, value) = (escape(name), escape(value));
            format!("<property><name>{name}</name><value>{value}</value></property>")
        });
        format!("<configuration>\n{}\n</configuration>\n", Vec::from_iter(properties).join("\n"))
    }
}

/// A directory with Hadoop's configuration, and the logs and data of its daemons.
#[derive(Clone, Debug)]
pub struct Hadoop {
    dir: PathBuf,
    kdc: Option<PathBuf>,
}

impl Hadoop {
    /// Writes the configuration, and downloads Hadoop if necessary.
    pub async fn configure(dir: &Path, site: Site) -> anyhow::Result<Self> {
        let dir = std::path::absolute(dir)?;
        std::fs::create_dir_all(&dir)?;
        let kdc = site.kdc.clone();
        if let Some(kdc) = kdc.as_deref().map(Path::display) {
            let options = format!(
                "'-Djava.security.krb5.conf={kdc}/krb5.conf'\n'-Djdk.net.hosts.file={kdc}/hosts'\n"
            );
            std::fs::write(dir.join("java-options"), options)?;
        }
        let xml = site.with(&[("hadoop.tmp.dir", dir.join("tmp").display())]).xml();
        // Hadoop reads the defaults of HDFS between these two.
        for name in ["core-site.xml", "hdfs-site.xml"] {
            std::fs::write(dir.join(name), &xml)?;
        }
        let hadoop = Self { dir, kdc };
        hadoop.run(&["--prepare"]).await?;
        Ok(hadoop)
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The command `hadoop` of the superuser.
    pub fn command(&self) -> Command {
        self.command_of(SUPERUSER)
    }

    pub fn command_of(&self, user: &str) -> Command {
        let mut command = Command::new(script());
        command.env("HADOOP_CONF_DIR", &self.dir).env("HADOOP_USER_NAME", user);
        if let Some(kdc) = &self.kdc {
            command.env("KRB5_CONFIG", kdc.join("krb5.conf"));
            command.env("KRB5CCNAME", kdc.join(format!("{user}.cache")));
        }
        // A process that is killed leaves its temporary files.
        command.env("TMPDIR", &self.dir).stdin(Stdio::null()).kill_on_drop(true);
        command
    }

    /// Runs a command that must succeed.
    pub async fn run(&self, args: &[&str]) -> anyhow::Result<()> {
        daemon::run(self.command().args(args)).await
    }

    /// Starts a [`Self::command`], which appends its output to `NAME.log`.
    pub fn spawn(&self, name: &str, command: &mut Command) -> anyhow::Result<Daemon> {
        Daemon::spawn(&self.dir, name, command)
    }
}
