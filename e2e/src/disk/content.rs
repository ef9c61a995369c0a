//! The bytes of a file: those that programs see (the page cache), and those that the disk has
//! stored.

use std::collections::BTreeSet;
use std::sync::Arc;

use rand::RngExt as _;
use rand::rngs::StdRng;

/// Size of the kernel's pages.
pub const PAGE: usize = 4096;
/// Size of the disk's sectors, which are written atomically.
const SECTOR: usize = 512;

type Page = [u8; PAGE];

/// The bytes as pages. A page that was never written is `None`, and reads as zeros.
#[derive(Clone, Debug, Default)]
struct Bytes {
    pages: Vec<Option<Arc<Page>>>,
    size: u64,
}

impl Bytes {
    /// Number of written pages, starting at page `from`.
    fn written(&self, from: usize) -> usize {
        self.pages.get(from..).unwrap_or_default().iter().flatten().count()
    }
}

/// The content of a file.
#[derive(Clone, Debug, Default)]
pub struct Content {
    cached: Bytes,
    /// Number of written pages in `cached`.
    written: usize,
    stored: Bytes,
    /// Cached pages that are not stored yet.
    dirty: BTreeSet<usize>,
    /// The smallest size since the last sync. Stored pages behind it are outdated.
    min_size: u64,
    /// End of the preallocated space.
    reserved: u64,
}

fn pages(size: u64) -> usize {
    usize::try_from(size.div_ceil(PAGE as u64)).unwrap_or(usize::MAX)
}

/// Splits `offset..offset + length` by pages. Returns the page, the offset in it, and the length.
fn parts(offset: u64, length: usize) -> impl Iterator<Item = (usize, usize, usize)> {
    let mut at = usize::try_from(offset).unwrap_or(usize::MAX);
    let end = at.saturating_add(length);
    std::iter::from_fn(move || {
        let (page, start) = (at / PAGE, at % PAGE);
        let length = (PAGE - start).min(end - at);
        at += length;
        (length > 0).then_some((page, start, length))
    })
}

impl Content {
    /// Size in bytes that programs see.
    pub fn size(&self) -> u64 {
        self.cached.size
    }

    /// Number of pages that the file occupies.
    pub fn allocated(&self) -> u64 {
        self.written.max(pages(self.reserved)) as u64
    }

    /// Reads from the cache. Returns fewer bytes at the end of the file.
    pub fn read(&self, offset: u64, length: usize) -> Vec<u8> {
        let left = self.cached.size.saturating_sub(offset);
        let length = length.min(usize::try_from(left).unwrap_or(usize::MAX));
        let mut out = Vec::with_capacity(length);
        for (page, start, length) in parts(offset, length) {
            match self.cached.pages.get(page) {
                Some(Some(bytes)) => out.extend_from_slice(&bytes[start..start + length]),
                _ => out.resize(out.len() + length, 0),
            }
        }
        out
    }

    /// Writes to the cache.
    pub fn write(&mut self, offset: u64, data: &[u8]) {
        self.cached.size = self.cached.size.max(offset + data.len() as u64);
        self.cached.pages.resize(pages(self.cached.size), None);
        let mut rest = data;
        for (page, start, length) in parts(offset, data.len()) {
            let (now, later) = rest.split_at(length);
            let bytes = self.cached.pages[page].get_or_insert_with(|| {
                self.written += 1;
                Arc::new([0; PAGE])
            });
            Arc::make_mut(bytes)[start..start + length].copy_from_slice(now);
            self.dirty.insert(page);
            rest = later;
        }
    }

    /// Changes the size in the cache. New bytes are zeros.
    pub fn truncate(&mut self, size: u64) {
        if size < self.cached.size {
            let length = pages(size);
            self.written -= self.cached.written(length);
            self.cached.pages.truncate(length);
            self.dirty.split_off(&length);
            let inside = usize::try_from(size % PAGE as u64).unwrap_or(0);
            if inside > 0
                && let Some(Some(last)) = self.cached.pages.last_mut()
            {
                Arc::make_mut(last)[inside..].fill(0);
                self.dirty.insert(length - 1);
            }
            self.min_size = self.min_size.min(size);
        }
        self.cached.size = size;
        self.cached.pages.resize(pages(size), None);
        self.reserved = self.reserved.min(size);
    }

    /// Preallocates space up to `end`.
    pub fn reserve(&mut self, end: u64) {
        self.reserved = self.reserved.max(end);
    }

    /// Stores the cached content.
    pub fn sync(&mut self) {
        self.stored.pages.truncate(pages(self.min_size));
        self.stored.pages.resize(self.cached.pages.len(), None);
        for page in std::mem::take(&mut self.dirty) {
            self.stored.pages[page] = self.cached.pages[page].clone();
        }
        self.stored.size = self.cached.size;
        self.min_size = self.cached.size;
    }

    /// Fails a sync, as Linux does: the pages count as clean, and later syncs do not write them,
    /// unless they change again.
    pub fn fail_sync(&mut self) {
        self.dirty.clear();
    }

    /// Number of pages that a power loss would drop.
    pub fn unsynced(&self) -> usize {
        self.dirty.len()
    }

    /// Returns to the stored content. With `random`, some unsynced pages were stored, too.
    pub fn lose_power(&mut self, random: Option<&mut StdRng>) {
        // If the file was truncated since the last sync, the old content is a valid result.
        if let Some(random) = random
            && self.min_size >= self.stored.size
        {
            self.write_back(random);
        }
        self.cached = self.stored.clone();
        self.written = self.cached.written(0);
        self.dirty.clear();
        self.min_size = self.stored.size;
        self.reserved = 0;
    }

