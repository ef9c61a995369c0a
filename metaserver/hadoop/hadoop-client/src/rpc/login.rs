//! Authenticates a new connection.

use std::io;
use std::path::Path;

use metafs_gssapi::{Context, Identity};
use metafs_hadoop_proto::common::rpc_sasl_proto::{SaslAuth, SaslState};
use metafs_hadoop_proto::common::{RpcSaslProto, TokenProto};
use metafs_sasl::{Layer, Protection, digest, gssapi};
use tokio::io::{AsyncRead, AsyncWrite};

use super::channel::{Channel, sasl};
use super::wire;
use crate::credentials::Credentials;

/// How a client proves who it is.
#[derive(Clone, Copy)]
pub enum Login<'a> {
    /// The server believes the user's name.
    Simple,
    /// DIGEST-MD5. The server must offer one of `protection`.
    Token { token: &'a TokenProto, protection: &'a [Protection] },
    /// This blocks the thread while it calls the KDC. It accepts any principal of `realm` that the
    /// server names as its own.
    Kerberos { keytab: &'a Path, principal: &'a str, realm: &'a str, protection: Protection },
    /// Kerberos, without blocking. The server must offer one of `protection`. It names the `_HOST`
    /// in its principal `service`, or without that the whole principal.
    Ticket { identity: &'a Identity, service: Option<&'a str>, protection: &'a [Protection] },
}

impl Login<'_> {
    /// Sends the header of the connection, and authenticates.
    pub(super) async fn run(
        self,
        channel: &mut Channel<impl AsyncRead + AsyncWrite + Unpin>,
    ) -> io::Result<Option<Layer>> {
        match self {
            Self::Simple => channel.send(&wire::connection_header()).await.map(|()| None),
            Self::Token { token, protection } => {
                let Credentials { name, password } = token.into();
                let mut auth = negotiate(channel, "TOKEN").await?;
                let challenge = auth.challenge.take().unwrap_or_default();
                let (protocol, host, secret) =
                    (auth.protocol(), auth.server_id(), password.as_bytes());
                let (client, response) =
                    digest::Client::respond(protocol, host, protection, &name, secret, &challenge)
                        .map_err(io::Error::other)?;
                let success = channel.exchange(initiate(auth, response)).await?;
                client.finish(success.token()).map_err(io::Error::other)
            }
            Self::Kerberos { keytab, principal, realm, protection } => {
                let auth = negotiate(channel, "KERBEROS").await?;
                let service = format!("{}/{}@{realm}", auth.protocol(), auth.server_id());
                let (context, ticket) =
                    Context::initiate(keytab, principal, &service).map_err(io::Error::other)?;
                let offer = channel.exchange(initiate(auth, ticket)).await?;
                let (choice, layer) =
                    gssapi::choose(context, protection, offer.token()).map_err(io::Error::other)?;
                confirm(channel, choice).await.map(|()| layer)
            }
            Self::Ticket { identity, service, protection } => {
                let auth = negotiate(channel, "KERBEROS").await?;
                let service = match service {
                    Some(pattern) => pattern.replace("_HOST", auth.server_id()),
                    None => format!("{}/{}", auth.protocol(), auth.server_id()),
                };
                let identity = identity.clone();
                let login = tokio::task::spawn_blocking(move || identity.initiate(&service));
                let (context, ticket) = login.await?.map_err(io::Error::other)?;
                let offer = channel.exchange(initiate(auth, ticket)).await?;
                let (choice, layer) = gssapi::choose_among(context, protection, offer.token())
                    .map_err(io::Error::other)?;
                confirm(channel, choice).await.map(|()| layer)
            }
        }
    }
}

/// Sends the choice of a protection, which ends a login with Kerberos.
async fn confirm(
    channel: &mut Channel<impl AsyncRead + AsyncWrite + Unpin>,
    choice: Vec<u8>,
) -> io::Result<()> {
    match channel.exchange(sasl(SaslState::Response, Some(choice))).await?.state() {
        SaslState::Success => Ok(()),
        state => Err(io::Error::other(format!("SASL ends with {state:?}"))),
    }
}

/// Returns the server's offer of `method`.
async fn negotiate(
    channel: &mut Channel<impl AsyncRead + AsyncWrite + Unpin>,
    method: &str,
) -> io::Result<SaslAuth> {
    let mut header = wire::connection_header();
    header[wire::HEADER_LEN - 1] = wire::AUTH_SASL;
    channel.send(&header).await?;
    let offers = channel.exchange(sasl(SaslState::Negotiate, None)).await?.auths;
    let missing = || io::Error::other(format!("the server does not offer {method} authentication"));
    offers.into_iter().find(|auth| auth.method == method).ok_or_else(missing)
}

fn initiate(auth: SaslAuth, token: Vec<u8>) -> RpcSaslProto {
    RpcSaslProto { auths: vec![auth], ..sasl(SaslState::Initiate, Some(token)) }
}
