//! Moves the contents of files to the end of another file, with the rules of `FSDirConcatOp`.
//!
//! The files are all inline, or all on DataNodes.

use std::collections::HashSet;
use std::sync::Arc;

use super::{fail, ids, verify_inline};
use crate::batch::{Actor, Batch};
use crate::blocks::MAX_BLOCKS;
use crate::error::{ErrorKind, Failure, FsError, RowsError};
use crate::events::Event;
use crate::inode::{FileBody, Inode};
use crate::path;
use crate::path::resolve::{ResolvedPath, expect_file, not_found, resolve_path};
use crate::permission::access::Access;
use crate::permission::{Checks, Subject, check_access};
use crate::quota::usage::{Delta, verify_quota, verify_total};
use crate::reply::Reply;
use crate::rows::Rows;
use crate::settings::Settings;
use crate::zones::rules::check_concat;

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(super) fn concat(
        &mut self,
        actor: &Actor<'_>,
        target: &str,
        sources: &[String],
    ) -> Result<Reply, Failure> {
        if sources.is_empty() {
            return fail(ErrorKind::IllegalArgument, "No sources given".into());
        }
        let to = resolve_path(self, actor.effective, target, false)?;
        let write = Checks { target: Some(Access::WRITE), ..Checks::default() };
        check_access(actor.effective, &to, write)?;
        check_concat(&to.inodes)?;
        let inode = to.file()?;
        let Some(body) = inode.file() else {
            return Err(not_found("File", target).into());
        };
        if body.lease.is_some() {
            let message = format!("concat: target file {target} is under construction");
            return fail(ErrorKind::HadoopIllegalArgument, message);
        }
        let mut parts: Vec<Arc<Inode>> = Vec::with_capacity(sources.len());
        for path in sources {
            let source = self.concat_source(actor, &to, path)?;
            if let Some(file) =
                source.as_ref().filter(|it| !it.is_directory() && it.parent == inode.parent)
                && self.is_in_snapshot(file.id)?
            {
                let message = format!("Concat: the source file {path} is in snapshot");
                return fail(ErrorKind::Snapshot, message);
            }
            parts.push(verify_source(path, source.as_ref(), target, inode, body)?);
        }
        check_concat(&parts)?;
        let unique: HashSet<u64> = parts.iter().map(|part| part.id).collect();
        if unique.len() < sources.len() {
            let message = "concat: at least two of the source files are the same".into();
            return fail(ErrorKind::HadoopIllegalArgument, message);
        }

        let added: u64 = parts.iter().map(|part| part.usage().length).sum();
        let length = body.length + added;
        verify_contents(actor.settings, target, inode, &parts, length)?;
        if parts.iter().all(|part| part.is_inline()) {
            self.check_not_preparing(target, added)?;
        }
        let parity = parts.iter().chain([inode]).map(|file| file.parity()).sum();
        let delta = removal_of(&parts)
            .plus(Delta::resize(inode, length))
            .plus(Delta::parity(inode, parity));
        verify_quota(to.ancestors(), 0, delta)?;
        verify_total(to.ancestors(), delta)?;

        self.join_files(&ids(to.ancestors()), inode, &parts)?;
        self.emit(|_| Event::Append { path: target.into(), new_block: false });
        for path in sources {
            self.emit(|time_ms| Event::Unlink { path: path.clone(), time_ms });
        }
        self.emit(|time_ms| Event::Close { path: target.into(), length: None, time_ms });
        Ok(Reply::Done)
    }

    /// Moves the contents of `parts` to the end of `inode`, and removes them from its directory.
    pub(crate) fn join_files(
        &mut self,
        above: &[u64],
        inode: &Arc<Inode>,
        parts: &[Arc<Inode>],
    ) -> Result<(), RowsError> {
        let length = parts.iter().chain([inode]).map(|file| file.usage().length).sum();
        let mut blocks = inode.block_count();
        let mut content = Vec::new();
        for part in [inode].into_iter().chain(parts).filter(|part| part.is_inline()) {
            content.extend_from_slice(&self.content(part)?);
        }
        for part in parts {
            self.overlay.set_dentry(part.parent, part.name.as_bytes(), None)?;
            let emptied = self.move_blocks(part, inode.id, blocks)?;
            blocks += part.block_count();
            if part.xattrs > 0 && !self.in_format_1 {
                // Contents have a common limit, but attributes may be far larger.
                self.queue_reap(part.id)?;
            } else {
                self.purge(&emptied)?;
            }
        }
        let now = self.now();
        // There may be many directories above, so they are updated once for all sources.
        self.add_usage(above, removal_of(parts))?;
        let count = i32::try_from(parts.len()).unwrap_or(i32::MAX);
        self.touch_directory(inode.parent, -count, now)?;
        if blocks > 0 {
            self.add_usage(above, Delta::resize(inode, length))?;
            self.overlay.edit(inode.id)?.set_blocks(blocks, length)?;
            self.recount_parity(above, inode.id)?;
        } else {
            self.replace_content(above, inode, &content)?;
        }
        self.overlay.edit(inode.id)?.mtime = now;
        Ok(())
    }

    /// Finds a source, and checks that the caller may read and remove it.
    fn concat_source(
        &mut self,
        actor: &Actor<'_>,
        to: &ResolvedPath<'_>,
        path: &str,
    ) -> Result<Option<Arc<Inode>>, Failure> {
        let caller = actor.effective;
        let (Some(parent), Some((parent_path, name))) = (to.parent(), path::split(path)) else {
            return Ok(None);
        };
        let read_and_remove = Checks {
            target: Some(Access::READ),
            parent: Some(Access::WRITE),
            sticky: true,
            ..Checks::default()
        };
        if path::parent(to.path) != Some(parent_path) || caller.has_policies() {
            // Another directory fails in any case, with the error that these checks find. With
            // policies, the target may have been allowed without a traversal.
            let resolved = resolve_path(self, caller, path, false)?;
            check_access(caller, &resolved, read_and_remove)?;
            return Ok(resolved.target().cloned());
        }
        // The target is in the same directory, so traversal was checked before.
        let source = match self.overlay.dentry(parent.id, name.as_bytes())? {
            Some(entry) => self.overlay.inode(entry.child)?,
            None => None,
        };
        let entry =
            Subject::Entry { parent, inode: source.as_deref(), path: &mut || Ok(path.into()) };
        check_access(caller, entry, read_and_remove)?;
        Ok(source)
    }
}

