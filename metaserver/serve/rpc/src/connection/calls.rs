//! Serves the calls of a connection.
//!
//! A round reads what has arrived, queues the calls in it, runs them in their user's turn, and
//! writes their responses together. Rounds follow each other until one has nothing to do.

use std::future::{Future, poll_fn};
use std::io;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use metafs_frontend::Role;
use metafs_load::{Lane, cost};
use metafs_ports::burst::Burst;
use metafs_ports::deadline::DeadlineTimer;
use metafs_ports::transfer_timeout::{MIN_TRANSFER_RATE, TransferTimeout};
use metafs_ports::{Client, MAX_REQUEST_COPIES, UNRESERVED_MEMORY};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::call_queue::CallQueue;
use super::close_reason::CloseReason;
use super::headers::{Report, lane_of, parse_header, put_response, report_in};
use super::input::NextFrame;
use super::transport::Transport;
use crate::context::ConnectionContext;
use crate::datanode_protocol::discard_incremental;
use crate::dispatch::{self, Origin, Request, Response};
use crate::error::RpcError;
use crate::proto::common::{RpcKindProto, RpcRequestHeaderProto};
use crate::server::RpcServer;
use crate::wire;

/// Bytes of responses that are written even if more responses are about to be ready.
const WRITE_THRESHOLD: usize = 64 << 10;

/// Bytes of responses, and the cost of turns, after which the task lets others run.
const YIELD_AFTER: (usize, Duration) = (64 << 10, Duration::from_millis(1));

/// Bytes of queued responses above which the connection accepts no more calls.
const MAX_QUEUED: usize = 1 << 20;

/// Limit for requests and buffered responses when the shared memory is exhausted.
const MAX_WITHOUT_MEMORY: usize = 16 << 10;

/// Memory of a call in progress besides its frame.
const CALL_OVERHEAD: usize = 1 << 10;

/// Maximum size of a response that fits into the memory of its call, even if the output's buffer
/// doubles.
const SMALL_RESPONSE: usize = CALL_OVERHEAD / 2;

/// The lanes of calls, in the order in which a connection serves them.
const LANES: [Lane; 3] = [Lane::Datanodes, Lane::Urgent, Lane::Calls];

struct CallLoop<'a, S, F> {
    transport: &'a mut Transport,
    server: &'a Arc<RpcServer>,
    client: &'a Client,
    context: &'a Arc<ConnectionContext>,
    /// Creates the future of a call.
    start: S,
    burst: Burst,
    /// Whether the task has yielded in the middle of a round, before it writes.
    has_yielded: bool,
    /// What counts towards [`YIELD_AFTER`] since the task last woke.
    computed: (usize, Duration),
    /// Whether all complete frames were taken from the input.
    needs_input: bool,
    /// Set while the frame that arrives is a report above the limit of other requests.
    large_report: Option<Report>,
    /// The origins and the calls of the [`LANES`] that the client has used.
    origins: &'a [OnceLock<Arc<Origin>>; 3],
    queues: [Option<Box<CallQueue<'a, F>>>; 3],
    /// The number of calls in all `queues`.
    unfinished_calls: usize,
    /// Bytes of memory that the calls in progress use.
    call_memory: usize,
    /// Set while the shared memory is exhausted. Then there is only one call at a time.
    memory_exhausted: bool,
    /// When the server last received input, or began to accept it again. Starts the idle timeout.
    idle_since: Instant,
    /// When the last call arrived.
    last_call: Instant,
    /// Whether the connection was idle, and its last call, as the limits of connections know them.
    activity: Option<(bool, Instant)>,
    /// Limits the time for a request that is partly received.
    frame_timeout: TransferTimeout,
    timer: DeadlineTimer,
    /// Once set, the connection accepts no more calls, and closes when those in progress are
    /// answered.
    close_reason: Option<CloseReason>,
    /// The client no longer reads responses.
    discard_responses: bool,
}

