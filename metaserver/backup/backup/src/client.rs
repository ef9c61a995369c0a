//! Creates the client of Tablestore that servers and `metactl` use.

use std::path::PathBuf;
use std::time::Duration;

use metafs_settings_file::text;
use metafs_tablestore::{Client, Config, ConfigError, RetryPolicy, SignatureVersion};

use crate::credentials::{CredentialFiles, MountedCredentials};

/// Timeout of a request to a store. The largest row needs that long at 0.5 Mbit/s.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Creates a client for a Tablestore instance. `credentials` is the directory with the credentials,
/// and `store` the name of the instance in it.
pub fn tablestore_client(
    endpoint: &str,
    instance: &str,
    region: Option<&str>,
    credentials: Option<PathBuf>,
    store: &str,
) -> Result<Client, ConfigError> {
    let authority = credentials
        .as_ref()
        .and_then(|dir| text::read(&dir.join(CredentialFiles::of(dir, store).authority())).ok());
    let mut config = Config::new(endpoint, instance, MountedCredentials::new(credentials, store));
    config.http.root_certificates.extend(authority.map(Into::into));
    // The callers retry, and report the error meanwhile.
    config.retry = RetryPolicy::none();
    config.attempt_timeout = REQUEST_TIMEOUT;
    if let Some(region) = region {
        config.signature = SignatureVersion::V4 { region: region.to_owned() };
    }
    Client::new(config)
}
