//! Sets storage policies. Every file has the policy HOT, so these calls only check their request.

use metafs_frontend::{Backend, storage_policy};
use metafs_namespace::path;

use crate::call::{Call, CallResult, decode};
use crate::proto::hdfs::{SetStoragePolicyRequestProto, UnsetStoragePolicyRequestProto};

pub(super) async fn set<B: Backend>(call: &mut Call<'_, B>, request: &[u8]) -> CallResult {
    let SetStoragePolicyRequestProto { src, policy_name } = decode(request)?;
    check(call, &src, &policy_name).await
}

/// Answers `unsetStoragePolicy` and `satisfyStoragePolicy`, whose requests are the same.
pub(super) async fn keep<B: Backend>(call: &mut Call<'_, B>, request: &[u8]) -> CallResult {
    let UnsetStoragePolicyRequestProto { src } = decode(request)?;
    check(call, &src, storage_policy::HOT).await
}

async fn check<B: Backend>(call: &mut Call<'_, B>, src: &str, policy: &str) -> CallResult {
    let src = path::normalize(src)?;
    call.set_audit_path(&src);
    call.read_active(|view, caller| storage_policy::check(view, caller, &src, policy)).await?;
    Ok(Vec::new())
}
