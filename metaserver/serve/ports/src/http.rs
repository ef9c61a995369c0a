//! HTTP/1.1 connections, for WebHDFS, the admin API and the health port.

use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use http::header::{CONNECTION, HeaderValue};
use http::{Request, Response};
use http_body::{Body, Frame, SizeHint};
use hyper::body::{Bytes, Incoming};
use hyper::rt::{Sleep, Timer};
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::TokioIo;
use metafs_tls::Stream;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::burst::Burst;
use crate::connections::{Client, Connection, RequestGuard};
use crate::deadline::DeadlineTimer;
use crate::transfer_timeout::{MIN_TRANSFER_RATE, TransferTimeout};

const CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";

/// Limits of a connection.
#[derive(Clone, Copy, Debug)]
pub struct HttpLimits {
    /// Maximum size of a request's head (request line and headers) in bytes, at least 8192.
    pub max_header_bytes: usize,
    /// Maximum number of headers of a request.
    pub max_headers: usize,
    /// Time for a request's head, counted from the start of the connection or the last response. So
    /// it also limits idle connections.
    pub header_timeout: Duration,
    /// Maximum time in which a client reads nothing of a response. Afterwards the client must also
    /// read at [`MIN_TRANSFER_RATE`] on average.
    pub write_timeout: Duration,
    /// Time for which an idle connection waits for a last request at shutdown.
    pub linger: Duration,
}

/// Serves `service` on `stream` until the client or the server closes the connection.
///
/// Once `shutdown` is cancelled, the next response announces that the connection closes. Without a
/// request, the connection closes after [`HttpLimits::linger`].
///
/// # Errors
/// Invalid HTTP, a timeout, or a failure of the socket.
pub async fn serve<S, B>(
    stream: impl Into<Stream>,
    connection: &Connection,
    limits: HttpLimits,
    service: S,
    shutdown: CancellationToken,
) -> hyper::Result<()>
where
    S: Service<Request<Incoming>, Response = Response<B>, Error = !>,
    B: Body<Data = Bytes> + Unpin + 'static,
    B::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    let client = connection.client();
    let (shutdown, has_announced_close) = (&shutdown, &AtomicBool::new(false));
    let service = service_fn(|request| {
        let guard = client.begin_request();
        let response = service.call(request);
        async move {
            response.await.map(|mut response| {
                if shutdown.is_cancelled() {
                    response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
                    has_announced_close.store(true, Relaxed);
                }
                response.map(|body| GuardedBody { body, _guard: guard })
            })
        }
    });
    let io =
        TokioIo::new(WriteTimeoutStream::new(stream.into(), client.clone(), limits.write_timeout));
    let mut http = pin!(
        http1::Builder::new()
            .timer(HeaderTimer::new(limits.header_timeout))
            .header_read_timeout(limits.header_timeout)
            .max_headers(limits.max_headers)
            .max_header_size(limits.max_header_bytes)
            .max_buf_size(limits.max_header_bytes.max(8192))
            .serve_connection(io, service)
    );
    let closing = async {
        shutdown.cancelled().await;
        linger(client, limits.linger).await;
    };
    tokio::select! {
        biased;
        result = http.as_mut() => return result,
        () = closing => {}
    }
    // This closes an idle connection at once, even with a request in its socket. After the last
    // response, it would cut off a client that still sends a rejected body.
    if !has_announced_close.load(Relaxed) {
        http.as_mut().graceful_shutdown();
    }
    http.await
}

/// Waits for `work`, and sends "100 Continue" after each `interval`, so that the client's read
/// timeout does not expire. Java before 17 ignores no other interim response.
///
/// Only the service of [`serve`] may await this, in the connection's task, and for a request of
/// HTTP/1.1. It must not cancel the wait: the response could then follow half an interim one.
pub async fn keep_waiting<T>(
    client: &Client,
    interval: Duration,
    work: impl Future<Output = T>,
) -> T {
    let mut work = pin!(work);
    let unsent = client.unsent_continue();
    loop {
        if let Ok(result) = tokio::time::timeout(interval, work.as_mut()).await {
            return result;
        }
        // Hyper sends no interim responses, but it flushes the stream after each poll of a service.
        unsent.store(CONTINUE.len(), Relaxed);
        poll_fn(|_| if unsent.load(Relaxed) == 0 { Poll::Ready(()) } else { Poll::Pending }).await;
    }
}

/// Gives the client at least `time` for another request, after the response in progress.
async fn linger(client: &Client, time: Duration) {
    let mut waits = !time.is_zero();
    while waits {
        waits = client.is_busy();
        tokio::time::sleep(time).await;
    }
}

/// Times the heads of a connection's requests.
///
/// Hyper starts a sleep for each request. Here they share one timer, because starting and stopping
/// one takes a lock of the whole runtime.
struct HeaderTimer(Arc<Mutex<DeadlineTimer>>);

struct HeaderSleep {
    timer: Arc<Mutex<DeadlineTimer>>,
    deadline: Instant,
}

impl HeaderTimer {
    fn new(timeout: Duration) -> Self {
        Self(Arc::new(Mutex::new(DeadlineTimer::new(Instant::now() + timeout))))
    }
}

impl Timer for HeaderTimer {
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Sleep>> {
        self.sleep_until(self.now() + duration)
    }

    fn sleep_until(&self, deadline: std::time::Instant) -> Pin<Box<dyn Sleep>> {
        Box::pin(HeaderSleep { timer: self.0.clone(), deadline: deadline.into() })
    }

