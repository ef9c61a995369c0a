//! Hadoop's properties for a secure cluster, for clients and for DataNodes.

use metafs_crds::{Protection, Security};

use super::java_store::PASSWORD;
use crate::build::site::{Line, property};
use crate::names::datanodes::{HTTPS_PORT, HostNames, WEB_PORT};
use crate::names::{self, files};
use crate::validate::ValidatedCluster;

/// The lines for core-site.xml.
pub fn core(spec: &Security) -> Vec<Line> {
    let mut lines = Vec::new();
    if spec.authenticates() {
        lines.push(property("hadoop.rpc.protection", list(&spec.protection)));
        // A restarted server has a new address, and clients must still find their token for it.
        lines.push(property("hadoop.security.token.service.use_ip", "false"));
    }
    if let Some(kerberos) = &spec.kerberos {
        lines.push(property("hadoop.security.authentication", "kerberos"));
        if !kerberos.auth_to_local.is_empty() {
            let rules = kerberos.auth_to_local.join("\n");
            lines.push(property("hadoop.security.auth_to_local", rules));
        }
    }
    lines
}

/// The lines for hdfs-site.xml.
pub fn hdfs(cluster: &ValidatedCluster) -> Vec<Line> {
    let ValidatedCluster { name, namespace, cluster_domain, .. } = cluster;
    let spec = &cluster.security.spec;
    let mut lines = Vec::new();
    if spec.authenticates() {
        let encrypts = spec.encrypt_data_transfer.unwrap_or_default();
        lines.extend([
            property("dfs.block.access.token.enable", "true"),
            property("dfs.encrypt.data.transfer", encrypts.to_string()),
            property("dfs.encrypt.data.transfer.cipher.suites", "AES/CTR/NoPadding"),
        ]);
    }
    let Some(kerberos) = &spec.kerberos else { return lines };
    lines.push(property("dfs.data.transfer.protection", list(&spec.data_transfer_protection)));
    // The reverse lookup of a pod's address gives any of its names, so clients need patterns.
    let servers = names::member_host(name, namespace, cluster_domain, "*");
    let pattern = kerberos.principal.replace("_HOST", &servers);
    lines.push(property("dfs.namenode.kerberos.principal", &kerberos.principal));
    lines.push(property("dfs.namenode.kerberos.principal.pattern", &pattern));
    // haadmin and some other tools read this one instead.
    lines.push(property("hadoop.security.service.user.name.key.pattern", pattern));
    let mut patterns = kerberos.data_node_principals.clone();
    if let Some(principal) = &kerberos.data_node_principal {
        let hosts = HostNames::new(name, namespace, cluster_domain).host("*");
        patterns.push(principal.replace("_HOST", &hosts));
        lines.push(property("dfs.datanode.kerberos.principal", principal));
    }
    if !patterns.is_empty() {
        let pattern = format!("{{{}}}", patterns.join(","));
        lines.push(property("dfs.datanode.kerberos.principal.pattern", pattern));
    }
    lines
}

/// What a DataNode needs in addition. Its readiness probe finds plain HTTP on the loopback address.
pub fn datanode(spec: &Security) -> Vec<Line> {
    if spec.kerberos.is_some() {
        // Hadoop accepts ports above 1024 only with HTTPS and with SASL for data transfer.
        vec![
            property("dfs.datanode.keytab.file", files::path(files::KEYTAB)),
            property("dfs.http.policy", "HTTPS_ONLY"),
            property("dfs.datanode.https.address", format!("0.0.0.0:{HTTPS_PORT}")),
            property("dfs.datanode.http.internal-proxy.port", WEB_PORT.to_string()),
        ]
    } else if spec.is_without_kdc() {
        // Such a DataNode believes the user name in a request.
        vec![property("dfs.datanode.http.address", format!("127.0.0.1:{WEB_PORT}"))]
    } else {
        Vec::new()
    }
}

/// The lines of ssl-client.xml.
pub fn ssl_client() -> Vec<Line> {
    let location = format!("${{env.HADOOP_CONF_DIR:-/etc/hadoop/conf}}/{}", files::TRUSTSTORE);
    vec![
        property("ssl.client.truststore.location", location),
        property("ssl.client.truststore.password", PASSWORD),
    ]
}

/// The lines of a DataNode's ssl-server.xml.
pub fn ssl_server() -> Vec<Line> {
    vec![
        property("ssl.server.keystore.location", files::path(files::KEYSTORE)),
        property("ssl.server.keystore.password", PASSWORD),
        property("ssl.server.keystore.keypassword", PASSWORD),
    ]
}

fn list(protections: &[Protection]) -> String {
    let name = |protection: &Protection| match protection {
        Protection::Authentication => "authentication",
        Protection::Integrity => "integrity",
        Protection::Privacy => "privacy",
    };
    protections.iter().map(name).collect::<Vec<_>>().join(",")
}
