use std::cell::Cell;
use std::collections::BTreeMap;

use bytes::Bytes;
use proptest::prelude::*;

use super::*;
use crate::pack::{Change, unpack};

type State = BTreeMap<Vec<u8>, Vec<u8>>;

/// The changes of one log entry, by key.
type Entry = Vec<(u8, Option<Vec<u8>>)>;

/// A replica in memory that keeps all its states.
struct Replica {
    states: Vec<State>,
    changed_keys: Vec<Vec<Vec<u8>>>,
    applied: Cell<usize>,
    truncated_to: u64,
}

impl Replica {
    fn new(entries: &[Entry]) -> Self {
        let mut replica = Self {
            states: vec![State::new()],
            changed_keys: vec![Vec::new()],
            applied: Cell::new(0),
            truncated_to: 0,
        };
        for entry in entries {
            let mut state = replica.states.last().cloned().unwrap_or_default();
            for (key, value) in entry {
                match value {
                    Some(value) => state.insert(vec![*key], value.clone()),
                    None => state.remove(&vec![*key]),
                };
            }
            replica.states.push(state);
            replica.changed_keys.push(entry.iter().map(|(key, _)| vec![*key]).collect());
        }
        replica
    }
}

impl Snapshot for Replica {
    fn applied(&self) -> u64 {
        self.applied.get() as u64
    }

    fn time_ms(&self) -> i64 {
        0
    }

    fn totals(&self) -> Result<Totals, ReplicaError> {
        Ok(Totals::default())
    }

    fn estimated_rows(&self) -> u64 {
        0
    }

    fn changed_keys(
        &self,
        after: u64,
        visit: &mut dyn FnMut(u64, &[u8]) -> ControlFlow<()>,
    ) -> Result<ChangeLogCoverage, ReplicaError> {
        if after < self.truncated_to {
            return Ok(ChangeLogCoverage::Truncated);
        }
        let applied = &self.changed_keys[..=self.applied.get()];
        for (index, keys) in applied.iter().enumerate().skip(after as usize + 1) {
            for key in keys {
                if visit(index as u64, key).is_break() {
                    return Ok(ChangeLogCoverage::Complete);
                }
            }
        }
        Ok(ChangeLogCoverage::Complete)
    }

    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ReplicaError> {
        Ok(self.states[self.applied.get()].get(key).map(|v| Bytes::copy_from_slice(v)))
    }

    fn scan(
        &self,
        after: Option<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ReplicaError> {
        for (key, value) in &self.states[self.applied.get()] {
            if after.is_none_or(|after| &key[..] > after) && visit(key, value).is_break() {
                break;
            }
        }
        Ok(())
    }
}

fn apply(state: &mut State, blob_info: BlobInfo, blob: Vec<u8>) {
    for Change { key, value } in unpack(blob_info, blob.into()).unwrap() {
        match value {
            Some(value) => state.insert(key.to_vec(), value.to_vec()),
            None => state.remove(&key.to_vec()),
        };
    }
}

fn entries() -> impl Strategy<Value = Vec<Vec<(u8, Option<Vec<u8>>)>>> {
    let value = prop::option::of(prop::collection::vec(any::<u8>(), 0..20));
    prop::collection::vec(prop::collection::vec((0u8..12, value), 0..5), 1..30)
}

#[test]
fn changes_before_a_truncation_are_not_returned() {
    let replica = Replica { truncated_to: 3, ..Replica::new(&[vec![], vec![], vec![], vec![]]) };
    replica.applied.set(4);
    assert_eq!(read_changes(&replica, ChangeLogPosition { index: 3, skip: 0 }, 100), Ok(None));
    assert!(
        read_changes(&replica, ChangeLogPosition { index: 4, skip: 0 }, 100).unwrap().is_some()
    );
}

proptest! {
    /// For any size of the blobs, and with entries applied between the reads.
    #[test]
    fn changes_from_several_snapshots_lead_to_the_last_state(
        entries in entries(), from in any::<prop::sample::Index>(), limit in 1usize..80,
        steps in prop::collection::vec(0usize..3, 1..200),
    ) {
        let replica = Replica::new(&entries);
        let last = entries.len();
        let from = from.index(last);
        let mut state = replica.states[from].clone();
        replica.applied.set(from);
        let mut at = ChangeLogPosition { index: from as u64 + 1, skip: 0 };
        let mut steps = steps.into_iter().chain(std::iter::repeat(0));
        loop {
            let applied = replica.applied.get() + steps.next().unwrap();
            replica.applied.set(applied.min(last));
            let changes = read_changes(&replica, at, limit).unwrap().unwrap();
            let ChangedRows { blob_info, blob, end } = changes;
            apply(&mut state, blob_info, blob);
            match end {
                ChangesEnd::Partial(next) => at = next,
                ChangesEnd::Complete(point) => {
                    prop_assert_eq!(&state, &replica.states[point.index as usize]);
                    break;
                }
            }
        }
    }

    #[test]
    fn consecutive_scans_return_all_rows(entries in entries(), limit in 1usize..80) {
        let replica = Replica::new(&entries);
        replica.applied.set(entries.len());
        let (mut state, mut after) = (State::new(), Vec::new());
        loop {
            let rows = scan_rows(&replica, &after, limit).unwrap();
            let ScannedRows { blob_info, blob, last, done, .. } = rows;
            apply(&mut state, blob_info, blob);
            if done {
                break;
            }
            prop_assert!(!last.is_empty());
            after = last;
        }
        prop_assert_eq!(&state, &replica.states[entries.len()]);
    }
}
