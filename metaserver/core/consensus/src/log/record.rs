//! The format of a segment, which is a file of the log. Pure.
//!
//! A segment has a random salt, then records, and then zeros. Each write adds one record:
//!
//! ```text
//! mark     u64   the salt XOR the position and the length of the record
//! length   u32   bytes of the body
//! hash     u64   of the body
//! body           the State, and then new entries
//! ```
//!
//! The mark identifies a header, even after a damaged record. Clients do not know the salt, so the
//! content of a file cannot pass for a header.

use std::io;
use std::ops::Range;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::codec::{self, LogIdCode, VoteCode};
use crate::types::LogId;

/// The position of the first record, after the salt.
pub const FIRST_POSITION: usize = size_of::<u64>();

/// Bytes of a header.
pub const HEADER_SIZE: usize = 20;

/// A disk writes at least so many bytes atomically.
const SECTOR_SIZE: usize = 512;

/// All that the log stores besides its entries. The last record has the current values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// The last entry, including those of this record.
    pub last: Option<LogIdCode>,
    /// The last purged entry. Entries up to this one may still exist, but are ignored.
    pub purged: Option<LogIdCode>,
    /// The last entry that is known to be committed.
    pub committed: Option<LogIdCode>,
    pub vote: Option<VoteCode>,
    /// See [`crate::high_water`]. Empty in a new log.
    pub high_water: Vec<u8>,
}

impl State {
    /// The index after the last entry.
    pub fn end(&self) -> u64 {
        index_after(self.last)
    }

    /// The index of the first entry that is not purged.
    pub fn start(&self) -> u64 {
        index_after(self.purged)
    }
}

fn index_after(id: Option<LogIdCode>) -> u64 {
    id.map_or(0, |id| LogId::from(id).index.saturating_add(1))
}

fn mark(salt: u64, position: usize, length: u32) -> u64 {
    salt ^ ((position as u64) << 32 | u64::from(length))
}

/// Appends the record for `position` to `out`. `entries` come from [`codec::encode_entries`].
pub fn encode(
    (salt, position): (u64, usize),
    state: &State,
    entries: &[u8],
    out: &mut Vec<u8>,
) -> io::Result<()> {
    let start = out.len();
    out.extend_from_slice(&[0; HEADER_SIZE]);
    codec::append("state of the log", state, out)?;
    out.extend_from_slice(entries);
    let (header, body) = out[start..].split_at_mut(HEADER_SIZE);
    let length = u32::try_from(body.len()).map_err(io::Error::other)?;
    header[..8].copy_from_slice(&mark(salt, position, length).to_be_bytes());
    header[8..12].copy_from_slice(&length.to_be_bytes());
    header[12..].copy_from_slice(&xxh3_64(body).to_be_bytes());
    Ok(())
}

/// Splits the body of a record into the state and the encoded entries.
pub fn decode(body: &[u8]) -> io::Result<(State, &[u8])> {
    Ok(codec::decode_first("state of the log", body)?)
}

/// The start of a record.
pub struct Header {
    /// Bytes of the body.
    pub length: usize,
    hash: u64,
}

impl Header {
    /// Parses the start of `bytes`. `None`: it is not the header of a record at `position`.
    pub fn parse((salt, position): (u64, usize), bytes: &[u8]) -> Option<Self> {
        let (found, bytes) = bytes.split_first_chunk()?;
        let (length, bytes) = bytes.split_first_chunk()?;
        let (length, hash) = (u32::from_be_bytes(*length), bytes.first_chunk()?);
        (u64::from_be_bytes(*found) == mark(salt, position, length))
            .then(|| Self { length: length as usize, hash: u64::from_be_bytes(*hash) })
    }

    /// Whether `body` is complete and unchanged.
    pub fn matches(&self, body: &[u8]) -> bool {
        body.len() == self.length && xxh3_64(body) == self.hash
    }
}

/// Returns the salt of the newest segment, and the place of its last complete record.
///
/// A crash may tear the last write: its record is then cut off, or still has zeros in some sector.
/// That write was never acknowledged.
///
/// # Errors
/// The position of a record that is invalid in any other way, or that another record follows. It is
/// no error if later records have all entries from the index `needed` on: each has the whole state.
pub fn find_last(segment: &[u8], needed: Option<u64>) -> Result<(u64, Range<usize>), usize> {
    let salt = u64::from_be_bytes(*segment.first_chunk().ok_or(0_usize)?);
    let header_at = |position| Header::parse((salt, position), segment.get(position..)?);
    let mut last = FIRST_POSITION..FIRST_POSITION;
    while let Some(next) = find_next(segment, (salt, last.end)) {
        let first = || first_index(&segment[next.clone()][HEADER_SIZE..]);
        if next.start > last.end && first().is_none_or(|first| Some(first) > needed) {
            return Err(last.end);
        }
        last = next;
    }
    let position = last.end;
    let record = position..position + HEADER_SIZE + header_at(position).map_or(0, |h| h.length);
    let is_last = (position + 1..segment.len()).all(|later| header_at(later).is_none());
    // A segment is created atomically with its first record.
    let is_intact = !last.is_empty() && is_last && is_torn(segment, record);
    if is_intact { Ok((salt, last)) } else { Err(position) }
}

