//! Administration of replaced backups: deleting one before its retention ends, or reinstating it.

use std::time::Duration;

use futures::future::BoxFuture;

use crate::frame::DamagedRow;
use crate::meta::{Activity, Meta};
use crate::owner::{Claim, Ownership, OwnershipError, read_meta};
use crate::retry::Retrier;
use crate::rights::Rights;
use crate::store::{Expect, Key, Store, StoreErrorKind};
use crate::upload::collect_garbage;

/// Why a backup was not deleted or reinstated.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ManageError {
    /// A row is missing or damaged.
    #[error(transparent)]
    Damaged(#[from] DamagedRow),
    /// The table has no replaced backup of this cluster.
    #[error("there is no replaced backup of cluster {0} in this table")]
    NotKept(String),
    /// Another cluster took the backup over at the same time.
    #[error("cluster {0} has just taken over the backup: check it, and try again")]
    Taken(String),
}

impl From<OwnershipError> for ManageError {
    fn from(error: OwnershipError) -> Self {
        match error {
            OwnershipError::Fenced(owner) => Self::Taken(owner.cluster.name),
            OwnershipError::Damaged(damage) => Self::Damaged(damage),
        }
    }
}

/// Whether a replaced backup of cluster `id` is kept.
fn keeps(meta: &Meta, id: &str) -> bool {
    meta.replaced.iter().any(|replaced| replaced.chain.cluster.id == id)
}

/// Deletes the replaced backup of cluster `id`. The owner can keep writing.
///
/// # Errors
/// If there is none.
pub fn delete_replaced<'a>(
    store: &'a dyn Store,
    retrier: &'a Retrier,
    id: &'a str,
) -> BoxFuture<'a, Result<(), ManageError>> {
    Box::pin(async move {
        let mut tried = false;
        loop {
            let before = read_meta(store, retrier).await?;
            let before = before.filter(|meta| tried || keeps(meta, id));
            let before = before.ok_or_else(|| ManageError::NotKept(id.to_owned()))?;
            let mut meta = before.clone();
            meta.revision += 1;
            meta.drop_replaced(id);
            let (row, expect) = (meta.encode(), Expect::Tag(before.tag()));
            let put = || async {
                match store.put(Key::META, row.clone(), expect).await {
                    Err(error) if error.is(StoreErrorKind::Quota) => {
                        collect_garbage(store, retrier, &meta, 0, |_| ()).await;
                        store.put(Key::META, row.clone(), expect).await
                    }
                    result => result,
                }
            };
            // If the condition fails, the owner has written a heartbeat, or an earlier attempt of this
            // write took effect.
            if retrier.retry_conditional(put).await.is_ok() {
                collect_garbage(store, retrier, &meta, 0, |_| ()).await;
                return Ok(());
            }
            tried = true;
        }
    })
}

/// Makes the replaced backup of cluster `id` the one that a restore reads.
///
/// The present backup is kept in its place. The present owner is fenced.
///
/// # Errors
/// If there is none, or another cluster takes over at the same time.
pub fn reinstate<'a>(
    store: &'a dyn Store,
    retrier: &'a Retrier,
    id: &'a str,
) -> BoxFuture<'a, Result<(), ManageError>> {
    Box::pin(async move {
        let before = read_meta(store, retrier).await?.filter(|meta| keeps(meta, id));
        let before = before.ok_or_else(|| ManageError::NotKept(id.to_owned()))?;
        let claim = Claim {
            cluster: before.owner.cluster.clone(),
            activity: Activity::Released,
            takeover: true,
            owner_timeout: Duration::ZERO,
            rights: Rights::default(),
        };
        let nonce = retrier.random.nonce();
        let taken = Ownership::take(store, retrier, &claim, Some(&before), nonce).await?;
        let ownership = taken.ok_or(ManageError::Taken(before.owner.cluster.name))?;
        ownership.seal().await?;
        ownership
            .update(|meta| {
                meta.reinstate(id);
            })
            .await?;
        // If one of the two revisions is damaged, the other has the same backup.
        ownership.update(|_| ()).await?;
        Ok(())
    })
}
