//! What a secure cluster needs: a certificate, a KDC, and the configuration of servers and Hadoop.

pub(crate) mod certificate;

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use clap::ValueEnum;
use serde_json::{Value, json};

use crate::hadoop::Site;
use crate::kdc::{DATANODE, Kdc, REALM};
use crate::server::{merge, ports};

/// Servers and DataNodes are the superuser, as a NameNode requires.
const AUTH_TO_LOCAL: [&str; 2] = ["RULE:[2:$1@$0]([nd]n@METAFS.TEST)s/.*/hdfs/", "DEFAULT"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Authentication {
    /// Only TLS.
    None,
    /// A KDC of its own.
    Kerberos,
    /// Kubernetes' ServiceAccounts, without a KDC.
    Accounts,
}

#[derive(Clone, Debug)]
pub struct Options {
    pub authentication: Authentication,
    /// For RPC and data transfer, as in `hadoop.rpc.protection`.
    pub protection: String,
    /// YAML that is merged into the servers' section `security`.
    pub more: String,
}

impl Default for Options {
    fn default() -> Self {
        let authentication = Authentication::Kerberos;
        Self { authentication, protection: "privacy".into(), more: String::new() }
    }
}

#[derive(Debug)]
pub struct Security {
    dir: PathBuf,
    options: Options,
    kdc: Option<Kdc>,
}

impl Security {
    /// Creates the credentials of servers at these hosts, in the directory `security` of `parent`.
    pub async fn start(parent: &Path, hosts: &[IpAddr], options: Options) -> anyhow::Result<Self> {
        let dir = std::path::absolute(parent.join("security"))?;
        std::fs::create_dir_all(&dir)?;
        certificate::issue(&dir, hosts)?;
        let kdc = match options.authentication {
            Authentication::Kerberos => Some(Kdc::start(&dir, hosts).await?),
            Authentication::None | Authentication::Accounts => None,
        };
        Ok(Self { dir, options, kdc })
    }

    /// Has `ca.pem`, `cert.pem`, `key.pem`, and the files of the [`Kdc`].
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    pub fn kdc(&self) -> anyhow::Result<&Kdc> {
        self.kdc.as_ref().context("this cluster has no KDC")
    }

    fn file(&self, name: &str) -> String {
        self.dir.join(name).display().to_string()
    }

    /// What the servers' configuration files need, in YAML.
    pub fn server_config(&self) -> anyhow::Result<String> {
        let Options { authentication, protection, more } = &self.options;
        let [cert, key, ca] = ["cert.pem", "key.pem", "ca.pem"].map(|name| self.file(name));
        let mut section = json!({"tls": {"certFile": cert, "keyFile": key, "caFile": ca}});
        if *authentication != Authentication::None {
            section["protection"] = protection.split(',').collect();
        }
        if self.kdc.is_some() {
            section["kerberos"] = json!({
                "keytab": self.file("server.keytab"),
                "principal": format!("nn/_HOST@{REALM}"),
                "krb5Conf": self.file("krb5.conf"),
                "authToLocal": AUTH_TO_LOCAL,
                "dataNodePrincipals": [format!("dn/*@{REALM}")],
            });
        }
        if !more.is_empty() {
            merge(&mut section, serde_yaml::from_str::<Value>(more)?);
        }
        // Without it, servers would ask the Kubernetes in which the test happens to run.
        let has_api_server = section["serviceAccounts"]["apiServer"].is_string();
        ensure!(
            has_api_server || *authentication != Authentication::Accounts,
            "the configuration needs serviceAccounts.apiServer"
        );
        Ok(json!({"security": section}).to_string())
    }

    /// Adds what Hadoop's clients and DataNodes need.
    pub async fn secure(&self, site: Site) -> anyhow::Result<Site> {
        certificate::write_store(&self.dir).await?;
        let mut site = site.with_port("https", ports::HTTPS);
        for store in ["server.keystore", "server.truststore", "client.truststore"] {
            site = site.with(&[
                (format!("ssl.{store}.location"), self.file("store.p12").as_str()),
                (format!("ssl.{store}.type"), "pkcs12"),
                (format!("ssl.{store}.password"), certificate::STORE_PASSWORD),
            ]);
        }
        site = site.with(&[
            ("hadoop.ssl.server.conf", "core-site.xml"),
            ("hadoop.ssl.client.conf", "core-site.xml"),
            ("dfs.https.server.keystore.resource", "core-site.xml"),
        ]);
        let tokens = [
            ("hadoop.rpc.protection", self.options.protection.as_str()),
            ("dfs.block.access.token.enable", "true"),
            ("dfs.encrypt.data.transfer.cipher.suites", "AES/CTR/NoPadding"),
        ];
        Ok(match self.options.authentication {
            Authentication::None => site,
            Authentication::Kerberos => self.with_kerberos(site.with(&tokens))?,
            Authentication::Accounts => site
                .with(&tokens)
                .with(&[("dfs.encrypt.data.transfer", "true")])
                .with_port("servicerpc", ports::DATANODES),
        })
    }

    fn with_kerberos(&self, site: Site) -> anyhow::Result<Site> {
        // With this file, Java asks no DNS server for the names of addresses.
        let machine = std::fs::read_to_string("/proc/sys/kernel/hostname")?;
        std::fs::write(self.dir.join("hosts"), format!("127.0.0.1 localhost {machine}"))?;
        let site = site.with(&[
            ("hadoop.security.authentication", "kerberos"),
            ("hadoop.security.auth_to_local", &AUTH_TO_LOCAL.join(" ")),
            ("dfs.namenode.kerberos.principal", &format!("nn/_HOST@{REALM}")),
            // For haadmin, which would otherwise ask DNS for the names of the servers.
            ("hadoop.security.service.user.name.key.pattern", &format!("nn/*@{REALM}")),
            ("dfs.datanode.kerberos.principal", DATANODE),
            ("dfs.datanode.keytab.file", &self.file("dn.keytab")),
            ("dfs.data.transfer.protection", &self.options.protection),
            ("dfs.http.policy", "HTTPS_ONLY"),
        ]);
        Ok(site.with_kdc(&self.dir))
    }

    /// What a NameNode and its JournalNodes need besides [`Self::secure`].
    pub fn namenode_settings(&self) -> Vec<(&'static str, String)> {
        let (keytab, http) = (self.file("server.keytab"), format!("HTTP/_HOST@{REALM}"));
        vec![
            ("dfs.namenode.keytab.file", keytab.clone()),
            ("dfs.journalnode.keytab.file", keytab.clone()),
            ("dfs.journalnode.kerberos.principal", format!("nn/_HOST@{REALM}")),
            // Without a pattern, Hadoop asks DNS for the names of the JournalNodes.
            ("dfs.journalnode.kerberos.principal.pattern", format!("nn/*@{REALM}")),
            ("dfs.journalnode.kerberos.internal.spnego.principal", http.clone()),
            ("dfs.web.authentication.kerberos.principal", http.clone()),
            ("hadoop.http.authentication.type", "kerberos".into()),
            ("hadoop.http.authentication.kerberos.principal", http),
            ("hadoop.http.authentication.kerberos.keytab", keytab),
        ]
    }
}
