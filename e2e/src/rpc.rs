//! A small client of Hadoop RPC for tests. Each connection has one call at a time.
//!
//! It sends the same as Hadoop's client: client ids, call ids, retry counts and state ids. It
//! returns exceptions unchanged, and retries nothing.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, bail};
use bytes::{Bytes, BytesMut};
use metafs_rpc::proto::common::rpc_response_header_proto::RpcStatusProto;
use metafs_rpc::proto::common::{
    IpcConnectionContextProto, RpcResponseHeaderProto, UserInformationProto,
};
use metafs_rpc::proto::hdfs::{CreateRequestProto, FsPermissionProto};
use metafs_rpc::wire;
use prost::Message;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::sasl::{self, Login, Wrapper};

/// The protocol of file system operations.
pub const CLIENT_PROTOCOL: &str = "org.apache.hadoop.hdfs.protocol.ClientProtocol";

/// An exception in a response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{class}: {message}")]
pub struct Exception {
    /// The full name of the Java class.
    pub class: String,
    pub message: String,
}

impl Exception {
    /// The name of the class without its package.
    pub fn name(&self) -> &str {
        self.class.rsplit(['.', '$']).next().unwrap_or(&self.class)
    }
}

/// The identity of a client. All its connections share call ids and the newest state id.
#[derive(Clone, Debug)]
pub struct Session {
    /// The proxy user that acts for the user.
    pub real_user: Option<String>,
    user: String,
    login: Option<Login>,
    client_id: [u8; 16],
    last_call_id: i32,
    /// The newest state id in any response. Requests contain it.
    ///
    /// With `None`, they contain none, like those of clients without ObserverReadProxyProvider.
    pub state_id: Option<i64>,
    /// Timeout of connecting and of each response.
    pub timeout: Duration,
    /// The retry count in the header of the context.
    context_retries: Option<i32>,
}

impl Session {
    /// Creates a client that keeps state ids.
    pub fn new(user: &str) -> Self {
        Self {
            real_user: None,
            user: user.to_owned(),
            login: None,
            client_id: *uuid::Uuid::new_v4().as_bytes(),
            last_call_id: 0,
            state_id: Some(i64::MIN),
            timeout: Duration::from_secs(20),
            context_retries: Some(-1),
        }
    }

    /// Like [`Self::new`]. The calls of a later session with this id count as retries.
    pub fn with_client_id(user: &str, client_id: [u8; 16]) -> Self {
        Self { client_id, ..Self::new(user) }
    }

    /// Creates a client that the servers take for the Go client.
    pub fn like_go(user: &str) -> Self {
        let client_id = uuid::Uuid::new_v4().as_bytes().map(|byte| b'a' + byte % 26);
        Self { client_id, state_id: None, context_retries: None, ..Self::new(user) }
    }

    /// With a login, the client is its user, and uses Kerberos.
    pub fn with_login(self, login: Option<Login>) -> Self {
        let user = login.as_ref().map_or(self.user, |login| login.principal.to_owned());
        Self { user, login, ..self }
    }

    /// Returns the id of a new call. All its retries use the same id.
    pub fn new_call_id(&mut self) -> i32 {
        self.last_call_id += 1;
        self.last_call_id
    }
}

#[derive(Debug)]
pub struct Connection {
    stream: TcpStream,
    wrapper: Option<Wrapper>,
    input: BytesMut,
}

impl Connection {
    /// Connects and sends the connection context.
    pub async fn open(session: &Session, server: SocketAddr) -> anyhow::Result<Self> {
        let mut stream =
            timeout(session.timeout, TcpStream::connect(server)).await.context("connecting")??;
        stream.set_nodelay(true)?;
        let (wrapper, mut out) = match &session.login {
            Some(login) => (Box::pin(login.authenticate(&mut stream)).await?, BytesMut::new()),
            None => (None, BytesMut::from(&wire::connection_header()[..])),
        };
        let context = IpcConnectionContextProto {
            user_info: Some(UserInformationProto {
                effective_user: Some(session.user.clone()),
                real_user: session.real_user.clone(),
            }),
            protocol: Some(CLIENT_PROTOCOL.to_owned()),
        };
        let mut header = wire::call_header(&session.client_id, wire::CONTEXT_CALL, -1);
        header.retry_count = session.context_retries;
        wire::put_request(&mut out, &header, &[&context.encode_to_vec()]);
        let mut connection = Self { stream, wrapper, input: BytesMut::new() };
        connection.write(&out).await?;
        Ok(connection)
    }

