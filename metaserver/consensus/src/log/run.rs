//! Encodes consecutive log entries as one row, a run. Pure.
//!
//! RocksDB's work depends more on the number of rows than on their size. So the entries of an
//! append share a row. Its key is the index of the last one: a seek for any of them finds the row,
//! and a purge by keys deletes no later entry.
//!
//! A run is the byte [`RUN`], and then the record of each entry after its length. Volumes of format
//! 1 have a plain record in each row.

use std::io;

use bytes::Bytes;

use crate::codec::{self, entry_size};
use crate::types::Entry;

/// The first byte of a run. A record starts with its format version, which is never 0.
const RUN: u8 = 0;

/// Maximum size of a run with several entries, in bytes. A reader loads whole runs.
const MAX_SIZE: usize = 32 << 10;

/// Splits consecutive entries into runs.
pub fn split(entries: &[Entry]) -> impl Iterator<Item = &[Entry]> {
    let mut rest = entries;
    std::iter::from_fn(move || {
        let mut size = 0;
        let fitting = rest.iter().take_while(|entry| {
            size += entry_size(entry);
            size <= MAX_SIZE
        });
        rest.split_off(..fitting.count().max(1))
    })
}

/// Replaces the content of `row` with a run of `entries`.
pub fn encode(entries: &[Entry], row: &mut Vec<u8>) -> io::Result<()> {
    row.clear();
    row.push(RUN);
    Ok(codec::encode_entries(entries, row)?)
}

/// Decodes the row with the key `last`. It has at least one entry. The entries share its memory.
pub fn decode(last: u64, row: Bytes) -> io::Result<Vec<Entry>> {
    let corrupt = |reason: String| {
        let message = format!("log entry {last} is corrupt: {reason}");
        io::Error::new(io::ErrorKind::InvalidData, message)
    };
    let entries = match row.first() {
        Some(&RUN) if row.len() > 1 => codec::decode_entries(row.slice(1..)),
        _ => codec::decode_entry(row).map(|entry| vec![entry]),
    };
    let entries = entries.map_err(|e| corrupt(e.to_string()))?;
    for (entry, before) in entries.iter().rev().zip(0..) {
        if Some(entry.log_id.index) != last.checked_sub(before) {
            return Err(corrupt(format!("the record is of entry {}", entry.log_id.index)));
        }
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;
    use openraft::vote::RaftLeaderId;
    use proptest::prelude::*;

    use super::*;
    use crate::types::{CommandBytes, LogId};

    fn entry(index: u64, size: usize) -> Entry {
        let payload = EntryPayload::Normal(CommandBytes(vec![index as u8; size].into()));
        Entry { log_id: LogId::new(RaftLeaderId::new(1, 1), index), payload }
    }

    fn row(entries: &[Entry]) -> Bytes {
        let mut row = vec![7];
        encode(entries, &mut row).unwrap();
        row.into()
    }

    /// A change here is a change of the on-disk format.
    #[test]
    fn run_has_the_bytes_of_format_2() {
        let expected = b"\0\0\0\0\x06\x01\x01\x01\x07\x01\x07\0\0\0\x05\x01\x01\x01\x08\x01";
        assert_eq!(row(&[entry(7, 1), entry(8, 0)]), expected[..]);
        assert_eq!(decode(7, Bytes::from_static(&expected[5..11])).unwrap(), [entry(7, 1)]);
    }

    #[test]
    fn incomplete_runs_and_gaps_are_errors() {
        let whole = row(&[entry(7, 3), entry(8, 3)]);
        assert!((0..whole.len()).all(|length| decode(8, whole.slice(..length)).is_err()));
        assert!(decode(9, whole).is_err());
        assert!(decode(9, row(&[entry(7, 3), entry(9, 3)])).is_err());
        assert!(decode(0, row(&[entry(0, 3), entry(0, 3)])).is_err());
    }

    proptest! {
        #[test]
        fn runs_have_all_entries_and_a_limited_size(
            sizes in prop::collection::vec(
                prop_oneof![9 => 0..2000usize, 1 => 0..40_000usize],
                0..60,
            ),
        ) {
            let entries: Vec<_> = (0..).zip(sizes).map(|(at, size)| entry(at, size)).collect();
            let mut decoded = Vec::new();
            for run in split(&entries) {
                let row = row(run);
                prop_assert!(run.len() == 1 || row.len() <= MAX_SIZE);
                decoded.extend(decode(run.last().unwrap().log_id.index, row).unwrap());
            }
            prop_assert_eq!(decoded, entries);
        }
    }
}