/// Returns the place of the first valid record at or after the position `from`.
pub fn find_next(segment: &[u8], (salt, from): (u64, usize)) -> Option<Range<usize>> {
    (from..segment.len()).find_map(|position| {
        let header = Header::parse((salt, position), &segment[position..])?;
        let end = position + HEADER_SIZE + header.length;
        header.matches(segment.get(position + HEADER_SIZE..end)?).then_some(position..end)
    })
}

/// The index with which the log continues in the record with this body.
fn first_index(body: &[u8]) -> Option<u64> {
    let (state, entries) = decode(body).ok()?;
    let entries = codec::decode_entries(entries.to_vec().into()).ok()?;
    Some(entries.first().map_or(state.end(), |entry| entry.log_id.index))
}

fn is_torn(segment: &[u8], record: Range<usize>) -> bool {
    let first_part = SECTOR_SIZE - record.start % SECTOR_SIZE;
    let Some(record) = segment.get(record) else { return true };
    let (first, rest) = record.split_at(first_part.min(record.len()));
    [first].into_iter().chain(rest.chunks(SECTOR_SIZE)).any(|part| part.iter().all(|b| *b == 0))
}

#[cfg(test)]
mod tests {
    use openraft::vote::RaftLeaderId;
    use proptest::prelude::*;
    use proptest::sample::Index;

    use super::*;
    use crate::types::Vote;

    const SALT: u64 = 0x9122_3344_5566_7788;

    /// Returns a segment with entries of these sizes, and the places of its records.
    fn segment(sizes: &[usize]) -> (Vec<u8>, Vec<Range<usize>>) {
        let mut bytes = SALT.to_be_bytes().to_vec();
        let append = |size: &usize| {
            let start = bytes.len();
            encode((SALT, start), &State::default(), &vec![7; *size], &mut bytes).unwrap();
            start..bytes.len()
        };
        let records = sizes.iter().map(append).collect();
        bytes.resize(bytes.len() + 2000, 0);
        (bytes, records)
    }

    /// A change here is a change of the on-disk format.
    #[test]
    fn record_has_the_bytes_of_format_3() {
        let id = |index| Some(LogId::new(RaftLeaderId::new(1, 2), index).into());
        let vote = Some(Vote::new_committed(6, 7).into());
        let state =
            State { last: id(5), purged: id(3), committed: id(4), vote, high_water: vec![8] };
        let mut record = Vec::new();
        encode((SALT, 8), &state, b"\x09", &mut record).unwrap();
        let body = [1, 1, 1, 2, 5, 1, 1, 2, 3, 1, 1, 2, 4, 1, 6, 7, 1, 1, 8, 9];
        let start = b"\x91\x22\x33\x4c\x55\x66\x77\x9c\0\0\0\x14";
        assert_eq!(record, [&start[..], &xxh3_64(&body).to_be_bytes(), &body].concat());
        assert_eq!(decode(&body).unwrap(), (state, &b"\x09"[..]));
    }

    #[test]
    fn segment_without_a_complete_record_is_damaged() {
        let (bytes, records) = segment(&[10]);
        assert!((0..records[0].end).all(|length| find_last(&bytes[..length], None).is_err()));
        assert_eq!(find_last(&[0; 1000], None), Err(FIRST_POSITION));
    }

    proptest! {
        #[test]
        fn torn_write_loses_only_its_own_record(
            sizes in prop::collection::vec(0..3000_usize, 2..6),
            lost_sectors in prop::collection::vec(any::<bool>(), 8),
            cut in prop::option::of(any::<Index>()),
        ) {
            let (whole, records) = segment(&sizes);
            let [.., before, last] = &records[..] else { unreachable!() };
            let mut torn = whole.clone();
            for position in last.clone() {
                if lost_sectors[position / SECTOR_SIZE - last.start / SECTOR_SIZE] {
                    torn[position] = 0;
                }
            }
            if let Some(cut) = cut {
                torn.truncate(last.start + cut.index(whole.len() - last.start));
            }
            let is_complete = torn.get(last.clone()) == whole.get(last.clone());
            let expected = if is_complete { last } else { before };
            prop_assert_eq!(find_last(&torn, None), Ok((SALT, expected.clone())));
        }

        #[test]
        fn changed_bit_is_damage_even_in_the_last_record(
            sizes in prop::collection::vec(600..3000_usize, 1..6),
            place in any::<Index>(),
            bit in 0..8_u8,
        ) {
            let (mut bytes, records) = segment(&sizes);
            let position = place.index(records[records.len() - 1].end);
            bytes[position] ^= 1_u8 << bit;
            let damaged = records.iter().find(|record| position < record.end).unwrap();
            prop_assert_eq!(find_last(&bytes, None), Err(damaged.start));
        }

        #[test]
        fn zeros_before_the_last_record_are_damage(
            sizes in prop::collection::vec(0..3000_usize, 2..6),
            lost in any::<Index>(),
        ) {
            let (mut bytes, records) = segment(&sizes);
            let lost = &records[lost.index(records.len() - 1)];
            bytes[lost.clone()].fill(0);
            prop_assert_eq!(find_last(&bytes, None), Err(lost.start));
        }
    }
}
