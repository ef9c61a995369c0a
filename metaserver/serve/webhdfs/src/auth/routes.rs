//! Decides what a path needs. One that is not listed here needs credentials.

use http::Method;

/// The prefix of every WebHDFS URL.
pub(crate) const PREFIX: &str = "/webhdfs/v1";
pub(crate) const FSCK: &str = "/fsck";
const EXCHANGE: &str = "/metafs/v1/token";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Route {
    /// The files of the web page, and the probe of load balancers. They need no credentials.
    Public,
    /// WebHDFS and fsck.
    Files,
    /// Returns a delegation token for a ServiceAccount.
    Exchange,
    SignIn,
    /// It needs no credentials.
    SignOut,
    /// Returns who has signed in.
    Session,
    /// Any other request of the web page.
    PageApi,
    Other,
}

pub(crate) fn is_webhdfs(path: &str) -> bool {
    path.strip_prefix(PREFIX).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl Route {
    pub fn of(method: &Method, path: &str) -> Self {
        if is_webhdfs(path) || path == FSCK {
            return Self::Files;
        }
        // An Ingress may leave its prefix in the paths of the page.
        let is_asset = path.contains("/ui/") || path.ends_with('/') || path.ends_with(".html");
        match (method.as_str(), path.rsplit_once("/ui/api/")) {
            ("POST", Some((_, "session"))) => Self::SignIn,
            ("DELETE", Some((_, "session"))) => Self::SignOut,
            ("GET", Some((_, "session"))) => Self::Session,
            (_, Some(_)) => Self::PageApi,
            ("POST", None) if path == EXCHANGE => Self::Exchange,
            ("GET" | "HEAD", None) if is_asset || path == "/isActive" => Self::Public,
            _ => Self::Other,
        }
    }

    /// Whether the page sends it after signing in. Such a request is never challenged, because the
    /// browser would sign in again by itself.
    pub fn is_in_session(self) -> bool {
        matches!(self, Self::Session | Self::PageApi)
    }
}
