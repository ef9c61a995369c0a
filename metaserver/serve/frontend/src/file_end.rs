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

#[cfg(test)]
mod tests {
    use metafs_namespace::Layout;
    use metafs_namespace::block_backup::Mark;

    use super::*;

    #[test]
    fn a_snapshot_ends_with_the_object_of_a_lost_block_only_if_that_has_all_its_bytes() {
        let uploaded = Block { id: 1, generation_stamp: 1, length: 5 };
        let appended = Block { generation_stamp: 2, length: 9, ..uploaded };
        let states = [FileBlock::written(appended, Vec::new()), FileBlock::committed(appended)];
        for mut stored in states {
            stored.mark = Some(Mark::of(&uploaded, 0));
            for (length, has_object) in [(4, true), (5, true), (6, false)] {
                let mut file = FileBlocks {
                    layout: Layout::Replicated { replication: 1, blocks: 1 },
                    length,
                    under_construction: false,
                    blocks: vec![(0, stored.clone())],
                    last: Some((0, stored.clone())),
                };
                fall_back_to_object(&Datanodes::default(), &mut file);
                let (_, last) = &file.blocks[0];
                assert_eq!(file.blocks.last(), file.last.as_ref());
                assert_eq!(last.backed_up().is_some(), has_object);
                assert_eq!(clip(&file, 0, last), Block { length, ..appended });
            }
        }
    }
}
