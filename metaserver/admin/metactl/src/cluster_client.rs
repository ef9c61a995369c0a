//! Finds the servers of a cluster, and calls their admin API.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, bail};
use clap::Args;
use futures::future::join_all;
use metafs_admin_api::{Client, ClusterKey, Member, NodeId, Role, Status};
use metafs_cluster_key::KeyFile;
use metafs_config::{Config, Overrides};
use metafs_tls::Tls;

use crate::access_dir::{self, Routes};
use crate::tls_options::TlsOptions;

/// Interval at which a new leader is looked for.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// Connection options that all commands share.
#[derive(Args, Clone, Debug)]
pub struct ConnectionOptions {
    /// Address of a server's admin API, as host:port. One server is enough, as it knows the others.
    /// Can be repeated.
    #[arg(
        long = "server",
        short = 's',
        global = true,
        env = "METACTL_SERVERS",
        value_delimiter = ','
    )]
    servers: Vec<String>,
    /// File with the cluster key.
    #[arg(long, global = true, env = "METACTL_KEY_FILE")]
    key_file: Option<PathBuf>,
    /// Directory with admin-servers, key, tls.crt, tls.key and ca.crt of a cluster on Kubernetes
    /// that has spec.external.adminApi. It replaces the options for the key and for TLS.
    #[arg(long, global = true, env = "METACTL_ACCESS_DIR", value_name = "DIR")]
    access_dir: Option<PathBuf>,
    /// Configuration file of a server. It gives the address of the server and the key file.
    #[arg(
        long,
        global = true,
        env = "METACTL_CONFIG",
        default_value = "/etc/metafs/config/server.yaml"
    )]
    config: PathBuf,
    /// Name of that server, if the configuration file does not have it.
    #[arg(long, global = true, env = "METAFS_NAME", hide_env_values = true)]
    name: Option<String>,
    /// Timeout of each request in seconds.
    #[arg(long, global = true, default_value_t = 5)]
    timeout: u64,
    #[command(flatten)]
    tls: TlsOptions,
}

/// A client for all servers of a cluster.
#[derive(Clone)]
pub struct ClusterClient {
    servers: Vec<String>,
    key: ClusterKey,
    timeout: Duration,
    tls: Option<Tls>,
    /// Empty unless the client is outside the network of the cluster.
    routes: Routes,
}

/// Does not show the key.
impl fmt::Debug for ClusterClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterClient").field("servers", &self.servers).finish_non_exhaustive()
    }
}

/// A server and its status.
#[derive(Debug)]
pub struct ServerReport {
    /// Address of the admin API.
    pub address: String,
    /// Name of the server; its address if the name is not known.
    pub name: String,
    /// The status, or why there is none.
    pub status: Result<Status, String>,
}

impl ConnectionOptions {
    /// Reads the configuration file of the server beside which the command runs.
    pub fn server_config(&self) -> anyhow::Result<Config> {
        Ok(Config::load(&self.config, Overrides { name: self.name.clone(), data_dir: None })?)
    }

    /// Creates the client.
    ///
    /// # Errors
    /// The options and the configuration file have no server or no key.
    pub fn connect(self) -> anyhow::Result<ClusterClient> {
        let ConnectionOptions { servers, key_file, access_dir, config, name, timeout, tls } = self;
        let timeout = Duration::from_secs(timeout);
        if let Some(directory) = access_dir {
            let (routes, key, tls) = access_dir::read(&directory)?;
            let servers =
                if servers.is_empty() { routes.keys().cloned().collect() } else { servers };
            return Ok(ClusterClient { servers, key, timeout, tls: Some(tls), routes });
        }
        let needs_config = servers.is_empty() || key_file.is_none();
        let config = match Config::load(&config, Overrides { name, data_dir: None }) {
            Ok(config) => Some(config),
            Err(error) if needs_config => {
                return Err(error).context(
                    "pass --server and --key-file, or --config with the configuration file of a \
                     server",
                );
            }
            Err(_) => None,
        };
        let key_file = key_file
            .or_else(|| config.as_ref().map(|config| config.key_file.clone()))
            .ok_or_else(|| anyhow!("pass --key-file"))?;
        let key = KeyFile::new(key_file).read()?;
        let tls = tls.load(config.as_ref())?;
        let servers = if servers.is_empty() {
            config.map(|config| vec![config.own.admin]).unwrap_or_default()
        } else {
            servers
        };
        Ok(ClusterClient { servers, key, timeout, tls, routes: Routes::new() })
    }
}

impl ClusterClient {
    /// `servers` has the address of the admin API of at least one server.
    pub fn new(servers: Vec<String>, key: ClusterKey, timeout: Duration) -> Self {
        Self { servers, key, timeout, tls: None, routes: Routes::new() }
    }

    /// The addresses that the client was created with.
    pub fn servers(&self) -> &[String] {
        &self.servers
    }

    /// Replaces these addresses.
    pub(crate) fn with_servers(self, servers: Vec<String>) -> Self {
        Self { servers, ..self }
    }

    /// Adds the addresses of all members, so that a long wait outlasts the given servers.
    pub(crate) async fn with_all_members(mut self) -> anyhow::Result<Self> {
        for ServerReport { address, .. } in self.all_servers().await? {
            if !self.servers.contains(&address) {
                self.servers.push(address);
            }
        }
        Ok(self)
    }

    /// Adds the addresses of the members that a server knows.
    pub(crate) fn add_members(&mut self, status: &Status) {
        for progress in status.members.values() {
            if !self.servers.contains(&progress.member.admin) {
                self.servers.push(progress.member.admin.clone());
            }
        }
    }

    /// Creates a client for one server.
    pub fn server(&self, address: &str) -> anyhow::Result<Client> {
        let address = self.route(address)?;
        Ok(Client::with_tls(address, self.key.clone(), self.timeout, self.tls.as_ref())?)
    }

