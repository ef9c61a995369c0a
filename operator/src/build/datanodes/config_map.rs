//! The configuration of the DataNodes: that of clients, and what a DataNode needs in addition.

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::ConfigMap;
use metafs_client_config::{TRUSTSTORE, java_store, kms_authorities, ssl_client};
use metafs_crds::{DataNodes, StorageType};

use crate::build::config_map::host;
use crate::build::discovery;
use crate::build::hash::hash;
use crate::build::metadata::pool_metadata;
use crate::build::pod::USER;
use crate::build::pod_counts::PodCounts;
use crate::build::security::hadoop;
use crate::build::site::{Line, property, site};
use crate::names::DATANODES_PORT;
use crate::names::datanodes::HostNames;
use crate::validate::ValidatedCluster;
use crate::validate::pools::Pool;

/// Key of the file that replaces /etc/passwd. Hadoop fails if its user has no name, and images
/// differ in their users.
pub const PASSWD: &str = "passwd";
/// Environment variable with the name of the pod.
pub const POD_NAME: &str = "POD_NAME";
/// The property that makes a DataNode check the erasure-coded blocks that it rebuilds.
pub const VALIDATION: &str = "dfs.datanode.ec.reconstruction.validation";

const LOG4J: &str = "\
log4j.rootLogger=INFO, stderr
log4j.appender.stderr=org.apache.log4j.ConsoleAppender
log4j.appender.stderr.target=System.err
log4j.appender.stderr.layout=org.apache.log4j.PatternLayout
log4j.appender.stderr.layout.ConversionPattern=%d{ISO8601} %p %c{2}: %m%n
log4j.logger.http.requests=WARN
";
/// The URLs of WebHDFS contain tokens.
const HIDE_URLS: &str = "log4j.logger.datanode.webhdfs=WARN\n";

/// Mount path of a volume.
pub fn disk_path(disk: u8) -> String {
    format!("/disks/{disk}")
}

pub fn build(
    cluster: &ValidatedCluster,
    spec: &DataNodes,
    pool: &Pool,
    pods: PodCounts,
) -> ConfigMap {
    let mut hdfs = discovery::hdfs(cluster, pods);
    // A DataNode runs while one disk works. Unlike 1, the value -1 is valid with a single disk.
    hdfs.push(property("dfs.datanode.failed.volumes.tolerated", "-1"));
    // A wrongly rebuilt block has valid checksums, so nothing else would notice it (HDFS-15240).
    hdfs.push(property(VALIDATION, "true"));
    if cluster.datanode_metrics {
        hdfs.push(property("hadoop.prometheus.endpoint.enabled", "true"));
    }
    let security = &cluster.security.spec;
    if security.is_without_kdc() {
        hdfs.extend(pods.servers(&cluster.name).iter().map(|member| {
            let name = format!("dfs.namenode.servicerpc-address.{}.{member}", cluster.nameservice);
            property(name, format!("{}:{DATANODES_PORT}", host(cluster, member)))
        }));
    }
    hdfs.extend(own_properties(cluster, spec, &pool.types()));
    let mut core = discovery::core(cluster);
    // With it, only the principal of the DataNodes may recover their blocks.
    core.extend(
        security.kerberos.iter().map(|_| property("hadoop.security.authorization", "true")),
    );
    let hide_urls = if security.authenticates() { HIDE_URLS } else { "" };
    let mut files = vec![
        ("core-site.xml", site(&core)),
        ("hdfs-site.xml", site(&hdfs)),
        ("hadoop-env.sh", include_str!("hadoop-env.sh").to_owned()),
        ("log4j.properties", [LOG4J, hide_urls].concat()),
        (PASSWD, format!("hdfs:x:{USER}:{USER}::/tmp:/bin/bash\n")),
    ];
    files.extend(
        security.kerberos.as_ref().map(|_| ("ssl-server.xml", site(&hadoop::ssl_server()))),
    );
    // For WebHDFS in an encryption zone, a DataNode calls the KMS.
    let truststore = kms_authorities(&cluster.settings).map(java_store::truststore);
    files.extend(truststore.as_ref().map(|_| ("ssl-client.xml", site(&ssl_client()))));
    ConfigMap {
        metadata: pool_metadata(cluster, pool.name()),
        data: Some(files.into_iter().map(|(name, text)| (name.to_owned(), text)).collect()),
        binary_data: truststore.map(|store| [(TRUSTSTORE.to_owned(), ByteString(store))].into()),
        ..ConfigMap::default()
    }
}

/// Whether [`VALIDATION`] is on. Hadoop takes any other word than `true` for its default, which is off.
pub fn validates(spec: &DataNodes) -> bool {
    spec.hdfs_site.get(VALIDATION).is_none_or(|value| value.trim().eq_ignore_ascii_case("true"))
}

/// Hash of the properties that require a restart. The list of servers is not among them. Nor are
/// the defaults in [`build`], so that an upgrade of the operator restarts no DataNode.
///
/// All pools have the hash of the unnamed one, because their own disks cannot change.
pub fn restart_hash(cluster: &ValidatedCluster, spec: &DataNodes) -> String {
    let disks = vec![StorageType::Disk; spec.storage.disks.into()];
    hash(&site(&own_properties(cluster, spec, &disks)))
}

fn own_properties(
    cluster: &ValidatedCluster,
    spec: &DataNodes,
    disks: &[StorageType],
) -> Vec<Line> {
    let hosts = HostNames::new(&cluster.name, &cluster.namespace, &cluster.cluster_domain);
    // A DataNode must own its directories, and does not own the roots of its volumes.
    let directory = |(disk, type_): (u8, &StorageType)| match type_ {
        StorageType::Disk => format!("{}/hdfs", disk_path(disk)),
        _ => format!("[{}]{}/hdfs", type_.name(), disk_path(disk)),
    };
    let directories: Vec<String> = (0..u8::MAX).zip(disks).map(directory).collect();
    let mut lines = vec![
        property("dfs.datanode.hostname", hosts.host(&format!("${{env.{POD_NAME}}}"))),
        property("dfs.datanode.data.dir", directories.join(",")),
        // One request for each volume, because the size of a request is limited.
        property("dfs.blockreport.split.threshold", "0"),
    ];
    lines.extend(hadoop::datanode(&cluster.security.spec));
    // The last value of a property counts.
    lines.extend(spec.hdfs_site.iter().map(|(name, value)| property(name, value)));
    lines
}
