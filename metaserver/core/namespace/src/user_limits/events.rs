//! Keeps one user's large events from pushing all others out of the log.
//!
//! Above the limit, a call that may have a large event fails. Deletions, moves to the trash, closes
//! and reads must not, so their events name the directory by its id. They cannot be paid for in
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

/// So many bytes of each event do not count. Usual paths are far shorter.
const FREE_EVENT_BYTES: usize = 2048;

/// Whether a mutation may have a large event, and neither deletes data nor finishes a write.
pub(super) fn waits_for_events(mutation: &Mutation) -> bool {
    let may_be_long = || {
        mutation.paths().map(String::len).sum::<usize>() > FREE_EVENT_BYTES
            || mutation.has_reserved_path()
    };
    match mutation {
        // A client moves a file to the trash with these two calls.
        Mutation::Mkdirs { path, .. } => may_be_long() && within_trash(path).is_none(),
        Mutation::Rename { src, dst, .. } if within_trash(dst).is_some() => {
            may_be_long() && (within_trash(src).is_some() || is_reserved(src) || is_too_long(src))
        }
        Mutation::PutFile { .. }
        | Mutation::Create { .. }
        | Mutation::Append { .. }
        | Mutation::AppendNewBlock { .. }
        | Mutation::Rename { .. }
        | Mutation::Truncate { length: 1.., .. }
        | Mutation::SetPermission { .. }
        | Mutation::SetOwner { .. }
        | Mutation::SetTimes { .. }
        | Mutation::SetReplication { .. }
        | Mutation::SetXAttr { .. }
        | Mutation::RemoveXAttr { .. } => may_be_long(),
        Mutation::Concat { target, .. } => target.len() > FREE_EVENT_BYTES,
        // The request does not tell the size of these events.
        Mutation::ModifyAcl { .. } | Mutation::Undelete(_) => true,
        _ => false,
    }
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Counts the command's events from the position `first` on for `user`.
    ///
    /// `is_superuser` is `None` if the user is not the caller, but the owner of a file.
    #[inline]
    pub(crate) fn count_events(
        &mut self,
        user: &str,
        is_superuser: Option<bool>,
        first: usize,
    ) -> Result<(), RowsError> {
        if self.state.census.is_none() || self.large_bytes(first) == 0 {
            return Ok(());
        }
        let Some(settings) = self.settings.clone() else { return Ok(()) };
        let (limit, holder) = (UserLimit::LargeEvents, Holder::User(user.into()));
        let (now_ms, most) = (self.now(), limit.value(&settings));
        if limit.is_enforced(&settings, &self.state)
            && !is_superuser.unwrap_or_else(|| settings.caller(user).superuser)
            && self.account(holder.clone())?.event_bytes_at(now_ms, most) > most
        {
            self.name_directories_by_id(first)?;
        }
        let bytes = self.large_bytes(first);
        self.account(holder)?.add_event_bytes(bytes, now_ms, most);
        Ok(())
    }

    /// Counts the events of a command without a caller for the owner of the file `id`.
    pub(crate) fn count_events_of_file(&mut self, id: u64, first: usize) -> Result<(), RowsError> {
        self.overlay.inode(id)?.map_or(Ok(()), |file| self.count_events(&file.owner, None, first))
    }

    fn large_bytes(&self, first: usize) -> u64 {
        let mut previous = first.checked_sub(1).map_or("", |at| self.events[at].path());
        let mut bytes = 0;
        for event in self.events.iter().skip(first) {
            bytes += event.bytes_of_names(previous).saturating_sub(FREE_EVENT_BYTES) as u64;
            if !event.is_relative() {
                previous = event.path();
            }
        }
        bytes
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
