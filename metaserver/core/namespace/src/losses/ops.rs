//! Records and withdraws the acceptance of losses.

use super::Acceptance;
use crate::block_backup::PieceList;
use crate::blocks::{Block, FileBlock};
use crate::{Batch, Failure, Reply, Rows, RowsError};

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn accept_losses(&mut self, losses: &[Acceptance]) -> Result<Reply, Failure> {
        for loss in losses {
            let Some((_, row)) = self.find_block(loss.block.id)? else { continue };
            let is_unchanged = row.block == loss.block && row.stored_length() == loss.marked;
            if is_unchanged && (!loss.cuts || self.cut_lost_end(loss.block)?) {
                self.edit_block(loss.block.id, |row| record(row, loss.kept))?;
            }
        }
        Ok(Reply::Done)
    }

    /// Returns false if the block is no longer the end of a file.
    fn cut_lost_end(&mut self, block: Block) -> Result<bool, RowsError> {
        // An unfinished block that snapshots have moves to a holder, which must be closed too.
        for _ in 0..2 {
            match self.give_up_block(block, true) {
                Ok(_) => {}
                Err(Failure::Fs(_)) => return Ok(false),
                Err(Failure::Rows(error)) => return Err(error),
            }
            self.save_for_snapshots()?;
            self.watch_for_snapshots()?;
            if self.find_block(block.id)?.is_none_or(|(_, row)| !row.is_being_written()) {
                break;
            }
        }
        Ok(true)
    }

    pub(crate) fn forget_losses(&mut self, blocks: &[Block]) -> Result<Reply, Failure> {
        for block in blocks {
            self.edit_block(block.id, |row| {
                if row.block == *block {
                    row.lost_from = row.lasting_loss(block.length);
                }
            })?;
        }
        Ok(Reply::Done)
    }
}

fn record(row: &mut FileBlock, kept: u64) {
    if row.is_being_written() || (kept >= row.block.length && !row.is_short()) {
        return;
    }
    // A group is readable as a whole, or not at all.
    let kept = if row.striping.is_some() && kept < row.block.length { 0 } else { kept };
    row.lost_from = Some(kept.min(row.block.length));
    if kept == 0 {
        // The mark stays, because its objects may come back.
        row.set_pieces(row.pieces().map(|list| PieceList { damaged_from: Some(0), ..list }));
    } else if row.has_accepted_loss() {
        // With an intact mark, the beginning is verified and moved like any other object.
        row.set_pieces(row.part(kept).pieces());
    }
}
