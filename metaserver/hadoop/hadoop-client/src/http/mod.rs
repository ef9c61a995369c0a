//! Reads from the web servers of Hadoop's daemons, with TLS, and with SPNEGO or a password.
//!
//! It sends only GET, uses no proxy and follows no redirect, so a ticket reaches only the host that
//! the caller names. Each wait has a time limit, and each body a limit of its size.

mod body;
mod error;
mod sessions;
#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use reqwest::header::{ACCEPT, AUTHORIZATION, COOKIE};
use reqwest::{Certificate, RequestBuilder, Response, StatusCode};
use tokio::sync::oneshot;
use tokio::time::timeout;

pub use body::Body;
pub use error::Error;
pub use metafs_gssapi::Identity;
pub use reqwest::Url;
use sessions::Sessions;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Limit of a page that explains an error, bytes.
const MAX_ERROR_PAGE: u64 = 64 << 10;

#[derive(Clone, Debug)]
pub struct Options {
    /// The authorities of the daemons, in PEM. The default is those of the system.
    pub ca_file: Option<PathBuf>,
    /// It is used only if a daemon asks for Kerberos.
    pub identity: Identity,
    /// The name for a daemon without Kerberos that refuses anonymous requests.
    pub user: Option<String>,
    /// The longest wait for a ticket, for an answer, and for each further part of its body.
    pub timeout: Duration,
}

impl Default for Options {
    fn default() -> Self {
        let timeout = Duration::from_secs(60);
        Self { ca_file: None, identity: Identity::default(), user: None, timeout }
    }
}

/// Clones share their connections and sessions.
#[derive(Clone)]
pub struct Client {
    http: reqwest::Client,
    options: Options,
    sessions: Arc<Sessions>,
    /// A user and the password. They take the place of Kerberos.
    login: Option<(String, String)>,
}

impl Client {
    pub fn new(options: Options) -> Result<Self, Error> {
        Self::also_trusting(options, "")
    }

    /// Like [`Self::new`], with further `authorities` in PEM.
    pub fn also_trusting(options: Options, authorities: &str) -> Result<Self, Error> {
        let mut builder = metafs_tls::http_client()
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .connect_timeout(CONNECT_TIMEOUT);
        if let Some(file) = &options.ca_file {
            let pem = std::fs::read(file).map_err(|error| Error::caused(file.display(), &error))?;
            let roots = Certificate::from_pem_bundle(&pem).unwrap_or_default();
            if roots.is_empty() {
                return Err(Error::new(file.display(), "the file contains no certificate in PEM"));
            }
            builder = builder.tls_certs_merge(roots);
        } else {
            builder = builder.tls_certs_merge(metafs_tls::public_authorities());
        }
        let further = Certificate::from_pem_bundle(authorities.as_bytes())
            .map_err(|error| Error::caused("cannot read the trusted certificates", &error))?;
        builder = builder.tls_certs_merge(further);
        let http = builder.build().map_err(|error| Error::caused("cannot use TLS", &error))?;
        Ok(Self { http, options, sessions: Arc::default(), login: None })
    }

