//! The replicated namespace, as a frontend uses it.

use std::future::Future;
use std::sync::Arc;

use metafs_datanodes::Datanodes;
use metafs_namespace::blocks::{Block, BlockPool};
use metafs_namespace::tokens::TokenOp;
use metafs_namespace::{CallId, Caller, Failure, FsError, Mutation, Reply, Rows, Settings, View};
use metafs_types::{Role, SafeMode};

use crate::groups::GroupSource;
use crate::security::settings::Security;

/// A view of committed rows, independent of how they are stored.
pub type CommittedView<'a> = View<'a, dyn Rows + 'a>;

/// Disk space in bytes, as `hadoop fs -df` shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    pub capacity: u64,
    pub used: u64,
    pub remaining: u64,
}

/// How recent the state must be that answers a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// Includes every write that was acknowledged before the query. Only the active server answers.
    Linearizable,
    /// Like [`Freshness::Linearizable`], but without a read lease. It holds even if a clock stops.
    Confirmed,
    /// Like [`Freshness::Linearizable`], but any member answers: it asks the leader how far it must
    /// have applied the log. This is for clients that cannot turn to another server.
    Relayed,
    /// Includes everything up to the client's state id. An observer may answer. `None`: the client
    /// sends no state ids, so only the active server answers.
    AtLeast(Option<i64>),
}

/// Gives a frontend access to the replicated namespace.
///
/// An error of kind Standby makes the client try the next server. Retriable makes it wait and
/// retry, because no server can answer now. The implementation handles storage failures itself and
/// returns Retriable for them.
pub trait Backend: Send + Sync + 'static {
    /// Returns the settings that this server has applied, without a ReadIndex.
    ///
    /// # Errors
    /// Standby or Retriable until the cluster is formed.
    fn settings(&self) -> Result<Arc<Settings>, FsError>;

    /// Runs `f` on committed state of the given freshness.
    ///
    /// # Errors
    /// The error of `f`; Standby or Retriable when this server cannot answer.
    fn query<T, F>(
        &self,
        freshness: Freshness,
        f: F,
    ) -> impl Future<Output = Result<T, FsError>> + Send
    where
        T: Send,
        F: for<'a> FnOnce(&CommittedView<'a>) -> Result<T, Failure> + Send;

    /// Replicates and applies `mutation`.
    ///
    /// With the id of a call it is applied at most once: a retry gets the first reply.
    ///
    /// # Errors
    /// The error of the namespace; Standby or Retriable when this server cannot replicate. After
    /// Retriable the mutation may still be applied.
    fn mutate(
        &self,
        caller: Caller,
        mutation: Mutation,
        call: Option<CallId>,
    ) -> impl Future<Output = Result<Reply, FsError>> + Send;

    /// Like [`Self::mutate`], but a server that does not lead relays the mutation to the leader.
    ///
    /// # Errors
    /// As [`Self::mutate`].
    fn mutate_or_relay(
        &self,
        caller: &Caller,
        mutation: Mutation,
    ) -> impl Future<Output = Result<Reply, FsError>> + Send;

    /// Sets the access time of a file that a client has read, if the settings ask for that.
    fn record_access(&self, path: &str) -> impl Future<Output = ()> + Send;

    /// Runs `f` on the state that this server has applied, without a ReadIndex.
    ///
    /// The audit log uses it after an operation that this server has applied. `None`: `f` failed.
    fn peek<T, F>(&self, f: F) -> Option<T>
    where
        F: for<'a> FnOnce(&CommittedView<'a>) -> Result<T, Failure>;

    /// Returns the disk space of this server's volume.
    fn space(&self) -> Space;

    /// Returns the current HA state of this server.
    fn ha_state(&self) -> Role;

    /// Returns the state id: a replicated base plus the log index of the last applied entry.
    ///
    /// Earlier responses never show a later state.
    fn state_id(&self) -> u64;

    /// Returns what this server knows about DataNodes.
    fn datanodes(&self) -> &Datanodes;

    /// Returns Raft's term if this server is the active one.
    fn leader_term(&self) -> Option<u64>;

    /// Replicates the result of a block's recovery.
    ///
    /// # Errors
    /// As [`Self::mutate`].
    fn commit_recovery(&self, block: Block) -> impl Future<Output = Result<(), FsError>> + Send;

    /// Enters or leaves safe mode on all servers. Any server can do this.
    ///
    /// # Errors
    /// Retriable if the leader cannot do it now.
    fn set_safe_mode(&self, action: SafeMode) -> impl Future<Output = Result<(), FsError>> + Send;

    /// Returns what identifies the cluster for DataNodes. The leader creates it at the first call.
    ///
    /// # Errors
    /// Standby or Retriable while there is none yet.
    fn block_pool(&self) -> impl Future<Output = Result<BlockPool, FsError>> + Send;

    /// Returns how this server authenticates.
    fn security(&self) -> &Security;

    /// Returns where users have groups besides those in the settings.
    fn groups(&self) -> Option<&dyn GroupSource> {
        None
    }

    /// Returns the cluster time, ms since the epoch.
    fn time_ms(&self) -> i64;

    /// Replicates a change of delegation tokens or of their keys.
    ///
    /// # Errors
    /// As [`Self::mutate`].
    fn change_tokens(&self, op: TokenOp) -> impl Future<Output = Result<Reply, FsError>> + Send;
}