    /// Whether the addresses that the members advertise lead nowhere from here.
    pub(crate) fn is_outside(&self) -> bool {
        !self.routes.is_empty()
    }

    /// Returns where to call a server. From outside, the lookup of a member's name may take long.
    fn route<'a>(&'a self, address: &'a str) -> anyhow::Result<&'a str> {
        match self.routes.get(address) {
            Some(external) => Ok(external),
            None if !self.is_outside() || self.routes.values().any(|own| own == address) => {
                Ok(address)
            }
            None => bail!("{address} is not in the file {}; copy it again", access_dir::SERVERS),
        }
    }

    /// Gets the status of all servers: the given ones, and the members that they know.
    ///
    /// # Errors
    /// No server answers.
    pub async fn all_servers(&self) -> anyhow::Result<Vec<ServerReport>> {
        let mut reports: BTreeMap<String, ServerReport> = BTreeMap::new();
        let mut next: Vec<(String, String)> =
            self.servers.iter().map(|address| (address.clone(), address.clone())).collect();
        while !next.is_empty() {
            let answers = join_all(next.drain(..).map(|(address, name)| async move {
                let status = match self.server(&address) {
                    Ok(client) => client.status().await.map_err(|error| error.to_string()),
                    Err(error) => Err(error.to_string()),
                };
                ServerReport { address, name, status }
            }))
            .await;
            for mut report in answers {
                if let Ok(status) = &report.status {
                    report.name.clone_from(&status.own.name);
                }
                reports.insert(report.address.clone(), report);
            }
            let members: BTreeMap<String, String> = reports
                .values()
                .filter_map(|report| report.status.as_ref().ok())
                .flat_map(|status| status.members.values())
                .map(|progress| (progress.member.admin.clone(), progress.member.name.clone()))
                .collect();
            next.extend(members.into_iter().filter(|(address, _)| !reports.contains_key(address)));
        }
        let mut reports = without_duplicates(reports.into_values().collect());
        if reports.iter().all(|report| report.status.is_err()) {
            let reasons: Vec<_> =
                reports.into_iter().filter_map(|report| report.status.err()).collect();
            bail!("no server answers: {}. Name another one with --server.", reasons.join("; "));
        }
        reports.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(reports)
    }

    /// Returns the leader's status, and a client for it.
    ///
    /// # Errors
    /// There is no leader, or it cannot be reached.
    pub async fn leader(&self) -> anyhow::Result<(Status, Client)> {
        let leader = self
            .all_servers()
            .await?
            .into_iter()
            .filter_map(|report| Some((report.address, report.status.ok()?)))
            .filter(|(_, status)| status.role == Role::Active)
            .max_by_key(|(_, status)| status.term);
        match leader {
            Some((address, status)) => Ok((status, self.server(&address)?)),
            None if self.is_outside() => bail!(
                "no leader answers; `metactl status` shows the state of each server. If the \
                 servers or their addresses have changed, copy the file {} again",
                access_dir::SERVERS
            ),
            None => {
                bail!("there is no leader now; `metactl status` shows the state of each server")
            }
        }
    }

    /// Like [`Self::wait_for_leader`], but fails at once if no server answers.
    pub async fn elected_leader(&self) -> anyhow::Result<(Status, Client)> {
        self.all_servers().await?;
        self.wait_for_leader().await
    }

    /// Like [`Self::leader`], but waits for a leader, for at most the timeout of a request.
    pub async fn wait_for_leader(&self) -> anyhow::Result<(Status, Client)> {
        let deadline = Instant::now() + self.timeout;
        loop {
            match self.leader().await {
                Err(_) if Instant::now() < deadline => tokio::time::sleep(RETRY_INTERVAL).await,
                found => return found,
            }
        }
    }
}

/// Removes servers that were reached at two addresses: the given one and that of the membership.
fn without_duplicates(reports: Vec<ServerReport>) -> Vec<ServerReport> {
    let mut ids: Vec<NodeId> = Vec::new();
    reports
        .into_iter()
        .filter(|report| match &report.status {
            Ok(status) if ids.contains(&status.node_id) => false,
            Ok(status) => {
                ids.push(status.node_id);
                true
            }
            Err(_) => true,
        })
        .collect()
}

/// Finds a member by its name or node id.
pub fn find_member(status: &Status, wanted: &str) -> anyhow::Result<(NodeId, Member)> {
    status
        .members
        .iter()
        .find(|(id, progress)| progress.member.name == wanted || id.to_string() == wanted)
        .map(|(id, progress)| (*id, progress.member.clone().into()))
        .ok_or_else(|| {
            let names: Vec<_> =
                status.members.values().map(|progress| progress.member.name.as_str()).collect();
            anyhow!("there is no member {wanted:?}, only {}", names.join(", "))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn from_outside_members_are_called_only_at_their_external_addresses() {
        let inside = ClusterClient::new(Vec::new(), "secret".into(), Duration::from_secs(1));
        assert_eq!(inside.route("a:8031").unwrap(), "a:8031");
        let routes = [("a:8031".into(), "node:30078".into())].into();
        let outside = ClusterClient { routes, ..inside };
        for address in ["a:8031", "node:30078"] {
            assert_eq!(outside.route(address).unwrap(), "node:30078");
        }
        assert!(outside.route("b:8031").is_err_and(|error| error.to_string().contains("again")));
    }

    #[test]
    fn debug_output_does_not_show_the_key() {
        let servers = vec!["host:1".to_owned()];
        let client = ClusterClient::new(servers, "secret".into(), Duration::from_secs(1));
        let text = format!("{client:?}");
        assert!(text.contains("host:1") && !text.contains("secret"), "{text}");
    }
}
