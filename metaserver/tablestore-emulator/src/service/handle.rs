//! Handles a request from its bytes to the bytes of the response.
//!
//! The steps are: check size and signature, decompress, inject faults, execute the operation, sign
//! the response.

use std::io::{Read, Write};
use std::time::Duration;

use bytes::Bytes;
use flate2::Compression;
use flate2::read::ZlibDecoder;
use flate2::write::ZlibEncoder;
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Response, StatusCode};
use jiff::Timestamp;
use metafs_tablestore::proto;
use metafs_tablestore::sign::{CONTENT_TYPE, DEFLATE, content_md5, header};
use prost::Message;
use uuid::Uuid;

use super::auth::{self, Caller, check_permission};
use super::counters::OperationCounts;
use super::faults::{FaultKind, RequestFaults};
use super::operation::{Operation, Output, Request};
use super::{Reply, Service};
use crate::engine::limits::REQUEST_BODY;
use crate::error::{OtsError, Result};

/// The response to `GET /`.
const BANNER: &str = concat!(
    "tablestore-emulator ",
    env!("CARGO_PKG_VERSION"),
    ": emulates Tablestore for development, tests and demos. Do not use it in production.\n"
);

/// Minimum size of a compressed response, in bytes.
const COMPRESS_FROM: usize = 1024;

impl Service {
    /// Handles a request. Blocks while the store reads or writes.
    pub fn handle(&self, parts: &Parts, body: Bytes) -> Reply {
        let path = parts.uri.path();
        if parts.method == Method::GET && path == "/" {
            return Reply { response: Some(banner()), delay: Duration::ZERO };
        }
        let name = path.trim_start_matches('/');
        let mut faults = RequestFaults::default();
        let bytes_in = body.len();
        let (caller, outcome) = self.process(parts, name, body, &mut faults);
        let cut = matches!(faults.kind, Some(FaultKind::CutBefore | FaultKind::CutAfter));
        let timed_out = faults.kind == Some(FaultKind::TimeoutAfter) && outcome.is_ok();
        let outcome = if timed_out { Err(crate::error::TIMEOUT) } else { outcome };
        if let Some(operation) = Operation::from_name(name) {
            let output = outcome.as_ref().ok();
            let count = |bytes: usize| u64::try_from(bytes).unwrap_or(u64::MAX);
            self.counters.add(
                operation,
                &OperationCounts {
                    requests: 1,
                    errors: u64::from(outcome.is_err()),
                    faults: u64::from(faults.kind.is_some() || !faults.delay.is_zero()),
                    rows_read: output.map_or(0, |output| output.rows_read),
                    rows_written: output.map_or(0, |output| output.rows_written),
                    bytes_in: count(bytes_in),
                    bytes_out: count(output.map_or(0, |output| output.body.len())),
                },
            );
        }
        if cut {
            return Reply { response: None, delay: faults.delay };
        }
        let corrupted = faults.kind == Some(FaultKind::DamagedAnswer);
        let mut response = respond(name, &parts.headers, caller.as_ref(), outcome, self.now());
        if corrupted {
            corrupt(response.body_mut());
        }
        Reply { response: Some(response), delay: faults.delay }
    }

    fn process<'s>(
        &'s self,
        parts: &Parts,
        name: &str,
        body: Bytes,
        faults: &mut RequestFaults,
    ) -> (Option<Caller<'s>>, Result<Output>) {
        if parts.method != Method::POST {
            return (
                None,
                Err(OtsError::new(
                    405,
                    "OTSMethodNotAllowed",
                    "Only POST method for requests is supported.",
                )),
            );
        }
        if body.len() > REQUEST_BODY {
            return (None, Err(too_large()));
        }
        let authenticated =
            match auth::authenticate(&self.settings, name, &parts.headers, &body, self.now()) {
                Ok(authenticated) => authenticated,
                Err(error) => return (None, Err(error)),
            };
        let outcome = match authenticated.error {
            Some(error) => Err(error),
            None => self.process_authenticated(&authenticated.caller, parts, name, body, faults),
        };
        (Some(authenticated.caller), outcome)
    }

    fn process_authenticated(
        &self,
        caller: &Caller<'_>,
        parts: &Parts,
        name: &str,
        body: Bytes,
        faults: &mut RequestFaults,
    ) -> Result<Output> {
        let operation = Operation::from_name(name)
            .ok_or_else(|| OtsError::parameter(format!("Unsupported operation: {name}.")))?;
        check_permission(caller.key, operation.writes())?;
        let request = Request::decode(operation, inflate(&parts.headers, body)?)?;
        *faults = self.faults.decide(operation, &request.tables());
        if faults.kind == Some(FaultKind::CutBefore) {
            return Err(crate::error::UNAVAILABLE);
        }
        if let Some(error) = faults.error() {
            return Err(error);
        }
        self.execute(caller, &request, &faults.rows)
    }
}

