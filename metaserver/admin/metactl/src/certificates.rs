//! `metactl issue-certificate`: issues and renews the certificate of a standalone cluster.

use std::fs::{self, Permissions};
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, ensure};
use metafs_tls::{Issued, Pem, Usage, describe, issue, issue_authority};
use tempfile::NamedTempFile;

const DAY: Duration = Duration::from_secs(24 * 3600);
const AUTHORITY_DAYS: u32 = 3650;

#[derive(clap::Args, Debug)]
pub struct Args {
    /// Names or IP addresses of all servers, and other names that clients call. A name may start
    /// with `*.`. The default is the hosts of the present certificate.
    hosts: Vec<String>,
    /// Directory of the files.
    #[arg(long)]
    dir: PathBuf,
    /// For how many days the certificate is valid.
    #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u32).range(1..=3650))]
    days: u32,
}

pub fn run(Args { mut hosts, dir, days }: Args) -> anyhow::Result<String> {
    let now = SystemTime::now();
    if hosts.is_empty() && dir.join("tls.crt").exists() {
        hosts = describe(&read(&dir, "tls.crt")?).context("tls.crt")?.remove(0).hosts;
    }
    ensure!(!hosts.is_empty(), "name the hosts of the servers");
    let has_authority = ["ca.crt", "ca.key"].iter().any(|name| dir.join(name).exists());
    let authority = match has_authority {
        true => Issued { certificate: read(&dir, "ca.crt")?, key: read(&dir, "ca.key")? },
        false => issue_authority("metafs", now, DAY * AUTHORITY_DAYS)?,
    };
    let issued = issue(&authority, &hosts, Usage::Member, now, DAY * days)?;
    let Issued { certificate, key } = issued.clone();
    Pem { certificate, key, authorities: authority.certificate.clone() }
        .check(&hosts[0].replace('*', "any"), Usage::Member, now)
        .context("ca.key must be the key of the first certificate in ca.crt")?;
    let cannot_write = || format!("cannot write to {}", dir.display());
    if !has_authority {
        write(&dir, "ca", &authority).with_context(cannot_write)?;
    }
    write(&dir, "tls", &issued).with_context(cannot_write)?;
    let expiry = jiff::Timestamp::try_from(describe(&issued.certificate)?[0].not_after)?;
    Ok(format!(
        "issued a certificate for {}, valid until {expiry}\ncopy tls.crt, tls.key and ca.crt from \
         {} to each server; ca.key is only for renewals\n",
        hosts.join(", "),
        dir.display()
    ))
}

fn read(dir: &Path, name: &str) -> anyhow::Result<String> {
    let path = dir.join(name);
    metafs_settings_file::text::read(&path)
        .with_context(|| format!("cannot read {}", path.display()))
}

/// Replaces each file in one step, because a server may read it at any time.
fn write(dir: &Path, stem: &str, issued: &Issued) -> anyhow::Result<()> {
    fs::create_dir_all(dir)?;
    for (extension, text, mode) in
        [("key", &issued.key, 0o600), ("crt", &issued.certificate, 0o644)]
    {
        let mut file = NamedTempFile::new_in(dir)?;
        file.write_all(text.as_bytes())?;
        file.as_file().set_permissions(Permissions::from_mode(mode))?;
        file.as_file().sync_all()?;
        file.persist(dir.join(stem).with_extension(extension))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run_in(dir: &Path, hosts: &[&str]) -> Result<String, String> {
        let hosts = hosts.iter().map(ToString::to_string).collect();
        run(Args { hosts, dir: dir.to_owned(), days: 1 }).map_err(|error| format!("{error:#}"))
    }

    #[test]
    fn a_renewal_keeps_the_authority_and_the_hosts() {
        let dir = tempfile::tempdir().unwrap();
        let files = || ["ca.crt", "tls.key"].map(|name| read(dir.path(), name).unwrap());
        run_in(dir.path(), &["*.lake.test", "::1"]).unwrap();
        let before = files();
        fs::write(dir.path().join("ca.crt"), format!("\u{feff}{}", before[0])).unwrap();
        assert!(run_in(dir.path(), &[]).unwrap().contains("for *.lake.test, ::1, valid"));
        assert!(files()[0] == before[0] && files()[1] != before[1]);
        for key in ["ca.key", "tls.key"] {
            assert_eq!(dir.path().join(key).metadata().unwrap().permissions().mode() & 0o77, 0);
        }
    }

    #[test]
    fn bad_input_names_its_cause_and_changes_no_file() {
        let root = tempfile::tempdir().unwrap();
        let dir = &root.path().join("new");
        assert!(run_in(dir, &[]).unwrap_err().contains("name the hosts"));
        assert!(run_in(dir, &["a:8031"]).unwrap_err().contains("neither a host name"));
        assert!(!dir.exists());
        run_in(dir, &["a"]).unwrap();
        let before = read(dir, "tls.crt").unwrap();
        fs::copy(dir.join("tls.key"), dir.join("ca.key")).unwrap();
        assert!(run_in(dir, &[]).unwrap_err().contains("ca.key must be the key"));
        fs::remove_file(dir.join("ca.key")).unwrap();
        assert!(run_in(dir, &[]).unwrap_err().contains("cannot read"));
        assert_eq!(read(dir, "tls.crt").unwrap(), before);
    }
}
