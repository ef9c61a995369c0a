//! Protects the objects of a cluster from one that takes their bucket for a copy, and the other way
//! round. [`metafs_block_store::homes`] has the claims.

use std::time::{Duration, Instant};

use metafs_backup::{BlockObjects, StoreError, StoreErrorKind};
use metafs_block_store::homes::{foreign_claims, objection, refuse_claim};
use metafs_namespace::block_backup::{Era, Eras};
use tokio::time::sleep;

use crate::state::Member;

/// The time between two looks at the claims.
const INTERVAL: Duration = Duration::from_secs(20);
/// A claim may be that of a successor. An idle owner notices at its next heartbeat, and so within
/// this time, that it is fenced.
const DOUBT: Duration = Duration::from_secs(15);
/// The time in which an owner that runs refuses a claim.
const OBJECTION_TIME: Duration = Duration::from_secs(45);

fn eras(member: &Member) -> Result<Eras, StoreError> {
    let eras = member.node.view(|view| view.eras()).flatten();
    eras.map_err(|error| StoreErrorKind::Server.error(format!("cannot read the eras: {error}")))
}

/// An owner refuses claims even while it may delete nothing, as in safe mode.
fn owned(member: &Member) -> Option<BlockObjects> {
    member.server.backup().upload()?.blocks
}

/// Refuses the claims of other backups. It never returns.
pub(super) async fn defend(member: &Member) {
    loop {
        sleep(INTERVAL).await;
        if let Err(error) = refuse_all(member).await {
            tracing::debug!(%error, "cannot look for claims of other backups");
        }
    }
}

async fn refuse_all(member: &Member) -> Result<(), StoreError> {
    let buckets = &member.server.block_backup().buckets;
    let Some(blocks) = owned(member) else { return Ok(()) };
    let claims = foreign_claims(buckets, &eras(member)?, &blocks).await?;
    if claims.is_empty() {
        return Ok(());
    }
    sleep(DOUBT).await;
    if owned(member).is_some_and(|now| now.home().is_same(&blocks.home())) {
        for claim in claims {
            tracing::warn!(claim, "refusing a cluster that takes this bucket for a copy of it");
            refuse_claim(buckets, &blocks, &claim).await?;
        }
    }
    Ok(())
}

/// The eras that the cluster has adopted from another backup, and since when this leader has them.
#[derive(Default)]
pub(super) struct Adopted(Option<(Vec<u64>, Instant)>);

impl Adopted {
    /// Whether the former owner may still refuse a claim, so that the eras must not be touched yet.
    pub fn is_provisional(
        &mut self,
        member: &Member,
        blocks: &BlockObjects,
    ) -> Result<bool, StoreError> {
        let home = blocks.home();
        let had_rival = |era: &&Era| era.former.iter().any(|had| !had.home.passes_to(&home));
        let names = Vec::from_iter(eras(member)?.own().filter(had_rival).map(|era| era.name));
        self.0.take_if(|(known, _)| *known != names);
        Ok(!names.is_empty()
            && self.0.get_or_insert_with(|| (names, Instant::now())).1.elapsed() < OBJECTION_TIME)
    }

    /// The error that reports it, if the former owner of an era has refused the claim.
    pub async fn objection(
        &self,
        member: &Member,
        blocks: &BlockObjects,
        era: u64,
    ) -> Result<Option<StoreError>, StoreError> {
        if self.0.is_none() {
            return Ok(None);
        }
        let bucket = member.server.block_backup().buckets.bucket(&blocks.place)?;
        let reason = objection(&bucket, &blocks.place.prefix, era, &blocks.backup).await?;
        Ok(reason.map(|reason| StoreErrorKind::Rejected.error(reason)))
    }
}
