//! Hadoop's properties for a secure cluster, for clients and for DataNodes.

use metafs_client_config::java_store::PASSWORD;
use metafs_client_config::{Authentication, Kerberos};
use metafs_crds::{Protection, Security};

use crate::build::site::{Line, property};
use crate::names::datanodes::{HTTPS_PORT, HostNames, WEB_PORT};
use crate::names::{self, files};
use crate::validate::ValidatedCluster;

/// `None`: clients need not authenticate.
pub fn authentication(cluster: &ValidatedCluster) -> Option<Authentication> {
    let ValidatedCluster { name, namespace, cluster_domain, .. } = cluster;
    let spec = &cluster.security.spec;
    let kerberos = spec.kerberos.as_ref().map(|kerberos| {
        let servers = names::member_host(name, namespace, cluster_domain, "*");
        let hosts = HostNames::new(name, namespace, cluster_domain).host("*");
        let own = kerberos.data_node_principal.iter().map(|name| name.replace("_HOST", &hosts));
        Kerberos {
            principal: kerberos.principal.clone(),
            pattern: kerberos.principal.replace("_HOST", &servers),
            datanode_principal: kerberos.data_node_principal.clone(),
            datanode_patterns: kerberos.data_node_principals.iter().cloned().chain(own).collect(),
            auth_to_local: kerberos.auth_to_local.clone(),
            krb5_conf: Some(kerberos.krb5_conf.clone()),
        }
    });
    spec.authenticates().then(|| Authentication {
        rpc_protection: list(&spec.protection),
        data_transfer_protection: kerberos.is_some().then(|| list(&spec.data_transfer_protection)),
        encrypts_data_transfer: spec.encrypt_data_transfer.unwrap_or_default(),
        kerberos,
    })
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
