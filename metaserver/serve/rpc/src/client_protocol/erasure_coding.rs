//! The only erasure coding policy is `replication`. These calls only check their request.

use metafs_frontend::erasure_coding::{check_disable, check_name, check_set, check_unset};
use metafs_namespace::path;

use crate::call::{Call, CallResult, decode, encode};
use crate::proto::hdfs::{
    DisableErasureCodingPolicyRequestProto, EcTopologyVerifierResultProto,
    GetEcTopologyResultForPoliciesRequestProto, GetEcTopologyResultForPoliciesResponseProto,
    SetErasureCodingPolicyRequestProto, UnsetErasureCodingPolicyRequestProto,
};

pub(super) async fn set(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let SetErasureCodingPolicyRequestProto { src, ec_policy_name: policy } = decode(request)?;
    let src = path::normalize(&src)?;
    call.set_audit_path(&src);
    call.set_audit_status(&src);
    call.read_active(|view, caller| check_set(view, caller, &src, policy.as_deref())).await?;
    Ok(Vec::new())
}

pub(super) async fn unset(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let UnsetErasureCodingPolicyRequestProto { src } = decode(request)?;
    let src = path::normalize(&src)?;
    call.set_audit_path(&src);
    call.set_audit_status(&src);
    call.read_active(|view, caller| check_unset(view, caller, &src)).await?;
    Ok(Vec::new())
}

pub(super) async fn disable(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let DisableErasureCodingPolicyRequestProto { ec_policy_name: policy } = decode(request)?;
    call.read_active(|view, caller| check_disable(view, caller, &policy)).await?;
    Ok(Vec::new())
}

/// Returns whether the cluster supports the named policies, or else the enabled ones: none.
pub(super) async fn verify_topology(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    call.require_superuser()?;
    let GetEcTopologyResultForPoliciesRequestProto { policies } = decode(request)?;
    let (is_supported, result_message) = match policies.iter().try_for_each(|name| check_name(name))
    {
        Ok(()) => (true, "No erasure coding policy is given.".to_owned()),
        Err(error) => (false, error.message),
    };
    let response = EcTopologyVerifierResultProto { result_message, is_supported };
    encode(&GetEcTopologyResultForPoliciesResponseProto { response })
}
