//! MIT's KDC on a loopback address, from Debian's `krb5-kdc`, `krb5-admin-server` and `krb5-user`.
//!
//! Its directory has `krb5.conf` and `server.keytab`. For each of [`USERS`], it has `NAME.keytab`,
//! and `NAME.cache` with a ticket. Nothing uses DNS or the machine's own configuration.

use std::net::{IpAddr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context as _, ensure};
use tokio::process::Command;

use crate::addresses;
use crate::daemon::{self, Daemon};

pub const REALM: &str = "METAFS.TEST";
/// Its users get tickets for the services of [`REALM`].
pub const OTHER_REALM: &str = "OTHER.TEST";
pub const DATANODE: &str = "dn/localhost@METAFS.TEST";

/// The names of the files, and the principals.
pub const USERS: [(&str, &str); 8] = [
    ("hdfs", "hdfs@METAFS.TEST"),
    ("alice", "alice@METAFS.TEST"),
    ("bob", "bob@METAFS.TEST"),
    ("mallory", "mallory@METAFS.TEST"),
    ("hue", "hue@METAFS.TEST"),
    ("yarn", "yarn@METAFS.TEST"),
    ("dn", DATANODE),
    ("stranger", "hdfs@OTHER.TEST"),
];

const PORT: u16 = 8888;

/// It ends when this is dropped.
#[derive(Debug)]
pub struct Kdc {
    dir: PathBuf,
    _daemon: Daemon,
}

impl Kdc {
    /// `server.keytab` gets `nn/HOST` and `HTTP/HOST` for each host.
    pub async fn start(dir: &Path, hosts: &[IpAddr]) -> anyhow::Result<Self> {
        let dir = std::path::absolute(dir)?;
        std::fs::create_dir_all(&dir)?;
        let address = SocketAddr::new(addresses::pick(1)?[0], PORT);
        std::fs::write(dir.join("krb5.conf"), configuration(&dir, address))?;
        let password = uuid::Uuid::new_v4().to_string();
        let users = USERS.map(|(name, principal)| (name, principal.to_owned()));
        let services = |host| ["nn", "HTTP"].map(|s| ("server", format!("{s}/{host}@{REALM}")));
        let principals = Vec::from_iter(hosts.iter().flat_map(services).chain(users));
        for realm in [REALM, OTHER_REALM] {
            create_realm(&dir, realm, &password, &principals).await?;
        }

        let mut command = tool(&dir, "krb5kdc");
        command.args(["-n", "-r", REALM, "-r", OTHER_REALM]);
        let mut daemon = Daemon::spawn(&dir, "kdc", &mut command)?;
        daemon.wait_until("its port", |_| TcpStream::connect(address).is_ok()).await?;
        for (name, principal) in USERS {
            let (keytab, cache) = (format!("{name}.keytab"), format!("{name}.cache"));
            daemon::run(tool(&dir, "kinit").args(["-kt", &keytab, "-c", &cache, principal]))
                .await?;
        }
        Ok(Self { dir, _daemon: daemon })
    }

    /// A program that has the ticket of one of [`USERS`]. It runs in the KDC's directory.
    pub fn command(&self, user: &str, program: &str) -> Command {
        let mut command = tool(&self.dir, program);
        command.env("KRB5CCNAME", self.dir.join(format!("{user}.cache")));
        command
    }
}

fn tool(dir: &Path, program: &str) -> Command {
    let mut command = Command::new(program);
    command.env("PATH", format!("{}:/usr/sbin", std::env::var("PATH").unwrap_or_default()));
    command.envs(["KRB5_CONFIG", "KRB5_KDC_PROFILE"].map(|name| (name, dir.join("krb5.conf"))));
    command.current_dir(dir).stdin(Stdio::null()).kill_on_drop(true);
    command
}

/// Creates the database, and the keytabs of those `principals` that belong to the realm.
async fn create_realm(
    dir: &Path,
    realm: &str,
    password: &str,
    principals: &[(&str, String)],
) -> anyhow::Result<()> {
    daemon::run(tool(dir, "kdb5_util").args(["-r", realm, "-P", password, "create", "-s"]))
        .await
        .context("the KDC needs Debian's krb5-kdc, krb5-admin-server and krb5-user")?;
    let own = || principals.iter().filter(|(_, principal)| principal.ends_with(realm));
    let mut lines = vec![format!("addprinc -pw {password} krbtgt/{REALM}@{OTHER_REALM}\n")];
    lines.extend(own().map(|(name, principal)| {
        format!("addprinc -randkey {principal}\nktadd -norandkey -k {name}.keytab {principal}\n")
    }));
    let script = dir.join(format!("{realm}.kadmin"));
    std::fs::write(&script, lines.concat())?;
    let script = std::fs::File::open(script)?;
    daemon::run(tool(dir, "kadmin.local").args(["-r", realm]).stdin(script)).await?;
    // Its exit status does not tell whether a line has failed.
    for (name, principal) in own() {
        ensure!(dir.join(format!("{name}.keytab")).exists(), "cannot create {principal}");
    }
    Ok(())
}

/// One file for the KDC and its clients.
fn configuration(dir: &Path, address: SocketAddr) -> String {
    let dir = dir.display();
    let realms = [REALM, OTHER_REALM].map(|realm| {
        format!(
            "{realm} = {{\n\
             kdc = {address}\n\
             database_name = {dir}/{realm}.db\n\
             key_stash_file = {dir}/{realm}.stash\n\
             supported_enctypes = aes256-cts-hmac-sha1-96:normal\n\
             }}\n"
        )
    });
    format!(
        "[libdefaults]\n\
         default_realm = {REALM}\n\
         dns_lookup_kdc = false\n\
         dns_lookup_realm = false\n\
         dns_uri_lookup = false\n\
         dns_canonicalize_hostname = false\n\
         qualify_shortname = \"\"\n\
         rdns = false\n\
         udp_preference_limit = 1\n\
         [kdcdefaults]\n\
         kdc_listen = {address}\n\
         kdc_tcp_listen = {address}\n\
         [logging]\n\
         kdc = STDERR\n\
         [capaths]\n\
         {OTHER_REALM} = {{\n{REALM} = .\n}}\n\
         [realms]\n{}",
        realms.concat()
    )
}
