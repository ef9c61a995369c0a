//! The handshake at the start of a connection.
//!
//! Both sides prove that they have the cluster's key, agree on the protocol, and check the cluster
//! id and the server's node id:
//!
//! 1. client: HELLO { oldest version, cluster id, both node ids, nonce }, newest version
//! 2. server: CHALLENGE { newest common version, nonce }
//! 3. client: PROOF { last log id, HMAC(secret, "client", transcript) }
//! 4. server: WELCOME { last log id, HMAC(secret, "server", transcript) } or REJECTED { reason }
//!
//! These messages never change, and a reader ignores bytes after those that it knows. So a server
//! of metafs 0.1.0, which knows one version, reads only the oldest one.
//!
//! The secret is derived from the key for this protocol only ([`Purpose::Raft`]). With TLS, the
//! transcript ends with the session's `binding`. So a holder of a certificate without the key
//! cannot pass the proofs on between two members.
//!
//! Each side compares the other's last log id with its high-water mark ([`crate::high_water`]). It
//! reads the mark before it receives the log id, because the mark may rise in between. If the
//! client rejects the server because of it, it sends REJECTED as a fifth frame.
//!
//! A volume without a cluster id takes the one of the first client that has the key and knows the
//! volume's node id.

use std::io;

use metafs_cluster_key::{KeyError, Purpose, Secret, same_mac};
use metafs_format::{Format, FormatRange, positional};
use rand::Rng;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};

use super::{Context, frame, protocol};
use crate::codec::LogIdCode;
use crate::identity::IdentityError;
use crate::types::LogId;

/// Maximum size of a frame in the handshake.
const MAX_HANDSHAKE_FRAME: usize = 1024;

/// First bytes of HELLO.
const MAGIC: [u8; 4] = *b"MFSR";

const HELLO: u8 = 1;
const CHALLENGE: u8 = 2;
const PROOF: u8 = 3;
const WELCOME: u8 = 4;
/// Sent instead of WELCOME, or by the client after WELCOME.
pub const REJECTED: u8 = 5;

/// Why a handshake failed.
#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    #[error(transparent)]
    Io(io::Error),
    #[error("TLS fails: {0}")]
    Tls(metafs_tls::Error),
    #[error("the other server does not answer with TLS; it may lack security.tls: {0}")]
    NoTls(io::Error),
    #[error("members must call with TLS: the caller needs security.tls.mode prefer or require")]
    ClearText,
    /// The bytes are of another protocol, or damaged.
    #[error("not a handshake between members: {0}")]
    Malformed(&'static str),
    /// This server cannot read its key.
    #[error(transparent)]
    Key(#[from] KeyError),
    #[error("the other server does not have this cluster's key")]
    WrongKey,
    #[error("rejected by the other server: {0}")]
    RejectedByPeer(Rejection),
    #[error("rejected: {0}")]
    RejectedPeer(Rejection),
    /// The cluster id could not be saved.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A server without a cluster does not connect to others.
    #[error("this volume does not belong to a cluster yet")]
    NoCluster,
}

impl From<io::Error> for HandshakeError {
    fn from(error: io::Error) -> Self {
        metafs_tls::cause(&error).map_or(Self::Io(error), Self::Tls)
    }
}

/// Why a server rejects a connection.
///
/// `ours` is a value of the server that rejects, `theirs` one of the server that is rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    /// There is no common version of the protocol. These are the two nearest ones.
    #[error("{}", version_error(*ours, *theirs))]
    Version { ours: u32, theirs: u32 },
    #[error("wrong cluster key")]
    Key,
    #[error("this server belongs to cluster {ours}, not to {theirs}")]
    Cluster { ours: String, theirs: String },
    /// The client wanted to connect to another volume.
    #[error("this server's volume is node {ours}, not {theirs}")]
    Node { ours: u64, theirs: u64 },
    /// The rejected server has lost log entries that it had confirmed.
    #[error(
        "node {node} had confirmed log index {confirmed}, but its log ends at {last}: its volume \
         was restored from an older copy, or its disk lost data. While the other members have a \
         leader, remove this member and add it again with an empty volume. If all volumes are \
         older copies, form a new cluster and restore the backup or import an export"
    )]
    LostEntries { node: u64, confirmed: u64, last: u64 },
    /// The rejecting server has a problem of its own.
    #[error("{0}")]
    Internal(String),
}

fn version_error(ours: u32, theirs: u32) -> String {
    let server = if ours < theirs { "the called server" } else { "the calling server" };
    protocol::too_old(
        server,
        protocol::format(ours.min(theirs)),
        protocol::format(ours.max(theirs)),
    )
}

/// Makes the status say that this server is too old for its cluster.
fn report_too_old(context: &Context, offer: FormatRange, needed: Format) {
    context.replication_error.set(Some(protocol::too_old("this server", offer.newest, needed)));
}

#[derive(Serialize, Deserialize)]
struct Hello {
    magic: [u8; 4],
    version: u32,
    cluster: String,
    from: u64,
    to: u64,
    nonce: [u8; 32],
}

