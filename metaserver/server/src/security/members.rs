//! Asks the other members how they authenticate; see [`crate::state::member_authentication`].

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use metafs_admin_api::SecurityReason;

use crate::replica::Replica;
use crate::state::ServerState;
use crate::state::security_problems::Check;

const PAUSE: Duration = Duration::from_secs(2);
/// The pause while the members differ, when a new leader changes who may answer clients.
const SHORT_PAUSE: Duration = Duration::from_millis(200);
/// How long a silent member may delay a start.
const START_TIMEOUT: Duration = Duration::from_millis(500);

/// Asks before clients reach this server.
pub(crate) async fn ask_at_start(server: &ServerState, node: &Replica) {
    let _ = tokio::time::timeout(START_TIMEOUT, ask(server, node)).await;
}

/// Runs until the server stops.
pub(crate) async fn watch(server: Arc<ServerState>, node: Arc<Replica>) {
    let mut role = node.role();
    loop {
        ask(&server, &node).await;
        let problem = server.member_authentication().read(|known| known.problem());
        let is_alike =
            problem.is_none() && server.member_authentication().closed_reason().is_none();
        let finding = problem.map(|message| (SecurityReason::AuthenticationDiffers, message));
        server.security_problems().set(Check::Members, finding, false);
        tokio::time::sleep(SHORT_PAUSE).await;
        if is_alike {
            let _ = tokio::time::timeout(PAUSE, role.changed()).await;
        }
    }
}

async fn ask(server: &ServerState, node: &Replica) {
    let (status, shared) = (node.status(), server.member_authentication());
    let (mut members, leader) = (status.members, status.leader.map(|(id, _)| id));
    // There can be many read replicas, so only the leader asks them.
    members.retain(|id, member| member.voter || *id == node.id() || leader == Some(node.id()));
    let was_secure = !matches!(node.view(|view| view.keys_version()), Ok(0));
    shared.update(|known| {
        known.was_secure = was_secure;
        (known.own, known.leader) = (shared.own(&server.config().security), leader);
        known.members.retain(|id, _| members.contains_key(id));
        for (id, member) in &members {
            let entry = known.members.entry(*id).or_default();
            (entry.name, entry.is_voter) = (member.peer.name.clone(), member.voter);
            if *id == node.id() {
                (entry.authentication, entry.is_known) = (Some(known.own), true);
            }
        }
    });
    members.remove(&node.id());
    join_all(members.into_iter().map(|(id, member)| async move {
        let answer =
            async { server.peers().client(&member.peer.admin).ok()?.credentials().await.ok() };
        let answer = answer.await;
        shared.update(|known| {
            let entry = known.members.entry(id).or_default();
            entry.is_silent = answer.is_none();
            entry.is_known |= answer.is_some();
            entry.authentication = answer.map_or(entry.authentication, |new| new.authentication);
        });
    }))
    .await;
}