fn too_large() -> OtsError {
    OtsError::new(413, "OTSRequestBodyTooLarge", "The size of POST data is too large.")
}

/// Decompresses a request body if its headers mark it as compressed.
fn inflate(headers: &HeaderMap, body: Bytes) -> Result<Bytes> {
    let Some(kind) = headers.get(header::REQUEST_COMPRESS_TYPE) else { return Ok(body) };
    if !kind.as_bytes().eq_ignore_ascii_case(DEFLATE.as_bytes()) {
        return Err(OtsError::parameter("Unsupported compress type."));
    }
    let invalid = || OtsError::parameter("Invalid compressed request body.");
    let size = headers.get(header::REQUEST_COMPRESS_SIZE).and_then(|size| size.to_str().ok());
    let size: usize = size.and_then(|size| size.parse().ok()).ok_or_else(invalid)?;
    if size > REQUEST_BODY {
        return Err(too_large());
    }
    let mut plain = Vec::with_capacity(size);
    let read_limit = u64::try_from(size).unwrap_or(u64::MAX).saturating_add(1);
    ZlibDecoder::new(&*body).take(read_limit).read_to_end(&mut plain).map_err(|_| invalid())?;
    if plain.len() != size {
        return Err(invalid());
    }
    Ok(plain.into())
}

fn respond(
    operation: &str,
    request_headers: &HeaderMap,
    caller: Option<&Caller<'_>>,
    outcome: Result<Output>,
    now: i64,
) -> Response<Bytes> {
    let (status, mut body) = match outcome {
        Ok(output) => (200, output.body),
        Err(error) => (error.status, proto::Error::from(error).encode_to_vec().into()),
    };
    let mut headers: Vec<(&'static str, String)> = Vec::with_capacity(7);
    // The checksum of the uncompressed body, because the Java SDK decompresses before it checks.
    headers.push((header::CONTENT_MD5, content_md5(&body)));
    let compress = request_headers.get(header::RESPONSE_COMPRESS_TYPE);
    let compress =
        compress.is_some_and(|kind| kind.as_bytes().eq_ignore_ascii_case(DEFLATE.as_bytes()));
    if compress
        && body.len() >= COMPRESS_FROM
        && let Some(compressed) = deflate(&body)
    {
        headers.push((header::RESPONSE_COMPRESS_TYPE, DEFLATE.to_owned()));
        headers.push((header::RESPONSE_COMPRESS_SIZE, body.len().to_string()));
        body = compressed;
    }
    headers.push((header::CONTENT_TYPE, CONTENT_TYPE.to_owned()));
    headers.push((header::DATE, date(now)));
    headers.push((header::REQUEST_ID, Uuid::new_v4().to_string()));
    if let Some(caller) = caller {
        let pairs = headers.iter().map(|(name, value)| (*name, value.as_str()));
        let authorization = caller.signing.authorization(operation, pairs, &caller.key.id);
        headers.push((header::AUTHORIZATION, authorization));
    }
    let mut response = Response::new(body);
    *response.status_mut() =
        StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    for (name, value) in headers {
        if let Ok(value) = HeaderValue::from_str(&value) {
            response.headers_mut().insert(HeaderName::from_static(name), value);
        }
    }
    response
}

fn deflate(body: &[u8]) -> Option<Bytes> {
    let mut encoder = ZlibEncoder::new(Vec::with_capacity(body.len() / 2), Compression::fast());
    encoder.write_all(body).ok()?;
    encoder.finish().ok().map(Bytes::from)
}

fn date(now: i64) -> String {
    let now = Timestamp::from_millisecond(now).unwrap_or_default();
    now.strftime("%Y-%m-%dT%H:%M:%S.%3fZ").to_string()
}

fn corrupt(body: &mut Bytes) {
    let mut bytes = body.to_vec();
    match bytes.last_mut() {
        Some(last) => *last ^= 1,
        None => bytes.push(0),
    }
    *body = bytes.into();
}

fn banner() -> Response<Bytes> {
    let mut response = Response::new(Bytes::from_static(BANNER.as_bytes()));
    let kind = HeaderValue::from_static("text/plain; charset=utf-8");
    response.headers_mut().insert(http::header::CONTENT_TYPE, kind);
    response
}
