//! A short hash for annotations that must change with a text.

use sha2::{Digest, Sha256};

pub(super) fn hash(text: &str) -> String {
    Sha256::digest(text.as_bytes()).iter().take(8).map(|byte| format!("{byte:02x}")).collect()
}
