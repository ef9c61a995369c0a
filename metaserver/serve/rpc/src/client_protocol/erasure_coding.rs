//! The calls of `hdfs ec`.

use std::collections::BTreeSet;
use std::time::Instant;

use metafs_datanodes::AdminState;
use metafs_frontend::{erasure_coding, safe_mode};
use metafs_namespace::erasure_coding::{Codec, EcPolicy, PolicyTable, TableChange};
use metafs_namespace::features::ERASURE_CODING;
use metafs_namespace::{Caller, ErrorKind, FsError, Mutation, path};

use crate::call::{Call, CallResult, decode, encode};
use crate::ec_policy::{entry_to_proto, requested};
use crate::error::RpcError;
use crate::proto::hdfs::{
    AddErasureCodingPoliciesRequestProto, AddErasureCodingPoliciesResponseProto,
    AddErasureCodingPolicyResponseProto, CodecProto, DisableErasureCodingPolicyRequestProto,
    EcTopologyVerifierResultProto, EnableErasureCodingPolicyRequestProto,
    GetEcTopologyResultForPoliciesRequestProto, GetEcTopologyResultForPoliciesResponseProto,
    GetErasureCodingCodecsResponseProto, GetErasureCodingPoliciesResponseProto,
    GetErasureCodingPolicyRequestProto, GetErasureCodingPolicyResponseProto,
    RemoveErasureCodingPolicyRequestProto, SetErasureCodingPolicyRequestProto,
    UnsetErasureCodingPolicyRequestProto,
};

/// Limit of the policies in one request. A table has fewer.
const MAX_POLICIES: usize = 256;

fn illegal(message: impl Into<String>) -> FsError {
    FsError::new(ErrorKind::HadoopIllegalArgument, message)
}

fn check_count(policies: usize) -> Result<(), FsError> {
    match policies {
        0..=MAX_POLICIES => Ok(()),
        _ => Err(illegal(format!("A request can name at most {MAX_POLICIES} policies"))),
    }
}

/// The `ec_policy` of a [`Mutation::Create`].
pub(super) async fn of_create(
    call: &Call<'_>,
    name: &str,
    should_replicate: bool,
) -> Result<Option<u8>, RpcError> {
    if should_replicate && !name.is_empty() {
        let message = "SHOULD_REPLICATE flag and ecPolicyName are exclusive parameters. \
                       Set both is not allowed!";
        return Err(illegal(message).into());
    }
    if should_replicate {
        return Ok(erasure_coding::replicated(call.backend().format()));
    }
    call.read_active(|view, _| erasure_coding::chosen(view, name)).await
}

pub(super) async fn get(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetErasureCodingPolicyRequestProto { src } = decode(request)?;
    let src = path::normalize(src)?;
    call.set_audit_path(&src);
    let entry = call.read(|view, caller| erasure_coding::get(view, caller, &src)).await?;
    encode(&GetErasureCodingPolicyResponseProto { ec_policy: entry.as_ref().map(entry_to_proto) })
}

pub(super) async fn policies(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    let table = call.read(|view, _| Ok(view.ec_policies()?)).await?;
    let ec_policies = table.sorted().into_iter().map(entry_to_proto).collect();
    encode(&GetErasureCodingPoliciesResponseProto { ec_policies })
}

pub(super) async fn codecs(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    call.read(|_, _| Ok(())).await?;
    let proto = |it: Codec| CodecProto { codec: it.name().into(), coders: it.coders().into() };
    encode(&GetErasureCodingCodecsResponseProto { codec: Codec::ALL.map(proto).into() })
}

pub(super) async fn set(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let SetErasureCodingPolicyRequestProto { src, ec_policy_name: name } = decode(request)?;
    store(call, &src, Some(&erasure_coding::name_or_default(name.as_deref()))).await
}

pub(super) async fn unset(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let UnsetErasureCodingPolicyRequestProto { src } = decode(request)?;
    store(call, &src, None).await
}

async fn store(call: &mut Call<'_>, src: &str, name: Option<&str>) -> CallResult {
    let src = path::normalize(src)?;
    call.set_audit_path(&src);
    call.set_audit_status(&src);
    let planned = call.read_active(|view, caller| erasure_coding::set(view, caller, &src, name));
    if let Some(mutation) = planned.await? {
        call.write_at_most_once(mutation).await?;
    }
    Ok(Vec::new())
}

