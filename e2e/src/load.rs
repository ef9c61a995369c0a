//! The load generator for WebHDFS.
//!
//! It uses as little CPU as possible, to leave the cores to the servers: a single thread,
//! persistent connections and prepared requests. Of the responses, it reads only the status and the
//! length.
//!
//! By default, each connection sends the next request when the last one is answered. At a fixed
//! rate, the next free connection sends the next request that is due. The wait for a connection
//! counts as latency.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use bytes::{Buf as _, BytesMut};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::task::{JoinSet, LocalSet};

use crate::http::{Body, parse_head};
use crate::procfs;

/// Pause before rejected requests are retried.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// The run fails if a request is rejected for this long.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// A request without its path.
#[derive(Clone, Debug)]
pub struct RequestTemplate {
    before: Vec<u8>,
    after: Vec<u8>,
}

impl RequestTemplate {
    /// A request without a body.
    pub fn new(user: &str, method: &str, query: &str, host: SocketAddr) -> Self {
        let length = if method == "PUT" { "Content-Length: 0\r\n" } else { "" };
        let after = format!("?{query}&user.name={user} HTTP/1.1\r\nHost: {host}\r\n{length}\r\n");
        Self { before: format!("{method} /webhdfs/v1").into_bytes(), after: after.into_bytes() }
    }
}

/// Appends the path of the next request. Returns `false` if there are no more requests.
///
/// The arguments are the number of the connection and the number of its earlier requests.
pub type Paths = dyn Fn(usize, u64, &mut Vec<u8>) -> bool;

#[derive(Clone, Debug)]
pub struct Measurement {
    /// Operations per second.
    pub rate: f64,
    /// CPU time of all servers together per operation, in microseconds.
    pub server_cpu_us: f64,
    /// CPU time of the load generator per operation, in microseconds.
    pub generator_cpu_us: f64,
    /// Median latency in microseconds.
    pub p50_us: u32,
    /// 99th percentile of the latency in microseconds.
    pub p99_us: u32,
    /// Number of requests that a server rejected temporarily, and that were retried.
    pub retried: u64,
    /// CPU time of each process in [`LoadOptions::separate`] per operation, in microseconds.
    pub separate_cpu_us: Vec<f64>,
}

pub struct Load<'a> {
    /// WebHDFS addresses of all servers, starting with the leader.
    pub addresses: Vec<SocketAddr>,
    pub template: RequestTemplate,
    /// Number of connections.
    pub connections: usize,
    /// Number of requests in flight on each connection.
    pub pipeline: usize,
    pub paths: Rc<Paths>,
    /// Processes of the servers, to measure their CPU time.
    pub servers: &'a [u32],
}

#[derive(Clone, Copy, Debug, Default)]
pub struct LoadOptions<'a> {
    /// Total number of requests per second. By default, as many as the servers answer.
    ///
    /// With a rate, each connection has only one request in flight.
    pub rate: Option<f64>,
    /// Processes whose CPU time is measured separately.
    pub separate: &'a [u32],
}

/// Calculates when requests are due at a fixed rate.
struct Schedule {
    start: Instant,
    rate: f64,
    next: Cell<u64>,
}

impl Schedule {
    fn new(rate: f64) -> Self {
        Self { start: Instant::now(), rate, next: Cell::new(0) }
    }

    /// Returns when the next request is due, and removes it from the schedule.
    fn take(&self) -> Instant {
        let number = self.next.get();
        self.next.set(number + 1);
        self.start + Duration::from_secs_f64(number as f64 / self.rate)
    }
}

/// What all connections share.
#[derive(Default)]
struct Shared {
    /// Number of answered requests.
    answered: Cell<u64>,
    retried: Cell<u64>,
    latencies: RefCell<Vec<u32>>,
    /// Set for a fixed rate.
    schedule: Option<Schedule>,
    stop: Cell<bool>,
    /// Wakes the connections that wait for the next request to be due.
    stopping: Notify,
    /// Notified when all connections have ended.
    finished: Notify,
}

/// Counters at one moment.
struct Sample {
    time: Instant,
    answered: u64,
    servers_us: u64,
    generator_us: u64,
    separate_us: Vec<u64>,
}

