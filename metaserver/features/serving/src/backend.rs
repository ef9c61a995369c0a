//! Implements [`Backend`], through which the frontends use the replicated namespace.
//!
//! Errors of the Raft node become the exceptions with which Hadoop's clients try another server, or
//! wait and retry.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::future::BoxFuture;
use metafs_admin_api::Status;
use metafs_consensus::{KeyFile, ProposeError, RaftRole};
use metafs_datanodes::Datanodes;
use metafs_frontend::block_backup::BlockStore;
use metafs_frontend::groups::GroupSource;
use metafs_frontend::security::Security;
use metafs_frontend::{
    Backend, CommittedView, Freshness, HaError, Reach, Role, SafeMode, Space, client_error,
};
use metafs_kms::Kms;
use metafs_load::WritePermit;
use metafs_namespace::blocks::{Block, BlockPool, LAST_RESERVED_BLOCK, LAST_RESERVED_STAMP};
use metafs_namespace::command::BlockOp;
use metafs_namespace::events::log::EventPage;
use metafs_namespace::tokens::TokenOp;
use metafs_namespace::{
    Action, CallId, Caller, ErrorKind, Format, FsError, Mutation, Op, Reply, Restriction,
    Restrictions, RowsError, Settings,
};
use metafs_server_member::clock::now_ms;
use metafs_server_member::replica::Replica;
use metafs_server_member::state::ServerState;
use metafs_server_member::{block_ids, roles};
use metafs_server_process::disk;
use uuid::Uuid;

use crate::handover::Handover;
use crate::read_wait_queue::ReadWaitQueue;
use crate::retry_cache_limit::RetryCacheLimit;
use crate::subtree_removal::{self, Removal, RemovalError, WalkLimiter};
use crate::{access_times, relay, write_cost};

/// How the frontends learn who a client is.
#[derive(Clone)]
pub struct Access {
    pub security: Arc<Security>,
    pub groups: Option<Arc<dyn GroupSource>>,
}

/// What the frontends need of the other features.
pub trait Services: Send + Sync {
    /// The client of the KMS that the settings name.
    fn kms(&self) -> Result<Arc<Kms>, FsError>;

    /// Reads the blocks that only the backup has.
    fn block_store(&self) -> &dyn BlockStore;

    /// The web address of another voter that can relay this block for the leader.
    fn relaying_member(&self, block: u64) -> Option<String>;

    /// The status of this server; `None` until its node has started. It blocks.
    fn status(&self) -> Option<Status>;
}

/// The namespace that Raft replicates.
#[derive(Clone)]
pub struct RaftBackend {
    server: Arc<ServerState>,
    node: Arc<Replica>,
    key: Arc<KeyFile>,
    access: Access,
    services: Arc<dyn Services>,
    waiting_reads: Arc<ReadWaitQueue>,
    walks: Arc<WalkLimiter>,
    handover: Arc<Handover>,
    retry_cache_limit: Arc<RetryCacheLimit>,
    /// The server is halted, and `node` has what it can read: see `salvage.rs`.
    is_salvage: bool,
}

impl RaftBackend {
    /// `key` is for the admin API of the other members.
    pub(crate) fn new(
        server: Arc<ServerState>,
        node: Arc<Replica>,
        key: Arc<KeyFile>,
        access: Access,
        services: Arc<dyn Services>,
        waiting_reads: Arc<ReadWaitQueue>,
    ) -> Self {
        let election_max = Duration::from_millis(server.config().timings.election_max_ms);
        let handover = Arc::new(Handover::new(election_max));
        let retry_cache_limit = Arc::new(RetryCacheLimit::new(server.config().data_dir.clone()));
        let is_salvage = server.halted().get().is_some();
        Self {
            server,
            node,
            key,
            access,
            services,
            waiting_reads,
            walks: Arc::default(),
            handover,
            retry_cache_limit,
            is_salvage,
        }
    }

    pub(crate) fn services(&self) -> &dyn Services {
        &*self.services
    }

    pub(crate) fn server(&self) -> &Arc<ServerState> {
        &self.server
    }

    pub(crate) fn node(&self) -> &Arc<Replica> {
        &self.node
    }

    pub(crate) fn key(&self) -> &KeyFile {
        &self.key
    }

    /// Timeout for calls of other members.
    pub(crate) fn peer_timeout(&self) -> Duration {
        self.election_max() * 3
    }

