//! Storage policies. HOT is the default; WARM and COLD matter only for tiering.

use metafs_namespace::access::Access;
use metafs_namespace::features::{STORAGE_POLICY, TIERS};
use metafs_namespace::reply::ContentSummary;
use metafs_namespace::storage_type::StorageType;
use metafs_namespace::tiers::Tier;
use metafs_namespace::{Caller, ErrorKind, Failure, Format, FsError, Mutation};

use crate::backend::CommittedView;

pub const HOT_ID: u8 = Tier::Hot.policy();
const UNSPECIFIED_ID: u8 = 0;
/// The other policies of HDFS.
const UNSUPPORTED: [&str; 5] = ["PROVIDED", "ONE_SSD", "ALL_SSD", "ALL_NVDIMM", "LAZY_PERSIST"];

/// Whether a cluster of this format version stores policies.
pub fn is_stored(format: Format) -> bool {
    format >= STORAGE_POLICY.format
}

/// Returns the mutation that sets the policy of `path`, or unsets it if there is no name.
///
/// `None`: the request is valid, but the cluster stores no policies yet.
///
/// # Errors
/// As [`find`] and [`check_access`].
pub fn mutation(
    view: &CommittedView<'_>,
    caller: &Caller,
    path: &str,
    name: Option<&str>,
) -> Result<Option<Mutation>, Failure> {
    let tier = name.map(|name| find(name, view.format())).transpose()?;
    if !is_stored(view.format()) {
        return check_access(view, caller, path).map(|()| None);
    }
    let policy = tier.map_or(UNSPECIFIED_ID, Tier::policy);
    Ok(Some(Mutation::SetStoragePolicy { path: path.to_owned(), policy }))
}

/// Checks that the caller may change or satisfy the policy of `path`.
///
/// # Errors
/// FileNotFound; AccessControl.
pub fn check_access(view: &CommittedView<'_>, caller: &Caller, path: &str) -> Result<(), Failure> {
    view.check_access(caller, path, Access::WRITE.bits())
}

/// Returns the bytes that count against the quota of a storage type. All count as DISK.
pub fn consumed(summary: &ContentSummary, storage_type: StorageType) -> u64 {
    if storage_type == StorageType::Disk { summary.disk_consumed } else { 0 }
}

/// The storage types that HDFS lists for a policy: those for its replicas, and the fallbacks for
/// new blocks and for repairs.
pub fn storage_types(tier: Tier) -> [&'static [StorageType]; 3] {
    use StorageType::{Archive, Disk};
    match tier {
        Tier::Hot => [&[Disk], &[], &[Archive]],
        Tier::Warm => [&[Disk, Archive]; 3],
        Tier::Cold => [&[Archive], &[], &[]],
    }
}

/// Finds a policy for a cluster of this format version.
///
/// # Errors
/// Unsupported for the other policies of HDFS; HadoopIllegalArgument for a name that it lacks too.
pub fn find(policy: &str, format: Format) -> Result<Tier, FsError> {
    if let Some(tier) = Tier::ALL.into_iter().find(|tier| policy.eq_ignore_ascii_case(tier.name()))
    {
        if tier == Tier::Hot || format.has(TIERS) {
            return Ok(tier);
        }
        let message =
            format!("Storage policy {policy} is not supported below format {}", TIERS.format.0);
        return Err(FsError::new(ErrorKind::Unsupported, message));
    }
    if !UNSUPPORTED.iter().any(|name| policy.eq_ignore_ascii_case(name)) {
        let message = format!("Cannot find a block policy with the name {policy:.64}");
        return Err(FsError::new(ErrorKind::HadoopIllegalArgument, message));
    }
    let message = format!("Storage policy {policy:.64} is not supported: use HOT, WARM or COLD");
    Err(FsError::new(ErrorKind::Unsupported, message))
}