pub(super) async fn enable(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let EnableErasureCodingPolicyRequestProto { ec_policy_name } = decode(request)?;
    change(call, ec_policy_name, TableChange::Enable).await
}

pub(super) async fn disable(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let DisableErasureCodingPolicyRequestProto { ec_policy_name } = decode(request)?;
    change(call, ec_policy_name, TableChange::Disable).await
}

pub(super) async fn remove(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let RemoveErasureCodingPolicyRequestProto { ec_policy_name } = decode(request)?;
    change(call, ec_policy_name, TableChange::Remove).await
}

async fn change(call: &mut Call<'_>, name: String, kind: fn(String) -> TableChange) -> CallResult {
    call.set_audit_path(&format!("{name:.64}"));
    let change = kind(name);
    let planned = call.read_active(|view, caller| erasure_coding::change(view, caller, &change));
    if let Some(mutation) = planned.await? {
        call.write_at_most_once(mutation).await?;
    }
    Ok(Vec::new())
}

/// Each policy succeeds or fails by itself. A retry finds those that were added.
pub(super) async fn add(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    call.require_superuser()?;
    let AddErasureCodingPoliciesRequestProto { ec_policies } = decode(request)?;
    check_count(ec_policies.len())?;
    call.read_active(|view, _| {
        view.format().require(Some(ERASURE_CODING)).map_err(FsError::from)?;
        safe_mode::check_off(view, format_args!("Cannot add erasure coding policy"))?;
        Ok(())
    })
    .await?;
    let caller = Caller::clone(&*call.caller()?);
    let (mut responses, mut names) = (Vec::new(), Vec::new());
    for mut policy in ec_policies {
        let new = requested(&policy);
        let mutation = Mutation::ChangeEcPolicies(Box::new(TableChange::Add(new.clone())));
        let failure = match mutation.check() {
            Ok(()) => call.backend().mutate(caller.clone(), mutation, None).await.err(),
            Err(error) => Some(error),
        };
        let error_msg = match failure {
            Some(error) if error.kind != ErrorKind::HadoopIllegalArgument => {
                return Err(error.into());
            }
            failure => failure.map(|error| error.message),
        };
        let succeed = error_msg.is_none();
        let table = call.read_active(|view, _| Ok(view.ec_policies()?)).await?;
        if let Some(entry) = table.like(&new).filter(|_| succeed) {
            names.push(entry.policy.to_string());
            policy = entry_to_proto(entry);
        }
        responses.push(AddErasureCodingPolicyResponseProto { policy, succeed, error_msg });
    }
    call.set_audit_path(&format!("[{}]", names.join(", ")));
    encode(&AddErasureCodingPoliciesResponseProto { responses })
}

/// Returns whether the DataNodes that take new blocks suffice for the named policies.
pub(super) async fn verify_topology(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    call.require_superuser()?;
    let GetEcTopologyResultForPoliciesRequestProto { policies: names } = decode(request)?;
    check_count(names.len())?;
    let (format, table) =
        call.backend().applied(|view| Ok((view.format(), view.ec_policies()?)))?;
    let mut datanodes = call.backend().datanodes().datanodes(Instant::now());
    datanodes.retain(|it| it.is_live && it.admin_state == AdminState::InService);
    let racks = BTreeSet::from_iter(datanodes.iter().map(|it| &it.rack)).len();
    let result = match (named_or_enabled(&table, &names), format.require(Some(ERASURE_CODING))) {
        (Err(_), Err(too_low)) => Err(too_low.to_string()),
        (policies, _) => erasure_coding::verify_topology(&policies?, datanodes.len(), racks),
    };
    let is_supported = result.is_ok();
    let (Ok(result_message) | Err(result_message)) = result;
    let response = EcTopologyVerifierResultProto { result_message, is_supported };
    encode(&GetEcTopologyResultForPoliciesResponseProto { response })
}

fn named_or_enabled(table: &PolicyTable, names: &[String]) -> Result<Vec<EcPolicy>, FsError> {
    let mut policies = Vec::from_iter(table.enabled().filter(|_| names.is_empty()));
    for name in names {
        let unknown =
            || illegal(format!("The given erasure coding policy {name:.64} does not exist."));
        policies.extend(table.scheme(name).ok_or_else(unknown)?.policy());
    }
    Ok(policies)
}
