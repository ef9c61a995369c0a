//! Checks `spec.dataNodes`.

use metafs_crds::{DataNodes, quantity};

use crate::validate::invalid::Invalid;

/// Limit of `spec.dataNodes.replicas`.
pub const MAX_REPLICAS: u32 = 256;

/// Beginnings of the properties of hdfs-site.xml that the operator relies on.
const RESERVED: [&str; 8] = [
    "dfs.nameservices",
    "dfs.ha.namenodes",
    "dfs.namenode.rpc-address",
    "dfs.datanode.address",
    "dfs.datanode.http.address",
    "dfs.datanode.ipc.address",
    "dfs.datanode.hostname",
    "dfs.datanode.data.dir",
];

/// A `spec.dataNodes` that obeys all rules.
#[derive(Clone, Debug)]
pub struct ValidatedDataNodes {
    pub replicas: u32,
    /// The declared size of each volume in bytes.
    pub storage_bytes: u64,
    pub spec: DataNodes,
}

impl ValidatedDataNodes {
    /// # Errors
    /// The first rule that the spec violates.
    pub fn new(spec: DataNodes) -> Result<Self, Invalid> {
        let replicas = u32::try_from(spec.replicas).ok().filter(|count| *count <= MAX_REPLICAS);
        let replicas = replicas.ok_or_else(|| {
            Invalid::field("spec.dataNodes.replicas", format!("must be 0 to {MAX_REPLICAS}"))
        })?;
        let storage_bytes = quantity::value(&spec.storage.size)
            .map_err(|error| Invalid::field("spec.dataNodes.storage.size", error.to_string()))?;
        for (name, value) in &spec.hdfs_site {
            let message = if RESERVED.iter().any(|reserved| name.trim().starts_with(reserved)) {
                format!("remove {name}, because the operator sets it")
            } else if name.chars().chain(value.chars()).any(char::is_control) {
                format!("remove line breaks and other control characters from {name:?}")
            } else {
                continue;
            };
            return Err(Invalid::field("spec.dataNodes.hdfsSite", message));
        }
        Ok(Self { replicas, storage_bytes, spec })
    }
}