    fn election_max(&self) -> Duration {
        Duration::from_millis(self.server.config().timings.election_max_ms)
    }

    /// Waits until this server may answer a read. An observer waits for the state that the client
    /// has seen. Other servers confirm that they lead (ReadIndex).
    pub(crate) async fn wait_until_readable(&self, freshness: Freshness) -> Result<(), FsError> {
        if let Freshness::AtLeast(seen) = freshness
            && self.ha_state() == Role::Observer
        {
            // Without a connection to the leader, waiting does not help.
            let is_isolated = self.node.since_leader_contact() > self.election_max();
            let timeout_ms = if is_isolated { 0 } else { self.settings()?.observer_wait_ms };
            let (base, applied) = (self.node.state_id_base(), self.node.applied_index());
            let timeout = Duration::from_millis(timeout_ms.into());
            return self.waiting_reads.wait(seen, base, applied, timeout).await;
        }
        let attempt = || async move {
            match freshness {
                Freshness::Confirmed => self.node.confirm_leadership().await,
                Freshness::Relayed => relay::read(&self.server, &self.node).await,
                Freshness::Linearizable | Freshness::AtLeast(_) => self.node.read().await,
            }
        };
        self.server.notice().wait(&self.node).await;
        let read = self.handover.retry(&self.node, attempt).await;
        read.map(drop).map_err(|error| unavailable(error, Category::Read, self.ha_state()))
    }

    fn check_authentication(&self) -> Result<(), FsError> {
        let closed = self.server.member_authentication().closed_reason();
        closed.map_or(Ok(()), |reason| Err(FsError::new(ErrorKind::Standby, reason)))
    }

    pub(crate) fn check_serving(&self) -> Result<(), FsError> {
        self.check_authentication()?;
        // Clients then try another server.
        self.server
            .stopped_reason()
            .filter(|_| !self.is_salvage)
            .map_or(Ok(()), |reason| Err(FsError::new(ErrorKind::Standby, reason)))
    }

    /// Why even the leader is a standby.
    pub(crate) fn passive_reason(&self) -> Option<String> {
        Some(self.node.passive().first()?.error(Action::Serve).message)
    }

    /// Sends clients on to the NameNodes as long as the cluster is passive.
    fn check_not_passive(&self, category: Category) -> Result<(), FsError> {
        let Some(reason) = self.passive_reason() else { return Ok(()) };
        let message = format!(
            "Operation category {} is not supported in state standby. {reason}",
            category.name()
        );
        Err(FsError::new(ErrorKind::Standby, message))
    }

    fn check_writable(&self) -> Result<(), FsError> {
        self.check_authentication()?;
        if self.is_salvage {
            return Err(Restriction::Halted.safe_mode_error("Cannot change the namespace"));
        }
        Ok(())
    }

    /// A standby does not wait, so that its clients find the leader at once.
    fn needs_room_for_reply(&self) -> bool {
        self.retry_cache_limit.applies(self.node.retry_cache_size())
            && matches!(self.node.raft_role(), RaftRole::Leader { .. })
    }

    async fn wait_for_room_for_reply(&self) {
        let mut role = self.node.role();
        tokio::select! {
            () = self.retry_cache_limit.wait(self.node.retry_cache_size()) => {}
            _ = role.wait_for(|state| !matches!(state.role, RaftRole::Leader { .. })) => {}
        }
    }

    /// Lets a write wait for its user's room in Raft. `None`: this server does not lead.
    async fn admit(&self, caller: &Caller, mutation: &Mutation) -> Option<WritePermit> {
        let leads = || self.node.raft_role() == (RaftRole::Leader { confirmed: true });
        if !leads() {
            return None;
        }
        let admitted = write_cost::admit(&self.server, caller, mutation).await;
        leads().then_some(admitted)
    }

    async fn propose(&self, op: Op) -> Result<(), FsError> {
        let unavailable = |error| unavailable(error, Category::Write, self.ha_state());
        self.server.propose(op).await.map_err(unavailable)?.reply.map(drop)
    }

    /// Returns the block pool that this server has applied.
    fn applied_block_pool(&self) -> Result<Option<BlockPool>, FsError> {
        <dyn Backend>::applied(self, |view| {
            // An import or a restore may bring the block pool of another cluster.
            view.check_readable()?;
            if view.is_importing() {
                let message = "The namespace is being imported; retry";
                return Err(FsError::new(ErrorKind::Retriable, message).into());
            }
            Ok(view.block_pool()?)
        })
    }
}

