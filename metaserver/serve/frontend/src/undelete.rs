//! Translates the requests about deleted trees, for the admin API and the web page.
//!
//! Nothing here checks permissions: only superusers may get the results.

use metafs_namespace::undelete::{Kept, KeptFilter, KeptTotals, Release, Undelete, before_trash};
use metafs_namespace::{ErrorKind, Failure, FsError, Mutation, Reply, RowsError, path};
use metafs_types::{
    DeletedTree, DeletionSearch, Deletions, ReleaseRequest, Released, UndeleteRequest,
    UndeleteStatus,
};

use crate::backend::CommittedView;

/// Entries of a page. With the longest paths, it still fits into a response of the admin API.
const PAGE: usize = 50;

/// Returns the sum of what is kept; `None`: nothing, and undelete is off.
///
/// # Errors
/// If rows cannot be read.
pub fn status(view: &CommittedView<'_>) -> Result<Option<UndeleteStatus>, RowsError> {
    let retention = view.settings().and_then(|settings| settings.undelete_retention());
    let KeptTotals { deletions, usage, .. } = view.kept_totals()?;
    let status = UndeleteStatus {
        retention_ms: retention.unwrap_or_default().as_millis() as u64,
        deletions,
        files: usage.files,
        directories: usage.directories,
        bytes: usage.length,
        space_bytes: usage.space,
        oldest_ms: view.oldest_kept_ms()?,
    };
    Ok((retention.is_some() || deletions > 0).then_some(status))
}

/// Returns one page, with bounded work.
///
/// # Errors
/// InvalidPath; Retriable during a restore.
pub fn search(view: &CommittedView<'_>, search: DeletionSearch) -> Result<Deletions, Failure> {
    let DeletionSearch { path, user, since_ms, until_ms, cursor } = search;
    let path = path.map(path::normalize).transpose()?;
    let page = view.list_kept(&KeptFilter { path, user, since_ms, until_ms }, cursor, PAGE)?;
    Ok(Deletions { entries: page.entries.into_iter().map(describe).collect(), next: page.next })
}

/// Returns the tree that a request means, and the mutation that brings it back.
///
/// # Errors
/// InvalidPath; FileNotFound if it is not kept.
pub fn plan_undelete(
    view: &CommittedView<'_>,
    UndeleteRequest { id, path, target, create_parents }: UndeleteRequest,
) -> Result<(DeletedTree, Mutation), Failure> {
    let path = path.map(path::normalize).transpose()?;
    let mut tree = find(view, id, path.as_deref())?;
    if let Some(target) = target {
        tree.target = path::normalize_new(&target)?;
    }
    let target = Some(tree.target.clone());
    Ok((tree, Mutation::Undelete(Undelete { id, path, target, create_parents })))
}

/// Returns the path for the audit log, and the mutation.
///
/// # Errors
/// FileNotFound for an id that is not kept.
pub fn plan_release(
    view: &CommittedView<'_>,
    request: ReleaseRequest,
) -> Result<(String, Mutation), Failure> {
    let (path, release) = match request {
        ReleaseRequest::Id(id) => (find(view, id, None)?.path, Release::One(id)),
        ReleaseRequest::UntilMs(ms) => ("/".to_owned(), Release::Until(ms)),
    };
    Ok((path, Mutation::Release(release)))
}

/// Reads the reply to the mutation of [`plan_release`].
pub fn released(reply: &Reply) -> Released {
    match *reply {
        Reply::Progress { done, more } => Released { deletions: done.into(), more },
        _ => Released::default(),
    }
}

fn find(view: &CommittedView<'_>, id: u64, path: Option<&str>) -> Result<DeletedTree, Failure> {
    if let Some(kept) = view.kept(id, path)? {
        return Ok(describe(kept));
    }
    let message = match view.kept(id, None)?.zip(path) {
        Some((whole, path)) => format!("Deletion {id} of {} does not contain {path}", whole.path),
        None => format!("Deletion {id} is not kept. It may be undeleted, released or expired"),
    };
    Err(FsError::new(ErrorKind::FileNotFound, message).into())
}

fn describe(Kept { id, deletion, expires_ms, path, owner, usage, .. }: Kept) -> DeletedTree {
    DeletedTree {
        id,
        part_of: Some(deletion.path).filter(|whole| *whole != path),
        // In the trash, it would soon be deleted again.
        target: before_trash(&path).unwrap_or(&path).to_owned(),
        path,
        cause: deletion.cause,
        user: deletion.user,
        deleted_ms: deletion.time_ms,
        expires_ms,
        owner,
        files: usage.files,
        directories: usage.directories,
        bytes: usage.length,
        space_bytes: usage.space,
    }
}
