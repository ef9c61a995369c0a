//! The socket of a connection, with its buffers and their memory.

use std::future::poll_fn;
use std::io;

use metafs_ports::{Client, MemoryReservation};
use tokio::net::TcpStream;

use super::input::Input;
use super::output::Output;
use super::stream::Stream;
use crate::limits::Limits;
use crate::metrics::RpcMetrics;

pub(super) struct Transport {
    pub(super) stream: Stream,
    /// Received bytes that are not processed yet.
    pub(super) input: Input,
    /// Responses that are not sent yet.
    pub(super) output: Output,
    /// The part of the shared memory that the connection and its calls use.
    pub(super) reservation: MemoryReservation,
}

impl Transport {
    pub(super) fn new(
        socket: TcpStream,
        client: &Client,
        limits: &Limits,
        metrics: &RpcMetrics,
    ) -> Self {
        Self {
            stream: Stream { socket, wrapping: None },
            input: Input::new(limits.max_frame),
            output: Output::new(limits.write_timeout, &metrics.sent),
            reservation: client.reservation(),
        }
    }

    /// Writes all responses.
    pub(super) async fn flush(&mut self) -> io::Result<()> {
        poll_fn(|cx| self.output.poll_write(&mut self.stream, cx)).await
    }
}
