//! The messages with which a former leader finishes the requests of its clients.

use metafs_namespace::erasure_coding::EcPolicy;
use metafs_namespace::zones::Encryption;
use metafs_namespace::{FsError, Reply};
use serde::{Deserialize, Serialize};

/// The body of `POST /v1/relay`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RelayRequest {
    /// A client's command as the log has it, in Base64. Without one, the leader only confirms that
    /// it leads.
    pub command: Option<String>,
    /// The member has not authenticated its client. A leader that authenticates refuses that.
    #[serde(default)]
    pub unauthenticated: bool,
}

/// The response to a [`RelayRequest`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Relayed {
    /// A log index that includes the command, and all that was acknowledged before the request.
    pub index: u64,
    reply: Result<Reply, FsError>,
    /// The JSON of an opened file lacks this field and the next ones, which its writer must obey.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    encryption: Option<Box<Encryption>>,
    #[serde(default, rename = "storagePolicy", skip_serializing_if = "Option::is_none")]
    storage_policy: Option<u8>,
    #[serde(default, rename = "ecPolicy", skip_serializing_if = "Option::is_none")]
    ec_policy: Option<EcPolicy>,
}

impl Relayed {
    /// Wraps what the namespace has replied.
    pub fn new(index: u64, reply: Result<Reply, FsError>) -> Self {
        let (encryption, storage_policy, ec_policy) = match &reply {
            Ok(Reply::Opened(file)) => {
                (file.encryption.clone(), Some(file.storage_policy), file.ec_policy)
            }
            _ => (None, None, None),
        };
        Self { index, reply, encryption, storage_policy, ec_policy }
    }

    /// Returns what the namespace has replied.
    ///
    /// # Errors
    /// The error for the client.
    pub fn into_reply(self) -> Result<Reply, FsError> {
        let mut reply = self.reply?;
        if let Reply::Opened(file) = &mut reply {
            file.encryption = self.encryption;
            file.ec_policy = self.ec_policy;
            file.storage_policy = self.storage_policy.unwrap_or_default();
        }
        Ok(reply)
    }
}

#[cfg(test)]
mod tests {
    use metafs_namespace::zones::{AES_CTR, FileKey, ZoneKey};
    use serde_json::json;

    use super::*;

    #[test]
    fn an_opened_file_keeps_its_key_and_its_policies() {
        let of_older_leader = json!({"index": 1, "reply": {"Ok": {"Opened": {
            "inode": 2, "kind": "File", "name": "", "length": 0, "owner": "a", "group": "b",
            "permission": 0, "mtime": 0, "atime": 0, "replication": 1, "block_size": 1,
            "children": 0, "has_acl": false, "under_construction": true,
        }}}});
        let read = |json| serde_json::from_value::<Relayed>(json).unwrap().into_reply();
        let mut status = read(of_older_leader).unwrap().into_opened().unwrap();
        let zone = ZoneKey { suite: AES_CTR, name: "k".into() };
        let file = Some(FileKey { wrapped: "w".into(), iv: "i".into(), version: "k@0".into() });
        (status.encryption, status.storage_policy) = (Some(Box::new(Encryption { zone, file })), 2);
        status.ec_policy = EcPolicy::built_in(1);
        let reply = Ok(Reply::Opened(Box::new(status)));
        assert_eq!(read(json!(Relayed::new(1, reply.clone()))), reply);
    }
}
