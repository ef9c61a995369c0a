//! Registers the checks of large trees, and ends those that other changes invalidate; see
//! [`crate::subtree`].

use std::sync::Arc;

use crate::batch::{Batch, RemovalCheck};
use crate::caller::Caller;
use crate::error::Failure;
use crate::features::DIFFERENCES;
use crate::inode::Inode;
use crate::permission::access::{Access, STICKY};
use crate::permission::{Checks, Subject, is_allowed};
use crate::reply::Reply;
use crate::rows::Rows;
use crate::state::SubtreeCheck;
use crate::subtree::check_below;
use crate::{keys, path};

/// Limit of registered checks. A new one ends the oldest.
const MAX_CHECKS: usize = 16;

/// How long a check lasts, ms of replicated time. A check expires only if its leader fails.
const LIFETIME_MS: i64 = 600_000;

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Checks whether the caller may remove everything below `top`.
    ///
    /// Returns a reply if the tree is too large to check it now. The command then ends with it.
    pub(crate) fn check_removal(
        &mut self,
        caller: &Caller,
        top: &Arc<Inode>,
        path: &str,
    ) -> Result<Option<Reply>, Failure> {
        if caller.superuser || self.removal_check == RemovalCheck::Finished(top.id) {
            return Ok(None);
        }
        if self.check_small_tree(caller, top, path)? {
            return Ok(None);
        }
        let check = match self.removal_check {
            RemovalCheck::SmallTree => None,
            RemovalCheck::Register | RemovalCheck::Finished(_) => {
                Some(self.register_subtree_check(caller, top.id))
            }
        };
        Ok(Some(Reply::SubtreeCheckRequired { check }))
    }

    /// Like [`Batch::check_removal`]. Returns false if the tree is too large.
    fn check_small_tree(
        &mut self,
        caller: &Caller,
        top: &Arc<Inode>,
        path: &str,
    ) -> Result<bool, Failure> {
        let mut left = if self.in_format_1 { u64::MAX } else { self.max_entries_in_apply };
        let may_skip = self.state.format.has(DIFFERENCES);
        if !may_skip && top.directory().is_some_and(|body| body.below.directories > left) {
            return Ok(false);
        }
        let mut go_on = || {
            let more = left > 0;
            left = left.saturating_sub(1);
            more
        };
        check_below(self, caller, top, path, &mut go_on)
    }

    fn register_subtree_check(&mut self, caller: &Caller, directory: u64) -> u64 {
        let id = self.new_id();
        let check = SubtreeCheck { id, directory, caller: caller.clone(), started_ms: self.now() };
        let checks = self.unexpired_checks();
        let dropped = (checks.len() + 1).saturating_sub(MAX_CHECKS);
        self.state.subtree_checks = checks.into_iter().skip(dropped).chain([check]).collect();
        id
    }

    /// Ends a check, and returns it if it was still registered.
    pub(crate) fn end_subtree_check(&mut self, id: u64) -> Option<SubtreeCheck> {
        let (ended, others): (Vec<_>, Vec<_>) =
            self.state.subtree_checks.iter().cloned().partition(|check| check.id == id);
        self.state.subtree_checks = others.into();
        ended.into_iter().next()
    }

    fn unexpired_checks(&self) -> Vec<SubtreeCheck> {
        let oldest = self.now().saturating_sub(LIFETIME_MS);
        let checks = self.state.subtree_checks.iter();
        checks.filter(|check| check.started_ms >= oldest).cloned().collect()
    }

    /// Updates the checks after `child` was added to the last of the directories `above`, which
    /// start with the root. `from`: the directories that were above a moved child before.
    pub(crate) fn entry_added(
        &mut self,
        above: &[u64],
        child: u64,
        from: &[u64],
    ) -> Result<(), Failure> {
        self.retain_checks(above, |batch, check| {
            let parent = above.last().copied().unwrap_or_default();
            let (Some(parent), Some(child)) =
                (batch.overlay.inode(parent)?, batch.overlay.inode(child)?)
            else {
                return Ok(false);
            };
            let caller = &check.caller;
            let path = path::join(&batch.path_of_chain(above)?, &child.name);
            let entry = Subject::Entry {
                parent: &parent,
                inode: Some(&child),
                path: &mut || Ok(path.clone()),
            };
            let remove = Checks { parent: Some(Access::ALL), sticky: true, ..Checks::default() };
            Ok(is_allowed(caller, entry, remove)
                && (from.contains(&check.directory)
                    || batch.check_small_tree(caller, &child, &path)?))
        })
    }

    /// Updates the checks after owner, permission or ACL of the last inode in `chain` changed. The
    /// chain starts with the root.
    pub(crate) fn access_changed(&mut self, chain: &[u64]) -> Result<(), Failure> {
        self.retain_checks(chain, |batch, check| {
            let [.., id] = *chain else { return Ok(false) };
            let Some(inode) = batch.overlay.inode(id)? else { return Ok(false) };
            let caller = &check.caller;
            if inode.directory().is_some_and(|body| body.children > 0) {
                // Finding the entries that a sticky bit protects would take a walk.
                let open = inode.permission & STICKY == 0 || *inode.owner == *caller.user;
                let subject =
                    Subject::Inode { inode: &inode, path: &mut || batch.path_of_chain(chain) };
                if !open || !is_allowed(caller, subject, Checks::on_target(Access::ALL)) {
                    return Ok(false);
                }
            }
            if id == check.directory {
                return Ok(true);
            }
            let Some(parent) = batch.overlay.inode(inode.parent)? else { return Ok(false) };
            let path = &mut || batch.path_of_chain(chain);
            let entry = Subject::Entry { parent: &parent, inode: Some(&inode), path };
            Ok(is_allowed(caller, entry, Checks { sticky: true, ..Checks::default() }))
        })
    }

    /// The path of the last inode in `chain`, which starts with the root.
    fn path_of_chain(&mut self, chain: &[u64]) -> Result<String, Failure> {
        let mut names = Vec::new();
        for &id in chain.iter().skip(1) {
            let missing = || keys::corrupt(&keys::inode(id), "missing".into());
            names.push(self.overlay.inode(id)?.ok_or_else(missing)?.name.clone());
        }
        Ok(format!("/{}", names.join("/")))
    }

    /// Ends the checks of directories in `chain` for which `keep` returns false or an error for the
    /// caller.
    fn retain_checks(
        &mut self,
        chain: &[u64],
        mut keep: impl FnMut(&mut Self, &SubtreeCheck) -> Result<bool, Failure>,
    ) -> Result<(), Failure> {
        if self.state.subtree_checks.is_empty() {
            return Ok(());
        }
        let mut kept = Vec::new();
        for check in self.unexpired_checks() {
            let stays = !chain.contains(&check.directory)
                || match keep(self, &check) {
                    Err(Failure::Fs(_)) => false,
                    other => other?,
                };
            if stays {
                kept.push(check);
            }
        }
        if kept.len() < self.state.subtree_checks.len() {
            self.state.subtree_checks = kept.into();
        }
        Ok(())
    }
}
