//! Frames on a socket, which SASL may sign or encrypt.

use std::io;

use bytes::{Bytes, BytesMut};
use metafs_hadoop_proto::common::RpcSaslProto;
use metafs_hadoop_proto::common::rpc_sasl_proto::SaslState;
use metafs_sasl::Layer;
use prost::Message;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use super::response::Response;
use super::wire;

/// Minimum room for one read from the socket, in bytes.
const MIN_READ: usize = 4 << 10;

#[derive(Debug)]
pub(super) struct Channel<S> {
    stream: S,
    max_frame: usize,
    layer: Option<Layer>,
    /// What the layer has not checked yet.
    wrapped: BytesMut,
    pub input: BytesMut,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Channel<S> {
    pub fn new(stream: S, max_frame: usize) -> Self {
        Self { stream, max_frame, layer: None, wrapped: BytesMut::new(), input: BytesMut::new() }
    }

    /// Protects all further frames, also those that have arrived already.
    pub fn protect(&mut self, layer: Layer) {
        (self.layer, self.wrapped) = (Some(layer), self.input.split());
    }

    pub async fn send(&mut self, frames: &[u8]) -> io::Result<()> {
        let Some(layer) = &mut self.layer else { return self.stream.write_all(frames).await };
        let mut out = BytesMut::new();
        for piece in frames.chunks(layer.max_plain()) {
            let token = layer.wrap(piece).map_err(io::Error::other)?;
            put_sasl(&mut out, &sasl(SaslState::Wrap, Some(token)));
        }
        self.stream.write_all(&out).await
    }

    /// Reads from the socket once. Cancelling this loses nothing.
    pub async fn fill(&mut self) -> io::Result<()> {
        let buffer = if self.layer.is_some() { &mut self.wrapped } else { &mut self.input };
        buffer.reserve(MIN_READ);
        if self.stream.read_buf(buffer).await? == 0 {
            let message = "the server has closed the connection";
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, message));
        }
        let Some(layer) = &mut self.layer else { return Ok(()) };
        while let Some(frame) = take_frame(&mut self.wrapped, self.max_frame)? {
            let message = Response::<RpcSaslProto>::decode(&frame)?.result?;
            self.input.extend_from_slice(&layer.unwrap(message.token()).map_err(io::Error::other)?);
        }
        Ok(())
    }

    pub async fn receive<M: Message + Default>(&mut self) -> io::Result<Response<M>> {
        loop {
            match take_frame(&mut self.input, self.max_frame)? {
                Some(frame) => return Response::decode(&frame),
                None => self.fill().await?,
            }
        }
    }

    /// Runs one step of an authentication.
    pub async fn exchange(&mut self, message: RpcSaslProto) -> io::Result<RpcSaslProto> {
        let mut out = BytesMut::new();
        put_sasl(&mut out, &message);
        self.send(&out).await?;
        Ok(self.receive().await?.result?)
    }
}

pub(super) fn sasl(state: SaslState, token: Option<Vec<u8>>) -> RpcSaslProto {
    RpcSaslProto { state: state.into(), token, ..RpcSaslProto::default() }
}

fn put_sasl(out: &mut BytesMut, message: &RpcSaslProto) {
    let header = wire::call_header(&[], wire::SASL_CALL, -1);
    wire::put_request(out, &header, &[&message.encode_to_vec()]);
}

/// Takes the first frame if it is complete, and drops its length.
fn take_frame(input: &mut BytesMut, max_frame: usize) -> io::Result<Option<Bytes>> {
    let Some(length) = input.first_chunk() else { return Ok(None) };
    let length = u32::from_be_bytes(*length) as usize;
    if length > max_frame {
        let message = format!("a response has {length} bytes, and the limit is {max_frame}");
        return Err(io::Error::other(message));
    }
    Ok((input.len() - 4 >= length).then(|| input.split_to(4 + length).freeze().slice(4..)))
}
