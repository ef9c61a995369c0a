//! The contents of inline files that clients have just opened.
//!
//! DataNodes delete replicas some seconds after their file, so a reader usually finishes although
//! its file is replaced. Inline content goes with its file. So the server reads it when it locates
//! the file, and the read of the block takes it from here.

use std::collections::HashMap;
use std::mem;
use std::time::{Duration, Instant};

use bytes::Bytes;
use metafs_namespace::snapshots::FileRef;
use parking_lot::Mutex;

const LIFETIME: Duration = Duration::from_secs(60);

/// Memory of each of the two generations in bytes.
const GENERATION: usize = 16 << 20;

/// Memory that an entry counts as besides its content. It limits the time to free a generation.
const OVERHEAD: usize = 512;

/// When each content was located, and the cluster time of the state that had it.
type Generation = HashMap<FileRef, (Instant, i64, Bytes)>;

#[derive(Default)]
pub(crate) struct RetainedContents(Mutex<Generations>);

#[derive(Default)]
struct Generations {
    young: Generation,
    young_bytes: usize,
    old: Generation,
}

impl RetainedContents {
    /// A query that has waited for the disk may bring an older content, which is ignored.
    pub(crate) fn insert(
        &self,
        file: impl Into<FileRef>,
        content: Bytes,
        state_ms: i64,
        now: Instant,
    ) {
        let file = file.into();
        let Generations { young, young_bytes, old } = &mut *self.0.lock();
        let known = young.get(&file).or_else(|| old.get(&file));
        if known.is_some_and(|(_, known_ms, _)| *known_ms > state_ms) {
            return;
        }
        *young_bytes += content.len() + OVERHEAD;
        if let Some((.., replaced)) = young.insert(file, (now, state_ms, content)) {
            *young_bytes -= replaced.len() + OVERHEAD;
        }
        if *young_bytes >= GENERATION {
            mem::swap(young, old);
            young.clear();
            *young_bytes = 0;
        }
    }

    /// Returns the content that a file had when it was last located.
    pub(super) fn get(&self, file: impl Into<FileRef>, now: Instant) -> Option<Bytes> {
        let file = file.into();
        let Generations { young, old, .. } = &*self.0.lock();
        let (located, _, content) = young.get(&file).or_else(|| old.get(&file))?;
        (now < *located + LIFETIME).then(|| content.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_content_stays_until_it_is_old_or_other_files_need_the_memory() {
        let (retained, now) = (RetainedContents::default(), Instant::now());
        let large = Bytes::from(vec![0; GENERATION / 4]);
        retained.insert(1, "old".into(), 0, now);
        (0..100).for_each(|_| retained.insert(2, large.clone(), 0, now));
        (3..6).for_each(|inode| retained.insert(inode, large.clone(), 0, now));
        assert_eq!(retained.get(1, now).unwrap(), "old");
        retained.insert(1, "new".into(), 2, now);
        retained.insert(1, "late".into(), 1, now);
        assert_eq!(retained.get(1, now).unwrap(), "new");
        assert_eq!(retained.get(1, now + LIFETIME), None);
        (6..14).for_each(|inode| retained.insert(inode, large.clone(), 0, now));
        assert_eq!(retained.get(1, now), None);
    }
}
