//! Checks the tickets of clients against a keytab.

use std::fs::File;
use std::io::Read as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::binding::{Accepted, Context, Credentials, Mechanisms};
use crate::error::{Error, ErrorKind};

/// Maximum number of threads that check tickets. Unknown clients can keep these busy.
const THREADS: usize = 2;

/// Time in which a ticket must get its turn and be checked.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum bytes of a token. Active Directory's have up to 48,000.
const MAX_TOKEN: usize = 64 << 10;

#[derive(Clone, Debug)]
pub struct AcceptorConfig {
    pub keytab: PathBuf,
    /// The principal for RPC: `SERVICE/HOST@REALM`.
    pub principal: String,
    /// The principal for SPNEGO. `None` accepts each `HTTP/...` of the keytab.
    pub http_principal: Option<String>,
    /// The file in which the library records used tokens. `None` leaves the choice to it.
    pub replay_cache: Option<PathBuf>,
}

/// The server's side of Kerberos. It reads the keytab for each ticket, so new keys apply at once.
#[derive(Clone, Debug)]
pub struct Acceptor(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    config: AcceptorConfig,
    threads: Arc<Semaphore>,
    last_problem: Mutex<Option<Error>>,
}

impl Acceptor {
    /// Creates an acceptor that has passed [`Acceptor::check`]. This blocks.
    pub fn new(config: AcceptorConfig) -> Result<Self, Error> {
        let threads = Arc::new(Semaphore::new(THREADS));
        let acceptor = Self(Arc::new(Shared { config, threads, last_problem: Mutex::default() }));
        acceptor.check()?;
        Ok(acceptor)
    }

    /// Returns the first two parts of the principal for RPC.
    pub fn service_and_host(&self) -> (&str, &str) {
        service_and_host(&self.0.config.principal).unwrap_or_default()
    }

    /// Checks that the library works, and that the keytab has the principals. This blocks.
    pub fn check(&self) -> Result<(), Error> {
        let AcceptorConfig { keytab, principal, http_principal, replay_cache } = &self.0.config;
        check_keytab(keytab)?;
        replay_cache.as_deref().map_or(Ok(()), check_replay_cache)?;
        for principal in [principal].into_iter().chain(http_principal) {
            if service_and_host(principal).is_none() {
                let message = format!("the principal {principal:?} is not SERVICE/HOST@REALM");
                return Err(Error::new(ErrorKind::Principal, message));
            }
            self.credentials(Some(principal), Mechanisms::Kerberos)?;
        }
        Ok(())
    }

    /// Gets a ticket for this server from the KDC, and accepts it. This blocks, for about half a
    /// minute if the KDC does not answer.
    ///
    /// # Errors
    /// WrongKey, Clock and Principal mean that clients fail too. Refused means that the test was
    /// not possible: a server works without access to the KDC.
    pub fn check_with_kdc(&self) -> Result<(), Error> {
        let AcceptorConfig { keytab, principal, .. } = &self.0.config;
        Context::initiate(keytab, principal, principal)
            .and_then(|(_, token)| self.accept_now(&token, Mechanisms::Kerberos).map(drop))
            .map_err(|Error { kind, message }| {
                let keytab = keytab.display();
                let cause = match kind {
                    ErrorKind::WrongKey => {
                        format!("the keytab {keytab} does not have the KDC's key of {principal}")
                    }
                    ErrorKind::Clock => "the clock differs from that of the KDC".to_owned(),
                    _ => format!("cannot log in as {principal} with the keytab {keytab}"),
                };
                Error::new(kind, format!("{cause}: {message}"))
            })
    }

    /// Returns the last WrongKey or Clock since a ticket was accepted. Any client can cause one.
    pub fn last_problem(&self) -> Option<Error> {
        self.0.last_problem.lock().clone()
    }

    /// Checks the first token of SASL's mechanism GSSAPI.
    pub async fn accept(&self, token: Vec<u8>) -> Result<Accepted, Error> {
        self.accept_on_thread(token, Mechanisms::Kerberos).await
    }

