//! What a leader remembers about a migration, and what it asks of other features.

use std::collections::BTreeSet;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use metafs_namespace::Failure;
use metafs_namespace::policies::PolicyRecord;
use metafs_server_member::state::ServerState;
use metafs_types::KeyProblem;
use parking_lot::Mutex;

use crate::cutover::seals::Confirmations;

/// Whether the cluster could protect files as HDFS does. A cutover waits for that.
#[async_trait]
pub trait SecurityFacts: Send + Sync {
    /// What the leader's last check of the encryption zones' keys has found.
    fn key_problems(&self) -> Vec<KeyProblem>;

    /// Asks the KMS now for a key of each zone. An empty result means that all got one.
    async fn check_zone_keys(&self) -> Result<Vec<KeyProblem>, Failure>;

    /// The time since Ranger's policies were downloaded, confirmed or loaded.
    fn policy_age(&self, record: &PolicyRecord, now_ms: i64) -> Duration;
}

pub struct MigrationState {
    server: Arc<ServerState>,
    security: Box<dyn SecurityFacts>,
    seals: Confirmations,
    move_problem: Mutex<Option<String>>,
    running_name_nodes: Mutex<BTreeSet<String>>,
}

impl MigrationState {
    pub fn new(server: Arc<ServerState>, security: Box<dyn SecurityFacts>) -> Self {
        Self {
            server,
            security,
            seals: Confirmations::default(),
            move_problem: Mutex::default(),
            running_name_nodes: Mutex::default(),
        }
    }

    pub(crate) fn security(&self) -> &dyn SecurityFacts {
        &*self.security
    }

    pub(crate) fn seals(&self) -> &Confirmations {
        &self.seals
    }

    /// Why this leader has last failed to move an inline file for the way back to HDFS.
    pub(crate) fn move_problem(&self) -> &Mutex<Option<String>> {
        &self.move_problem
    }

    /// The ids of the NameNodes that have answered this leader after the takeover.
    pub(crate) fn running_name_nodes(&self) -> &Mutex<BTreeSet<String>> {
        &self.running_name_nodes
    }
}

impl Deref for MigrationState {
    type Target = ServerState;

    fn deref(&self) -> &ServerState {
        &self.server
    }
}

pub(crate) type Member = metafs_server_member::duty::Member<MigrationState>;
pub(crate) type AdminState = metafs_server_member::admin::AdminState<MigrationState>;