#[derive(Serialize, Deserialize)]
struct Challenge {
    version: u32,
    nonce: [u8; 32],
}

/// Proves that the sender has the key.
#[derive(Serialize, Deserialize)]
struct Proof {
    last: Option<LogIdCode>,
    mac: Vec<u8>,
}

/// The frames that a proof covers, and the secret that it needs.
struct Transcript {
    secret: Secret,
    hello: Vec<u8>,
    challenge: Vec<u8>,
}

impl Transcript {
    /// `side`: `client` or `server`.
    fn mac(&self, side: &[u8], last: Option<LogIdCode>) -> Result<Vec<u8>, HandshakeError> {
        let last = postcard::to_vec(&last).map_err(|_| UNENCODABLE)?;
        Ok(self.secret.mac(&[side, &self.hello, &self.challenge, &last]).to_vec())
    }

    fn prove(&self, side: &[u8], context: &Context) -> Result<Proof, HandshakeError> {
        let last = (context.last_log_id)().map(LogIdCode::from);
        Ok(Proof { last, mac: self.mac(side, last)? })
    }

    fn is_valid(&self, side: &[u8], proof: &Proof) -> Result<bool, HandshakeError> {
        Ok(same_mac(&proof.mac, &self.mac(side, proof.last)?))
    }
}

const UNENCODABLE: HandshakeError = HandshakeError::Malformed("a message cannot be encoded");

/// Rejects a member whose log ends before its high-water mark `confirmed`.
fn check_high_water(node: u64, confirmed: Option<LogId>, proof: &Proof) -> Option<Rejection> {
    let last = proof.last.map(LogId::from);
    let index = |id: Option<LogId>| id.map_or(0, |id| id.index);
    (last < confirmed).then(|| Rejection::LostEntries {
        node,
        confirmed: index(confirmed),
        last: index(last),
    })
}

/// Performs the handshake as a client with the server whose node id is `to`.
///
/// Returns the newest format that both support.
pub async fn connect<S>(
    context: &Context,
    stream: &mut S,
    binding: &[u8],
    to: u64,
) -> Result<Format, HandshakeError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    connect_with(protocol::offer(&context.identity), context, stream, binding, to).await
}

async fn connect_with<S>(
    offer: FormatRange,
    context: &Context,
    stream: &mut S,
    binding: &[u8],
    to: u64,
) -> Result<Format, HandshakeError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let cluster = context.identity.cluster_id().ok_or(HandshakeError::NoCluster)?;
    let secret = context.key.secret(Purpose::Raft)?;
    let from = context.identity.node_id();
    let [version, newest] = [offer.oldest, offer.newest].map(protocol::version);
    let hello = Hello { magic: MAGIC, version, cluster, from, to, nonce: nonce() };
    let hello = send(stream, HELLO, &(hello, newest)).await?;
    let challenge = receive(stream).await?;
    let parsed: Challenge = expect(&challenge, CHALLENGE).inspect_err(|error| {
        if let HandshakeError::RejectedByPeer(Rejection::Version { ours, .. }) = error
            && *ours > newest
        {
            report_too_old(context, offer, protocol::format(*ours));
        }
    })?;
    let agreed = protocol::format(parsed.version);
    if !offer.contains(agreed) {
        return Err(HandshakeError::Malformed("a version that was not offered"));
    }
    let transcript = Transcript { secret, hello, challenge: [&challenge.body, binding].concat() };
    let confirmed = context.high_water.get(to);
    send(stream, PROOF, &transcript.prove(b"client", context)?).await?;
    let welcome: Proof = match expect(&receive(stream).await?, WELCOME) {
        Err(HandshakeError::RejectedByPeer(rejection @ Rejection::LostEntries { .. })) => {
            context.replication_error.set(Some(rejection.to_string()));
            return Err(HandshakeError::RejectedByPeer(rejection));
        }
        welcome => welcome?,
    };
    if !transcript.is_valid(b"server", &welcome)? {
        return Err(HandshakeError::WrongKey);
    }
    match check_high_water(to, confirmed, &welcome) {
        Some(rejection) => reject(stream, rejection).await,
        None => Ok(agreed),
    }
}

/// Decodes the body of REJECTED.
pub fn decode_rejection(body: &[u8]) -> io::Result<Rejection> {
    positional::decode(body).map_err(|e| io::Error::new(io::ErrorKind::InvalidData, e))
}

/// Performs the handshake as a server. Returns the node id of the client.
pub async fn accept<S>(
    context: &Context,
    stream: &mut S,
    binding: &[u8],
) -> Result<u64, HandshakeError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    accept_with(protocol::offer(&context.identity), context, stream, binding).await
}

