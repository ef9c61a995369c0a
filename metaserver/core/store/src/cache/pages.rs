//! Keeps the pages of large directories that were listed lately.

use std::collections::BTreeMap;
use std::sync::Arc;

use metafs_namespace::Children;

/// A directory, the name after which the page starts, and its limit.
pub(super) type PageKey = (u64, Vec<u8>, usize);

/// Approximate memory of a page in both maps, besides its name and inodes.
const OVERHEAD: usize = 256;

struct Kept {
    page: Arc<Children>,
    size: usize,
    used: u64,
}

/// The page that was used longest ago makes room. The keys are sorted, unlike those of the other
/// tables, so that a change finds all pages of its directory.
#[derive(Default)]
pub(super) struct PageCache {
    pages: BTreeMap<PageKey, Kept>,
    by_use: BTreeMap<u64, PageKey>,
    uses: u64,
    size: usize,
    capacity: usize,
}

impl PageCache {
    pub fn new(capacity: usize) -> Self {
        Self { capacity, ..Self::default() }
    }

    pub fn get(&mut self, key: &PageKey) -> Option<Arc<Children>> {
        let kept = self.pages.get_mut(key)?;
        let key = self.by_use.remove(&kept.used)?;
        self.uses += 1;
        kept.used = self.uses;
        self.by_use.insert(kept.used, key);
        Some(kept.page.clone())
    }

    pub fn insert(&mut self, key: PageKey, page: Arc<Children>) {
        let size = page.size() + 2 * key.1.len() + OVERHEAD;
        if size > self.capacity / 4 || self.pages.contains_key(&key) {
            return;
        }
        (self.size, self.uses) = (self.size + size, self.uses + 1);
        while self.size > self.capacity
            && let Some((_, oldest)) = self.by_use.pop_first()
        {
            self.size -= self.pages.remove(&oldest).map_or(0, |kept| kept.size);
        }
        self.by_use.insert(self.uses, key.clone());
        self.pages.insert(key, Kept { page, size, used: self.uses });
    }

    pub fn remove(&mut self, directory: u64) {
        let all = (directory, Vec::new(), 0)..(directory.saturating_add(1), Vec::new(), 0);
        for (_, kept) in self.pages.extract_if(all, |_, _| true) {
            self.by_use.remove(&kept.used);
            self.size -= kept.size;
        }
    }

    pub fn clear(&mut self) {
        *self = Self::new(self.capacity);
    }
}
