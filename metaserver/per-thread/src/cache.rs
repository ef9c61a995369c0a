//! A small cache for each thread, in front of a shared one.

use std::cell::RefCell;

use crate::PerThread;

/// Keeps the values that a thread reads again and again, in `SLOTS` slots for each thread.
///
/// Each value belongs to a version of the state, and is not returned for any other. So nothing has
/// to be invalidated.
pub struct ThreadCache<T: Send, const SLOTS: usize>(PerThread<RefCell<Vec<Slot<T>>>>);

/// A version and a key.
type Tag = (u64, u64);

struct Slot<T> {
    value: Option<(Tag, T)>,
    /// What was offered last.
    candidate: Option<Tag>,
}

impl<T: Send, const SLOTS: usize> Default for ThreadCache<T, SLOTS> {
    fn default() -> Self {
        Self(PerThread::default())
    }
}

impl<T: Send + Clone, const SLOTS: usize> ThreadCache<T, SLOTS> {
    pub fn get(&self, version: u64, key: u64) -> Option<T> {
        let slots = self.0.own().borrow();
        let (tag, value) = slots.get(key as usize % SLOTS)?.value.as_ref()?;
        (*tag == (version, key)).then(|| value.clone())
    }

    /// Records a miss. At the second one in a row, the slot keeps what `copy` returns.
    ///
    /// So a value that is read only once costs no copy, and replaces no other.
    pub fn offer(&self, version: u64, key: u64, copy: impl FnOnce() -> Option<T>) {
        let mut slots = self.0.own().borrow_mut();
        slots.resize_with(SLOTS, || Slot { value: None, candidate: None });
        let (slot, tag) = (&mut slots[key as usize % SLOTS], (version, key));
        if slot.candidate.replace(tag) == Some(tag) {
            slot.value = copy().map(|value| (tag, value));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_is_kept_at_its_second_miss_for_one_version_and_one_thread() {
        let cache = ThreadCache::<&str, 2>::default();
        cache.offer(1, 4, || unreachable!("the first miss"));
        assert_eq!(cache.get(1, 4), None);
        cache.offer(1, 4, || Some("hot"));
        for key in [6, 8, 6] {
            cache.offer(1, key, || unreachable!("no second miss in a row"));
        }
        assert_eq!([cache.get(1, 4), cache.get(2, 4), cache.get(1, 6)], [Some("hot"), None, None]);
        std::thread::scope(|scope| _ = scope.spawn(|| assert_eq!(cache.get(1, 4), None)));
    }
}
