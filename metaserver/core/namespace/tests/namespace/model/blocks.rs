//! Operations on the blocks of files on DataNodes.

use metafs_namespace::blocks::{Block, Target};

use super::*;

/// Replaces the last block by the one that the client has written.
fn commit(blocks: &mut [FileBlock], written: Block) -> Check {
    let last = blocks.last_mut().expect("a block");
    let stored = last.block;
    if written.id != stored.id {
        return Err(Io);
    }
    if last.pipeline.is_none() {
        return Ok(());
    }
    let fits = written.length >= stored.length;
    if written.generation_stamp != stored.generation_stamp || !fits {
        return Err(Io);
    }
    *last = FileBlock::committed(written);
    Ok(())
}

fn same_version(block: Option<Block>, stored: Option<&FileBlock>) -> bool {
    let version = |block: Block| (block.id, block.generation_stamp);
    block.map(version) == stored.map(|stored| version(stored.block))
}

fn length(blocks: &[FileBlock]) -> u64 {
    blocks.iter().map(|block| block.block.length).sum()
}

impl Model {
    /// The blocks of a node; none if it does not exist.
    pub fn blocks(&self, id: u64) -> Vec<FileBlock> {
        let Some(path) = self.find(id) else { return Vec::new() };
        let names: Vec<&str> = path.iter().map(String::as_str).collect();
        self.get(&names).map_or(Vec::new(), |node| node.blocks().to_vec())
    }

    pub(super) fn set_blocks(&mut self, names: &[&str], new: Vec<FileBlock>) {
        if let Body::File { blocks, .. } = &mut self.get_mut(names).body {
            *blocks = new;
        }
    }

    pub fn add_block(
        &mut self,
        id: u64,
        holder: &str,
        previous: Option<Block>,
        pipeline: Vec<Target>,
    ) -> ModelResult {
        let (path, _) = self.find_open(id, holder)?;
        let names: Vec<&str> = path.iter().map(String::as_str).collect();
        let node = self.get(&names).expect("found");
        if !node.data().is_empty() {
            return Err(Unsupported);
        }
        let mut blocks = node.blocks().to_vec();
        let follows_full = previous.is_none()
            && blocks
                .last()
                .is_some_and(|last| last.pipeline.is_none() && last.block.length >= BLOCK_SIZE);
        if !same_version(previous, blocks.last()) && !follows_full {
            let repeated = same_version(previous, blocks.iter().rev().nth(1));
            return match blocks.last() {
                Some(FileBlock { block, pipeline: Some(pipeline), .. })
                    if repeated && block.length == 0 =>
                {
                    let (block, pipeline) = (*block, pipeline.clone());
                    Ok(Outcome::Added(AddedBlock { block, offset: length(&blocks), pipeline }))
                }
                _ => Err(Io),
            };
        }
        if let Some(previous) = previous {
            commit(&mut blocks, previous)?;
        }
        let offset = length(&blocks);
        let (id, generation_stamp) = (self.last_block + 1, self.last_stamp + 1);
        let mut block = Block { id, generation_stamp, length: BLOCK_SIZE };
        blocks.push(FileBlock::written(block, pipeline.clone()));
        self.check_quota(&names, |m| m.set_blocks(&names, blocks.clone()))?;
        block.length = 0;
        blocks.last_mut().expect("a block").block = block;
        self.set_blocks(&names, blocks);
        (self.last_block, self.last_stamp) = (id, generation_stamp);
        Ok(Outcome::Added(AddedBlock { block, offset, pipeline }))
    }

    pub fn abandon_block(&mut self, id: u64, holder: &str, block: u64) -> ModelResult {
        let (path, _) = self.find_open(id, holder)?;
        let names: Vec<&str> = path.iter().map(String::as_str).collect();
        let mut blocks = self.blocks(id);
        if blocks.last().is_some_and(|last| last.block.id == block && last.pipeline.is_some()) {
            blocks.pop();
        }
        self.set_blocks(&names, blocks);
        Ok(Outcome::Done)
    }

    pub fn complete_blocks(&mut self, id: u64, holder: &str, last: Option<Block>) -> ModelResult {
        let open = self.find_open(id, holder);
        let mut blocks = self.blocks(id);
        if open == Err(LeaseExpired) && same_version(last, blocks.last()) {
            let path = self.find(id).expect("found");
            let names: Vec<&str> = path.iter().map(String::as_str).collect();
            if self.get(&names).and_then(Node::open).is_none() {
                return Ok(Outcome::Bool(true));
            }
        }
        let (path, _) = open?;
        let names: Vec<&str> = path.iter().map(String::as_str).collect();
        match (blocks.last(), last) {
            (Some(_), Some(written)) => commit(&mut blocks, written)?,
            (Some(last), None) if last.pipeline.is_some() => return Ok(Outcome::Bool(false)),
            (None, Some(_)) => return Err(Io),
            (_, None) => {}
        }
        self.set_blocks(&names, blocks);
        self.close(&names);
        Ok(Outcome::Bool(true))
    }

    pub fn sync_block(&mut self, id: u64, holder: &str, length: u64) -> ModelResult {
        let (path, _) = self.find_open(id, holder)?;
        let names: Vec<&str> = path.iter().map(String::as_str).collect();
        let mut blocks = self.blocks(id);
        if let Some(FileBlock { block, pipeline: Some(_), .. }) = blocks.last_mut()
            && length > block.length
        {
            block.length = length;
        }
        self.set_blocks(&names, blocks);
        Ok(Outcome::Done)
    }

    /// Finds the file of a block that the holder writes.
    fn find_written(&self, holder: &str, id: u64) -> Result<Vec<String>, ErrorKind> {
        fn below(node: &Node, id: u64, path: &mut Vec<String>) -> bool {
            let is_last = |last: &FileBlock| last.block.id == id && last.pipeline.is_some();
            if node.blocks().last().is_some_and(is_last) {
                return true;
            }
            for (name, child) in node.children() {
                path.push(name.clone());
                if below(child, id, path) {
                    return true;
                }
                path.pop();
            }
            false
        }
        let mut path = Vec::new();
        if !below(&self.root, id, &mut path) {
            return Err(Io);
        }
        let names: Vec<&str> = path.iter().map(String::as_str).collect();
        match self.get(&names).and_then(Node::open) {
            Some((found, _)) if found == holder => Ok(path),
            _ => Err(LeaseExpired),
        }
    }

    pub fn new_stamp(&mut self, holder: &str, block: u64) -> ModelResult {
        self.find_written(holder, block)?;
        self.last_stamp += 1;
        Ok(Outcome::Stamp(self.last_stamp))
    }

    pub fn update_pipeline(
        &mut self,
        holder: &str,
        next: Block,
        pipeline: Vec<Target>,
    ) -> ModelResult {
        let path = self.find_written(holder, next.id)?;
        let names: Vec<&str> = path.iter().map(String::as_str).collect();
        let mut blocks = self.get(&names).expect("found").blocks().to_vec();
        let last = blocks.last_mut().expect("a block");
        let newer = next.generation_stamp > last.block.generation_stamp
            && next.generation_stamp <= self.last_stamp;
        if !newer || next.length < last.block.length {
            return Err(Io);
        }
        *last = FileBlock::written(next, pipeline);
        self.set_blocks(&names, blocks);
        Ok(Outcome::Done)
    }
}
