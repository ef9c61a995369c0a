//! The metadata row, as one object for each revision.
//!
//! "Replace revision r" becomes "create r + 1 if absent". Old revisions are deleted, so a late
//! writer can create one of them again. Readers and writers list once more to rule that out.

use bytes::Bytes;

use super::interface::IfExists;
use super::names::{META, Name};
use super::prefix::Prefix;
use super::table::newest_revision;
use crate::store::{Expect, MAX_DELETES, OperationError, Row, StoreErrorKind};

/// Number of the newest revisions that no writer deletes. Readers rely on it.
pub const KEPT: i64 = 20;

pub async fn read(prefix: &Prefix, kept: i64) -> Result<Option<Row>, OperationError> {
    let Some(tag) = newest_revision(prefix).await? else { return Ok(None) };
    let value = match prefix.get(Name::Revision(tag)).await {
        // If the store refuses only this object, it counts as a damaged one.
        Err(error)
            if error.is_refused() && prefix.get(Name::Revision(tag - 1)).await?.is_some() =>
        {
            Some(Bytes::new())
        }
        value => value?,
    };
    let is_kept = is_kept(prefix, tag, kept).await?;
    let value = value.filter(|_| is_kept).ok_or_else(|| {
        StoreErrorKind::Server.error(format!("the metadata of {prefix} changed while it was read"))
    })?;
    Ok(Some(Row { tag, value }))
}

/// Reads a revision that is not the newest; `None`: it is gone, or may have been created again.
pub async fn read_earlier(
    prefix: &Prefix,
    tag: i64,
    kept: i64,
) -> Result<Option<Row>, OperationError> {
    let value = prefix.get(Name::Revision(tag)).await?;
    let is_kept = is_kept(prefix, tag, kept).await?;
    Ok(value.filter(|_| is_kept).map(|value| Row { tag, value }))
}

async fn is_kept(prefix: &Prefix, tag: i64, kept: i64) -> Result<bool, OperationError> {
    Ok(newest_revision(prefix).await?.is_some_and(|now| (0..kept).contains(&(now - tag))))
}

/// Writes the next revision. If another follows at once, it reports a failed condition although it
/// took effect. Callers then read the row, as after a lost response.
pub async fn write(
    prefix: &Prefix,
    row: Row,
    expect: Expect,
    kept: i64,
) -> Result<(), OperationError> {
    let Row { tag, value } = row;
    let expected = match expect {
        Expect::Absent if tag == 1 => None,
        Expect::Tag(before) if before.checked_add(1) == Some(tag) => Some(before),
        _ => {
            let message = format!("revision {tag} of the metadata does not follow {expect:?}");
            return Err(StoreErrorKind::Rejected.error(message).into());
        }
    };
    // Otherwise the owner of a deleted backup would outnumber the owner of a new one.
    if newest_revision(prefix).await? != expected {
        return Err(OperationError::ConditionFailed);
    }
    prefix.put(Name::Revision(tag), value, IfExists::Fail).await?;
    if newest_revision(prefix).await? != Some(tag) {
        return Err(OperationError::ConditionFailed);
    }
    if tag > kept
        && tag % kept == 0
        && let Err(error) = delete_before(prefix, tag - kept + 1).await
    {
        tracing::warn!(%error, "cannot delete old revisions of the backup's metadata");
    }
    Ok(())
}

async fn delete_before(prefix: &Prefix, revision: i64) -> Result<(), OperationError> {
    prefix.delete(prefix.names(META, Some(Name::Revision(revision)), MAX_DELETES).await?).await
}
