//! OpenLDAP's server, which answers only with TLS and a password.

use std::net::{IpAddr, TcpStream};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use metafs_e2e::daemon::{self, Daemon};
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Command;

pub const PASSWORD: &str = "the password";
pub const PORT: u16 = 3389;
pub const TLS_PORT: u16 = 3636;

const CONFIG: &str = "\
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/nis.schema
modulepath /usr/lib/ldap
moduleload back_mdb
TLSCertificateFile cert.pem
TLSCertificateKeyFile key.pem
database mdb
directory .
dbnosync
suffix o=test
security tls=1
require authc
limits dn.exact=cn=paged,o=test size=2 size.prtotal=unlimited
limits dn.exact=cn=limited,o=test size=2
rootdn cn=admin,o=test
";

pub struct Slapd {
    daemon: Daemon,
    dir: PathBuf,
    host: IpAddr,
}

impl Slapd {
    /// `dir` has a certificate for `host`.
    pub async fn start(dir: &Path, host: IpAddr) -> anyhow::Result<Self> {
        std::fs::write(dir.join("slapd.conf"), format!("{CONFIG}rootpw \"{PASSWORD}\"\n"))?;
        let urls = format!("ldap://{host}:{PORT} ldaps://{host}:{TLS_PORT}");
        let mut command = Command::new("/usr/sbin/slapd");
        command.args(["-f", "slapd.conf", "-d", "none", "-h", &urls]);
        let mut daemon = Daemon::spawn(dir, "slapd", command.current_dir(dir).kill_on_drop(true))?;
        daemon.wait_until("slapd", |_| TcpStream::connect((host, TLS_PORT)).is_ok()).await?;
        Ok(Self { daemon, dir: dir.to_owned(), host })
    }

    /// Applies LDIF. A record without a `changetype` is added.
    pub async fn change(&self, ldif: &str) -> anyhow::Result<()> {
        std::fs::write(self.dir.join("change.ldif"), ldif)?;
        let mut command = Command::new("ldapadd");
        command.args(["-x", "-H", &format!("ldaps://{}:{TLS_PORT}", self.host)]);
        command.args(["-D", "cn=admin,o=test", "-w", PASSWORD, "-f", "change.ldif"]);
        daemon::run(command.env("LDAPTLS_CACERT", "ca.pem").current_dir(&self.dir)).await
    }

    pub fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        let pid = Pid::from_raw(self.daemon.pid.cast_signed()).context("no process")?;
        Ok(kill_process(pid, signal)?)
    }
}
