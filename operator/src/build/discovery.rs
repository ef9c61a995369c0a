//! The discovery ConfigMap with core-site.xml and hdfs-site.xml. With them an unmodified Hadoop
//! client finds the cluster, fails over, and uses the trash.

use std::collections::BTreeMap;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::ConfigMap;

use super::config_map::host;
use super::metadata::metadata;
use super::pod_counts::PodCounts;
use super::security::{hadoop, java_store};
use super::site::{Line, property, site};
use crate::names::{self, files};
use crate::validate::ValidatedCluster;

/// Reads from observers, and writes to the active server.
const OBSERVER_READS: &str = "org.apache.hadoop.hdfs.server.namenode.ha.ObserverReadProxyProvider";
/// Tries one server after the other until it finds the active one.
const ACTIVE_ONLY: &str =
    "org.apache.hadoop.hdfs.server.namenode.ha.ConfiguredFailoverProxyProvider";

/// Neither a lost node nor the former address of a restarted pod rejects connections. A client may
/// try several of them in one call.
const CONNECT_TIMEOUT_MS: u32 = 400;

/// Hadoop's scripts warn at each call if this file is missing. They choose the level, and one of
/// the two appenders, in `hadoop.root.logger`.
const LOG4J: &str = "\
hadoop.root.logger=WARN,console
log4j.rootLogger=${hadoop.root.logger}
log4j.logger.org.apache.hadoop.util.NativeCodeLoader=ERROR
log4j.appender.console=org.apache.log4j.ConsoleAppender
log4j.appender.console.target=System.err
log4j.appender.console.layout=org.apache.log4j.PatternLayout
log4j.appender.console.layout.ConversionPattern=%d{ISO8601} %p %c{2}: %m%n
log4j.appender.RFA=org.apache.log4j.RollingFileAppender
log4j.appender.RFA.File=${hadoop.log.dir}/${hadoop.log.file}
log4j.appender.RFA.layout=org.apache.log4j.PatternLayout
log4j.appender.RFA.layout.ConversionPattern=%d{ISO8601} %p %c{2}: %m%n
";

/// Value of `fs.defaultFS` for clients.
pub fn uri(cluster: &ValidatedCluster) -> String {
    match cluster.datanodes {
        Some(_) => rpc_uri(&cluster.nameservice),
        None if cluster.security.spec.is_https_only() => {
            format!("swebhdfs://{}", cluster.nameservice)
        }
        None => format!("webhdfs://{}", cluster.nameservice),
    }
}

/// URI for clients that use Hadoop RPC.
pub fn rpc_uri(nameservice: &str) -> String {
    format!("hdfs://{nameservice}")
}

/// Builds the ConfigMap. It lists the present pods, so that it is correct while the cluster grows
/// or shrinks.
pub fn build(cluster: &ValidatedCluster, pods: PodCounts) -> ConfigMap {
    build_with(cluster, pods, names::discovery(&cluster.name), &Some)
}

/// Like [`build`]. `change` replaces or removes lines of core-site.xml and hdfs-site.xml.
pub(super) fn build_with(
    cluster: &ValidatedCluster,
    pods: PodCounts,
    name: String,
    change: &dyn Fn(Line) -> Option<Line>,
) -> ConfigMap {
    let changed = |lines: Vec<Line>| site(&Vec::from_iter(lines.into_iter().filter_map(change)));
    let security = &cluster.security;
    let mut hdfs = hdfs(cluster, pods);
    // Tools such as fsck choose their port by it.
    hdfs.extend(security.spec.is_https_only().then(|| property("dfs.http.policy", "HTTPS_ONLY")));
    let mut texts = vec![
        ("core-site.xml", changed(core(cluster))),
        ("hdfs-site.xml", changed(hdfs)),
        ("log4j.properties", LOG4J.to_owned()),
    ];
    if security.has_tls() {
        texts.push((files::AUTHORITIES, security.authorities.clone()));
        texts.push(("ssl-client.xml", site(&hadoop::ssl_client())));
    }
    if let Some(kerberos) = &security.spec.kerberos {
        texts.push((files::KRB5_CONF, kerberos.krb5_conf.clone()));
    }
    let truststore = || {
        let store = ByteString(java_store::truststore(&security.authorities));
        BTreeMap::from([(files::TRUSTSTORE.to_owned(), store)])
    };
    ConfigMap {
        metadata: metadata(cluster, name),
        data: Some(texts.into_iter().map(|(name, text)| (name.to_owned(), text)).collect()),
        binary_data: security.has_tls().then(truststore),
        ..ConfigMap::default()
    }
}

