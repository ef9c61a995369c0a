//! Finds the users and directories that are above a limit.

use std::cmp::Reverse;

use super::accounts::{Account, Holder};
use super::{UserLimit, max_snapshots};
use crate::error::RowsError;
use crate::keys::{self, ACCOUNT_PREFIX};
use crate::path::MAX_PATH_DEPTH;
use crate::path::reserved::{BY_ID, path_within};
use crate::path::resolve::Committed;
use crate::rows::Rows;
use crate::snapshots::keys::Section;
use crate::view::View;

/// So many holders are reported for each limit.
const MAX_REPORTED: usize = 3;

/// A directory with a longer path is named by its id.
const MAX_PATH_BYTES: usize = 512;

/// A holder that is above a limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Excess {
    pub limit: UserLimit,
    /// "user NAME" or "directory PATH".
    pub holder: String,
    /// What `used` counts.
    pub unit: &'static str,
    pub used: u64,
    pub allowed: u64,
    /// Whether the limit refuses calls.
    pub is_enforced: bool,
}

fn path_of<R: Rows + ?Sized>(rows: &R, id: u64) -> Result<Option<String>, RowsError> {
    path_within(&mut Committed(rows), id, MAX_PATH_DEPTH)
}

fn name_of<R: Rows + ?Sized>(rows: &R, holder: &Holder) -> Result<String, RowsError> {
    Ok(match holder {
        Holder::User(name) => format!("user {}", name.escape_debug()),
        Holder::Snapshots(id) => match path_of(rows, *id)? {
            Some(path) if path.len() <= MAX_PATH_BYTES => {
                format!("directory {}", path.escape_debug())
            }
            _ => format!("directory {BY_ID}{id}"),
        },
    })
}

/// Returns the largest holders above each limit at the cluster time `now_ms`. It reads all accounts.
///
/// # Errors
/// If rows cannot be read.
pub fn excesses<R: Rows + ?Sized>(rows: &R, now_ms: i64) -> Result<Vec<Excess>, RowsError> {
    use UserLimit::{Events, InlineBytes, OpenFiles, Snapshots};
    let (view, state) = (View::new(rows)?, rows.state()?);
    let Some(settings) = rows.settings()?.into_owned() else { return Ok(Vec::new()) };
    let mut largest = UserLimit::ALL.map(|_| Vec::new());
    let mut note = |limit: UserLimit, holder: &Holder, used: u64, allowed: u64| {
        let is_exempt = || matches!(holder, Holder::User(name) if settings.caller(name).superuser);
        if used > allowed && !is_exempt() {
            let list = &mut largest[limit as usize];
            list.push((Reverse(used), holder.clone(), allowed));
            list.sort();
            list.truncate(MAX_REPORTED);
        }
    };
    view.scan_while(ACCOUNT_PREFIX, ACCOUNT_PREFIX, |key, value| {
        let holder = Holder::of_key(key).ok_or_else(|| keys::corrupt(key, "no holder".into()))?;
        let account: Account = keys::decode(key, value)?;
        note(OpenFiles, &holder, account.open_files, OpenFiles.value(&settings));
        note(InlineBytes, &holder, account.inline_bytes, InlineBytes.value(&settings));
        if settings.events.is_some() {
            let allowed = Events.value(&settings);
            note(Events, &holder, account.event_bytes_at(now_ms, allowed), allowed);
        }
        Ok(true)
    })?;
    let (prefix, mut roots, least) =
        (Section::Roots.prefix(), Vec::new(), Snapshots.value(&settings));
    if u64::from(view.snapshot_counts()?.snapshots) > least {
        view.scan_while(&prefix, &prefix, |key, _| {
            roots.extend(keys::trailing_id(key));
            Ok(true)
        })?;
    }
    for id in roots {
        let count = rows.inode(id)?.map_or(0, |root| u64::from(root.snapshots.get().snapshots));
        if count > least {
            let allowed = max_snapshots(&settings, &path_of(rows, id)?.unwrap_or_default());
            note(Snapshots, &Holder::Snapshots(id), count, allowed);
        }
    }
    let mut found = Vec::new();
    for (limit, list) in UserLimit::ALL.into_iter().zip(largest) {
        let is_enforced = limit.is_enforced(&settings, &state);
        for (Reverse(used), holder, allowed) in list {
            found.push(Excess {
                limit,
                holder: name_of(rows, &holder)?,
                unit: match (limit, &holder) {
                    (InlineBytes, Holder::Snapshots(_)) => "bytes of inline files in snapshots",
                    _ => limit.unit(),
                },
                used,
                allowed,
                is_enforced,
            });
        }
    }
    Ok(found)
}
