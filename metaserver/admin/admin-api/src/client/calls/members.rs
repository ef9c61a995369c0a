//! Calls that change the members, their roles and the leader.

use reqwest::Method;

use crate::client::{Client, ClientError};
use crate::{
    ContinueRequest, Done, HaltRequest, InitRequest, LearnerRequest, NodeId, NoticeRequest,
    RoleRequest, TransferRequest, VotersRequest,
};

impl Client {
    /// Forms a cluster.
    pub async fn init(&self, request: &InitRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/init", Some(request)).await
    }

    /// Adds a learner, or changes the addresses of a member.
    pub async fn add_learner(&self, request: &LearnerRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/learners", Some(request)).await
    }

    /// Replaces the set of voters.
    pub async fn set_voters(&self, request: &VotersRequest) -> Result<Done, ClientError> {
        self.call(Method::PUT, "/v1/voters", Some(request)).await
    }

    /// Removes a member, voter or learner.
    pub async fn remove_member(&self, node: NodeId) -> Result<Done, ClientError> {
        self.call(Method::DELETE, &format!("/v1/members/{node}"), None::<&()>).await
    }

    /// Transfers the leadership.
    pub async fn transfer_leader(&self, request: &TransferRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/transfer-leader", Some(request)).await
    }

    /// Like [`Self::transfer_leader`], for a leader that a program has chosen. The mark is in the
    /// query, because version 0.2.0 refuses unknown fields of the body.
    pub async fn transfer_leader_automatically(
        &self,
        request: &TransferRequest,
    ) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/transfer-leader?automatic", Some(request)).await
    }

    /// Tells a voter that it is about to get the leadership.
    pub async fn give_notice(&self) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/notice", None::<&()>).await
    }

    /// Like [`Self::give_notice`], with the cause of the handover.
    pub async fn give_notice_of(&self, request: &NoticeRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/notice", Some(request)).await
    }

    /// Forces a role on a member, or ends that.
    pub async fn set_role(&self, name: &str, request: &RoleRequest) -> Result<Done, ClientError> {
        self.call(Method::PUT, &format!("/v1/roles/{name}"), Some(request)).await
    }

    /// Ends all forced roles.
    pub async fn clear_forced_roles(&self) -> Result<Done, ClientError> {
        self.call(Method::DELETE, "/v1/roles", None::<&()>).await
    }

    /// Continues a cluster without a majority from the server's volume.
    pub async fn continue_from(&self, request: &ContinueRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/continue", Some(request)).await
    }

    /// Halts a former member of a cluster that has continued.
    pub async fn halt(&self, request: &HaltRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/halt", Some(request)).await
    }
}
