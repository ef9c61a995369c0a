//! Signatures of requests (v2 and v4) and of responses, for clients and servers.
//!
//! The v2 signature of a request is the HMAC-SHA1 of "/Operation\nPOST\n\n" and its `x-ots-*`
//! headers. The v4 signature adds "ots" to this text, and is an HMAC-SHA256 with a key that is
//! derived for one day and region. Responses are signed with HMAC-SHA1 and the key of the request.
//! Source: Python SDK 6.4.8, `auth.py`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use sha1::Sha1;
use sha2::Sha256;
use subtle::ConstantTimeEq;

/// Names of HTTP headers.
pub mod header {
    /// Time of the request or response.
    pub const DATE: &str = "x-ots-date";
    /// Version of the API.
    pub const API_VERSION: &str = "x-ots-apiversion";
    /// Id of the access key.
    pub const ACCESS_KEY_ID: &str = "x-ots-accesskeyid";
    /// Name of the instance.
    pub const INSTANCE_NAME: &str = "x-ots-instancename";
    /// MD5 of the body as sent, in Base64.
    pub const CONTENT_MD5: &str = "x-ots-contentmd5";
    /// Token of a temporary access key.
    pub const STS_TOKEN: &str = "x-ots-ststoken";
    /// Id that the client gives the request.
    pub const TRACE_ID: &str = "x-ots-sdk-traceid";
    /// Id that the service gives the request.
    pub const REQUEST_ID: &str = "x-ots-requestid";
    /// Content type of a response.
    pub const CONTENT_TYPE: &str = "x-ots-contenttype";
    /// Signature v2 of a request.
    pub const SIGNATURE: &str = "x-ots-signature";
    /// Signature v4 of a request.
    pub const SIGNATURE_V4: &str = "x-ots-signaturev4";
    /// Day of a v4 signature, as yyyyMMdd.
    pub const SIGN_DATE: &str = "x-ots-signdate";
    /// Region of a v4 signature.
    pub const SIGN_REGION: &str = "x-ots-signregion";
    /// Compression of the request body: "deflate".
    pub const REQUEST_COMPRESS_TYPE: &str = "x-ots-request-compress-type";
    /// Size of the request body before compression, in bytes.
    pub const REQUEST_COMPRESS_SIZE: &str = "x-ots-request-compress-size";
    /// "deflate". In a request: the response may be compressed. In a response: it is compressed.
    pub const RESPONSE_COMPRESS_TYPE: &str = "x-ots-response-compress-type";
    /// Size of the response body before compression, in bytes.
    pub const RESPONSE_COMPRESS_SIZE: &str = "x-ots-response-compress-size";
    /// Signature of a response: `OTS access-key-id:signature`.
    pub const AUTHORIZATION: &str = "authorization";
    /// Prefix of all signed headers.
    pub const PREFIX: &str = "x-ots-";
}

/// The supported version of the API.
pub const API_VERSION: &str = "2015-12-31";
/// The only supported compression, in zlib's format.
pub const DEFLATE: &str = "deflate";
/// Content type of all responses.
pub const CONTENT_TYPE: &str = "protocol buffer";

/// The signature version of requests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum SignatureVersion {
    /// HMAC-SHA1 with the secret of the access key.
    #[default]
    V2,
    /// HMAC-SHA256 with a key for one day and region.
    V4 {
        /// The region, such as `cn-hangzhou`.
        region: String,
    },
}

/// The key that signs a request and its response.
#[derive(Clone)]
pub struct SigningKey {
    key: Vec<u8>,
    v4: bool,
}

impl std::fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SigningKey").field("v4", &self.v4).finish_non_exhaustive()
    }
}

impl SigningKey {
    /// The key of version 2: the secret itself.
    #[must_use]
    pub fn v2(secret: &str) -> Self {
        Self { key: secret.as_bytes().to_vec(), v4: false }
    }

