//! Checks the tickets of clients against a keytab.

use std::fs::File;
use std::io::Read as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use metafs_load::Gate;
use parking_lot::Mutex;

use crate::binding::{Accepted, Context, Credentials, Mechanisms};
use crate::error::{Error, ErrorKind};
use crate::keytab_copy::KeytabCopy;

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

/// The clients whose new tickets a server cannot accept, as the KDC has proven.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lockout {
    #[default]
    Nobody,
    /// Those of a principal for SPNEGO.
    Http,
    /// Those of the principal for RPC. The keys for SPNEGO cannot be tested then.
    Rpc,
}

/// The server's side of Kerberos. It reads the keytab for each ticket, so new keys apply at once.
///
/// If a worse keytab replaces one that the KDC has confirmed, the former keys stay valid too.
#[derive(Clone, Debug)]
pub struct Acceptor(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    config: AcceptorConfig,
    threads: Gate,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// For RPC and for SPNEGO, so that the tickets of one do not hide a problem of the other.
    last_problems: [Option<Error>; 2],
    /// The best keys of the last check with the KDC, and whom they lock out.
    kept: Option<Arc<KeytabCopy>>,
    lockout: Lockout,
}

impl Acceptor {
    /// Creates an acceptor that has passed [`Acceptor::check`]. This blocks.
    pub fn new(config: AcceptorConfig) -> Result<Self, Error> {
        let threads = Gate::new(THREADS);
        let acceptor = Self(Arc::new(Shared { config, threads, state: Mutex::default() }));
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
            self.credentials(keytab, Some(principal), Mechanisms::Kerberos)?;
        }
        Ok(())
    }

    /// Gets a ticket for each principal of this server from the KDC, accepts it, and updates
    /// [`Self::lockout`]. This blocks, for about half a minute if the KDC does not answer.
    ///
    /// # Errors
    /// One that [concerns the server](Error::concerns_server) says what is wrong with the keytab or
    /// the clock. Others mean that the test was not possible: a server works without the KDC.
    pub fn check_with_kdc(&self) -> Result<(), Error> {
        let present = self.check().and_then(|()| KeytabCopy::of(&self.0.config.keytab));
        let (mut lockout, result) = match &present {
            Ok(keys) => self.judge(keys),
            Err(error) => verdict(Lockout::Rpc, Err(error.clone())),
        };
        if result.as_ref().is_err_and(|error| !error.concerns_server()) {
            // The KDC has not judged these keys, so they must not replace those that have worked.
            return result;
        }
        let mut kept = present.ok().map(Arc::new);
        let former = self.0.state.lock().kept.clone();
        if let Some(former) = former.filter(|_| lockout > Lockout::Nobody) {
            let (of_former, _) = self.judge(&former);
            if of_former < lockout {
                (kept, lockout) = (Some(former), of_former);
            }
        }
        let mut state = self.0.state.lock();
        // Each login with wrong keys counts towards a lock of the account.
        (state.kept, state.lockout) = (kept.filter(|_| lockout < Lockout::Rpc), lockout);
        result
    }

    /// The result of the last [`Self::check_with_kdc`].
    pub fn lockout(&self) -> Lockout {
        self.0.state.lock().lockout
    }

    fn judge(&self, keys: &KeytabCopy) -> (Lockout, Result<(), Error>) {
        let AcceptorConfig { principal, http_principal, .. } = &self.0.config;
        if let Err(error) = self.try_ticket(keys, principal) {
            return verdict(Lockout::Rpc, Err(error));
        }
        let result = match http_principal {
            Some(service) => self.try_ticket(keys, service),
            None => {
                let all = keys.http_principals.iter().map(|name| self.try_ticket(keys, name));
                // No client gets a ticket for an entry that the KDC does not know.
                let mut errors = all.filter_map(Result::err);
                errors.find(|error| error.kind == ErrorKind::WrongKey).map_or(Ok(()), Err)
            }
        };
        verdict(Lockout::Http, result)
    }

    /// Logs in as the principal for RPC, gets a ticket for `service`, and accepts it.
    fn try_ticket(&self, keys: &KeytabCopy, service: &str) -> Result<(), Error> {
        let AcceptorConfig { keytab, principal, .. } = &self.0.config;
        let accepted = Context::initiate(&keys.path, principal, service).and_then(|(_, token)| {
            let credentials = self.credentials(&keys.path, Some(service), Mechanisms::Kerberos)?;
            Context::accept(&credentials, &token).map(drop)
        });
        accepted.map_err(|Error { kind, message }| {
            let keytab = keytab.display();
            let cause = match kind {
                ErrorKind::WrongKey => {
                    format!("the keytab {keytab} does not have the KDC's key of {service}")
                }
                ErrorKind::Clock => "the clock differs from that of the KDC".to_owned(),
                _ if service != principal => format!("cannot get a ticket for {service}"),
                _ => format!("cannot log in as {principal} with the keytab {keytab}"),
            };
            Error::new(kind, format!("{cause}: {message}"))
        })
    }

    /// Returns the last error of keys or clock since a ticket was accepted.
    ///
    /// Any client can cause one.
    pub fn last_problem(&self) -> Option<Error> {
        self.0.state.lock().last_problems.iter().flatten().next().cloned()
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
        let work = self.0.threads.run_blocking(move || acceptor.accept_now(&token, mechanisms));
        tokio::time::timeout(TIMEOUT, work).await.ok().flatten().unwrap_or_else(|| {
            Err(Error::new(ErrorKind::Busy, "the server is too busy to check the ticket"))
        })
    }

    fn accept_now(&self, token: &[u8], mechanisms: Mechanisms) -> Result<Accepted, Error> {
        let config = &self.0.config;
        let (principal, clients) = match mechanisms {
            Mechanisms::Kerberos => (Some(config.principal.as_str()), Lockout::Rpc),
            Mechanisms::KerberosOrSpnego => (config.http_principal.as_deref(), Lockout::Http),
        };
        let accept = |keytab: &Path| {
            Context::accept(&self.credentials(keytab, principal, mechanisms)?, token)
        };
        let result = accept(&config.keytab).or_else(|error| {
            let kept = self.0.state.lock().kept.clone().filter(|_| error.concerns_server());
            kept.and_then(|kept| accept(&kept.path).ok()).ok_or(error)
        });
        let mut state = self.0.state.lock();
        let last_problem = &mut state.last_problems[mechanisms as usize];
        let accepted = match result {
            Err(error) if error.concerns_server() => {
                *last_problem = Some(error.clone());
                let kind = if state.lockout >= clients { ErrorKind::LockedOut } else { error.kind };
                return Err(Error { kind, ..error });
            }
            other => other?,
        };
        *last_problem = None;
        if principal.is_none() && !accepted.service.starts_with("HTTP/") {
            let message = format!("the ticket is for {}, not for HTTP", accepted.service);
            return Err(Error::new(ErrorKind::Refused, message));
        }
        if accepted.principal.starts_with("WELLKNOWN/ANONYMOUS@") {
            return Err(Error::new(ErrorKind::Refused, "the ticket is anonymous"));
        }
        Ok(accepted)
    }

    /// `keys` is the keytab, or a copy of it.
    fn credentials(
        &self,
        keys: &Path,
        principal: Option<&str>,
        mechanisms: Mechanisms,
    ) -> Result<Credentials, Error> {
        let AcceptorConfig { keytab, replay_cache, .. } = &self.0.config;
        let result = Credentials::of_server(keys, replay_cache.as_deref(), principal, mechanisms);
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

/// Adds to the result of a test whether it proves that `clients` are locked out.
fn verdict(clients: Lockout, result: Result<(), Error>) -> (Lockout, Result<(), Error>) {
    let is_proven = result.as_ref().is_err_and(Error::concerns_server);
    (if is_proven { clients } else { Lockout::Nobody }, result)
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
