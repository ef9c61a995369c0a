//! SASL at the start of a connection of the data transfer protocol. The caller limits its time.
//!
//! 1. The client sends [`MAGIC`] and an empty step.
//! 2. The server sends the challenge of DIGEST-MD5.
//! 3. The client responds, and may offer AES.
//! 4. The server proves that it knows the password too. With privacy, it adds wrapped keys for AES.

use std::io;

use metafs_hadoop_proto::common::TokenProto;
use metafs_hadoop_proto::hdfs::data_transfer_encryptor_message_proto::DataTransferEncryptorStatus;
use metafs_hadoop_proto::hdfs::{
    CipherOptionProto, CipherSuiteProto, DataTransferEncryptorMessageProto as Step,
};
use metafs_sasl::{Layer, Protection, SaslError, digest};
use prost::Message as _;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use super::codec::{Codec, keystream};
use super::framing::read_message;
use super::protected::Protected;
use crate::credentials::{Credentials, Scheme};
use crate::token::{FindKey, TokenError};

/// The first bytes of a connection with a handshake.
pub const MAGIC: [u8; 4] = 0xDEAD_BEEF_u32.to_be_bytes();

const PROTOCOL: &str = "hdfs";
const SERVER_ID: &str = "0";
const AES: i32 = CipherSuiteProto::AesCtrNopadding as i32;

/// Maximum size of a client's frame in bytes. Clients of a server send only requests.
const MAX_CLIENT_FRAME: usize = 8 << 10;

/// Maximum size of a DataNode's frame in bytes. It wraps a whole packet, whatever was agreed.
const MAX_DATANODE_FRAME: usize = 17 << 20;

/// Whether the client of a refused block token may be told to fetch a new one.
pub type MayRenew<'a> = &'a (dyn Fn(&TokenProto) -> bool + Sync);

/// What a server requires of its clients.
pub struct Requirement<'a> {
    pub scheme: Scheme,
    pub protection: &'a [Protection],
    pub keys: FindKey<'a>,
    pub now_ms: u64,
    pub may_renew: MayRenew<'a>,
}

