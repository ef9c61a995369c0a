//! The ConfigMap with server.yaml, the configuration of all servers.

use k8s_openapi::api::core::v1::ConfigMap;
use metafs_config::MEMORY_REQUEST_FILE;
use metafs_crds::quantity;
use serde::Serialize;

use super::hash::hash;
use super::metadata::metadata;
use super::security::account_users::as_hashed;
use super::security::server_config;
use crate::cluster_secret;
use crate::error::Error;
use crate::names;
use crate::validate::ValidatedCluster;

/// Mount path of the ConfigMap.
pub const CONFIG_DIR: &str = "/etc/metafs/config";
/// Mount path of the cluster's Secret.
pub const SECRET_DIR: &str = "/etc/metafs/secret";
/// Mount path of the credentials for the backup. It always exists.
pub const TABLESTORE_DIR: &str = "/etc/metafs/tablestore";
/// Mount path of the volume.
pub const DATA_DIR: &str = "/var/lib/metafs";
/// The file in the ConfigMap.
pub const FILE: &str = "server.yaml";
/// A smaller memory request does not make the caches smaller.
const MIN_MEMORY_REQUEST: u64 = 512 << 20;

/// The configuration file in the servers' format.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ServerConfig<'a> {
    data_dir: &'a str,
    key_file: String,
    tablestore_credentials: &'a str,
    advertise: String,
    listen: Listen,
    raft: RaftTiming,
    log: Log<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    security: Option<serde_json::Value>,
}

/// Ports on all addresses. The servers find out whether the node has IPv6.
#[derive(Serialize)]
struct Listen {
    rpc: u16,
    web: u16,
    raft: u16,
    admin: u16,
    health: u16,
    #[serde(skip_serializing_if = "Option::is_none")]
    https: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    datanodes: Option<u16>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct RaftTiming {
    heartbeat_ms: u32,
    election_min_ms: u32,
    election_max_ms: u32,
    read_leases: bool,
}

#[derive(Serialize)]
struct Log<'a> {
    filter: &'a str,
    format: &'static str,
}

pub struct Config {
    pub object: ConfigMap,
    /// Hash of the settings that require a restart.
    pub restart_hash: String,
}

/// DNS name of a server. `name` may be a placeholder that the server replaces.
pub fn host(cluster: &ValidatedCluster, name: &str) -> String {
    let ValidatedCluster { namespace, cluster_domain, .. } = cluster;
    names::member_host(&cluster.name, namespace, cluster_domain, name)
}

/// Builds the ConfigMap.
///
/// # Errors
/// [`Error::Serialize`]
pub fn build(cluster: &ValidatedCluster) -> Result<Config, Error> {
    let text = server_yaml(cluster, &cluster.log_level)?;
    // The log filter is changed through the admin API, without a restart.
    let restart_hash = hash(&server_yaml(&as_hashed(cluster), "")?);
    let addresses = cluster
        .external
        .as_ref()
        .map(|_| (names::external::FILE.to_owned(), super::external::file(cluster)));
    let memory =
        memory_request(cluster).map(|bytes| (MEMORY_REQUEST_FILE.to_owned(), bytes.to_string()));
    let object = ConfigMap {
        metadata: metadata(cluster, names::config(&cluster.name)),
        data: Some([(FILE.to_owned(), text)].into_iter().chain(addresses).chain(memory).collect()),
        ..ConfigMap::default()
    };
    Ok(Config { object, restart_hash })
}

/// The memory of a server that has no limit. It would otherwise size its caches by the whole node.
fn memory_request(cluster: &ValidatedCluster) -> Option<u64> {
    let resources = &cluster.resources;
    if resources.limits.as_ref().is_some_and(|limits| limits.contains_key("memory")) {
        return None;
    }
    let bytes = quantity::value(resources.requests.as_ref()?.get("memory")?).ok()?;
    Some(bytes.max(MIN_MEMORY_REQUEST))
}

