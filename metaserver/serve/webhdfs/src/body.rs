//! Bodies of responses: complete ones, and listings that are read while they are sent.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use http_body::{Frame, SizeHint};
use metafs_ports::{Client, MemoryReservation, UNRESERVED_MEMORY};
use tokio::sync::mpsc;

use crate::error::WebHdfsError;

/// Bytes with the reservation of their memory.
struct ReservedBytes {
    bytes: Bytes,
    _reservation: MemoryReservation,
}

impl AsRef<[u8]> for ReservedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Attaches a reservation to `bytes`. It is released when the bytes are sent.
pub(crate) fn with_reservation(bytes: Bytes, reservation: MemoryReservation) -> Bytes {
    Bytes::from_owner(ReservedBytes { bytes, _reservation: reservation })
}

/// Reserves memory for a response if it is a large one.
pub(crate) fn reserve(bytes: impl Into<Bytes>, client: &Client) -> Result<Bytes, WebHdfsError> {
    let bytes = bytes.into();
    if bytes.len() <= UNRESERVED_MEMORY {
        return Ok(bytes);
    }
    let mut reservation = client.reservation();
    if !reservation.try_resize(bytes.len()) {
        return Err(WebHdfsError::no_memory());
    }
    Ok(with_reservation(bytes, reservation))
}

/// The body of a response.
pub(crate) enum Body {
    /// A complete body. `None` once it is sent.
    Full(Option<Bytes>),
    /// Parts that are produced while the body is sent. An error closes the connection, because the
    /// status is already sent.
    Stream(mpsc::Receiver<io::Result<Bytes>>),
    /// Like `Stream`, with the length of all parts.
    Sized(mpsc::Receiver<io::Result<Bytes>>, u64),
    /// A page for browsers.
    Page(axum::body::Body),
}

impl Body {
    pub(crate) fn full(bytes: impl Into<Bytes>) -> Self {
        let bytes = bytes.into();
        Self::Full((!bytes.is_empty()).then_some(bytes))
    }

    /// Returns the length in bytes, if it is known.
    pub(crate) fn len(&self) -> Option<u64> {
        match self {
            Self::Full(bytes) => Some(bytes.as_ref().map_or(0, Bytes::len) as u64),
            Self::Sized(_, length) => Some(*length),
            Self::Stream(_) | Self::Page(_) => None,
        }
    }
}

impl http_body::Body for Body {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, io::Error>>> {
        match self.get_mut() {
            Self::Full(bytes) => Poll::Ready(bytes.take().map(|bytes| Ok(Frame::data(bytes)))),
            Self::Stream(parts) | Self::Sized(parts, _) => {
                parts.poll_recv(cx).map(|part| part.map(|part| part.map(Frame::data)))
            }
            Self::Page(page) => Pin::new(page)
                .poll_frame(cx)
                .map(|frame| frame.map(|frame| frame.map_err(io::Error::other))),
        }
    }

    fn is_end_stream(&self) -> bool {
        match self {
            Self::Full(bytes) => bytes.is_none(),
            Self::Stream(_) | Self::Sized(..) => false,
            Self::Page(page) => page.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Self::Full(_) | Self::Sized(..) => SizeHint::with_exact(self.len().unwrap_or_default()),
            Self::Stream(_) => SizeHint::default(),
            Self::Page(page) => page.size_hint(),
        }
    }
}