impl Load<'_> {
    /// Sends requests for `warm_up`, and then for `duration`. Only the second part is measured.
    pub async fn run_for(
        self,
        warm_up: Duration,
        duration: Duration,
    ) -> anyhow::Result<Measurement> {
        self.run_with(LoadOptions::default(), warm_up, duration).await
    }

    /// Like [`Self::run_for`], with options.
    pub async fn run_with(
        self,
        options: LoadOptions<'_>,
        warm_up: Duration,
        duration: Duration,
    ) -> anyhow::Result<Measurement> {
        self.run(options.rate, async |shared: &Shared, load: &Self| {
            tokio::time::sleep(warm_up).await;
            shared.latencies.borrow_mut().clear();
            let before = load.sample(shared, options.separate)?;
            tokio::time::sleep(duration).await;
            let after = load.sample(shared, options.separate)?;
            shared.stop.set(true);
            shared.stopping.notify_waiters();
            Ok((before, after))
        })
        .await
    }

    /// Sends requests until there are no more paths. Measures all of them.
    pub async fn run_to_end(self) -> anyhow::Result<Measurement> {
        let before = self.sample(&Shared::default(), &[])?;
        self.run(None, async |shared: &Shared, load: &Self| {
            shared.finished.notified().await;
            let after = load.sample(shared, &[])?;
            Ok((before, after))
        })
        .await
    }

    async fn run(
        self,
        rate: Option<f64>,
        measure: impl AsyncFnOnce(&Shared, &Self) -> anyhow::Result<(Sample, Sample)>,
    ) -> anyhow::Result<Measurement> {
        let schedule = rate.map(Schedule::new);
        let pipeline = if schedule.is_some() { 1 } else { self.pipeline };
        let shared = Rc::new(Shared { schedule, ..Shared::default() });
        let local = LocalSet::new();
        let (before, after) = local
            .run_until(async {
                let mut connections = JoinSet::new();
                for number in 0..self.connections {
                    let connection = Connection {
                        number,
                        addresses: self.addresses.clone(),
                        template: self.template.clone(),
                        paths: Rc::clone(&self.paths),
                        shared: Rc::clone(&shared),
                    };
                    connections.spawn_local(connection.run(pipeline));
                }
                let joined = async {
                    while let Some(result) = connections.join_next().await {
                        result.context("the task of a connection failed")??;
                    }
                    shared.finished.notify_one();
                    anyhow::Ok(())
                };
                let (samples, ()) = tokio::try_join!(measure(&shared, &self), joined)?;
                anyhow::Ok(samples)
            })
            .await?;
        let answered = (after.answered - before.answered) as f64;
        if answered == 0.0 {
            bail!("no request was answered");
        }
        let mut latencies = shared.latencies.take();
        latencies.sort_unstable();
        Ok(Measurement {
            rate: answered / (after.time - before.time).as_secs_f64(),
            server_cpu_us: (after.servers_us - before.servers_us) as f64 / answered,
            generator_cpu_us: (after.generator_us - before.generator_us) as f64 / answered,
            p50_us: percentile(&latencies, 50),
            p99_us: percentile(&latencies, 99),
            retried: shared.retried.get(),
            separate_cpu_us: std::iter::zip(&before.separate_us, &after.separate_us)
                .map(|(before, after)| (after - before) as f64 / answered)
                .collect(),
        })
    }

    fn sample(&self, shared: &Shared, separate: &[u32]) -> anyhow::Result<Sample> {
        let cpu_us = |pid: &u32| procfs::cpu_us(*pid);
        Ok(Sample {
            servers_us: self.servers.iter().map(cpu_us).sum::<anyhow::Result<u64>>()?,
            generator_us: procfs::cpu_us(std::process::id())?,
            separate_us: separate.iter().map(cpu_us).collect::<anyhow::Result<Vec<_>>>()?,
            time: Instant::now(),
            answered: shared.answered.get(),
        })
    }
}

/// Returns a percentile of sorted values, or 0 if there are none.
pub fn percentile(values: &[u32], percent: usize) -> u32 {
    let last = values.len().saturating_sub(1);
    values.get(last * percent / 100).copied().unwrap_or(0)
}

struct Connection {
    number: usize,
    addresses: Vec<SocketAddr>,
    template: RequestTemplate,
    paths: Rc<Paths>,
    shared: Rc<Shared>,
}

/// A request without an answer.
struct Pending {
    bytes: Vec<u8>,
    start: Instant,
    /// Whether this is a retry. The first attempt may have been executed all the same.
    is_retry: bool,
}

impl Connection {
    async fn run(self, pipeline: usize) -> anyhow::Result<()> {
        let mut server = 0;
        let mut stream = self.connect(server).await?;
        let mut out = Vec::with_capacity(16 << 10);
        let mut input = BytesMut::with_capacity(64 << 10);
        let mut pending: VecDeque<Pending> = VecDeque::with_capacity(pipeline);
        let mut rejected: VecDeque<Pending> = VecDeque::new();
        // Buffers of answered requests, to use them again.
        let mut buffers = Vec::new();
        let (mut count, mut is_standby) = (0, false);
        loop {
            if pending.is_empty() && !rejected.is_empty() {
                tokio::time::sleep(RETRY_PAUSE).await;
                if is_standby {
                    server = (server + 1) % self.addresses.len();
                    stream = self.connect(server).await?;
                    is_standby = false;
                }
                for request in rejected.drain(..) {
                    out.extend_from_slice(&request.bytes);
                    pending.push_back(request);
                }
            }
            while pending.len() < pipeline && rejected.is_empty() && !self.shared.stop.get() {
                let start = self.wait_until_due().await;
                if self.shared.stop.get() {
                    break;
                }
                let mut bytes: Vec<u8> = buffers.pop().unwrap_or_default();
                bytes.clear();
                if !self.put_request(count, &mut bytes) {
                    break;
                }
                count += 1;
                out.extend_from_slice(&bytes);
                pending.push_back(Pending { bytes, start, is_retry: false });
            }
            if pending.is_empty() {
                return Ok(());
            }
            if !out.is_empty() {
                stream.write_all(&out).await.context("the connection broke")?;
                out.clear();
            }
            if stream.read_buf(&mut input).await.context("the connection broke")? == 0 {
                bail!("the server closed the connection");
            }
            while let Some((length, answer)) = parse_response(&input)? {
                let request = pending.pop_front().context("a response without a request")?;
                match answer {
                    Answer::Done => self.count(&request),
                    Answer::Exists if request.is_retry => self.count(&request),
                    Answer::Standby | Answer::Retriable
                        if request.start.elapsed() < RETRY_TIMEOUT =>
                    {
                        is_standby |= answer == Answer::Standby;
                        self.shared.retried.set(self.shared.retried.get() + 1);
                        rejected.push_back(Pending { is_retry: true, ..request });
                        input.advance(length);
                        continue;
                    }
                    _ => bail!("the response is: {}", String::from_utf8_lossy(&input[..length])),
                }
                input.advance(length);
                buffers.push(request.bytes);
            }
        }
    }

