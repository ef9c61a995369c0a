//! Sends and receives the messages of a handshake, within its time.

use std::future::poll_fn;
use std::io;

use bytes::Bytes;
use tokio::time::{Instant, timeout_at};

use super::close_reason::CloseReason;
use super::headers::{parse_header, put_response};
use super::input::NextFrame;
use super::transport::Transport;
use crate::error::RpcError;
use crate::metrics::RpcMetrics;
use crate::proto::common::{IpcConnectionContextProto, RpcRequestHeaderProto};
use crate::wire;

/// A connection whose user is not known yet.
pub(super) struct Exchange<'a> {
    pub(super) transport: &'a mut Transport,
    pub(super) metrics: &'a RpcMetrics,
    pub(super) state_id: u64,
    pub(super) deadline: Instant,
}

impl Exchange<'_> {
    /// Sends the responses so far, and reads more input.
    async fn exchange(&mut self) -> Result<(), CloseReason> {
        let Transport { stream, input, output, .. } = &mut *self.transport;
        let exchange = async {
            poll_fn(|cx| output.poll_write(stream, cx)).await?;
            let read = poll_fn(|cx| input.poll_fill(stream, cx)).await?;
            self.metrics.received.inc_by(read as u64);
            Ok(read)
        };
        match timeout_at(self.deadline, exchange).await {
            Ok(Ok(0)) if input.is_empty() => Err(CloseReason::Closed),
            Ok(Ok(0)) => Err(io::Error::from(io::ErrorKind::UnexpectedEof).into()),
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(CloseReason::Io(error)),
            Err(_) => Err(io::Error::from(io::ErrorKind::TimedOut).into()),
        }
    }

    pub(super) async fn starts_with(&mut self, prefix: &[u8]) -> Result<bool, CloseReason> {
        while self.transport.input.received().len() < prefix.len() {
            self.exchange().await?;
        }
        Ok(self.transport.input.received().starts_with(prefix))
    }

    pub(super) async fn take_bytes<const N: usize>(&mut self) -> Result<[u8; N], CloseReason> {
        loop {
            match self.transport.input.take_bytes() {
                Some(bytes) => return Ok(bytes),
                None => self.exchange().await?,
            }
        }
    }

    /// Receives the next frame, and parses its header.
    pub(super) async fn next_request(
        &mut self,
    ) -> Result<(RpcRequestHeaderProto, Bytes), CloseReason> {
        loop {
            match self.transport.input.next_frame()? {
                NextFrame::Complete(frame) => {
                    return parse_header(frame)
                        .map_err(|invalid| self.send_error(invalid.0, invalid.1));
                }
                NextFrame::Incomplete => self.exchange().await?,
                NextFrame::TooLong(_) => {
                    return Err(CloseReason::Malformed("a message of the handshake is too long"));
                }
            }
        }
    }

    pub(super) fn send(&mut self, header: RpcRequestHeaderProto, result: Result<&[u8], &RpcError>) {
        put_response(self.transport.output.begin_response(), header, result, self.state_id);
    }

    /// Sends an error that closes the connection.
    pub(super) fn send_error(
        &mut self,
        header: RpcRequestHeaderProto,
        error: RpcError,
    ) -> CloseReason {
        self.send(header, Err(&error));
        CloseReason::Fatal(error)
    }

    /// Receives the connection context, and its header.
    pub(super) async fn receive_context(
        &mut self,
    ) -> Result<(IpcConnectionContextProto, RpcRequestHeaderProto), CloseReason> {
        loop {
            let (header, mut frame) = self.next_request().await?;
            match header.call_id {
                wire::CONTEXT_CALL => {
                    let context = wire::take_message(&mut frame).map_err(|error| {
                        let message = format!("the connection context cannot be read: {error}");
                        RpcError::invalid_header(message)
                    });
                    return context
                        .map(|context| (context, header.clone()))
                        .map_err(|error| self.send_error(header, error));
                }
                wire::PING_CALL => {}
                call if call >= 0 => {
                    let error = RpcError::invalid_header("Connection context not established");
                    return Err(self.send_error(header, error));
                }
                call => {
                    let message = format!("Unknown out of band call #{call}");
                    return Err(self.send_error(header, RpcError::invalid_header(message)));
                }
            }
        }
    }
}