fn server_yaml(cluster: &ValidatedCluster, filter: &str) -> Result<String, Error> {
    let metafs_crds::Raft { heartbeat_ms, election_min_ms, election_max_ms, read_leases } =
        cluster.raft;
    let config = ServerConfig {
        data_dir: DATA_DIR,
        key_file: format!("{SECRET_DIR}/{}", cluster_secret::KEY),
        tablestore_credentials: TABLESTORE_DIR,
        advertise: host(cluster, "{name}"),
        listen: Listen {
            rpc: names::RPC_PORT,
            web: names::WEB_PORT,
            raft: names::RAFT_PORT,
            admin: names::ADMIN_PORT,
            health: names::HEALTH_PORT,
            https: cluster.security.has_tls().then_some(names::HTTPS_PORT),
            datanodes: cluster.security.spec.is_without_kdc().then_some(names::DATANODES_PORT),
        },
        raft: RaftTiming { heartbeat_ms, election_min_ms, election_max_ms, read_leases },
        log: Log { filter, format: "json" },
        security: server_config::section(cluster),
    };
    serde_yaml::to_string(&config)
        .map_err(|error| Error::Serialize { what: FILE, message: error.to_string() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::validate::tests::valid;
    use metafs_crds::MetadataClusterSpec;

    #[test]
    fn server_yaml_has_the_format_of_the_servers() {
        let config = build(&valid(MetadataClusterSpec::default())).unwrap();
        let want = "\
dataDir: /var/lib/metafs
keyFile: /etc/metafs/secret/key
tablestoreCredentials: /etc/metafs/tablestore
advertise: '{name}.demo-members.data.svc.cluster.local'
listen:
  rpc: 8020
  web: 9870
  raft: 8030
  admin: 8031
  health: 9872
raft:
  heartbeatMs: 300
  electionMinMs: 1500
  electionMaxMs: 3000
  readLeases: true
log:
  filter: info
  format: json
";
        assert_eq!(config.object.data.unwrap()[FILE], want);
    }

    #[test]
    fn servers_without_a_memory_limit_are_told_their_request_without_a_restart() {
        let before = build(&valid(MetadataClusterSpec::default())).unwrap().restart_hash;
        for (resources, want) in [
            (r#"{"requests": {"memory": "1.5Gi"}, "limits": {"cpu": "2"}}"#, Some(1536 << 20)),
            (r#"{"requests": {"memory": "64Mi"}}"#, Some(MIN_MEMORY_REQUEST)),
            (r#"{"requests": {"memory": "1Gi"}, "limits": {"memory": "2Gi"}}"#, None),
            ("{}", None),
        ] {
            let mut cluster = valid(MetadataClusterSpec::default());
            cluster.resources = serde_json::from_str(resources).unwrap();
            let config = build(&cluster).unwrap();
            let text = config.object.data.unwrap().remove(MEMORY_REQUEST_FILE);
            assert_eq!(text.map(|text| metafs_config::parse_memory(&text).unwrap()), want);
            assert_eq!(config.restart_hash, before);
        }
    }

    #[test]
    fn only_settings_that_require_a_restart_change_the_hash() {
        let hash = |change: fn(&mut MetadataClusterSpec)| {
            let mut spec = MetadataClusterSpec::default();
            change(&mut spec);
            build(&valid(spec)).unwrap().restart_hash
        };
        let before = hash(|_| {});
        assert_eq!(before, hash(|s| s.log_level = "debug".into()));
        assert_eq!(before, hash(|s| s.audit_log = false));
        assert_eq!(before, hash(|s| s.replicas = 5));
        assert_eq!(before, hash(|s| s.observers = 1));
        assert_eq!(before, hash(|s| s.read_replicas = 2));
        assert_eq!(before, hash(|s| s.observer_reads.max_wait_milliseconds = 1));
        assert_eq!(
            before,
            hash(|s| s.tablestore = Some(crate::status::backup::tests::upload_spec()))
        );
        assert_ne!(before, hash(|s| s.raft.heartbeat_ms = 100));
    }
}
