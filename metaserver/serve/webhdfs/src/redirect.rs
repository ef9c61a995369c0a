//! Redirects: status 307, or with `noredirect=true` the location in JSON.
//!
//! A redirect to this server has the address that the client used. So it also works through a
//! Kubernetes Service, a port forward or a tunnel.

use http::header::{HOST, USER_AGENT};
use http::uri::Authority;

use crate::error::WebHdfsError;
use crate::json;
use crate::opened::{FILE_ID, OpenedFile, SNAPSHOT_ID};
use crate::request::{Answer, Call, Outcome, REDIRECTED, RELAYED};

/// Redirects to the same URL with `data=true`, which takes or returns the data.
///
/// `opened`: the file that the client reads.
pub(crate) fn redirect(
    call: &Call<'_>,
    opened: Option<OpenedFile>,
) -> Result<Outcome, WebHdfsError> {
    redirect_to(call, location(call, authority(call)?.as_str(), "true", opened)?)
}

/// Like [`redirect`], for data that this server relays to or from DataNodes.
pub(crate) fn to_relay(
    call: &Call<'_>,
    opened: Option<OpenedFile>,
) -> Result<Outcome, WebHdfsError> {
    redirect_to(call, location(call, authority(call)?.as_str(), RELAYED, opened)?)
}

/// Like [`to_relay`], for a read that starts in the object of a block. Another member relays that
/// if it can, so that the bytes do not pass the leader.
pub(crate) fn to_object_relay(
    call: &Call<'_>,
    block: u64,
    opened: Option<OpenedFile>,
) -> Result<Outcome, WebHdfsError> {
    // With `relayContents`, clients may reach nothing else. A browser stays with its origin, and
    // Hadoop's client names the hosts that have failed.
    let stays = call.server.limits.relay_contents
        || call.is_outside()
        || call.origin.sender.is_some() && call.tokens.is_none()
        || call
            .headers
            .get(USER_AGENT)
            .is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla"))
        || call.params.get("excludedatanodes").is_some_and(|names| !names.is_empty());
    match call.backend().relaying_member(authority(call)?.as_str(), block).filter(|_| !stays) {
        Some(member) => redirect_to(call, location(call, &member, RELAYED, opened)?),
        None => to_relay(call, opened),
    }
}

pub(crate) fn redirect_to(call: &Call<'_>, location: String) -> Result<Outcome, WebHdfsError> {
    let answer = match call.params.boolean("noredirect", false)? {
        true => Answer::Json(json::single("Location", &location)),
        false => Answer::Redirect(location),
    };
    Ok(Outcome::new(answer))
}

fn location(
    call: &Call<'_>,
    authority: &str,
    mark: &str,
    opened: Option<OpenedFile>,
) -> Result<String, WebHdfsError> {
    let mut location = format!("{}://{authority}", call.origin.scheme());
    push_ascii(&mut location, call.uri.path());
    location.push('?');
    let replaced: &[&str] = match &call.tokens {
        Some(_) => &["delegation", "doas"],
        None => &[],
    };
    for pair in call.uri.query().unwrap_or_default().split('&').filter(|pair| !pair.is_empty()) {
        let name = pair.split_once('=').map_or(pair, |(name, _)| name);
        if !["noredirect", "data", FILE_ID, SNAPSHOT_ID, REDIRECTED]
            .iter()
            .chain(replaced)
            .any(|removed| name.eq_ignore_ascii_case(removed))
        {
            push_ascii(&mut location, pair);
            location.push('&');
        }
    }
    if let Some(tokens) = &call.tokens {
        location.extend(["delegation=", &tokens.own, "&"]);
    }
    location.extend(opened.map(|file| format!("{file}&")));
    location.extend([REDIRECTED, "=", mark, "&data=true"]);
    Ok(location)
}

/// Appends a part of a URL, and percent-encodes characters beyond ASCII.
///
/// Java's client sends such characters as they are, but reads headers as Latin-1.
pub(crate) fn push_ascii(location: &mut String, part: &str) {
    for byte in part.bytes() {
        match byte {
            0x21..0x7f => location.push(byte.into()),
            _ => {
                let hex = |digit: u8| char::from(b"0123456789ABCDEF"[usize::from(digit)]);
                location.extend(['%', hex(byte >> 4), hex(byte & 15)]);
            }
        }
    }
}

/// Returns the host and port that the client used.
///
/// Without a Host header (HTTP/1.0) this is the server's address.
pub(crate) fn authority(call: &Call<'_>) -> Result<Authority, WebHdfsError> {
    if let Some(authority) = call.uri.authority() {
        return Ok(authority.clone());
    }
    let invalid =
        |_| WebHdfsError::illegal_argument("The Host header is not a host with an optional port");
    match call.headers.get(HOST) {
        Some(host) => Authority::try_from(host.as_bytes()).map_err(invalid),
        None => Authority::try_from(call.client.local().to_string()).map_err(invalid),
    }
}