    async fn connect(&self, server: usize) -> anyhow::Result<TcpStream> {
        let address = self.addresses.get(server).context("there is no server")?;
        let stream = TcpStream::connect(address).await.context("cannot connect")?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    /// Waits until the next request is due. Returns when that was, or the current time without a
    /// fixed rate.
    async fn wait_until_due(&self) -> Instant {
        let Some(schedule) = &self.shared.schedule else { return Instant::now() };
        let due = schedule.take();
        tokio::select! {
            () = tokio::time::sleep_until(due.into()) => {}
            () = self.shared.stopping.notified() => {}
        }
        due
    }

    fn count(&self, request: &Pending) {
        let us = u32::try_from(request.start.elapsed().as_micros()).unwrap_or(u32::MAX);
        self.shared.latencies.borrow_mut().push(us);
        self.shared.answered.set(self.shared.answered.get() + 1);
    }

    /// Appends the next request. Returns `false` if there are no more.
    fn put_request(&self, count: u64, out: &mut Vec<u8>) -> bool {
        let start = out.len();
        out.extend_from_slice(&self.template.before);
        if (self.paths)(self.number, count, out) {
            out.extend_from_slice(&self.template.after);
            true
        } else {
            out.truncate(start);
            false
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Answer {
    Done,
    /// Another server is the leader.
    Standby,
    /// The request may succeed later.
    Retriable,
    /// The file already exists.
    Exists,
    Other,
}

/// Parses the response at the start of `input`. Returns its length, or `None` if it is incomplete.
fn parse_response(input: &[u8]) -> anyhow::Result<Option<(usize, Answer)>> {
    let Some(head) = parse_head(input)? else {
        return Ok(None);
    };
    let Body::Length(body) = head.body else { bail!("a response without Content-Length") };
    let length = head.length + body;
    let Some(body) = input.get(head.length..length) else {
        return Ok(None);
    };
    let contains = |name: &str| body.windows(name.len()).any(|part| part == name.as_bytes());
    let answer = match head.status {
        ..300 => Answer::Done,
        _ if contains("StandbyException") => Answer::Standby,
        _ if contains("RetriableException") => Answer::Retriable,
        _ if contains("FileAlreadyExistsException") => Answer::Exists,
        _ => Answer::Other,
    };
    Ok(Some((length, answer)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responses_are_split_and_classified() {
        let response = |status: &str, body: &str| {
            format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n{body}", body.len())
        };
        let cases = [
            ("201 Created", "ok", Answer::Done),
            ("403 Forbidden", "...StandbyException...", Answer::Standby),
            ("403 Forbidden", "...RetriableException...", Answer::Retriable),
            ("403 Forbidden", "...FileAlreadyExistsException...", Answer::Exists),
            ("404 Not Found", "...", Answer::Other),
        ];
        for (status, body, answer) in cases {
            let text = response(status, body);
            let two = text.clone() + &response("200 OK", "");
            let parsed = parse_response(two.as_bytes()).expect("a response");
            assert_eq!(parsed, Some((text.len(), answer)));
            assert_eq!(parse_response(&text.as_bytes()[..text.len() - 1]).expect("a part"), None);
        }
    }

    #[test]
    fn requests_are_due_at_the_rate() {
        let schedule = Schedule::new(4.0);
        let due: Vec<u128> =
            (0..5).map(|_| (schedule.take() - schedule.start).as_millis()).collect();
        assert_eq!(due, [0, 250, 500, 750, 1000]);
    }

    #[test]
    fn percentiles_of_sorted_values() {
        let values: Vec<u32> = (0..=100).collect();
        assert_eq!(
            (percentile(&values, 50), percentile(&values, 99), percentile(&[], 50)),
            (50, 99, 0)
        );
    }
}