async fn accept_with<S>(
    offer: FormatRange,
    context: &Context,
    stream: &mut S,
    binding: &[u8],
) -> Result<u64, HandshakeError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let hello = receive(stream).await?;
    let parsed: Hello = expect(&hello, HELLO)?;
    if parsed.magic != MAGIC {
        return Err(HandshakeError::Malformed("wrong magic"));
    }
    let newest = expect::<(Hello, u32)>(&hello, HELLO).ok().map(|(_, newest)| newest);
    let offered = FormatRange {
        oldest: protocol::format(parsed.version),
        newest: protocol::format(newest.unwrap_or(parsed.version)),
    };
    if offered.newest < offer.oldest {
        let (ours, theirs) = (protocol::version(offer.oldest), newest.unwrap_or(parsed.version));
        let rejection = match newest {
            // metafs 0.1.0 would only log two numbers.
            None if offered.newest == Format::V3 => {
                Rejection::Internal(version_error(ours, theirs))
            }
            _ => Rejection::Version { ours, theirs },
        };
        return reject(stream, rejection).await;
    }
    let key = match context.key.read() {
        Ok(key) => key,
        Err(e) => {
            let rejection = Rejection::Internal("this server cannot read its key".into());
            let _ = reject::<S, ()>(stream, rejection).await;
            return Err(e.into());
        }
    };
    let confirmed = context.high_water.get(parsed.from);
    let agreed = offer.newest_common(offered);
    // Without a common version, the proof still comes first: only a member may change the status.
    let version = agreed.map_or(parsed.version, protocol::version);
    let challenge = send(stream, CHALLENGE, &Challenge { version, nonce: nonce() }).await?;
    let proof: Proof = expect(&receive(stream).await?, PROOF)?;
    let proven = key
        .accepted_secrets(Purpose::Raft)
        .map(|secret| Transcript {
            secret,
            hello: hello.body.to_vec(),
            challenge: [&challenge, binding].concat(),
        })
        .find(|transcript| matches!(transcript.is_valid(b"client", &proof), Ok(true)));
    let Some(transcript) = proven else { return reject(stream, Rejection::Key).await };
    let ours = context.identity.node_id();
    if parsed.to != ours {
        return reject(stream, Rejection::Node { ours, theirs: parsed.to }).await;
    }
    if agreed.is_none() {
        report_too_old(context, offer, offered.oldest);
        let ours = protocol::version(offer.newest);
        return reject(stream, Rejection::Version { ours, theirs: parsed.version }).await;
    }
    if let Err(e) = context.identity.join(&parsed.cluster) {
        let rejection = match &e {
            IdentityError::OtherCluster { own, other } => {
                Rejection::Cluster { ours: own.clone(), theirs: other.clone() }
            }
            e => Rejection::Internal(e.to_string()),
        };
        return reject(stream, rejection).await;
    }
    if let Some(rejection) = check_high_water(parsed.from, confirmed, &proof) {
        return reject(stream, rejection).await;
    }
    send(stream, WELCOME, &transcript.prove(b"server", context)?).await?;
    Ok(parsed.from)
}

/// Answers the HELLO of a client without TLS, so that its log has the cause.
pub async fn reject_clear_text<S, T>(stream: &mut S) -> Result<T, HandshakeError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    receive(stream).await?;
    let error = HandshakeError::ClearText;
    let _ = send(stream, REJECTED, &Rejection::Internal(error.to_string())).await;
    Err(error)
}

async fn reject<S: AsyncWrite + Unpin, T>(
    stream: &mut S,
    rejection: Rejection,
) -> Result<T, HandshakeError> {
    send(stream, REJECTED, &rejection).await?;
    Err(HandshakeError::RejectedPeer(rejection))
}

fn nonce() -> [u8; 32] {
    let mut nonce = [0; 32];
    rand::rng().fill_bytes(&mut nonce);
    nonce
}

/// Sends a message and returns its body for the transcript.
async fn send<S, T>(stream: &mut S, kind: u8, message: &T) -> Result<Vec<u8>, HandshakeError>
where
    S: AsyncWrite + Unpin,
    T: Serialize,
{
    let body = postcard::to_vec(message).map_err(|_| UNENCODABLE)?;
    stream.write_all(&frame::encode(0, kind, &body)?).await?;
    stream.flush().await?;
    Ok(body)
}

async fn receive<S: AsyncRead + Unpin>(stream: &mut S) -> Result<frame::Frame, HandshakeError> {
    let frame = frame::read(stream, MAX_HANDSHAKE_FRAME).await?;
    frame.ok_or_else(|| io::Error::from(io::ErrorKind::UnexpectedEof).into())
}

fn expect<T: DeserializeOwned>(frame: &frame::Frame, kind: u8) -> Result<T, HandshakeError> {
    if frame.kind == REJECTED
        && let Ok(rejection) = positional::decode(&frame.body)
    {
        return Err(HandshakeError::RejectedByPeer(rejection));
    }
    if frame.kind != kind {
        return Err(HandshakeError::Malformed("unexpected message"));
    }
    positional::decode(&frame.body).map_err(|_| HandshakeError::Malformed("damaged message"))
}

#[cfg(test)]
mod tests;
