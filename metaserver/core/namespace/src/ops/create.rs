//! Creates files, either closed with their content or open for writing. The rules are those of
//! `FSDirWriteFileOp` (`resolvePathForStartFile`, `startFile`).

use bytes::Bytes;

use super::leases::{OpenAttempt, check_holder};
use super::mkdirs::{Leaf, verify_insert, with_implicit_uwx};
use super::{fail, ids, verify_inline};
use crate::batch::{Actor, Batch};
use crate::blocks::MAX_REPLICATION;
use crate::command::{CreateOptions, IfExists};
use crate::error::{ErrorKind, Failure, FsError};
use crate::events::Event;
use crate::events::ops::created;
use crate::features::ERASURE_CODING;
use crate::inode::layout::Layout;
use crate::inode::{FileBody, OpenFile, Striped};
use crate::keys;
use crate::path;
use crate::path::resolve::resolve_path;
use crate::permission::access::Access;
use crate::permission::{Checks, check_access};
use crate::quota::usage::{Delta, signed, verify_quota};
use crate::reply::{FileStatus, Reply};
use crate::rows::Rows;
use crate::undelete::DeletionCause;
use crate::zones::{self, NewKey};

/// Checks a replication factor (`BlockManager.verifyReplication`).
pub(crate) fn verify_replication(path: &str, replication: u16) -> Result<(), FsError> {
    let reason = match replication {
        0 => "is less than the required minimum of 1".to_owned(),
        1..=MAX_REPLICATION => return Ok(()),
        _ => format!("exceeds maximum of {MAX_REPLICATION}"),
    };
    Err(FsError::new(
        ErrorKind::Io,
        format!("Requested replication factor of {replication} {reason} for {path}"),
    ))
}

/// The fields of [`crate::Mutation::Create`] that say how the client writes the bytes.
#[derive(Clone, Copy)]
pub(crate) struct Wishes<'a> {
    pub key: Option<&'a NewKey>,
    pub ec_policy: Option<u8>,
}

impl Wishes<'_> {
    /// Neither encrypted nor striped.
    pub const PLAIN: Self = Self { key: None, ec_policy: Some(0) };
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Creates a file. With a `holder` it stays open for writing.
    pub(crate) fn create(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        options: &CreateOptions,
        content: &Bytes,
        holder: Option<&String>,
        Wishes { key, ec_policy }: Wishes<'_>,
    ) -> Result<Reply, Failure> {
        path::check_length("create", path)?;
        path::check_create(path)?;
        let (size, min) = (options.block_size, actor.settings.min_block_size.unwrap_or(1).max(1));
        if size < min {
            return fail(
                ErrorKind::Io,
                format!(
                    "Specified block size is less than configured minimum value \
                     (dfs.namenode.fs-limits.min-block-size): {size} < {min}"
                ),
            );
        }
        // Older formats report this error before all that concern the path.
        if !self.state.format.has(ERASURE_CODING) {
            verify_replication(path, options.replication)?;
        }
        if let Some(holder) = holder {
            check_holder(holder)?;
        }
        let overwrite = options.if_exists == IfExists::Overwrite;
        let resolved = resolve_path(self, actor.effective, path, true)?;
        let ancestor = Checks { ancestor: Some(Access::WRITE), create: true, ..Checks::default() };
        check_access(actor.effective, &resolved, ancestor)?;
        let replaced = resolved.target().cloned();
        match &replaced {
            Some(inode) if inode.is_directory() => {
                return fail(
                    ErrorKind::FileAlreadyExists,
                    format!("{path} already exists as a directory"),
                );
            }
            Some(_) if overwrite => check_access(
                actor.effective,
                &resolved,
                Checks { target: Some(Access::WRITE), ..Checks::default() },
            )?,
            Some(inode) => {
                let client = holder.unwrap_or(&actor.caller.user);
                self.check_open(OpenAttempt::Create, path, inode, client)?;
                return fail(
                    ErrorKind::FileAlreadyExists,
                    format!("{path} for client {client} already exists"),
                );
            }
            None if !options.create_parent => resolved.verify_parent()?,
            None => {}
        }
        let ec_policy = self.ec_policy_of_new(&resolved, ec_policy, size)?;
        let replication = if ec_policy.is_some() { 1 } else { options.replication };
        verify_replication(path, replication)?;
        let zone = zones::nearest(&resolved.inodes).cloned();
        if zone.is_some() && holder.is_none() {
            return Err(zones::no_inline_content(path).into());
        }
        let encryption = self.encryption_of_new(actor, &resolved, key)?;
        verify_inline(actor.settings, path, content.len() as u64)?;
        self.check_not_preparing(path, content.len() as u64)?;
        let owner = actor.caller.user.as_str();
        if holder.is_some() {
            self.verify_open_files(actor, owner)?;
        }
        let freed = replaced.as_ref().filter(|old| {
            old.owner == owner && old.is_inline() && actor.settings.undelete_retention().is_none()
        });
        let freed = freed.map_or(0, |old| old.usage().length);
        self.verify_inline_bytes(actor, owner, (content.len() as u64).saturating_sub(freed))?;
        let file = FileBody {
            length: content.len() as u64,
            replication,
            block_size: options.block_size,
            striped: ec_policy.map(Striped::of),
            lease: holder.map(|holder| OpenFile {
                holder: holder.as_str().into(),
                append: false,
                host: None,
            }),
        };
        match &replaced {
            Some(inode) => {
                let space = signed(Layout::of_new(&file).space(file.length));
                let added =
                    Delta { files: 1, length: signed(file.length), space, ..Delta::default() };
                let delta = added.plus(self.freed_by(inode)?);
                verify_quota(resolved.ancestors(), 0, delta)?;
                self.unlink(&ids(resolved.ancestors()), inode)?;
                self.keep_or_discard(actor, inode, (path, zone), DeletionCause::Overwritten)?;
            }
            None => {
                let leaf = Leaf::File(file.clone());
                verify_insert(actor.settings, &resolved, &leaf, self.in_format_1)?;
            }
        }
        // Missing parents get the mode of the directory that contains them.
        let above = resolved.ancestors().last().map_or(0o755, |i| i.permission);
        let mode = (options.permission, options.unmasked);
        let storage_policy = resolved.inherited_storage_policy();
        let inode =
            self.insert(actor, resolved, with_implicit_uwx((above, None)), mode, Leaf::File(file))?;
        if !content.is_empty() {
            self.overlay.new_raw(&keys::content(inode.id), keys::encode_raw(content));
        }
        if let Some(key) = encryption.as_ref().and_then(|it| it.file.as_ref()) {
            self.store_file_key(inode.id, key)?;
        }
        self.emit(|time_ms| created(path.into(), &inode, time_ms, overwrite));
        let length = Some(content.len() as u64);
        match holder {
            Some(holder) => self.open_lease(holder, inode.id)?,
            None => self.emit(|time_ms| Event::Close { path: path.into(), length, time_ms }),
        }
        let status = FileStatus { storage_policy, encryption, ..FileStatus::of(&inode, "") };
        Ok(Reply::Opened(Box::new(status)))
    }
}
