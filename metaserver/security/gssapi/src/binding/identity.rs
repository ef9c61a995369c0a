//! Gets the tickets of a client.

use std::path::PathBuf;

use super::context::Context;
use super::credentials::Credentials;
use super::library::Name;
use crate::error::Error;

/// Where a client's tickets come from. All methods block while they call the KDC.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Identity {
    /// The ticket cache that `kinit` fills, or the keytab in `KRB5_CLIENT_KTNAME`.
    #[default]
    TicketCache,
    /// Logs in for each session, and keeps the tickets in memory.
    Keytab { keytab: PathBuf, principal: String },
}

impl Identity {
    /// Returns a session with the principal `service`, and the token to send to it.
    pub fn initiate(&self, service: &str) -> Result<(Context, Vec<u8>), Error> {
        Context::start(&self.credentials()?, &Name::import(service)?)
    }

    /// Like [`Self::initiate`], for a service such as `HTTP` on `host`.
    ///
    /// The library may replace the host with a name from the DNS, which Hadoop's clients do not.
    /// So the host is tried as it is written too.
    pub fn initiate_at(&self, service: &str, host: &str) -> Result<(Context, Vec<u8>), Error> {
        let client = self.credentials()?;
        Context::start(&client, &Name::of_service(service, host)?).or_else(|first| {
            Context::start(&client, &Name::import(&format!("{service}/{host}"))?).map_err(|_| first)
        })
    }

    fn credentials(&self) -> Result<Credentials, Error> {
        match self {
            Self::TicketCache => Ok(Credentials::of_process()),
            Self::Keytab { keytab, principal } => Credentials::of_client(keytab, principal)
                .map_err(|error| {
                    // The library blames its cache if the keytab is missing, or lacks the principal.
                    let cause = std::fs::File::open(keytab)
                        .map_or_else(|it| it.to_string(), |_| error.message);
                    Error::new(
                        error.kind,
                        format!("cannot log in as {principal} with {}: {cause}", keytab.display()),
                    )
                }),
        }
    }
}
