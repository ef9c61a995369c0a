//! A client of the admin API for the operator, `metactl` and the servers.
//!
//! Each instance calls one server. It does not follow [`crate::ErrorCode::NotLeader`].
//!
//! The client does not trust the server: it limits the time and size of responses, and follows no
//! redirects.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt as _, TryStreamExt as _};
use http_body_util::BodyExt as _;
use metafs_cluster_key::{ClusterKey, Purpose, Secret};
use metafs_namespace::follow::Edits;
use metafs_namespace::hdfs_tokens::{HdfsKey, TokenPage};
use metafs_namespace::settings::DatanodeSettings;
use metafs_tls::Tls;
use metafs_types::{
    DeletedTree, DeletionSearch, Deletions, ReleaseRequest, Released, UndeleteRequest,
};
use parking_lot::Mutex;
use reqwest::{Method, header, redirect};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::block_catalog::{CatalogReply, CatalogRequest};
use crate::block_jobs::{WorkReply, WorkRequest};
use crate::body::{CODING, Chain, sign_stream, verify_stream};
use crate::credentials::Credentials;
use crate::events::{Events, EventsRequest};
use crate::follow::{Followed, TokensRequest};
use crate::move_out::{CancelRequest, HandOverRequest, MoveOutStatus, StopRequest, Stopped};
use crate::relay::{RelayRequest, Relayed};
use crate::signature::{RequestLine, is_token, sign};
use crate::{
    ApiError, Authentication, CHALLENGE_HEADER, CompactRequest, ContinueRequest, DatanodesStatus,
    Done, ErrorCode, Format, FormatRequest, GiveUpRequest, GivenUp, HaltRequest, InitRequest,
    LearnerRequest, LogLevel, LostEnds, MoveInStatus, NodeId, NoticeRequest, Orphans, RoleRequest,
    SafeMode, SealRequest, SetAsideRequest, Status, StoredBackup, TakeOverRequest, Top,
    TransferRequest, UnsealRequest, VERSION, VERSION_HEADER, VotersRequest,
};

/// Maximum size of a response in bytes.
const MAX_RESPONSE: usize = 256 << 10;
/// The same for settings, which have the groups of all users, and for other long lists.
const MAX_LIST: usize = 8 << 20;
/// The same for events. One command can have thousands of them, each with a long path.
const MAX_EVENTS: usize = 128 << 20;
/// Maximum length of a text in a status or an error, in characters.
const MAX_TEXT: usize = 1000;
/// Timeout of an export or import. It is long, as their duration depends on the namespace.
const STREAM_TIMEOUT: Duration = Duration::from_secs(24 * 3600);
/// Timeout of a request for which the leader reads all inline files.
const SCAN_TIMEOUT: Duration = Duration::from_secs(600);

/// Why a call failed.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The server answered with an error.
    #[error("{address}: {error}")]
    Api {
        /// Address of the server.
        address: String,
        /// The error.
        error: Box<ApiError>,
    },
    /// The server did not answer, or not with HTTP.
    #[error("{address}: {}", explain(source))]
    Transport {
        /// Address of the server.
        address: String,
        /// The error of the HTTP client.
        source: reqwest::Error,
    },
    /// The response is invalid.
    #[error("{address}: {reason}")]
    InvalidResponse {
        /// Address of the server.
        address: String,
        /// What is wrong with the response.
        reason: String,
    },
}

/// The text of the HTTP client does not say that TLS has failed, or why.
fn explain(error: &reqwest::Error) -> String {
    metafs_tls::cause(error)
        .map_or_else(|| error.to_string(), |cause| format!("TLS fails: {cause}"))
}

impl ClientError {
    /// Whether the answer is [`ContinueRequest::VERIFYING`].
    pub fn is_verifying(&self) -> bool {
        self.api_error().is_some_and(|error| error.message.starts_with(ContinueRequest::VERIFYING))
    }

