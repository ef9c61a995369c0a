//! The slots of all blocks by id, in under 40 bytes each however many ids are unused.
//! Groups have pages of their own, in which their numbers serve as ids.
//!
//! Ids are divided into *cells*. A cell that is more than half full is a dense page, with a slot
//! for each id. A sparse page lists the used slots of one or more cells. Sparse pages split and
//! merge like the leaves of a B-tree.
//!
//! Each page has a lock, so that several reports fill slots at once. They hold one lock at a time.
//! Readers lock recursively, because the visitor of a scan may look a block up.

use std::collections::{BTreeMap, btree_map};
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::RecursiveRwLock;

use super::slot::{Packed, Slot};
use crate::Replica;

/// Ids in a cell. A dense page then fills an allocation of 8 KiB, or of 32 KiB for groups.
const CELL: u64 = (8192 / size_of::<Slot>()) as u64;

/// Limit of ids that a sparse page spans, so that offsets have 32 bits.
const SPAN: u64 = (1 << 32) / CELL * CELL;

/// A sparse page with more slots splits, or becomes dense.
const MAX_SPARSE: usize = 256;

/// A dense page with fewer used slots becomes sparse.
const MIN_DENSE: usize = 228;

/// A sparse page with fewer slots merges with a small neighbour.
const MIN_SPARSE: usize = 32;

/// Number of slots after which a step of a scan ends.
const STEP: usize = 4096;

/// An offset in a page, as bytes so that there is no padding, and its slot.
type Listed<S> = ([u8; 4], S);

#[derive(Debug)]
enum Page<S> {
    /// Ordered by offset.
    Sparse(Vec<Listed<S>>),
    Dense {
        slots: Box<[S]>,
        used: usize,
    },
}

#[derive(Debug, Default)]
pub(super) struct Pages<S> {
    /// By first id, which starts a cell. A page ends where the next one starts, at the latest.
    pages: BTreeMap<u64, RecursiveRwLock<Page<S>>>,
    used: AtomicUsize,
    bytes: AtomicUsize,
}

/// Finds the pages of many ids. If they descend in small steps, it walks instead of searching.
pub(super) struct Cursor<'a, S> {
    pages: &'a BTreeMap<u64, RecursiveRwLock<Page<S>>>,
    /// The last id, its page, and the pages before that.
    id: u64,
    page: Option<(&'a u64, &'a RecursiveRwLock<Page<S>>)>,
    earlier: btree_map::Range<'a, u64, RecursiveRwLock<Page<S>>>,
}

impl<'a, S: Packed> Cursor<'a, S> {
    fn seek(&mut self, id: u64) -> Option<(&'a u64, &'a RecursiveRwLock<Page<S>>)> {
        let last = std::mem::replace(&mut self.id, id);
        if id > last || self.page.is_none_or(|(first, _)| first.saturating_sub(id) > 8 * CELL) {
            self.earlier = self.pages.range(..=id);
            self.page = self.earlier.next_back();
        }
        while self.page.is_some_and(|(first, _)| *first > id) {
            self.page = self.earlier.next_back();
        }
        self.page
    }

    pub fn get(&mut self, id: u64) -> S {
        let Some((first, page)) = self.seek(id) else { return S::default() };
        let page = page.read();
        page.offset(*first, id).and_then(|offset| page.get(offset)).unwrap_or_default()
    }
}

fn cell(id: u64) -> u64 {
    id - id % CELL
}

impl<S: Packed> Pages<S> {
    /// Returns the number of slots that are not empty.
    pub fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    /// Returns the bytes on the heap.
    pub fn bytes(&self) -> usize {
        self.bytes.load(Relaxed)
    }

