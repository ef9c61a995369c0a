//! `dfsadmin -rollingUpgrade`. It concerns only the DataNodes: see [`crate::upgrade_status`].

use metafs_namespace::Mutation;
use metafs_types::wall_clock::now_ms;

use crate::call::{Call, CallResult, decode, encode};
use crate::proto::hdfs::{
    RollingUpgradeActionProto as Action, RollingUpgradeInfoProto, RollingUpgradeRequestProto,
    RollingUpgradeResponseProto, RollingUpgradeStatusProto,
};

/// Queries, starts or finalizes a rolling upgrade. The response is empty if there is none.
pub(super) async fn run(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    call.require_superuser()?;
    let action = decode::<RollingUpgradeRequestProto>(request)?.action();
    let find = || call.read_active(|view, _| Ok((view.rolling_upgrade()?, view.block_pool()?)));
    if action == Action::Start && find().await?.0.is_none() {
        call.write(Mutation::SetRollingUpgrade { in_progress: true }).await?;
    }
    let (Some(start_time), pool) = find().await? else { return Ok(Vec::new()) };
    let finalized = action == Action::Finalize;
    if finalized {
        call.write(Mutation::SetRollingUpgrade { in_progress: false }).await?;
    }
    let block_pool_id = pool.map(|pool| pool.pool_id).unwrap_or_default();
    let info = RollingUpgradeInfoProto {
        status: RollingUpgradeStatusProto { block_pool_id, finalized: Some(finalized) },
        start_time,
        finalize_time: if finalized { now_ms().cast_unsigned().max(start_time) } else { 0 },
        // Scripts wait for this, which makes dfsadmin print "Proceed with rolling upgrade".
        created_rollback_images: !finalized,
    };
    encode(&RollingUpgradeResponseProto { rolling_upgrade_info: Some(info) })
}
