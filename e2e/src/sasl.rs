//! The client's side of Hadoop RPC with Kerberos, for the benchmark.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use bytes::{Bytes, BytesMut};
use metafs_gssapi::Context;
use metafs_rpc::proto::common::rpc_sasl_proto::SaslState;
use metafs_rpc::proto::common::{RpcResponseHeaderProto, RpcSaslProto};
use metafs_rpc::wire;
use metafs_sasl::Layer;
pub use metafs_sasl::Protection;
use prost::Message as _;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::kdc::{REALM, USERS};
use crate::security::Security;

/// Kerberos in this process.
///
/// The library reads one configuration file, and each login copies that of its KDC there. So all
/// connections to one cluster must end before the first one to another starts.
#[derive(Clone, Debug)]
pub struct Kerberos {
    pub protection: Protection,
    dir: Arc<TempDir>,
}

impl Kerberos {
    /// The process must not have a second thread yet.
    pub fn new(protection: Protection) -> anyhow::Result<Self> {
        let dir = TempDir::with_prefix("metafs-kerberos-")?;
        metafs_gssapi::use_config(&dir.path().join("krb5.conf"))?;
        Ok(Self { protection, dir: Arc::new(dir) })
    }

    /// `None` if the user is not one of [`USERS`].
    pub fn login(&self, security: &Security, user: &str) -> Option<Login> {
        let (user, principal) = USERS.into_iter().find(|(name, _)| *name == user)?;
        let keytab = security.dir().join(format!("{user}.keytab"));
        Some(Login { kerberos: self.clone(), keytab, principal })
    }
}

/// A user of one cluster.
#[derive(Clone, Debug)]
pub struct Login {
    kerberos: Kerberos,
    keytab: PathBuf,
    pub principal: &'static str,
}

impl Login {
    /// Sends the header of a new connection, and authenticates. The context comes next.
    pub async fn authenticate(&self, stream: &mut TcpStream) -> anyhow::Result<Option<Wrapper>> {
        let Kerberos { protection, dir } = &self.kerberos;
        std::fs::copy(self.keytab.with_file_name("krb5.conf"), dir.path().join("krb5.conf"))?;
        let mut header = wire::connection_header();
        header[wire::HEADER_LEN - 1] = wire::AUTH_SASL;
        stream.write_all(&header).await?;

        let mut auths = exchange(stream, message(SaslState::Negotiate, None)).await?.auths;
        auths.retain(|auth| auth.method == "KERBEROS");
        let auth = auths.first().context("the server does not offer Kerberos")?;
        let service = format!("{}/{}@{REALM}", auth.protocol(), auth.server_id());
        let (context, ticket) = Context::initiate(&self.keytab, self.principal, &service)?;
        let initiate = RpcSaslProto { auths, ..message(SaslState::Initiate, Some(ticket)) };
        let offer = exchange(stream, initiate).await?;
        let (choice, layer) = metafs_sasl::gssapi::choose(context, *protection, offer.token())?;
        let state = exchange(stream, message(SaslState::Response, Some(choice))).await?.state();
        ensure!(state == SaslState::Success, "SASL ends with {state:?}");
        Ok(layer.map(|layer| Wrapper { layer, input: BytesMut::new() }))
    }
}

/// Signs or encrypts all that follows the authentication.
#[derive(Debug)]
pub struct Wrapper {
    layer: Layer,
    input: BytesMut,
}

impl Wrapper {
    pub async fn write(&mut self, stream: &mut TcpStream, plain: &[u8]) -> anyhow::Result<()> {
        let mut out = BytesMut::new();
        for piece in plain.chunks(self.layer.max_plain()) {
            put(&mut out, &message(SaslState::Wrap, Some(self.layer.wrap(piece)?)));
        }
        Ok(stream.write_all(&out).await?)
    }

    /// Reads once, and appends what is complete to `plain`. Cancelling this loses nothing.
    pub async fn read(
        &mut self,
        stream: &mut TcpStream,
        plain: &mut BytesMut,
    ) -> anyhow::Result<()> {
        fill(stream, &mut self.input).await?;
        while let Some(frame) = take_frame(&mut self.input) {
            plain.extend_from_slice(&self.layer.unwrap(parse(frame)?.token())?);
        }
        Ok(())
    }
}

/// Reads at least one byte.
pub async fn fill(stream: &mut TcpStream, input: &mut BytesMut) -> std::io::Result<()> {
    input.reserve(4096);
    match stream.read_buf(input).await? {
        0 => Err(std::io::ErrorKind::UnexpectedEof.into()),
        _ => Ok(()),
    }
}

/// Takes the first frame if it is complete, and drops its length.
pub fn take_frame(input: &mut BytesMut) -> Option<Bytes> {
    let end = 4 + u32::from_be_bytes(*input.first_chunk()?) as usize;
    (input.len() >= end).then(|| input.split_to(end).freeze().slice(4..))
}

fn message(state: SaslState, token: Option<Vec<u8>>) -> RpcSaslProto {
    RpcSaslProto { state: state.into(), token, ..Default::default() }
}

fn put(out: &mut BytesMut, message: &RpcSaslProto) {
    let header = wire::call_header(&[], wire::SASL_CALL, -1);
    wire::put_request(out, &header, &[&message.encode_to_vec()]);
}

fn parse(mut frame: Bytes) -> anyhow::Result<RpcSaslProto> {
    let header: RpcResponseHeaderProto = wire::take_message(&mut frame)?;
    let class = header.exception_class_name();
    ensure!(class.is_empty(), "{class}: {}", header.error_msg());
    Ok(wire::take_message(&mut frame)?)
}

async fn exchange(stream: &mut TcpStream, request: RpcSaslProto) -> anyhow::Result<RpcSaslProto> {
    let mut out = BytesMut::new();
    put(&mut out, &request);
    stream.write_all(&out).await?;
    let mut frame = vec![0; stream.read_u32().await? as usize];
    stream.read_exact(&mut frame).await?;
    parse(frame.into())
}
