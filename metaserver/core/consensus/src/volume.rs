//! An open volume, which the log and the state machine share.

use std::path::Path;
use std::sync::Arc;

use crate::fatal::Fatal;
use crate::identity::{Identity, IdentityError};
use crate::metrics::ConsensusMetrics;

/// The advice at the end of each error about a damaged volume.
pub(crate) const REPAIR: &str = "the leader replaces this member if a quorum of the others is \
    intact; otherwise keep this volume, and see the runbook MetafsStoreDamaged";

/// A volume, and where its users report errors and metrics. It stays locked while a clone exists.
#[derive(Clone)]
pub struct Volume {
    pub identity: Arc<Identity>,
    pub fatal: Fatal,
    pub metrics: ConsensusMetrics,
}

impl Volume {
    /// Opens or creates the volume at `dir`. Blocks.
    pub fn open(dir: &Path) -> Result<Self, IdentityError> {
        let identity = Arc::new(Identity::open(dir)?);
        Ok(Self { identity, fatal: Fatal::default(), metrics: ConsensusMetrics::default() })
    }
}
