//! The contents of inline files that clients have just opened.
//!
//! DataNodes delete replicas some seconds after their file, so a reader usually finishes although
//! its file is replaced. Inline content goes with its file. So the server reads it when it locates
//! the file, and the read of the block takes it from here.
//!
//! The key of a block is its token's code for the extent and the bytes. So no version of a file
//! replaces another one, in whatever order their queries finish.

use std::collections::HashMap;
use std::mem;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;

use super::content::part;
use super::token::{Claim, Code};
use crate::proto::hdfs::LocatedBlocksProto;

const LIFETIME: Duration = Duration::from_secs(60);

/// Each shard has its own lock.
const SHARDS: usize = 8;

/// Memory of each of the two generations of a shard in bytes.
const GENERATION: usize = (16 << 20) / SHARDS;

/// Memory that an entry counts as besides its content. It limits the time to free a generation.
const OVERHEAD: usize = 512;

/// When each block was located.
type Generation = HashMap<Code, (Instant, Bytes)>;

#[derive(Default)]
pub(crate) struct RetainedContents([Mutex<Generations>; SHARDS]);

#[derive(Default)]
struct Generations {
    young: Generation,
    young_bytes: usize,
    old: Generation,
}

impl RetainedContents {
    /// Keeps the parts of `content` for which `located` has tokens.
    pub(crate) fn keep(&self, located: &LocatedBlocksProto, content: &Bytes, now: Instant) {
        let end = located.blocks.last().map(|block| block.offset);
        let last = located.last_block.iter().filter(|last| Some(last.offset) != end);
        for block in located.blocks.iter().chain(last) {
            if let Some(claim) = Claim::parse(&block.block_token.password)
                && let Some(bytes) = part(content.clone(), claim.extent)
            {
                self.insert(claim.bytes, bytes, now);
            }
        }
    }

    fn shard(&self, code: Code) -> &Mutex<Generations> {
        &self.0[usize::from(code[0]) % SHARDS]
    }

    fn insert(&self, code: Code, bytes: Bytes, now: Instant) {
        let Generations { young, young_bytes, old } = &mut *self.shard(code).lock();
        *young_bytes += bytes.len() + OVERHEAD;
        if let Some((_, replaced)) = young.insert(code, (now, bytes)) {
            *young_bytes -= replaced.len() + OVERHEAD;
        }
        if *young_bytes >= GENERATION {
            mem::swap(young, old);
            young.clear();
            *young_bytes = 0;
        }
    }

    /// Returns the bytes that a valid token with this code was signed for.
    pub(super) fn get(&self, code: Code, now: Instant) -> Option<Bytes> {
        let Generations { young, old, .. } = &*self.shard(code).lock();
        let (located, bytes) = young.get(&code).or_else(|| old.get(&code))?;
        (now < *located + LIFETIME).then(|| bytes.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_content_stays_until_it_is_old_or_other_files_need_the_memory() {
        let (retained, now) = (RetainedContents::default(), Instant::now());
        let large = Bytes::from(vec![0; GENERATION / 4]);
        // Small numbers are all in one shard.
        let code = u128::to_be_bytes;
        retained.insert(code(1), "small".into(), now);
        (0..100).for_each(|_| retained.insert(code(2), large.clone(), now));
        (3..6).for_each(|block| retained.insert(code(block), large.clone(), now));
        assert_eq!(retained.get(code(1), now).unwrap(), "small");
        assert_eq!(retained.get(code(1), now + LIFETIME), None);
        (6..14).for_each(|block| retained.insert(code(block), large.clone(), now));
        assert_eq!(retained.get(code(1), now), None);
    }
}
