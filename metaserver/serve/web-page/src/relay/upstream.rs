//! One HTTP request to a member or a DataNode. It uses no proxy, and follows no redirect.

use std::io;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::header::{AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE, HOST};
use axum::http::{HeaderValue, Method, Request, StatusCode};
use axum::response::{IntoResponse, Response};
use futures::{Stream, StreamExt as _, stream};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use metafs_load::Permit;
use metafs_namespace::{ErrorKind, FsError};
use metafs_tls::{Tls, host_of};
use serde::de::DeserializeOwned;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use crate::error::{invalid, not_now};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum time in which a peer sends or takes nothing.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Size of a connection's buffers, and limit of an answer that is decoded.
const BUFFER_BYTES: usize = 128 << 10;

/// A connection. It closes when this is dropped.
pub(super) struct Upstream {
    address: String,
    pass: Option<HeaderValue>,
    sender: SendRequest<Body>,
    _task: AbortOnDropHandle<hyper::Result<()>>,
}

/// A response whose body is still to be read.
pub(super) struct Answer {
    response: Response,
    upstream: Upstream,
}

/// The request was sent, so its outcome is unknown.
pub(super) fn no_answer(address: &str, reason: impl std::fmt::Display) -> FsError {
    FsError::new(ErrorKind::Retriable, format!("{address} has not answered: {reason}."))
}

impl Upstream {
    pub async fn connect(address: &str) -> Result<Self, FsError> {
        Self::connect_with(address, None, None).await
    }

    /// `pass` is the header `Authorization`, which only a member may get.
    pub async fn connect_with(
        address: &str,
        tls: Option<&Tls>,
        pass: Option<HeaderValue>,
    ) -> Result<Self, FsError> {
        let connect = async {
            let stream = timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await??;
            stream.set_nodelay(true)?;
            let stream = match tls {
                Some(tls) => {
                    timeout(CONNECT_TIMEOUT, tls.connect_web(stream, host_of(address))).await??
                }
                None => stream.into(),
            };
            let mut options = http1::Builder::new();
            let handshake = options.max_buf_size(BUFFER_BYTES).handshake(TokioIo::new(stream));
            handshake.await.map_err(io::Error::other)
        };
        let (sender, connection) =
            connect.await.map_err(|e| not_now(format!("Cannot connect to {address}: {e}.")))?;
        let _task = AbortOnDropHandle::new(tokio::spawn(connection));
        Ok(Self { address: address.to_owned(), pass, sender, _task })
    }

    pub fn address(&self) -> &str {
        &self.address
    }

    /// Sends a request without a body.
    pub async fn call(self, method: Method, url: &str) -> Result<Answer, FsError> {
        let late = no_answer(&self.address, "the time is up");
        timeout(IDLE_TIMEOUT, self.send(method, url, 0, Body::empty())).await.map_err(|_| late)?
    }

    /// Sends a request, and waits for the answer without a time limit.
    pub async fn send(
        mut self,
        method: Method,
        url: &str,
        length: u64,
        body: Body,
    ) -> Result<Answer, FsError> {
        let request = Request::builder().method(method).uri(url).header(HOST, &self.address);
        let request = request.header(CONTENT_LENGTH, length).body(body);
        let mut request =
            request.map_err(|e| invalid(format!("Cannot relay the request: {e}.")))?;
        request.headers_mut().extend(self.pass.take().map(|pass| (AUTHORIZATION, pass)));
        let response = self.sender.send_request(request).await;
        let response = response.map_err(|error| no_answer(&self.address, error))?;
        Ok(Answer { response: response.map(Body::new), upstream: self })
    }
}

impl Answer {
    pub fn status(&self) -> StatusCode {
        self.response.status()
    }

    pub async fn json<T: DeserializeOwned>(self) -> Result<T, FsError> {
        let address = &self.upstream.address;
        let body = Body::from_stream(parts(self.response.into_body()));
        let bytes = axum::body::to_bytes(body, BUFFER_BYTES).await;
        serde_json::from_slice(&bytes.map_err(|error| no_answer(address, error))?)
            .map_err(|error| no_answer(address, error))
    }

    /// Waits for the first bytes of a file. A DataNode sends its status before it reads them.
    pub async fn with_content(self) -> Result<Self, FsError> {
        let (head, body) = self.response.into_parts();
        let mut rest = Box::pin(parts(body).fuse());
        let first = rest.next().await.transpose().map_err(|_| {
            let message = format!(
                "{} has sent none of the file. A block may be missing or corrupt, which hdfs fsck \
                 shows.",
                self.upstream.address
            );
            FsError::new(ErrorKind::Io, message)
        })?;
        let body = Body::from_stream(stream::iter(first.map(Ok)).chain(rest));
        Ok(Self { response: Response::from_parts(head, body), upstream: self.upstream })
    }

    /// Streams the answer to the browser, as JSON. Of the peer's headers it keeps only the length.
    pub fn pass_on(self, permit: Permit) -> Response {
        let (head, body) = self.response.into_parts();
        let held = (self.upstream, permit);
        let body = Body::from_stream(parts(body).inspect(move |_| {
            let _until_the_end = &held;
        }));
        let length = head.headers.get(CONTENT_LENGTH).map(|n| [(CONTENT_LENGTH, n.clone())]);
        (head.status, length, [(CONTENT_TYPE, "application/json")], body).into_response()
    }
}

/// Returns the parts of a body, and an error if the sender pauses for too long.
pub(super) fn parts(body: Body) -> impl Stream<Item = io::Result<Bytes>> {
    stream::try_unfold(body.into_data_stream(), |mut rest| async {
        let part = timeout(IDLE_TIMEOUT, rest.next()).await?;
        Ok(part.transpose().map_err(io::Error::other)?.map(|part| (part, rest)))
    })
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
    use tokio::net::TcpListener;

    use super::*;

    /// Reads from a peer that announces so many bytes, sends `content`, and closes the connection.
    async fn download(length: usize, content: &str) -> Result<Bytes, FsError> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let upstream = Upstream::connect(&listener.local_addr().unwrap().to_string()).await?;
        let serve = async {
            let mut lines = BufReader::new(listener.accept().await.unwrap().0).lines();
            while lines.next_line().await.unwrap().is_some_and(|line| !line.is_empty()) {}
            let answer = format!("HTTP/1.1 200 OK\r\nContent-Length: {length}\r\n\r\n{content}");
            lines.into_inner().write_all(answer.as_bytes()).await.unwrap();
        };
        let (answer, ()) = tokio::join!(upstream.call(Method::GET, "/"), serve);
        let Answer { response, upstream: _open } = answer?.with_content().await?;
        Ok(axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap())
    }

    #[tokio::test]
    async fn a_download_that_ends_before_its_first_byte_is_an_error_with_a_reason() {
        assert_eq!(download(4, "text").await.unwrap(), "text");
        assert_eq!(download(0, "").await.unwrap(), "");
        let error = download(4, "").await.unwrap_err();
        assert!(error.kind == ErrorKind::Io && error.to_string().contains("missing"), "{error}");
    }
}
