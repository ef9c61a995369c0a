//! A client of the load generator.
//!
//! It has a connection to the active server, and optionally one to an observer. Several operations
//! can be in flight.

use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use bytes::Buf as _;
use metafs_e2e::rpc::CLIENT_PROTOCOL;
use metafs_e2e::sasl::Login;
use metafs_hadoop_client::rpc::{self, Options};
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::load::{Outcome, Shared, Until, measure};
use super::requests::{Method, RequestEncoder};
use super::responses::{Response, parse_response};
use crate::user::USER;

/// Pause before a call that the active server rejected is retried.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// The run fails if an operation is rejected for this long.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// Size of the input buffer of a connection.
const INPUT_SIZE: usize = 64 << 10;

/// The server for a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Destination {
    Active,
    /// The observer, or the active server if there is none.
    Observer,
}

/// The operations of a client. Each consists of one or more calls.
pub trait OperationSource {
    /// The user of the client, unless it has a login.
    fn user(&self) -> &'static str {
        USER
    }

    /// Appends the request of an operation's first call. Returns `None` if there are no more
    /// operations.
    fn first_call(&self, number: u64, request: &mut Vec<u8>) -> Option<(Rc<Method>, Destination)>;

    /// Checks the response to call `step` of an operation, and appends the request of the next
    /// call. Returns `None` if the operation is complete.
    fn next_call(
        &self,
        number: u64,
        step: u8,
        response: &[u8],
        request: &mut Vec<u8>,
    ) -> anyhow::Result<Option<(Rc<Method>, Destination)>>;
}

#[derive(Clone, Debug)]
pub struct ConnectionConfig {
    /// For a cluster with Kerberos.
    pub login: Option<Login>,
    /// Address of the active server.
    pub active: SocketAddr,
    /// Address of an observer, for reads.
    pub observer: Option<SocketAddr>,
    /// Maximum number of operations in flight.
    pub window: u32,
    /// Time between the starts of two operations. `None` means as fast as they are answered.
    pub interval: Option<Duration>,
}

/// A connection, and the calls that it sends next.
struct Stream {
    connection: rpc::Connection,
    out: Vec<u8>,
}

impl Stream {
    async fn connect(
        address: SocketAddr,
        encoder: &RequestEncoder,
        login: Option<&Login>,
        user: &str,
    ) -> anyhow::Result<Self> {
        let stream = TcpStream::connect(address).await.context("cannot connect")?;
        stream.set_nodelay(true)?;
        let (login, user) = match login {
            Some(login) => (login.activate()?, Some(login.principal)),
            None => (rpc::Login::Simple, Some(user)),
        };
        let options = Options { user, ..Options::new(CLIENT_PROTOCOL, encoder.client_id(), login) };
        let mut connection = rpc::Connection::open(stream, options).await?;
        connection.input().reserve(INPUT_SIZE);
        Ok(Self { connection, out: Vec::new() })
    }

    async fn flush(&mut self) -> anyhow::Result<()> {
        if !self.out.is_empty() {
            self.connection.send_frames(&self.out).await.context("the connection broke")?;
            self.out.clear();
        }
        Ok(())
    }

    async fn fill(&mut self) -> anyhow::Result<()> {
        // An empty buffer starts again at its beginning, which is still in the CPU's cache.
        let input = self.connection.input();
        let _ = input.is_empty() && input.try_reclaim(INPUT_SIZE);
        self.connection.fill().await.context("the connection broke")
    }
}

/// An operation in flight.
struct Pending {
    number: u64,
    /// Number of answered calls.
    step: u8,
    start: Instant,
    call_id: u32,
    method: Rc<Method>,
    request: Vec<u8>,
}

pub struct Connection<S> {
    encoder: RequestEncoder,
    source: S,
    shared: Rc<Shared>,
    config: ConnectionConfig,
    active: Stream,
    observer: Option<Stream>,
    /// The operations in flight, with free places in between.
    slots: Vec<Option<Pending>>,
    /// Buffers of answered requests, to use them again.
    buffers: Vec<Vec<u8>>,
    in_flight: u32,
    started: u64,
    /// Number of calls. Retries do not count.
    calls: u32,
    /// The newest state id in any response.
    state_id: Option<i64>,
}

