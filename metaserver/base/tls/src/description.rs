//! Reads what a certificate says about itself, without a verification.

use std::net::IpAddr;
use std::time::{Duration, SystemTime};

use sha2::{Digest as _, Sha256};
use x509_parser::extensions::GeneralName;
use x509_parser::time::ASN1Time;

use crate::error::Error;
use crate::pem::certificates;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Description {
    pub subject: String,
    pub issuer: String,
    pub not_before: SystemTime,
    pub not_after: SystemTime,
    /// The SHA-256 digest of the certificate, in hex digits.
    pub fingerprint: String,
    /// Its DNS names and IP addresses.
    pub hosts: Vec<String>,
}

impl Description {
    /// Whether it should be renewed: two thirds of its life have passed.
    pub fn is_due(&self, now: SystemTime) -> bool {
        let life = self.not_after.duration_since(self.not_before).unwrap_or_default();
        now + life / 3 >= self.not_after
    }
}

/// Describes each certificate of a text in PEM. The result is never empty.
///
/// # Errors
/// The text has no certificate, or a damaged one.
pub fn describe(pem: &str) -> Result<Vec<Description>, Error> {
    certificates(pem, "the file")?.iter().map(|der| describe_one(der)).collect()
}

fn describe_one(der: &[u8]) -> Result<Description, Error> {
    let (_, certificate) = x509_parser::parse_x509_certificate(der)
        .map_err(|error| Error::Invalid(format!("the certificate is damaged: {error}")))?;
    let time = |time: ASN1Time| {
        SystemTime::UNIX_EPOCH + Duration::from_secs(time.timestamp().try_into().unwrap_or(0))
    };
    let names = certificate.subject_alternative_name().ok().flatten();
    Ok(Description {
        subject: certificate.subject().to_string(),
        issuer: certificate.issuer().to_string(),
        not_before: time(certificate.validity().not_before),
        not_after: time(certificate.validity().not_after),
        fingerprint: hex::encode(Sha256::digest(der)),
        hosts: names.iter().flat_map(|names| &names.value.general_names).filter_map(host).collect(),
    })
}

fn host(name: &GeneralName<'_>) -> Option<String> {
    match *name {
        GeneralName::DNSName(name) => Some(name.to_owned()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            Some(v4.or(<[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()?.to_string())
        }
        _ => None,
    }
}
