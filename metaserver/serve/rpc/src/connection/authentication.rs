//! The handshake of a secure cluster: SASL with a token or with Kerberos, and then the context.
//!
//! The client asks what the server offers (NEGOTIATE), and starts one method (INITIATE). CHALLENGE
//! and RESPONSE follow until SUCCESS. The number of messages is fixed, and they share one deadline.

use std::net::IpAddr;
use std::time::Duration;
use std::{io, mem};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use futures::future::BoxFuture;
use metafs_auth::{AuthMethod, Identifier, Identity, audit, tokens};
use metafs_frontend::Backend;
use metafs_namespace::{ErrorKind, FsError};
use metafs_ports::{Client, UNRESERVED_MEMORY};
use metafs_sasl::gssapi::{self, Agreement};
use metafs_sasl::{Kerberos, SaslError, digest};
use prost::Message as _;
use tokio::time::{timeout, timeout_at};

use super::close_reason::CloseReason;
use super::exchange::Exchange;
use super::headers::{effective_identity, effective_user};
use super::input::Input;
use super::wrapping::Wrapping;
use crate::error::RpcError;
use crate::proto::common::rpc_sasl_proto::{SaslAuth, SaslState};
use crate::proto::common::{RpcRequestHeaderProto, RpcSaslProto};
use crate::server::RpcServer;
use crate::wire;

/// The server's name in DIGEST-MD5, whose protocol is empty.
const TOKEN_SERVER: &str = "default";

/// Time for a client without SASL to name its user for the audit log.
const NAME_TIMEOUT: Duration = Duration::from_secs(1);

/// What a client has claimed so far.
#[derive(Default)]
pub(super) struct Attempt {
    method: Option<AuthMethod>,
    user: Option<String>,
}

impl Attempt {
    pub(super) fn of(identity: &Identity) -> Self {
        let user = identity.principal.as_ref().unwrap_or(&identity.user);
        Self { method: Some(identity.method), user: Some(user.to_string()) }
    }

    /// Logs the failure. Clients without credentials or with a weaker protection just disconnect.
    pub(super) fn report(&self, server: &RpcServer, ip: IpAddr, reason: &CloseReason) {
        if let CloseReason::Fatal(error) = reason
            && matches!(error.kind, Some(ErrorKind::Standby | ErrorKind::Retriable))
        {
            return;
        }
        let method = self.method.unwrap_or(AuthMethod::Simple);
        let reason = match reason {
            CloseReason::Closed => {
                "the client has left: it may lack credentials, or have another \
                 hadoop.rpc.protection"
            }
            other => &other.to_string(),
        };
        server.metrics.unauthenticated.inc();
        tracing::warn!(peer = %ip, method = method.name(), reason, "an authentication has failed");
        if server.backend.settings().ok().is_none_or(|settings| settings.audit_log) {
            audit::log_unauthenticated(self.user.as_deref(), method, ip, "rpc");
        }
    }
}

/// Returns who the client is and for whom it wants to act, and the header of its context.
pub(super) fn authenticate<'a>(
    exchange: &'a mut Exchange<'_>,
    backend: &'a dyn Backend,
    client: &'a Client,
    uses_sasl: bool,
    attempt: &'a mut Attempt,
) -> BoxFuture<'a, Result<(Identity, RpcRequestHeaderProto), CloseReason>> {
    Box::pin(async move {
        let deadline = exchange.deadline;
        let mut negotiation = Negotiation { exchange, backend, attempt };
        if !uses_sasl {
            return Err(negotiation.refuse_simple().await);
        }
        timeout_at(deadline, negotiation.run(client)).await.map_err(io::Error::from)?
    })
}

struct Negotiation<'a, 'b> {
    exchange: &'a mut Exchange<'b>,
    backend: &'a dyn Backend,
    attempt: &'a mut Attempt,
}

