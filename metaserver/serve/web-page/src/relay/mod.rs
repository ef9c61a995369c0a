//! Acts as a client of WebHDFS for the browser, which may reach only this server.
//!
//! So the page has the permission checks and the audit log of WebHDFS. The relay connects only to
//! members and to registered DataNodes.

mod rules;
mod upload;
mod upstream;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::{Body, HttpBody as _};
use axum::http::Method;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use metafs_auth::Visitor;
use metafs_load::{Gate, Permit};
use metafs_namespace::{ErrorKind, FsError, path};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::time::timeout;

use crate::error::{invalid, not_now};
use crate::host::{Host, Leader};
use upstream::{Answer, Upstream};

/// Limit of uploads and downloads at the same time.
const TRANSFERS: usize = 16;
/// Limit of other requests at the same time.
const CALLS: usize = 8;

const QUEUE_TIMEOUT: Duration = Duration::from_secs(20);
/// Time for an answer that the page can do without.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(3);
/// DataNodes that a transfer tries. The leader names one that has just stopped, too.
const ATTEMPTS: usize = 3;

/// Who acts on which path.
#[derive(Clone, Copy)]
pub(crate) struct Target<'a> {
    pub visitor: &'a Visitor,
    pub path: &'a str,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Download {
    offset: u64,
    length: Option<u64>,
    image: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Upload {
    /// Only its owner may read the file.
    private: bool,
}

#[derive(Deserialize)]
struct Redirect {
    #[serde(rename = "Location")]
    location: String,
}

/// The result of the first step of OPEN or CREATE.
enum Located {
    At(Upstream, String),
    Rejected(Answer),
}

pub(crate) struct Relay {
    host: Arc<dyn Host>,
    transfers: Gate,
    calls: Gate,
}

async fn admit(limit: &Gate) -> Result<Permit, FsError> {
    let permit = timeout(QUEUE_TIMEOUT, limit.enter()).await;
    permit.map_err(|_| not_now("The server relays too many requests."))
}

impl Target<'_> {
    fn url(self, parameters: &[(&str, &str)]) -> String {
        rules::url(self.path, &self.visitor.identity.user, parameters)
    }
}

impl Relay {
    pub fn new(host: Arc<dyn Host>) -> Self {
        let [transfers, calls] = [TRANSFERS, CALLS].map(Gate::new);
        Self { host, transfers, calls }
    }

    async fn member(&self, visitor: &Visitor, address: &str) -> Result<Upstream, FsError> {
        Upstream::connect_with(address, self.host.tls(), visitor.pass.clone()).await
    }

    async fn leader(&self, visitor: &Visitor) -> Result<Upstream, FsError> {
        match self.host.leader().ok_or_else(|| not_now("No server leads at the moment."))? {
            Leader::ThisServer => self.member(visitor, &visitor.client.local().to_string()).await,
            Leader::Other(address) => self.member(visitor, &address).await,
        }
    }

    /// Reads from the page's API at a member; `None`: it is down, slow, or too old for that.
    pub async fn ask_member<T: DeserializeOwned>(
        &self,
        visitor: &Visitor,
        web: &str,
        name: &str,
    ) -> Option<T> {
        let ask = async {
            let _permit = admit(&self.calls).await.ok()?;
            let member = self.member(visitor, web).await.ok()?;
            let answer = member.call(Method::GET, &format!("/ui/api/{name}")).await.ok();
            answer.filter(|answer| answer.status().is_success())?.json().await.ok()
        };
        timeout(MEMBER_TIMEOUT, ask).await.ok()?
    }

    /// Passes on an answer of the page's API at the leader.
    pub async fn ask_leader(&self, visitor: &Visitor, name: &str) -> Result<Response, FsError> {
        let permit = admit(&self.calls).await?;
        let url = format!("/ui/api/{name}?user.name={}", rules::encode(&visitor.identity.user));
        let ask = async { self.leader(visitor).await?.call(Method::GET, &url).await };
        let answer = timeout(MEMBER_TIMEOUT, ask).await;
        Ok(answer.map_err(|_| not_now("The leader does not answer."))??.pass_on(permit))
    }

    /// Runs an operation of WebHDFS that has no content.
    pub async fn operate(
        &self,
        target: Target<'_>,
        browser: &Method,
        given: BTreeMap<String, String>,
    ) -> Result<Response, FsError> {
        let op = given.get("op").map_or("", String::as_str);
        let method = rules::method_of(op, browser)
            .ok_or_else(|| invalid(format!("The page has no operation {op:.40} for {browser}.")))?;
        let known = rules::PARAMETERS.iter().filter_map(|&name| Some((name, &**given.get(name)?)));
        let url = target.url(&Vec::from_iter(known));
        let permit = admit(&self.calls).await?;
        Ok(self.leader(target.visitor).await?.call(method, &url).await?.pass_on(permit))
    }

