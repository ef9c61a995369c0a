//! Sends the requests of `object_store`, and turns each error into a [`Failure`].

use std::error::Error;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use metafs_backup::{StoreError, StoreErrorKind};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use reqwest::Certificate;

use crate::answers::{self, ArchivedNames};
use crate::bucket::MAX_RESPONSE;
use crate::failure::{Failure, Meaning, causes};
use crate::oss::FORBID_OVERWRITE;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// For the search for backups. Requests for a backup's objects have shorter timeouts.
const TIMEOUT: Duration = Duration::from_secs(40);
/// Longer than the time between heartbeats, and shorter than stores keep an idle connection.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);
/// The headers that say "create if absent".
const CONDITIONS: [&str; 3] = ["if-none-match", "x-goog-if-generation-match", FORBID_OVERWRITE];

static REQUESTS: AtomicU64 = AtomicU64::new(0);

/// The number of requests that this process has sent to S3, GCS and Azure.
pub fn requests() -> u64 {
    REQUESTS.load(Ordering::Relaxed)
}

#[derive(Clone, Debug)]
pub struct Transport {
    pooled: reqwest::Client,
    /// Opens a connection for each request.
    fresh: reqwest::Client,
}

impl Transport {
    /// It trusts the certificates in the PEM text `authority`, besides the usual ones.
    pub fn new(authority: Option<&str>) -> Result<Self, StoreError> {
        Ok(Self {
            pooled: Self::client(authority, usize::MAX)?,
            fresh: Self::client(authority, 0)?,
        })
    }

