//! Checks `spec.dataNodes`.

use metafs_crds::{DataNodes, quantity};

use crate::validate::invalid::Invalid;
use crate::validate::resources;

/// Limit of `spec.dataNodes.replicas`.
pub const MAX_REPLICAS: u32 = 256;

/// The properties of hdfs-site.xml that the operator relies on.
const RESERVED: [&str; 6] = [
    "dfs.nameservices",
    "dfs.datanode.address",
    "dfs.datanode.http.address",
    "dfs.datanode.ipc.address",
    "dfs.datanode.hostname",
    "dfs.datanode.data.dir",
];
/// Beginnings of more such properties, which end in a nameservice or a server.
const RESERVED_PREFIXES: [&str; 2] = ["dfs.ha.namenodes", "dfs.namenode.rpc-address"];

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
        resources::check("spec.dataNodes.resources", &spec.resources)?;
        for (name, value) in &spec.hdfs_site {
            let message = if is_reserved(name.trim()) {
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

fn is_reserved(name: &str) -> bool {
    RESERVED.contains(&name) || RESERVED_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}
