//! Keeps one user's events from pushing all others out of the log.
//!
//! A stated limit counts all of a user's events. The default counts only what makes an event large,
//! because only an administrator can tell a flood of usual events from a busy job.
//!
//! Above the limit, a call whose events may count fails. Deletions, moves to the trash, closes and
//! reads must not, so their large events name the directory by its id. They cannot be paid for in
//! advance, because a rename with short paths lengthens any number of long ones.

use super::UserLimit;
use super::accounts::Holder;
use crate::batch::Batch;
use crate::command::Mutation;
use crate::error::RowsError;
use crate::events::Event;
use crate::inode::ROOT;
use crate::path::reserved::BY_ID;
use crate::path::{is_reserved, is_too_long};
use crate::rows::Rows;
use crate::undelete::within_trash;

/// So many bytes of each event do not count for the default. Usual events are far smaller.
const FREE_EVENT_BYTES: usize = 2048;
/// The most that an event takes in the log beside its [`Event::variable_bytes`].
const FIXED_EVENT_BYTES: usize = 64;

/// How many times the limit a user may have reached for this mutation. `None`: it never waits.
pub(super) fn allowed_multiple(mutation: &Mutation, counts_all: bool) -> Option<u64> {
    match mutation {
        // A move to the trash needs directories, but they could be made and deleted without end.
        Mutation::Mkdirs { path, .. } if within_trash(path).is_some() => counts_all.then_some(2),
        _ => waits_for_events(mutation, counts_all).then_some(1),
    }
}

/// Whether the events of a mutation may count, and it neither deletes data nor finishes a write.
fn waits_for_events(mutation: &Mutation, counts_all: bool) -> bool {
    let may_count = |other_bytes: usize| {
        counts_all
            || mutation.paths().map(String::len).sum::<usize>() + other_bytes > FREE_EVENT_BYTES
            || mutation.has_reserved_path()
    };
    match mutation {
        Mutation::Rename { src, dst, .. } if within_trash(dst).is_some() => {
            may_count(0) && (within_trash(src).is_some() || is_reserved(src) || is_too_long(src))
        }
        Mutation::SetXAttr { name, value, .. } => may_count(name.name.len() + value.len()),
        Mutation::Mkdirs { .. }
        | Mutation::PutFile { .. }
        | Mutation::Create { .. }
        | Mutation::Append { .. }
        | Mutation::AppendNewBlock { .. }
        | Mutation::Rename { .. }
        | Mutation::Truncate { length: 1.., .. }
        | Mutation::SetPermission { .. }
        | Mutation::SetOwner { .. }
        | Mutation::SetTimes { .. }
        | Mutation::SetReplication { .. }
        | Mutation::SetEcPolicy { .. }
        | Mutation::RemoveXAttr { .. } => may_count(0),
        Mutation::Concat { target, .. } => counts_all || target.len() > FREE_EVENT_BYTES,
        // The request does not tell the size of these events.
        Mutation::ModifyAcl { .. } | Mutation::Undelete(_) => true,
        _ => false,
    }
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Counts the command's events from the position `first` on for `user`.
    ///
    /// `is_superuser` is `None` if the user is not the caller, but the owner of a file. Only
    /// large events count then, because others can cause them.
    #[inline]
    pub(crate) fn count_events(
        &mut self,
        user: &str,
        is_superuser: Option<bool>,
        first: usize,
    ) -> Result<(), RowsError> {
        if self.state.census.is_none() || self.events.len() <= first {
            return Ok(());
        }
        let counts_all = is_superuser == Some(false)
            && self.settings.as_ref().is_some_and(|all| all.max_event_bytes_per_user.is_some());
        let is_large = self.counted_bytes(first, false) > 0;
        if !counts_all && !is_large {
            return Ok(());
        }
        let Some(settings) = self.settings.clone() else { return Ok(()) };
        let (limit, holder) = (UserLimit::Events, Holder::User(user.into()));
        let (now_ms, most) = (self.now(), limit.value(&settings));
        if is_large
            && limit.is_enforced(&settings, &self.state)
            && !is_superuser.unwrap_or_else(|| settings.caller(user).superuser)
            && self.account(holder.clone())?.event_bytes_at(now_ms, most) > most
        {
            self.name_directories_by_id(first)?;
        }
        let bytes = self.counted_bytes(first, counts_all);
        self.account(holder)?.add_event_bytes(bytes, now_ms, most);
        Ok(())
    }

    /// Counts the events of a command without a caller for the owner of the file `id`.
    pub(crate) fn count_events_of_file(&mut self, id: u64, first: usize) -> Result<(), RowsError> {
        self.overlay.inode(id)?.map_or(Ok(()), |file| self.count_events(&file.owner, None, first))
    }

    fn counted_bytes(&self, first: usize, counts_all: bool) -> u64 {
        let mut previous = first.checked_sub(1).map_or("", |at| self.events[at].path());
        let mut bytes = 0;
        for event in self.events.iter().skip(first) {
            let own = event.variable_bytes(previous);
            bytes += match counts_all {
                true => own + FIXED_EVENT_BYTES,
                false => own.saturating_sub(FREE_EVENT_BYTES),
            };
            if !event.is_relative() {
                previous = event.path();
            }
        }
        bytes as u64
    }

    fn name_directories_by_id(&mut self, first: usize) -> Result<(), RowsError> {
        let whole = self.events.iter_mut().skip(first).filter(|event| !event.is_relative());
        'paths: for path in whole.flat_map(replaceable_paths) {
            let Some((directory, name)) = path.rsplit_once('/') else { continue };
            let mut id = ROOT;
            for component in directory.split('/').filter(|it| !it.is_empty()) {
                let Some(entry) = self.overlay.dentry(id, component.as_bytes())? else {
                    continue 'paths;
                };
                id = entry.child;
            }
            *path = format!("{BY_ID}{id}/{name}");
        }
        Ok(())
    }
}

/// The paths in the event of a call that the limit may not refuse.
fn replaceable_paths(event: &mut Event) -> Vec<&mut String> {
    match event {
        Event::Create { path, .. }
        | Event::Unlink { path, .. }
        | Event::Close { path, .. }
        | Event::Truncate { path, .. }
        | Event::Times { path, .. } => vec![path],
        Event::Rename { path, destination, .. } => vec![path, destination],
        _ => Vec::new(),
    }
}