    pub fn cursor(&self) -> Cursor<'_, S> {
        Cursor { pages: &self.pages, id: 0, page: None, earlier: btree_map::Range::default() }
    }

    pub fn get(&self, id: u64) -> S {
        self.cursor().get(id)
    }

    /// Calls `add` with the slots of replicas, which it must not empty. Returns the replicas for
    /// which it returns false, or no page has room.
    pub fn fill(
        &self,
        replicas: &[Replica],
        mut add: impl FnMut(&Replica, &mut S) -> bool,
    ) -> Vec<Replica> {
        let (mut others, mut used, mut bytes) = (Vec::new(), 0, 0);
        let (mut cursor, mut rest) = (self.cursor(), replicas);
        while let Some(last) = rest.last().map(|replica| S::key(replica.block)) {
            let found = cursor.seek(last);
            let ids = found.map_or(0, |(first, _)| *first)..=last;
            let count = rest
                .iter()
                .rev()
                .take_while(|replica| ids.contains(&S::key(replica.block)))
                .count();
            let run;
            (rest, run) = rest.split_at(rest.len() - count);
            let Some((first, page)) = found else {
                others.extend(run);
                continue;
            };
            let mut page = page.write();
            let before = (page.used(), page.bytes());
            for replica in run {
                let mut is_done = false;
                let is_full = matches!(&*page, Page::Sparse(listed) if listed.len() >= MAX_SPARSE);
                if !is_full && let Some(offset) = page.offset(*first, S::key(replica.block)) {
                    page.update(offset, |slot| is_done = add(replica, slot));
                }
                if !is_done {
                    others.push(*replica);
                }
            }
            used += page.used() - before.0;
            bytes += page.bytes() - before.1;
        }
        others.sort_by_key(|replica: &Replica| replica.block);
        self.used.fetch_add(used, Relaxed);
        self.bytes.fetch_add(bytes, Relaxed);
        others
    }

    /// Changes the slot of an id, which may be empty before and after.
    pub fn update(&mut self, id: u64, change: impl FnOnce(&mut S)) {
        if let Some((&first, page)) = self.pages.range_mut(..=id).next_back()
            && let Some(offset) = page.get_mut().offset(first, id)
        {
            let page = page.get_mut();
            let (used, bytes) = (page.used(), page.bytes());
            page.update(offset, change);
            *self.used.get_mut() = self.used.load(Relaxed) + page.used() - used;
            *self.bytes.get_mut() = self.bytes.load(Relaxed) + page.bytes() - bytes;
            if page.is_misshapen() {
                let slots = self.take(first);
                self.put(&slots);
            } else if page.used() < used.min(MIN_SPARSE) {
                self.merge(first);
            }
        } else {
            let mut slot = S::default();
            change(&mut slot);
            if !slot.is_empty() {
                self.put(&[(id, slot)]);
            }
        }
    }

    /// Visits some used slots from the id `start` on. Returns where to continue, unless at the end.
    pub fn scan(&self, start: u64, mut visit: impl FnMut(u64, S)) -> Option<u64> {
        let from = self.pages.range(..=start).next_back().map_or(start, |(first, _)| *first);
        let mut scanned = 0;
        for (&first, page) in self.pages.range(from..) {
            if scanned >= STEP {
                return Some(first);
            }
            let page = page.read();
            scanned += page.used();
            page.for_each(first, |id, slot| {
                if id >= start {
                    visit(id, slot);
                }
            });
        }
        None
    }

    /// Returns the first id of a random page.
    pub fn random_start(&self) -> u64 {
        let position = rand::random_range(0..self.pages.len().max(1));
        self.pages.keys().nth(position).copied().unwrap_or(0)
    }

    /// Removes a page, and returns its used slots with their ids.
    fn take(&mut self, first: u64) -> Vec<(u64, S)> {
        let Some(page) = self.pages.remove(&first) else { return Vec::new() };
        let page = page.into_inner();
        *self.used.get_mut() -= page.used();
        *self.bytes.get_mut() -= page.bytes();
        let mut slots = Vec::with_capacity(page.used());
        page.for_each(first, |id, slot| slots.push((id, slot)));
        slots
    }

    /// Makes pages of ordered slots. No page may start among them.
    fn put(&mut self, slots: &[(u64, S)]) {
        let (Some((low, _)), Some((high, _))) = (slots.first(), slots.last()) else { return };
        let first = cell(*low);
        let page = if slots.len() <= MAX_SPARSE {
            Page::sparse(first, slots)
        } else if cell(*high) == first {
            Page::dense(first, slots)
        } else {
            let middle = cell(slots[slots.len() / 2].0).max(first + CELL);
            let (left, right) = slots.split_at(slots.partition_point(|(id, _)| *id < middle));
            // The larger part first: the smaller one must not merge across it.
            let parts = if left.len() > right.len() { [left, right] } else { [right, left] };
            return parts.into_iter().for_each(|part| self.put(part));
        };
        *self.used.get_mut() += page.used();
        *self.bytes.get_mut() += page.bytes();
        self.pages.insert(first, RecursiveRwLock::new(page));
        if slots.len() < MIN_SPARSE {
            self.merge(first);
        }
    }

    /// Merges a small page with a neighbour, if one is small and near enough.
    fn merge(&mut self, first: u64) {
        let mut onwards = self.pages.range(first..);
        let (before, own) = (self.pages.range(..first).next_back(), onwards.next());
        let pairs = [before.zip(own), own.zip(onwards.next())];
        let pair = pairs.into_iter().flatten().find(|((left, a), (right, b))| {
            let (a, b) = (a.read(), b.read());
            a.used() + b.used() <= MAX_SPARSE / 2 && **right - **left < SPAN - b.last_offset()
        });
        if let Some(((&left, _), (&right, _))) = pair {
            let slots = [self.take(left), self.take(right)].concat();
            self.put(&slots);
        }
    }
}

