//! `metactl token`: exchanges a ServiceAccount's token for a delegation token, and renews that.
//!
//! A Hadoop client reads the file only once. So each token that the file has ever had is renewed
//! until its maximum lifetime, also after a restart of this command. After half of that lifetime,
//! the file gets a new token for the clients that start later.

mod file;
mod servers;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use metafs_types::token::{Identifier, Token};
use tokio::signal::unix::{SignalKind, signal};

use file::TokenFile;
use servers::{CallError, Servers};

const MIN_PAUSE: Duration = Duration::from_millis(200);
/// A token that a restore has made invalid is replaced within this time.
const MAX_PAUSE: Duration = Duration::from_secs(600);
const MAX_RETRY_PAUSE: Duration = Duration::from_secs(5);
/// For how long `--once` waits for a leader.
const ONCE_TIMEOUT: Duration = Duration::from_secs(60);

/// The options of `metactl token`.
#[derive(clap::Args, Debug)]
pub struct Args {
    /// URLs of the servers' web ports, as https://HOST:9871, separated by commas.
    #[arg(long, env = "METACTL_WEB", value_name = "URL", value_delimiter = ',', required = true)]
    #[arg(value_parser = servers::parse_url)]
    web: Vec<reqwest::Url>,
    /// File with the certificate of the servers' CA. The default is the system's certificates.
    #[arg(long, env = "METACTL_WEB_CA_FILE", value_name = "FILE")]
    web_ca_file: Option<PathBuf>,
    /// The name in the clients' URIs, as in hdfs://NAMESERVICE.
    #[arg(long, env = "METACTL_NAMESERVICE")]
    nameservice: String,
    /// File with the pod's projected ServiceAccount token.
    #[arg(long, value_name = "FILE")]
    account_token_file: PathBuf,
    /// File to write. Its owner and its group can read it.
    #[arg(long, env = "HADOOP_TOKEN_FILE_LOCATION")]
    file: PathBuf,
    /// End as soon as the file has a valid token. Nothing renews it then.
    #[arg(long)]
    once: bool,
    /// Cancel the token and remove the file on SIGTERM or SIGINT, as at the end of a pod.
    #[arg(long, conflicts_with = "once")]
    cancel_on_exit: bool,
}

/// Runs until a signal, or with `--once` until the file is written.
pub async fn run(args: Args) -> anyhow::Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    let servers = Servers::new(args.web, args.web_ca_file, args.account_token_file);
    let file = TokenFile { path: args.file, nameservice: args.nameservice };
    let mut holder = Holder { servers, tokens: file.read()?, file, clock_behind_ms: 0 };
    tokio::select! {
        ended = holder.keep_valid(args.once) => return ended,
        _ = terminate.recv() => {}
        _ = tokio::signal::ctrl_c() => {}
    }
    anyhow::ensure!(!args.once, "interrupted");
    if args.cancel_on_exit { holder.cancel().await } else { Ok(()) }
}

struct Holder {
    servers: Servers,
    file: TokenFile,
    /// The newest comes first.
    tokens: Vec<Token>,
    /// The difference between the cluster time and this machine's clock at the last exchange.
    clock_behind_ms: i64,
}

impl Holder {
    async fn keep_valid(&mut self, once: bool) -> anyhow::Result<()> {
        let (start, mut retry_pause) = (Instant::now(), MIN_PAUSE);
        loop {
            let outcome = self.round().await;
            self.file.write(&self.tokens)?;
            let pause = match outcome {
                Ok(_) if once => return Ok(()),
                Ok(pause) => {
                    retry_pause = MIN_PAUSE;
                    pause
                }
                Err(error) => {
                    let is_final = match error {
                        CallError::Unavailable(_) => once && start.elapsed() > ONCE_TIMEOUT,
                        _ => once || self.tokens.is_empty(),
                    };
                    anyhow::ensure!(!is_final, "{error}");
                    eprintln!("trying again: {error}");
                    retry_pause = (retry_pause * 2).min(MAX_RETRY_PAUSE);
                    retry_pause
                }
            };
            tokio::time::sleep(pause).await;
        }
    }

    /// Renews all tokens, and gets a new one if that is due. Returns the time until the next round.
    async fn round(&mut self) -> Result<Duration, CallError> {
        let mut pause = MAX_PAUSE;
        for token in self.tokens.clone() {
            match self.servers.renew(&token).await {
                Ok(expiry_ms) => pause = pause.min(pause_before(expiry_ms, self.now_ms())),
                Err(CallError::Denied(reason)) => {
                    eprintln!("a token has ended, so restart the clients that use it: {reason}");
                    self.tokens.retain(|held| *held != token);
                }
                Err(error) => return Err(error),
            }
        }
        let newest = self.tokens.first().and_then(|t| Identifier::decode(&t.identifier).ok());
        if newest.is_none_or(|newest| is_old(&newest, self.now_ms())) {
            let (token, identifier) = self.servers.exchange().await?;
            eprintln!("got a token for the user {}", identifier.owner);
            self.clock_behind_ms = identifier.issued_ms.saturating_sub(wall_clock_ms());
            self.tokens.insert(0, token.clone());
            // Only a renewal tells the expiry.
            pause = pause.min(pause_before(self.servers.renew(&token).await?, self.now_ms()));
        }
        Ok(pause)
    }

    async fn cancel(mut self) -> anyhow::Result<()> {
        for token in &self.tokens {
            match self.servers.cancel(token).await {
                Ok(()) | Err(CallError::Denied(_)) => {}
                Err(error) => anyhow::bail!("cannot cancel the token: {error}"),
            }
        }
        self.file.write(&[])
    }

    fn now_ms(&self) -> i64 {
        wall_clock_ms().saturating_add(self.clock_behind_ms)
    }
}

fn wall_clock_ms() -> i64 {
    jiff::Timestamp::now().as_millisecond()
}

/// Leaves most of a token's time for retries.
fn pause_before(expiry_ms: i64, now_ms: i64) -> Duration {
    let left_ms = u64::try_from(expiry_ms.saturating_sub(now_ms)).unwrap_or(0);
    Duration::from_millis(left_ms / 4).max(MIN_PAUSE)
}

fn is_old(token: &Identifier, now_ms: i64) -> bool {
    now_ms >= token.issued_ms.midpoint(token.max_ms)
}