/// Returns a block pool with random ids, so that no DataNode takes one cluster for another.
fn new_block_pool() -> BlockPool {
    let random = || Uuid::new_v4().as_fields().0 >> 1;
    BlockPool {
        namespace_id: random().max(1),
        cluster_id: format!("CID-{}", Uuid::new_v4()),
        // DataNodes need an IPv4 address at this place, but it has no meaning.
        pool_id: format!("BP-{}-127.0.0.1-{}", random(), now_ms()),
        last_block: LAST_RESERVED_BLOCK,
        last_generation_stamp: LAST_RESERVED_STAMP,
        ..BlockPool::default()
    }
}

/// HDFS's operation category, which its messages name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Category {
    Read,
    Write,
}

impl Category {
    fn name(self) -> &'static str {
        match self {
            Self::Read => "READ",
            Self::Write => "WRITE",
        }
    }
}

/// Returns the error for a client when this server cannot answer.
///
/// After a StandbyException, Hadoop's clients try the next server at once. After a
/// RetriableException they wait first, which is right while there is no leader. A StandbyException
/// also means that nothing was changed, so it is never used for a write with an unknown outcome.
fn unavailable(error: ProposeError, category: Category, state: Role) -> FsError {
    let (kind, message) = match error {
        ProposeError::NotLeader { leader: Some(_) } => {
            let category = category.name();
            // A former leader may not know yet that it was replaced.
            let state = if state == Role::Active { Role::Standby } else { state };
            let message = format!(
                "Operation category {category} is not supported in state {state}. Visit \
                 https://s.apache.org/sbnn-error"
            );
            (ErrorKind::Standby, message)
        }
        ProposeError::NotLeader { leader: None } => {
            (ErrorKind::Retriable, "No server is active at the moment; retry".to_owned())
        }
        ProposeError::Retriable(reason) | ProposeError::OutcomeUnknown(reason) => {
            (ErrorKind::Retriable, reason)
        }
        ProposeError::Stopped(reason) => (ErrorKind::Standby, reason),
    };
    FsError::new(kind, message)
}

#[async_trait]
impl Backend for RaftBackend {
    fn settings(&self) -> Result<Arc<Settings>, FsError> {
        self.check_serving()?;
        self.node.frontend_settings().ok_or_else(|| {
            FsError::new(ErrorKind::Retriable, "The cluster is not formed yet; retry")
        })
    }

