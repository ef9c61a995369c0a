//! Truncates files, with the rules of `FSDirTruncateOp`.
//!
//! If the new end is inside a block, the file stays open until DataNodes have cut its replicas. If a
//! snapshot has that block, or during a rolling upgrade, they copy it instead.

use super::leases::OpenAttempt;
use super::{fail, ids};
use crate::batch::{Actor, Batch};
use crate::blocks::FileBlock;
use crate::error::{ErrorKind, Failure};
use crate::events::Event;
use crate::features::{BUSY_TRUNCATE, COPY_IN_UPGRADE, LENGTH_AFTER_CUT, TRUNCATE_QUOTA};
use crate::inode::layout::Layout;
use crate::keys;
use crate::path::resolve::resolve_path;
use crate::permission::access::Access;
use crate::permission::{Checks, check_access};
use crate::quota::usage::{Delta, verify_quota, verify_total};
use crate::reply::Reply;
use crate::rows::Rows;

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(super) fn truncate(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        length: u64,
    ) -> Result<Reply, Failure> {
        let resolved = resolve_path(self, actor.effective, path, false)?;
        let write = Checks { target: Some(Access::WRITE), ..Checks::default() };
        check_access(actor.effective, &resolved, write)?;
        let inode = resolved.file()?;
        if inode.striping().is_some() {
            let message = format!("Cannot truncate file with striped block {path}");
            return fail(ErrorKind::Unsupported, message);
        }
        let present = inode.file().map_or(0, |file| file.length);
        let last = self.last_block(inode)?.filter(FileBlock::is_being_written);
        let waits = self.state.format.has(LENGTH_AFTER_CUT);
        let user = &actor.caller.user;
        if last.and_then(|last| last.recovery).is_some_and(|recovery| recovery.truncates) {
            if length == if waits { self.length_of_blocks(inode)? } else { present } {
                // The same truncation is in progress.
                return Ok(Reply::Bool(false));
            }
            if self.state.format.has(BUSY_TRUNCATE) {
                let message = format!(
                    "Failed to TRUNCATE_FILE {path} for {user} because {path} is being truncated."
                );
                return fail(ErrorKind::AlreadyBeingCreated, message);
            }
        }
        let former_holder = self.check_open(OpenAttempt::Truncate, path, inode, user)?;
        if length > present {
            return fail(
                ErrorKind::HadoopIllegalArgument,
                format!(
                    "Cannot truncate to a larger file size. Current size: {present}, truncate \
                     size: {length}."
                ),
            );
        }
        let kept_blocks = match inode.layout() {
            None | Some(Layout::Inline { .. }) => None,
            Some(Layout::Replicated { .. } | Layout::Striped { .. }) => {
                Some(self.blocks_before(inode, length)?)
            }
        };
        let (mut reserved, mut is_copied) = (0, false);
        if self.state.format.has(TRUNCATE_QUOTA)
            && let (Some((count, excess @ 1..)), Some(file)) = (kept_blocks, inode.file())
        {
            // The block that is cut counts as a full one (`computeQuotaDeltaForTruncate`).
            let cut = self.block(inode.id, count - 1)?.block.length;
            let full = (length + excess - cut).saturating_add(file.block_size);
            is_copied = self.is_shared(inode.id, count - 1)?;
            // A snapshot keeps the former block beside its copy.
            let needed = if is_copied { present.saturating_add(file.block_size) } else { full };
            verify_quota(resolved.ancestors(), 0, Delta::resize(inode, needed))?;
            verify_total(resolved.ancestors(), Delta::resize(inode, full))?;
            reserved = self.rest_of_block(file, cut);
            is_copied |= self.state.format.has(COPY_IN_UPGRADE)
                && self.overlay.raw(keys::ROLLING_UPGRADE_KEY)?.is_some();
        }
        if inode.is_inline()
            && (1..present).contains(&length)
            && self.is_cut_charged(inode.id, length)?
        {
            // As on DataNodes, the former content counts beside the new one.
            verify_quota(resolved.ancestors(), 0, Delta::resize(inode, present + length))?;
        }
        if let Some(holder) = former_holder {
            self.close_file(&holder, inode.id)?;
        }
        if length < present {
            let above = ids(resolved.ancestors());
            if let Some((count, excess)) = kept_blocks {
                // Clients take the new length for the sign that the replicas are cut.
                let shown = if waits { length + excess } else { length };
                self.keep_blocks(&above, inode, count, shown)?;
                if is_copied {
                    self.start_copy(inode.id, count - 1)?;
                }
                if excess > 0 {
                    self.truncate_block(inode.id, count - 1, excess)?;
                    self.reserve_space(&above, inode.id, reserved)?;
                }
            } else {
                let content = self.content(inode)?;
                // The content has the present length, so this never takes all of it.
                let kept = content.get(..length as usize).unwrap_or(&content);
                self.replace_content(&above, inode, kept)?;
            }
            let now = self.now();
            self.overlay.edit(inode.id)?.mtime = now;
            self.emit(|time_ms| Event::Truncate { path: path.into(), length, time_ms });
        }
        Ok(Reply::Bool(kept_blocks.is_none_or(|(_, excess)| excess == 0)))
    }
}
