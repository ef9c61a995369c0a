//! The end of a file, as its readers get it.

use metafs_namespace::blocks::FileBlocks;

/// Whether the file has a last block, and readers need not ask a DataNode for its length.
///
/// Readers get no byte of an open group: no DataNode knows its length, and a recovery can cut it.
pub fn is_last_block_complete(file: &FileBlocks) -> bool {
    file.last.as_ref().is_some_and(|(_, last)| {
        !file.under_construction || !last.is_being_written() || last.striping.is_some()
    })
}
