//! `ClientProtocol`, which HDFS clients use.
//!
//! Handlers use [`Call`] according to the annotations in HDFS 3.4:
//!
//! - `@ReadOnly(isCoordinated = true)`: [`Call::read`]. An observer may answer.
//! - `@AtMostOnce`: [`Call::write_at_most_once`]. A retry gets the first reply. `truncate` uses it
//!   too, because its client retries in the same way.

mod attributes;
mod blocks;
mod cluster;
pub(crate) mod convert;
mod corrupt_files;
mod encoded;
mod encoded_blocks;
mod encoder;
mod erasure_coding;
mod files;
mod images;
mod inotify;
mod located;
mod new_stamp;
mod open_files;
mod read;
mod read_grants;
mod rolling_upgrade;
mod snapshot_diff;
mod snapshots;
mod storage_policies;
mod tokens;
mod write;
mod zones;

use crate::call::{Call, CallResult};
use crate::datanodes;
use crate::error::RpcError;
use crate::method_table::method_table;

method_table! {
    /// Runs a method of `ClientProtocol`.
    fn dispatch {
        // Files and directories
        "getFileInfo" audit "getfileinfo" => read::file_info,
        "getFileLinkInfo" audit "getfileinfo" => read::file_info,
        "getLocatedFileInfo" audit "getfileinfo" => read::located_file_info,
        "getListing" audit "listStatus" => read::listing,
        "getBatchedListing" audit "listStatus" => read::batched_listing,
        "getBlockLocations" audit "open" => read::block_locations,
        "getContentSummary" audit "contentSummary" => read::content_summary,
        "getQuotaUsage" audit "quotaUsage" => read::quota_usage,
        "isFileClosed" audit "isFileClosed" => read::is_file_closed,
        "checkAccess" audit "checkAccess" => read::check_access,
        "getPreferredBlockSize" => read::preferred_block_size,
        "getLinkTarget" => read::link_target,
        "getEnclosingRoot" => zones::enclosing_root,
        "mkdirs" audit "mkdirs" => write::mkdirs,
        "rename" audit "rename" => write::rename,
        "rename2" audit "rename" => write::rename2,
        "delete" audit "delete" => write::delete,
        "concat" audit "concat" => write::concat,
        "truncate" audit "truncate" => write::truncate,
        "setReplication" audit "setReplication" => write::set_replication,
        "setPermission" audit "setPermission" => write::set_permission,
        "setOwner" audit "setOwner" => write::set_owner,
        "setTimes" audit "setTimes" => write::set_times,
        "setQuota" audit "setQuota" => write::set_quota,
        "createSymlink" audit "createSymlink" => create_symlink,

        // Writing files
        "create" audit "create" => files::create,
        "append" audit "append" => files::append,
        "addBlock" => blocks::add_block,
        "abandonBlock" => blocks::abandon_block,
        "complete" => files::complete,
        "fsync" audit "fsync" => files::fsync,
        "renewLease" => files::renew_lease,
        "recoverLease" audit "recoverLease" => files::recover_lease,
        "listOpenFiles" audit "listOpenFiles" => open_files::list,
        "updateBlockForPipeline" => blocks::update_block_for_pipeline,
        "updatePipeline" => blocks::update_pipeline,
        "getAdditionalDatanode" => blocks::additional_datanode,
        "reportBadBlocks" => datanodes::report_bad_blocks,

        // ACLs and extended attributes
        "modifyAclEntries" audit "modifyAclEntries" => attributes::modify_acl,
        "removeAclEntries" audit "removeAclEntries" => attributes::remove_acl_entries,
        "removeDefaultAcl" audit "removeDefaultAcl" => attributes::remove_default_acl,
        "removeAcl" audit "removeAcl" => attributes::remove_acl,
        "setAcl" audit "setAcl" => attributes::set_acl,
        "getAclStatus" audit "getAclStatus" => attributes::acl_status,
        "setXAttr" audit "setXAttr" => attributes::set_xattr,
        "getXAttrs" audit "getXAttrs" => attributes::xattrs,
        "listXAttrs" audit "listXAttrs" => attributes::list_xattrs,
        "removeXAttr" audit "removeXAttr" => attributes::remove_xattr,

        // The cluster
        "getServerDefaults" => cluster::server_defaults,
        "getFsStats" => cluster::stats,
        "getFsReplicatedBlockStats" => cluster::replicated_block_stats,
        "getFsECBlockGroupStats" => cluster::block_group_stats,
        "getHAServiceState" => cluster::ha_state,
        "msync" => cluster::msync,
        "setSafeMode" => cluster::set_safe_mode,
        "upgradeStatus" => cluster::upgrade_status,
        "listCorruptFileBlocks" => corrupt_files::list,
        "getDatanodeReport" => cluster::datanode_report,
        "getDatanodeStorageReport" => cluster::datanode_storage_report,
        "getSlowDatanodeReport" => cluster::slow_datanode_report,
        "saveNamespace" => images::save_namespace,
        "rollEdits" => images::roll_edits,
        "restoreFailedStorage" => images::restore_failed_storage,
        "refreshNodes" => cluster::refresh_nodes,
        "finalizeUpgrade" => images::finalize_upgrade,
        "rollingUpgrade" => rolling_upgrade::run,
        "metaSave" => images::meta_save,
        "setBalancerBandwidth" => cluster::set_balancer_bandwidth,

        // Events
        "getCurrentEditLogTxid" => inotify::current_txid,
        "getEditsFromTxid" => inotify::edits,

        // Delegation tokens. For clients, an empty response means that there is no security.
        "getDelegationToken" audit "getDelegationToken" => tokens::get,
        "getDataEncryptionKey" => cluster::data_encryption_key,
        "renewDelegationToken" audit "renewDelegationToken" => tokens::renew,
        "cancelDelegationToken" audit "cancelDelegationToken" => tokens::cancel,

        // Storage policies
        "getStoragePolicy" => read::storage_policy,
        "getStoragePolicies" => cluster::storage_policies,
        "setStoragePolicy" audit "setStoragePolicy" => storage_policies::set,
        "unsetStoragePolicy" audit "unsetStoragePolicy" => storage_policies::unset,
        "satisfyStoragePolicy" => storage_policies::satisfy,

        // Snapshots
        "allowSnapshot" audit "allowSnapshot" => snapshots::allow,
        "disallowSnapshot" audit "disallowSnapshot" => snapshots::disallow,
        "createSnapshot" audit "createSnapshot" => snapshots::create,
        "renameSnapshot" audit "renameSnapshot" => snapshots::rename,
        "deleteSnapshot" audit "deleteSnapshot" => snapshots::delete,
        "getSnapshottableDirListing" audit "listSnapshottableDirectory" => snapshots::directories,
        "getSnapshotListing" audit "ListSnapshot" => snapshots::list,
        "getSnapshotDiffReport" audit "computeSnapshotDiff" => snapshot_diff::report,
        "getSnapshotDiffReportListing" audit "computeSnapshotDiff" => snapshot_diff::listing,

        // The centralized cache
        "listCachePools" => cluster::cache_pools,
        "listCacheDirectives" => cluster::cache_directives,
        "addCacheDirective" => unsupported(NO_CACHE),
        "modifyCacheDirective" => unsupported(NO_CACHE),
        "removeCacheDirective" => unsupported(NO_CACHE),
        "addCachePool" => unsupported(NO_CACHE),
        "modifyCachePool" => unsupported(NO_CACHE),
        "removeCachePool" => unsupported(NO_CACHE),

        // Encryption zones
        "getEZForPath" audit "getEZForPath" => zones::of_path,
        "listEncryptionZones" => zones::list,
        "createEncryptionZone" audit "createEncryptionZone" => zones::create,
        "reencryptEncryptionZone" => unsupported(NO_REENCRYPTION),
        "listReencryptionStatus" => zones::reencryptions,

        // Erasure coding
        "getErasureCodingPolicy" audit "getErasureCodingPolicy" => erasure_coding::get,
        "getErasureCodingPolicies" => erasure_coding::policies,
        "getErasureCodingCodecs" => erasure_coding::codecs,
        "setErasureCodingPolicy" audit "setErasureCodingPolicy" => erasure_coding::set,
        "unsetErasureCodingPolicy" audit "unsetErasureCodingPolicy" => erasure_coding::unset,
        "addErasureCodingPolicies" audit "addErasureCodingPolicies" => erasure_coding::add,
        "removeErasureCodingPolicy" audit "removeErasureCodingPolicy" => erasure_coding::remove,
        "enableErasureCodingPolicy" audit "enableErasureCodingPolicy" => erasure_coding::enable,
        "disableErasureCodingPolicy" audit "disableErasureCodingPolicy" => erasure_coding::disable,
        "getECTopologyResultForPolicies" => erasure_coding::verify_topology,
    }
}

// Reasons in the messages of [`unsupported`], which start with the name of the method.
const NO_CACHE: &str = "is not supported: there is no centralized cache";
const NO_REENCRYPTION: &str = "is not supported: copy the files to give them new keys";

/// Returns the error of a method that HDFS has and metafs does not.
async fn unsupported(call: &mut Call<'_>, _request: &[u8], reason: &'static str) -> CallResult {
    leave_to_namenodes(call).await?;
    let method = call.method.name;
    Err(RpcError::unsupported(format!("{method} {reason}")))
}

async fn create_symlink(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    leave_to_namenodes(call).await?;
    Err(RpcError::unsupported("Symlinks not supported"))
}

/// Fails as a standby while HDFS serves the nameservice, so that the client tries a NameNode.
async fn leave_to_namenodes(call: &mut Call<'_>) -> Result<(), RpcError> {
    if call.backend().is_passive() {
        call.read_active(|_, _| Ok(())).await?;
    }
    Ok(())
}