    /// Returns a clone with another [`Options::timeout`].
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        let mut clone = self.clone();
        clone.options.timeout = timeout;
        clone
    }

    /// Logs in with a password. Without TLS, the network can read it.
    #[must_use]
    pub fn with_password(self, user: &str, password: &str) -> Self {
        Self { login: Some((user.to_owned(), password.to_owned())), ..self }
    }

    /// Returns a whole answer of at most `limit` bytes.
    pub async fn text(&self, url: &str, limit: u64) -> Result<String, Error> {
        let bytes = self.get(url, limit).await?.bytes().await?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }

    /// Starts to read an answer of at most `limit` bytes. Each status but 200 is an error.
    pub async fn get(&self, url: &str, limit: u64) -> Result<Body, Error> {
        self.get_as(url, "*/*", limit).await
    }

    /// Like [`Self::get`], but asks for a media type.
    pub async fn get_as(&self, url: &str, media_type: &str, limit: u64) -> Result<Body, Error> {
        let url = parse(url)?;
        let response = self.logged_in(&url, media_type).await?;
        let status = response.status();
        if status.is_success() || status == StatusCode::NOT_MODIFIED {
            self.sessions.keep(&url, values(&response, "set-cookie"));
        } else if matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) {
            self.sessions.forget(&url);
        }
        if status != StatusCode::OK {
            let page = Body::new(url.clone(), response, MAX_ERROR_PAGE, self.options.timeout);
            return Err(Error::refused(&url, status, &page.bytes().await.unwrap_or_default()));
        }
        Ok(Body::new(url, response, limit, self.options.timeout))
    }

    /// Sends the request in the daemon's session, or else with a new login.
    async fn logged_in(&self, url: &Url, media_type: &str) -> Result<Response, Error> {
        let get = || self.http.get(url.clone()).header(ACCEPT, media_type);
        if let Some(cookies) = self.sessions.cookies(url) {
            let response = self.send(url, get().header(COOKIE, cookies)).await?;
            if response.status() != StatusCode::UNAUTHORIZED {
                return Ok(response);
            }
            // Ranger sends no challenge while a request has the cookies of a session that is over.
            self.sessions.forget(url);
        }
        if let Some((user, password)) = &self.login {
            return self.send(url, get().basic_auth(user, Some(password))).await;
        }
        let response = self.send(url, get()).await?;
        if response.status() != StatusCode::UNAUTHORIZED {
            return Ok(response);
        }
        let wants_kerberos = values(&response, "www-authenticate")
            .any(|scheme| scheme.to_ascii_lowercase().starts_with("negotiate"));
        if wants_kerberos {
            let ticket = format!("Negotiate {}", STANDARD.encode(self.ticket(url).await?));
            self.send(url, get().header(AUTHORIZATION, ticket)).await
        } else if let Some(user) = &self.options.user {
            self.send(url, get().query(&[("user.name", user)])).await
        } else {
            Ok(response)
        }
    }

    async fn send(&self, url: &Url, request: RequestBuilder) -> Result<Response, Error> {
        timeout(self.options.timeout, request.send())
            .await
            .map_err(|_| Error::late(url, self.options.timeout))?
            .map_err(|error| Error::caused(url, &error.without_url()))
    }

    async fn ticket(&self, url: &Url) -> Result<Vec<u8>, Error> {
        let identity = self.options.identity.clone();
        let host = url.host_str().unwrap_or_default().to_owned();
        let (sender, receiver) = oneshot::channel();
        // A blocking task of the runtime would delay the exit while a KDC is silent.
        std::thread::Builder::new()
            .spawn(move || drop(sender.send(identity.initiate_at("HTTP", &host))))
            .map_err(|error| Error::caused(url, &error))?;
        let cause = match timeout(self.options.timeout, receiver).await {
            Ok(Ok(Ok((_, ticket)))) => return Ok(ticket),
            Ok(Ok(Err(error))) => error.message,
            _ => "the KDC does not answer".to_owned(),
        };
        let problem =
            format!("cannot get a Kerberos ticket (run kinit, or pass a keytab): {cause}");
        // The daemon has refused no login, so the error has no status.
        Err(Error::new(url, problem))
    }
}

/// Checks an address. The errors do not repeat it, because it may contain a password.
pub fn parse(url: &str) -> Result<Url, Error> {
    const INVALID: &str = "invalid address";
    let url = Url::parse(url).map_err(|error| Error::caused(INVALID, &error))?;
    if !["http", "https"].contains(&url.scheme()) {
        return Err(Error::new(INVALID, "that of a web server starts with http:// or https://"));
    }
    if !url.username().is_empty() || url.password().is_some() {
        return Err(Error::new(INVALID, "it must not contain a user or a password"));
    }
    Ok(url)
}

fn values<'a>(response: &'a Response, header: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    response.headers().get_all(header).into_iter().filter_map(|value| value.to_str().ok())
}
