//! Kerberos for the clients of Hadoop RPC in this process.

use std::path::PathBuf;
use std::sync::Arc;

use metafs_hadoop_client::rpc;
pub use metafs_sasl::Protection;
use tempfile::TempDir;

use crate::kdc::{REALM, USERS};
use crate::security::Security;

/// Kerberos in this process.
///
/// The library reads one configuration file, and each login copies that of its KDC there. So all
/// connections to one cluster must end before the first one to another starts.
#[derive(Clone, Debug)]
pub struct Kerberos {
    pub protection: Protection,
    dir: Arc<TempDir>,
}

impl Kerberos {
    /// The process must not have a second thread yet.
    pub fn new(protection: Protection) -> anyhow::Result<Self> {
        let dir = TempDir::with_prefix("metafs-kerberos-")?;
        metafs_gssapi::use_config(&dir.path().join("krb5.conf"))?;
        Ok(Self { protection, dir: Arc::new(dir) })
    }

    /// `None` if the user is not one of [`USERS`].
    pub fn login(&self, security: &Security, user: &str) -> Option<Login> {
        let (user, principal) = USERS.into_iter().find(|(name, _)| *name == user)?;
        let keytab = security.dir().join(format!("{user}.keytab"));
        Some(Login { kerberos: self.clone(), keytab, principal })
    }
}

/// A user of one cluster.
#[derive(Clone, Debug)]
pub struct Login {
    kerberos: Kerberos,
    keytab: PathBuf,
    pub principal: &'static str,
}

impl Login {
    /// Points the process to the KDC of this user, for a new connection.
    pub fn activate(&self) -> std::io::Result<rpc::Login<'_>> {
        let Self { kerberos: Kerberos { protection, dir }, keytab, principal } = self;
        std::fs::copy(keytab.with_file_name("krb5.conf"), dir.path().join("krb5.conf"))?;
        Ok(rpc::Login::Kerberos { keytab, principal, realm: REALM, protection: *protection })
    }
}