pub(super) fn core(cluster: &ValidatedCluster) -> Vec<Line> {
    let mut lines = vec![
        Line::Comment("hdfs:// works for everything, but needs DataNodes to write contents"),
        property("fs.defaultFS", uri(cluster)),
        property("fs.trash.interval", cluster.settings.trash_interval_minutes.to_string()),
        property("ipc.client.connect.timeout", CONNECT_TIMEOUT_MS.to_string()),
        // A server that hangs does not answer. The timeout must be longer than an observer delays a
        // read and than the leader waits for a quorum, or clients leave healthy servers.
        property(
            "ipc.client.rpc-timeout.ms",
            (cluster.settings.observer_wait_ms.max(10_000) + 10_000).to_string(),
        ),
    ];
    lines.extend(hadoop::core(&cluster.security.spec));
    lines
}

pub(super) fn hdfs(cluster: &ValidatedCluster, pods: PodCounts) -> Vec<Line> {
    let nameservice = &cluster.nameservice;
    let all = pods.servers(&cluster.name);
    let voters = PodCounts { read_replicas: 0, ..pods }.servers(&cluster.name);
    let address = |member: &str, port: u16| format!("{}:{port}", host(cluster, member));
    let mut lines = vec![
        property("dfs.nameservices", nameservice),
        property(format!("dfs.ha.namenodes.{nameservice}"), all.join(",")),
    ];
    lines.extend(all.iter().map(|member| {
        let name = format!("dfs.namenode.rpc-address.{nameservice}.{member}");
        property(name, address(member, names::RPC_PORT))
    }));
    // Only the leader answers WebHDFS, and read replicas never lead. So clients do not try them.
    lines.extend(voters.iter().map(|member| {
        let name = format!("dfs.namenode.http-address.{nameservice}.{member}");
        property(name, address(member, names::WEB_PORT))
    }));
    lines.extend(voters.iter().filter(|_| cluster.security.has_tls()).map(|member| {
        let name = format!("dfs.namenode.https-address.{nameservice}.{member}");
        property(name, address(member, names::HTTPS_PORT))
    }));
    lines.extend(hadoop::hdfs(cluster));
    let has_observers = cluster.observers > 0 || cluster.read_replicas > 0;
    let msync = match cluster.auto_msync_period_ms {
        -1 => "-1".to_owned(),
        period => format!("{period}ms"),
    };
    let active = format!(
        "{}.{}.svc.{}:{}",
        names::active_service(&cluster.name),
        cluster.namespace,
        cluster.cluster_domain,
        names::RPC_PORT,
    );
    lines.extend([
        property(
            format!("dfs.client.failover.proxy.provider.{nameservice}"),
            if has_observers { OBSERVER_READS } else { ACTIVE_ONLY },
        ),
        property(format!("dfs.client.failover.observer.auto-msync-period.{nameservice}"), msync),
        // Clients that found no observer search again after this time. Hadoop's default is 10 min.
        property("dfs.client.failover.observer.probe.retry.period", "10s"),
        property("dfs.client.failover.namenode.ha-state.probe.timeout", "5s"),
        Line::Comment(
            "for ObserverReadProxyProviderWithIPFailover: the Service of the active server",
        ),
        property(
            format!("dfs.client.failover.ipfailover.virtual-address.{nameservice}"),
            format!("hdfs://{active}"),
        ),
        property("dfs.client.failover.random.order", "false"),
        // A client looks a name up again only after a timeout. The retry uses the new address.
        property("dfs.client.failover.connection.retries.on.timeouts", "1"),
        // WebHDFS does not retry every connection, so TCP must have time to repeat a lost packet.
        property("dfs.webhdfs.socket.connect-timeout", "1200ms"),
        property("dfs.webhdfs.socket.read-timeout", "60s"),
        Line::Comment(
            "for haadmin -failover: Raft prevents writes by an old leader, so no fencing is needed",
        ),
        property("dfs.ha.fencing.methods", "shell(/bin/true)"),
        property("dfs.replication", cluster.settings.default_replication.to_string()),
        property("dfs.blocksize", cluster.settings.default_block_size.to_string()),
    ]);
    // The pause doubles with each server that a client tries. So it starts small enough for a
    // transfer of the leadership, and all attempts over hdfs:// take about a minute.
    for client in ["dfs.client", "dfs.http.client"] {
        lines.extend([
            property(format!("{client}.failover.max.attempts"), "40"),
            property(format!("{client}.retry.max.attempts"), "40"),
            property(format!("{client}.failover.sleep.base.millis"), "4"),
            property(format!("{client}.failover.sleep.max.millis"), "2000"),
        ]);
    }
    // If no spare DataNode can replace one that restarts, a write continues with the others.
    let replication = u32::from(cluster.settings.default_replication);
    if cluster.datanodes.as_ref().is_some_and(|datanodes| datanodes.replicas <= replication) {
        let name = "dfs.client.block.write.replace-datanode-on-failure.best-effort";
        lines.push(property(name, "true"));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::validate::tests::valid;
    use metafs_crds::MetadataClusterSpec;

    fn files(spec: MetadataClusterSpec, read_replicas: u32) -> (String, String) {
        let mut data =
            build(&valid(spec), PodCounts { voters: 3, read_replicas, datanodes: 0 }).data.unwrap();
        (data.remove("core-site.xml").unwrap(), data.remove("hdfs-site.xml").unwrap())
    }

    fn value(text: &str, name: &str) -> Option<String> {
        let (_, rest) = text.split_once(&format!("<name>{name}</name><value>"))?;
        Some(rest.split_once('<')?.0.to_owned())
    }

    #[test]
    fn every_server_is_listed_by_its_stable_name() {
        let spec = MetadataClusterSpec {
            nameservice: Some("ns".into()),
            ..MetadataClusterSpec::default()
        };
        let (core, hdfs) = files(spec, 0);
        assert_eq!(value(&core, "fs.defaultFS").as_deref(), Some("webhdfs://ns"));
        assert!(core.contains("<!-- hdfs:// works"), "{core}");
        for (name, want) in [
            ("dfs.nameservices", "ns"),
            ("dfs.ha.namenodes.ns", "demo-0,demo-1,demo-2"),
            (
                "dfs.namenode.http-address.ns.demo-2",
                "demo-2.demo-members.data.svc.cluster.local:9870",
            ),
            (
                "dfs.namenode.rpc-address.ns.demo-2",
                "demo-2.demo-members.data.svc.cluster.local:8020",
            ),
            ("dfs.client.failover.proxy.provider.ns", ACTIVE_ONLY),
            ("dfs.client.failover.random.order", "false"),
            (
                "dfs.client.failover.ipfailover.virtual-address.ns",
                "hdfs://demo-active.data.svc.cluster.local:8020",
            ),
            ("dfs.ha.fencing.methods", "shell(/bin/true)"),
        ] {
            assert_eq!(value(&hdfs, name).as_deref(), Some(want), "{name} in {hdfs}");
        }
    }

    #[test]
    fn read_replicas_are_listed_for_hadoop_rpc_only() {
        let spec = MetadataClusterSpec { read_replicas: 2, ..MetadataClusterSpec::default() };
        let (_, hdfs) = files(spec, 2);
        assert_eq!(
            value(&hdfs, "dfs.ha.namenodes.demo").as_deref(),
            Some("demo-0,demo-1,demo-2,demo-read-0,demo-read-1")
        );
        assert_eq!(
            value(&hdfs, "dfs.namenode.rpc-address.demo.demo-read-1").as_deref(),
            Some("demo-read-1.demo-members.data.svc.cluster.local:8020")
        );
        assert_eq!(value(&hdfs, "dfs.namenode.http-address.demo.demo-read-1"), None);
    }

    #[test]
    fn clients_read_from_observers_if_there_are_any() {
        let provider = |observers, read_replicas| {
            let spec =
                MetadataClusterSpec { observers, read_replicas, ..MetadataClusterSpec::default() };
            let (_, hdfs) = files(spec, 0);
            value(&hdfs, "dfs.client.failover.proxy.provider.demo").unwrap()
        };
        assert_eq!(provider(0, 0), ACTIVE_ONLY);
        assert_eq!(provider(1, 0), OBSERVER_READS);
        assert_eq!(provider(0, 1), OBSERVER_READS);
        for (period, want) in [(-1, "-1"), (0, "0ms"), (1500, "1500ms")] {
            let mut spec = MetadataClusterSpec::default();
            spec.observer_reads.auto_msync_period_milliseconds = period;
            let (_, hdfs) = files(spec, 0);
            let name = "dfs.client.failover.observer.auto-msync-period.demo";
            assert_eq!(value(&hdfs, name).as_deref(), Some(want));
        }
    }

    #[test]
    fn xml_values_are_escaped() {
        assert_eq!(crate::build::site::escape("a<b>&c"), "a&lt;b&gt;&amp;c");
    }
}
