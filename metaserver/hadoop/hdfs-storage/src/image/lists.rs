//! Reads the entries of directories and the open files, in the order in which an image has them.

use super::messages::{Entries, OpenFile};
use super::section::{LIST_RECORD, unpack};
use super::{Image, ImageError, until_error};

impl Image {
    /// Reads each directory that has entries, with their ids. Entries that were renamed after a
    /// snapshot are left out; [`Self::parents`] has them.
    pub fn entries(&self) -> impl Iterator<Item = Result<(u64, Vec<u64>), ImageError>> {
        let mut section = self.section("INODE_DIR").of_any_size();
        until_error(self, move || {
            let Some(entries) = section.next::<Entries>(LIST_RECORD)? else { return Ok(None) };
            Ok(Some((entries.parent, unpack(&entries.children).collect::<Result<_, _>>()?)))
        })
    }

    /// Reads the id and the path of each open file.
    pub fn open_files(&self) -> impl Iterator<Item = Result<(u64, String), ImageError>> {
        let mut section = self.section("FILES_UNDERCONSTRUCTION").of_any_size();
        until_error(self, move || {
            Ok(section.next::<OpenFile>(LIST_RECORD)?.map(|file| (file.id, file.path)))
        })
    }
}