    /// The error that the server answered with.
    pub fn api_error(&self) -> Option<&ApiError> {
        match self {
            ClientError::Api { address: _, error } => Some(error),
            ClientError::Transport { .. } | ClientError::InvalidResponse { .. } => None,
        }
    }
}

/// A client for one server. Its debug output does not show the key.
#[derive(Clone, Debug)]
pub struct Client {
    http: reqwest::Client,
    scheme: &'static str,
    address: String,
    secret: Secret,
    timeout: Duration,
    /// The last challenge from the server.
    challenge: Arc<Mutex<Option<String>>>,
}

/// Method and path of a request.
#[derive(Clone, Copy)]
struct Call<'a> {
    method: &'a Method,
    path: &'a str,
}

/// A signed response whose body is not verified yet.
struct SignedResponse {
    response: reqwest::Response,
    chain: Chain,
}

impl Client {
    /// Creates a client for the server at `address` (`host:port`). `timeout` is for each call.
    ///
    /// # Errors
    /// The HTTP client cannot be created.
    pub fn new(
        address: impl Into<String>,
        key: impl Into<ClusterKey>,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        Self::with_tls(address, key, timeout, None)
    }

    /// Like [`Self::new`], but with mutual TLS if the mode of `tls` calls with it.
    ///
    /// # Errors
    /// The HTTP client cannot be created.
    pub fn with_tls(
        address: impl Into<String>,
        key: impl Into<ClusterKey>,
        timeout: Duration,
        tls: Option<&Tls>,
    ) -> Result<Self, ClientError> {
        let (address, builder) = (address.into(), reqwest::Client::builder());
        let (scheme, builder) = match tls.and_then(Tls::member_client) {
            Some(config) => ("https", builder.use_preconfigured_tls(config)),
            None => ("http", builder.tls_built_in_root_certs(false)),
        };
        // Members are reached directly, even if the environment sets a proxy.
        let http = builder
            .connect_timeout(timeout)
            .redirect(redirect::Policy::none())
            .no_proxy()
            .build()
            .map_err(|source| ClientError::Transport { address: address.clone(), source })?;
        let secret = key.into().secret(Purpose::Admin);
        Ok(Self { http, scheme, address, secret, timeout, challenge: Arc::default() })
    }

    /// Signs with another key, and keeps the connections.
    #[must_use]
    pub fn with_key(self, key: &ClusterKey) -> Self {
        Self { secret: key.secret(Purpose::Admin), ..self }
    }

    /// The server's address.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Gets the server's status. Long texts in it are truncated.
    ///
    /// # Errors
    /// All calls return a [`ClientError`].
    pub async fn status(&self) -> Result<Status, ClientError> {
        self.get_truncated("/v1/status").await
    }

    /// Gets the fingerprints of the keys and certificates that the server has loaded.
    pub async fn credentials(&self) -> Result<Credentials, ClientError> {
        self.get_truncated("/v1/credentials").await
    }

    /// Gets who has caused the server's load in the last `minutes`.
    pub async fn top(&self, minutes: u32) -> Result<Top, ClientError> {
        self.get_truncated(&format!("/v1/top/{minutes}")).await
    }

    async fn get_truncated<A: DeserializeOwned>(&self, path: &str) -> Result<A, ClientError> {
        let mut status: Value = self.call(Method::GET, path, None::<&()>).await?;
        truncate_texts(&mut status);
        serde_json::from_value(status).map_err(|error| self.invalid(error))
    }

    /// Forms a cluster.
    pub async fn init(&self, request: &InitRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/init", Some(request)).await
    }

    /// Adds a learner, or changes the addresses of a member.
    pub async fn add_learner(&self, request: &LearnerRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/learners", Some(request)).await
    }

    /// Replaces the set of voters.
    pub async fn set_voters(&self, request: &VotersRequest) -> Result<Done, ClientError> {
        self.call(Method::PUT, "/v1/voters", Some(request)).await
    }

