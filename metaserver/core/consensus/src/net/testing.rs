//! Helpers for tests of the network: the context of a member with its own volume.

use std::sync::Arc;
use std::time::Duration;

use metafs_cluster_key::KeyFile;
use tempfile::TempDir;

use super::{
    AdvertisedCommit, Context, LeaderContact, LostLeader, PurgeTarget, ReplicationError,
    SnapshotTransfers, Transport,
};
use crate::identity::Identity;
use crate::metrics::ConsensusMetrics;
use crate::space::Space;

pub const KEY: &str = "0123456789abcdef0123456789abcdef";

pub struct Member {
    pub dir: TempDir,
    pub context: Arc<Context>,
}

pub fn member(key: &str, cluster: Option<&str>) -> Member {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("key");
    std::fs::write(&path, key).unwrap();
    let identity = Identity::open(&dir.path().join("data")).unwrap();
    if let Some(cluster) = cluster {
        identity.join(cluster).unwrap();
    }
    let context = context(identity, KeyFile::new(path));
    Member { dir, context: Arc::new(context) }
}

pub fn context(identity: Identity, key: Arc<KeyFile>) -> Context {
    let dir = identity.dir().to_owned();
    Context {
        identity: Arc::new(identity),
        key,
        transport: Transport::default(),
        request_timeout: Duration::from_secs(5),
        max_backoff: Duration::from_millis(50),
        metrics: ConsensusMetrics::default(),
        transfers: SnapshotTransfers::default(),
        leader_contact: LeaderContact::default(),
        lost_leader: LostLeader::default(),
        candidacy: Default::default(),
        advertised_commit: AdvertisedCommit::default(),
        purge_target: PurgeTarget::default(),
        high_water: Arc::default(),
        last_log_id: Box::new(|| None),
        committed: Box::new(|| None),
        space: Box::new(move || Space::of(&dir)),
        replication_error: ReplicationError::default(),
    }
}
