//! A certificate authority, and one certificate for all servers and DataNodes of a cluster.

use std::net::IpAddr;
use std::path::Path;

use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tokio::process::Command;

use crate::daemon;

pub const STORE_PASSWORD: &str = "for-tests";

/// Writes `ca.pem`, `cert.pem` and `key.pem`.
pub fn issue(dir: &Path, hosts: &[IpAddr]) -> anyhow::Result<()> {
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.distinguished_name.push(DnType::CommonName, "authority of a test");
    let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?;

    let datanodes = ["localhost", "127.0.0.1"].map(String::from);
    let names = Vec::from_iter(hosts.iter().map(ToString::to_string).chain(datanodes));
    let mut certificate = CertificateParams::new(names)?;
    certificate.extended_key_usages = vec![ServerAuth, ClientAuth];
    let key = KeyPair::generate()?;
    std::fs::write(dir.join("ca.pem"), authority.pem())?;
    std::fs::write(dir.join("cert.pem"), certificate.signed_by(&key, &authority)?.pem())?;
    Ok(std::fs::write(dir.join("key.pem"), key.serialize_pem())?)
}

/// Converts them to `store.p12` for Java. As a trust store, it accepts this one certificate.
pub async fn write_store(dir: &Path) -> anyhow::Result<()> {
    let mut command = Command::new("openssl");
    command.current_dir(dir).args(["pkcs12", "-export", "-in", "cert.pem", "-inkey", "key.pem"]);
    command.args(["-out", "store.p12", "-passout", &format!("pass:{STORE_PASSWORD}")]);
    daemon::run(&mut command).await
}