    /// Removes a member, voter or learner.
    pub async fn remove_member(&self, node: NodeId) -> Result<Done, ClientError> {
        self.call(Method::DELETE, &format!("/v1/members/{node}"), None::<&()>).await
    }

    /// Transfers the leadership.
    pub async fn transfer_leader(&self, request: &TransferRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/transfer-leader", Some(request)).await
    }

    /// Flushes the member's state machine and purges its log.
    pub async fn compact(&self, request: &CompactRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/compact", Some(request)).await
    }

    /// Starts a verification of the server's rows. [`Status::integrity`] has progress and result.
    pub async fn verify(&self) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/verify", None::<&()>).await
    }

    /// Lets the server set its files aside, and start again as a new node.
    pub async fn set_aside(&self, request: &SetAsideRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/set-aside", Some(request)).await
    }

    /// Continues a cluster without a majority from the server's volume.
    pub async fn continue_from(&self, request: &ContinueRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/continue", Some(request)).await
    }

    /// Like [`Self::transfer_leader`], for a leader that a program has chosen. The mark is in the
    /// query, because version 0.2.0 refuses unknown fields of the body.
    pub async fn transfer_leader_automatically(
        &self,
        request: &TransferRequest,
    ) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/transfer-leader?automatic", Some(request)).await
    }

    /// Tells a voter that it is about to get the leadership.
    pub async fn give_notice(&self) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/notice", None::<&()>).await
    }

    /// Like [`Self::give_notice`], with the cause of the handover.
    pub async fn give_notice_of(&self, request: &NoticeRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/notice", Some(request)).await
    }

    /// Finds out what the server's web port at `web` demands of a client without credentials. This
    /// is for version 0.2.0, whose [`Credentials`] do not say it. It shows at most one method.
    pub async fn probe_authentication(&self, web: &str) -> Option<Authentication> {
        let url = format!("{}://{web}/conf?name=hadoop.security.authentication", self.scheme);
        let response = self.http.get(url).timeout(self.timeout).send().await.ok()?;
        let challenges = response.headers().get_all(header::WWW_AUTHENTICATE);
        let kerberos = challenges.iter().any(|challenge| challenge == "Negotiate");
        let open = Authentication::default();
        match response.status().as_u16() {
            200 => Some(open),
            401 => Some(Authentication { kerberos, service_accounts: !kerberos, ..open }),
            _ => None,
        }
    }

    /// Halts a former member of a cluster that has continued.
    pub async fn halt(&self, request: &HaltRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/halt", Some(request)).await
    }

    /// Lets the server look for the complete backup in its store. It needs no leader.
    pub async fn stored_backup(&self) -> Result<Option<StoredBackup>, ClientError> {
        self.get_truncated("/v1/backup").await
    }

    /// Lets the leader verify the backup now. The status has the progress, and then the result.
    pub async fn verify_backup(&self) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/backup/verify", None::<&()>).await
    }

    /// Replaces the replicated settings.
    pub async fn put_settings(
        &self,
        settings: &metafs_namespace::Settings,
    ) -> Result<Done, ClientError> {
        self.call(Method::PUT, "/v1/settings", Some(settings)).await
    }

    /// Gets the settings that the server has applied.
    pub async fn settings(&self) -> Result<metafs_namespace::Settings, ClientError> {
        self.call(Method::GET, "/v1/settings", None::<&()>).await
    }

    /// Like [`Self::settings`]. Their `inherit` names those that still follow a restored backup.
    pub async fn settings_with_inherited(&self) -> Result<metafs_namespace::Settings, ClientError> {
        self.call(Method::GET, "/v1/settings?inherited", None::<&()>).await
    }

    /// Raises the format version of the cluster.
    pub async fn raise_format(&self, version: Format) -> Result<Done, ClientError> {
        self.call(Method::PUT, "/v1/format", Some(&FormatRequest { version })).await
    }

    /// Forces a role on a member, or ends that.
    pub async fn set_role(&self, name: &str, request: &RoleRequest) -> Result<Done, ClientError> {
        self.call(Method::PUT, &format!("/v1/roles/{name}"), Some(request)).await
    }

    /// Ends all forced roles.
    pub async fn clear_forced_roles(&self) -> Result<Done, ClientError> {
        self.call(Method::DELETE, "/v1/roles", None::<&()>).await
    }

    /// Gets what the server knows about DataNodes and blocks. Long texts in it are truncated.
    pub async fn datanodes(&self) -> Result<DatanodesStatus, ClientError> {
        self.get_truncated("/v1/datanodes").await
    }

    /// Replaces the replicated settings about DataNodes.
    pub async fn put_datanode_settings(
        &self,
        settings: &DatanodeSettings,
    ) -> Result<Done, ClientError> {
        self.call(Method::PUT, "/v1/datanodes/settings", Some(settings)).await
    }

    /// Enters or leaves safe mode.
    pub async fn set_safe_mode(&self, action: SafeMode) -> Result<Done, ClientError> {
        self.call(Method::PUT, "/v1/safe-mode", Some(&action)).await
    }

    /// Lists the blocks that the former cluster wrote after its last backup.
    pub async fn orphans(&self) -> Result<Orphans, ClientError> {
        self.call(Method::GET, "/v1/orphans", None::<&()>).await
    }

    /// Lets the DataNodes delete these blocks.
    pub async fn delete_orphans(&self) -> Result<Done, ClientError> {
        self.call(Method::DELETE, "/v1/orphans", None::<&()>).await
    }

    /// Returns how far the move from HDFS is.
    pub async fn move_in(&self) -> Result<MoveInStatus, ClientError> {
        self.call(Method::GET, "/v1/move-in", None::<&()>).await
    }

    /// Records that a NameNode cannot run again.
    pub async fn seal(&self, request: &SealRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/move-in/seal", Some(request)).await
    }

    /// Forgets the seal of a NameNode. It fails after the takeover.
    pub async fn unseal(&self, request: &UnsealRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/move-in/unseal", Some(request)).await
    }

    /// Makes the cluster serve in place of HDFS. The error lists all obstacles.
    pub async fn take_over(&self, request: &TakeOverRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/move-in/take-over", Some(request)).await
    }

    /// Lets the cluster delete and evict the blocks of HDFS.
    pub async fn finalize_move(&self) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/move-in/finalize", None::<&()>).await
    }

    /// Returns a client for calls that read all inline files.
    fn for_scans(&self) -> Self {
        Self { timeout: self.timeout.max(SCAN_TIMEOUT), ..self.clone() }
    }

    /// Returns how far the way back to HDFS is.
    pub async fn move_out(&self) -> Result<MoveOutStatus, ClientError> {
        self.for_scans().call(Method::GET, "/v1/move-out", None::<&()>).await
    }

    /// Makes the leader move all bytes to DataNodes.
    pub async fn prepare_move_out(&self) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/move-out/prepare", None::<&()>).await
    }

    /// Makes all servers standbys, so that an image can be written. The error lists all obstacles.
    pub async fn stop_for_move_out(&self, request: &StopRequest) -> Result<Stopped, ClientError> {
        self.for_scans().call(Method::POST, "/v1/move-out/stop", Some(request)).await
    }

    /// Retires the cluster for good.
    pub async fn hand_over(&self, request: &HandOverRequest) -> Result<Done, ClientError> {
        self.for_scans().call(Method::POST, "/v1/move-out/hand-over", Some(request)).await
    }

    /// Makes the cluster serve as before. It fails after the hand-over.
    pub async fn cancel_move_out(&self, request: &CancelRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/move-out/cancel", Some(request)).await
    }

    /// Closes an open file without its last block, which must be missing.
    pub async fn give_up_block(&self, path: String) -> Result<GivenUp, ClientError> {
        self.call(Method::POST, "/v1/blocks/give-up", Some(&GiveUpRequest { path })).await
    }

    /// Lists the restored files whose unfinished last block is lost. With `cuts`, closes them.
    ///
    /// # Errors
    /// If the cluster is not restored. With `cuts`, also if it is read-only.
    pub async fn lost_ends(&self, cuts: bool) -> Result<LostEnds, ClientError> {
        let method = if cuts { Method::DELETE } else { Method::GET };
        self.call(method, "/v1/blocks/lost-ends", None::<&()>).await
    }

    /// Starts or cancels a drain. The status shows its progress.
    ///
    /// # Errors
    /// If the server does not lead, or the backup could not become complete.
    pub async fn set_draining(&self, drains: bool) -> Result<Done, ClientError> {
        let method = if drains { Method::PUT } else { Method::DELETE };
        self.call(method, "/v1/backup/drain", None::<&()>).await
    }

    /// Lets the server do jobs of the block backup, and waits for as long as they take.
    ///
    /// # Errors
    /// If the server cannot work now.
    pub async fn work(&self, request: &WorkRequest) -> Result<WorkReply, ClientError> {
        let timeout = if request.jobs.is_empty() { self.timeout } else { STREAM_TIMEOUT };
        Self { timeout, ..self.clone() }.call(Method::POST, "/v1/blocks/work", Some(request)).await
    }

    /// Announces a separate worker to the leader, and asks about blocks.
    pub async fn catalog(&self, request: &CatalogRequest) -> Result<CatalogReply, ClientError> {
        self.call(Method::POST, "/v1/blocks/catalog", Some(request)).await
    }

    /// Gets a page of the deletions that are kept.
    pub async fn search_deletions(&self, which: &DeletionSearch) -> Result<Deletions, ClientError> {
        self.call(Method::POST, "/v1/deletions/search", Some(which)).await
    }

    /// Brings a deleted tree back.
    pub async fn undelete(&self, request: &UndeleteRequest) -> Result<DeletedTree, ClientError> {
        self.call(Method::POST, "/v1/deletions/undelete", Some(request)).await
    }

    /// Removes kept trees for good.
    pub async fn release_deletions(&self, which: ReleaseRequest) -> Result<Released, ClientError> {
        self.call(Method::POST, "/v1/deletions/release", Some(&which)).await
    }

    /// Gets a page of the event log.
    pub async fn events(&self, request: &EventsRequest) -> Result<Events, ClientError> {
        self.call(Method::POST, "/v1/events", Some(request)).await
    }

    /// Lets the leader finish the request of another server's client.
    pub async fn relay(&self, request: &RelayRequest) -> Result<Relayed, ClientError> {
        self.call(Method::POST, "/v1/relay", Some(request)).await
    }

    /// Gets the log filter.
    pub async fn log_level(&self) -> Result<LogLevel, ClientError> {
        self.call(Method::GET, "/v1/log-level", None::<&()>).await
    }

    /// Replaces the log filter until the server restarts.
    pub async fn set_log_level(&self, level: &LogLevel) -> Result<LogLevel, ClientError> {
        self.call(Method::PUT, "/v1/log-level", Some(level)).await
    }

    /// Returns the addresses that this server gives to outside peers. `None`: it has no ports for
    /// them.
    pub async fn external(&self) -> Result<Option<crate::ExternalAddresses>, ClientError> {
        self.call(Method::GET, "/v1/external", None::<&()>).await
    }

    /// Tells this server on which machines its clients are.
    pub async fn update_machines(
        &self,
        update: &crate::MachinesUpdate,
    ) -> Result<Done, ClientError> {
        self.call(Method::PUT, "/v1/machines", Some(update)).await
    }

    /// Applies edits of the HDFS that the cluster follows.
    pub async fn follow(&self, edits: &Edits) -> Result<Followed, ClientError> {
        let deadline = Instant::now() + self.timeout;
        let body = encode_edits(edits).map_err(|error| self.invalid(error))?;
        let call = Call { method: &Method::POST, path: "/v1/move-in/edits" };
        self.read(self.send(call, Some(body), deadline).await?, MAX_RESPONSE).await
    }

    /// Adds keys and delegation tokens of the HDFS that the cluster follows.
    pub async fn add_hdfs_tokens(
        &self,
        namespace_id: u32,
        keys: &[HdfsKey],
        page: Option<TokenPage>,
    ) -> Result<Followed, ClientError> {
        let request = TokensRequest::new(&self.secret, namespace_id, keys, page);
        let request = request.ok_or_else(|| self.invalid("cannot seal the keys of HDFS"))?;
        self.call(Method::POST, "/v1/move-in/tokens", Some(&request)).await
    }

    /// Starts an export of the namespace and returns its content.
    pub async fn export(
        &self,
    ) -> Result<BoxStream<'static, Result<Bytes, ClientError>>, ClientError> {
        let deadline = Instant::now() + STREAM_TIMEOUT;
        let call = Call { method: &Method::GET, path: "/v1/export" };
        let response = self.send(call, None, deadline).await?;
        let address = self.address.clone();
        let invalid = move |error| ClientError::InvalidResponse {
            address: address.clone(),
            reason: with_cause(&error),
        };
        Ok(response.content().map_err(invalid).boxed())
    }

    /// Imports an export into an empty namespace.
    pub async fn import(&self, body: reqwest::Body) -> Result<Done, ClientError> {
        let deadline = Instant::now() + STREAM_TIMEOUT;
        let call = Call { method: &Method::POST, path: "/v1/import" };
        // The body can be sent only once, so the challenge must be valid.
        let challenge = self.fetch_challenge(deadline).await?;
        let body = |signature: &str| {
            let chain = Chain::of_request(&self.secret, signature);
            Some(reqwest::Body::wrap_stream(sign_stream(body.into_data_stream(), chain)))
        };
        let response = self.attempt(call, body, &challenge, deadline).await?;
        self.read(response, MAX_RESPONSE).await
    }

    async fn call<B: Serialize, A: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&B>,
    ) -> Result<A, ClientError> {
        let deadline = Instant::now() + self.timeout;
        let body = body.map(serde_json::to_vec).transpose().map_err(|error| self.invalid(error))?;
        let response = self.send(Call { method: &method, path }, body, deadline).await?;
        let limit = match path {
            "/v1/settings" | "/v1/datanodes" | "/v1/orphans" | "/v1/deletions/search" => MAX_LIST,
            "/v1/blocks/lost-ends" | "/v1/blocks/work" | "/v1/blocks/catalog" => MAX_LIST,
            "/v1/move-out" => MAX_LIST,
            "/v1/events" => MAX_EVENTS,
            _ if path.starts_with("/v1/top/") => MAX_LIST,
            _ => MAX_RESPONSE,
        };
        self.read(response, limit).await
    }

    /// Sends a request, and repeats it if the server has replaced its challenge.
    async fn send(
        &self,
        call: Call<'_>,
        body: Option<Vec<u8>>,
        deadline: Instant,
    ) -> Result<SignedResponse, ClientError> {
        let known = self.challenge.lock().clone();
        let challenge = match known {
            Some(challenge) => challenge,
            None => self.fetch_challenge(deadline).await?,
        };
        let body = |signature: &str| {
            let json = body.as_deref()?;
            Some(Chain::of_request(&self.secret, signature).encode(json).into())
        };
        let first = self.attempt(call, body, &challenge, deadline).await;
        let latest = self.challenge.lock().clone().unwrap_or_default();
        match &first {
            Err(ClientError::Api { error, .. })
                if error.code == ErrorCode::Unauthorized && latest != challenge =>
            {
                self.attempt(call, body, &latest, deadline).await
            }
            _ => first,
        }
    }

    /// Gets the server's challenge with an unsigned request, which the server rejects.
    async fn fetch_challenge(&self, deadline: Instant) -> Result<String, ClientError> {
        let timeout = self.timeout.min(deadline.saturating_duration_since(Instant::now()));
        let request = self.http.get(format!("{}://{}/v1/status", self.scheme, self.address));
        let response = request.timeout(timeout).send().await;
        let response = response.map_err(|source| self.transport(source))?;
        self.remember_challenge(&response).ok_or_else(|| {
            self.invalid(
                "the response has no challenge: this is not the admin API of a metafs server",
            )
        })
    }

    fn remember_challenge(&self, response: &reqwest::Response) -> Option<String> {
        let challenge = response.headers().get(CHALLENGE_HEADER)?.to_str().ok()?;
        let challenge = is_token(challenge).then(|| challenge.to_owned())?;
        *self.challenge.lock() = Some(challenge.clone());
        Some(challenge)
    }

    async fn attempt(
        &self,
        Call { method, path }: Call<'_>,
        body: impl FnOnce(&str) -> Option<reqwest::Body>,
        challenge: &str,
        deadline: Instant,
    ) -> Result<SignedResponse, ClientError> {
        let request = self
            .http
            .request(method.clone(), format!("{}://{}{path}", self.scheme, self.address))
            .timeout(deadline.saturating_duration_since(Instant::now()))
            .header(VERSION_HEADER, VERSION)
            .header(header::CONTENT_TYPE, "application/json")
            .header(header::CONTENT_ENCODING, CODING);
        let mut request = request.build().map_err(|source| self.transport(source))?;
        // Sign the path as it is sent: the URL parser may have escaped parts of it.
        let url = request.url();
        let target = match url.query() {
            Some(query) => format!("{}?{query}", url.path()),
            None => url.path().to_owned(),
        };
        let (authorization, signature) =
            sign(&self.secret, RequestLine { method: method.as_str(), target: &target }, challenge);
        let authorization = authorization.parse().map_err(|error| self.invalid(error))?;
        request.headers_mut().insert(header::AUTHORIZATION, authorization);
        *request.body_mut() = body(&signature);

        let response = self.http.execute(request).await.map_err(|source| self.transport(source))?;
        self.remember_challenge(&response);
        let status = response.status();
        let coding = response.headers().get(header::CONTENT_ENCODING);
        if coding.is_none_or(|coding| coding != CODING) {
            return Err(self.unsigned_error(response).await);
        }
        let chain = Chain::of_response(&self.secret, &signature, status.as_u16());
        let response = SignedResponse { response, chain };
        if status.is_success() {
            return Ok(response);
        }
        let error: ApiError = self.read(response, MAX_RESPONSE).await?;
        Err(self.api_error(error))
    }

    /// Returns the error for a response without a signature. The client believes such a response
    /// only if the server rejects the key, as it then has no common key to sign with.
    async fn unsigned_error(&self, response: reqwest::Response) -> ClientError {
        let status = response.status();
        let body = response.bytes_stream().map_err(std::io::Error::other);
        let error = collect(body, MAX_RESPONSE).await.ok();
        let error = error.and_then(|body| serde_json::from_slice::<ApiError>(&body).ok());
        match error {
            Some(error) if matches!(error.code, ErrorCode::Unauthorized | ErrorCode::Internal) => {
                self.api_error(ApiError { leader: None, ..error })
            }
            _ => self.invalid(format!(
                "the response (HTTP {}) is not signed with the cluster's key: another program than \
                 a server of this cluster listens there",
                status.as_u16()
            )),
        }
    }

    async fn read<A: DeserializeOwned>(
        &self,
        response: SignedResponse,
        limit: usize,
    ) -> Result<A, ClientError> {
        let body = collect(response.content(), limit).await;
        let body = body.map_err(|error| self.invalid(with_cause(&error)))?;
        serde_json::from_slice(&body).map_err(|error| self.invalid(error))
    }

    fn api_error(&self, mut error: ApiError) -> ClientError {
        truncate(&mut error.message);
        ClientError::Api { address: self.address.clone(), error: Box::new(error) }
    }

    fn transport(&self, source: reqwest::Error) -> ClientError {
        ClientError::Transport { address: self.address.clone(), source: source.without_url() }
    }

    fn invalid(&self, reason: impl ToString) -> ClientError {
        ClientError::InvalidResponse { address: self.address.clone(), reason: reason.to_string() }
    }
}

