//! The requests of the KMS's REST API, and their answers. Pure.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use metafs_hadoop_client::http;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::{Error, Metadata, WrappedKey};

const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
/// Both ciphers have blocks of this size.
const IV_BYTES: usize = 16;
const KEY_BYTES: [usize; 3] = [16, 24, 32];
const MAX_VERSION_BYTES: usize = 1024;

/// The exceptions that have the status 403. While it generates keys, the KMS wraps each exception:
/// the status is then 500, and the message starts with the class.
const REFUSING_CLASSES: [&str; 4] = [
    ".AuthorizationException: ",
    ".AccessControlException: ",
    ".AuthenticationException: ",
    ".SecurityException: ",
];

pub(crate) fn metadata_path(key: &str) -> String {
    format!("/v1/key/{}/_metadata", utf8_percent_encode(key, ENCODED))
}

pub(crate) fn generate_path(key: &str, count: usize) -> String {
    format!("/v1/key/{}/_eek?eek_op=generate&num_keys={count}", utf8_percent_encode(key, ENCODED))
}

/// Decides whether the KMS refuses the request, or is not available.
pub(crate) fn failure(http::Error { status, message, .. }: http::Error) -> Error {
    match status {
        Some(400 | 401 | 403) => Error::Refused(message),
        Some(_) if REFUSING_CLASSES.iter().any(|class| message.contains(class)) => {
            Error::Refused(message)
        }
        _ => Error::Unavailable(message),
    }
}

/// `None`: the KMS does not know the key.
pub(crate) fn metadata(answer: &str) -> Result<Option<Metadata>, String> {
    let fields: Map<String, Value> = serde_json::from_str(answer).map_err(unreadable)?;
    let created_ms = fields.get("created").and_then(Value::as_i64);
    match fields.get("cipher").and_then(Value::as_str) {
        None if !fields.is_empty() => Err("the answer names no cipher".into()),
        cipher => Ok(cipher.map(|name| Metadata { cipher: name.into(), created_ms })),
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Generated {
    version_name: String,
    iv: String,
    encrypted_key_version: Material,
}

#[derive(Deserialize)]
struct Material {
    material: String,
}

/// Returns at least one key.
pub(crate) fn wrapped_keys(answer: &str) -> Result<Vec<WrappedKey>, String> {
    let all: Vec<Generated> = serde_json::from_str(answer).map_err(unreadable)?;
    let keys: Option<Vec<_>> = all.into_iter().map(wrapped_key).collect();
    keys.filter(|keys| !keys.is_empty()).ok_or_else(|| "the answer has no valid keys".into())
}

fn wrapped_key(found: Generated) -> Option<WrappedKey> {
    let (key, iv) = (decode(&found.encrypted_key_version.material)?, decode(&found.iv)?);
    let is_valid = KEY_BYTES.contains(&key.len())
        && iv.len() == IV_BYTES
        && (1..=MAX_VERSION_BYTES).contains(&found.version_name.len());
    is_valid.then_some(WrappedKey { key, iv, version: found.version_name })
}

/// Like Hadoop's client, this accepts both alphabets, with or without padding.
fn decode(text: &str) -> Option<Vec<u8>> {
    let text = text.trim_end().trim_end_matches('=').replace('+', "-").replace('/', "_");
    URL_SAFE_NO_PAD.decode(text).ok()
}

fn unreadable(error: serde_json::Error) -> String {
    format!("the answer is not that of a KMS: {:.100}", error.to_string())
}
