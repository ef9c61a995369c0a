//! The end of a file, as its readers get it.
//!
//! A file in a snapshot has the present rows of its blocks, because replicas are found by those. An
//! append may have made the last one longer than the file, or may still write to it.

use std::time::Instant;

use metafs_datanodes::Datanodes;
use metafs_namespace::blocks::{Block, FileBlock, FileBlocks};

/// Returns the part of the block at `offset` that belongs to `file`.
pub fn clip(file: &FileBlocks, offset: u64, stored: &FileBlock) -> Block {
    let rest = if file.under_construction { u64::MAX } else { file.length.saturating_sub(offset) };
    Block { length: stored.block.length.min(rest), ..stored.block }
}

/// Whether the file has a last block, and readers need not ask a DataNode for its length.
pub fn is_last_block_complete(file: &FileBlocks) -> bool {
    file.last.as_ref().is_some_and(|(_, last)| !file.under_construction || !last.is_being_written())
}

/// Lets a closed file end with the object of its last block, if the replicas were appended to and
/// then lost. The object may still have all bytes of the file.
pub(crate) fn fall_back_to_object(datanodes: &Datanodes, file: &mut FileBlocks) {
    let Some((start, last)) = &file.last else { return };
    let needed = clip(file, *start, last).length;
    if last.is_finished() && last.block.length == needed {
        return;
    }
    let Some(part) = last.backed_up_part().filter(|part| part.block.length >= needed) else {
        return;
    };
    let now = Instant::now();
    if datanodes.is_lost_end(last, now) || crate::locate(datanodes, last, now).is_empty() {
        let ends = file.blocks.last_mut().into_iter().chain(&mut file.last);
        ends.filter(|(_, own)| own.block.id == part.block.id).for_each(|end| end.1 = part.clone());
    }
}