impl SignedResponse {
    fn content(self) -> impl Stream<Item = std::io::Result<Bytes>> + Send + 'static {
        verify_stream(self.response.bytes_stream().map_err(reqwest::Error::without_url), self.chain)
    }
}

/// Signs a request for another HTTP client than [`Client`]. Returns the value of the header
/// `Authorization` and the signed body.
///
/// `challenge` is the value of [`CHALLENGE_HEADER`] in the server's last response.
pub fn sign_request(
    key: &ClusterKey,
    method: &str,
    target: &str,
    challenge: &str,
    body: &[u8],
) -> (String, Vec<u8>) {
    let secret = key.secret(Purpose::Admin);
    let (authorization, signature) = sign(&secret, RequestLine { method, target }, challenge);
    (authorization, Chain::of_request(&secret, &signature).encode(body))
}

/// Formats an error with its cause, which its own text often lacks.
fn with_cause(error: &std::io::Error) -> String {
    match error.get_ref().and_then(std::error::Error::source) {
        Some(cause) => format!("{error}: {cause}"),
        None => error.to_string(),
    }
}

async fn collect(
    body: impl Stream<Item = std::io::Result<Bytes>>,
    limit: usize,
) -> std::io::Result<Vec<u8>> {
    let mut body = std::pin::pin!(body);
    let mut all = Vec::new();
    while let Some(bytes) = body.try_next().await? {
        if all.len() + bytes.len() > limit {
            return Err(std::io::Error::other(format!("the response has more than {limit} bytes")));
        }
        all.extend_from_slice(&bytes);
    }
    Ok(all)
}

