//! Decides what the acceptance of its losses does to a file. Pure.

use metafs_namespace::losses::Acceptance;

use super::{LostBlock, LostFile, Obstacle};

impl LostBlock {
    /// The writer of an unfinished block may have flushed more.
    pub fn lost_bytes(&self) -> u64 {
        self.row.extent().max(self.row.block.length).saturating_sub(self.kept)
    }

    /// False if only snapshots have lost bytes.
    pub fn concerns_file(&self) -> bool {
        self.row.is_being_written() || self.lost_bytes() > 0
    }

    /// The bytes in the marked pieces after the first damaged one. No client can read them.
    pub fn stranded_bytes(&self) -> u64 {
        let spans = self.row.pieces().map(|list| list.spans()).unwrap_or_default();
        let later = spans.into_iter().map(|(_, span)| span).filter(|span| span.start > self.kept);
        later.map(|span| span.end.saturating_sub(span.start)).sum()
    }

    pub fn acceptance(&self, cuts: bool) -> Acceptance {
        Acceptance {
            block: self.row.block,
            marked: self.row.stored_length(),
            kept: self.kept,
            cuts,
        }
    }
}

impl LostFile {
    pub fn is_accepted(&self) -> bool {
        self.blocks.iter().all(|block| block.is_accepted)
    }

    pub fn obstacle(&self) -> Option<Obstacle> {
        self.blocks.iter().find_map(|block| block.obstacle)
    }

    /// The last block of the file, if that has lost bytes.
    pub fn last(&self) -> Option<&LostBlock> {
        let last = self.blocks.last().filter(|own| own.row.block.id == self.last_block);
        last.filter(|own| own.concerns_file() && !own.is_stalled)
    }

    /// The blocks that are cut: those of an unfinished write, or of an append that was not uploaded.
    pub fn end(&self) -> &[LostBlock] {
        let Some(last) = self.last() else { return &[] };
        let (mut first, mut next_offset) = (self.blocks.len(), self.length);
        for block in self.blocks.iter().rev() {
            let is_adjacent = block.offset.saturating_add(block.row.block.length) == next_offset;
            let stays = block.is_accepted || block.has_remains || !block.concerns_file();
            if !is_adjacent || (stays && !block.row.is_being_written()) {
                break;
            }
            (first, next_offset) = (first - 1, block.offset);
            if block.kept.max(block.row.stored_length()) > 0 {
                return &self.blocks[first..];
            }
        }
        if last.row.is_being_written() { &self.blocks[first..] } else { &[] }
    }

    /// The length to which an acceptance cuts the file.
    pub fn cut_to(&self) -> Option<u64> {
        self.end().first().map(|own| own.offset + own.kept)
    }

    /// The [`LostBlock::stranded_bytes`] that an acceptance gives up. A block that is not cut and
    /// has no readable beginning keeps its whole mark.
    pub fn stranded_bytes(&self) -> u64 {
        let (others, end) = self.blocks.split_at(self.blocks.len() - self.end().len());
        let shortened = others.iter().filter(|own| own.kept > 0 && !own.is_accepted);
        shortened.chain(end).map(LostBlock::stranded_bytes).sum()
    }

    /// Stops an acceptance that would give up more than a person could see in the `listed` loss.
    pub fn limit_to(&mut self, listed: &Self) {
        let length = |file: &Self| file.cut_to().unwrap_or(u64::MAX);
        let has_grown =
            length(self) < length(listed) || self.stranded_bytes() > listed.stranded_bytes();
        if let Some(last) = self.blocks.last_mut().filter(|_| has_grown) {
            last.obstacle.get_or_insert(Obstacle::Grown);
        }
    }

    /// Lets the cut of blocks up to this stamp wait for their DataNodes. No other acceptance has to
    /// wait, because it ends when they return.
    pub fn postpone_cut(&mut self, inherited_stamp: u64) {
        let cut = self.end().len();
        for block in self.blocks.iter_mut().rev().take(cut) {
            if block.row.block.generation_stamp <= inherited_stamp {
                block.obstacle.get_or_insert(Obstacle::Datanode);
            }
        }
    }

