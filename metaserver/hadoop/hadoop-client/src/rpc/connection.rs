//! A connection of Hadoop RPC.

use std::io;

use bytes::BytesMut;
use metafs_hadoop_proto::common::{
    IpcConnectionContextProto, RpcRequestHeaderProto, UserInformationProto,
};
use prost::Message;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use super::channel::Channel;
use super::login::Login;
use super::response::Response;
use super::wire;

/// How a connection starts.
pub struct Options<'a> {
    pub protocol: &'a str,
    pub login: Login<'a>,
    /// `None`: the login names the user.
    pub user: Option<&'a str>,
    /// The proxy user that acts for the user.
    pub real_user: Option<&'a str>,
    /// The header of the connection context.
    pub header: RpcRequestHeaderProto,
    /// Maximum size of a response in bytes.
    pub max_response: usize,
}

impl<'a> Options<'a> {
    /// Has the header and the limit of Hadoop's client (ipc.maximum.response.length).
    pub fn new(protocol: &'a str, client_id: &[u8; 16], login: Login<'a>) -> Self {
        let header = wire::call_header(client_id, wire::CONTEXT_CALL, -1);
        Self { protocol, login, user: None, real_user: None, header, max_response: 128 << 20 }
    }
}

/// An authenticated connection. Drop it after an [`io::Error`].
///
/// [`Self::send`] and [`Self::receive`] make one call at a time. A caller with many calls in flight
/// encodes and decodes their frames itself, with [`Self::send_frames`] and [`Self::fill`].
#[derive(Debug)]
pub struct Connection<S = TcpStream>(Channel<S>);

impl<S: AsyncRead + AsyncWrite + Unpin> Connection<S> {
    /// Authenticates, and sends the connection context.
    pub async fn open(stream: S, options: Options<'_>) -> io::Result<Self> {
        let mut channel = Channel::new(stream, options.max_response);
        if let Some(layer) = Box::pin(options.login.run(&mut channel)).await? {
            channel.protect(layer);
        }
        let user_info = options.user.map(|user| UserInformationProto {
            effective_user: Some(user.to_owned()),
            real_user: options.real_user.map(str::to_owned),
        });
        let context =
            IpcConnectionContextProto { user_info, protocol: Some(options.protocol.to_owned()) };
        let mut out = BytesMut::new();
        wire::put_request(&mut out, &options.header, &[&context.encode_to_vec()]);
        channel.send(&out).await?;
        Ok(Self(channel))
    }

    /// Sends a call. [`wire::call_header`] makes its header.
    pub async fn send(
        &mut self,
        header: &RpcRequestHeaderProto,
        protocol: &str,
        method: &str,
        request: &impl Message,
    ) -> io::Result<()> {
        let mut out = BytesMut::new();
        wire::put_call(&mut out, header, protocol, method, &request.encode_to_vec());
        self.0.send(&out).await
    }

    /// Returns the next response, which must be that of `call_id`.
    pub async fn receive<M: Message + Default>(&mut self, call_id: i32) -> io::Result<Response<M>> {
        let response = self.0.receive().await?;
        match response {
            _ if response.call_id == call_id => Ok(response),
            // The server has refused the whole connection.
            Response { result: Err(exception), .. } => Err(exception.into()),
            Response { call_id: other, .. } => {
                Err(io::Error::other(format!("the response is for call {other}, not {call_id}")))
            }
        }
    }

    /// Sends calls that are encoded already.
    pub fn send_frames(&mut self, frames: &[u8]) -> impl Future<Output = io::Result<()>> {
        self.0.send(frames)
    }

    /// Reads from the socket once, and appends to [`Self::input`]. Cancelling this loses nothing.
    pub fn fill(&mut self) -> impl Future<Output = io::Result<()>> {
        self.0.fill()
    }

    /// Returns the received frames. The last one may be incomplete.
    pub fn input(&mut self) -> &mut BytesMut {
        &mut self.0.input
    }
}