impl<S: OperationSource> Connection<S> {
    pub async fn connect(
        config: ConnectionConfig,
        source: S,
        shared: Rc<Shared>,
    ) -> anyhow::Result<Self> {
        let encoder = RequestEncoder::default();
        let (login, user) = (config.login.as_ref(), source.user());
        let active = Stream::connect(config.active, &encoder, login, user).await?;
        let observer = match config.observer {
            Some(address) => Some(Stream::connect(address, &encoder, login, user).await?),
            None => None,
        };
        let slots = (0..config.window).map(|_| None).collect();
        Ok(Self {
            encoder,
            source,
            shared,
            config,
            active,
            observer,
            slots,
            buffers: Vec::new(),
            in_flight: 0,
            started: 0,
            calls: 0,
            state_id: None,
        })
    }

    /// Performs operations until there are no more, or the load is stopped. Returns their number.
    ///
    /// With an interval, the first operation starts after `delay`, so that clients do not all call
    /// at the same moment.
    pub async fn run(mut self, delay: Duration) -> anyhow::Result<u64> {
        if self.observer.is_some() {
            self.msync().await?;
        }
        let mut due = Instant::now() + delay;
        let mut has_more = true;
        loop {
            has_more &= !self.shared.stop.get();
            while has_more && self.in_flight < self.config.window {
                if self.config.interval.is_some() && due > Instant::now() {
                    break;
                }
                // With an interval, the wait for a free slot counts as latency.
                let start = self.config.interval.map_or_else(Instant::now, |_| due);
                has_more = self.start_operation(start);
                due += self.config.interval.unwrap_or_default();
            }
            if self.in_flight == 0 && !has_more {
                return Ok(self.started);
            }
            self.active.flush().await?;
            if let Some(observer) = &mut self.observer {
                observer.flush().await?;
            }
            let wake = (has_more && self.in_flight < self.config.window).then_some(due);
            self.receive(wake).await?;
            self.handle_responses(Destination::Active).await?;
            self.handle_responses(Destination::Observer).await?;
        }
    }