    fn client(authority: Option<&str>, idle: usize) -> Result<reqwest::Client, StoreError> {
        let invalid = |why: &str| StoreErrorKind::NoCredentials.error(format!("ca.crt {why}"));
        let mut builder = metafs_tls::http_client()
            .tls_certs_merge(metafs_tls::public_authorities())
            .user_agent(concat!("metafs/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(TIMEOUT)
            .pool_idle_timeout(IDLE_TIMEOUT)
            .pool_max_idle_per_host(idle)
            .redirect(reqwest::redirect::Policy::none())
            .http1_only();
        if let Some(pem) = authority {
            let certificates = Certificate::from_pem_bundle(pem.as_bytes()).unwrap_or_default();
            if certificates.is_empty() {
                return Err(invalid("must have certificates in PEM"));
            }
            builder = builder.tls_certs_merge(certificates);
        }
        builder.build().map_err(|error| {
            invalid(&format!("has an invalid certificate: {}", root_cause(&error)))
        })
    }

    /// Repeats a request once if its connection breaks. Stores close connections without notice,
    /// also between the requests of a probe, and that is no outage.
    async fn send(&self, request: http::Request<Bytes>) -> reqwest::Result<reqwest::Response> {
        REQUESTS.fetch_add(1, Ordering::Relaxed);
        match self.pooled.execute(request.clone().try_into()?).await {
            Err(error) if !error.is_connect() && !error.is_timeout() => {
                REQUESTS.fetch_add(1, Ordering::Relaxed);
                self.fresh.execute(request.try_into()?).await
            }
            result => result,
        }
    }

    async fn exchange(&self, request: HttpRequest) -> Result<HttpResponse, Failure> {
        let (head, body) = request.into_parts();
        let host = head.uri.authority().map(ToString::to_string).unwrap_or_default();
        let is_listing = head.uri.query().is_some_and(answers::is_listing);
        let is_completion = answers::is_completion(&head);
        let wanted = answers::requested_range(&head.headers);
        let creates = CONDITIONS.iter().any(|name| head.headers.contains_key(*name));
        // A URL can have a token in its query.
        let failed = |error: reqwest::Error| no_response(&host, &error.without_url());
        let body = body.collect().await.map_err(|error| no_response(&host, &error))?.to_bytes();
        let response = self.send(http::Request::from_parts(head, body)).await.map_err(failed)?;
        let length = response.content_length().unwrap_or(0);
        let (mut head, body) = http::Response::<reqwest::Body>::from(response).into_parts();
        let body = match wanted.and_then(|wanted| answers::narrow(&mut head, wanted)) {
            Some(kept) if kept.is_empty() => {
                let message = format!("{host} has an object that ends before the range");
                return Err(Failure { meaning: Meaning::TooShort, message });
            }
            Some(kept) => receive_range(body, kept).await,
            None => receive(body, length).await,
        };
        let body = body.map_err(|error| no_response(&host, &*error))?;
        if !head.status.is_success() {
            let text = String::from_utf8_lossy(&body);
            return Err(Failure::of_response(&host, head.status, &text, creates));
        }
        if is_completion
            && let Some(failure) =
                Failure::of_completion(&host, &String::from_utf8_lossy(&body), creates)
        {
            return Err(failure);
        }
        if is_listing {
            let text = String::from_utf8_lossy(&body);
            if let Some(failure) = Failure::of_listing(&host, &text) {
                return Err(failure);
            }
            head.extensions.insert(ArchivedNames::of(&text));
        }
        Ok(HttpResponse::from_parts(head, body.into()))
    }
}

/// Keeps only a range of a body, which may have any size.
async fn receive_range(
    mut body: reqwest::Body,
    range: Range<u64>,
) -> Result<Bytes, Box<dyn Error + Send + Sync>> {
    let (mut kept, mut position) = (Vec::new(), 0_u64);
    while position < range.end {
        let frame = body.frame().await.ok_or("the response has ended early")??;
        let data = frame.into_data().unwrap_or_default();
        let within = |at: u64| at.saturating_sub(position).min(data.len() as u64) as usize;
        kept.extend_from_slice(&data[within(range.start)..within(range.end)]);
        position += data.len() as u64;
    }
    Ok(kept.into())
}

/// Copies each piece of a body as it arrives. So the connection uses one small buffer again and
/// again, which stays in the CPU's cache, and the body is never in memory twice.
async fn receive(body: reqwest::Body, length: u64) -> Result<Bytes, Box<dyn Error + Send + Sync>> {
    let mut body = Limited::new(body, MAX_RESPONSE);
    let mut all = Vec::with_capacity(length.min(MAX_RESPONSE as u64) as usize);
    while let Some(frame) = body.frame().await {
        all.extend_from_slice(&frame?.into_data().unwrap_or_default());
    }
    Ok(all.into())
}

fn root_cause(error: &(dyn Error + 'static)) -> String {
    causes(error).last().unwrap_or(error).to_string()
}

fn no_response(host: &str, error: &(dyn Error + 'static)) -> Failure {
    if error.is::<LengthLimitError>() {
        let message = format!("{host} sent a response of more than {MAX_RESPONSE} bytes");
        return Failure { meaning: Meaning::Error(StoreErrorKind::Rejected), message };
    }
    let mut message = format!("cannot reach {host}: {}", root_cause(error));
    if message.contains("UnknownIssuer") {
        message.push_str(": put the certificate of its CA into ca.crt, beside the credentials");
    }
    Failure { meaning: Meaning::Error(StoreErrorKind::Unreachable), message }
}

#[async_trait::async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        // `object_store` does not retry this kind. The callers do, and report the error meanwhile.
        self.exchange(request).await.map_err(|error| HttpError::new(HttpErrorKind::Unknown, error))
    }
}

impl HttpConnector for Transport {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    #[tokio::test]
    async fn only_a_list_of_objects_passes_as_a_listing() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let transport = Transport::new(None).unwrap();
        for (query, body, passes) in [
            ("delimiter=%2F&list-type=2", "<html><body>Sign in</body></html>", false),
            ("list-type=2", "<ListAllMyBucketsResult><Buckets/></ListAllMyBucketsResult>", false),
            ("list-type=2", "<ListBucketResult><Name>b</Name></ListBucketResult>", true),
            ("comp=list", "<EnumerationResults><Containers/></EnumerationResults>", false),
            ("comp=list", "<EnumerationResults><Blobs /></EnumerationResults>", true),
        ] {
            let answer = async {
                let (mut socket, _) = listener.accept().await.unwrap();
                assert!(socket.read(&mut [0; 1024]).await.unwrap() > 0);
                let response = format!("HTTP/1.0 200 OK\r\n\r\n{body}");
                socket.write_all(response.as_bytes()).await.unwrap();
            };
            let url = format!("http://{}/b?{query}", listener.local_addr().unwrap());
            let request = http::Request::get(url).body(Bytes::new().into()).unwrap();
            assert_eq!(
                tokio::join!(transport.exchange(request), answer).0.is_ok(),
                passes,
                "{body}"
            );
        }
    }

    #[tokio::test]
    async fn a_broken_connection_is_tried_once_more_and_its_error_hides_the_query() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/?sig=hidden", listener.local_addr().unwrap());
        tokio::spawn(async move {
            let success = "HTTP/1.0 200 OK\r\n\r\n";
            for response in ["", success, "", "", success] {
                let (mut socket, _) = listener.accept().await.unwrap();
                assert!(socket.read(&mut [0; 1024]).await.unwrap() > 0);
                socket.write_all(response.as_bytes()).await.unwrap();
            }
        });
        let transport = Transport::new(None).unwrap();
        let request = || http::Request::get(&url).body(Bytes::new().into()).unwrap();
        transport.exchange(request()).await.unwrap();
        let failure = transport.exchange(request()).await.unwrap_err();
        assert_eq!(failure.meaning, Meaning::Error(StoreErrorKind::Unreachable));
        assert!(!failure.message.contains("hidden"), "{failure}");
    }
}
