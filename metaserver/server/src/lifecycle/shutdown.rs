//! Stops a server without an error for its clients.

use std::time::Duration;

use futures::future::BoxFuture;
use metafs_consensus::RaftRole;
use tokio_util::sync::CancellationToken;

use crate::replica::Replica;
use crate::roles;
use crate::state::ServerState;
use crate::state::notice;
use crate::system::tasks::Tasks;

/// How long a former leader accepts connections. It has just named itself in redirects, and as the
/// location of inline files.
const LINGER: Duration = Duration::from_millis(250);

/// The ports for clients.
#[derive(Default)]
pub(crate) struct Frontends {
    pub(crate) tasks: Tasks,
    closing: CancellationToken,
}

impl Frontends {
    /// Resolves when a frontend must close.
    pub(crate) fn closing(&self) -> BoxFuture<'static, ()> {
        Box::pin(self.closing.clone().cancelled_owned())
    }

    /// Accepts no more connections, and waits for the requests in progress. They continue if the
    /// caller stops waiting.
    pub(crate) async fn close(&mut self) {
        self.closing.cancel();
        self.tasks.join_all().await;
    }
}

/// Transfers the leadership, and then closes the frontends, whose last requests need the node.
///
/// Returns false if no other member takes the leadership. The node must then stop at once, so that
/// the others elect a leader with open ports.
pub(crate) async fn drain(server: &ServerState, node: &Replica, frontends: &mut Frontends) -> bool {
    if node.status().members.values().filter(|member| member.voter).count() <= 1 {
        frontends.close().await;
        return true;
    }
    let leads = |role| matches!(role, RaftRole::Leader { .. });
    if leads(node.status().role) {
        let successor = roles::preferred_successor(server, node).await;
        let transfer = |to| transfer(server, node, to);
        if !(transfer(successor).await || successor.is_some() && transfer(None).await) {
            return false;
        }
        tokio::time::sleep(LINGER).await;
    }
    let (term, mut role) = (node.status().term, node.role());
    tokio::select! {
        () = frontends.close() => {}
        // Elected meanwhile: the shutdown of the node transfers the leadership again.
        _ = role.wait_for(|state| leads(state.role) && state.term >= term) => {}
    }
    true
}

async fn transfer(server: &ServerState, node: &Replica, to: Option<u64>) -> bool {
    let result = notice::transfer(node, server.peers(), to).await;
    result.inspect_err(|error| tracing::warn!(%error, "could not transfer the leadership")).is_ok()
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn requests_finish_although_an_election_interrupts_the_closing() {
        let mut frontends = Frontends::default();
        let (respond, mut response) = oneshot::channel();
        frontends.tasks.spawn("a port", async move { respond.send(()).unwrap() });
        assert_eq!(frontends.close().now_or_never(), None);
        frontends.close().await;
        assert_eq!(response.try_recv(), Ok(()));
    }
}