/// Truncates all texts, as callers copy them into resources, events and logs.
fn truncate_texts(value: &mut Value) {
    match value {
        Value::String(text) => truncate(text),
        Value::Array(values) => values.iter_mut().for_each(truncate_texts),
        Value::Object(fields) => fields.values_mut().for_each(truncate_texts),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

fn truncate(text: &mut String) {
    if let Some((end, _)) = text.char_indices().nth(MAX_TEXT) {
        text.truncate(end);
        text.push_str("...");
    }
}

/// Not inlined, so that it is optimised even where `metactl` is not.
#[inline(never)]
fn encode_edits(edits: &Edits) -> serde_json::Result<Vec<u8>> {
    serde_json::to_vec(edits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_texts_are_truncated_at_any_depth() {
        let long = "ä".repeat(MAX_TEXT + 1);
        let mut value = serde_json::json!({ "a": [long, "short"], "b": { "c": long }, "d": 1 });
        truncate_texts(&mut value);
        let truncated = format!("{}...", "ä".repeat(MAX_TEXT));
        let want =
            serde_json::json!({ "a": [truncated, "short"], "b": { "c": truncated }, "d": 1 });
        assert_eq!(value, want);
    }

    #[test]
    fn debug_output_does_not_show_the_key() {
        let client = Client::new("host:1", "0123456789abcdef", Duration::from_secs(1)).unwrap();
        let text = format!("{client:?}");
        assert!(text.contains("host:1") && !text.contains("0123456789abcdef"), "{text}");
    }
}
