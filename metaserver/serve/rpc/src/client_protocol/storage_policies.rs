//! Sets storage policies.

use metafs_frontend::storage_policy;
use metafs_namespace::path;

use crate::call::{Call, CallResult, decode};
use crate::proto::hdfs::{SetStoragePolicyRequestProto, UnsetStoragePolicyRequestProto};

pub(super) async fn set(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let SetStoragePolicyRequestProto { src, policy_name } = decode(request)?;
    change(call, &src, Some(&policy_name)).await
}

pub(super) async fn unset(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let UnsetStoragePolicyRequestProto { src } = decode(request)?;
    change(call, &src, None).await
}

/// Its request is like that of [`unset`].
pub(super) async fn satisfy(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let UnsetStoragePolicyRequestProto { src } = decode(request)?;
    let src = path::normalize(src)?;
    let has_types = call.backend().datanodes().has_storage_types();
    call.read_active(|view, caller| storage_policy::satisfy(view, caller, &src, has_types)).await?;
    Ok(Vec::new())
}

async fn change(call: &mut Call<'_>, src: &str, name: Option<&str>) -> CallResult {
    let src = path::normalize(src)?;
    call.set_audit_path(&src);
    call.set_audit_status(&src);
    let mutation =
        call.read_active(|view, caller| storage_policy::mutation(view, caller, &src, name)).await?;
    if let Some(mutation) = mutation {
        call.write(mutation).await?;
    }
    Ok(Vec::new())
}