    /// What the namespace must apply, in this order. It is empty while there is an obstacle.
    pub fn plan(&self) -> Vec<Acceptance> {
        if self.obstacle().is_some() {
            return Vec::new();
        }
        let cut = self.end().len();
        let all = self.blocks.iter().rev().enumerate();
        let open = all.filter(|(_, block)| !block.is_accepted && !block.is_stalled);
        open.map(|(from_end, block)| block.acceptance(from_end < cut)).collect()
    }
}

#[cfg(test)]
mod tests {
    use metafs_namespace::block_backup::{Piece, PieceList};
    use metafs_namespace::blocks::{Block, FileBlock};

    use super::*;

    /// A block is `.` intact, `l` lost, `p` partly stored, `o` open, `a` accepted, or has `r` remains.
    fn file(blocks: &str) -> LostFile {
        let lost = (0_u64..).zip(blocks.chars()).filter(|(_, kind)| *kind != '.');
        let lost = lost.map(|(id, kind)| LostBlock {
            row: FileBlock {
                pipeline: (kind == 'o').then(Vec::new),
                ..FileBlock::committed(Block { id, generation_stamp: 1, length: 10 })
            },
            offset: 10 * id,
            kept: if kind == 'p' { 5 } else { 0 },
            is_accepted: kind == 'a',
            obstacle: None,
            has_remains: kind == 'r',
            is_stalled: false,
        });
        let count = blocks.len() as u64;
        LostFile { file: 1, length: 10 * count, last_block: count - 1, blocks: lost.collect() }
    }

    #[test]
    fn only_the_cut_of_an_inherited_block_waits_for_former_datanodes() {
        for (blocks, stamp, waits) in [("lo", 1, true), ("lo", 0, false), (".l", 1, false)] {
            let mut lost = file(blocks);
            lost.postpone_cut(stamp);
            assert_eq!(lost.plan().is_empty(), waits);
        }
    }

    #[test]
    fn only_an_end_without_a_readable_byte_after_it_is_cut() {
        let cuts = |blocks| file(blocks).plan().iter().filter(|own| own.cuts).count();
        assert_eq!(["l", ".l", ".l.", "p.", "pr", "pa"].map(cuts), [0; 6]);
        assert_eq!(["o", "l.o", "lp", "pp", "ro", "ao"].map(cuts), [1; 6]);
        assert_eq!([".lo", "lpl", "ppo"].map(cuts), [2; 3]);
    }

    /// The first block has three pieces, of which the one that starts at `kept` is damaged.
    fn damaged(blocks: &str, kept: u64) -> LostFile {
        let piece = |(start, end)| Piece { block: 0, line: 1, start, end };
        let (mut lost, pieces) = (file(blocks), [(0, 2), (2, 7), (7, 10)].map(piece).to_vec());
        let list = PieceList { era: 0, pieces, valid: 10, damaged_from: Some(kept) };
        lost.blocks[0].row.set_pieces(Some(list));
        lost.blocks[0].kept = kept;
        lost
    }

    #[test]
    fn pieces_after_a_damaged_one_are_counted_unless_the_mark_keeps_them() {
        assert_eq!([0, 2, 7].map(|kept| damaged("o", kept).stranded_bytes()), [8, 3, 0]);
        assert_eq!([0, 2, 7].map(|kept| damaged("r", kept).stranded_bytes()), [0, 3, 0]);
    }

    #[test]
    fn an_acceptance_gives_up_no_more_than_was_listed() {
        for (blocks, listed, found) in [("o", 2, 2), ("o", 2, 7), ("o", 10, 7), ("r", 7, 2)] {
            let mut lost = damaged(blocks, found);
            lost.limit_to(&damaged(blocks, listed));
            assert_eq!(lost.plan().is_empty(), found < listed);
        }
    }
}
