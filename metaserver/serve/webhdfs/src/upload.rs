//! The second step of CREATE and APPEND, which carries the data of an inline file.
//!
//! HDFS does this in the DataNode (`WebHdfsHandler.onCreate`, `onAppend`, `HdfsWriter`).
//!
//! - CREATE with a Content-Length: reads the body, then creates the file with ONE mutation.
//! - CREATE with a chunked body, as Hadoop's client sends it: opens the file under a lease of this
//!   request, reads the body, and completes the file. So the file is visible meanwhile, as in HDFS.
//! - APPEND: opens the existing file, and continues in the same way.
//!
//! If the body is incomplete, too slow or too long, the opened file is abandoned. All of this runs
//! in a separate task. The handler of a closed connection is dropped at any point, but must not
//! leave the file open.
//!
//! If another server becomes the leader meanwhile, this one relays the remaining mutations to it.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use hyper::body::{Body as _, Incoming};
use metafs_frontend::new_file::{NewFile, Route, Start};
use metafs_namespace::command::CreateOptions;
use metafs_namespace::reply::FileStatus;
use metafs_namespace::zones::no_inline_content;
use metafs_namespace::{Caller, ErrorKind, FsError, Mutation, Reply, Settings};
use metafs_ports::port::catch_panic;
use metafs_ports::transfer_timeout::TransferTimeout;
use metafs_ports::{MAX_REQUEST_COPIES, MemoryReservation};
use tokio::time::{Instant, timeout, timeout_at};

use crate::auth::routes::PREFIX;
use crate::error::WebHdfsError;
use crate::limits::Limits;
use crate::ops::Op;
use crate::redirect;
use crate::request::{Answer, Call, Outcome};
use crate::server::WebHdfsServer;
use crate::write;

/// Bytes per second that a body must have on average. The client may be a program that writes a
/// line from time to time.
pub(crate) const MIN_BODY_RATE: u32 = 16;

/// Runs a CREATE or an APPEND with its data.
pub(crate) async fn run(call: Call<'_>, body: Incoming) -> Result<Outcome, WebHdfsError> {
    let operation = match call.op {
        Op::Create => Operation::Create(write::create_options(&call)?),
        _ => Operation::Append,
    };
    call.params.int("buffersize", 1)?;
    let upload = Upload {
        server: Arc::clone(call.server),
        caller: call.caller.clone(),
        host: call.writer_host(),
        settings: Arc::clone(&call.settings),
        path: call.path.clone(),
        content_length: body.size_hint().exact(),
        expects_continue: call.headers.contains_key(http::header::EXPECT),
        reservation: call.client.reservation(),
        body,
        body_failed: false,
    };
    let panics = call.server.metrics.port.panics.clone();
    let task = call.spawn(async move { catch_panic(&panics, upload.run(operation)).await });
    task.await.ok().flatten().ok_or_else(stopped)??;
    Ok(outcome(&call))
}

/// A task that panics or is aborted at shutdown has no result. The client may retry.
pub(crate) fn stopped() -> FsError {
    FsError::new(ErrorKind::Retriable, "The server stopped while it received the data")
}

/// Returns the answer to a successful upload.
pub(crate) fn outcome(call: &Call<'_>) -> Outcome {
    match call.op {
        Op::Create => {
            let name = &call.settings.nameservice;
            let scheme = if call.origin.is_tls { "swebhdfs" } else { "webhdfs" };
            let mut location = format!("{scheme}://{name}");
            let path = call.uri.path();
            redirect::push_ascii(&mut location, path.strip_prefix(PREFIX).unwrap_or(path));
            Outcome::new(Answer::Created(location)).with_status_of(&call.path)
        }
        _ => Outcome::empty(),
    }
}

enum Operation {
    Create(CreateOptions),
    Append,
}

struct Upload {
    server: Arc<WebHdfsServer>,
    caller: Caller,
    host: Option<IpAddr>,
    settings: Arc<Settings>,
    path: String,
    content_length: Option<u64>,
    /// The client waits for "100 Continue" before it sends the body.
    expects_continue: bool,
    body: Incoming,
    /// Memory for the body until it is replicated.
    reservation: MemoryReservation,
    /// The rest of the body will not arrive.
    body_failed: bool,
}

/// Why a body was not read completely.
enum BodyError {
    TooLong,
    Incomplete,
    TimedOut,
}