fn removal_of(parts: &[Arc<Inode>]) -> Delta {
    parts.iter().fold(Delta::default(), |sum, part| sum.plus(Delta::of(part).negated()))
}

/// Checks that the contents fit together, and that the result is not too large.
fn verify_contents(
    settings: &Settings,
    path: &str,
    target: &Arc<Inode>,
    sources: &[Arc<Inode>],
    length: u64,
) -> Result<(), FsError> {
    let files = || [target].into_iter().chain(sources);
    if files().all(|file| file.is_inline()) {
        return verify_inline(settings, path, length);
    }
    if files().any(|file| file.is_inline() && file.usage().length > 0) {
        let message = "concat: some of the files are stored inline and others on DataNodes. Copy \
                       the inline ones first";
        return Err(FsError::new(ErrorKind::Unsupported, message));
    }
    let blocks: u32 = files().map(|file| file.block_count()).sum();
    if blocks > MAX_BLOCKS {
        let message = format!(
            "concat: {path} would have {blocks} blocks, and at most {MAX_BLOCKS} are allowed"
        );
        return Err(FsError::new(ErrorKind::HadoopIllegalArgument, message));
    }
    Ok(())
}

fn verify_source(
    path: &str,
    source: Option<&Arc<Inode>>,
    target_path: &str,
    target: &Inode,
    target_body: &FileBody,
) -> Result<Arc<Inode>, FsError> {
    let illegal = |message: String| FsError::new(ErrorKind::HadoopIllegalArgument, message);
    let inode = expect_file(path, source)?;
    if inode.parent != target.parent {
        return Err(illegal(format!(
            "Source file {path} is not in the same directory with the target {target_path}"
        )));
    }
    if inode.id == target.id {
        return Err(illegal(format!(
            "concat: the src file {path} is the same with the target file {target_path}"
        )));
    }
    let body = inode.file().filter(|f| f.lease.is_none() && f.length > 0);
    let Some(body) = body else {
        return Err(illegal(format!(
            "concat: source file {path} is invalid or empty or underConstruction"
        )));
    };
    if body.block_size > target_body.block_size {
        return Err(illegal(format!(
            "concat: source file {path} has preferred block size {} which is greater than the \
             target file's preferred block size {}",
            body.block_size, target_body.block_size
        )));
    }
    if body.striping() != target_body.striping() {
        return Err(illegal(format!(
            "concat: {path} and {target_path} have different erasure coding policy"
        )));
    }
    Ok(inode.clone())
}
