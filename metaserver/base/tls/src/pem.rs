//! A certificate, its private key and the trusted authorities: read, parsed and checked.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use std::time::SystemTime;

use tokio_rustls::rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use tokio_rustls::rustls::sign::CertifiedKey;
use tokio_rustls::rustls::{self, RootCertStore};

use crate::error::{Error, KEY_TYPES};

const MAX_FILE_BYTES: u64 = 1 << 20;

/// It has no post-quantum key exchange.
#[expect(deprecated, reason = "the alternative, AWS-LC, is a large library in C")]
pub(crate) static PROVIDER: LazyLock<Arc<CryptoProvider>> =
    LazyLock::new(|| Arc::new(ring::default_provider()));

/// What a certificate is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Usage {
    /// To serve, and to call members.
    Member,
    /// Only to serve HTTPS, as a DataNode does.
    WebOnly,
}

/// The files with the parts of a [`Pem`].
#[derive(Clone, Debug)]
pub struct Files {
    pub certificate: PathBuf,
    pub key: PathBuf,
    pub authorities: PathBuf,
}

/// What one side needs for mutual TLS. It has no debug output, because of the key.
#[derive(Clone, PartialEq, Eq)]
pub struct Pem {
    /// The own certificate, and after it any intermediate authorities.
    pub certificate: String,
    pub key: String,
    pub authorities: String,
}

impl Pem {
    /// # Errors
    /// A file cannot be read.
    pub fn read(files: &Files) -> Result<Self, Error> {
        Ok(Self {
            certificate: read(&files.certificate)?,
            key: read(&files.key)?,
            authorities: read(&files.authorities)?,
        })
    }

    /// Checks that others who trust the same authorities accept the certificate for `host`.
    ///
    /// # Errors
    /// The first thing that is wrong.
    pub fn check(&self, host: &str, usage: Usage, now: SystemTime) -> Result<(), Error> {
        let now = now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let (parsed, now) = (Parsed::new(self)?, UnixTime::since_unix_epoch(now));
        let (own, intermediates) = (parsed.own.end_entity_cert()?, &parsed.own.cert[1..]);
        parsed.verify_server(own, intermediates, now)?;
        if usage == Usage::Member {
            parsed.clients.verify_client_cert(own, intermediates, now)?;
        }
        Ok(verify_server_name(&ParsedCertificate::try_from(own)?, &server_name(host)?)?)
    }
}

/// A [`Pem`] in the types of rustls.
#[derive(Debug)]
pub(crate) struct Parsed {
    pub own: Arc<CertifiedKey>,
    /// Verifies the chain of a client, but not its name.
    pub clients: Arc<dyn ClientCertVerifier>,
    roots: Arc<RootCertStore>,
}

impl Parsed {
    pub fn new(pem: &Pem) -> Result<Self, Error> {
        let chain = certificates(&pem.certificate, "the certificate file")?;
        let key = PrivateKeyDer::from_pem_slice(pem.key.as_bytes()).map_err(|_| {
            Error::Invalid("the key file has no private key in PEM without a password".into())
        })?;
        let key = PROVIDER.key_provider.load_private_key(key).map_err(|_| {
            Error::Invalid(format!("the private key is damaged or unsupported: use {KEY_TYPES}"))
        })?;
        let own = Arc::new(CertifiedKey::new(chain, key));
        own.keys_match()?;
        let mut roots = RootCertStore::empty();
        for authority in certificates(&pem.authorities, "the CA file")? {
            let damaged = |error| Error::Invalid(format!("the CA file is damaged: {error}"));
            roots.add(authority).map_err(damaged)?;
        }
        let roots = Arc::new(roots);
        let clients = WebPkiClientVerifier::builder_with_provider(roots.clone(), PROVIDER.clone());
        let clients = clients.build().map_err(|error| Error::Invalid(error.to_string()))?;
        Ok(Self { own, clients, roots })
    }

    /// Verifies the chain of a server, but not its name.
    pub fn verify_server(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), rustls::Error> {
        let parsed = ParsedCertificate::try_from(certificate)?;
        let all = PROVIDER.signature_verification_algorithms.all;
        verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, intermediates, now, all)
    }
}

/// Returns at least one certificate. `source` names the text in an error.
pub(crate) fn certificates(pem: &str, source: &str) -> Result<Vec<CertificateDer<'static>>, Error> {
    match CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>() {
        Ok(all) if !all.is_empty() => Ok(all),
        Ok(_) => Err(Error::Invalid(format!("{source} has no certificate in PEM"))),
        Err(_) => Err(Error::Invalid(format!("{source} has incomplete or damaged PEM"))),
    }
}

pub(crate) fn server_name(host: &str) -> Result<ServerName<'static>, Error> {
    ServerName::try_from(host.trim_matches(['[', ']']).to_owned())
        .map_err(|_| Error::Invalid(format!("{host:?} is neither a host name nor an IP address")))
}

fn read(path: &Path) -> Result<String, Error> {
    let text = File::open(path).and_then(|file| {
        let mut bytes = Vec::new();
        if file.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)? as u64 > MAX_FILE_BYTES {
            return Err(io::Error::other(format!("it has more than {MAX_FILE_BYTES} bytes")));
        }
        Ok(String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').to_owned())
    });
    text.map_err(|error| Error::Unreadable { path: path.to_owned(), reason: error.to_string() })
}
