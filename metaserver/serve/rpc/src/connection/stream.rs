//! A socket that may carry wrapped messages.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, ReadBuf};
use tokio::net::TcpStream;

use super::wrapping::Wrapping;

pub(super) struct Stream {
    pub(super) socket: TcpStream,
    /// Set once SASL has agreed on integrity or privacy.
    pub(super) wrapping: Option<Box<Wrapping>>,
}

impl AsyncRead for Stream {
    #[inline]
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Self { socket, wrapping } = self.get_mut();
        match wrapping {
            None => Pin::new(socket).poll_read(cx, buffer),
            Some(wrapping) => wrapping.poll_read(socket, cx, buffer),
        }
    }
}
