//! Violations of the rules for a resource.

use metafs_crds::quantity::InvalidQuantity;

/// A rule that the resource violates.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    #[error("{field}: {message}")]
    Field {
        field: String,
        /// What to change.
        message: String,
    },
    #[error("spec.storage.size: {0}")]
    Quantity(#[from] InvalidQuantity),
    /// A field that Kubernetes always sets is absent.
    #[error("metadata.{0} is not set")]
    Metadata(&'static str),
}

impl Invalid {
    pub fn field(field: impl Into<String>, message: impl Into<String>) -> Self {
        Invalid::Field { field: field.into(), message: message.into() }
    }
}

/// Why the declared spec is not in force, for the condition Stalled.
#[derive(Clone, Debug)]
pub struct Rejection {
    pub reason: &'static str,
    pub message: String,
}

impl From<&Invalid> for Rejection {
    fn from(invalid: &Invalid) -> Self {
        Self { reason: "InvalidSpec", message: invalid.to_string() }
    }
}
