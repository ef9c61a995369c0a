//! Checks the callers that name a file or a block by its id, in a secure cluster.
//!
//! HDFS asks a writer only for the name of its lease, which error messages show to every user. Here
//! the caller must also own the file, or have the permission.

use metafs_frontend::CommittedView;
use metafs_namespace::access::Access;
use metafs_namespace::{Caller, ErrorKind, Failure, FsError};

use crate::call::Call;
use crate::error::RpcError;

/// What a request names.
#[derive(Clone, Copy)]
pub(crate) enum Subject<'a> {
    /// The path is the one that the client knows. The file may have been renamed.
    File {
        path: &'a str,
        inode: u64,
    },
    Block(u64),
}

/// Returns an error unless the caller owns the file of `subject`, or has `access` to it.
pub(crate) async fn require(
    call: &Call<'_>,
    subject: Subject<'_>,
    access: Access,
) -> Result<(), RpcError> {
    if !call.backend().security().is_on() {
        return Ok(());
    }
    let caller = call.caller()?;
    // Only an error needs a ReadIndex.
    if call.backend().fetch(|view| check(view, &caller, subject, access)).await.is_ok() {
        return Ok(());
    }
    Box::pin(call.read_active(|view, caller| check(view, caller, subject, access))).await
}

/// Like [`require`], inside a query.
pub(crate) fn check(
    view: &CommittedView<'_>,
    caller: &Caller,
    subject: Subject<'_>,
    access: Access,
) -> Result<(), Failure> {
    let name = || match subject {
        Subject::File { path, inode } => format!("{path} (inode {inode})"),
        Subject::Block(id) => format!("blk_{}", id.cast_signed()),
    };
    let missing =
        || FsError::new(ErrorKind::FileNotFound, format!("File does not exist: {}", name()));
    let inode = match subject {
        Subject::File { inode, .. } => inode,
        Subject::Block(id) => view.block_by_id(id)?.ok_or_else(missing)?.file,
    };
    // The owner may write a file that it has created without the permission to write. For a file
    // that does not exist, a superuser gets the error of the operation itself.
    if view.has_owner_rights(caller, inode, access)?
        || (caller.superuser && view.rows().inode(inode)?.is_none())
    {
        return Ok(());
    }
    // A reader may have the block from a snapshot. No user writes to one.
    let path = match subject {
        Subject::Block(_) if access == Access::READ => view.visible_path(inode)?,
        _ => view.short_path_of(inode)?,
    };
    match view.check_access(caller, &path.ok_or_else(missing)?, access.bits()) {
        // Its message has the path, which the caller may not know.
        Err(Failure::Fs(cause)) => {
            let user = &caller.user;
            let message = format!("Permission denied: user={user}, access={access}, {}", name());
            Err(FsError::new(ErrorKind::AccessControl, message)
                .naming_policy(cause.denying_policy())
                .into())
        }
        result => result,
    }
}
