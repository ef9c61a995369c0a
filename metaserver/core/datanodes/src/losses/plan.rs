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
        self.blocks.last().filter(|own| own.row.block.id == self.last_block && own.concerns_file())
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
        let open = self.blocks.iter().rev().enumerate().filter(|(_, block)| !block.is_accepted);
        open.map(|(from_end, block)| block.acceptance(from_end < cut)).collect()
    }
}

#[cfg(test)]
mod tests {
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
}