    /// The key of version 4, for one day (`yyyyMMdd`) and region.
    #[must_use]
    pub fn v4(secret: &str, date: &str, region: &str) -> Self {
        let start = format!("aliyun_v4{secret}").into_bytes();
        let chain = [date, region, "ots", "aliyun_v4_request"];
        let key = chain.iter().fold(start, |key, part| hmac_sha256(&key, part.as_bytes()));
        Self { key: STANDARD.encode(key).into_bytes(), v4: true }
    }

    /// The header for the signature of a request.
    #[must_use]
    pub fn signature_header(&self) -> &'static str {
        if self.v4 { header::SIGNATURE_V4 } else { header::SIGNATURE }
    }

    /// Signs a request.
    ///
    /// `headers` are all its headers, in any case and order. Only `x-ots-*` headers are signed,
    /// without existing signatures.
    #[must_use]
    pub fn sign_request<'a>(
        &self,
        operation: &str,
        headers: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> String {
        let text = format!("/{operation}\nPOST\n\n{}", signed_headers(headers));
        STANDARD.encode(if self.v4 {
            hmac_sha256(&self.key, (text + "ots").as_bytes())
        } else {
            hmac_sha1(&self.key, text.as_bytes())
        })
    }

    /// Whether the signature of a request is valid. The time does not depend on the signature.
    #[must_use]
    pub fn verify_request<'a>(
        &self,
        operation: &str,
        headers: impl IntoIterator<Item = (&'a str, &'a str)>,
        signature: &str,
    ) -> bool {
        same(&self.sign_request(operation, headers), signature)
    }

    /// Signs a response with its `x-ots-*` headers.
    #[must_use]
    pub fn sign_response<'a>(
        &self,
        operation: &str,
        headers: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> String {
        let text = format!("{}/{operation}", signed_headers(headers));
        STANDARD.encode(hmac_sha1(&self.key, text.as_bytes()))
    }

    /// Builds the Authorization header of a response.
    #[must_use]
    pub fn authorization<'a>(
        &self,
        operation: &str,
        headers: impl IntoIterator<Item = (&'a str, &'a str)>,
        access_key_id: &str,
    ) -> String {
        format!("OTS {access_key_id}:{}", self.sign_response(operation, headers))
    }

    /// Whether the Authorization header of a response is valid.
    #[must_use]
    pub fn verify_authorization<'a>(
        &self,
        operation: &str,
        headers: impl IntoIterator<Item = (&'a str, &'a str)>,
        access_key_id: &str,
        authorization: &str,
    ) -> bool {
        let Some((id, signature)) =
            authorization.strip_prefix("OTS ").and_then(|rest| rest.split_once(':'))
        else {
            return false;
        };
        id == access_key_id && same(&self.sign_response(operation, headers), signature)
    }
}

/// Computes the value of [`header::CONTENT_MD5`] for a body.
#[must_use]
pub fn content_md5(body: &[u8]) -> String {
    use md5::Digest;
    STANDARD.encode(md5::Md5::digest(body))
}

fn same(a: &str, b: &str) -> bool {
    a.as_bytes().ct_eq(b.as_bytes()).into()
}

/// Builds a line "name:value\n" for each signed header, sorted by name.
fn signed_headers<'a>(headers: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    let mut lines: Vec<(String, &str)> = headers
        .into_iter()
        .map(|(name, value)| (name.to_ascii_lowercase(), value.trim()))
        .filter(|(name, _)| {
            name.starts_with(header::PREFIX)
                && name != header::SIGNATURE
                && name != header::SIGNATURE_V4
        })
        .collect();
    lines.sort_unstable();
    let mut text = String::with_capacity(lines.iter().map(|(n, v)| n.len() + v.len() + 2).sum());
    for (name, value) in lines {
        text.push_str(&name);
        text.push(':');
        text.push_str(value);
        text.push('\n');
    }
    text
}

fn hmac_sha1(key: &[u8], data: &[u8]) -> Vec<u8> {
    mac::<Hmac<Sha1>>(key, data)
}

