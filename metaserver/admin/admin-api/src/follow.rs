//! The answer to the edits of a NameNode, and the request with its delegation tokens.

use std::collections::BTreeMap;

use metafs_cluster_key::{ClusterKey, Purpose, Secret};
use metafs_namespace::hdfs_tokens::{HdfsKey, TokenPage};
use metafs_namespace::keys;
use metafs_namespace::move_in::Seal;
use serde::{Deserialize, Serialize};

/// The answer of `POST /v1/move-in/edits`: how far the cluster has followed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Followed {
    /// False after the takeover.
    pub is_following: bool,
    /// The last transaction of HDFS that the namespace contains.
    pub txid: u64,
    /// Why the next one is not applied.
    pub stopped: Option<String>,
    /// Whether the namespace has an edit that HDFS does not have.
    pub has_diverged: bool,
    /// Whether the cluster needs the delegation tokens of HDFS before any further edit.
    pub lacks_tokens: bool,
    /// The `namespaceID` of the imported HDFS.
    #[serde(default)]
    pub namespace_id: u32,
    /// Its `clusterID`.
    #[serde(default)]
    pub hdfs_cluster_id: String,
    /// The recorded seal of each NameNode.
    #[serde(default)]
    pub seals: BTreeMap<String, Option<Seal>>,
}

/// See [`Secret::seal`].
const LABEL: &str = "keys of HDFS";

/// The body of `POST /v1/move-in/tokens`. A cluster without Kerberos ignores it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct TokensRequest {
    /// Identifies the HDFS.
    pub namespace_id: u32,
    /// Without TLS, the admin API is only signed.
    sealed_keys: Vec<u8>,
    /// It is loaded after the keys.
    pub page: Option<TokenPage>,
}

impl TokensRequest {
    /// `None`: the keys cannot be sealed.
    pub(crate) fn new(
        secret: &Secret,
        namespace_id: u32,
        keys: &[HdfsKey],
        page: Option<TokenPage>,
    ) -> Option<Self> {
        let sealed_keys = secret.seal(LABEL, &keys::encode(&keys.to_vec()).ok()?)?;
        Some(Self { namespace_id, sealed_keys, page })
    }

    /// Returns the keys of HDFS. `None`: they are sealed with another cluster key.
    pub fn open_keys(&self, key: &ClusterKey) -> Option<Vec<HdfsKey>> {
        let mut secrets = key.accepted_secrets(Purpose::Admin);
        let clear = secrets.find_map(|secret| secret.open(LABEL, &self.sealed_keys))?;
        keys::decode(keys::SEALED_KEYS_KEY, &clear).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_server_with_the_cluster_key_can_read_the_keys_of_a_request() {
        let keys = [HdfsKey { id: 1, expires_ms: 2, secret: vec![77; 8] }];
        let secret = ClusterKey::from("old").secret(Purpose::Admin);
        let request = TokensRequest::new(&secret, 7, &keys, None).unwrap();
        assert!(!serde_json::to_string(&request).unwrap().contains("77,77,77,77"));
        assert_eq!(request.open_keys(&"new\n---\nold".into()), Some(keys.to_vec()));
        assert_eq!(request.open_keys(&"new".into()), None);
    }
}
