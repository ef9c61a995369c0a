//! What the operator relies on in its objects. It is reserved whether or not a cluster uses it now,
//! so that no other field of the spec makes a template invalid. A test compares the lists with the
//! built pods.

use metafs_config::ExternalConfig;
use metafs_namespace::path;

use super::PodKind;
use crate::names::{self, datanodes, workers};

/// In these lists, a `*` at the end stands for any text.
const KEYS: &[&str] = &[
    "metafs.dev/*",
    "app.kubernetes.io/name",
    names::COMPONENT,
    names::MANAGED_BY,
    "controller-revision-hash",
    "pod-template-hash",
    "apps.kubernetes.io/*",
    "statefulset.kubernetes.io/*",
    "kubectl.kubernetes.io/*",
    "kubernetes.io/config.*",
    "service.kubernetes.io/headless",
    "service.kubernetes.io/service-proxy-name",
    "pv.kubernetes.io/*",
    "volume.kubernetes.io/*",
    "volume.beta.kubernetes.io/*",
];
const VARIABLES: &[&str] = &["METAFS_*", "PATH", "KRB5*", "KUBERNETES_SERVICE_*"];
const SERVER_VARIABLES: &[&str] = &[
    "AWS_ROLE_ARN",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AZURE_CLIENT_ID",
    "AZURE_TENANT_ID",
    "AZURE_FEDERATED_TOKEN_FILE",
];
const HADOOP_VARIABLES: &[&str] = &[
    "POD_NAME",
    "HADOOP_CONF_DIR",
    "HADOOP_LOG_DIR",
    "HADOOP_PID_DIR",
    "HADOOP_OPTS",
    "HADOOP_USER_NAME",
    "HADOOP_TOKEN_FILE_LOCATION",
];
const JAVA_OPTIONS: &[&str] = &["-Dsun.net.inetaddr.*", "-Djava.security.krb5.conf=*"];
const VOLUMES: &[&str] = &[
    names::VOLUME,
    "config",
    "secret",
    "security",
    "tablestore",
    "backup-identity",
    "tmp",
    "metafs-*",
    "kube-api-access-*",
];
const CONTAINERS: &[&str] = &[
    names::CONTAINER,
    datanodes::CONTAINER,
    workers::CONTAINER,
    datanodes::BALANCER_CONTAINER,
    "metafs-*",
];
const PORT_NAMES: &[&str] =
    &["rpc", "web", "https", "raft", "admin", "health", "data", "datanodes", "external-*"];
const PORTS: &[u16] = &[
    names::RPC_PORT,
    names::DATANODES_PORT,
    names::RAFT_PORT,
    names::ADMIN_PORT,
    names::WEB_PORT,
    names::HTTPS_PORT,
    names::HEALTH_PORT,
    ExternalConfig::RPC_PORT,
    ExternalConfig::WEB_PORT,
    datanodes::WEB_PORT,
    datanodes::HTTPS_PORT,
    datanodes::DATA_PORT,
    datanodes::RPC_PORT,
];
const PATHS: &[&str] = &[
    "/etc/metafs",
    "/var/lib/metafs",
    "/usr/local/bin",
    "/dev/termination-log",
    "/run/secrets/kubernetes.io",
    "/var/run/secrets/kubernetes.io",
];
const HADOOP_PATHS: &[&str] =
    &["/etc/hadoop/conf", "/etc/passwd", "/opt/hadoop/bin", "/tmp", "/disks"];

pub fn is_listed(list: &[&str], name: &str) -> bool {
    list.iter().any(|entry| match entry.strip_suffix('*') {
        Some(start) => name.starts_with(start),
        None => name == *entry,
    })
}

/// For a label or an annotation.
pub fn is_key(key: &str) -> bool {
    is_listed(KEYS, key)
}

pub fn is_variable(kind: PodKind, name: &str) -> bool {
    let of_kind = if kind.runs_java() { HADOOP_VARIABLES } else { SERVER_VARIABLES };
    is_listed(VARIABLES, name) || is_listed(of_kind, name)
}

pub fn has_java_option(options: &str) -> bool {
    options.split_whitespace().any(|option| is_listed(JAVA_OPTIONS, option))
}

pub fn is_volume(name: &str) -> bool {
    let is_disk = name.strip_prefix("disk").is_some_and(|number| number.parse::<u8>().is_ok());
    is_disk || is_listed(VOLUMES, name)
}

/// The operator's volumes that every pod of this kind has, and that contain no keys.
pub fn readable_volumes(kind: PodKind) -> &'static [&'static str] {
    match kind {
        PodKind::Server => &["config", names::VOLUME],
        PodKind::DataNode | PodKind::Balancer => &["config", "tmp"],
        PodKind::Worker => &["config"],
        PodKind::ImageCheck => &[],
    }
}

pub fn is_container(name: &str) -> bool {
    is_listed(CONTAINERS, name)
}

pub fn is_port(number: i32) -> bool {
    u16::try_from(number).is_ok_and(|number| PORTS.contains(&number))
}

pub fn is_port_name(name: &str) -> bool {
    is_listed(PORT_NAMES, name)
}

/// The operator's path that a mount would hide, or lie in.
pub fn path_at(kind: PodKind, mount: &str) -> Option<&'static str> {
    let mut paths = PATHS.iter().chain(HADOOP_PATHS.iter().filter(|_| kind.runs_java())).copied();
    paths.find(|own| path::starts_with(own, mount) || path::starts_with(mount, own))
}

pub fn is_secret(cluster: &str, name: &str) -> bool {
    [
        names::secret,
        names::authority,
        names::server_files,
        names::tablestore_secret,
        datanodes::files,
    ]
    .iter()
    .any(|own| own(cluster) == name)
}