    /// Waits until a server has sent something, or until `wake`.
    async fn receive(&mut self, wake: Option<Instant>) -> anyhow::Result<()> {
        let (active, observer) = (&mut self.active, &mut self.observer);
        if observer.is_none() && wake.is_none() {
            return active.fill().await;
        }
        let from_observer = async {
            match observer {
                Some(observer) => observer.fill().await,
                None => std::future::pending().await,
            }
        };
        let timer = async {
            match wake {
                Some(time) => tokio::time::sleep_until(time).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            result = active.fill() => result,
            result = from_observer => result,
            () = timer => Ok(()),
        }
    }

    /// Starts the next operation in a free slot. Returns `false` if there are no more.
    fn start_operation(&mut self, start: Instant) -> bool {
        let Some(slot) = self.slots.iter().position(Option::is_none) else { return true };
        let mut request = self.buffers.pop().unwrap_or_default();
        request.clear();
        let first_call = self.source.first_call(self.started, &mut request);
        let Some((method, destination)) = first_call else {
            self.shared.exhausted.notify_one();
            return false;
        };
        let pending = Pending { number: self.started, step: 0, start, call_id: 0, method, request };
        self.started += 1;
        self.in_flight += 1;
        self.slots[slot] = Some(pending);
        self.send(slot, destination, true);
        true
    }

    /// Sends the call in a slot. A retry keeps its call id.
    fn send(&mut self, slot: usize, destination: Destination, is_new: bool) {
        let Some(pending) = self.slots.get_mut(slot).and_then(Option::as_mut) else { return };
        if is_new {
            // The remainder by the window is the slot, and each id is used once.
            pending.call_id = self.calls * self.config.window + u32::try_from(slot).unwrap_or(0);
            self.calls += 1;
        }
        let stream = match (destination, &mut self.observer) {
            (Destination::Observer, Some(observer)) => observer,
            _ => &mut self.active,
        };
        let Pending { call_id, method, request, .. } = pending;
        self.encoder.put_call(&mut stream.out, *call_id, self.state_id, method, request);
    }

    async fn handle_responses(&mut self, from: Destination) -> anyhow::Result<()> {
        let stream = match from {
            Destination::Active => Some(&mut self.active),
            Destination::Observer => self.observer.as_mut(),
        };
        // Responses borrow from the buffer, so it is taken out meanwhile.
        let Some(mut input) = stream.map(|stream| std::mem::take(stream.connection.input())) else {
            return Ok(());
        };
        while let Some((length, response)) = parse_response(&input)? {
            self.handle_response(&response, from).await?;
            input.advance(length);
        }
        let stream = match from {
            Destination::Active => Some(&mut self.active),
            Destination::Observer => self.observer.as_mut(),
        };
        if let Some(stream) = stream {
            *stream.connection.input() = input;
        }
        Ok(())
    }

    async fn handle_response(
        &mut self,
        response: &Response<'_>,
        from: Destination,
    ) -> anyhow::Result<()> {
        self.state_id = self.state_id.max(response.state_id);
        let slot = (response.call_id % self.config.window) as usize;
        let pending = self.slots.get_mut(slot).and_then(Option::as_mut);
        let pending = pending.filter(|pending| pending.call_id == response.call_id);
        let pending = pending
            .with_context(|| format!("a response to the unknown call {}", response.call_id))?;
        match &response.result {
            Ok(body) => {
                pending.request.clear();
                let next_call =
                    self.source.next_call(pending.number, pending.step, body, &mut pending.request);
                pending.step += 1;
                let method = pending.method.name();
                match next_call.with_context(|| format!("response to {method}"))? {
                    Some((method, destination)) => {
                        pending.method = method;
                        self.send(slot, destination, true);
                    }
                    None => {
                        self.shared.count(pending.start);
                        self.buffers.extend(self.slots[slot].take().map(|done| done.request));
                        self.in_flight -= 1;
                    }
                }
            }
            Err(exception)
                if exception.is_retriable() && pending.start.elapsed() < RETRY_TIMEOUT =>
            {
                self.shared.retried.set(self.shared.retried.get() + 1);
                // Like Hadoop's client: calls that the observer rejects go to the active server.
                if from == Destination::Active {
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
                self.send(slot, Destination::Active, false);
            }
            Err(exception) => bail!("{}: {exception}", pending.method.name()),
        }
        Ok(())
    }

    /// Gets the state id of the active server, as clients do before they read at an observer.
    async fn msync(&mut self) -> anyhow::Result<()> {
        self.slots[0] = Some(Pending {
            number: 0,
            step: 0,
            start: Instant::now(),
            call_id: 0,
            method: Rc::new(Method::new("msync", &())),
            request: Vec::new(),
        });
        self.send(0, Destination::Active, true);
        self.active.flush().await?;
        loop {
            if let Some((length, response)) = parse_response(self.active.connection.input())? {
                if let Err(exception) = &response.result {
                    bail!("msync: {exception}");
                }
                self.state_id = response.state_id;
                self.active.connection.input().advance(length);
                self.slots[0] = None;
                return Ok(());
            }
            self.active.fill().await?;
        }
    }
}

/// Runs a client for each source of operations. `servers` are the process ids of the servers.
pub async fn run_load<S: OperationSource + 'static>(
    config: ConnectionConfig,
    sources: Vec<S>,
    until: Until,
    servers: &[u32],
) -> anyhow::Result<Outcome> {
    let shared = Rc::new(Shared::default());
    let count = u32::try_from(sources.len()).unwrap_or(u32::MAX).max(1);
    let stagger = config.interval.unwrap_or_default() / count;
    let mut clients = Vec::with_capacity(sources.len());
    for (source, number) in sources.into_iter().zip(0..) {
        let connection = Connection::connect(config.clone(), source, Rc::clone(&shared)).await?;
        clients.push(connection.run(stagger * number));
    }
    measure(clients, &shared, until, servers).await
}