    /// Streams the content of a file, always as an attachment.
    pub async fn download(&self, target: Target<'_>, part: Download) -> Result<Response, FsError> {
        let permit = admit(&self.transfers).await?;
        let offset = part.offset.to_string();
        let length = part.length.map(|length| length.to_string()).unwrap_or_default();
        let url = target.url(&[("op", "OPEN"), ("offset", &offset), ("length", &length)]);
        let answer = match self.locate(target.visitor, Method::GET, &url).await? {
            Located::At(upstream, url) => upstream.call(Method::GET, &url).await?,
            Located::Rejected(answer) => answer,
        };
        if !answer.status().is_success() {
            return Ok(answer.pass_on(permit));
        }
        let name = path::split(target.path).unwrap_or_default().1;
        let image = rules::image_type(name).filter(|_| part.image);
        let headers = [
            (CONTENT_TYPE, image.unwrap_or("application/octet-stream").to_owned()),
            (CONTENT_DISPOSITION, format!("attachment; filename*=UTF-8''{}", rules::encode(name))),
        ];
        Ok((headers, answer.with_content().await?.pass_on(permit)).into_response())
    }

    /// Creates or overwrites a file.
    pub async fn upload(
        &self,
        target: Target<'_>,
        options: Upload,
        body: Body,
    ) -> Result<Response, FsError> {
        let length = body.size_hint().exact();
        let length = length.ok_or_else(|| invalid("An upload needs the header Content-Length."))?;
        let mut body = Some(body);
        let result = self.create(target, options, length, &mut body).await;
        upload::discard(body.unwrap_or_default()).await;
        result
    }

    async fn create(
        &self,
        target: Target<'_>,
        Upload { private }: Upload,
        length: u64,
        body: &mut Option<Body>,
    ) -> Result<Response, FsError> {
        let permit = admit(&self.transfers).await?;
        let url = target.url(&[("op", "CREATE"), ("overwrite", "true")]);
        let url = if private { url + "&permission=600" } else { url };
        let located = match self.stays_inline(target.path, length).await? {
            true => Located::At(self.leader(target.visitor).await?, url + "&data=true"),
            false => self.locate(target.visitor, Method::PUT, &url).await?,
        };
        let answer = match located {
            Located::At(upstream, url) => upload::send(upstream, &url, length, body).await?,
            Located::Rejected(answer) => answer,
        };
        Ok(answer.pass_on(permit))
    }

    /// In an encryption zone, even a small file goes to a DataNode, which encrypts it.
    async fn stays_inline(&self, path: &str, length: u64) -> Result<bool, FsError> {
        let settings = self.host.settings()?;
        let is_small = length <= u64::from(settings.inline_limit);
        if !is_small || settings.key_provider_uri().is_empty() {
            return Ok(is_small);
        }
        self.host.catch_up().await?;
        let (host, path) = (self.host.clone(), path::normalize(path)?);
        let find = tokio::task::spawn_blocking(move || {
            let mut zone = None;
            let scanned = host.scan(Box::new(|view| {
                zone = view.zone_for_write(&path)?;
                Ok(())
            }));
            scanned.map(|()| zone.is_none())
        });
        find.await.map_err(|_| not_now("The server stops."))?
    }

    /// Asks the leader who has or takes the content, and connects there.
    async fn locate(&self, visitor: &Visitor, verb: Method, url: &str) -> Result<Located, FsError> {
        if self.host.security().is_on() || self.host.tls().is_some() {
            // The leader takes the place of the DataNode, which so needs no credentials.
            let url = format!("{url}&redirected=relay&data=true");
            return Ok(Located::At(self.leader(visitor).await?, url));
        }
        let mut failed = Vec::<String>::new();
        while failed.len() < ATTEMPTS {
            let excluded = rules::encode(&failed.join(",")).to_string();
            let first = format!("{url}&noredirect=true&excludedatanodes={excluded}");
            let leader = self.leader(visitor).await?;
            let own = leader.address().to_owned();
            let answer = leader.call(verb.clone(), &first).await?;
            match (answer.status().is_success(), failed.is_empty()) {
                (true, _) => {}
                (false, true) => return Ok(Located::Rejected(answer)),
                (false, false) => break,
            }
            let Redirect { location } = answer.json().await?;
            let unknown = || not_now("The leader names a DataNode that this server does not know.");
            let (authority, second) = rules::split_location(&location).ok_or_else(unknown)?;
            if failed.iter().any(|tried| tried == authority) {
                break;
            }
            if authority == own {
                if !failed.is_empty() {
                    break;
                }
                return Ok(Located::At(Upstream::connect(&own).await?, second.to_owned()));
            }
            let address = self.datanode(authority).ok_or_else(unknown)?;
            match Upstream::connect(&address).await {
                Ok(upstream) => return Ok(Located::At(upstream, second.to_owned())),
                Err(_) => failed.push(authority.to_owned()),
            }
        }
        let message = format!("The server cannot connect to a DataNode: {}.", failed.join(", "));
        Err(FsError::new(ErrorKind::Io, message))
    }

    fn datanode(&self, authority: &str) -> Option<String> {
        let host = authority.rsplit_once(':')?.0.trim_matches(['[', ']']);
        let live = self.host.datanodes().on_host(host, Instant::now());
        live.iter().find_map(|datanode| rules::address_of(datanode, authority))
    }
}
