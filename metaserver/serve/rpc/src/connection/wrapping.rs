//! Integrity and privacy: the frames of a connection travel inside SASL's messages WRAP.
//!
//! A wrapped piece has any part of the stream of frames. Hadoop's clients never split a frame,
//! whatever size was agreed on, and the Go client cannot read a response that is split.

use std::io;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, Bytes, BytesMut};
use metafs_ports::{MAX_REQUEST_COPIES, MemoryReservation};
use metafs_sasl::{Layer, MAX_WRAPPED};
use prost::Message as _;
use tokio::io::ReadBuf;
use tokio::net::TcpStream;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::headers::parse_header;
use super::input::{Input, NextFrame};
use crate::proto::common::rpc_sasl_proto::SaslState;
use crate::proto::common::{RpcResponseHeaderProto, RpcSaslProto};
use crate::wire;

/// Size of a piece from which other connections do not wait for its encryption.
const LARGE_PIECE: usize = 32 << 10;

/// A turn may use so many times the shared memory, which is half of the server's.
const TURN_FACTOR: usize = 4;

/// A piece that is unwrapped where it arrived still needs room for the call that reads it.
const COPIES_IN_PLACE: usize = 2;

/// The fields of [`RpcSaslProto`] that a WRAP has. The token shares the memory of its frame.
#[derive(prost::Message)]
struct Wrap {
    #[prost(int32, tag = "2")]
    state: i32,
    #[prost(bytes = "bytes", optional, tag = "3")]
    token: Option<Bytes>,
}

pub(super) struct Wrapping {
    layer: Layer,
    /// See [`metafs_sasl::gssapi::Agreement::allows_unwrapped`].
    allows_unwrapped: bool,
    /// The frames as they arrive.
    input: Input,
    /// What the last piece had, and is not read yet.
    unwrapped: Bytes,
    /// The memory of both.
    reservation: MemoryReservation,
    /// See [`Wrapping::accept_reports`].
    turns: Option<Arc<Semaphore>>,
    /// Takes the place of the reservation, until the piece is read.
    turn: Option<OwnedSemaphorePermit>,
}

impl Wrapping {
    /// `input` has what has arrived after the last message of the negotiation.
    pub(super) fn new(
        layer: Layer,
        allows_unwrapped: bool,
        input: Input,
        reservation: MemoryReservation,
    ) -> Self {
        let unwrapped = Bytes::new();
        Self { layer, allows_unwrapped, input, unwrapped, reservation, turns: None, turn: None }
    }

    /// Accepts pieces with a request of this size. A larger piece closes the connection, because
    /// the next ones cannot be unwrapped without it.
    pub(super) fn set_max_request(&mut self, size: usize) {
        self.input.set_max_frame(size.saturating_add(MAX_WRAPPED));
    }

    /// Accepts pieces with a report of this size, even if the shared memory has no room for them.
    ///
    /// A DataNode repeats a report until it gets an answer, and the id of the call is inside the
    /// piece. So such pieces take `turns` outside the shared memory.
    pub(super) fn accept_reports(&mut self, size: usize, turns: Arc<Semaphore>) {
        self.set_max_request(size);
        self.turns = Some(turns);
    }

    /// Replaces the frames of responses by one frame that wraps them all.
    pub(super) fn wrap(&mut self, frames: &mut Vec<u8>) -> io::Result<()> {
        let token = compute(frames.len(), || self.layer.wrap(frames));
        frames.clear();
        let token = Some(token.map_err(io::Error::other)?);
        let message = RpcSaslProto { state: SaslState::Wrap.into(), token, ..Default::default() };
        let call_id = wire::SASL_CALL.cast_unsigned();
        let header = RpcResponseHeaderProto { call_id, ..Default::default() };
        wire::put_response(frames, &header, Some(&message.encode_to_vec()));
        Ok(())
    }