impl Upload {
    async fn run(mut self, operation: Operation) -> Result<(), WebHdfsError> {
        let result = match operation {
            Operation::Create(options) if self.content_length.is_some() => {
                self.create_at_once(options).await
            }
            operation => self.open_and_write(operation).await,
        };
        let rest_arrives = !self.expects_continue && !self.body_failed;
        if result.is_err() && rest_arrives && !self.body.is_end_stream() {
            discard(&self.server, self.body);
        }
        result
    }

    /// Reads the body, and creates the file with one mutation.
    async fn create_at_once(&mut self, options: CreateOptions) -> Result<(), WebHdfsError> {
        let max_len = self.settings.inline_limit.into();
        self.reserve_memory(max_len).await?;
        let content = self.read_content(max_len, None).await?;
        self.create(options, Start::Closed { content }).await?;
        Ok(())
    }

    async fn create(&self, options: CreateOptions, start: Start) -> Result<FileStatus, FsError> {
        let file = NewFile { path: self.path.clone(), options, start };
        file.create(&*self.server.backend, &self.caller, Route::Relayed).await
    }

    async fn open(&self, operation: Operation, holder: String) -> Result<FileStatus, FsError> {
        match operation {
            Operation::Create(options) => {
                self.create(options, Start::Open { holder, host: self.host }).await
            }
            Operation::Append => {
                let append = Mutation::Append {
                    path: self.path.clone(),
                    holder,
                    create: None,
                    host: self.host,
                };
                self.mutate(append).await?.into_opened()
            }
        }
    }

    /// Opens the file, reads the body, and completes the file.
    async fn open_and_write(&mut self, operation: Operation) -> Result<(), WebHdfsError> {
        let limit = u64::from(self.settings.inline_limit);
        // Before the file is opened, so that a client without memory can retry at once.
        self.reserve_memory(limit).await?;
        let holder = new_lease_holder();
        let status = self.open(operation, holder.clone()).await?;
        let inode = status.inode;
        let result = self.complete(&status, &holder).await;
        // Without a leader the file cannot be abandoned either. Then its lease expires.
        if let Err(error) = &result
            && !matches!(error.kind, Some(ErrorKind::Standby | ErrorKind::Retriable))
        {
            let abandon = Mutation::Abandon { path: self.path.clone(), inode, holder };
            if let Err(error) = self.mutate(abandon).await {
                tracing::debug!(path = self.path, %error, "cannot abandon a failed upload");
            }
        }
        result
    }

    /// Reads the body, and adds it to the opened file.
    async fn complete(&mut self, opened: &FileStatus, holder: &str) -> Result<(), WebHdfsError> {
        let (path, inode) = (self.path.clone(), opened.inode);
        if opened.encryption.is_some() {
            return Err(no_inline_content(&path).into());
        }
        let max_len = u64::from(self.settings.inline_limit).saturating_sub(opened.length);
        let content = self.read_content(max_len, Some(holder)).await?;
        self.mutate(Mutation::Complete { path, inode, holder: holder.into(), content }).await?;
        Ok(())
    }

    async fn mutate(&self, mutation: Mutation) -> Result<Reply, FsError> {
        self.server.backend.mutate_or_relay(&self.caller, mutation).await
    }

    /// Reads the body. Renews the lease of `holder` meanwhile.
    async fn read_content(
        &mut self,
        max_len: u64,
        holder: Option<&str>,
    ) -> Result<Bytes, WebHdfsError> {
        if self.content_length.is_some_and(|length| length > max_len) {
            return Err(self.too_long());
        }
        let result = self.read_body(max_len, holder).await;
        self.body_failed = matches!(result, Err(BodyError::Incomplete | BodyError::TimedOut));
        let path = &self.path;
        match result {
            Ok(content) => {
                self.server.metrics.received.inc_by(content.len() as u64);
                Ok(content)
            }
            Err(BodyError::TooLong) => Err(self.too_long()),
            Err(BodyError::Incomplete) => Err(WebHdfsError::io(format!(
                "The data of {path} was not received completely; nothing was written"
            ))),
            Err(BodyError::TimedOut) => Err(WebHdfsError::io(format!(
                "The data of {path} was not received in time; nothing was written"
            ))),
        }
    }

