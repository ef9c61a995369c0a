//! The cached records of one directory, or the blocks of files with neighbouring ids. Pure.
//!
//! The hash of a name selects a pack. A growing group splits one pack at a time (linear hashing),
//! so a change costs the same in a directory of any size. An empty value marks an absent name.

use std::sync::atomic::{AtomicBool, Ordering};

use smallvec::SmallVec;

use super::delta::{MAX_LENGTH, Space};
use super::directory::Directory;
use super::pack::Pack;
use crate::place::Place;

/// A pack is added when the packs have more records than this on average.
const USUAL_RECORDS: usize = 32;

/// Only names that a client has chosen for their hashes reach this limit of a pack.
const MAX_RECORDS: usize = 256;

/// Limit of the absent names in a pack.
const MAX_ABSENT: usize = 8;

/// Whether something was used since the last sweep.
#[derive(Default)]
pub(super) struct UseMark(AtomicBool);

impl UseMark {
    pub fn set(&self) {
        // Most hits then leave the cache line shared.
        if !self.0.load(Ordering::Relaxed) {
            self.0.store(true, Ordering::Relaxed);
        }
    }

    fn take(&mut self) -> bool {
        std::mem::take(self.0.get_mut())
    }
}

#[derive(Default)]
pub(super) struct Group {
    /// The directory's own inode.
    pub inode: Option<Directory>,
    /// Whether a name without a record is absent.
    pub is_complete: bool,
    pub used: UseMark,
    /// Most directories have one, and a lookup then waits for the memory once less.
    packs: SmallVec<(Pack, UseMark), 1>,
    /// The sums of all packs.
    records: usize,
    bytes: usize,
    /// The pack that was swept last.
    hand: u32,
}

/// Selects one of `count` packs. The lowest byte of the hash is the tag within a pack.
fn position(place: Place<'_>, count: usize) -> usize {
    let round = count.next_power_of_two();
    let position = (place.hash >> 8) as usize & (round - 1);
    if position < count { position } else { position - round / 2 }
}

impl Group {
    pub fn knows_nothing(&self) -> bool {
        self.records == 0 && self.inode.is_none() && !self.is_complete
    }

    /// Approximate bytes of memory, with its share of a hash table.
    pub fn size(&self) -> usize {
        2 * size_of::<Self>()
            + self.inode.as_ref().map_or(0, Directory::size)
            + usize::from(self.packs.spilled())
                * self.packs.capacity()
                * size_of::<(Pack, UseMark)>()
            + self.bytes
    }

    /// Counts the records that have a value.
    pub fn present(&self) -> usize {
        self.records - self.packs.iter().map(|(pack, _)| pack.blanks().count()).sum::<usize>()
    }

    /// Returns the value of a name, which is empty if the name is absent. `None`: unknown.
    ///
    /// The value is at the start of `space`.
    pub fn get<'s>(&self, place: Place<'_>, space: &'s mut Space) -> Option<&'s [u8]> {
        if let Some((pack, used)) = self.packs.get(position(place, self.packs.len()))
            && let Some(value) = pack.get(place, space)
        {
            used.set();
            return Some(value);
        }
        if self.is_complete { Some(&[]) } else { None }
    }

    /// Calls `visit` with each name and value, in no order.
    pub fn visit(&self, mut visit: impl FnMut(&[u8], &[u8])) {
        for (pack, used) in &self.packs {
            used.set();
            pack.visit(&mut visit);
        }
    }

    fn edit(&mut self, at: usize, edit: impl FnOnce(&mut Pack)) {
        let Some((pack, _)) = self.packs.get_mut(at) else { return };
        let (records, bytes) = (self.records - pack.count(), self.bytes - pack.size());
        edit(pack);
        (self.records, self.bytes) = (records + pack.count(), bytes + pack.size());
    }

    /// Removes a record. A complete group stays complete, so there the name is absent.
    pub fn remove(&mut self, place: Place<'_>) {
        self.edit(position(place, self.packs.len()), |pack| pack.remove(place));
        if self.packs.len() > 1 {
            self.free_empty_packs();
        }
    }

    fn free_empty_packs(&mut self) {
        if self.records == 0 {
            (self.packs, self.bytes) = (SmallVec::new(), 0);
        }
    }