    /// Checks the token of a header `Authorization: Negotiate`, with or without SPNEGO around it.
    pub async fn accept_http(&self, token: Vec<u8>) -> Result<Accepted, Error> {
        self.accept_on_thread(token, Mechanisms::KerberosOrSpnego).await
    }

    async fn accept_on_thread(
        &self,
        token: Vec<u8>,
        mechanisms: Mechanisms,
    ) -> Result<Accepted, Error> {
        if token.is_empty() || token.len() > MAX_TOKEN {
            let message = format!("a token has 1 to {MAX_TOKEN} bytes, not {}", token.len());
            return Err(Error::new(ErrorKind::Refused, message));
        }
        let acceptor = self.clone();
        let work = async {
            let permit = self.0.threads.clone().acquire_owned().await.ok()?;
            let accept = move || {
                // The thread keeps it also if the client has left.
                let _permit = permit;
                acceptor.accept_now(&token, mechanisms)
            };
            tokio::task::spawn_blocking(accept).await.ok()
        };
        tokio::time::timeout(TIMEOUT, work).await.ok().flatten().unwrap_or_else(|| {
            Err(Error::new(ErrorKind::Busy, "the server is too busy to check the ticket"))
        })
    }

    fn accept_now(&self, token: &[u8], mechanisms: Mechanisms) -> Result<Accepted, Error> {
        let principal = match mechanisms {
            Mechanisms::Kerberos => Some(self.0.config.principal.as_str()),
            Mechanisms::KerberosOrSpnego => self.0.config.http_principal.as_deref(),
        };
        let credentials = self.credentials(principal, mechanisms)?;
        let accepted = Context::accept(&credentials, token).inspect_err(|error| {
            if matches!(error.kind, ErrorKind::WrongKey | ErrorKind::Clock) {
                *self.0.last_problem.lock() = Some(error.clone());
            }
        })?;
        *self.0.last_problem.lock() = None;
        if principal.is_none() && !accepted.service.starts_with("HTTP/") {
            let message = format!("the ticket is for {}, not for HTTP", accepted.service);
            return Err(Error::new(ErrorKind::Refused, message));
        }
        if accepted.principal.starts_with("WELLKNOWN/ANONYMOUS@") {
            return Err(Error::new(ErrorKind::Refused, "the ticket is anonymous"));
        }
        Ok(accepted)
    }

    fn credentials(
        &self,
        principal: Option<&str>,
        mechanisms: Mechanisms,
    ) -> Result<Credentials, Error> {
        let AcceptorConfig { keytab, replay_cache, .. } = &self.0.config;
        let result = Credentials::of_server(keytab, replay_cache.as_deref(), principal, mechanisms);
        result.map_err(|error| {
            if error.kind == ErrorKind::Library {
                return error;
            }
            let (keytab, principal) = (keytab.display(), principal.unwrap_or("HTTP"));
            let message = format!("the keytab {keytab} has no key of {principal}: {error}");
            Error::new(ErrorKind::Principal, message)
        })
    }
}

fn service_and_host(principal: &str) -> Option<(&str, &str)> {
    let (name, realm) = principal.split_once('@')?;
    let (service, host) = name.split_once('/')?;
    let is_part = |part: &str| !part.is_empty() && !part.contains(['/', '@']);
    [service, host, realm].into_iter().all(is_part).then_some((service, host))
}

fn check_keytab(keytab: &Path) -> Result<(), Error> {
    let mut version = Vec::new();
    let problem = match File::open(keytab).and_then(|file| file.take(2).read_to_end(&mut version)) {
        Ok(_) if matches!(version[..], [5, 1 | 2]) => return Ok(()),
        Ok(_) => "the file does not have the format of a keytab".to_owned(),
        Err(error) => error.to_string(),
    };
    let message = format!("cannot read the keytab {}: {problem}", keytab.display());
    Err(Error::new(ErrorKind::Keytab, message))
}

fn check_replay_cache(file: &Path) -> Result<(), Error> {
    File::options().append(true).create(true).mode(0o600).open(file).map(drop).map_err(|error| {
        let message = format!("cannot write the replay cache {}: {error}", file.display());
        Error::new(ErrorKind::Library, message)
    })
}
