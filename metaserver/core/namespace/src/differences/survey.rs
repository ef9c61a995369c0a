//! Finds the marks of [`crate::differences`] after a raise to format 4, an import or a restore.
//!
//! The leader reads all inodes once, range by range, and proposes what it finds. Commands mark
//! their changes meanwhile. Removals trust the marks only when the survey is complete.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};

use crate::differences::{Differences, SurveyStep};
use crate::error::RowsError;
use crate::features::DIFFERENCES;
use crate::inode::Inode;
use crate::keys::{self, table};
use crate::path::resolve::{Committed, Tree};
use crate::restrictions::Action;
use crate::rows::Rows;
use crate::view::View;

/// Limit of [`SurveyStep::found`], so that a step is applied quickly.
const MAX_FOUND: usize = 256;

/// The inode id at which the survey continues; `None`: it is complete.
pub(crate) fn position(tree: &mut impl Tree) -> Result<Option<u64>, RowsError> {
    Ok(tree.row(keys::SURVEY_KEY)?.unwrap_or(Some(0)))
}

/// The inode id at which the leader must continue the survey now, if any.
///
/// # Errors
/// If rows cannot be read.
pub fn pending<R: Rows + ?Sized>(view: &View<'_, R>) -> Result<Option<u64>, RowsError> {
    if !view.format().has(DIFFERENCES) || !view.allows(Action::CleanUp)? {
        return Ok(None);
    }
    position(&mut Committed(view.rows()))
}

/// Reads up to `max_inodes` inodes for the next step; `None`: no step is [`pending`].
///
/// # Errors
/// If rows cannot be read.
pub fn next_step<R: Rows + ?Sized>(
    rows: &R,
    max_inodes: usize,
) -> Result<Option<SurveyStep>, RowsError> {
    let Some(from) = pending(&View::new(rows)?)? else { return Ok(None) };
    let (directories, mut next) = directories(rows, from, max_inodes)?;
    let mut found = BTreeMap::<u64, Differences>::new();
    for scanned in directories {
        if found.len() == MAX_FOUND {
            next = Some(scanned.id);
            break;
        }
        // The scan lacks a large ACL. Other inodes are not read again, which would fill the cache.
        let lacks_acl = scanned.acl.as_deref().is_some_and(<[_]>::is_empty);
        let whole = if lacks_acl { rows.inode(scanned.id)? } else { Some(scanned.into()) };
        let Some(directory) = whole else { continue };
        let Some(parent) = rows.inode(directory.parent)? else { continue };
        let differences = Differences::between(&parent, &directory);
        if differences != Differences::NONE {
            let mark = found.entry(parent.id).or_default();
            *mark = mark.with(differences);
        }
    }
    Ok(Some(SurveyStep { from, next, found: found.into_iter().collect() }))
}

/// Returns the directories among up to `limit` inodes, and the id of the next inode.
fn directories<R: Rows + ?Sized>(
    rows: &R,
    from: u64,
    limit: usize,
) -> Result<(Vec<Inode>, Option<u64>), RowsError> {
    let (mut found, mut count, mut next) = (Vec::new(), 0, Ok(None));
    rows.scan(&[table::INODE], Bound::Included(&keys::inode(from)), &mut |key, value| {
        match keys::decode::<Inode>(key, value) {
            Ok(inode) if count < limit => {
                count += 1;
                found.extend(inode.is_directory().then_some(inode));
                ControlFlow::Continue(())
            }
            last => {
                next = last.map(|inode| Some(inode.id));
                ControlFlow::Break(())
            }
        }
    })?;
    Ok((found, next?))
}
