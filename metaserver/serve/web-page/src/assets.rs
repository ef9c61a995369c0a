//! Serves the files of the page, which are part of the program.

use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, IF_NONE_MATCH,
};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{Html, IntoResponse, Response};
use metafs_frontend::Role;
use metafs_frontend::security::Security;
use metafs_types::markup::escape;
use xxhash_rust::xxh3::xxh3_64;

const FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/files.rs"));

/// Allows only the page's own files. With trusted types, no script can turn text into markup.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'; trusted-types 'none'";

fn find(name: &str) -> Option<&'static [u8]> {
    FILES.iter().find(|(known, _)| *known == name).map(|(_, content)| *content)
}

/// Returns the page. Without JavaScript it shows the name of the cluster and the server's role.
pub(crate) fn index(name: &str, role: Role, security: &Security) -> Response {
    let sign_in = match (security.kerberos.is_some(), security.service_accounts.is_some()) {
        (true, true) => "kerberos account",
        (true, false) => "kerberos",
        (false, true) => "account",
        (false, false) => "",
    };
    let name = escape(name);
    let page = String::from_utf8_lossy(find("index.html").unwrap_or_default());
    let page = page.replace("{sign-in}", sign_in);
    let page = page.replace("{role}", &role.to_string()).replace("{name}", &name);
    ([(CONTENT_SECURITY_POLICY, POLICY)], Html(page)).into_response()
}

/// Returns a file. Browsers ask each time whether it has changed, as it may after an upgrade.
pub(crate) fn file(name: &str, request: &HeaderMap) -> Option<Response> {
    let content_type = match name.rsplit_once('.')?.1 {
        "js" => "text/javascript; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "md" => "text/plain; charset=utf-8",
        "svg" => "image/svg+xml",
        _ => return None,
    };
    let content = find(name)?;
    let tag = format!("\"{:016x}\"", xxh3_64(content));
    let headers = [(CONTENT_TYPE, content_type), (CACHE_CONTROL, "no-cache"), (ETAG, &tag)];
    Some(match request.get(IF_NONE_MATCH).is_some_and(|known| *known == *tag) {
        true => (StatusCode::NOT_MODIFIED, headers).into_response(),
        false => (headers, content).into_response(),
    })
}
