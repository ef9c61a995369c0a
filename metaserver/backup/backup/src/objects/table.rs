//! Whether a prefix holds a backup, and how it is created and deleted as a whole.
//!
//! A marker object stands for Tablestore's table. Unlike a table, a prefix is not deleted in one
//! step, and still takes writes afterwards. So a deletion begins with a tombstone, and a creation
//! first removes what is left.

use bytes::Bytes;

use super::interface::IfExists;
use super::names::{BASE, DIRECTORIES, META, Name, PROBE};
use super::prefix::{PAGE, Prefix};
use crate::meta::Meta;
use crate::store::{MAX_DELETES, OperationError, Row, StoreErrorKind};

/// For people who look into the bucket. No program reads it.
const NOTE: Bytes = Bytes::from_static(b"This prefix belongs to a backup of metafs.\n");

/// The text of a tombstone, before the id.
const DELETING: &str = "metafs is deleting the backup of cluster ";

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
    let id = cluster_in_metadata(prefix).await?;
    let text = id.map_or(NOTE, |id| format!("{DELETING}{id}\n").into());
    loop {
        match write_tombstone(prefix, number, text.clone()).await {
            Ok(()) => return clear(prefix, deleted).await,
            Err(error) if error.is(StoreErrorKind::Quota) => match make_room(prefix).await? {
                0 => return Ok(()),
                count => deleted(count as u64),
            },
            Err(error) => return Err(error),
        }
    }
}

async fn write_tombstone(prefix: &Prefix, number: u64, text: Bytes) -> Result<(), OperationError> {
    // Without the right to delete, the tombstone would only hide a backup that is whole.
    ensure(prefix, Name::Probe(number, 0), NOTE).await?;
    prefix.delete(prefix.names(PROBE, None, PAGE).await?).await?;
    ensure(prefix, Name::Tombstone, text).await
}

/// Deletes some objects from a store that is too full for a tombstone. Returns their number.
///
/// The base backups go first, so the rest never looks whole. The newest revision and the marker go
/// last, so the deletion can be repeated.
async fn make_room(prefix: &Prefix) -> Result<usize, OperationError> {
    for directory in [PROBE].into_iter().chain(DIRECTORIES) {
        let mut names = prefix.names(directory, None, MAX_DELETES).await?;
        if directory == META {
            names.drain(..names.len().saturating_sub(1).min(2));
        }
        if let count @ 1.. = names.len() {
            return prefix.delete(names).await.map(|()| count);
        }
    }
    Ok(0)
}

/// The id of the cluster that the backup is of, if one of the newest revisions tells it.
async fn cluster_in_metadata(prefix: &Prefix) -> Result<Option<String>, OperationError> {
    for name in prefix.names(META, Some(Name::Marker), 2).await? {
        if let Name::Revision(tag) = name
            && let Some(value) = prefix.get(name).await?
            && let Ok(meta) = Meta::decode(&Row { tag, value })
        {
            let cluster = meta.backup().map_or(&meta.owner.cluster, |(_, chain)| &chain.cluster);
            return Ok(Some(cluster.id.clone()));
        }
    }
    Ok(None)
}

/// The id of the cluster whose backup is partly deleted; `None`: there is none, or it is unknown.
pub async fn partly_deleted(prefix: &Prefix) -> Result<Option<String>, OperationError> {
    let Some(text) = prefix.get(Name::Tombstone).await? else { return Ok(None) };
    match String::from_utf8_lossy(&text).strip_prefix(DELETING) {
        Some(id) => Ok(Some(id.trim_end().to_owned())),
        // The tombstones of version 0.2.0 name no cluster.
        None => cluster_in_metadata(prefix).await,
    }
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
    prefix.remove_leftovers().await;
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