    fn read_barrier(&self, freshness: Freshness) -> Option<BoxFuture<'_, Result<(), FsError>>> {
        let serves = self.check_serving().and_then(|()| self.check_not_passive(Category::Read));
        if let Err(error) = serves {
            return Some(Box::pin(std::future::ready(Err(error))));
        }
        if freshness != Freshness::Confirmed && self.node.leased_read().is_some() {
            return None;
        }
        Some(Box::pin(self.wait_until_readable(freshness)))
    }

    fn visit(
        &self,
        reach: Reach,
        read: &mut dyn FnMut(&CommittedView<'_>),
    ) -> Option<Result<(), RowsError>> {
        self.node.visit(reach, read)
    }

    async fn mutate(
        &self,
        caller: Caller,
        mutation: Mutation,
        call: Option<CallId>,
    ) -> Result<Reply, FsError> {
        self.check_not_passive(Category::Write)?;
        self.check_writable()?;
        mutation.check()?;
        let removal = subtree_removal::removed_path(&caller, &mutation).map(|path| Removal {
            caller: caller.clone(),
            mutation: mutation.clone(),
            call,
            path,
        });
        if call.is_some() && self.needs_room_for_reply() {
            Box::pin(self.wait_for_room_for_reply()).await;
        }
        let permit = self.admit(&caller, &mutation).await;
        let op = match call {
            Some(call) => Op::AtMostOnce(call, caller, mutation),
            None => Op::Client(caller, mutation),
        };
        let unavailable = |error| unavailable(error, Category::Write, self.ha_state());
        // The leader keeps no copy for a second attempt. The waits are boxed, because they are
        // rare, and each call copies its future.
        let applied = if let Some(permit) = permit {
            let result = self.server.propose(op).await;
            permit.finish(result.as_ref().is_ok_and(|applied| applied.reply.is_ok()));
            match result {
                Ok(applied) => Ok(applied),
                Err(error) => Err(Box::pin(self.handover.name_successor(&self.node, error)).await),
            }
        } else {
            Box::pin(self.server.notice().wait(&self.node)).await;
            Box::pin(self.handover.retry(&self.node, move || self.server.propose(op.clone()))).await
        };
        let reply = applied.map_err(unavailable)?.reply?;
        let (Reply::SubtreeCheckRequired { .. }, Some(removal)) = (&reply, removal) else {
            return Ok(reply);
        };
        let (server, node, walks) = (&self.server, &self.node, &self.walks);
        let remove = subtree_removal::remove(server.clone(), node.clone(), walks.clone(), removal);
        // Boxed, because it is rare, and each call copies its future.
        match Box::pin(remove).await {
            Ok(reply) => Ok(reply),
            Err(RemovalError::Rejected(error)) => {
                metafs_frontend::deciding_policy::note(None, Some(&error));
                Err(error)
            }
            Err(RemovalError::Propose(error)) => {
                Err(unavailable(Box::pin(self.handover.name_successor(node, error)).await))
            }
        }
    }

    async fn mutate_or_relay(&self, caller: &Caller, mutation: Mutation) -> Result<Reply, FsError> {
        self.check_not_passive(Category::Write)?;
        self.check_writable()?;
        mutation.check()?;
        let permit = self.admit(caller, &mutation).await;
        let op = Op::Client(caller.clone(), mutation);
        let applied = self.handover.retry(&self.node, || relay::propose(&self.server, &op)).await;
        if let Some(permit) = permit {
            permit.finish(applied.as_ref().is_ok_and(|applied| applied.reply.is_ok()));
        }
        applied.map_err(|error| unavailable(error, Category::Write, self.ha_state()))?.reply
    }

    async fn record_access(&self, user: &str, path: &str) {
        access_times::record(&self.server, &self.node, user, path).await;
    }

    fn kms(&self) -> Result<Arc<Kms>, FsError> {
        self.services.kms()
    }

    fn space(&self) -> Space {
        let dir = &self.server.config().data_dir;
        let disk = disk::Space::of(dir).unwrap_or_default();
        Space {
            capacity: disk.total,
            used: disk.total.saturating_sub(disk.free),
            remaining: disk.free,
        }
    }

    fn ha_state(&self) -> Role {
        match roles::ha_state(self.node.raft_role(), roles::declared(&self.node)) {
            Role::Active | Role::Observer if self.is_passive() => Role::Standby,
            role => role,
        }
    }

    fn restrictions(&self) -> Result<Restrictions, RowsError> {
        Ok(self.node.restrictions(self.datanodes())?.with(Restriction::Halted, self.is_salvage))
    }

    fn format(&self) -> Format {
        self.node.format()
    }

    fn is_passive(&self) -> bool {
        !self.node.passive().is_empty()
    }

    fn state_id(&self) -> u64 {
        // Clients and DataNodes would expect the ids of the temporary log from later servers.
        // Likewise, they would expect those of a passive cluster from the NameNodes.
        if self.is_salvage || self.is_passive() { 0 } else { self.node.state_id() }
    }

    fn events(&self, from: u64, limit: usize) -> Result<EventPage, FsError> {
        if self.is_salvage {
            // A reader must not move on to the txids of the temporary log.
            let message = "The volume of this server is damaged, so it serves no events";
            return Err(FsError::new(ErrorKind::Standby, message));
        }
        self.node.events(from, limit).map_err(client_error)
    }

    fn datanodes(&self) -> &Datanodes {
        self.server.datanodes()
    }

    fn leader_term(&self) -> Option<u64> {
        block_ids::leader_term(&self.node).filter(|_| !self.is_salvage)
    }

    async fn commit_recovery(&self, block: Block) -> Result<(), FsError> {
        let cut = <dyn Backend>::fetch(self, |view| {
            let Some(stored) = view.block_by_id(block.id)? else { return Ok(None) };
            let bytes = stored.block.cut_by_recovery(block.length);
            Ok((bytes > 0).then(|| (bytes, view.visible_path(stored.file).ok().flatten())))
        })
        .await;
        self.propose(Op::Blocks(BlockOp::CommitRecovery(block))).await?;
        if let Ok(Some((bytes, path))) = cut {
            tracing::warn!(%block, ?path, bytes, "a file was closed below its flushed length");
        }
        Ok(())
    }

    async fn set_safe_mode(&self, action: SafeMode) -> Result<(), FsError> {
        self.check_writable()?;
        self.ask_leader_for_safe_mode(action).await.map_err(|error| match error {
            HaError::Failed(reason) | HaError::Unhealthy(reason) => {
                FsError::new(ErrorKind::Retriable, reason)
            }
            HaError::Refused(error) => error,
        })
    }

    async fn refresh_nodes(&self) -> Result<(), String> {
        self.ask_leader_for_refresh().await.map_err(|error| match error {
            HaError::Failed(reason) | HaError::Unhealthy(reason) => reason,
            HaError::Refused(error) => error.message,
        })
    }

    async fn block_pool(&self) -> Result<BlockPool, FsError> {
        self.check_serving()?;
        if let Some(pool) = self.applied_block_pool()? {
            return Ok(pool);
        }
        let missing = || {
            let message = "The leader has not created the block pool yet; retry";
            FsError::new(ErrorKind::Retriable, message)
        };
        if self.ha_state() != Role::Active {
            return Err(missing());
        }
        let (term, new) = (self.leader_term(), new_block_pool());
        self.propose(Op::CreateBlockPool(Box::new(new.clone()))).await?;
        let pool = self.applied_block_pool()?.ok_or_else(missing)?;
        if let Some(term) = term.filter(|_| pool == new) {
            // No DataNode has blocks of a new pool, so its ids start as in HDFS.
            self.datanodes().set_jumped(term);
        }
        Ok(pool)
    }

    fn security(&self) -> &Security {
        &self.access.security
    }

    fn groups(&self) -> Option<&dyn GroupSource> {
        self.access.groups.as_deref()
    }

    fn block_store(&self) -> Option<&dyn BlockStore> {
        Some(self.services.block_store())
    }

    fn relaying_member(&self, authority: &str, block: u64) -> Option<String> {
        self.leader_term()?;
        let config = self.server.config();
        let other = self.services.relaying_member(block)?;
        relay::same_way(authority, &config.own.web, config.https.map(|at| at.port()), &other)
    }

    fn host(&self) -> &str {
        self.server.config().own.web.rsplit_once(':').map_or("", |(host, _)| host)
    }

    fn time_ms(&self) -> i64 {
        match self.server.clock().time(0) {
            // This server has not heard from a leader yet.
            0 => now_ms(),
            time_ms => time_ms,
        }
    }

    async fn change_tokens(&self, op: TokenOp) -> Result<Reply, FsError> {
        self.check_writable()?;
        let applied = self.server.propose(Op::Tokens(op)).await;
        applied.map_err(|error| unavailable(error, Category::Write, self.ha_state()))?.reply
    }
}

