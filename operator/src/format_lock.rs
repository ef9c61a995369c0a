//! The lock that keeps operators away from a cluster whose format version they do not know.
//!
//! It is the label [`names::MANAGED_BY`] of the cluster's Secret. Operator 0.1.0 accepts only its
//! own name there, and without the Secret it ends a reconcile before it changes the cluster. Later
//! operators read the format version from the label (`docs/adr/0043-operator-upgrades.md`).

use kube::core::ObjectMeta;
use metafs_admin_api::Format;
use serde_json::{Value, json};

use crate::names;

const PREFIX: &str = "metafs-operator.format-";
/// Annotation that explains the label to users.
const EXPLANATION: &str = "metafs.dev/format-lock";

/// The format version that the Secret of a cluster is locked at. `None`: it is not locked.
pub fn read(secret: &ObjectMeta, cluster: &str) -> Option<Format> {
    let labels = secret.labels.as_ref()?;
    labels.get(names::CLUSTER).filter(|name| *name == cluster)?;
    labels.get(names::MANAGED_BY)?.strip_prefix(PREFIX)?.parse().ok().map(Format)
}

/// The merge patch that locks the Secret. At format version 3, it removes the lock.
pub fn patch(cluster: &str, format: Format) -> Value {
    let explanation = explanation(cluster, format);
    let manager = match explanation {
        Some(_) => format!("{PREFIX}{format}"),
        None => names::FIELD_MANAGER.to_owned(),
    };
    json!({ "metadata": {
        "labels": { names::MANAGED_BY: manager, names::CLUSTER: cluster },
        "annotations": { EXPLANATION: explanation },
    }})
}

/// Explains the lock. `None`: every operator knows this format version.
pub fn explanation(cluster: &str, format: Format) -> Option<String> {
    let secret = names::secret(cluster);
    (format > Format::V3).then(|| {
        format!(
            "This is normal: operators that do not know format version {format} leave this \
             cluster alone. After a rollback, keep Secret {secret} whatever an older operator \
             advises, and upgrade the operator."
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ownership::is_managed;

    #[test]
    fn a_locked_secret_fails_the_ownership_check_of_0_1_0() {
        let secret = |format| {
            let labels = patch("demo", format)["metadata"]["labels"].take();
            ObjectMeta { labels: serde_json::from_value(labels).unwrap(), ..ObjectMeta::default() }
        };
        assert!(!is_managed(&secret(Format::V4), "demo"));
        assert_eq!(read(&secret(Format::V4), "demo"), Some(Format::V4));
        assert_eq!(read(&secret(Format::V4), "other"), None);
        assert!(is_managed(&secret(Format::V3), "demo"));
        assert_eq!(read(&secret(Format::V3), "demo"), None);
    }
}
