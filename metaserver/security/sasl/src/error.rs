//! Why an exchange or a message is refused.

/// No message repeats what the peer has sent, except those of Kerberos.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SaslError {
    #[error("a SASL message is malformed: {0}")]
    Malformed(&'static str),
    #[error("DIGEST-MD5: the directive {0} is missing or has a wrong value")]
    Directive(&'static str),
    /// This has the names of the protections that this side allows.
    #[error("No common protection layer between client and server: this side requires {0}")]
    NoCommonProtection(String),
    #[error("DIGEST-MD5: the password is wrong")]
    WrongPassword,
    #[error("the authorization name differs from the authenticated one")]
    OtherUser,
    #[error("a wrapped message is altered, repeated or out of order")]
    Altered,
    #[error("the connection has used all its sequence numbers")]
    Exhausted,
    #[error("Kerberos: {0}")]
    Kerberos(#[from] metafs_gssapi::Error),
}
