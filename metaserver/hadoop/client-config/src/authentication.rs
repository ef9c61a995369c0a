//! Hadoop's properties for a cluster whose clients must authenticate, or need block tokens.

use crate::site::{Line, property};

#[derive(Clone, Debug)]
pub struct Authentication {
    /// Hadoop's names with commas, as the next field.
    pub rpc_protection: String,
    pub data_transfer_protection: Option<String>,
    pub encrypts_data_transfer: bool,
    pub kerberos: Option<Kerberos>,
}

#[derive(Clone, Debug)]
pub struct Kerberos {
    /// The principal of the servers. It may contain `_HOST`.
    pub principal: String,
    /// Matches the principals of all servers, because a reverse lookup may give another host name.
    pub pattern: String,
    pub datanode_principal: Option<String>,
    pub datanode_patterns: Vec<String>,
    pub auth_to_local: Vec<String>,
    /// The content of the file.
    pub krb5_conf: Option<String>,
}

impl Authentication {
    /// The lines for core-site.xml.
    pub fn core(&self) -> Vec<Line> {
        let mut lines = vec![
            property("hadoop.rpc.protection", &self.rpc_protection),
            // A restarted server has a new address, and clients must still find their token for it.
            property("hadoop.security.token.service.use_ip", "false"),
        ];
        if let Some(Kerberos { auth_to_local, .. }) = &self.kerberos {
            lines.push(property("hadoop.security.authentication", "kerberos"));
            if !auth_to_local.is_empty() {
                lines.push(property("hadoop.security.auth_to_local", auth_to_local.join("\n")));
            }
        }
        lines
    }

    /// The lines for hdfs-site.xml.
    pub fn hdfs(&self) -> Vec<Line> {
        let mut lines = vec![
            property("dfs.block.access.token.enable", "true"),
            property("dfs.encrypt.data.transfer", self.encrypts_data_transfer.to_string()),
            property("dfs.encrypt.data.transfer.cipher.suites", "AES/CTR/NoPadding"),
        ];
        if let Some(protection) = &self.data_transfer_protection {
            lines.push(property("dfs.data.transfer.protection", protection));
        }
        let Some(kerberos) = &self.kerberos else { return lines };
        lines.extend([
            property("dfs.namenode.kerberos.principal", &kerberos.principal),
            property("dfs.namenode.kerberos.principal.pattern", &kerberos.pattern),
            // haadmin and some other tools read this one instead.
            property("hadoop.security.service.user.name.key.pattern", &kerberos.pattern),
        ]);
        if let Some(principal) = &kerberos.datanode_principal {
            lines.push(property("dfs.datanode.kerberos.principal", principal));
        }
        if !kerberos.datanode_patterns.is_empty() {
            let pattern = format!("{{{}}}", kerberos.datanode_patterns.join(","));
            lines.push(property("dfs.datanode.kerberos.principal.pattern", pattern));
        }
        lines
    }
}
