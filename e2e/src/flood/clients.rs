//! The connections of a flood.

use std::cell::RefCell;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Poll, ready};
use std::time::Duration;

use anyhow::ensure;
use bytes::BytesMut;
use metafs_hadoop_client::rpc::{Connection, Login, Options, wire};
use metafs_rpc::proto::common::RpcResponseHeaderProto;
use metafs_rpc::proto::hdfs::{DeleteRequestProto, GetListingRequestProto};
use prost::Message as _;
use tokio::io::{AsyncRead as _, AsyncWriteExt as _, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::frames::Frames;
use super::{DIRECTORY, ENTRIES, Shared, USER, mkdirs_request};
use crate::rpc::CLIENT_PROTOCOL;
use crate::webhdfs;

/// Pause after a broken connection, and at a server that rejects all calls.
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// Bytes of the names in a whole listing.
const MIN_LISTING: usize = 10 * ENTRIES;

thread_local! {
    /// All connections read into one buffer, which stays in the CPU's cache.
    static INPUT: RefCell<Vec<u8>> = RefCell::new(vec![0; 256 << 10]);
}

/// Keeps one connection of the plan busy until the flood stops.
pub(super) async fn run(shared: Arc<Shared>, number: usize) {
    let mut client = Client { shared: &shared, number, is_served: false };
    let plan = &shared.plan;
    while !shared.stopping.load(Relaxed) {
        let result = match plan.rpc.get(number) {
            Some(server) => client.call_rpc(*server).await,
            None => client.call_webhdfs(plan.webhdfs[number - plan.rpc.len()]).await,
        };
        if let Err(error) = result {
            client.count_failure(&error);
            sleep(RETRY_PAUSE).await;
        }
    }
}

struct Client<'a> {
    shared: &'a Shared,
    number: usize,
    is_served: bool,
}

impl Client<'_> {
    async fn call_webhdfs(&mut self, server: SocketAddr) -> anyhow::Result<()> {
        let Shared { plan, stats, stopping, .. } = self.shared;
        let mut client = webhdfs::Client::of(server, USER);
        // The call waits behind all calls of this user. With the timeout of a connection that gets
        // many answers meanwhile, a slow server would never serve it.
        client.timeout = 4 * plan.timeout;
        while !stopping.load(Relaxed) {
            let length = client.attempt("GET", DIRECTORY, "op=LISTSTATUS", b"").await?.body.len();
            ensure!(length >= MIN_LISTING, "a listing has only {length} bytes");
            stats.lock().webhdfs_listings += 1;
            self.count_as_served();
            if let Some(pause) = plan.pause {
                sleep(pause).await;
            }
        }
        Ok(())
    }

    async fn call_rpc(&mut self, server: SocketAddr) -> anyhow::Result<()> {
        let Shared { plan, stopping, .. } = self.shared;
        let mut stream = timeout(plan.timeout, TcpStream::connect(server)).await??;
        stream.set_nodelay(true)?;
        let id = *uuid::Uuid::new_v4().as_bytes();
        let options = Options::new(CLIENT_PROTOCOL, &id, Login::Simple);
        Connection::open(&mut stream, Options { user: Some(USER), ..options }).await?;
        let (mut frames, mut out) = (Frames::default(), BytesMut::new());
        let (mut calls, mut in_flight, mut failed_in_a_row) = (0, 0, 0);
        loop {
            while in_flight < plan.window && !stopping.load(Relaxed) {
                self.put_call(&mut out, &id, calls);
                calls += 1;
                in_flight += 1;
            }
            if in_flight == 0 {
                return Ok(());
            }
            stream.write_all_buf(&mut out).await?;
            let received = receive(&mut stream, &mut frames, |start, length| {
                in_flight = in_flight.saturating_sub(1);
                let result = self.count_response(start, length);
                failed_in_a_row = if result.is_ok() { 0 } else { failed_in_a_row + 1 };
                result.unwrap_or_else(|error| self.count_failure(&error));
            });
            ensure!(timeout(plan.timeout, received).await?? > 0, "{server} closed a connection");
            let pause = if failed_in_a_row >= plan.window { Some(RETRY_PAUSE) } else { plan.pause };
            if let Some(pause) = pause {
                sleep(pause).await;
            }
        }
    }

    fn is_write(&self, call: u32) -> bool {
        self.shared.plan.writes && call % 8 == 7
    }

    /// The writes create and delete one entry in turn, so the namespace does not grow.
    fn put_call(&self, out: &mut BytesMut, client_id: &[u8], call: u32) {
        let own = || format!("{DIRECTORY}/temporary-{}", self.number);
        let (method, request) = if !self.is_write(call) {
            let request = GetListingRequestProto { src: DIRECTORY.into(), ..Default::default() };
            ("getListing", request.encode_to_vec())
        } else if call % 16 < 8 {
            ("mkdirs", mkdirs_request(own()).encode_to_vec())
        } else {
            ("delete", DeleteRequestProto { src: own(), recursive: false }.encode_to_vec())
        };
        let mut header = wire::call_header(client_id, call.cast_signed(), 0);
        header.state_id = Some(self.shared.state_id.load(Relaxed));
        wire::put_call(out, &header, CLIENT_PROTOCOL, method, &request);
    }

    fn count_response(&mut self, start: &[u8], length: usize) -> anyhow::Result<()> {
        self.count_as_served();
        let header = RpcResponseHeaderProto::decode_length_delimited(start)?;
        ensure!(header.status == 0, "{}: {}", header.exception_class_name(), header.error_msg());
        self.shared.state_id.fetch_max(header.state_id.unwrap_or(i64::MIN), Relaxed);
        if self.is_write(header.call_id) {
            self.shared.stats.lock().writes += 1;
        } else {
            ensure!(length >= MIN_LISTING, "a listing has only {length} bytes");
            self.shared.stats.lock().listings += 1;
        }
        Ok(())
    }

    fn count_as_served(&mut self) {
        if !std::mem::replace(&mut self.is_served, true) {
            self.shared.stats.lock().served += 1;
        }
    }

    fn count_failure(&self, error: &anyhow::Error) {
        let mut stats = self.shared.stats.lock();
        stats.failures += 1;
        stats.first_failure.get_or_insert_with(|| format!("{error:#}"));
    }
}

/// Reads once, and feeds `frames`. Returns the number of bytes.
async fn receive(
    stream: &mut TcpStream,
    frames: &mut Frames,
    mut ended: impl FnMut(&[u8], usize),
) -> std::io::Result<usize> {
    poll_fn(|context| {
        INPUT.with_borrow_mut(|input| {
            let mut input = ReadBuf::new(input);
            ready!(Pin::new(&mut *stream).poll_read(context, &mut input))?;
            frames.feed(input.filled(), &mut ended);
            Poll::Ready(Ok(input.filled().len()))
        })
    })
    .await
}