/// Serves calls until the connection closes and all calls in progress are answered.
pub(super) async fn run(
    transport: &mut Transport,
    server: &Arc<RpcServer>,
    client: &Client,
    context: &Arc<ConnectionContext>,
    shutdown: &CancellationToken,
) -> CloseReason {
    let (now, origins) = (Instant::now(), Default::default());
    let mut calls = CallLoop {
        transport,
        server,
        client,
        context,
        start: dispatch::answer,
        burst: Burst::default(),
        has_yielded: false,
        computed: Default::default(),

        needs_input: false,
        large_report: None,
        origins: &origins,
        queues: Default::default(),
        unfinished_calls: 0,
        call_memory: 0,
        memory_exhausted: false,
        idle_since: now,
        last_call: now,
        activity: None,
        frame_timeout: TransferTimeout::new(server.limits.frame_timeout, MIN_TRANSFER_RATE),
        timer: DeadlineTimer::new(now + server.limits.idle_timeout),
        close_reason: None,
        discard_responses: false,
    };
    // This polls the token only after it has woken the task. Each poll takes two locks.
    let mut shutdown = FuturesUnordered::from_iter([shutdown.cancelled()]);
    poll_fn(|cx| {
        // The Go client calls every second, and leaves by itself after a StandbyException.
        let leaves = || context.go_client.is_some() && server.backend.ha_state() != Role::Active;
        if calls.close_reason.is_none() && shutdown.poll_next_unpin(cx).is_ready() && !leaves() {
            calls.close_reason = Some(CloseReason::Closed);
        }
        calls.poll(cx)
    })
    .await
}