impl Negotiation<'_, '_> {
    async fn run(
        &mut self,
        client: &Client,
    ) -> Result<(Identity, RpcRequestHeaderProto), CloseReason> {
        let security = self.backend.security();
        let digest = digest::Server::new("", TOKEN_SERVER, &security.protection);
        let token = self.agree_on_method(&digest).await?;
        let (identity, Agreement { layer, allows_unwrapped }) = match &security.kerberos {
            Some(kerberos) if self.attempt.method == Some(AuthMethod::Kerberos) => {
                self.check_ticket(kerberos, token).await?
            }
            _ => self.check_token(digest, token).await?,
        };
        if let Some(layer) = layer {
            let transport = &mut *self.exchange.transport;
            // SUCCESS itself is not wrapped.
            transport.flush().await?;
            let input = mem::replace(&mut transport.input, Input::new(UNRESERVED_MEMORY));
            let wrapping = Wrapping::new(layer, allows_unwrapped, input, client.reservation());
            transport.stream.wrapping = Some(Box::new(wrapping));
        }
        let (context, header) = match self.exchange.receive_context().await {
            Err(reason) if reason.is_unprotected() => {
                Err(self.fail(RpcError::sasl(reason.to_string())))
            }
            other => other,
        }?;
        let rules = security.kerberos.as_ref().map(|kerberos| &kerberos.rules);
        match effective_identity(identity, &context, rules) {
            Ok(identity) => Ok((identity, header)),
            Err(error) => Err(self.exchange.send_error(header, RpcError::unauthenticated(error))),
        }
    }

    async fn refuse_simple(&mut self) -> CloseReason {
        let error = RpcError::unauthenticated(self.not_enabled("SIMPLE"));
        let reason = self.exchange.send_error(wire::call_header(&[], wire::NO_CALL, -1), error);
        if let Ok(Ok((context, _))) = timeout(NAME_TIMEOUT, self.exchange.receive_context()).await {
            self.attempt.user = effective_user(&context).map(str::to_owned);
        }
        reason
    }

    /// The message has Hadoop's words, which programs match.
    fn not_enabled(&self, method: &str) -> FsError {
        let more = if self.backend.security().kerberos.is_some() { ", KERBEROS" } else { "" };
        let message = format!("{method} authentication is not enabled.  Available:[TOKEN{more}]");
        FsError::new(ErrorKind::AccessControl, message)
    }

    /// Sets the method of the attempt, and returns the client's first token.
    async fn agree_on_method(&mut self, digest: &digest::Server) -> Result<Vec<u8>, CloseReason> {
        let offers = offers(digest, self.backend.security().kerberos.as_ref());
        let mut message = self.receive(&[SaslState::Negotiate, SaslState::Initiate]).await?;
        // A client may guess the method. After a wrong guess it gets the offers too.
        if chosen(&message, &offers).is_none() {
            let auths = offers.iter().map(|(_, auth)| auth.clone()).collect();
            self.send(SaslState::Negotiate, None, auths);
            message = self.receive(&[SaslState::Initiate]).await?;
        }
        self.attempt.method = chosen(&message, &offers);
        if self.attempt.method.is_none() {
            let method = message.auths.first().map_or("SIMPLE", |auth| &auth.method);
            return Err(self.refuse(self.not_enabled(&format!("{method:.20}"))));
        }
        Ok(message.token.unwrap_or_default())
    }

    async fn check_token(
        &mut self,
        digest: digest::Server,
        mut response: Vec<u8>,
    ) -> Result<(Identity, Agreement), CloseReason> {
        if response.is_empty() {
            response = self.challenge(digest.challenge()).await?;
        }
        let claim = digest.read(&response).map_err(|error| self.fail(error))?;
        let identifier = BASE64_STANDARD.decode(claim.user()).map_err(|_| {
            self.refuse(FsError::new(ErrorKind::InvalidToken, "The identifier is not in Base64"))
        })?;
        self.attempt.user = Identifier::decode(&identifier).ok().map(|claimed| claimed.owner);
        let found = tokens::password(self.backend, &identifier).await;
        let (identity, password) = found.map_err(|error| self.refuse(error))?;
        let password = BASE64_STANDARD.encode(password);
        let (proof, layer) = claim.verify(password.as_bytes()).map_err(|error| self.fail(error))?;
        self.send(SaslState::Success, Some(proof), Vec::new());
        Ok((identity, Agreement { layer, allows_unwrapped: false }))
    }