/// Starts where the offset would be if the ids were evenly spread. Each step of a binary search
/// would wait for another part of the memory.
fn search<S>(listed: &[Listed<S>], offset: u32) -> Result<usize, usize> {
    let at = |(at, _): &Listed<S>| u32::from_ne_bytes(*at);
    let Some(last) = listed.last().map(at).filter(|last| *last >= offset) else {
        return Err(listed.len());
    };
    let mut place = (u64::from(offset) * listed.len() as u64 / (u64::from(last) + 1)) as usize;
    while place > 0 && at(&listed[place]) > offset {
        place -= 1;
    }
    while at(&listed[place]) < offset {
        place += 1;
    }
    if at(&listed[place]) == offset { Ok(place) } else { Err(place) }
}

impl<S: Packed> Page<S> {
    fn sparse(first: u64, slots: &[(u64, S)]) -> Self {
        let list = |(id, slot): &(u64, S)| (((id - first) as u32).to_ne_bytes(), *slot);
        Self::Sparse(slots.iter().map(list).collect())
    }

    fn dense(first: u64, used: &[(u64, S)]) -> Self {
        let mut slots = vec![S::default(); CELL as usize].into_boxed_slice();
        for (id, slot) in used {
            slots[(id - first) as usize] = *slot;
        }
        Self::Dense { slots, used: used.len() }
    }

    fn used(&self) -> usize {
        match self {
            Self::Sparse(listed) => listed.len(),
            Self::Dense { used, .. } => *used,
        }
    }

    fn bytes(&self) -> usize {
        let slots = match self {
            Self::Sparse(listed) => listed.capacity() * size_of::<Listed<S>>(),
            Self::Dense { slots, .. } => size_of_val::<[S]>(slots),
        };
        // Nodes of a B-tree are about half full at worst.
        slots + 2 * size_of::<(u64, RecursiveRwLock<Self>)>()
    }

    /// `None`: the id is beyond this page.
    fn offset(&self, first: u64, id: u64) -> Option<u32> {
        let span = if matches!(self, Self::Sparse(_)) { SPAN } else { CELL };
        (id - first < span).then_some((id - first) as u32)
    }

    fn last_offset(&self) -> u64 {
        match self {
            Self::Sparse(listed) => {
                listed.last().map_or(0, |(at, _)| u32::from_ne_bytes(*at).into())
            }
            Self::Dense { .. } => CELL - 1,
        }
    }

    /// Whether the page must be made again. An allocator may not free what shrinks in place.
    fn is_misshapen(&self) -> bool {
        match self {
            Self::Sparse(listed) => {
                !(1..=MAX_SPARSE).contains(&listed.len())
                    || listed.capacity() > listed.len() * 6 / 5 + 2
            }
            Self::Dense { used, .. } => *used < MIN_DENSE,
        }
    }

    fn get(&self, offset: u32) -> Option<S> {
        match self {
            Self::Sparse(listed) => search(listed, offset).ok().map(|place| listed[place].1),
            Self::Dense { slots, .. } => Some(slots[offset as usize]),
        }
    }

    fn update(&mut self, offset: u32, change: impl FnOnce(&mut S)) {
        match self {
            Self::Sparse(listed) => {
                let found = search(listed, offset);
                let mut slot = found.map(|place| listed[place].1).unwrap_or_default();
                change(&mut slot);
                match found {
                    Ok(place) if slot.is_empty() => _ = listed.remove(place),
                    Ok(place) => listed[place].1 = slot,
                    Err(_) if slot.is_empty() => {}
                    Err(place) => {
                        if listed.len() == listed.capacity() {
                            listed.reserve_exact(listed.len() / 8 + 1);
                        }
                        listed.insert(place, (offset.to_ne_bytes(), slot));
                    }
                }
            }
            Self::Dense { slots, used } => {
                let slot = &mut slots[offset as usize];
                *used -= usize::from(!slot.is_empty());
                change(slot);
                *used += usize::from(!slot.is_empty());
            }
        }
    }

    fn for_each(&self, first: u64, mut visit: impl FnMut(u64, S)) {
        match self {
            Self::Sparse(listed) => {
                for (offset, slot) in listed {
                    visit(first + u64::from(u32::from_ne_bytes(*offset)), *slot);
                }
            }
            Self::Dense { slots, .. } => {
                for (offset, slot) in slots.iter().enumerate().filter(|(_, s)| !s.is_empty()) {
                    visit(first + offset as u64, *slot);
                }
            }
        }
    }
}
