//! Clients of other services, and the authorities that they trust.

use reqwest::{Certificate, ClientBuilder};
use tokio_rustls::rustls::crypto::CryptoProvider;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use crate::pem::PROVIDER;

/// Returns a builder that trusts no authority. Add some with [`ClientBuilder::tls_certs_merge`].
#[expect(clippy::disallowed_methods, reason = "this is the replacement")]
pub fn http_client() -> ClientBuilder {
    // reqwest panics without a default provider. The call fails only if there is one already.
    let _ = CryptoProvider::clone(&PROVIDER).install_default();
    ClientBuilder::new().tls_certs_only([])
}

/// Returns the authorities of the system, and those of Mozilla, because the image has none.
/// A damaged certificate of the system is left out.
pub fn public_authorities() -> Vec<Certificate> {
    let of_system = rustls_native_certs::load_native_certs().certs;
    of_system
        .iter()
        .chain(webpki_root_certs::TLS_SERVER_ROOT_CERTS)
        .filter(|&der| RootCertStore::empty().add(der.clone()).is_ok())
        .filter_map(|der| Certificate::from_der(der).ok())
        .collect()
}

/// For other protocols than HTTP. `None`: `pem` has no usable certificate.
pub fn client_trusting(pem: &str) -> Option<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(
        CertificateDer::pem_slice_iter(pem.as_bytes()).map_while(Result::ok),
    );
    let builder = ClientConfig::builder_with_provider(PROVIDER.clone());
    let builder = builder.with_safe_default_protocol_versions().ok()?;
    (!roots.is_empty()).then(|| builder.with_root_certificates(roots).with_no_client_auth())
}
