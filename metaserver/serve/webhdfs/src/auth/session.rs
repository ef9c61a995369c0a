//! The headers that start and end a session. The server keeps no state for it.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::header::{SET_COOKIE, WWW_AUTHENTICATE};
use http::{HeaderMap, HeaderName, HeaderValue};
use metafs_frontend::{Backend, Security};

use super::credentials::{Credentials, KERBEROS_COOKIE, TOKEN_COOKIE};
use super::routes::Route;
use super::signed::Kind;
use super::verify::Sender;

/// The headers of a response.
pub(crate) struct Session<'a> {
    pub headers: &'a mut HeaderMap,
    pub route: Route,
    /// The client uses HTTPS, to this server or to a proxy.
    pub is_https: bool,
}

impl Session<'_> {
    fn add(&mut self, name: HeaderName, value: String) {
        if let Ok(value) = HeaderValue::try_from(value) {
            self.headers.append(name, value);
        }
    }

    /// An empty value removes the cookie.
    fn set_cookie(&mut self, name: &str, value: &str) {
        // Without a path, the browser sends it only to the page's API, below any prefix.
        let is_for_page = matches!(self.route, Route::SignIn | Route::SignOut);
        self.set_cookie_at(name, value, if is_for_page { "" } else { "; Path=/" });
    }

    fn set_cookie_at(&mut self, name: &str, value: &str, path: &str) {
        let secure = if self.is_https { "; Secure" } else { "" };
        let age = if value.is_empty() { "; Max-Age=0" } else { "" };
        let cookie = format!("{name}=\"{value}\"{path}{age}{secure}; HttpOnly; SameSite=Strict");
        self.add(SET_COOKIE, cookie);
    }

    pub fn start(&mut self, backend: &dyn Backend, sender: &Sender<'_>) {
        let signs_in = self.route == Route::SignIn;
        match sender.credentials {
            Credentials::Negotiate(_) => {
                if !sender.reply.is_empty() {
                    let reply = STANDARD.encode(&sender.reply);
                    self.add(WWW_AUTHENTICATE, format!("Negotiate {reply}"));
                }
                if let Some(cookie) = sender.sign(backend, Kind::Cookie) {
                    self.set_cookie(KERBEROS_COOKIE, &cookie);
                }
                if signs_in {
                    self.set_cookie(TOKEN_COOKIE, "");
                }
            }
            // The token itself, so that the session ends when it expires or is cancelled.
            Credentials::Delegation(token) | Credentials::Account(token) if signs_in => {
                self.set_cookie(TOKEN_COOKIE, token);
            }
            _ => {}
        }
    }

    pub fn end(&mut self) {
        self.set_cookie(TOKEN_COOKIE, "");
        self.set_cookie(KERBEROS_COOKIE, "");
        self.set_cookie_at(KERBEROS_COOKIE, "", "; Path=/");
    }

    /// Asks for credentials, in a response with status 401.
    pub fn challenge(&mut self, security: &Security, refused: Credentials<'_>) {
        let has_token = matches!(refused, Credentials::Delegation(_) | Credentials::Account(_));
        // Hadoop's client reads only one challenge.
        let negotiates = security.kerberos.is_some() && !has_token && !self.route.is_in_session();
        self.add(WWW_AUTHENTICATE, if negotiates { "Negotiate" } else { "Bearer" }.to_owned());
    }
}
