//! What identifies the cluster, and the HA state of this server, for DataNodes and Hadoop's tools.

use metafs_frontend::{Backend, Role};
use metafs_namespace::FsError;
use metafs_namespace::blocks::BlockPool;

use crate::proto::hdfs::nnha_status_heartbeat_proto::State;
use crate::proto::hdfs::{NamespaceInfoProto, StorageInfoProto};

/// The version of Hadoop whose NameNode this server stands in for. DataNodes refuse servers before
/// 2.1.0-beta (dfs.datanode.min.supported.namenode.version).
const SOFTWARE_VERSION: &str = "3.4.2";

/// The layout version of Hadoop 3.4's NameNode, as an unsigned number. Tools only compare it with
/// their own.
const LAYOUT_VERSION: u32 = (-67_i32).cast_unsigned();

/// `DataNodeLayoutVersion` capability `STORAGE_BLOCK_REPORT_BUFFERS`: DataNodes send full reports
/// in the short form.
const CAPABILITIES: u64 = 1;

/// Returns the response to `versionRequest`. All servers give the same one, except for the state.
///
/// # Errors
/// Standby or Retriable if the cluster has no block pool yet.
pub(crate) async fn namespace_info(backend: &dyn Backend) -> Result<NamespaceInfoProto, FsError> {
    let BlockPool { namespace_id, cluster_id, pool_id, creation_time, .. } =
        backend.block_pool().await?;
    Ok(NamespaceInfoProto {
        build_version: format!("metafs-{}", env!("CARGO_PKG_VERSION")),
        unused: 0,
        block_pool_id: pool_id,
        storage_info: StorageInfoProto {
            layout_version: LAYOUT_VERSION,
            namespce_id: namespace_id,
            cluster_id,
            c_time: creation_time,
        },
        software_version: SOFTWARE_VERSION.to_owned(),
        capabilities: Some(CAPABILITIES),
        // Without it, DataNodes take every server for the active one.
        state: Some(ha_state(backend).into()),
    })
}

/// Returns the HA state for DataNodes, which know only three.
///
/// A server is active when it leads and has applied an entry of its own term. So its state id is
/// above all that earlier leaders have sent, and DataNodes follow it.
pub(crate) fn ha_state(backend: &dyn Backend) -> State {
    match backend.ha_state() {
        // A halted server is active only for clients, and its state may be old.
        Role::Active if backend.leader_term().is_some() => State::Active,
        Role::Observer => State::Observer,
        Role::Active | Role::None | Role::Standby | Role::Learner => State::Standby,
    }
}
