//! Decides where a file ends for its readers if the DataNodes of its last block are gone.

use std::time::Instant;

use metafs_datanodes::Datanodes;
use metafs_namespace::blocks::{FileBlock, FileBlocks};
use metafs_namespace::features::PIECES;
use metafs_namespace::settings::BackupMode;
use metafs_namespace::{ErrorKind, Failure, FsError};

use crate::CommittedView;

/// Ends a file that was open at a restore with its stored bytes, if the DataNodes of its last block
/// are gone, or if the restore is to a complete time. Returns whether it has done that.
///
/// Hadoop's client asks a DataNode for the length of an open block, and reads nothing of the file
/// if none answers. Only a read-only cluster hides a known loss, and never one of a complete time:
/// otherwise, a reader gets an error after the stored bytes. A file in a snapshot keeps its length.
///
/// # Errors
/// Retriable unless this server knows what the store has. Only the leader finds that out.
pub fn hide_lost_end(
    view: &CommittedView<'_>,
    datanodes: &Datanodes,
    file: &mut FileBlocks,
) -> Result<bool, Failure> {
    if file.ec_policy.is_some() {
        // Readers get only committed groups, and those never change.
        return Ok(false);
    }
    if !file.under_construction {
        fall_back_to_object(datanodes, file);
        return Ok(false);
    }
    let Some((start, last)) = file.last.clone().filter(|(_, last)| last.is_being_written()) else {
        return Ok(false);
    };
    let Some(length) = restored_length(view, datanodes, &last)? else { return Ok(false) };
    let id = last.block.id;
    if let Some(source) = last.copy_of()
        && let Some(source) = view.block_by_id(source.id)?
    {
        // Until a truncation has copied it, the file ends within this block.
        file.length = start + last.block.length;
        file.under_construction = false;
        replace_end(file, id, &source.block);
        return Ok(true);
    }
    let was_listed = file.blocks.pop_if(|(_, listed)| listed.block.id == id).is_some();
    file.length = start + length;
    file.last = (length > 0).then(|| (start, last.part(length)));
    file.blocks.extend(file.last.clone().filter(|_| was_listed));
    if file.last.is_none()
        && let (Some(before), Some(stored)) = (start.checked_sub(1), view.block_by_id(id)?)
    {
        file.last = view.inode_blocks(stored.file, before, 1)?.and_then(|mut all| all.blocks.pop());
    }
    Ok(true)
}

/// The length that readers get of a block that is being written; `None`: they ask a DataNode.
fn restored_length(
    view: &CommittedView<'_>,
    datanodes: &Datanodes,
    last: &FileBlock,
) -> Result<Option<u64>, Failure> {
    let Some(restore) = view.restore_state()? else { return Ok(None) };
    let is_read_only = view.tablestore_mode()? == BackupMode::Recovery;
    let is_exact = last.ends_at_flushed(restore.flushed_through);
    let is_lost =
        (is_read_only || last.is_growing()) && datanodes.is_lost_end(last, Instant::now());
    if !(is_exact || is_lost) || last.line_stamp() > view.eras()?.inherited_stamp() {
        return Ok(None);
    }
    let known = last.extent().max(last.block.length);
    if !last.is_growing() && datanodes.is_in_store(&last.part(known)) {
        return Ok(Some(known));
    }
    let may_have_more = last.is_growing() && (!is_exact || last.stored_length() < known);
    if may_have_more && view.format().has(PIECES) && !datanodes.has_searched(last) {
        // Request the search now, so that the reader need not wait for the leader's scan of all
        // blocks.
        datanodes.doubt_objects(&[last.block.id]);
        let message =
            format!("The leader is looking for {} in the object store; retry", last.block);
        return Err(FsError::new(ErrorKind::Retriable, message).into());
    }
    let stored = datanodes.stored_length(last);
    Ok(if (is_exact && stored >= last.extent()) || (is_lost && is_read_only && !is_exact) {
        Some(stored)
    } else {
        (is_lost && (stored > 0 || is_exact)).then_some(stored.max(known))
    })
}

/// Gives a closed file the objects of a block whose replicas were appended to and then lost. The
/// objects may still have all bytes that the file has in it.
pub(crate) fn fall_back_to_object(datanodes: &Datanodes, file: &mut FileBlocks) {
    let last =
        file.last.as_ref().and_then(|(start, last)| stored_part(datanodes, file, *start, last));
    for at in 0..file.blocks.len() {
        let (start, block) = &file.blocks[at];
        if file.appended.contains_key(start)
            && let Some(part) = stored_part(datanodes, file, *start, block)
        {
            file.blocks[at].1 = part;
        }
    }
    if let Some(part) = last {
        replace_end(file, part.block.id, &part);
    }
}

fn stored_part(
    datanodes: &Datanodes,
    file: &FileBlocks,
    start: u64,
    block: &FileBlock,
) -> Option<FileBlock> {
    let needed = file.clip(start, block).length;
    if block.striping.is_some() || (block.is_finished() && block.block.length == needed) {
        return None;
    }
    let stored = datanodes.stored_length(block);
    let now = Instant::now();
    let part = block.part(stored.max(needed));
    let is_lost = || crate::locate(datanodes, block, now).iter().all(|own| !own.datanode.is_live);
    ((stored > 0 || datanodes.is_in_store(&part)) && is_lost()).then_some(part)
}

/// Replaces the last block of a file, which has this id.
fn replace_end(file: &mut FileBlocks, id: u64, next: &FileBlock) {
    let ends = file.blocks.last_mut().into_iter().chain(&mut file.last);
    ends.filter(|(_, own)| own.block.id == id).for_each(|end| end.1 = next.clone());
}

#[cfg(test)]
mod tests {
    use metafs_namespace::Layout;
    use metafs_namespace::block_backup::Mark;
    use metafs_namespace::blocks::Block;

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
                    encryption: None,
                    ec_policy: None,
                    layout: Layout::Replicated { replication: 1, blocks: 1 },
                    length,
                    under_construction: false,
                    blocks: vec![(0, stored.clone())],
                    appended: [].into(),
                    last: Some((0, stored.clone())),
                };
                fall_back_to_object(&Datanodes::default(), &mut file);
                let (_, last) = &file.blocks[0];
                assert_eq!(file.blocks.last(), file.last.as_ref());
                assert_eq!(last.backed_up().is_some(), has_object);
                assert_eq!(file.clip(0, last), Block { length, ..appended });
            }
        }
    }

    #[test]
    fn a_lost_block_in_the_middle_of_a_snapshot_is_read_from_its_object_too() {
        let uploaded = Block { id: 1, generation_stamp: 1, length: 5 };
        let mut grown = FileBlock::committed(Block { generation_stamp: 2, length: 9, ..uploaded });
        grown.mark = Some(Mark::of(&uploaded, 0));
        let last = (5, FileBlock::committed(Block { id: 2, ..uploaded }));
        let mut file = FileBlocks {
            encryption: None,
            ec_policy: None,
            layout: Layout::Replicated { replication: 1, blocks: 2 },
            length: 10,
            under_construction: false,
            blocks: vec![(0, grown), last.clone()],
            appended: [(0, 5)].into(),
            last: Some(last),
        };
        fall_back_to_object(&Datanodes::default(), &mut file);
        let (_, first) = &file.blocks[0];
        assert!(first.backed_up().is_some());
        assert_eq!(file.clip(0, first).length, 5);
    }
}
