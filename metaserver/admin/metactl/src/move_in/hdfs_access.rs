//! The flags with which a command reaches the daemons of HDFS.

use std::path::PathBuf;

use metafs_hadoop_client::http::{Client, Identity, Options};

#[derive(clap::Args, Clone, Debug, Default)]
pub struct HdfsAccess {
    /// The keytab for an HDFS with Kerberos. The default is the ticket cache that kinit fills.
    #[arg(long, value_name = "FILE", requires = "principal")]
    keytab: Option<PathBuf>,
    /// The principal of that keytab to log in as.
    #[arg(long, value_name = "NAME", requires = "keytab")]
    principal: Option<String>,
    /// The authorities of HDFS's HTTPS certificates, in PEM. The default is those of the system.
    #[arg(long, value_name = "FILE", env = "METACTL_HDFS_CA_FILE", hide_env_values = true)]
    hdfs_ca_file: Option<PathBuf>,
}

impl HdfsAccess {
    pub fn identity(&self) -> Identity {
        match (self.keytab.clone(), self.principal.clone()) {
            (Some(keytab), Some(principal)) => Identity::Keytab { keytab, principal },
            _ => Identity::TicketCache,
        }
    }

    pub fn options(&self) -> Options {
        let user = ["HADOOP_USER_NAME", "USER"].iter().find_map(|name| std::env::var(name).ok());
        let ca_file = self.hdfs_ca_file.clone();
        Options { ca_file, identity: self.identity(), user, ..Options::default() }
    }

    pub fn client(&self) -> anyhow::Result<Client> {
        Ok(Client::new(self.options())?)
    }
}
