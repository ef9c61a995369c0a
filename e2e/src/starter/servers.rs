//! The three servers of `metafs-cluster`, and one spare.

use std::net::IpAddr;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};

use super::cli::{Metafs, ServerAction};
use crate::cluster::{Cluster, Options, SUPERUSER, TIMEOUT};
use crate::hadoop::Site;
use crate::rpc::{Connection, Session};
use crate::security;
use crate::server::{Server, Timings};
use crate::tablestore::{KEY_ID, KEY_SECRET};
use crate::wait::eventually;

const QUICK: Timings = Timings { heartbeat_ms: 100, election_min_ms: 750, election_max_ms: 1500 };

pub struct Servers {
    cluster: Cluster,
    spare: Server,
    options: Metafs,
    settings_file: PathBuf,
}

impl Servers {
    /// Forms a cluster. `dir` gets the files `key` and `HOST.log`. The caller removes it.
    pub async fn start(
        dir: &Path,
        options: &Metafs,
        security: Option<security::Options>,
    ) -> anyhow::Result<Self> {
        let mut cluster = Cluster::stopped(Options {
            timings: if options.quick_elections { QUICK } else { Timings::PRODUCTION },
            log_filter: options.log.clone(),
            observers: options.observer.into(),
            base_dir: Some(dir.to_owned()),
            spares: 1,
            security,
            ..Options::default()
        })
        .await?;
        cluster.keep_dir();
        cluster.put_credentials(KEY_ID, KEY_SECRET)?;
        let spare = cluster.take_spare().context("there is no spare")?;
        symlink(spare.dir().join("key"), dir.join("key"))?;
        if let Some(security) = cluster.security() {
            symlink(security.dir(), dir.join("security"))?;
        }
        for server in cluster.servers().iter().chain([&spare]) {
            std::fs::write(server.log_file(), "")?;
            symlink(server.log_file(), dir.join(format!("{}.log", server.name())))?;
        }
        let settings_file = dir.join("first-settings.yaml");
        let mut servers = Self { cluster, spare, options: options.clone(), settings_file };
        servers.form(&options.settings, None).await?;
        servers.cluster.wait_until_ready().await?;
        servers.cluster.wait_for_roles(if options.observer { &[2] } else { &[] }).await?;
        if options.block_pool {
            let create = async || servers.create_block_pool().await.map(Some);
            eventually("the block pool", TIMEOUT, create).await?;
        }
        Ok(servers)
    }

    pub fn hosts(&self) -> Vec<IpAddr> {
        self.cluster.hosts()
    }

    /// What Hadoop needs to use these servers.
    pub async fn site(&self) -> anyhow::Result<Site> {
        let site = Site::new(&self.options.nameservice, &self.hosts());
        match self.cluster.security() {
            Some(security) => security.secure(site).await,
            None => Ok(site),
        }
    }

    pub async fn apply(&mut self, action: ServerAction) -> anyhow::Result<()> {
        match action {
            ServerAction::Start { host, advertise } => {
                let server = self.find(host)?;
                if let Some(address) = advertise {
                    server.advertise(address)?;
                }
                if server.pid().is_some() { Ok(()) } else { server.start() }
            }
            ServerAction::Kill { host } => self.find(host)?.kill().await,
            ServerAction::Pause { host } => self.find(host)?.freeze(),
            ServerAction::Resume { host } => self.find(host)?.thaw(),
            ServerAction::Configure { change } => {
                for host in self.hosts() {
                    self.find(host)?.configure(&change)?;
                    self.find(host)?.kill().await?;
                }
                self.cluster.start_all().await?;
                self.cluster.wait_until_ready().await
            }
            ServerAction::Destroy => {
                for host in self.hosts() {
                    self.find(host)?.kill().await?;
                }
                self.cluster.servers_mut().iter_mut().try_for_each(Server::wipe)
            }
            ServerAction::Form { settings, format } => self.form(&settings, format).await,
        }
    }

    pub async fn stop(mut self) -> anyhow::Result<()> {
        for server in self.all().filter(|server| server.pid().is_some()) {
            server.kill().await?;
        }
        Ok(())
    }

    /// Uses `metactl`, which knows the defaults of the missing settings.
    async fn form(&mut self, settings: &str, format: Option<u32>) -> anyhow::Result<()> {
        self.cluster.start_all().await?;
        let nameservice = &self.options.nameservice;
        let observers = serde_json::to_string(&self.cluster.settings().observers)?;
        let text = format!("nameservice: {nameservice}\nobservers: {observers}\n{settings}");
        std::fs::write(&self.settings_file, text)?;
        let file = self.settings_file.display().to_string();
        let init = ["init", "--timeout", "60", "--settings", &file].map(String::from);
        let format = format.map(|version| format!("--format={version}"));
        let names = self.cluster.servers().iter().map(Server::name);
        self.cluster.metactl_ok(init.into_iter().chain(format).chain(names)).await.map(drop)
    }

    /// Makes the first call of a DataNode.
    async fn create_block_pool(&self) -> anyhow::Result<()> {
        let protocol = "org.apache.hadoop.hdfs.server.protocol.DatanodeProtocol";
        let leader = self.cluster.server(self.cluster.leader().await?).rpc_address();
        let mut session = Session::new(SUPERUSER);
        let mut connection = Connection::open(&session, leader).await?;
        Ok(connection.call_with_id(&mut session, 1, 0, protocol, "versionRequest", &()).await??)
    }

    fn all(&mut self) -> impl Iterator<Item = &mut Server> {
        self.cluster.servers_mut().iter_mut().chain([&mut self.spare])
    }

    /// Fails if the server has ended by itself, so that a restart does not hide a crash.
    fn find(&mut self, host: IpAddr) -> anyhow::Result<&mut Server> {
        let server = self.all().find(|server| server.rpc_address().ip() == host);
        let server = server.with_context(|| format!("{host} is no server of this cluster"))?;
        if let Some(status) = server.try_wait()? {
            bail!("{host} has ended by itself with {status}:\n{}", server.log_tail(20));
        }
        Ok(server)
    }
}