    /// Calls a method of [`CLIENT_PROTOCOL`].
    ///
    /// The outer error means that the connection is unusable. The inner one is the response.
    pub async fn call<A: Message + Default>(
        &mut self,
        session: &mut Session,
        method: &str,
        request: &impl Message,
    ) -> anyhow::Result<Result<A, Exception>> {
        let call_id = session.new_call_id();
        self.call_with_id(session, call_id, 0, CLIENT_PROTOCOL, method, request).await
    }

    /// Like [`Self::call`], with a given call id, retry count and protocol.
    pub async fn call_with_id<A: Message + Default>(
        &mut self,
        session: &mut Session,
        call_id: i32,
        retry: i32,
        protocol: &str,
        method: &str,
        request: &impl Message,
    ) -> anyhow::Result<Result<A, Exception>> {
        self.send(session, call_id, retry, protocol, method, request).await?;
        let (header, body) =
            timeout(session.timeout, self.receive()).await.context(method.to_owned())??;
        if header.call_id != call_id.cast_unsigned() {
            bail!("{method}: the response is for call {}, not {call_id}", header.call_id);
        }
        if let (Some(newest), Some(state_id)) = (session.state_id, header.state_id) {
            session.state_id = Some(newest.max(state_id));
        }
        match header.status() {
            RpcStatusProto::Success => {
                Ok(Ok(A::decode(body.context("the response has no body")?)?))
            }
            RpcStatusProto::Error | RpcStatusProto::Fatal => Ok(Err(Exception {
                class: header.exception_class_name.unwrap_or_default(),
                message: header.error_msg.unwrap_or_default(),
            })),
        }
    }

    /// Sends a request without reading the response.
    pub async fn send(
        &mut self,
        session: &Session,
        call_id: i32,
        retry: i32,
        protocol: &str,
        method: &str,
        request: &impl Message,
    ) -> anyhow::Result<()> {
        let mut header = wire::call_header(&session.client_id, call_id, retry);
        header.state_id = session.state_id;
        let mut out = BytesMut::new();
        wire::put_call(&mut out, &header, protocol, method, &request.encode_to_vec());
        self.write(&out).await
    }

    async fn write(&mut self, bytes: &[u8]) -> anyhow::Result<()> {
        match &mut self.wrapper {
            Some(wrapper) => wrapper.write(&mut self.stream, bytes).await,
            None => Ok(self.stream.write_all(bytes).await?),
        }
    }

    async fn receive(&mut self) -> anyhow::Result<(RpcResponseHeaderProto, Option<Bytes>)> {
        let mut frame = loop {
            match (sasl::take_frame(&mut self.input), &mut self.wrapper) {
                (Some(frame), _) => break frame,
                (None, Some(wrapper)) => wrapper.read(&mut self.stream, &mut self.input).await?,
                (None, None) => sasl::fill(&mut self.stream, &mut self.input).await?,
            }
        };
        let header: RpcResponseHeaderProto = wire::take_message(&mut frame)?;
        let body = if frame.is_empty() { None } else { Some(wire::take(&mut frame)?) };
        Ok((header, body))
    }
}

/// CreateFlag.CREATE.
pub const CREATE: u32 = 1;

/// Returns the request that creates a file, without its path.
pub fn create_request(client_name: &str) -> CreateRequestProto {
    CreateRequestProto {
        masked: FsPermissionProto { perm: 0o644 },
        client_name: client_name.to_owned(),
        create_flag: CREATE,
        create_parent: true,
        replication: 3,
        block_size: 128 << 20,
        unmasked: Some(FsPermissionProto { perm: 0o666 }),
        ..CreateRequestProto::default()
    }
}
