//! The reasons for which a check fails, and HDFS's message for each.

use super::access::Access;
use super::request::{Step, Subject};
use super::{access_control, symbolic};
use crate::caller::Caller;
use crate::error::{ErrorKind, Failure, FsError};
use crate::inode::Inode;

pub(super) enum Denial<'a> {
    /// A file is among the ancestors.
    NotDirectory(Step<'a>, ErrorKind),
    /// The caller must own a path that does not exist.
    Missing,
    Sticky {
        parent: Step<'a>,
        target: Step<'a>,
    },
    Access(Step<'a>, Access),
    NotOwner(Step<'a>),
}

impl Denial<'_> {
    /// Returns the error for the client. Fails if the path cannot be read.
    #[cold]
    pub fn explain(self, caller: &Caller, mut subject: Subject<'_>) -> Result<FsError, Failure> {
        Ok(match self {
            Self::NotDirectory(file, kind) => {
                FsError::new(kind, format!("{} (is not a directory)", subject.path_of(file)?))
            }
            Self::Missing => {
                let message = format!("Directory/File does not exist {}", subject.path()?);
                FsError::new(ErrorKind::FileNotFound, message)
            }
            Self::Sticky { parent, target } => {
                let (path, above) = (subject.path_of(target)?, subject.path_of(parent)?);
                sticky_error(caller, target.inode, &path, parent.inode, &above)
            }
            Self::Access(step, access) => {
                denied(caller, step.inode, access, &subject.path_of(step)?)
            }
            Self::NotOwner(target) => access_control(format!(
                "Permission denied. user={} is not the owner of inode={}",
                caller.user,
                subject.path_of(target)?
            )),
        })
    }
}

/// Describes an inode for messages, such as `hdfs:supergroup:drwxr-xr-x`.
fn describe(inode: &Inode) -> String {
    let kind = if inode.is_directory() { 'd' } else { '-' };
    format!("{}:{}:{kind}{}", inode.owner, inode.group, symbolic(inode.permission))
}

/// The error for missing rights on an inode that the caller knows as `path`.
pub(crate) fn denied(caller: &Caller, inode: &Inode, access: Access, path: &str) -> FsError {
    access_control(format!(
        "Permission denied: user={}, access={access}, inode=\"{path}\":{}{}",
        caller.user,
        describe(inode),
        caller.note_on_groups()
    ))
}

fn sticky_error(
    caller: &Caller,
    child: &Inode,
    child_path: &str,
    parent: &Inode,
    parent_path: &str,
) -> FsError {
    access_control(format!(
        "Permission denied by sticky bit: user={}, path=\"{child_path}\":{}, \
         parent=\"{parent_path}\":{}",
        caller.user,
        describe(child),
        describe(parent)
    ))
}
