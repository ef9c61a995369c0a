//! Replaces a damaged or archived object in a bucket that forbids overwrites.
//!
//! The object must be deleted first, and a late deletion could hit its replacement. So a writer
//! deletes only while it has the only *lock*: an empty object `NAME.repair-TIME-NONCE`. The lock
//! also proves that the bucket takes new objects. It stays if the deletion has got no answer.

use std::slice::from_ref;
use std::time::Duration;

use bytes::Bytes;
use metafs_types::wall_clock::now_ms;
use tokio::time::Instant;

use super::prefix::PAGE;
use super::requests::{Content, Requests, Whole, once};
use crate::store::StoreError;
use crate::store::StoreErrorKind::{Archived, Server, Unreachable};

/// A writer sends no deletion when its lock is older.
const USABLE_FOR: Duration = Duration::from_secs(300);
/// Others respect a lock for so long. S3 accepts a signed request for 15 minutes.
const RESPECTED_MS: u64 = 30 * 60_000;

fn is_respected(lock: &str, now_ms: i64) -> bool {
    let time_ms = lock.rsplit('-').nth(1).and_then(|text| text.parse().ok());
    time_ms.is_some_and(|time_ms| now_ms.abs_diff(time_ms) < RESPECTED_MS)
}

impl Requests {
    /// Leaves the object if it has this content, and otherwise deletes and writes it.
    pub(super) async fn repair(&self, name: &str, content: &dyn Content) -> Result<(), StoreError> {
        if self.is_intact(name, content).await? {
            return Ok(());
        }
        let started = Instant::now();
        let lock = format!("{name}.repair-{}-{:016x}", now_ms(), rand::random::<u64>());
        let expired = self.check_locks(name, &lock).await?;
        // Without the right to delete, the lock would stay and hold up the next attempt.
        self.delete(from_ref(&lock)).await?;
        let mut may_delete_late = false;
        let replace = async {
            let empty = Whole { requests: self, name: &lock, value: Bytes::new() };
            self.write(&lock, &empty).await?;
            self.check_locks(name, &lock).await?;
            // Another writer may have repaired it before the lock.
            if self.is_intact(name, content).await? {
                return Ok(());
            }
            if started.elapsed() > USABLE_FOR {
                return Err(Server.error(format!("the repair of {name} has taken too long")));
            }
            tracing::warn!(name, "deleting a damaged or archived object to write it again");
            let deleted = once(self.objects.delete(vec![name.into()])).await;
            may_delete_late = matches!(deleted, Err(StoreError { kind: Unreachable | Server, .. }));
            deleted?;
            self.write(name, content).await?.required()
        };
        let result: Result<(), StoreError> = replace.await;
        if !may_delete_late && let Err(error) = self.delete(&[vec![lock], expired].concat()).await {
            tracing::warn!(name, %error, "cannot delete the lock of a repair");
        }
        result
    }

    /// False only if the store shows that the object is damaged or archived.
    async fn is_intact(&self, name: &str, content: &dyn Content) -> Result<bool, StoreError> {
        match content.matches().await {
            Ok(Some(is_intact)) => Ok(is_intact),
            Ok(None) => Err(Server.error(format!("{name} is listed, but was not found"))),
            Err(error) if error.is(Archived) => Ok(false),
            Err(error) => Err(error.into_store_error()),
        }
    }

    /// Fails if another writer has a lock. Returns the expired ones.
    async fn check_locks(&self, name: &str, own: &str) -> Result<Vec<String>, StoreError> {
        let listed = self.first(&format!("{name}.repair-"), PAGE).await?;
        let mut others = Vec::from_iter(listed.into_iter().map(|entry| entry.name));
        others.retain(|lock| lock != own);
        if others.iter().any(|lock| is_respected(lock, now_ms())) {
            return Err(Server.error(format!(
                "{} forbids overwrites, and has not confirmed the deletion of the damaged object \
                 {name}: allow overwrites, or wait up to 30 minutes for the next attempt",
                self.objects
            )));
        }
        Ok(others)
    }
}
