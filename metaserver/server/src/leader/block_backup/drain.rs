//! Completes a drain: closes all files, and finds out when the backup has everything.

use std::collections::BTreeSet;
use std::time::Instant;

use metafs_admin_api::UploadPhase;
use metafs_datanodes::Datanodes;
use metafs_namespace::block_backup::BlockBackupOp;
use metafs_namespace::command::BlockOp;
use metafs_namespace::{Op, Rows, RowsError, View};

use super::INTERVAL;
use crate::backup::backup_status;
use crate::leader::runner::{Duty, IDLE_PAUSE, Member, Step, Term};

/// Limit of files in one command.
const MAX_FILES: usize = 1000;

#[derive(Default)]
pub(in crate::leader) struct Drain {
    started_ms: Option<i64>,
    /// A log index at which no file was open. No bytes of files change after it.
    closed: Option<u64>,
    /// A log index at which all blocks had their marks too.
    marked: Option<u64>,
}

impl Duty for Drain {
    const NAME: &'static str = "the drain of the backup";

    async fn lead(&mut self, member: &Member, term: Term) -> Step {
        let started_ms = member.node.view(|view| view.drain_started_ms())?;
        let shared = member.server.block_backup();
        if started_ms != self.started_ms {
            *self = Self { started_ms, ..Self::default() };
        }
        let Some(started_ms) = started_ms else { return Ok(IDLE_PAUSE) };
        if self.closed.is_none() {
            self.closed = close_files(member).await?;
            if self.closed.is_some() {
                // The disks are about to go, so the last verification is too old.
                shared.request_verification();
                member.server.datanodes().request_replacement();
            }
        }
        let drained = self.is_complete(member)?.then_some((term.number, started_ms));
        *shared.drained.lock() = drained;
        Ok(INTERVAL)
    }
}

impl Drain {
    fn is_complete(&mut self, Member { server, node }: &Member) -> Result<bool, RowsError> {
        let Some(closed) = self.closed else { return Ok(false) };
        let checked = server.datanodes().backup_report().and_then(|report| report.checked);
        let Some(status) = backup_status(server, node) else { return Ok(false) };
        let is_marked = checked.is_some_and(|(index, _)| index >= closed)
            && status
                .blocks
                .is_some_and(|all| all.synced && all.waiting_blocks == 0 && !all.verifying);
        if !is_marked && node.view(|view| view.block_pool())??.is_some() {
            self.marked = None;
            return Ok(false);
        }
        let marked = *self.marked.get_or_insert(closed.max(node.applied_index()));
        let upload = status.upload.filter(|upload| upload.phase == UploadPhase::Tailing);
        Ok(upload
            .is_some_and(|upload| upload.checkpoint_index >= marked && upload.problem.is_none())
            && status.verification.is_none_or(|last| last.damage.is_none()))
    }
}

/// Takes some files from their writers. Returns the log index if none is open.
async fn close_files(Member { server, node }: &Member) -> anyhow::Result<Option<u64>> {
    let (node, datanodes) = (node.clone(), server.datanodes().clone());
    let read = move || {
        node.with_snapshot(|rows| {
            let view = View::new(rows)?;
            let recovering = BTreeSet::from_iter(view.recovering_files(usize::MAX)?);
            let mut open = BTreeSet::from_iter(view.open_files(0)?);
            for file in &recovering {
                if is_written_off(&view, &datanodes, *file)? {
                    open.remove(file);
                }
            }
            Ok::<_, RowsError>((open, recovering, rows.applied()))
        })
    };
    let (open, recovering, index) = tokio::task::spawn_blocking(read).await??;
    let written = open.iter().copied().filter(|file| !recovering.contains(file));
    let files = Vec::from_iter(written.take(MAX_FILES));
    if !files.is_empty() {
        let release = BlockOp::Backup(BlockBackupOp::ReleaseFiles(files));
        server.propose(Op::Blocks(release)).await?.reply?;
    }
    Ok(open.is_empty().then_some(index))
}

/// Whether a file is deleted, and cannot be closed because no live DataNode has its last block.
fn is_written_off(
    view: &View<'_, impl Rows + ?Sized>,
    datanodes: &Datanodes,
    file: u64,
) -> Result<bool, RowsError> {
    let now = Instant::now();
    if view.visible_path(file)?.is_some() || datanodes.awaits_reports(now) {
        return Ok(false);
    }
    let last = view.inode_blocks(file, 0, 0)?.and_then(|blocks| blocks.last);
    let mut places =
        last.iter().flat_map(|(_, last)| metafs_frontend::locate(datanodes, last, now));
    Ok(!places.any(|place| place.datanode.is_live))
}
