//! Verifies responses, and reads them.
//!
//! The rules are those of the official SDKs. A success must have four `x-ots-*` headers and a valid
//! signature. An error may lack them, for example if it comes from a gateway, but those that it has
//! must be valid. The service cannot sign with a key that it rejects. So for OTSAuthFailed the
//! signature is not checked.

use std::io::Read;

use bytes::Bytes;
use flate2::read::ZlibDecoder;
use http::{HeaderMap, StatusCode};
use jiff::Timestamp;
use prost::Message;

use crate::error::{ErrorCode, ServiceError};
use crate::limits::CLOCK_DIFFERENCE_MILLIS;
use crate::operation::Operation;
use crate::proto;
use crate::sign::{DEFLATE, SigningKey, content_md5, header};

/// Why a response is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ResponseError {
    /// A header is missing.
    #[error("the response has no {0}")]
    MissingHeader(&'static str),
    /// A header is invalid.
    #[error("the response has an invalid {0}")]
    Header(&'static str),
    /// The body is damaged.
    #[error("the MD5 of the response body is wrong")]
    Md5,
    /// The response is old, or a clock is wrong.
    #[error("the time of the response differs from this machine by {millis} ms")]
    Date {
        /// The difference in ms; negative: the response is older than this machine's time.
        millis: i64,
    },
    /// The response does not come from a server that knows the access key.
    #[error("the signature of the response is wrong")]
    Authorization,
    /// The body cannot be decompressed.
    #[error("the response body cannot be decompressed")]
    Compression,
    /// The body is not the expected protobuf message.
    #[error("the response cannot be decoded: {0}")]
    Decode(#[from] prost::DecodeError),
}

/// What a response is verified against.
pub(crate) struct Expected<'a> {
    pub operation: Operation,
    pub access_key_id: &'a str,
    pub key: &'a SigningKey,
    pub now: Timestamp,
    /// Maximum size of a decompressed body in bytes.
    pub max_body: usize,
}

/// A valid response.
pub(crate) enum ServiceResponse {
    /// A success, with the encoded message.
    Ok { body: Bytes, request_id: String },
    /// An error of the service.
    Error(ServiceError),
}

/// The headers that every success must have.
const REQUIRED: [&str; 4] =
    [header::CONTENT_MD5, header::REQUEST_ID, header::DATE, header::CONTENT_TYPE];

/// Verifies a response and reads it.
pub(crate) fn read(
    response: http::Response<Bytes>,
    expected: &Expected<'_>,
) -> Result<ServiceResponse, ResponseError> {
    let (parts, body) = response.into_parts();
    let (status, headers) = (parts.status, parts.headers);
    if status.is_success()
        && let Some(missing) = REQUIRED.into_iter().find(|name| !headers.contains_key(*name))
    {
        return Err(ResponseError::MissingHeader(missing));
    }
    let md5_of_sent_body = verify_md5(&headers, &body);
    verify_date(&headers, expected.now)?;
    let request_id = text(&headers, header::REQUEST_ID)?.unwrap_or_default().to_owned();
    if status.is_success() {
        verify_authorization(&headers, expected, true)?;
        let body = decompress(&headers, body, expected.max_body)?;
        // The official Java SDK expects the MD5 of the decompressed body, so both are accepted.
        md5_of_sent_body.or_else(|_| verify_md5(&headers, &body))?;
        return Ok(ServiceResponse::Ok { body, request_id });
    }
    let body = decompress(&headers, body, expected.max_body)?;
    md5_of_sent_body.or_else(|_| verify_md5(&headers, &body))?;
    let error = service_error(status, &body, request_id);
    if error.code != ErrorCode::AuthFailed {
        verify_authorization(&headers, expected, false)?;
    }
    Ok(ServiceResponse::Error(error))
}

/// Reads an error of the service, or of a gateway in front of it.
fn service_error(status: StatusCode, body: &Bytes, request_id: String) -> ServiceError {
    let decoded = proto::Error::decode(body.clone()).ok().filter(|error| !error.code.is_empty());
    let error = decoded.unwrap_or_else(|| proto::Error {
        code: String::new(),
        message: Some(status.canonical_reason().unwrap_or("no error message").to_owned()),
    });
    ServiceError {
        code: ErrorCode::from_text(&error.code),
        raw_code: error.code,
        message: error.message.unwrap_or_default(),
        status: status.as_u16(),
        request_id,
    }
}

fn text<'a>(headers: &'a HeaderMap, name: &'static str) -> Result<Option<&'a str>, ResponseError> {
    let value = headers.get(name).map(|value| value.to_str());
    value.transpose().map_err(|_| ResponseError::Header(name))
}

fn verify_md5(headers: &HeaderMap, body: &[u8]) -> Result<(), ResponseError> {
    match text(headers, header::CONTENT_MD5)? {
        Some(md5) if md5.trim() != content_md5(body) => Err(ResponseError::Md5),
        _ => Ok(()),
    }
}

fn verify_date(headers: &HeaderMap, now: Timestamp) -> Result<(), ResponseError> {
    let Some(date) = text(headers, header::DATE)? else {
        return Ok(());
    };
    let date: Timestamp = date.trim().parse().map_err(|_| ResponseError::Header(header::DATE))?;
    let millis = date.as_millisecond() - now.as_millisecond();
    if millis.abs() > CLOCK_DIFFERENCE_MILLIS {
        return Err(ResponseError::Date { millis });
    }
    Ok(())
}

fn verify_authorization(
    headers: &HeaderMap,
    expected: &Expected<'_>,
    required: bool,
) -> Result<(), ResponseError> {
    let Some(authorization) = text(headers, header::AUTHORIZATION)? else {
        let missing = ResponseError::MissingHeader(header::AUTHORIZATION);
        return if required { Err(missing) } else { Ok(()) };
    };
    let mut signed = Vec::with_capacity(headers.len());
    for (name, value) in headers {
        if name.as_str().starts_with(header::PREFIX) {
            let value = value.to_str().map_err(|_| ResponseError::Authorization)?;
            signed.push((name.as_str(), value));
        }
    }
    let operation = expected.operation.name();
    let id = expected.access_key_id;
    if expected.key.verify_authorization(operation, signed, id, authorization.trim()) {
        Ok(())
    } else {
        Err(ResponseError::Authorization)
    }
}

/// Decompresses a body. The signature is verified before.
fn decompress(headers: &HeaderMap, body: Bytes, max: usize) -> Result<Bytes, ResponseError> {
    let Some(kind) = text(headers, header::RESPONSE_COMPRESS_TYPE)? else {
        return Ok(body);
    };
    if !kind.trim().eq_ignore_ascii_case(DEFLATE) {
        return Err(ResponseError::Header(header::RESPONSE_COMPRESS_TYPE));
    }
    let size = text(headers, header::RESPONSE_COMPRESS_SIZE)?
        .ok_or(ResponseError::MissingHeader(header::RESPONSE_COMPRESS_SIZE))?;
    let size: usize = size
        .trim()
        .parse()
        .ok()
        .filter(|size| *size <= max)
        .ok_or(ResponseError::Header(header::RESPONSE_COMPRESS_SIZE))?;
    let mut out = Vec::new();
    let limit = u64::try_from(size).unwrap_or(u64::MAX).saturating_add(1);
    let read = ZlibDecoder::new(body.as_ref()).take(limit).read_to_end(&mut out);
    if read.is_err() || out.len() != size {
        return Err(ResponseError::Compression);
    }
    Ok(out.into())
}

#[cfg(test)]
mod tests;
