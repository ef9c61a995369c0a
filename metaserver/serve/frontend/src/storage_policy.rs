//! Checks requests about storage policies, and finds the storage types for new blocks.

use metafs_datanodes::storage_types::Types;
use metafs_namespace::access::Access;
use metafs_namespace::features::{STORAGE_POLICY, STORAGE_TYPES};
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::storage_type::StorageType;
use metafs_namespace::striping::Striping;
use metafs_namespace::{Caller, ErrorKind, Failure, Format, FsError, Mutation};

use crate::backend::{Backend, CommittedView};

pub const HOT_ID: u8 = StoragePolicy::Hot.id();
const UNSPECIFIED_ID: u8 = 0;
/// The other policies of HDFS.
const UNSUPPORTED: [&str; 2] = ["PROVIDED", "LAZY_PERSIST"];

/// Whether a cluster of this format version stores policies.
pub fn is_stored(format: Format) -> bool {
    format >= STORAGE_POLICY.format
}

/// Returns the mutation that sets the policy of `path`, or unsets it if there is no name.
///
/// `None`: the request is valid, but the cluster stores no policies yet.
///
/// # Errors
/// As [`find`]; FileNotFound; AccessControl.
pub fn mutation(
    view: &CommittedView<'_>,
    caller: &Caller,
    path: &str,
    name: Option<&str>,
) -> Result<Option<Mutation>, Failure> {
    let found = name.map(|name| find(name, view.format())).transpose()?;
    if !is_stored(view.format()) {
        return check_access(view, caller, path).map(|()| None);
    }
    let policy = found.map_or(UNSPECIFIED_ID, StoragePolicy::id);
    Ok(Some(Mutation::SetStoragePolicy { path: path.to_owned(), policy }))
}

fn check_access(view: &CommittedView<'_>, caller: &Caller, path: &str) -> Result<(), Failure> {
    crate::snapshots::check_changeable(path)?;
    view.check_access(caller, path, Access::WRITE.bits())
}

/// `satisfyStoragePolicy`. It succeeds only if no replica could move to another storage type.
///
/// # Errors
/// FileNotFound; AccessControl; Unsupported if the cluster `has_types` besides DISK.
pub fn satisfy(
    view: &CommittedView<'_>,
    caller: &Caller,
    path: &str,
    has_types: bool,
) -> Result<(), Failure> {
    check_access(view, caller, path)?;
    if has_types {
        let message = format!("metafs has no storage policy satisfier: run hdfs mover -p {path}");
        return Err(FsError::new(ErrorKind::Unsupported, message).into());
    }
    Ok(())
}

/// Returns the storage types for a new block of a file with this policy.
pub fn types_for(backend: &dyn Backend, policy: StoragePolicy) -> Types {
    let cold_on_disk =
        policy == StoragePolicy::Cold && backend.settings().is_ok_and(|own| own.tiers_blocks());
    Types { policy, cold_on_disk, ..Types::default() }
}

/// Like [`types_for`], for an inode id. It reads the directories above only if the policy matters.
///
/// # Errors
/// If the server cannot read its namespace.
pub async fn types_of_file(
    backend: &dyn Backend,
    inode: u64,
    striping: Option<Striping>,
) -> Result<Types, FsError> {
    if !backend.datanodes().has_storage_types() {
        return Ok(Types::default());
    }
    let policy = backend.fetch(|view| Ok(view.policy_of(inode)?)).await?;
    Ok(types_for(backend, policy.for_striping(striping)))
}

/// The storage types that HDFS lists for a policy: those for its replicas, and the fallbacks for
/// new blocks and for repairs.
pub fn storage_types(policy: StoragePolicy) -> [&'static [StorageType]; 3] {
    [policy.types(), policy.creation_fallbacks(), policy.copy_fallbacks()]
}

/// Finds a policy for a cluster of this format version.
///
/// # Errors
/// Unsupported for the other policies of HDFS; HadoopIllegalArgument for a name that it lacks too.
pub fn find(policy: &str, format: Format) -> Result<StoragePolicy, FsError> {
    if let Some(found) =
        StoragePolicy::ALL.into_iter().find(|found| policy.eq_ignore_ascii_case(found.name()))
    {
        if found == StoragePolicy::Hot || format.has(STORAGE_TYPES) {
            return Ok(found);
        }
        let message = format!(
            "Storage policy {policy} is not supported below format {}",
            STORAGE_TYPES.format.0
        );
        return Err(FsError::new(ErrorKind::Unsupported, message));
    }
    if !UNSUPPORTED.iter().any(|name| policy.eq_ignore_ascii_case(name)) {
        let message = format!("Cannot find a block policy with the name {policy:.64}");
        return Err(FsError::new(ErrorKind::HadoopIllegalArgument, message));
    }
    let names = StoragePolicy::ALL.map(StoragePolicy::name).join(", ");
    let message = format!("Storage policy {policy:.64} is not supported: use one of {names}");
    Err(FsError::new(ErrorKind::Unsupported, message))
}
