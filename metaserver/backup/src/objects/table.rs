//! Whether a prefix holds a backup, and how it is created and deleted as a whole.
//!
//! A marker object stands for Tablestore's table. Unlike a table, a prefix is not deleted in one
//! step, and still takes writes afterwards. So a deletion begins with a tombstone, and a creation
//! first removes what is left.

use bytes::Bytes;

use super::interface::IfExists;
use super::names::{BASE, DIRECTORIES, META, Name, PROBE};
use super::prefix::{PAGE, Prefix};
use crate::store::{MAX_DELETES, OperationError, StoreErrorKind};

/// For people who look into the bucket. No program reads it.
const NOTE: Bytes = Bytes::from_static(b"This prefix belongs to a backup of metafs.\n");

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Absent,
    Deleting,
    Present { newest: Option<i64> },
}

async fn state(prefix: &Prefix) -> Result<State, OperationError> {
    let first = prefix.names(META, None, 2).await?;
    match first[..] {
        [Name::Tombstone, ..] => return Ok(State::Deleting),
        [Name::Marker, Name::Revision(newest)] => {
            return Ok(State::Present { newest: Some(newest) });
        }
        [Name::Marker] => return Ok(State::Present { newest: None }),
        _ => {}
    }
    // An owner writes some batches and at most one revision until it notices a deletion.
    if first.len() < 2 && prefix.names(BASE, None, 1).await?.is_empty() {
        return Ok(State::Absent);
    }
    let message = format!(
        "{prefix} has parts of a backup, but not its object {}: complete the copy, or create that \
         object with any content, or delete the prefix",
        Name::Marker
    );
    Err(StoreErrorKind::ForeignTable.error(message).into())
}

/// The newest revision of the metadata row, if there is one.
///
/// # Errors
/// [`StoreErrorKind::NoTable`] if the prefix holds no backup.
pub async fn newest_revision(prefix: &Prefix) -> Result<Option<i64>, OperationError> {
    match state(prefix).await? {
        State::Present { newest } => Ok(newest),
        _ => Err(StoreErrorKind::NoTable.error(format!("there is no backup in {prefix}")).into()),
    }
}

/// Makes the prefix ready for a backup, unless it is.
pub async fn create(prefix: &Prefix) -> Result<(), OperationError> {
    if matches!(state(prefix).await?, State::Present { .. }) {
        return Ok(());
    }
    tracing::info!(location = %prefix, "creating the marker for backups");
    clear(prefix, &|_| ()).await?;
    ensure(prefix, Name::Marker, NOTE).await
}

/// Creates an object unless it exists. The policy of a bucket may deny all other writes.
async fn ensure(prefix: &Prefix, name: Name, value: Bytes) -> Result<(), OperationError> {
    match prefix.put(name, value, IfExists::Fail).await {
        // A store also answers so while another write of the name is under way, which may fail.
        Err(OperationError::ConditionFailed) if prefix.get(name).await?.is_some() => Ok(()),
        result => result,
    }
}

/// Puts a lost marker back, for the writer that knows revision `known` and may have added the next.
///
/// The marker is the oldest object, so a lifecycle rule takes it first. A deleted backup does not
/// come back this way, as it has a tombstone or at most one revision.
pub async fn restore_marker(prefix: &Prefix, known: i64) -> Result<(), OperationError> {
    if let [Name::Revision(newest), Name::Revision(before)] = prefix.names(META, None, 2).await?[..]
        && [newest, before].contains(&known)
    {
        tracing::warn!(location = %prefix, "the marker of the backup is gone; creating it again");
        ensure(prefix, Name::Marker, NOTE).await?;
    }
    Ok(())
}

/// Deletes all backups below the prefix. No probe has had the `number`.
pub async fn destroy(
    prefix: &Prefix,
    number: u64,
    deleted: &(dyn Fn(u64) + Sync),
) -> Result<(), OperationError> {
    // Without the right to delete, the tombstone would only hide a backup that is whole.
    ensure(prefix, Name::Probe(number, 0), NOTE).await?;
    prefix.delete(prefix.names(PROBE, None, PAGE).await?).await?;
    ensure(prefix, Name::Tombstone, NOTE).await?;
    clear(prefix, deleted).await
}

/// Completes a deletion that was interrupted. Returns whether there was one.
pub async fn finish_deletion(
    prefix: &Prefix,
    deleted: &(dyn Fn(u64) + Sync),
) -> Result<bool, OperationError> {
    if state(prefix).await? != State::Deleting {
        return Ok(false);
    }
    clear(prefix, deleted).await.map(|()| true)
}

/// Deletes all objects, and the tombstone last. It stops if a cluster begins a new backup.
async fn clear(prefix: &Prefix, deleted: &(dyn Fn(u64) + Sync)) -> Result<(), OperationError> {
    for directory in DIRECTORIES {
        loop {
            let mut names = prefix.names(directory, None, PAGE).await?;
            if names.len() > 1 {
                names.retain(|name| *name != Name::Tombstone);
            }
            if names.is_empty() {
                break;
            }
            for names in names.chunks(MAX_DELETES) {
                if matches!(state(prefix).await?, State::Present { .. }) {
                    return Ok(());
                }
                prefix.delete(names.to_vec()).await?;
                deleted(names.len() as u64);
            }
        }
    }
    Ok(())
}