impl<'a, S, F> CallLoop<'a, S, F>
where
    S: Fn(Request, &'a Arc<Origin>) -> F + Copy,
    F: Future<Output = Response>,
{
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<CloseReason> {
        if self.unfinished_calls > 0 {
            self.queues.iter_mut().flatten().for_each(|queue| queue.on_wake());
        }
        self.computed = Default::default();
        loop {
            if self.must_yield() {
                // Unlike a plain wake-up, this lets the runtime look at the sockets first.
                ready!(pin!(tokio::task::yield_now()).poll(cx));
            }
            let progress = self.has_yielded || self.answer(cx);
            if progress && self.transport.output.queued_bytes() > 0 {
                self.has_yielded = true;
                ready!(self.burst.poll_send(cx));
            }
            // A call that has to wait finishes together with others anyway.
            self.burst = Burst::default();
            self.has_yielded = false;
            let (was_full, was_blocked) = (!self.accepts_calls(), self.is_blocked());
            self.write(cx);
            let idle = self.unanswered_calls() == 0;
            if self.activity.replace((idle, self.last_call)) != Some((idle, self.last_call)) {
                self.client.set_activity(!idle, self.last_call);
            }
            if was_full && self.accepts_calls() {
                self.idle_since = Instant::now();
                continue;
            }
            if progress || (was_blocked && !self.is_blocked()) || self.handle_timeout(cx) {
                continue;
            }
            if self.transport.output.unsent_responses() == 0 {
                self.transport.output.shrink();
                self.reserve(0);
            }
            return match self.close_reason.take() {
                Some(reason) if idle => Poll::Ready(reason),
                reason => {
                    self.close_reason = reason;
                    Poll::Pending
                }
            };
        }
    }

    /// The part of a round before the write. Returns false if there was nothing to do.
    fn answer(&mut self, cx: &mut Context<'_>) -> bool {
        let received = self.read(cx);
        if received {
            self.needs_input = false;
            self.burst.on_request();
        }
        let mut progress = received;
        while self.queue_calls() | self.run_calls(cx) {
            progress = true;
            if self.transport.output.queued_bytes() >= self.write_threshold() || self.must_yield() {
                break;
            }
        }
        progress
    }

    fn must_yield(&self) -> bool {
        (self.computed.0 >= YIELD_AFTER.0 || self.computed.1 >= YIELD_AFTER.1)
            && self.unfinished_calls > 0
    }

    /// Returns whether responses wait for the client to read them.
    fn is_blocked(&self) -> bool {
        self.transport.output.deadline().is_some()
    }

    /// Returns the number of calls in progress and of responses that are not sent yet.
    fn unanswered_calls(&self) -> usize {
        self.unfinished_calls + self.transport.output.unsent_responses()
    }

    /// Returns whether the connection accepts one more call.
    fn accepts_calls(&self) -> bool {
        // A lease renewal can pass only the calls that were read. Further ones stay in the socket.
        let reads_ahead = self.unfinished_calls == 0
            || !self.queues.iter().flatten().any(|queue| queue.is_full())
            || self.client.has_spare_memory();
        let single = self.memory_exhausted || self.transport.output.queued_bytes() > MAX_QUEUED;
        let max_calls = if single { 1 } else { self.server.limits.max_calls.max(1) };
        self.close_reason.is_none() && self.unanswered_calls() < max_calls && reads_ahead
    }

    /// Reserves memory for everything that the connection holds, and for `more` bytes.
    fn reserve(&mut self, more: usize) -> bool {
        let Transport { input, output, reservation, .. } = &mut *self.transport;
        let reserved =
            reservation.try_resize(self.call_memory + input.memory() + output.memory() + more);
        self.memory_exhausted = !reserved;
        reserved
    }

    /// Returns how many bytes of responses are written even if more are about to be ready.
    ///
    /// When the memory is exhausted, each response is written at once, which may free memory.
    fn write_threshold(&self) -> usize {
        if self.memory_exhausted { 1 } else { WRITE_THRESHOLD }
    }

    /// Returns whether there is memory to buffer a response of `length` bytes.
    fn can_buffer(&mut self, length: usize) -> bool {
        let output = &self.transport.output;
        let (queued, growth) = (output.queued_bytes(), output.growth(length));
        length <= SMALL_RESPONSE || self.reserve(growth) || queued + length <= MAX_WITHOUT_MEMORY
    }

    /// Queues the calls that have arrived. Returns false if there was no new input to examine.
    fn queue_calls(&mut self) -> bool {
        let mut examined = false;
        while !self.needs_input && self.accepts_calls() {
            examined = true;
            match self.transport.input.next_frame() {
                Ok(NextFrame::Complete(frame)) => {
                    self.frame_timeout.finish();
                    self.transport.input.set_max_frame(self.server.limits.max_frame);
                    self.queue_call(frame);
                    self.large_report = None;
                }
                Ok(NextFrame::Incomplete) => {
                    if self.transport.input.is_empty() {
                        self.frame_timeout.finish();
                    } else {
                        self.frame_timeout.start(self.idle_since);
                    }
                    self.needs_input = true;
                }
                Ok(NextFrame::TooLong(length)) => {
                    let (input, limits) = (&mut self.transport.input, &self.server.limits);
                    let report =
                        report_in(input.frame_head()).filter(|_| self.context.peer.is_datanode());
                    let limit = report.map_or(limits.max_frame, |_| limits.max_report);
                    if length <= limit {
                        // This lasts until the frame is taken or rejected.
                        input.set_max_frame(limit);
                        self.large_report = report;
                    } else {
                        self.reject_frame(RpcError::too_long(length, limit));
                    }
                }
                Err(reason) => self.close_reason = Some(reason),
            }
        }
        examined
    }

    fn queue_call(&mut self, frame: Bytes) {
        let (header, frame) = match parse_header(frame) {
            Ok(parsed) => parsed,
            Err(invalid) => return self.send_error_and_close(invalid.0, invalid.1),
        };
        let invalid = match header.call_id {
            wire::PING_CALL => return,
            wire::CONTEXT_CALL => Some("Connection context already processed".to_owned()),
            wire::SASL_CALL => Some("SASL protocol not requested by client".to_owned()),
            call if call < 0 => Some(format!("Unknown out of band call #{call}")),
            _ => None,
        };
        if let Some(message) = invalid {
            return self.send_error_and_close(header, RpcError::invalid_header(message));
        }
        self.last_call = self.idle_since;
        if header.rpc_kind != Some(RpcKindProto::RpcProtocolBuffer.into()) {
            let error = RpcError::unknown_rpc_kind(header.rpc_kind.unwrap_or_default());
            return self.send_error(header, &error);
        }
        let copies = match self.large_report {
            // It is decoded in small parts.
            Some(Report::Incremental) => 1,
            _ => MAX_REQUEST_COPIES,
        };
        let memory = CALL_OVERHEAD + frame.len() * copies;
        if !self.reserve(memory) && frame.len() > MAX_WITHOUT_MEMORY {
            return self.reject(header, &frame, &RpcError::busy());
        }
        self.call_memory += memory;
        self.unfinished_calls += 1;
        let lane = lane_of(&frame, self.context.peer);
        let index = LANES.iter().take_while(|other| **other != lane).count();
        let user = if lane == Lane::Datanodes { "" } else { &self.context.identity.user };
        let origin = self.origins[index].get_or_init(|| {
            Arc::new(Origin {
                server: Arc::clone(self.server),
                context: Arc::clone(self.context),
                client: self.client.clone(),
                share: self.client.load().share(lane, user),
                is_wrapped: self.transport.stream.wrapping.is_some(),
            })
        });
        let queue = self.queues[index].get_or_insert_with(|| Box::new(CallQueue::new(origin)));
        queue.push(Request { header, frame, received: self.last_call, memory });
    }

    /// Sends an error for a frame that is partly received, and skips the rest of it.
    fn reject_frame(&mut self, error: RpcError) {
        self.transport.input.set_max_frame(self.server.limits.max_frame);
        match parse_header(self.transport.input.reject_frame()) {
            Ok((header, head)) => self.reject(header, &head, &error),
            Err(invalid) => self.send_error_and_close(invalid.0, invalid.1),
        }
    }

    /// Answers a call that is too large to run. `head` is what follows its header.
    fn reject(&mut self, header: RpcRequestHeaderProto, head: &[u8], error: &RpcError) {
        let is_discarded = self.large_report.take() == Some(Report::Incremental)
            && discard_incremental(self.server.backend.datanodes(), head).is_some();
        self.send(header, if is_discarded { Ok(&[]) } else { Err(error) });
    }

    /// Reads available input. Returns false if there was none, or if no more calls are accepted.
    fn read(&mut self, cx: &mut Context<'_>) -> bool {
        if !self.needs_input || !self.accepts_calls() {
            return false;
        }
        let input = &self.transport.input;
        let (memory, needed) = (input.memory(), input.memory_to_read());
        if needed > memory && needed > UNRESERVED_MEMORY && !self.reserve(needed - memory) {
            // If there are calls in progress, reading continues when they release their memory.
            let rejected = self.unanswered_calls() == 0;
            if rejected {
                self.reject_frame(RpcError::busy());
            }
            return rejected;
        }
        let Transport { stream, input, .. } = &mut *self.transport;
        let reason = match input.poll_fill(stream, cx) {
            Poll::Pending => return false,
            Poll::Ready(Ok(0)) if input.is_empty() => CloseReason::Closed,
            Poll::Ready(Ok(0)) => io::Error::from(io::ErrorKind::UnexpectedEof).into(),
            Poll::Ready(Err(error)) => error.into(),
            Poll::Ready(Ok(read)) => {
                self.idle_since = Instant::now();
                self.frame_timeout.progress(read, self.idle_since);
                self.server.metrics.received.inc_by(read as u64);
                return true;
            }
        };
        self.close_reason = Some(reason);
        true
    }

    /// Gives each lane a turn, if it has work and may run. Returns false if none had one.
    fn run_calls(&mut self, cx: &mut Context<'_>) -> bool {
        if self.unfinished_calls == 0 {
            return false;
        }
        // The responses of new calls would pile up in memory. Calls in progress must go on, because
        // they may hold room that the user's other connections wait for.
        let start = (!self.is_blocked()).then_some(self.start);
        let mut has_run = false;
        for index in 0..LANES.len() {
            if let Some(mut queue) = self.queues[index].take() {
                if queue.take_turn(cx, start.as_ref(), |response| self.collect(response)) {
                    has_run = true;
                    self.computed.1 += cost::of_turn();
                }
                self.queues[index] = Some(queue);
            }
        }
        has_run
    }

    /// Moves a response to the output. Returns false if the output should be written now.
    fn collect(&mut self, Response { header, result, memory }: Response) -> bool {
        self.call_memory -= memory;
        self.unfinished_calls -= 1;
        self.computed.0 += result.as_ref().map_or(0, Vec::len);
        match result {
            _ if self.discard_responses => {}
            Ok(body) if !self.can_buffer(body.len()) => self.send_error(header, &RpcError::busy()),
            Err(error) if !self.can_buffer(error.message.len()) => {
                self.send_error(header, &RpcError::busy());
            }
            result => self.send(header, result.as_deref()),
        }
        self.transport.output.queued_bytes() < self.write_threshold()
    }

    fn write(&mut self, cx: &mut Context<'_>) {
        let Transport { stream, output, .. } = &mut *self.transport;
        if let Poll::Ready(Err(error)) = output.poll_write(stream, cx) {
            tracing::debug!(%error, "cannot write responses");
            self.stop_writing();
        }
    }

    /// Handles an expired timeout. Returns false if none has expired.
    fn handle_timeout(&mut self, cx: &mut Context<'_>) -> bool {
        let write_deadline = self.transport.output.deadline();
        let frame_deadline = self.frame_timeout.deadline();
        let read_deadline = match frame_deadline {
            _ if !self.accepts_calls() => None,
            Some(deadline) => Some(deadline),
            None => Some(self.idle_since + self.server.limits.idle_timeout),
        };
        let Some(deadline) = write_deadline.into_iter().chain(read_deadline).min() else {
            return false;
        };
        if self.timer.poll(deadline, cx).is_pending() {
            return false;
        }
        if write_deadline == Some(deadline) {
            tracing::debug!("a client reads its responses too slowly");
            self.server.metrics.port.failed.inc();
            self.stop_writing();
        } else if frame_deadline.is_none() && self.unfinished_calls > 0 {
            // A client that waits for a response is not idle.
            self.idle_since = Instant::now();
        } else {
            self.close_reason = Some(io::Error::from(io::ErrorKind::TimedOut).into());
        }
        true
    }

    /// Discards all responses and starts no more calls, because the client does not read.
    fn stop_writing(&mut self) {
        self.discard_responses = true;
        self.transport.output.discard();
        for request in self.queues.iter_mut().flatten().flat_map(|queue| queue.cancel()) {
            self.call_memory -= request.memory;
            self.unfinished_calls -= 1;
        }
        self.close_reason.get_or_insert(CloseReason::Closed);
    }

    fn send(&mut self, header: RpcRequestHeaderProto, result: Result<&[u8], &RpcError>) {
        // Read after the call, so the response never shows a later state than its id.
        let state_id = self.server.backend.state_id();
        put_response(self.transport.output.begin_response(), header, result, state_id);
    }

    fn send_error(&mut self, header: RpcRequestHeaderProto, error: &RpcError) {
        self.send(header, Err(error));
    }

    fn send_error_and_close(&mut self, header: RpcRequestHeaderProto, error: RpcError) {
        self.send_error(header, &error);
        self.close_reason = Some(CloseReason::Fatal(error));
    }
}
