//! Sets the erasure coding policy `replication`. These calls only check their request.

use metafs_frontend::Backend;
use metafs_frontend::erasure_coding::{check_set, check_unset};
use metafs_namespace::path;

use crate::call::{Call, CallResult, decode};
use crate::proto::hdfs::{
    SetErasureCodingPolicyRequestProto, UnsetErasureCodingPolicyRequestProto,
};

pub(super) async fn set<B: Backend>(call: &mut Call<'_, B>, request: &[u8]) -> CallResult {
    let SetErasureCodingPolicyRequestProto { src, ec_policy_name: policy } = decode(request)?;
    let src = path::normalize(&src)?;
    call.set_audit_path(&src);
    call.set_audit_status(&src);
    call.read_active(|view, caller| check_set(view, caller, &src, policy.as_deref())).await?;
    Ok(Vec::new())
}

pub(super) async fn unset<B: Backend>(call: &mut Call<'_, B>, request: &[u8]) -> CallResult {
    let UnsetErasureCodingPolicyRequestProto { src } = decode(request)?;
    let src = path::normalize(&src)?;
    call.set_audit_path(&src);
    call.set_audit_status(&src);
    call.read_active(|view, caller| check_unset(view, caller, &src)).await?;
    Ok(Vec::new())
}
