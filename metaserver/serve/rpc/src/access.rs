//! Who may call which method in a secure cluster. A method without an entry cannot be called.
//!
//! The handlers check more: permissions of paths, owners of tokens, changes of the safe mode.

use metafs_namespace::{ErrorKind, FsError};

use crate::call::Call;
use crate::error::RpcError;
use crate::peer::Peer;
use crate::protocols::Protocol;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Callers {
    /// All who have authenticated.
    Users,
    Superusers,
    Datanodes,
}

#[rustfmt::skip]
fn callers(protocol: Protocol, method: &str) -> Option<Callers> {
    use Callers::*;
    use Protocol::*;
    Some(match (protocol, method) {
        (Client,
            "getFileInfo" | "getFileLinkInfo" | "getLocatedFileInfo" | "getListing"
            | "getBatchedListing" | "getBlockLocations" | "getContentSummary" | "getQuotaUsage"
            | "isFileClosed" | "checkAccess" | "getPreferredBlockSize" | "getLinkTarget"
            | "getEnclosingRoot" | "mkdirs" | "rename" | "rename2" | "delete" | "concat"
            | "truncate" | "setReplication" | "setPermission" | "setOwner" | "setTimes" | "setQuota"
            | "createSymlink" | "create" | "append" | "addBlock" | "abandonBlock" | "complete"
            | "fsync" | "renewLease" | "recoverLease" | "updateBlockForPipeline" | "updatePipeline"
            | "getAdditionalDatanode" | "reportBadBlocks" | "modifyAclEntries" | "removeAclEntries"
            | "removeDefaultAcl" | "removeAcl" | "setAcl" | "getAclStatus" | "setXAttr"
            | "getXAttrs" | "listXAttrs" | "removeXAttr" | "getServerDefaults" | "getFsStats"
            | "getFsReplicatedBlockStats" | "getFsECBlockGroupStats" | "getHAServiceState" | "msync"
            | "setSafeMode" | "upgradeStatus" | "getSlowDatanodeReport" | "getDelegationToken"
            | "getDataEncryptionKey" | "renewDelegationToken" | "cancelDelegationToken"
            | "getStoragePolicy" | "getStoragePolicies" | "setStoragePolicy" | "unsetStoragePolicy"
            | "satisfyStoragePolicy" | "getSnapshottableDirListing" | "createSnapshot"
            | "renameSnapshot" | "deleteSnapshot" | "getSnapshotListing" | "getSnapshotDiffReport"
            | "getSnapshotDiffReportListing" | "listCachePools" | "listCacheDirectives"
            | "addCacheDirective" | "modifyCacheDirective" | "removeCacheDirective" | "getEZForPath"
            | "getErasureCodingPolicy" | "getErasureCodingPolicies" | "getErasureCodingCodecs"
            | "setErasureCodingPolicy" | "unsetErasureCodingPolicy"
        ) => Users,
        (Client,
            "listOpenFiles" | "listCorruptFileBlocks" | "getDatanodeReport"
            | "getDatanodeStorageReport" | "saveNamespace" | "rollEdits" | "restoreFailedStorage"
            | "refreshNodes" | "finalizeUpgrade" | "rollingUpgrade" | "metaSave"
            | "setBalancerBandwidth" | "getCurrentEditLogTxid" | "getEditsFromTxid"
            | "allowSnapshot" | "disallowSnapshot" | "addCachePool" | "modifyCachePool"
            | "removeCachePool" | "listEncryptionZones" | "createEncryptionZone"
            | "reencryptEncryptionZone" | "listReencryptionStatus" | "addErasureCodingPolicies"
            | "removeErasureCodingPolicy" | "enableErasureCodingPolicy"
            | "disableErasureCodingPolicy" | "getECTopologyResultForPolicies"
        ) => Superusers,
        (Datanode,
            "versionRequest" | "registerDatanode" | "sendHeartbeat" | "blockReport"
            | "blockReceivedAndDeleted" | "cacheReport" | "errorReport" | "reportBadBlocks"
            | "commitBlockSynchronization"
        ) => Datanodes,
        (Lifeline, "sendLifeline") => Datanodes,
        (Namenode, "versionRequest") | (HaService, "getServiceStatus") => Users,
        (Namenode,
            "getBlocks" | "getBlockKeys" | "isUpgradeFinalized" | "isRollingUpgrade"
        ) => Superusers,
        (HaService,
            "monitorHealth" | "transitionToActive" | "transitionToStandby" | "transitionToObserver"
        ) => Superusers,
        (RefreshUserMappings,
            "refreshUserToGroupsMappings" | "refreshSuperUserGroupsConfiguration"
        ) => Superusers,
        (RefreshAuthorizationPolicy, "refreshServiceAcl") => Superusers,
        (RefreshCallQueue, "refreshCallQueue") => Superusers,
        (Reconfiguration,
            "listReconfigurableProperties" | "startReconfiguration" | "getReconfigurationStatus"
        ) => Superusers,
        (GetUserMappings, "getGroupsForUser") => Users,
        (MetaInfo, "getProtocolVersions" | "getProtocolSignature") => Users,
        _ => return None,
    })
}

/// Checks that the client may call the method. After a denial, `call.method` names it.
pub(crate) fn check(call: &mut Call<'_>, protocol: Protocol, method: &str) -> Result<(), RpcError> {
    let (peer, identity) = (call.context.peer, &call.context.identity);
    let denied = |reason| {
        let user = identity.principal.as_ref().unwrap_or(&identity.user);
        let message = format!("Access denied for user {user}. {reason}");
        Err(FsError::new(ErrorKind::AccessControl, message).into())
    };
    let result = match callers(protocol, method) {
        Some(Callers::Datanodes) if peer.is_datanode() => Ok(()),
        Some(Callers::Datanodes) if call.backend().security().kerberos.is_some() => {
            denied("A DataNode needs a ticket of one of security.kerberos.dataNodePrincipals")
        }
        Some(Callers::Datanodes) => denied("A DataNode must use the port for DataNodes"),
        _ if matches!(peer, Peer::Known { client: false, .. }) => {
            denied("This port serves only DataNodes")
        }
        Some(Callers::Users) => Ok(()),
        Some(Callers::Superusers) => call.require_superuser(),
        None => denied("No caller is authorized for this method"),
    };
    result.or_else(|error| match protocol.methods().iter().find(|known| known.name == method) {
        Some(known) => {
            call.method = *known;
            Err(error)
        }
        // There is no handler. Clients expect the error for that, and then use an older method.
        None => Ok(()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_method_has_an_entry() {
        for (protocol, method) in crate::protocols::methods() {
            let entry = callers(Protocol::find(protocol).unwrap(), method);
            assert!(entry.is_some(), "add {method} of {protocol} to the table in access.rs");
        }
    }
}
