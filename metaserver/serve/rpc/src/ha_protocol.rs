//! `HAServiceProtocol`, which `haadmin` uses.

use metafs_frontend::Role;
use metafs_namespace::{ErrorKind, FsError};

use crate::call::{Call, CallResult, decode, encode};
use crate::method_table::method_table;
use crate::proto::common::{
    GetServiceStatusResponseProto, HaRequestSource, HaServiceStateProto,
    TransitionToActiveRequestProto, TransitionToObserverRequestProto,
    TransitionToStandbyRequestProto,
};

method_table! {
    /// Runs a method of `HAServiceProtocol`. All of them need a superuser.
    fn dispatch {
        "monitorHealth" => monitor_health,
        "getServiceStatus" => service_status,
        "transitionToActive" audit "transitionToActive" => transition_to_active,
        "transitionToStandby" audit "transitionToStandby" => transition_to_standby,
        "transitionToObserver" audit "transitionToObserver" => transition_to_observer,
    }
}

/// Converts a role to the HA state that Hadoop knows.
pub(crate) fn role_to_proto(role: Role) -> HaServiceStateProto {
    match role {
        Role::None => HaServiceStateProto::Initializing,
        Role::Active => HaServiceStateProto::Active,
        Role::Standby | Role::Learner => HaServiceStateProto::Standby,
        Role::Observer => HaServiceStateProto::Observer,
    }
}

async fn monitor_health(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    call.require_superuser()?;
    call.backend().health()?;
    Ok(Vec::new())
}

async fn service_status(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    let reason = call.backend().not_ready_reason();
    encode(&GetServiceStatusResponseProto {
        state: role_to_proto(call.backend().ha_state()).into(),
        ready_to_become_active: Some(reason.is_none()),
        not_ready_reason: reason,
    })
}

async fn transition_to_active(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    call.require_superuser()?;
    let request: TransitionToActiveRequestProto = decode(request)?;
    transition(call, Role::Active, request.req_info.req_source()).await
}

async fn transition_to_standby(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    call.require_superuser()?;
    let request: TransitionToStandbyRequestProto = decode(request)?;
    transition(call, Role::Standby, request.req_info.req_source()).await
}

async fn transition_to_observer(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    call.require_superuser()?;
    let request: TransitionToObserverRequestProto = decode(request)?;
    transition(call, Role::Observer, request.req_info.req_source()).await
}

async fn transition(call: &Call<'_>, to: Role, source: HaRequestSource) -> CallResult {
    let forced = match source {
        HaRequestSource::RequestByUser => false,
        HaRequestSource::RequestByUserForced => true,
        HaRequestSource::RequestByZkfc => {
            let message = format!(
                "Request from ZK failover controller at {} denied since automatic HA is not \
                 enabled",
                call.context.ip
            );
            return Err(FsError::new(ErrorKind::AccessControl, message).into());
        }
    };
    call.backend().transition(to, forced).await?;
    Ok(Vec::new())
}
