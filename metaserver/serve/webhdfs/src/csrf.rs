//! Protects against cross-site request forgery.
//!
//! Without this, any web page could change files through the browser of a visitor who can reach
//! this port. So a browser must send a header that a page of another site cannot set. Other clients
//! need no header. Rules and defaults are those of
//! `org.apache.hadoop.security.http.RestCsrfPreventionFilter` in Hadoop 3.4.

use http::header::USER_AGENT;
use http::{HeaderMap, Method};

use crate::error::WebHdfsError;

/// `dfs.webhdfs.rest-csrf.custom-header`. Its value does not matter.
const HEADER: &str = "x-xsrf-header";

/// `dfs.webhdfs.rest-csrf.methods-to-ignore`.
const IGNORED: [Method; 4] = [Method::GET, Method::OPTIONS, Method::HEAD, Method::TRACE];

/// Prefixes of `User-Agent` that identify a browser. They match the default of
/// `dfs.webhdfs.rest-csrf.browser-useragents-regex`: `^Mozilla.*`, `^Opera.*`.
const BROWSERS: [&[u8]; 2] = [b"Mozilla", b"Opera"];

/// Rejects a browser's request that a page of another site may have sent.
///
/// # Errors
/// IllegalArgumentException, with the status and message of Hadoop's filter.
pub(crate) fn check(method: &Method, headers: &HeaderMap) -> Result<(), WebHdfsError> {
    let agent = headers.get(USER_AGENT).map_or(&b""[..], |agent| agent.as_bytes());
    let browser = BROWSERS.iter().any(|name| agent.starts_with(name));
    if !browser || IGNORED.contains(method) {
        return Ok(());
    }
    require_header(headers)
}

/// Like [`check`], for any client and method.
pub(crate) fn require_header(headers: &HeaderMap) -> Result<(), WebHdfsError> {
    if headers.contains_key(HEADER) {
        return Ok(());
    }
    Err(WebHdfsError::illegal_argument("Missing Required Header for CSRF Vulnerability Protection"))
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    const FIREFOX: &str = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0";

    fn is_allowed(
        method: Method,
        agent: Option<&'static str>,
        header: Option<&'static str>,
    ) -> bool {
        let mut headers = HeaderMap::new();
        headers.extend(agent.map(|agent| (USER_AGENT, HeaderValue::from_static(agent))));
        let custom = http::HeaderName::from_static(HEADER);
        headers.extend(header.map(|value| (custom, HeaderValue::from_static(value))));
        check(&method, &headers).is_ok()
    }

    #[test]
    fn browsers_can_change_files_only_with_the_header() {
        for method in [Method::PUT, Method::POST, Method::DELETE] {
            assert!(!is_allowed(method.clone(), Some(FIREFOX), None), "{method}");
            assert!(!is_allowed(method.clone(), Some("Opera/9.80"), None), "{method}");
            assert!(is_allowed(method.clone(), Some(FIREFOX), Some("")), "{method}");
        }
        for method in IGNORED {
            assert!(is_allowed(method.clone(), Some(FIREFOX), None), "{method}");
        }
    }

    #[test]
    fn other_clients_need_no_header() {
        for agent in
            ["curl/8.5.0", "Java/11.0.2", "python-requests/2.32.3", "Python/3.12 aiohttp/3.9"]
        {
            assert!(is_allowed(Method::POST, Some(agent), None), "{agent}");
        }
        assert!(is_allowed(Method::POST, None, None));
    }
}
