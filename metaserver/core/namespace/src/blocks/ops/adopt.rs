//! Replaces the content of an inline file by blocks with the same bytes.
//!
//! The leader has written the blocks as those of a temporary file. So they have an owner at all
//! times, and the inline file stays as it is if the leader fails.

use crate::batch::{Actor, Batch};
use crate::command::{Adoption, content_digest};
use crate::error::{ErrorKind, Failure};
use crate::features::UNTIMED_MOVES;
use crate::inode::ROOT;
use crate::keys;
use crate::ops::leases::OpenAttempt;
use crate::ops::{fail, ids};
use crate::path::resolve::{not_found, resolve_path};
use crate::reply::Reply;
use crate::rows::Rows;
use crate::undelete::is_temporary_name;

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Returns the least modification time of a directory that gains or loses an entry.
    pub(crate) fn time_of_entry(&self, directory: u64, name: &str) -> i64 {
        let is_untimed =
            directory == ROOT && is_temporary_name(name) && self.state.format.has(UNTIMED_MOVES);
        if is_untimed { i64::MIN } else { self.now() }
    }

    pub(crate) fn adopt_blocks(
        &mut self,
        actor: &Actor<'_>,
        adoption: &Adoption,
    ) -> Result<Reply, Failure> {
        let Adoption { path, inode: id, digest, temporary, holder, last } = adoption;
        let resolved = resolve_path(self, actor.effective, path, false)?;
        let inode = resolved.file()?;
        if inode.id != *id || !inode.is_inline() || content_digest(&self.content(inode)?) != *digest
        {
            return fail(ErrorKind::Io, format!("{path} has changed meanwhile"));
        }
        let former_holder = self.check_open(OpenAttempt::Append, path, inode, holder)?;
        let (ancestors, _) = self.check_lease(path, *temporary, holder)?;
        let length = inode.usage().length;
        // The last block counts only after its commit.
        let written = self.overlay.inode(*temporary)?;
        let committed = written.as_ref().map_or(0, |file| file.usage().length);
        if written.is_some_and(|file| file.striping().is_some()) {
            return fail(ErrorKind::Io, format!("The blocks for {path} are striped"));
        }
        if committed.saturating_add(last.length) != length {
            return fail(ErrorKind::Io, format!("The blocks for {path} have another length"));
        }

        self.complete_blocks(path, *temporary, holder, Some(*last))?;
        let source = self.overlay.inode(*temporary)?.ok_or_else(|| not_found("File", path))?;
        if let Some(former) = former_holder {
            self.close_file(&former, *id)?;
        }
        self.unlink(&ids(&ancestors), &source)?;
        let emptied = self.move_blocks(&source, *id, 0)?;
        self.purge(&emptied)?;
        self.overlay.set_raw(&keys::content(*id), None)?;
        self.overlay.edit(*id)?.set_blocks(source.block_count(), length)?;
        Ok(Reply::Done)
    }
}
