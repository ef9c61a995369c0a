//! Brings a kept tree back, or a part of it. As with a rename, its size does not affect the cost.

mod keep;

use std::sync::Arc;

use crate::batch::{Actor, Batch};
use crate::differences::Differences;
use crate::error::{ErrorKind, Failure};
use crate::events::ops::created;
use crate::inode::Inode;
use crate::ops::mkdirs::{Leaf, Mode, verify_insert};
use crate::ops::{fail, ids};
use crate::path;
use crate::path::resolve::{ResolvedPath, lookup_path, not_found, resolve_path};
use crate::permission::check_superuser;
use crate::quota::usage::{Delta, verify_quota, verify_total};
use crate::reply::Reply;
use crate::rows::Rows;
use crate::undelete::Undelete;
use crate::undelete::kept_trees::{self, Part};
use crate::zones::rules::check_undelete;

/// A parent whose former rights are unknown may have been all that protected the tree.
const PARENT_MODE: Mode = (0o700, None);

/// Checks that `inode` can get the path `to`. Returns the number of missing parents.
fn verify_target(
    actor: &Actor<'_>,
    to: &ResolvedPath<'_>,
    inode: &Inode,
    create_parents: bool,
) -> Result<usize, Failure> {
    let (target, missing) = (to.path, to.names.len().saturating_sub(to.inodes.len()));
    path::check_length("undelete", target)?;
    if to.target().is_some() {
        let message = format!("{target} already exists. Move it away, or choose another target");
        return fail(ErrorKind::FileAlreadyExists, message);
    }
    if missing > 0 && !create_parents {
        let message = format!(
            "The parent of {target} does not exist. Undelete or create it first, or choose \
             another target"
        );
        return fail(ErrorKind::FileNotFound, message);
    }
    let added = Delta::of(inode).plus(Delta { directories: missing as i64, ..Delta::default() });
    verify_quota(to.ancestors(), 0, added)?;
    verify_total(to.ancestors(), added)?;
    verify_insert(actor.settings, to, &Leaf::Directory, false)?;
    Ok(missing)
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn undelete(
        &mut self,
        actor: &Actor<'_>,
        request: &Undelete,
    ) -> Result<Reply, Failure> {
        check_superuser(actor.caller, Some("undelete"))?;
        let (id, (former, target)) = (request.id, request.normal_paths()?);
        let deletion = self.existing_deletion(id)?;
        let former = former.as_ref().unwrap_or(&deletion.path);
        let Some(Part { above, inode }) = kept_trees::find(self, &deletion, former)? else {
            let message = format!("Deletion {id} of {} does not contain {former}", deletion.path);
            return fail(ErrorKind::FileNotFound, message);
        };
        let target = target.as_ref().unwrap_or(former);
        let to = resolve_path(self, actor.effective, target, true)?;
        let missing = verify_target(actor, &to, &inode, request.create_parents)?;
        Self::verify_not_nested(&inode, to.ancestors(), ("undelete", former, target))?;
        // What comes back from a trash loses the start of its path.
        let known = if former.ends_with(target) { missing.min(above.len()) } else { 0 };
        let originals = &above[above.len() - known..];
        // A zone brings its own key, and its former surroundings may be gone.
        if !inode.is_zone() {
            let had = self.zone_key(&above)?.or_else(|| deletion.zone.clone());
            let gets = self.zone_key(originals)?.or(self.zone_key(to.ancestors())?);
            check_undelete((former.as_str(), had), (target.as_str(), gets))?;
        }

        if above.is_empty() {
            self.forget_deletion(id, &inode)?;
        } else {
            self.unlink(&ids(&above), &inode)?;
            self.edit_kept_totals(|totals| totals.add(Delta::of(&inode).negated()))?;
        }
        if let Some(parent) = path::parent(target).filter(|_| missing > 0) {
            self.create_parents(actor, parent, originals)?;
        }
        self.attach(&inode, target)?;
        self.block_changes.has_undeleted = true;
        Ok(Reply::Done)
    }

    /// Creates the missing directories of `path`. The last ones get the rights, the zones and the
    /// erasure coding policies of `originals`.
    fn create_parents(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        originals: &[Arc<Inode>],
    ) -> Result<(), Failure> {
        let resolved = lookup_path(self, path)?;
        self.insert(actor, resolved, PARENT_MODE, PARENT_MODE, Leaf::Directory)?;
        let made = lookup_path(self, path)?;
        let mut chain = made.inodes.clone();
        let chain_ids = ids(&chain);
        for (index, original) in (chain.len() - originals.len()..).zip(originals) {
            if original.is_zone() {
                let value = self.key_value(original)?;
                self.make_zone(chain_ids[index], &made.path_of(index), value)?;
                self.copy_key_date(original.id, chain_ids[index])?;
            }
            if let scheme @ Some(_) = original.scheme() {
                self.store_scheme(chain_ids[index], &made.path_of(index), scheme)?;
            }
            let copy = self.overlay.edit(chain_ids[index])?;
            copy.owner = original.owner.clone();
            copy.group = original.group.clone();
            copy.permission = original.permission;
            copy.acl = original.acl.clone();
            chain[index] = Arc::new(copy.clone());
            let parent = &chain[index - 1];
            self.mark(parent.id, Differences::between(parent, &chain[index]))?;
            self.access_changed(&chain_ids[..=index])?;
        }
        Ok(())
    }

    /// Gives an unlinked inode a free path whose parent exists.
    fn attach(&mut self, inode: &Inode, path: &str) -> Result<(), Failure> {
        let to = lookup_path(self, path)?;
        let parent = to.parent().ok_or_else(|| not_found("Parent", path))?;
        let above = ids(to.ancestors());
        self.add_usage(&above, Delta::of(inode))?;
        self.touch_directory(parent.id, 1, self.now())?;
        let moved = self.link_at(inode.id, parent.id, to.name())?;
        self.mark_moved(parent, &moved)?;
        self.queue_tiers(moved.id)?;
        self.emit(|time_ms| created(path.into(), &moved, time_ms, false));
        self.entry_added(&above, moved.id, &[])
    }
}
