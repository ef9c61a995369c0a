//! Checks the metadata of a resource.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::Resource;
use metafs_crds::MetadataCluster;

use super::invalid::Invalid;

/// Endings of the names of Services and StatefulSets.
const NAME_SUFFIXES: [&str; 5] = ["-members", "-active", "-observers", "-read", "-datanode"];

/// Which resource this is, and which generation of it.
pub struct Identity {
    pub name: String,
    pub namespace: String,
    pub uid: String,
    pub generation: i64,
    pub created_seconds: i64,
    pub owner: OwnerReference,
}

/// # Errors
/// A field of the metadata is absent, or the name is invalid.
pub fn validate(cluster: &MetadataCluster) -> Result<Identity, Invalid> {
    let metadata = &cluster.metadata;
    let name = metadata.name.clone().ok_or(Invalid::Metadata("name"))?;
    let namespace = metadata.namespace.clone().ok_or(Invalid::Metadata("namespace"))?;
    let uid = metadata.uid.clone().ok_or(Invalid::Metadata("uid"))?;
    let generation = metadata.generation.ok_or(Invalid::Metadata("generation"))?;
    let created =
        metadata.creation_timestamp.as_ref().ok_or(Invalid::Metadata("creationTimestamp"))?;
    let owner = cluster.controller_owner_ref(&()).ok_or(Invalid::Metadata("uid"))?;
    check_name(&name)?;
    Ok(Identity { name, namespace, uid, generation, created_seconds: created.0.as_second(), owner })
}

fn check_name(name: &str) -> Result<(), Invalid> {
    if name.len() > 40 || !name.starts_with(|c: char| c.is_ascii_lowercase()) || name.contains('.')
    {
        return Err(Invalid::field(
            "metadata.name",
            "use at most 40 lower-case letters, digits and '-', beginning with a letter",
        ));
    }
    if NAME_SUFFIXES.iter().any(|suffix| name.ends_with(suffix)) {
        return Err(Invalid::field(
            "metadata.name",
            "must not end in -members, -active, -observers, -read or -datanode: an object of \
             another MetadataCluster may have this name",
        ));
    }
    Ok(())
}