    /// Waits for memory for a body of up to `max_len` bytes, or of its Content-Length.
    async fn reserve_memory(&mut self, max_len: u64) -> Result<(), WebHdfsError> {
        let length = self.content_length.unwrap_or(max_len);
        if length > max_len {
            return Err(self.too_long());
        }
        let bytes = usize::try_from(length).unwrap_or(usize::MAX);
        let memory = bytes.saturating_mul(MAX_REQUEST_COPIES);
        let max_wait = self.server.limits.memory_timeout;
        match self.reservation.resize_within(memory, max_wait).await {
            true => Ok(()),
            false => Err(WebHdfsError::no_memory()),
        }
    }

    async fn read_body(&mut self, max_len: u64, holder: Option<&str>) -> Result<Bytes, BodyError> {
        let start = Instant::now();
        let Limits { body_idle_timeout, body_timeout, .. } = self.server.limits;
        let mut transfer = TransferTimeout::new(body_idle_timeout, MIN_BODY_RATE);
        transfer.start(start);
        let soft_limit = self.settings.lease_soft_limit_seconds;
        let renew_interval = Duration::from_secs((soft_limit / 2).max(1).into());
        let mut renew_at = start + renew_interval;
        let mut first = Bytes::new();
        let mut all = BytesMut::new();
        loop {
            let latest = start + body_timeout;
            let deadline = transfer.deadline().map_or(latest, |deadline| deadline.min(latest));
            let frame = loop {
                let wake_at = if holder.is_some() { deadline.min(renew_at) } else { deadline };
                let received = timeout_at(wake_at, self.body.frame()).await;
                if let Some(holder) = holder.filter(|_| Instant::now() >= renew_at) {
                    self.renew_lease(holder).await;
                    renew_at = Instant::now() + renew_interval;
                }
                match received {
                    Ok(frame) => break frame,
                    Err(_) if Instant::now() >= deadline => return Err(BodyError::TimedOut),
                    Err(_) => {}
                }
            };
            let data = match frame {
                None => break,
                Some(Err(_)) => return Err(BodyError::Incomplete),
                Some(Ok(frame)) => frame.into_data().unwrap_or_default(),
            };
            transfer.progress(data.len(), Instant::now());
            if (first.len() + all.len() + data.len()) as u64 > max_len {
                return Err(BodyError::TooLong);
            }
            // Most bodies arrive in one frame, which needs no copy.
            if first.is_empty() && all.is_empty() {
                first = data;
            } else {
                all.extend_from_slice(&std::mem::take(&mut first));
                all.extend_from_slice(&data);
            }
        }
        Ok(if all.is_empty() { first } else { all.freeze() })
    }

    async fn renew_lease(&self, holder: &str) {
        let renew = Mutation::RenewLease { holder: holder.to_owned() };
        if let Err(error) = self.mutate(renew).await {
            tracing::debug!(path = self.path, %error, "cannot renew the lease of an upload");
        }
    }

    fn too_long(&self) -> WebHdfsError {
        WebHdfsError::io(format!(
            "{} would be larger than {} bytes, the most this cluster keeps in one file (its inline \
             limit); larger files need a live DataNode, and a request without data=true",
            self.path, self.settings.inline_limit
        ))
    }
}

/// Returns a lease holder for one request, in the form that Hadoop's `DFSClient` uses.
pub(crate) fn new_lease_holder() -> String {
    format!("DFSClient_WEBHDFS_{:016x}{:016x}", rand::random::<u64>(), rand::random::<u64>())
}

/// Reads the rest of a rejected body in the background, and discards it.
///
/// Hadoop's client reads the response only after it has sent everything. Bodies that exceed the
/// limits are not read, and the connection closes.
pub(crate) fn discard(server: &WebHdfsServer, mut body: Incoming) {
    let Limits { discard_bytes, discard_timeout, .. } = server.limits;
    let panics = server.metrics.port.panics.clone();
    let read = async move {
        let mut left = discard_bytes;
        while let Some(Ok(frame)) = body.frame().await {
            let bytes = frame.data_ref().map_or(0, Bytes::len) as u64;
            match left.checked_sub(bytes) {
                Some(rest) => left = rest,
                None => break,
            }
        }
    };
    tokio::spawn(async move { catch_panic(&panics, timeout(discard_timeout, read)).await });
}