fn hmac_sha256(key: &[u8], data: &[u8]) -> Vec<u8> {
    mac::<Hmac<Sha256>>(key, data)
}

fn mac<M: Mac + hmac::digest::KeyInit>(key: &[u8], data: &[u8]) -> Vec<u8> {
    // HMAC takes keys of any length, so this never fails.
    let Ok(mut mac) = <M as KeyInit>::new_from_slice(key) else {
        return Vec::new();
    };
    mac.update(data);
    mac.finalize().into_bytes().to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// ListTable as the official Python SDK (6.4.8) signs it.
    const REQUEST: [(&str, &str); 5] = [
        ("x-ots-date", "2026-01-02T03:04:05.000Z"),
        ("X-OTS-ApiVersion", "2015-12-31"),
        ("x-ots-accesskeyid", "testid"),
        ("x-ots-instancename", " inst "),
        ("x-ots-contentmd5", "1B2M2Y8AsgTpgAmY7PhCfg=="),
    ];

    #[test]
    fn v2_signatures_equal_those_of_the_python_sdk() {
        let key = SigningKey::v2("testsecret");
        let signature = "6zl1qyVIdhDVaNek9Zt+nntZ2YM=";
        assert_eq!(key.sign_request("ListTable", REQUEST), signature);
        let with_more = REQUEST.into_iter().chain([
            ("user-agent", "me"),
            ("x-ots-signature", signature),
            ("host", "x"),
        ]);
        assert!(key.verify_request("ListTable", with_more, signature));
        assert!(!key.verify_request("GetRow", REQUEST, signature));
        assert!(!key.verify_request("ListTable", REQUEST, ""));
        assert!(!SigningKey::v2("other").verify_request("ListTable", REQUEST, signature));
        assert_eq!(key.signature_header(), "x-ots-signature");
    }

    #[test]
    fn v4_signatures_equal_those_of_the_python_sdk() {
        let key = SigningKey::v4("testsecret", "20260102", "cn-hangzhou");
        let headers = REQUEST
            .into_iter()
            .chain([("x-ots-signdate", "20260102"), ("x-ots-signregion", "cn-hangzhou")]);
        let signature = key.sign_request("ListTable", headers);
        assert_eq!(signature, "uA1gkFt64xC/wKLcIVqLaIx0L5mQLWyUQt162GOkrC4=");
        assert_eq!(key.signature_header(), "x-ots-signaturev4");
    }

    #[test]
    fn response_signatures_are_verified_for_both_versions() {
        let headers = [
            ("x-ots-contentmd5", "1B2M2Y8AsgTpgAmY7PhCfg=="),
            ("x-ots-requestid", "0005"),
            ("x-ots-date", "2026-01-02T03:04:05.000Z"),
            ("x-ots-contenttype", CONTENT_TYPE),
        ];
        for key in [SigningKey::v2("s"), SigningKey::v4("s", "20260102", "cn-hangzhou")] {
            let authorization = key.authorization("ListTable", headers, "id");
            assert!(authorization.starts_with("OTS id:"));
            assert!(key.verify_authorization("ListTable", headers, "id", &authorization));
            assert!(!key.verify_authorization("ListTable", headers, "di", &authorization));
            assert!(!key.verify_authorization("GetRow", headers, "id", &authorization));
            assert!(!key.verify_authorization("ListTable", headers, "id", "OTS id:"));
            assert!(!key.verify_authorization("ListTable", headers, "id", "OTS id"));
            assert!(!key.verify_authorization("ListTable", headers, "id", ""));
            let changed = [("x-ots-requestid", "0006")];
            assert!(!key.verify_authorization("ListTable", changed, "id", &authorization));
        }
    }

    #[test]
    fn an_empty_body_has_an_md5() {
        assert_eq!(content_md5(b""), "1B2M2Y8AsgTpgAmY7PhCfg==");
    }

    #[test]
    fn debug_output_hides_the_key() {
        assert!(!format!("{:?}", SigningKey::v2("hidden")).contains("hidden"));
    }
}
