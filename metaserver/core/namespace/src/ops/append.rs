//! Opens files for append, completes and abandons them, with the rules of `FSDirAppendOp` and
//! `FSDirWriteFileOp.completeFile`.

use bytes::Bytes;

use super::create::Wishes;
use super::leases::{OpenAttempt, check_holder};
use super::{fail, ids, verify_inline};
use crate::batch::{Actor, Batch};
use crate::blocks::on_datanodes;
use crate::command::CreateOptions;
use crate::error::{ErrorKind, Failure};
use crate::events::Event;
use crate::path::resolve::{not_found, resolve_path};
use crate::permission::access::Access;
use crate::permission::{Checks, check_access};
use crate::quota::usage::{Delta, verify_quota, verify_total};
use crate::reply::{FileStatus, Reply};
use crate::rows::Rows;
use crate::zones;

/// Where an append puts its first byte if the last block is not full.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Start {
    InLastBlock,
    InNewBlock,
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(super) fn append(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        holder: &String,
        create: Option<&CreateOptions>,
        start: Start,
    ) -> Result<Reply, Failure> {
        check_holder(holder)?;
        let resolved = resolve_path(self, actor.effective, path, false)?;
        if resolved.target().is_some_and(|inode| inode.is_directory()) {
            return fail(
                ErrorKind::FileAlreadyExists,
                format!("Cannot append to directory {path}; already exists as a directory."),
            );
        }
        let Some(inode) = resolved.target().cloned() else {
            return match create {
                Some(options) => {
                    self.create(actor, path, options, &Bytes::new(), Some(holder), Wishes::PLAIN)
                }
                None => fail(
                    ErrorKind::FileNotFound,
                    format!("Failed to append to non-existent file {path} for client {holder}"),
                ),
            };
        };
        let write = Checks { target: Some(Access::WRITE), ..Checks::default() };
        check_access(actor.effective, &resolved, write)?;
        if inode.striping().is_some() && start == Start::InLastBlock {
            let message = format!(
                "Append on EC file without new block is not supported. Open {path} with the flag \
                 NEW_BLOCK"
            );
            return fail(ErrorKind::Unsupported, message);
        }
        if !actor.is_raw {
            zones::rules::check_append(&resolved, &inode)?;
        }
        let encryption = self.encryption_at(&resolved, actor.is_raw)?;
        let former_holder = self.check_open(OpenAttempt::Append, path, &inode, holder)?;
        if former_holder.is_none() {
            self.verify_open_files(actor, &inode.owner)?;
        }
        let unfinished = self.unfinished_block(&inode)?.filter(|_| start == Start::InLastBlock);
        if unfinished.as_ref().is_some_and(|(_, block)| block.is_short()) {
            let message = format!(
                "Cannot append to {path}: its last block has lost bytes that a snapshot has, which \
                 would show the new ones instead. Copy the file, or delete its snapshots"
            );
            return fail(ErrorKind::Io, message);
        }
        let mut reserved = 0;
        if let (Some((_, block)), Some(file)) = (&unfinished, inode.file()) {
            let rest = file.block_size.saturating_sub(block.block.length);
            let full = Delta::resize(&inode, file.length.saturating_add(rest));
            verify_quota(resolved.ancestors(), 0, full)?;
            reserved = self.rest_of_block(file, block.block.length);
            verify_total(resolved.ancestors(), Delta::reserve(&inode, reserved))?;
        }
        if let Some(former) = former_holder {
            self.close_file(&former, inode.id)?;
        }
        self.open_file(holder, inode.id, true)?;
        self.emit(|_| Event::Append { path: path.into(), new_block: start == Start::InNewBlock });
        if let Some((index, block)) = unfinished {
            self.reopen_block(inode.id, index, block)?;
            self.reserve_space(&ids(resolved.ancestors()), inode.id, reserved)?;
        }
        let inode = self.overlay.edit(inode.id)?;
        let storage_policy = resolved.storage_policy();
        let status = FileStatus { storage_policy, encryption, ..FileStatus::of(inode, "") };
        Ok(Reply::Opened(Box::new(status)))
    }

    pub(crate) fn complete(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        id: u64,
        holder: &str,
        content: &Bytes,
    ) -> Result<Reply, Failure> {
        let (ancestors, _) = self.check_lease(path, id, holder)?;
        if !content.is_empty() {
            let Some(inode) = self.overlay.inode(id)? else {
                return Err(not_found("File", path).into());
            };
            if !inode.is_inline() {
                return Err(on_datanodes(path).into());
            }
            if inode.has_key || zones::nearest(&ancestors).is_some() {
                return Err(zones::no_inline_content(path).into());
            }
            let mut bytes = self.content(&inode)?.to_vec();
            let length = bytes.len() as u64 + content.len() as u64;
            verify_inline(actor.settings, path, length)?;
            self.check_not_preparing(path, length)?;
            self.verify_inline_bytes(actor, &inode.owner, content.len() as u64)?;
            verify_quota(&ancestors, 0, Delta::resize(&inode, length))?;
            bytes.extend_from_slice(content);
            self.replace_content(&ids(&ancestors), &inode, &bytes)?;
        }
        self.reserve_space(&ids(&ancestors), id, 0)?;
        self.close_file(holder, id)?;
        Ok(Reply::Bool(true))
    }

    pub(super) fn abandon(&mut self, path: &str, id: u64, holder: &str) -> Result<Reply, Failure> {
        let (ancestors, open) = self.check_lease(path, id, holder)?;
        if open.append {
            self.reserve_space(&ids(&ancestors), id, 0)?;
            self.close_file(holder, id)?;
            return Ok(Reply::Done);
        }
        let Some(inode) = self.overlay.inode(id)? else {
            return Err(not_found("File", path).into());
        };
        self.emit_for(id, |path, _, time_ms| Event::Unlink { path, time_ms })?;
        self.unlink(&ids(&ancestors), &inode)?;
        self.discard(&inode)?;
        Ok(Reply::Done)
    }
}
