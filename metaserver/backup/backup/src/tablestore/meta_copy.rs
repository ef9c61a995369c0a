//! Keeps a copy of the metadata row in a second row, because a table has no earlier revisions.
//!
//! A write has no result until the copy has caught up. So if the copy is behind, no writer has
//! acted on the later revisions, and the copy can stand in for a row that is damaged or deleted.

use std::time::Duration;

use metafs_format::Format;
use tokio::time::{Instant, sleep};

use super::TablestoreStore;
use crate::meta::Meta;
use crate::store::OperationError::{self, ConditionFailed};
use crate::store::{Expect, Key, Row};

const COPY: Key = Key { part: 1, ..Key::META };

const INSIST_FOR: Duration = Duration::from_millis(500);
const PAUSE: Duration = Duration::from_millis(50);

/// Version 0.2.0 can own a backup of a lower format, and would leave the copy behind.
fn is_copied(row: &Row) -> bool {
    Meta::decode(row).is_ok_and(|meta| meta.format >= Format::V5)
}

fn is_lost(row: Option<&Row>) -> bool {
    row.is_none_or(|row| Meta::decode(row).is_err_and(|damage| !damage.is_newer()))
}

/// Repeats a request for a moment. The caller would repeat all requests of the operation, and in a
/// store that often fails they rarely succeed in a row.
async fn insist<T, F>(request: impl Fn() -> F) -> Result<T, OperationError>
where
    F: Future<Output = Result<T, OperationError>>,
{
    let started = Instant::now();
    loop {
        match request().await {
            Err(OperationError::Store(_)) if started.elapsed() < INSIST_FOR => {}
            result => return result,
        }
        sleep(PAUSE).await;
    }
}

impl TablestoreStore {
    pub(super) async fn read_meta(&self) -> Result<Option<Row>, OperationError> {
        let row = self.read(Key::META).await?;
        if is_lost(row.as_ref())
            && let copy = insist(|| self.read(COPY)).await?
            && !is_lost(copy.as_ref())
        {
            tracing::warn!("the metadata row of the backup is missing or damaged; using its copy");
            return Ok(copy);
        }
        Ok(row)
    }

    pub(super) async fn write_meta(&self, row: Row, expect: Expect) -> Result<(), OperationError> {
        loop {
            match self.write(Key::META, row.clone(), expect).await {
                Ok(()) if is_copied(&row) => return self.advance_copy(&row).await,
                Err(ConditionFailed) if is_copied(&row) && self.reconcile().await? => {}
                result => return result,
            }
        }
    }

    /// Makes both rows equal after a failed condition. Returns whether the first was put back.
    async fn reconcile(&self) -> Result<bool, OperationError> {
        let row = insist(|| self.read(Key::META)).await?;
        // An earlier attempt may have written it, and the caller takes that for a success.
        if let Some(row) = row.as_ref().filter(|row| is_copied(row)) {
            self.advance_copy(row).await?;
        } else if is_lost(row.as_ref())
            && let Some(copy) = insist(|| self.read(COPY)).await?.filter(is_copied)
        {
            return self.replace(Key::META, row, copy).await.map(|()| true);
        }
        Ok(false)
    }

    /// Raises the copy to `row`. A write that arrives late never sets it back.
    async fn advance_copy(&self, row: &Row) -> Result<(), OperationError> {
        let mut written = insist(|| self.write(COPY, row.clone(), Expect::Tag(row.tag - 1))).await;
        while written == Err(ConditionFailed) {
            let copy = insist(|| self.read(COPY)).await?;
            if !is_lost(copy.as_ref()) && copy.as_ref().is_some_and(|copy| copy.tag >= row.tag) {
                return Ok(());
            }
            written = self.replace(COPY, copy, row.clone()).await;
        }
        written
    }

    /// Writes a row in the place of the one that was `found`.
    async fn replace(&self, key: Key, found: Option<Row>, row: Row) -> Result<(), OperationError> {
        let expect = match found {
            None => Expect::Absent,
            // The row has lost its tag, so no condition on the tag would hold.
            Some(Row { tag: 0, .. }) => Expect::Anything,
            Some(Row { tag, .. }) => Expect::Tag(tag),
        };
        insist(|| self.write(key, row.clone(), expect)).await
    }
}
