//! Forms the cluster and changes its members.
//!
//! The operator or `metactl` decides about these changes. This module only ensures that they are
//! valid for Raft.

use std::collections::{BTreeMap, BTreeSet};

use openraft::ChangeMembers;
use openraft::error::{ClientWriteError, ForwardReason, InitializeError, RaftError};

use super::Node;
use super::write::{leader_hint, leader_of};
use crate::identity::IdentityError;
use crate::types::{Peer, TypeConfig};

/// Why the cluster could not be formed or changed.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// Another member is the leader, or none is.
    #[error("not the leader{}", leader_hint(leader))]
    NotLeader { leader: Option<(u64, Peer)> },
    /// It is temporarily not possible, for example during another change. A retry may succeed.
    #[error("{0}")]
    Unavailable(String),
    /// This server has stopped serving.
    #[error("this server has stopped serving: {0}")]
    Stopped(String),
    /// The request is not valid in the current state of the cluster.
    #[error("{0}")]
    Rejected(String),
    #[error(transparent)]
    Volume(#[from] IdentityError),
}

type WriteResult<T> = Result<T, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>;

impl Node {
    /// Forms the cluster `cluster_id` with the members `voters`. This node must be one of them.
    ///
    /// The caller must ensure that the volumes of all voters are empty. The call is idempotent.
    pub async fn initialise(
        &self,
        cluster_id: &str,
        voters: BTreeMap<u64, Peer>,
    ) -> Result<(), ClusterError> {
        self.check_serving()?;
        if !voters.contains_key(&self.id()) {
            let own = self.id();
            return Err(ClusterError::Rejected(format!(
                "this server's volume is node {own}, which is not one of the new members"
            )));
        }
        if cluster_id.is_empty() || cluster_id.len() > 128 {
            let message = "the id of a cluster must have 1 to 128 bytes".to_owned();
            return Err(ClusterError::Rejected(message));
        }
        if !self.is_pristine() {
            let members: BTreeMap<u64, Peer> =
                self.status().members.into_iter().map(|(id, m)| (id, m.peer)).collect();
            return if self.cluster_id().as_deref() == Some(cluster_id) && members == voters {
                Ok(())
            } else {
                Err(ClusterError::Rejected(
                    "this server's volume was part of a cluster before".to_owned(),
                ))
            };
        }
        // If the formation is interrupted after this, it can be repeated with the same id.
        self.context.identity.join(cluster_id).map_err(|error| match error {
            IdentityError::OtherCluster { own, .. } => ClusterError::Rejected(format!(
                "this server's volume is empty, but has the id of cluster {own}, whose formation \
                 was interrupted: form the cluster with that id"
            )),
            error => error.into(),
        })?;
        self.raft.initialize(voters).await.map_err(|e| match e {
            RaftError::APIError(InitializeError::NotAllowed(_)) => {
                ClusterError::Rejected("this server's volume was part of a cluster before".into())
            }
            RaftError::APIError(e) => ClusterError::Rejected(e.to_string()),
            RaftError::Fatal(e) => ClusterError::Stopped(self.fatal_reason_or(&e)),
        })?;
        // After this the status shows the members.
        self.raft
            .wait(Some(self.timings.request_timeout()))
            .metrics(|m| m.membership_config.log_id().is_some(), "formed")
            .await
            .map_err(|e| ClusterError::Unavailable(e.to_string()))?;
        Ok(())
    }

    /// Adds a learner, or changes the addresses of a member.
    ///
    /// Returns when the change is committed. A new learner still has to catch up.
    pub async fn add_learner(&self, id: u64, peer: Peer) -> Result<(), ClusterError> {
        self.check_serving()?;
        let present = self.status().members.remove(&id);
        match present {
            Some(member) if member.peer == peer => Ok(()),
            Some(_) => {
                let change = ChangeMembers::SetNodes(BTreeMap::from([(id, peer)]));
                self.change_result(self.raft.change_membership(change, true).await)
            }
            None => self.change_result(self.raft.add_learner(id, peer, false).await),
        }
    }

    /// Makes exactly these members the voters. Former voters become learners.
    pub async fn change_voters(&self, voters: BTreeSet<u64>) -> Result<(), ClusterError> {
        self.check_serving()?;
        let change = ChangeMembers::ReplaceAllVoters(voters);
        self.change_result(self.raft.change_membership(change, true).await)
    }

    /// Removes a member. Its volume must never be used in the cluster again.
    ///
    /// The leader cannot remove itself. Transfer the leadership first.
    pub async fn remove(&self, id: u64) -> Result<(), ClusterError> {
        self.check_serving()?;
        if id == self.id() {
            return Err(ClusterError::Rejected(
                "the leader cannot remove itself: transfer the leadership first".into(),
            ));
        }
        match self.status().members.get(&id) {
            None => return Ok(()),
            Some(member) if member.voter => {
                let change = ChangeMembers::RemoveVoters(BTreeSet::from([id]));
                self.change_result(self.raft.change_membership(change, true).await)?;
            }
            Some(_) => {}
        }
        let change = ChangeMembers::RemoveNodes(BTreeSet::from([id]));
        self.change_result(self.raft.change_membership(change, true).await)
    }

    fn check_serving(&self) -> Result<(), ClusterError> {
        match self.fatal_reason() {
            Some(reason) => Err(ClusterError::Stopped(reason)),
            None => Ok(()),
        }
    }

    /// Converts the result of a membership change.
    fn change_result<T>(&self, result: WriteResult<T>) -> Result<(), ClusterError> {
        use openraft::error::ChangeMembershipError::{InProgress, UncommittedLeaderLog};
        match result {
            Ok(_) => Ok(()),
            Err(RaftError::Fatal(e)) => Err(ClusterError::Stopped(self.fatal_reason_or(&e))),
            Err(RaftError::APIError(e)) => Err(match e {
                ClientWriteError::ForwardToLeader(f) if f.reason == ForwardReason::NotLeader => {
                    ClusterError::NotLeader { leader: leader_of(f) }
                }
                e @ (ClientWriteError::ForwardToLeader(_)
                | ClientWriteError::LogEntryDiscarded(_)
                | ClientWriteError::ChangeMembershipError(
                    InProgress(_) | UncommittedLeaderLog(_),
                )) => ClusterError::Unavailable(e.to_string()),
                e => ClusterError::Rejected(e.to_string()),
            }),
        }
    }
}
