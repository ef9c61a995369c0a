//! Errors of Kerberos, by their cause.

/// Maximum characters of the library's message, which can repeat names that a client chose.
const MAX_MESSAGE: usize = 400;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The library, its configuration or its replay cache cannot be used.
    Library,
    /// The file cannot be read, or is no keytab.
    Keytab,
    /// The server's principal is malformed, not in the keytab, or unknown to the KDC.
    Principal,
    /// The KDC has used a key that the keytab does not have.
    WrongKey,
    /// A ticket has failed, and the KDC has proven this server wrong. Another one may accept it.
    LockedOut,
    /// The clock differs too much from that of a client or of the KDC.
    Clock,
    /// The server cannot check a ticket now. The client may try again.
    Busy,
    /// Any other cause, such as an invalid ticket or message.
    Refused,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    pub kind: ErrorKind,
    pub message: String,
}

/// Parts of the library's messages, and their causes.
///
/// Its numeric codes are of no use: they change when one occurs both with and without SPNEGO. The
/// messages are in English, because the process sets no locale.
const CAUSES: [(&str, ErrorKind); 9] = [
    ("keytab", ErrorKind::WrongKey),
    ("decrypt integrity check failed", ErrorKind::WrongKey),
    ("password incorrect", ErrorKind::WrongKey),
    ("preauthentication failed", ErrorKind::WrongKey),
    ("clock skew", ErrorKind::Clock),
    ("not yet valid", ErrorKind::Clock),
    ("not found in kerberos database", ErrorKind::Principal),
    ("configuration file", ErrorKind::Library),
    ("included profile", ErrorKind::Library),
];

impl Error {
    /// Whether the server's keys or its clock can be the cause.
    pub fn concerns_server(&self) -> bool {
        use ErrorKind::{Clock, Keytab, Principal, WrongKey};
        matches!(self.kind, Keytab | Principal | WrongKey | Clock)
    }

    pub(crate) fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into() }
    }

    pub(crate) fn from_library(message: &str) -> Self {
        let lower = message.to_lowercase();
        let cause = CAUSES.iter().find(|(part, _)| lower.contains(part));
        let shown = message.chars().filter(|c| !c.is_control()).take(MAX_MESSAGE);
        Self::new(cause.map_or(ErrorKind::Refused, |cause| cause.1), String::from_iter(shown))
    }
}
