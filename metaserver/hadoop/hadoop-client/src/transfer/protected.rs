//! A connection after its handshake.

use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};

use super::codec::Codec;

/// Bounds of the room for one read from the socket, in bytes. The reader's buffer decides.
const MIN_READ: usize = 1 << 10;
const MAX_READ: usize = 64 << 10;

/// A stream with the protection that its handshake has agreed on. Flush it after writing.
pub struct Protected<S> {
    stream: S,
    /// `None`: the bytes travel as they are.
    codec: Option<Codec>,
    received: BytesMut,
    decoded: Bytes,
    unsent: Bytes,
}

impl<S> Protected<S> {
    /// Returns a stream without any protection.
    pub fn plain(stream: S) -> Self {
        Self::new(stream, None)
    }

    pub(crate) fn new(stream: S, codec: Option<Codec>) -> Self {
        let (received, decoded, unsent) = Default::default();
        Self { stream, codec, received, decoded, unsent }
    }

    /// Whether the bytes travel as they are.
    pub fn is_plain(&self) -> bool {
        self.codec.is_none()
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Protected<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Self { stream, codec, received, decoded, .. } = self.get_mut();
        let Some(codec) = codec else { return Pin::new(stream).poll_read(cx, buf) };
        while decoded.is_empty() {
            if let Some(plain) = codec.decode(received)? {
                *decoded = plain;
                continue;
            }
            received.reserve(buf.remaining().clamp(MIN_READ, MAX_READ));
            if ready!(pin!(stream.read_buf(received)).poll(cx))? == 0 {
                return Poll::Ready(match received.is_empty() {
                    true => Ok(()),
                    false => Err(io::ErrorKind::UnexpectedEof.into()),
                });
            }
        }
        buf.put_slice(&decoded.split_to(decoded.len().min(buf.remaining())));
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> Protected<S> {
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.unsent.is_empty() {
            match ready!(Pin::new(&mut self.stream).poll_write(cx, &self.unsent))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                sent => self.unsent.advance(sent),
            }
        }
        // An idle connection keeps no buffer.
        self.unsent = Bytes::new();
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Protected<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_send(cx))?;
        let Some(codec) = self.codec.as_mut().filter(|_| !buf.is_empty()) else {
            return Pin::new(&mut self.stream).poll_write(cx, buf);
        };
        let (taken, encoded) = codec.encode(buf)?;
        self.unsent = encoded;
        Poll::Ready(Ok(taken))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(cx))?;
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(cx))?;
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