    /// Reads unwrapped bytes.
    ///
    /// # Errors
    /// PermissionDenied for a frame without the agreed protection.
    pub(super) fn poll_read(
        &mut self,
        socket: &mut TcpStream,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.unwrapped.is_empty() {
            match self.input.next_frame().map_err(io::Error::other)? {
                NextFrame::Complete(frame) => {
                    let length = frame.len();
                    self.unwrapped = self.unwrap(frame)?;
                    self.reserve(self.input.memory() + length)?;
                    self.release()?;
                }
                NextFrame::Incomplete => {
                    self.reserve(self.input.memory_to_read())?;
                    self.make_room_for_report()?;
                    if ready!(self.input.poll_fill(socket, cx))? == 0 {
                        break;
                    }
                }
                NextFrame::TooLong(length) => {
                    tracing::warn!(length, "a wrapped request exceeds the limit of its size");
                    return Poll::Ready(Err(io::ErrorKind::InvalidData.into()));
                }
            }
        }
        let length = self.unwrapped.len().min(buffer.remaining());
        buffer.put_slice(&self.unwrapped[..length]);
        self.unwrapped.advance(length);
        Poll::Ready(self.release())
    }

    /// Allocates a report that needs a turn at once. A buffer that doubles would leave as much
    /// again with the allocator.
    fn make_room_for_report(&mut self) -> io::Result<()> {
        let Some(size) = self.input.announced_size().filter(|_| self.turns.is_some()) else {
            return Ok(());
        };
        if size > self.reservation.total() {
            self.reserve(size * COPIES_IN_PLACE)?;
            self.input.grow(size);
        }
        Ok(())
    }

    /// Frees a piece that is read, so that its call can have the memory.
    fn release(&mut self) -> io::Result<()> {
        if self.unwrapped.is_empty() {
            (self.unwrapped, self.turn) = (Bytes::new(), None);
            self.reserve(self.input.memory())?;
        }
        Ok(())
    }

    fn reserve(&mut self, bytes: usize) -> io::Result<()> {
        self.reserve_either(bytes, bytes)
    }

    /// Reserves `shared` bytes of the shared memory, or else `bytes` in a turn.
    fn reserve_either(&mut self, shared: usize, bytes: usize) -> io::Result<()> {
        if self.turn.is_none() {
            if self.reservation.try_resize(shared) {
                return Ok(());
            }
            self.turn = self.turns.clone().and_then(|turns| turns.try_acquire_owned().ok());
        }
        if self.turn.is_some() && bytes <= self.reservation.total().saturating_mul(TURN_FACTOR) {
            self.reservation.try_resize(0);
            return Ok(());
        }
        if bytes >= LARGE_PIECE {
            tracing::warn!(bytes, "no memory for a wrapped request; closing its connection");
        }
        Err(io::ErrorKind::OutOfMemory.into())
    }

    fn unwrap(&mut self, frame: Bytes) -> io::Result<Bytes> {
        let token = token_in(frame.clone());
        let is_in_place = token.as_ref().is_some_and(|token| self.layer.needs_no_copy(token));
        let copies = if is_in_place { COPIES_IN_PLACE } else { MAX_REQUEST_COPIES };
        let memory = |copies| self.input.memory() + frame.len() * copies;
        // A piece stays in the shared memory only if that has room for its call too.
        self.reserve_either(memory(MAX_REQUEST_COPIES), memory(copies))?;
        let result = match token {
            Some(token) => {
                drop(frame);
                // This copies only a small piece, which shares the buffer of the input.
                let mut piece = BytesMut::from(token);
                compute(piece.len(), || self.layer.unwrap_in_place(&mut piece))
                    .map(|message| piece.freeze().slice(message))
                    .map_err(|error| error.to_string())
            }
            None if self.allows_unwrapped => {
                Ok([&(frame.len() as u32).to_be_bytes(), &frame[..]].concat().into())
            }
            None => {
                let protection = self.layer.protection().name();
                Err(format!("the client has agreed on {protection}, and sent a request without"))
            }
        };
        result.map_err(|message| io::Error::new(io::ErrorKind::PermissionDenied, message))
    }
}

/// Returns the wrapped piece, if the frame is a WRAP.
fn token_in(frame: Bytes) -> Option<Bytes> {
    let (_, mut rest) =
        parse_header(frame).ok().filter(|(header, _)| header.call_id == wire::SASL_CALL)?;
    let message: Wrap = wire::take_message(&mut rest).ok()?;
    (message.state == SaslState::Wrap as i32).then_some(message.token?)
}

/// Runs the work on a piece. For a large one, another thread takes over the other connections.
fn compute<T>(length: usize, work: impl FnOnce() -> T) -> T {
    if length >= LARGE_PIECE && Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread {
        tokio::task::block_in_place(work)
    } else {
        work()
    }
}
