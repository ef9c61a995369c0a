//! The calls of Hadoop's Balancer that the port for DataNodes serves in a cluster without Kerberos.
//!
//! The Balancer cannot send a token. Each peer of that port gets the keys of all blocks anyway,
//! but must not read or change the namespace. So only the Balancer's lock file is open to it.

use metafs_namespace::settings::BALANCER_USER;

use crate::call::{Call, decode, decode_nested};
use crate::peer::Peer;
use crate::proto::hdfs::{
    AbandonBlockRequestProto, AddBlockRequestProto, CompleteRequestProto, FsyncRequestProto,
    GetFileInfoRequestProto, RollingUpgradeActionProto, RollingUpgradeRequestProto,
};
use crate::protocols::Protocol;

const LOCK_FILE: &str = "/system/balancer.id";

/// Nothing is admitted until the settings make [`BALANCER_USER`] a superuser.
pub(crate) fn admits(call: &Call<'_>, protocol: Protocol, method: &str, request: &[u8]) -> bool {
    call.context.peer == Peer::Known { client: false, datanode: true }
        && *call.context.identity.user == *BALANCER_USER
        && call.backend().security().kerberos.is_none()
        && call.caller().is_ok_and(|caller| caller.superuser)
        && (protocol == Protocol::Namenode
            || protocol == Protocol::Client && is_needed(call, method, request))
}

fn is_needed(call: &Call<'_>, method: &str, request: &[u8]) -> bool {
    // An id counts instead of the path.
    let is_lock_file = |path: &str, id: Option<u64>| {
        let file = call.backend().peek(|view| view.find(&view.caller(BALANCER_USER), LOCK_FILE));
        path == LOCK_FILE && file.flatten().is_some_and(|file| Some(file.id) == id)
    };
    match method {
        "getServerDefaults"
        | "getDatanodeStorageReport"
        | "getDataEncryptionKey"
        | "getHAServiceState"
        | "renewLease" => true,
        "rollingUpgrade" => decode::<RollingUpgradeRequestProto>(request)
            .is_ok_and(|own| own.action == i32::from(RollingUpgradeActionProto::Query)),
        // All of these have the path in their first field.
        "getFileInfo" | "create" | "append" | "delete" => {
            decode::<GetFileInfoRequestProto>(request).is_ok_and(|own| own.src == LOCK_FILE)
        }
        "addBlock" => decode_nested::<AddBlockRequestProto>(request)
            .is_ok_and(|own| is_lock_file(&own.src, own.file_id)),
        "abandonBlock" => decode_nested::<AbandonBlockRequestProto>(request)
            .is_ok_and(|own| is_lock_file(&own.src, own.file_id)),
        "fsync" => decode_nested::<FsyncRequestProto>(request)
            .is_ok_and(|own| is_lock_file(&own.src, own.file_id)),
        "complete" => decode_nested::<CompleteRequestProto>(request)
            .is_ok_and(|own| is_lock_file(&own.src, own.file_id)),
        _ => false,
    }
}
