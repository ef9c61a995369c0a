//! Takes jobs of the block backup, starts and cancels drains, and closes files with a lost end.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use axum::body::Bytes;
use axum::extract::State;
use axum::http::Method;
use axum::{Extension, Json};
use metafs_admin_api::block_jobs::WorkReply;
use metafs_admin_api::{Done, ErrorCode, LostEnds};
use metafs_namespace::block_backup::BlockBackupOp;
use metafs_namespace::command::BlockOp;
use metafs_namespace::settings::BackupMode;
use metafs_namespace::snapshots::is_holder;
use metafs_namespace::{Action, Op, Restriction};

use super::audit::Routine;
use super::give_up::describe;
use super::undelete::read;
use super::{AdminError, AdminState, parse};

/// Limit of files in an answer about lost ends.
const MAX_FILES: usize = 200;

/// `POST /v1/blocks/work`.
pub async fn work(
    State(admin): State<AdminState>,
    body: Bytes,
) -> (Extension<Routine>, Result<Json<WorkReply>, AdminError>) {
    let unavailable = |why| AdminError::new(ErrorCode::Unavailable, why);
    let work = async { admin.server.work(parse(&body)?).await.map_err(unavailable) };
    (Extension(Routine), work.await.map(Json))
}

/// `PUT` and `DELETE /v1/backup/drain`.
pub async fn drain(
    State(admin): State<AdminState>,
    method: Method,
) -> Result<Json<Done>, AdminError> {
    let drains = method == Method::PUT;
    let obstacle = read(&admin, |view| {
        Ok(if view.tablestore_mode()? != BackupMode::AsyncUpload {
            Some("a drain needs a backup with the mode AsyncUpload")
        } else if !view.uploads_blocks()? && view.block_pool()?.is_some() {
            Some("the backup has no contents of files: set backup.blocks.enabled before a drain")
        } else if view.restrictions()?.contains(Restriction::SafeMode)
            && view.totals()?.open_files > 0
        {
            Some("open files cannot be closed in safe mode: leave it before a drain")
        } else {
            None
        })
    });
    if let Some(obstacle) = obstacle.await?.filter(|_| drains) {
        return Err(AdminError::new(ErrorCode::Conflict, obstacle));
    }
    admin.propose(Op::Blocks(BlockOp::Backup(BlockBackupOp::SetDraining(drains)))).await
}

/// The leader checks all blocks again when a restored cluster is opened. Meanwhile it knows no loss.
async fn await_checked_blocks(admin: &AdminState) -> Result<(), AdminError> {
    /// It is below the timeout of `metactl`.
    const LIMIT: Duration = Duration::from_secs(3);
    let start = Instant::now();
    while start.elapsed() < LIMIT {
        let report = admin.server.datanodes().backup_report().filter(|own| !own.is_probing);
        if report.and_then(|own| own.checked).is_some_and(|(_, time)| time >= start) {
            return Ok(());
        }
        tokio::time::sleep(LIMIT / 100).await;
    }
    let message = "the leader has not checked all blocks yet; retry, and see metactl status for \
                   errors of the store";
    Err(AdminError::new(ErrorCode::Unavailable, message))
}

/// `GET` and `DELETE /v1/blocks/lost-ends`.
pub async fn lost_ends(
    State(admin): State<AdminState>,
    method: Method,
) -> Result<Json<LostEnds>, AdminError> {
    let (known, cuts) = (admin.server.datanodes(), method == Method::DELETE);
    let facts = read(&admin, |view| {
        view.check_readable()?;
        Ok((view.open_files(0)?, view.eras()?.inherited_stamp(), !view.allows(Action::Maintain)?))
    });
    let (open, inherited, is_read_only) = facts.await?;
    if inherited == 0 {
        let message = "this cluster was not restored from a backup with blocks; see metactl \
                       datanodes give-up-block";
        return Err(AdminError::new(ErrorCode::Conflict, message));
    }
    if cuts && is_read_only {
        let message = "the cluster is read-only: make it writable before you cut files";
        return Err(AdminError::new(ErrorCode::Conflict, message));
    }
    if known.awaits_reports(Instant::now()) {
        let message = "the DataNodes have not reported to the leader yet; retry";
        return Err(AdminError::new(ErrorCode::Unavailable, message));
    }
    await_checked_blocks(&admin).await?;
    let mut lost = LostEnds::default();
    let partial = known.partly_stored(10 * MAX_FILES);
    let mut files = BTreeSet::from_iter(open);
    for id in &partial {
        files.extend(read(&admin, |view| Ok(view.block_by_id(*id)?)).await?.map(|own| own.file));
    }
    for file in files {
        let found = read(&admin, |view| {
            let last = view.inode_blocks(file, 0, 0)?.and_then(|blocks| blocks.last);
            // A later block is on this cluster's own DataNodes, which may only be down.
            let last = last.filter(|(_, last)| {
                last.block.generation_stamp <= inherited
                    && (last.is_being_written()
                        || !is_holder(file)
                        || last.is_stored_for_snapshots())
                    && !known.is_in_store(last)
                    && (known.is_lost_end(last, Instant::now()) || partial.contains(&last.block.id))
            });
            let Some((offset, last)) = last else { return Ok(None) };
            if last.ends_at_flushed(view.flushed_through()?)
                && known.stored_length(&last) >= last.extent()
            {
                return Ok(None);
            }
            let source = last.copy_of().map(|source| view.block_by_id(source.id)).transpose()?;
            if let Some(source) = source.flatten().map(|stored| stored.block)
                && source.block.length >= last.block.length
                && (known.is_in_store(&source)
                    || !known.locations(&source.block, Instant::now()).is_empty())
            {
                // DataNodes will make the copy for its truncation.
                return Ok(None);
            }
            Ok(Some((
                view.visible_path(file)?,
                describe(view, known, offset, last.block)?,
                last.block,
            )))
        });
        let Some((path, loss, block)) = found.await? else { continue };
        if lost.files.len() == MAX_FILES {
            lost.remaining += 1;
            continue;
        }
        if cuts {
            tracing::warn!(path, %block, "an administrator cuts the lost end of a file");
            let _ = admin.propose(Op::Blocks(BlockOp::GiveUp(block))).await?;
        }
        lost.files.push((path, loss));
    }
    Ok(Json(lost))
}
