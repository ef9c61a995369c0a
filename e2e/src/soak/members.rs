//! A server that repeatedly joins and leaves a cluster during faults, as if the operator replaced
//! members.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context as _;
use futures::future::join_all;
use metafs_admin_api::{Client, LearnerRequest, Role, Status, TransferRequest, VotersRequest};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::time::{sleep, timeout};

use crate::cluster::TIMEOUT;
use crate::server::Server;
use crate::wait::eventually;

/// Timeout of a request for a server's status.
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);

/// Joins and leaves until `stop` is set. Returns how often it joined.
///
/// `members` are the clients of the cluster's other servers.
pub async fn join_and_leave(
    server: &mut Server,
    members: Vec<Client>,
    stop: &AtomicBool,
    seed: u64,
) -> anyhow::Result<usize> {
    let mut random = StdRng::seed_from_u64(seed);
    let mut clients = members;
    clients.push(server.admin().clone());
    let mut joined = 0;
    while !stop.load(Ordering::Relaxed) {
        server.start()?;
        let own = server.wait_for_admin_api(TIMEOUT).await?;
        while !stop.load(Ordering::Relaxed) {
            match join(&clients, &own).await {
                Ok(true) => {
                    joined += 1;
                    sleep(Duration::from_millis(random.random_range(0..3000))).await;
                    break;
                }
                // There is a fault, or the server is still behind.
                Ok(false) | Err(_) => sleep(Duration::from_millis(100)).await,
            }
        }
        eventually("a member to leave", TIMEOUT * 3, async || leave(&clients, &own).await).await?;
        server.kill().await?;
        server.wipe()?;
    }
    Ok(joined)
}

/// Returns the leader's status and its client.
async fn leader(clients: &[Client]) -> anyhow::Result<(Status, &Client)> {
    let statuses = clients.iter().map(async |client| {
        let status = timeout(STATUS_TIMEOUT, client.status()).await.ok()?.ok()?;
        (status.role == Role::Active).then_some((status, client))
    });
    // For a moment, two servers may be active. The one with the later term leads.
    let leaders = join_all(statuses).await.into_iter().flatten();
    leaders.max_by_key(|(status, _)| status.term).context("there is no leader")
}

/// Makes one step to turn a server into a voter. Returns whether it is one.
async fn join(clients: &[Client], own: &Status) -> anyhow::Result<bool> {
    let (status, leader) = leader(clients).await?;
    let Some(progress) = status.members.get(&own.node_id) else {
        let request = LearnerRequest { node_id: own.node_id, member: own.own.clone() };
        leader.add_learner(&request).await?;
        return Ok(false);
    };
    if progress.voter {
        return Ok(true);
    }
    if progress.matched_index.unwrap_or(0) + 100 < status.last_log_index {
        return Ok(false);
    }
    let voters = status.members.iter().filter(|(_, member)| member.voter).map(|(id, _)| *id);
    let voters: BTreeSet<_> = voters.chain([own.node_id]).collect();
    let expected_membership_index = Some(status.membership_index);
    leader.set_voters(&VotersRequest { voters, expected_membership_index }).await?;
    Ok(true)
}

/// Makes one step to remove a server. Returns `Some` when it is no member any more.
async fn leave(clients: &[Client], own: &Status) -> anyhow::Result<Option<()>> {
    let (status, leader) = leader(clients).await?;
    // Found by address, as a request without an answer may have added an earlier volume again.
    let mut members = status.members.iter();
    let Some((id, _)) = members.find(|(_, member)| member.member.admin == own.own.admin) else {
        return Ok(Some(()));
    };
    if status.node_id == *id {
        leader.transfer_leader(&TransferRequest { to: None }).await?;
    } else {
        leader.remove_member(*id).await?;
    }
    Ok(None)
}
