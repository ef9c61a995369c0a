//! Collects the [`Event`]s of the current command.

use crate::batch::Batch;
use crate::error::RowsError;
use crate::events::{Event, with_whole_paths};
use crate::inode::Inode;
use crate::path::MAX_PATH_DEPTH;
use crate::path::reserved::path_within;
use crate::rows::Rows;
use crate::undelete::is_temporary_name;

pub(crate) fn created(path: String, inode: &Inode, time_ms: i64, overwrite: bool) -> Event {
    Event::Create {
        path,
        is_directory: inode.is_directory(),
        time_ms,
        owner: inode.owner.to_string(),
        group: inode.group.to_string(),
        permission: inode.permission,
        replication: inode.file().map_or(0, |file| file.replication),
        block_size: inode.file().map_or(0, |file| file.block_size),
        overwrite,
        is_striped: inode.striping().is_some(),
    }
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Returns the events of the last command. One that has failed has none.
    #[inline]
    pub fn take_events(&mut self) -> Vec<Event> {
        with_whole_paths(std::mem::take(&mut self.events))
    }

    #[inline]
    fn wants_events(&self) -> bool {
        self.settings.as_ref().is_some_and(|settings| settings.events.is_some())
    }

    /// Adds an event, if they are turned on. `event` gets the time.
    #[inline]
    pub(crate) fn emit(&mut self, event: impl FnOnce(i64) -> Event) {
        if self.wants_events() {
            let event = event(self.now());
            if !event.path().strip_prefix('/').is_some_and(is_temporary_name) {
                self.events.push(event);
            }
        }
    }

    /// Like [`Self::emit`] for an inode whose path is not known. A deleted one has no events.
    #[inline]
    pub(crate) fn emit_for(
        &mut self,
        id: u64,
        event: impl FnOnce(String, &Inode, i64) -> Event,
    ) -> Result<(), RowsError> {
        if self.wants_events()
            && let Some(path) = path_within(self, id, MAX_PATH_DEPTH)?
            && let Some(inode) = self.overlay.inode(id)?
        {
            self.emit(|time_ms| event(path, &inode, time_ms));
        }
        Ok(())
    }
}
