//! Issues authorities and certificates. To renew one is to issue it again, with a new key.

use std::time::{Duration, SystemTime};

use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::KeyUsagePurpose::{CrlSign, DigitalSignature, KeyCertSign};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use sha2::{Digest as _, Sha256};

use crate::description::describe;
use crate::error::Error;
use crate::pem::{Usage, server_name};

/// A certificate starts so much earlier for clocks that are behind, or a tenth of its life.
const MAX_BACKDATING: Duration = Duration::from_secs(3600);

const MAX_LIFETIME: Duration = Duration::from_secs(100 * 365 * 24 * 3600);

/// A certificate and its private key (P-256, PKCS#8) in PEM. It has no debug output.
#[derive(Clone, PartialEq, Eq)]
pub struct Issued {
    pub certificate: String,
    pub key: String,
}

/// Issues an authority that signs itself. `name` is only for people.
///
/// # Errors
/// The system has no random numbers.
pub fn issue_authority(name: &str, now: SystemTime, lifetime: Duration) -> Result<Issued, Error> {
    let key = KeyPair::generate()?;
    // Some clients find an authority by its name alone, which may have 64 characters.
    let id = hex::encode(Sha256::digest(key.public_key_raw()));
    let mut params = params(&format!("{name:.50} CA {id:.8}"), &[], now, lifetime)?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyCertSign, CrlSign];
    Ok(Issued { certificate: params.self_signed(&key)?.pem(), key: key.serialize_pem() })
}

/// Issues a certificate for IP addresses and host names, which may start with `*.`. It expires
/// with its authority at the latest.
///
/// # Errors
/// A host is invalid, or the authority is damaged or has expired.
pub fn issue(
    authority: &Issued,
    hosts: &[String],
    usage: Usage,
    now: SystemTime,
    lifetime: Duration,
) -> Result<Issued, Error> {
    for host in hosts {
        server_name(host.strip_prefix("*.").unwrap_or(host))?;
    }
    let left = describe(&authority.certificate)?[0].not_after.duration_since(now);
    let left = left.map_err(|_| Error::Invalid("the authority has expired".into()))?;
    let mut params = params("metafs", hosts, now, lifetime.min(left))?;
    params.use_authority_key_identifier_extension = true;
    params.key_usages = vec![DigitalSignature];
    params.extended_key_usages = match usage {
        Usage::Member => vec![ServerAuth, ClientAuth],
        Usage::WebOnly => vec![ServerAuth],
    };
    let signing_key = KeyPair::from_pem(&authority.key)?;
    let issuer = Issuer::from_ca_cert_pem(&authority.certificate, signing_key)?;
    let key = KeyPair::generate()?;
    Ok(Issued { certificate: params.signed_by(&key, &issuer)?.pem(), key: key.serialize_pem() })
}

fn params(
    name: &str,
    hosts: &[String],
    now: SystemTime,
    lifetime: Duration,
) -> Result<CertificateParams, Error> {
    let hosts = hosts.iter().map(|host| host.trim_matches(['[', ']']).to_owned());
    let mut params = CertificateParams::new(Vec::from_iter(hosts))?;
    params.distinguished_name.push(DnType::CommonName, name);
    params.not_before = (now - MAX_BACKDATING.min(lifetime / 10)).into();
    params.not_after = (now + lifetime.min(MAX_LIFETIME)).into();
    Ok(params)
}