    async fn check_ticket(
        &mut self,
        kerberos: &Kerberos,
        mut token: Vec<u8>,
    ) -> Result<(Identity, Agreement), CloseReason> {
        if token.is_empty() {
            token = self.challenge(Vec::new()).await?;
        }
        let accepted = kerberos.acceptor.accept(token).await;
        let mut client = accepted.map_err(|error| self.fail(SaslError::from(error)))?;
        self.attempt.user = Some(client.principal.clone());
        let identity = Identity::kerberos(&kerberos.rules, &client.principal, None)
            .map_err(|error| self.refuse(error))?;
        if !client.reply.is_empty() {
            self.challenge(mem::take(&mut client.reply)).await?;
        }
        let allowed = &self.backend.security().protection;
        let offer = gssapi::offer(&mut client, allowed).map_err(|error| self.fail(error))?;
        let choice = self.challenge(offer).await?;
        let agreement =
            gssapi::agree(client, allowed, &choice).map_err(|error| self.fail(error))?;
        self.send(SaslState::Success, None, Vec::new());
        Ok((identity, agreement))
    }

    /// Sends a challenge, and returns the response.
    async fn challenge(&mut self, token: Vec<u8>) -> Result<Vec<u8>, CloseReason> {
        self.send(SaslState::Challenge, Some(token), Vec::new());
        Ok(self.receive(&[SaslState::Response]).await?.token.unwrap_or_default())
    }

    async fn receive(&mut self, expected: &[SaslState]) -> Result<RpcSaslProto, CloseReason> {
        let (header, mut frame) = self.exchange.next_request().await?;
        match wire::take_message::<RpcSaslProto>(&mut frame) {
            Ok(mut message)
                if header.call_id == wire::SASL_CALL && expected.contains(&message.state()) =>
            {
                // One is valid. Many would take far more memory than their frame.
                message.auths.truncate(2);
                message.auths.shrink_to_fit();
                Ok(message)
            }
            _ => {
                let message = format!("SASL is not complete: the server expects {expected:?}");
                Err(self.fail(RpcError::sasl(message)))
            }
        }
    }

    fn send(&mut self, state: SaslState, token: Option<Vec<u8>>, auths: Vec<SaslAuth>) {
        let message = RpcSaslProto { version: None, state: state.into(), token, auths };
        self.exchange.send(sasl_header(), Ok(&message.encode_to_vec()));
    }

    fn fail(&mut self, error: impl Into<RpcError>) -> CloseReason {
        self.exchange.send_error(sasl_header(), error.into())
    }

    fn refuse(&mut self, error: FsError) -> CloseReason {
        self.fail(RpcError::unauthenticated(error))
    }
}

fn sasl_header() -> RpcRequestHeaderProto {
    wire::call_header(&[], wire::SASL_CALL, -1)
}

/// Returns the methods. A client takes the first one for which it has credentials.
fn offers(digest: &digest::Server, kerberos: Option<&Kerberos>) -> Vec<(AuthMethod, SaslAuth)> {
    let offer =
        |method: AuthMethod, mechanism: &str, (protocol, server): (&str, &str), challenge| {
            let (protocol, server_id) = (Some(protocol.into()), Some(server.into()));
            let (name, mechanism) = (method.name().into(), mechanism.into());
            (method, SaslAuth { method: name, mechanism, protocol, server_id, challenge })
        };
    let token =
        offer(AuthMethod::Token, "DIGEST-MD5", ("", TOKEN_SERVER), Some(digest.challenge()));
    let principal = kerberos.map(|kerberos| kerberos.acceptor.service_and_host());
    let ticket = principal.map(|principal| offer(AuthMethod::Kerberos, "GSSAPI", principal, None));
    [token].into_iter().chain(ticket).collect()
}

/// Returns the offered method that `message` starts.
fn chosen(message: &RpcSaslProto, offers: &[(AuthMethod, SaslAuth)]) -> Option<AuthMethod> {
    let (SaslState::Initiate, [auth]) = (message.state(), &message.auths[..]) else { return None };
    let is_same =
        |offer: &SaslAuth| offer.method == auth.method && offer.mechanism == auth.mechanism;
    offers.iter().find(|(_, offer)| is_same(offer)).map(|(method, _)| *method)
}
