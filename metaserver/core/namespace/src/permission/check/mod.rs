//! Decides every request for access to an inode.

mod mode;
#[cfg(test)]
mod tests;

use self::mode::{covers_tree, has_access, sticky_violated};
use super::access::Access;
use super::denial::Denial;
use super::request::{Checks, PathChain, Step, Subject};
use crate::caller::Caller;
use crate::error::{ErrorKind, Failure};

/// Checks the traversal of a path, and everything in `want`.
///
/// # Errors
/// AccessControl; ParentNotDirectory (see [`Checks::create`]); FileNotFound if the caller must own
/// a path that does not exist.
#[inline]
pub(crate) fn check_access<'a>(
    caller: &Caller,
    subject: impl Into<Subject<'a>>,
    want: Checks,
) -> Result<(), Failure> {
    let subject = subject.into();
    match decide(caller, &subject, want) {
        Ok(()) => Ok(()),
        Err(denial) => Err(denial.explain(caller, subject)?.into()),
    }
}

/// Like [`check_access`], without the cost of a message.
#[inline]
pub(crate) fn is_allowed(caller: &Caller, subject: Subject<'_>, want: Checks) -> bool {
    decide(caller, &subject, want).is_ok()
}

/// Finds the first reason to refuse, in the order of `FSPermissionChecker.checkPermission`.
fn decide<'a>(caller: &Caller, subject: &Subject<'a>, want: Checks) -> Result<(), Denial<'a>> {
    if let Subject::Path(chain) = subject {
        traverse(caller, *chain, want.create)?;
    }
    let target = subject.step(0);
    if want.owner && target.is_none() {
        return Err(Denial::Missing);
    }
    if caller.superuser {
        return Ok(());
    }
    let parent = subject.step(1);
    if let (true, Some(parent), Some(target)) = (want.sticky, parent, target)
        && sticky_violated(caller, parent.inode, target.inode)
    {
        return Err(Denial::Sticky { parent, target });
    }
    for needed in
        [(subject.ancestor(), want.ancestor), (parent, want.parent), (target, want.target)]
    {
        if let (Some(step), Some(access)) = needed {
            require(caller, step, access)?;
        }
    }
    let Some(target) = target else { return Ok(()) };
    if want.below.is_some_and(|mark| !covers_tree(caller, target.inode, mark)) {
        return Err(Denial::Access(target, Access::ALL));
    }
    if want.owner && *caller.user != *target.inode.owner {
        return Err(Denial::NotOwner(target));
    }
    Ok(())
}

/// Checks that each ancestor is a directory and grants EXECUTE
/// (`FSPermissionChecker.checkTraverse`). Superusers do not need EXECUTE.
fn traverse<'a>(caller: &Caller, chain: PathChain<'a>, create: bool) -> Result<(), Denial<'a>> {
    for step in chain.ancestors() {
        if !step.inode.is_directory() {
            let kind =
                if create { ErrorKind::ParentNotDirectory } else { ErrorKind::AccessControl };
            return Err(Denial::NotDirectory(step, kind));
        }
        if !caller.superuser {
            require(caller, step, Access::EXECUTE)?;
        }
    }
    Ok(())
}

fn require<'a>(caller: &Caller, step: Step<'a>, access: Access) -> Result<(), Denial<'a>> {
    if has_access(caller, step.inode, access) { Ok(()) } else { Err(Denial::Access(step, access)) }
}
