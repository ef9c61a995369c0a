//! A *record* is a small value that changes, such as the time of the last verification.
//!
//! It is the object `NAME`. If the bucket refuses to overwrite that, later values go into revisions
//! `NAME.NUMBER`, of which the newest is listed first. `NAME` stays, and shows that the record
//! exists. A record has one writer at a time, but a late write can bring a former value back.

use bytes::Bytes;

use super::requests::{Requests, Whole, Written};
use crate::store::{MAX_DELETES, StoreError, StoreErrorKind};

fn number_of(revision: &str) -> Option<u64> {
    let (_, digits) = revision.rsplit_once('.').filter(|(_, digits)| digits.len() == 16)?;
    u64::from_str_radix(digits, 16).ok()
}

impl Requests {
    /// Reads a record with one request. Without overwrites, that gives its first value.
    ///
    /// An archived value is empty.
    pub async fn peek_record(&self, name: &str) -> Result<Option<Bytes>, StoreError> {
        match self.get(name).await {
            Err(error) if error.kind == StoreErrorKind::Archived => Ok(Some(Bytes::new())),
            result => result,
        }
    }

    /// Reads the last value of a record. An archived value is empty.
    pub async fn record(&self, name: &str) -> Result<Option<Bytes>, StoreError> {
        let Some(first) = self.peek_record(name).await? else { return Ok(None) };
        let revisions = self.revisions(name).await?;
        let Some(newest) = revisions.first() else { return Ok(Some(first)) };
        let changed = || StoreErrorKind::Server.error(format!("{name} changed while it was read"));
        self.peek_record(newest).await?.map(Some).ok_or_else(changed)
    }

    /// Writes up to 8 MiB. Readers get the former value or this one, also after a crash.
    pub async fn set_record(&self, name: &str, value: Bytes) -> Result<(), StoreError> {
        let first = Whole { requests: self, name, value };
        let written = self.write(name, &first).await?;
        let former = self.revisions(name).await?;
        if matches!(written, Written::Done) && former.is_empty() {
            return Ok(());
        }
        let last = former.first().and_then(|newest| number_of(newest)).unwrap_or(u64::MAX);
        self.put(&format!("{name}.{:016x}", last.saturating_sub(1)), first.value).await?;
        if let Err(error) = self.delete(&former).await {
            tracing::debug!(name, %error, "cannot delete the former revisions of a record");
        }
        Ok(())
    }

    pub async fn delete_record(&self, name: &str) -> Result<(), StoreError> {
        let revisions = self.revisions(name).await?;
        self.delete(&[name.to_owned()]).await?;
        self.delete(&revisions).await
    }

    async fn revisions(&self, name: &str) -> Result<Vec<String>, StoreError> {
        let listed = self.first(&format!("{name}."), MAX_DELETES).await?;
        let names = listed.into_iter().map(|entry| entry.name);
        Ok(names.filter(|name| number_of(name).is_some()).collect())
    }
}
