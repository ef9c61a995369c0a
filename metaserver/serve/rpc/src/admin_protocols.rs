//! Small protocols of Hadoop's admin tools: a user's groups, and refreshing the configuration.

use std::sync::atomic::Ordering;

use metafs_frontend::groups;
use metafs_namespace::caller::UNKNOWN_GROUPS;
use metafs_namespace::principal::check_name;
use metafs_namespace::{ErrorKind, FsError};
use metafs_types::wall_clock::now_ms;

use crate::call::{Call, CallResult, decode, encode};
use crate::method_table::method_table;
use crate::proto::common::{GetGroupsForUserRequestProto, GetGroupsForUserResponseProto};
use crate::proto::hdfs::GetReconfigurationStatusResponseProto;

method_table! {
    /// Runs a method of `GetUserMappingsProtocol`.
    fn dispatch_get_user_mappings {
        "getGroupsForUser" => groups_for_user,
    }
}

method_table! {
    /// Runs a method of `RefreshUserMappingsProtocol`.
    fn dispatch_refresh_user_mappings {
        "refreshUserToGroupsMappings" audit "refreshUserToGroupsMappings" => refresh_groups,
        "refreshSuperUserGroupsConfiguration" audit "refreshSuperUserGroupsConfiguration"
            => refresh,
    }
}

method_table! {
    /// Runs a method of `RefreshAuthorizationPolicyProtocol`.
    fn dispatch_refresh_authorization_policy {
        "refreshServiceAcl" audit "refreshServiceAcl" => refresh_policy,
    }
}

method_table! {
    /// Runs a method of `RefreshCallQueueProtocol`.
    fn dispatch_refresh_call_queue {
        "refreshCallQueue" audit "refreshCallQueue" => refresh,
    }
}

method_table! {
    /// Runs a method of `ReconfigurationProtocol`. No property is reconfigurable in this way.
    fn dispatch_reconfiguration {
        "listReconfigurableProperties" => refresh,
        "startReconfiguration" => start_reconfiguration,
        "getReconfigurationStatus" => reconfiguration_status,
    }
}

async fn start_reconfiguration(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    call.require_superuser()?;
    call.server.reconfigured_ms.store(now_ms().cast_unsigned(), Ordering::Relaxed);
    Ok(Vec::new())
}

/// Returns that the last reconfiguration has finished, and changed nothing.
async fn reconfiguration_status(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    call.require_superuser()?;
    let start_time = call.server.reconfigured_ms.load(Ordering::Relaxed).cast_signed();
    encode(&GetReconfigurationStatusResponseProto {
        start_time,
        end_time: (start_time > 0).then_some(start_time),
    })
}

async fn groups_for_user(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetGroupsForUserRequestProto { user } = decode(request)?;
    let settings = call.settings()?;
    let caller = match call.backend().groups() {
        Some(directory) => {
            check_name(&user)?;
            let busy =
                || FsError::new(ErrorKind::Retriable, "Too many clients ask for groups; retry");
            let found = directory.inquire(&user).await.ok_or_else(busy)?;
            if *found == [UNKNOWN_GROUPS] {
                let message = format!(
                    "Cannot get the groups of {user}: the search in LDAP or NSS has failed"
                );
                return Err(FsError::new(ErrorKind::Io, message).into());
            }
            groups::caller_with(settings, &user, &found)
        }
        None => groups::caller_without_directory(call.backend().security(), settings, &user),
    };
    let groups = caller.groups.into_iter().filter(|group| group != UNKNOWN_GROUPS).collect();
    encode(&GetGroupsForUserResponseProto { groups })
}

async fn refresh_groups(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    call.require_superuser()?;
    if let Some(directory) = call.backend().groups() {
        directory.forget();
    }
    Ok(Vec::new())
}

async fn refresh_policy(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    call.require_superuser()?;
    if let Some(policy) = call.backend().security().policy.clone() {
        let kept = |why| FsError::new(ErrorKind::Io, format!("The former lists stay: {why}"));
        policy.refresh().await.map_err(kept)?;
    }
    Ok(Vec::new())
}

/// Does nothing: the replicated settings are always in force.
async fn refresh(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    call.require_superuser()?;
    Ok(Vec::new())
}