/// Why a server has not accepted a connection.
#[derive(Debug, thiserror::Error)]
pub enum AcceptError {
    #[error("The connection does not start with SASL")]
    NoHandshake,
    #[error("The {0} {1}")]
    Credentials(Scheme, TokenError),
    #[error("The block token {0}, and its path may name another file now")]
    NotRenewable(TokenError),
    #[error(transparent)]
    Sasl(#[from] SaslError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl AcceptError {
    /// Returns the step that tells a client whether to fetch new credentials.
    fn step(&self) -> Step {
        let status = match self {
            Self::Credentials(Scheme::EncryptionKey, _) => {
                DataTransferEncryptorStatus::ErrorUnknownKey
            }
            _ => DataTransferEncryptorStatus::Error,
        };
        Step {
            status: status.into(),
            message: Some(self.to_string()),
            access_token_error: Some(matches!(self, Self::Credentials(Scheme::BlockToken, _))),
            ..Step::default()
        }
    }
}

/// Authenticates a client, and tells it the reason if that fails.
pub async fn accept<S: AsyncRead + AsyncWrite + Unpin>(
    mut stream: S,
    required: &Requirement<'_>,
) -> Result<Protected<S>, AcceptError> {
    if stream.read_u32().await?.to_be_bytes() != MAGIC {
        return Err(AcceptError::NoHandshake);
    }
    // A DataNode lets this step choose the protection. Here the configuration alone decides.
    receive(&mut stream).await?;
    let server = digest::Server::new(PROTOCOL, SERVER_ID, required.protection);
    send(&mut stream, &step(server.challenge(), None)).await?;
    let outcome = conclude(server, &receive(&mut stream).await?, required);
    match outcome {
        Ok((last, codec)) => {
            send(&mut stream, &last).await?;
            Ok(Protected::new(stream, codec))
        }
        Err(error) => {
            // The reason matters more than a client that has gone.
            let _ = send(&mut stream, &error.step()).await;
            Err(error)
        }
    }
}

/// Verifies the response of a client. Returns the last step.
fn conclude(
    server: digest::Server,
    response: &Step,
    required: &Requirement<'_>,
) -> Result<(Step, Option<Codec>), AcceptError> {
    let Requirement { scheme, keys, now_ms, .. } = *required;
    let claim = server.read(response.payload())?;
    let token = scheme.claimed_token(claim.user());
    let invalid = |error| match &token {
        Some(token) if !(required.may_renew)(token) => AcceptError::NotRenewable(error),
        _ => AcceptError::Credentials(scheme, error),
    };
    let password = scheme.password(claim.user(), keys, now_ms).map_err(invalid)?;
    let (proof, layer) =
        claim.verify(password.as_bytes()).map_err(|_| invalid(TokenError::WrongPassword))?;
    let has_aes = response.cipher_option.iter().any(|option| option.suite == AES);
    match layer {
        Some(mut layer) if has_aes && layer.protection() == Protection::Privacy => {
            let [in_key, in_iv, out_key, out_iv]: [[u8; 16]; 4] = rand::random();
            let option = CipherOptionProto {
                suite: AES,
                in_key: Some(layer.wrap(&in_key)?),
                in_iv: Some(in_iv.to_vec()),
                out_key: Some(layer.wrap(&out_key)?),
                out_iv: Some(out_iv.to_vec()),
            };
            let (sent, received) = (keystream(&out_key, &out_iv)?, keystream(&in_key, &in_iv)?);
            Ok((step(proof, Some(option)), Some(Codec::Aes { sent, received })))
        }
        layer => Ok((step(proof, None), wrapped(layer, MAX_CLIENT_FRAME))),
    }
}

/// Authenticates with a DataNode, which must offer one of `protection`.
pub async fn initiate<S: AsyncRead + AsyncWrite + Unpin>(
    mut stream: S,
    credentials: &Credentials,
    protection: &[Protection],
) -> io::Result<Protected<S>> {
    let Credentials { name, password } = credentials;
    stream.write_all(&MAGIC).await?;
    send(&mut stream, &step(Vec::new(), None)).await?;
    let challenge = receive(&mut stream).await?;
    let (password, challenge) = (password.as_bytes(), challenge.payload());
    let (client, response) =
        digest::Client::respond(PROTOCOL, SERVER_ID, protection, name, password, challenge)
            .map_err(io::Error::other)?;
    let aes = CipherOptionProto { suite: AES, ..CipherOptionProto::default() };
    send(&mut stream, &step(response, Some(aes))).await?;
    let last = receive(&mut stream).await?;
    let layer = client.finish(last.payload()).map_err(io::Error::other)?;
    let codec = match (layer, last.cipher_option.iter().find(|option| option.suite == AES)) {
        (Some(mut layer), Some(aes)) if layer.protection() == Protection::Privacy => {
            let mut open = |key, iv| keystream(&layer.unwrap(key).map_err(io::Error::other)?, iv);
            let sent = open(aes.in_key(), aes.in_iv())?;
            Some(Codec::Aes { sent, received: open(aes.out_key(), aes.out_iv())? })
        }
        (layer, _) => wrapped(layer, MAX_DATANODE_FRAME),
    };
    Ok(Protected::new(stream, codec))
}

fn wrapped(layer: Option<Layer>, max_frame: usize) -> Option<Codec> {
    layer.map(|layer| Codec::Wrapped { layer, max_frame })
}

fn step(payload: Vec<u8>, cipher: Option<CipherOptionProto>) -> Step {
    Step { payload: Some(payload), cipher_option: cipher.into_iter().collect(), ..Step::default() }
}

async fn send(stream: &mut (impl AsyncWrite + Unpin), step: &Step) -> io::Result<()> {
    stream.write_all(&step.encode_length_delimited_to_vec()).await?;
    stream.flush().await
}

async fn receive(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Step> {
    let step: Step = read_message(stream).await?;
    if step.status == i32::from(DataTransferEncryptorStatus::Success) {
        return Ok(step);
    }
    Err(io::Error::other(format!("the peer has ended the handshake: {:?}", step.message())))
}
