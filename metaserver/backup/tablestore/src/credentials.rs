//! Access keys, and where they come from.

use std::fmt;
use std::sync::Arc;

/// An access key. Debug output does not contain its secret.
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    /// The id of the key.
    pub access_key_id: String,
    /// The secret of the key.
    pub access_key_secret: String,
    /// The token of a temporary key (STS).
    pub security_token: Option<String>,
}

impl Credentials {
    /// A permanent key.
    pub fn new(access_key_id: impl Into<String>, access_key_secret: impl Into<String>) -> Self {
        Self {
            access_key_id: access_key_id.into(),
            access_key_secret: access_key_secret.into(),
            security_token: None,
        }
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials")
            .field("access_key_id", &self.access_key_id)
            .field("temporary", &self.security_token.is_some())
            .finish_non_exhaustive()
    }
}

/// No credentials are available now.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("no credentials: {0}")]
pub struct CredentialsError(pub String);

/// Provides the credentials for each request, so that they can change while the client runs.
pub trait CredentialsProvider: Send + Sync + 'static {
    /// Returns the present credentials.
    ///
    /// It is called before every attempt of every request, on the caller's task. So an
    /// implementation that reads a file or asks a server should cache the result.
    fn credentials(&self) -> Result<Arc<Credentials>, CredentialsError>;
}

impl CredentialsProvider for Credentials {
    fn credentials(&self) -> Result<Arc<Credentials>, CredentialsError> {
        Ok(Arc::new(self.clone()))
    }
}

impl<F> CredentialsProvider for F
where
    F: Fn() -> Result<Arc<Credentials>, CredentialsError> + Send + Sync + 'static,
{
    fn credentials(&self) -> Result<Arc<Credentials>, CredentialsError> {
        self()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_output_hides_the_secret() {
        let security_token = Some("tucked".into());
        let shown =
            format!("{:?}", Credentials { security_token, ..Credentials::new("id", "hidden") });
        assert!(shown.contains("id") && shown.contains("temporary: true"));
        assert!(!shown.contains("hidden") && !shown.contains("tucked"));
    }
}