    fn now(&self) -> std::time::Instant {
        Instant::now().into_std()
    }
}

impl Sleep for HeaderSleep {}

impl Future for HeaderSleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        self.timer.lock().poll(self.deadline, cx)
    }
}

/// A response body. Its request counts as in progress until the body is sent.
struct GuardedBody<B> {
    body: B,
    _guard: RequestGuard,
}

impl<B: Body + Unpin> Body for GuardedBody<B> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<B::Data>, B::Error>>> {
        Pin::new(&mut self.body).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// A socket whose writes fail when the client reads a response too slowly.
///
/// The timer runs only while a write waits. So a fast client costs nothing. Responses are sent in a
/// [`Burst`].
struct WriteTimeoutStream {
    stream: Stream,
    client: Client,
    timeout: TransferTimeout,
    timer: Option<DeadlineTimer>,
    /// Set while a write waits. The request is still in progress then, although hyper has already
    /// taken the whole body.
    waiting: Option<RequestGuard>,
    burst: Burst,
}

impl WriteTimeoutStream {
    fn new(stream: Stream, client: Client, grace: Duration) -> Self {
        let timeout = TransferTimeout::new(grace, MIN_TRANSFER_RATE);
        Self { stream, client, timeout, timer: None, waiting: None, burst: Burst::default() }
    }

    /// Sends the interim response of [`keep_waiting`], and wakes that function.
    fn poll_send_continue(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while let unsent @ 1.. = self.client.unsent_continue().load(Relaxed) {
            let rest = &CONTINUE[CONTINUE.len() - unsent..];
            let written = Pin::new(&mut self.stream).poll_write(cx, rest);
            match ready!(self.check_timeout(cx, written))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.client.unsent_continue().store(unsent - written, Relaxed),
            }
            cx.waker().wake_by_ref();
        }
        Poll::Ready(Ok(()))
    }

    /// Returns the result of a write, or an error if the write has waited too long.
    fn check_timeout(
        &mut self,
        cx: &mut Context<'_>,
        written: Poll<io::Result<usize>>,
    ) -> Poll<io::Result<usize>> {
        if let Poll::Ready(written) = written {
            if self.waiting.is_some() {
                self.timeout.progress(*written.as_ref().unwrap_or(&0), Instant::now());
            }
            return Poll::Ready(written);
        }
        if self.waiting.is_none() {
            self.waiting = Some(self.client.begin_request());
            self.timeout.start(Instant::now());
        }
        let Some(deadline) = self.timeout.deadline() else { return Poll::Pending };
        let timer = self.timer.get_or_insert_with(|| DeadlineTimer::new(deadline));
        if timer.poll(deadline, cx).is_pending() {
            return Poll::Pending;
        }
        let message = "the client reads the response too slowly";
        Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, message)))
    }
}

impl AsyncRead for WriteTimeoutStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_read(cx, buf))?;
        self.burst.on_request();
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for WriteTimeoutStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(cx, buf);
        self.check_timeout(cx, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.burst.poll_send(cx));
        let written = Pin::new(&mut self.stream).poll_write_vectored(cx, bufs);
        self.check_timeout(cx, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    /// Stops the timeout: hyper flushes only after it has written everything. TLS may still have
    /// to wait for the client here.
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send_continue(cx))?;
        if Pin::new(&mut self.stream).poll_flush(cx)?.is_pending() {
            return self.check_timeout(cx, Poll::Pending).map_ok(drop);
        }
        if self.waiting.take().is_some() {
            self.timeout.finish();
        }
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let closed = Pin::new(&mut self.stream).poll_shutdown(cx);
        self.check_timeout(cx, closed.map_ok(|()| 0)).map_ok(drop)
    }
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use metafs_tls::{Issued, Mode, Pem, Tls, Usage, issue, issue_authority};
    use tokio::io::AsyncWriteExt as _;
    use tokio::net::TcpSocket;

    use super::*;
    use crate::connections::{Capacity, Connections};

    #[tokio::test]
    async fn an_unread_response_in_the_buffer_of_tls_times_out() {
        let (now, life) = (SystemTime::now(), Duration::from_secs(600));
        let ca = issue_authority("test", now, life).unwrap();
        let Issued { certificate, key } =
            issue(&ca, &["a".into()], Usage::WebOnly, now, life).unwrap();
        let pem = Pem { certificate, key, authorities: ca.certificate };
        let tls = Tls::new(&pem, &[], Mode::Require).unwrap();
        let [server, client] = [(); 2].map(|()| TcpSocket::new_v4().unwrap());
        server.set_send_buffer_size(4096).and(client.set_recv_buffer_size(4096)).unwrap();
        server.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let listener = server.listen(1).unwrap();
        let client = client.connect(listener.local_addr().unwrap()).await.unwrap();
        let (server, peer) = listener.accept().await.unwrap();
        let (_client, server) = tokio::join!(tls.connect_web(client, "a"), tls.accept_web(server));
        let connections = Connections::new(Capacity { connections: 1, memory: 0 });
        let connection = connections.admit(peer, peer, &Default::default()).unwrap();
        let (client, grace) = (connection.client().clone(), Duration::from_millis(50));
        let mut stream = WriteTimeoutStream::new(server.unwrap(), client, grace);

        stream.write_all(&[0; 60_000]).await.unwrap();
        let flushed = tokio::time::timeout(Duration::from_secs(30), stream.flush()).await;
        assert_eq!(flushed.unwrap().unwrap_err().kind(), io::ErrorKind::TimedOut);
    }
}
