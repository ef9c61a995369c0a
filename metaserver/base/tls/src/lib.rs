//! Certificates and TLS connections of a cluster.
//!
//! [`issue_authority`] and [`issue`] create certificates, and [`Pem::check`] says what is wrong
//! with one. [`Tls`] opens and accepts connections, with certificates that can be replaced at any
//! time. Each HTTP client starts with [`http_client`].
//!
//! Several clusters may share an authority. So a peer belongs to the cluster only if its
//! certificate is also valid for one of the cluster's names. See `docs/adr/0062-tls.md`.

#[cfg(test)]
mod cert_manager_tests;
mod clients;
mod description;
mod endpoint;
mod error;
mod issuing;
mod pem;
mod stream;
#[cfg(test)]
mod tests;
mod verifier;

pub use clients::{client_trusting, http_client, public_authorities};
pub use description::{Description, describe};
pub use endpoint::{Mode, Tls, host_of, starts_with_tls};
pub use error::{Error, cause};
pub use issuing::{Issued, issue, issue_authority};
pub use pem::{Files, Pem, Usage};
pub use stream::{ReadHalf, Stream, WriteHalf};
pub use tokio_rustls::rustls::ClientConfig;