#[cfg(test)]
mod tests {
    use metafs_consensus::Peer;

    use super::*;

    #[test]
    fn block_pools_are_unique_and_have_the_form_that_datanodes_need() {
        let BlockPool { namespace_id, cluster_id, pool_id, .. } = new_block_pool();
        assert!(i32::try_from(namespace_id).is_ok_and(|id| id > 0));
        assert_ne!(new_block_pool().cluster_id, cluster_id);
        let parts: Vec<&str> = pool_id.split('-').collect();
        let ["BP", number, address, time] = parts[..] else { panic!("{pool_id}") };
        assert!(number.parse::<u32>().is_ok() && time.parse::<u64>().is_ok(), "{pool_id}");
        assert!(address.parse::<std::net::Ipv4Addr>().is_ok(), "{pool_id}");
    }

    #[test]
    fn clients_try_another_server_if_there_is_a_leader_and_wait_otherwise() {
        let peer =
            || Peer { name: "n".into(), raft: "r".into(), admin: "a".into(), web: "w".into() };
        let follower = unavailable(
            ProposeError::NotLeader { leader: Some((1, peer())) },
            Category::Write,
            Role::Active,
        );
        assert_eq!(follower.kind, ErrorKind::Standby);
        assert!(
            follower
                .message
                .starts_with("Operation category WRITE is not supported in state standby")
        );
        let no_leader =
            unavailable(ProposeError::NotLeader { leader: None }, Category::Read, Role::Standby);
        assert_eq!(no_leader.kind, ErrorKind::Retriable);
        let unknown = ProposeError::OutcomeUnknown("stopped meanwhile".into());
        let unknown = unavailable(unknown, Category::Write, Role::Active);
        assert_eq!(unknown.kind, ErrorKind::Retriable);
        assert_eq!(
            unavailable(ProposeError::Stopped("full".into()), Category::Read, Role::Observer).kind,
            ErrorKind::Standby
        );
    }
}