    /// Sets the value of a name. If the record does not fit, the name becomes unknown.
    pub fn put(&mut self, place: Place<'_>, value: &[u8]) {
        if self.packs.is_empty() {
            self.packs.push(Default::default());
        }
        let at = position(place, self.packs.len());
        let fits = place.name.len().max(value.len()) <= MAX_LENGTH
            && self.packs[at].0.count() < MAX_RECORDS;
        self.is_complete &= fits;
        self.packs[at].1.set();
        self.edit(at, |pack| {
            pack.remove(place);
            if value.is_empty() && pack.blanks().count() >= MAX_ABSENT {
                let oldest = pack.blanks().next();
                if let Some(number) = oldest {
                    pack.remove_at(number);
                }
            }
            if fits {
                pack.push(place, value);
            }
        });
        if self.records > self.packs.len() * USUAL_RECORDS {
            self.add_pack(place.parent);
        }
    }

    fn add_pack(&mut self, parent: u64) {
        let new = self.packs.len();
        let old = new - (1_usize << new.ilog2());
        let [stays, moves] =
            self.packs[old].0.split(|name| position(Place::new(parent, name), new + 1) == new);
        self.packs.push((Pack::default(), UseMark(AtomicBool::new(true))));
        self.edit(old, |pack| *pack = stays);
        self.edit(new, |pack| *pack = moves);
    }

    /// Drops packs, up to about `limit` bytes. Returns whether the group should stay.
    ///
    /// With `spares_used`, it keeps what was used since the last sweep.
    pub fn sweep(&mut self, limit: usize, spares_used: bool) -> bool {
        let before = self.bytes;
        for _ in 0..self.packs.len() {
            let at = (self.hand as usize + 1) % self.packs.len();
            self.hand = at as u32;
            let (pack, used) = &mut self.packs[at];
            if !(used.take() && spares_used) {
                self.is_complete &= pack.count() == 0;
                self.edit(at, |pack| *pack = Pack::default());
            }
            if before - self.bytes >= limit {
                break;
            }
        }
        self.free_empty_packs();
        (self.used.take() && spares_used) || self.records > 0
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    fn name(number: usize) -> Vec<u8> {
        format!("{number:0width$}", width = number % 50).into_bytes()
    }

    #[test]
    fn record_that_is_too_long_makes_its_name_unknown() {
        let long = [b'n'; MAX_LENGTH + 1];
        for (name, value) in [(&long[..], &long[..1]), (&long[..1], &long[..])] {
            let mut group = Group { is_complete: true, ..Group::default() };
            group.put(Place::new(1, name), b"old");
            group.put(Place::new(1, name), value);
            assert!(group.get(Place::new(1, name), &mut [0; MAX_LENGTH]).is_none());
        }
    }

    #[test]
    fn absent_names_displace_only_each_other() {
        let mut group = Group::default();
        group.put(Place::new(1, b"present"), b"value");
        (0..100).for_each(|number| group.put(Place::new(1, &name(number)), &[]));
        assert_eq!((group.present(), group.records), (1, 1 + MAX_ABSENT));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        #[test]
        fn group_has_the_last_values_and_forgets_only_in_sweeps(
            steps in prop::collection::vec((0..40_u8, 0..300_usize, 1..=MAX_LENGTH), 1..600),
            sweeps in any::<bool>(),
        ) {
            let mut group = Group { is_complete: true, ..Group::default() };
            let mut model: BTreeMap<usize, Vec<u8>> = BTreeMap::new();
            for (step, number, length) in steps {
                let (name, mut value) = (name(number), Vec::new());
                let place = Place::new(1, &name);
                match step {
                    0 if sweeps => {
                        group.sweep(length, true);
                        continue;
                    }
                    0..5 => group.remove(place),
                    5..10 => group.put(place, &value),
                    _ => {
                        value.resize(length, step % 2);
                        group.put(place, &value);
                    }
                }
                model.insert(number, value);
            }
            let mut space = [0; MAX_LENGTH];
            for (number, value) in &model {
                let found = group.get(Place::new(1, &name(*number)), &mut space);
                prop_assert!(found == Some(value.as_slice()) || (sweeps && found.is_none()));
            }
            let present = model.values().filter(|value| !value.is_empty()).count();
            prop_assert!(!group.is_complete || group.present() == present);
            prop_assert_eq!(group.bytes, group.packs.iter().map(|it| it.0.size()).sum::<usize>());
        }
    }
}
