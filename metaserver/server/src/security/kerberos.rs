//! Loads the keytab, and checks it with the KDC.

use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use metafs_admin_api::SecurityReason;
use metafs_config::KerberosConfig;
use metafs_gssapi::{Acceptor, AcceptorConfig, Error, ErrorKind};
use metafs_sasl::{AuthToLocal, Kerberos};

use crate::state::security_problems::Finding;

/// It is on the volume, so that a ticket cannot be replayed after a restart of the pod.
const REPLAY_CACHE: &str = "kerberos-replay-cache";
/// A server works without access to the KDC, so its start waits no longer than this.
const KDC_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause between logins with the same keytab. Frequent failures can lock an account.
const LOGIN_PAUSE: Duration = Duration::from_secs(60);

pub(super) struct Keytab {
    config: KerberosConfig,
    acceptor: AcceptorConfig,
    loaded: Option<Kerberos>,
    login: Option<Login>,
}

struct Login {
    at: Instant,
    keytab_modified: Option<SystemTime>,
    finding: Option<Finding>,
}

impl Keytab {
    pub(super) fn new(config: &KerberosConfig, data_dir: &Path) -> Self {
        let acceptor = AcceptorConfig {
            keytab: config.keytab.clone(),
            principal: config.principal.clone(),
            http_principal: config.http_principal.clone(),
            replay_cache: Some(data_dir.join(REPLAY_CACHE)),
        };
        Self { config: config.clone(), acceptor, loaded: None, login: None }
    }

    /// Returns the same acceptor each time, if it works now.
    pub(super) async fn check(&mut self) -> Result<Kerberos, Finding> {
        let (config, acceptor) = (self.config.clone(), self.acceptor.clone());
        let loading = tokio::task::spawn_blocking(move || load(config, acceptor));
        let loaded = loading.await.map_err(unavailable)??;
        let kerberos = self.loaded.get_or_insert(loaded).clone();
        self.check_login(&kerberos.acceptor).await.map_or(Ok(kerberos), Err)
    }

    /// A client can send any ticket, so a failed one is only a reason to ask the KDC.
    async fn check_login(&mut self, acceptor: &Acceptor) -> Option<Finding> {
        let metadata = tokio::fs::metadata(&self.config.keytab).await;
        let keytab_modified = metadata.and_then(|metadata| metadata.modified()).ok();
        let is_due = self.login.as_ref().is_none_or(|last| {
            let is_doubtful = last.finding.is_some() || acceptor.last_problem().is_some();
            last.keytab_modified != keytab_modified
                || (is_doubtful && last.at.elapsed() >= LOGIN_PAUSE)
        });
        if is_due {
            let finding = log_in(acceptor.clone()).await;
            self.login = Some(Login { at: Instant::now(), keytab_modified, finding });
        }
        self.login.as_ref()?.finding.clone()
    }
}

fn load(config: KerberosConfig, acceptor: AcceptorConfig) -> Result<Kerberos, Finding> {
    // The library takes its defaults in place of a missing file.
    if let Some(file) = &config.krb5_conf {
        std::fs::File::open(file)
            .map_err(|error| unavailable(format!("cannot read {}: {error}", file.display())))?;
    }
    Ok(Kerberos {
        acceptor: Acceptor::new(acceptor).map_err(finding)?,
        rules: AuthToLocal::new(&config.auth_to_local, config.realm()).map_err(unavailable)?,
        datanode_principals: config.data_node_principals,
    })
}

/// Returns what the KDC has proven to be wrong.
async fn log_in(acceptor: Acceptor) -> Option<Finding> {
    let (sender, outcome) = tokio::sync::oneshot::channel();
    // Not a thread of the runtime, whose shutdown would wait for a silent KDC.
    std::thread::Builder::new().spawn(move || sender.send(acceptor.check_with_kdc())).ok()?;
    let cause = match tokio::time::timeout(KDC_TIMEOUT, outcome).await {
        Ok(Ok(Ok(()))) => return None,
        Ok(Ok(Err(error))) => match error.kind {
            ErrorKind::WrongKey | ErrorKind::Clock | ErrorKind::Principal => {
                return Some(finding(error));
            }
            _ => error.message,
        },
        Ok(Err(_)) | Err(_) => "it does not answer".to_owned(),
    };
    tracing::warn!(cause, "cannot check the keytab with the KDC");
    None
}

fn finding(Error { kind, message }: Error) -> Finding {
    let reason = match kind {
        ErrorKind::Keytab | ErrorKind::WrongKey => SecurityReason::KeytabInvalid,
        ErrorKind::Principal => SecurityReason::PrincipalNotInKeytab,
        ErrorKind::Clock => SecurityReason::ClockSkew,
        ErrorKind::Library | ErrorKind::Busy | ErrorKind::Refused => {
            SecurityReason::KerberosUnavailable
        }
    };
    (reason, message)
}

fn unavailable(cause: impl ToString) -> Finding {
    (SecurityReason::KerberosUnavailable, cause.to_string())
}
