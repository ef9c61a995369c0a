//! Remembers the blocks whose last job has failed, and why.

use std::time::{Duration, Instant};

use metafs_types::{Problem, ProblemReport};

use crate::block_set::BlockSet;

#[derive(Debug, Default)]
pub(super) struct Failures {
    blocks: BlockSet,
    /// The last failure, and since when some block has been failing.
    last: Option<(Problem, String, Instant)>,
}

impl Failures {
    pub fn insert(&mut self, id: u64, kind: Problem, message: String, now: Instant) {
        if self.last.is_none() {
            tracing::warn!(block = id, message, "a job of the block backup has failed");
        }
        self.blocks.insert(id);
        self.last = Some((kind, message, self.last.take().map_or(now, |(.., since)| since)));
    }

    pub fn remove(&mut self, id: u64) {
        if self.blocks.remove(id) && self.blocks.is_empty() {
            self.last = None;
        }
    }

    pub fn contains(&self, id: u64) -> bool {
        self.blocks.contains(id)
    }

    pub fn age(&self, now: Instant) -> Duration {
        self.last.as_ref().map_or(Duration::ZERO, |(.., since)| now.duration_since(*since))
    }

    pub fn report(&self, now: Instant) -> Option<ProblemReport> {
        let (kind, message, _) = self.last.clone()?;
        Some(ProblemReport { kind, message, seconds: self.age(now).as_secs() })
    }
}