    /// Stores some changed pages, as the kernel may do at any time.
    fn write_back(&mut self, random: &mut StdRng) {
        let known = self.stored.pages.len();
        let grown: Vec<usize> = self.dirty.range(known..).copied().collect();
        let reached = random.random_range(0..=grown.len());
        for page in self.dirty.range(..known) {
            // The file grows in order. So its last page was written if any later one was.
            let needed = reached > 0 && page + 1 == known;
            if needed || random.random() {
                self.stored.pages[*page] = self.cached.pages[*page].clone();
            } else if random.random_ratio(1, 4) && (page + 1) * PAGE <= self.stored.size as usize {
                let sectors = random.random_range(1..PAGE / SECTOR) * SECTOR;
                let mut torn = self.stored.pages[*page].as_deref().copied().unwrap_or([0; PAGE]);
                let new = self.cached.pages[*page].as_deref().copied().unwrap_or([0; PAGE]);
                torn[..sectors].copy_from_slice(&new[..sectors]);
                self.stored.pages[*page] = Some(Arc::new(torn));
            }
        }
        let end = match grown[..reached].last() {
            Some(last) => last + 1,
            // Only the size may have grown, within the last page.
            None if random.random() => known,
            None => return,
        };
        self.stored.pages.resize(end.max(known), None);
        for page in &grown[..reached] {
            self.stored.pages[*page] = self.cached.pages[*page].clone();
        }
        let size = self.cached.size.min((end * PAGE) as u64);
        self.stored.size = self.stored.size.max(size);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use rand::SeedableRng as _;

    fn all(content: &Content) -> Vec<u8> {
        content.read(0, usize::MAX)
    }

    #[test]
    fn only_synced_bytes_survive() {
        let mut content = Content::default();
        content.write(0, b"synced");
        content.sync();
        content.write(6, b" and not");
        content.write(2, b"N");
        assert_eq!(all(&content), b"syNced and not");
        content.lose_power(None);
        assert_eq!(all(&content), b"synced");
    }

    #[test]
    fn a_truncation_that_was_not_synced_is_undone() {
        let mut content = Content::default();
        content.write(0, &[7; 3 * PAGE]);
        content.sync();
        content.truncate(10);
        content.truncate(20);
        assert_eq!(all(&content), [&[7; 10][..], &[0; 10]].concat());
        let mut synced = content.clone();
        content.lose_power(None);
        assert_eq!(all(&content), [7; 3 * PAGE]);
        synced.sync();
        synced.truncate(2 * PAGE as u64);
        synced.sync();
        synced.lose_power(None);
        assert_eq!(all(&synced), [&[7; 10][..], &[0; 2 * PAGE - 10]].concat());
    }

    #[test]
    fn a_failed_sync_is_not_repaired_by_the_next() {
        let mut content = Content::default();
        content.write(0, &[1; PAGE]);
        content.fail_sync();
        content.write(PAGE as u64, &[2; PAGE]);
        content.sync();
        assert_eq!(all(&content), [[1; PAGE], [2; PAGE]].concat());
        content.lose_power(None);
        assert_eq!(all(&content), [[0; PAGE], [2; PAGE]].concat());
    }

    #[test]
    fn preallocated_space_is_occupied_until_the_file_is_truncated() {
        let mut content = Content::default();
        content.reserve(10 * PAGE as u64);
        content.write(0, b"x");
        assert_eq!((content.allocated(), content.size()), (10, 1));
        content.truncate(1);
        assert_eq!(content.allocated(), 1);
    }

    #[derive(Clone, Debug)]
    enum Step {
        Write(u64, usize, u8),
        Truncate(u64),
        Sync,
    }

    fn step() -> impl Strategy<Value = Step> {
        let at = 0..3 * PAGE as u64;
        prop_oneof![
            4 => (at.clone(), 1..2 * PAGE, 1..=255_u8).prop_map(|(a, n, v)| Step::Write(a, n, v)),
            1 => at.prop_map(Step::Truncate),
            2 => Just(Step::Sync),
        ]
    }

    proptest! {
        /// Compares with a vector of bytes, and its copy from the last sync.
        #[test]
        fn a_power_loss_returns_to_the_last_sync(
            steps in prop::collection::vec(step(), 0..20),
            seed in any::<u64>(),
        ) {
            let (mut content, mut cached, mut synced) = (Content::default(), vec![], vec![]);
            let mut since = Vec::new();
            for step in &steps {
                match *step {
                    Step::Write(at, length, value) => {
                        let at = at as usize;
                        cached.resize(cached.len().max(at + length), 0);
                        cached[at..at + length].fill(value);
                        content.write(at as u64, &vec![value; length]);
                    }
                    Step::Truncate(size) => {
                        cached.resize(size as usize, 0);
                        content.truncate(size);
                    }
                    Step::Sync => {
                        content.sync();
                        synced = cached.clone();
                        since.clear();
                    }
                }
                since.push(cached.clone());
                prop_assert_eq!(&all(&content), &cached);
            }
            let mut lucky = content.clone();
            content.lose_power(None);
            prop_assert_eq!(&all(&content), &synced);

            // Each byte has a value that it had at the last sync or since.
            lucky.lose_power(Some(&mut StdRng::seed_from_u64(seed)));
            for (at, byte) in all(&lucky).into_iter().enumerate() {
                let mut known = since.iter().chain([&synced]).map(|then| then.get(at).copied());
                let grown = at >= synced.len() && byte == 0;
                prop_assert!(grown || known.any(|then| then == Some(byte)), "byte {at}");
            }
        }
    }
}
