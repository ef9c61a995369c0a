//! Decodes the block lists of full reports. Pure.
//!
//! A list is decoded while it is read, so it is never in memory twice. After an error the iterators
//! end.

use metafs_types::MAX_DATANODE_REPLICAS;

use crate::{Replica, ReplicaState};

/// Limit of replicas of one storage.
pub const MAX_REPLICAS: u64 = 10_000_000;

/// The bits of a length. DataNodes may use the others for something new.
const LENGTH_BITS: u64 = (1 << 48) - 1;

/// The bits of a replica's state, likewise.
const STATE_BITS: u64 = 0xf;

/// Separates the finalized replicas from the others in the old form.
const DELIMITER: [u64; 3] = [u64::MAX; 3];

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReportError {
    #[error("the block report ends before its last replica")]
    Truncated,
    #[error("the block report has data after its last replica")]
    TrailingData,
    #[error("the block report has a number of more than 64 bits")]
    NumberTooLong,
    #[error("the block report has a replica in the unknown state {0}")]
    UnknownState(u64),
    #[error("the block report has no delimiter after the finalized replicas")]
    NoDelimiter,
    #[error("the block report has {0} replicas, and at most {MAX_REPLICAS} are allowed")]
    TooManyReplicas(u64),
    #[error("the DataNode has {0} replicas, and at most {MAX_DATANODE_REPLICAS} are allowed")]
    TooManyOnDatanode(u64),
}

/// Decodes the form that DataNodes use for servers with capability bit 0.
///
/// `count` is `numberOfBlocks`. `buffers` is `blocksBuffers`: one stream, cut anywhere.
pub fn from_buffers<B: AsRef<[u8]>>(
    count: u64,
    buffers: &[B],
) -> impl Iterator<Item = Result<Replica, ReportError>> {
    let mut bytes = buffers.iter().flat_map(|buffer| buffer.as_ref()).copied();
    let mut remaining = count;
    until_error(move || {
        check_count(remaining)?;
        if remaining == 0 {
            return bytes.next().map_or(Ok(None), |_| Err(ReportError::TrailingData));
        }
        remaining -= 1;
        let block = from_zig_zag(varint(&mut bytes)?);
        let length = varint(&mut bytes)? & LENGTH_BITS;
        let generation_stamp = varint(&mut bytes)?;
        let state = replica_state(varint(&mut bytes)? & STATE_BITS)?;
        Ok(Some(Replica { block, generation_stamp, length, state }))
    })
}

/// Decodes the old form: the field `blocks` of a report without `numberOfBlocks`.
pub fn from_numbers(numbers: &[u64]) -> impl Iterator<Item = Result<Replica, ReportError>> {
    let mut numbers = numbers.iter().copied();
    // An empty list has no replicas.
    let mut finalized = numbers.next().unwrap_or(0);
    let mut others = numbers.next().unwrap_or(0);
    let mut after_delimiter = false;
    until_error(move || {
        check_count(finalized.saturating_add(others))?;
        let mut next = || numbers.next().ok_or(ReportError::Truncated);
        if finalized == 0 && others == 0 {
            return Ok(None);
        }
        if finalized == 0 && !after_delimiter {
            if [next()?, next()?, next()?] != DELIMITER {
                return Err(ReportError::NoDelimiter);
            }
            after_delimiter = true;
        }
        let (block, length, generation_stamp) = (next()?, next()?, next()?);
        let state = if after_delimiter {
            others -= 1;
            replica_state(next()?)?
        } else {
            finalized -= 1;
            ReplicaState::Finalized
        };
        Ok(Some(Replica { block, generation_stamp, length, state }))
    })
}

/// Returns the items of `next` until it returns `None` or an error.
fn until_error<T>(
    mut next: impl FnMut() -> Result<Option<T>, ReportError>,
) -> impl Iterator<Item = Result<T, ReportError>> {
    let mut has_ended = false;
    std::iter::from_fn(move || {
        if has_ended {
            return None;
        }
        let item = next().transpose();
        has_ended = !matches!(item, Some(Ok(_)));
        item
    })
}

fn check_count(replicas: u64) -> Result<(), ReportError> {
    match replicas {
        0..=MAX_REPLICAS => Ok(()),
        _ => Err(ReportError::TooManyReplicas(replicas)),
    }
}

fn varint(bytes: &mut impl Iterator<Item = u8>) -> Result<u64, ReportError> {
    let mut value = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let byte = bytes.next().ok_or(ReportError::Truncated)?;
        value |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Ok(value);
        }
    }
    Err(ReportError::NumberTooLong)
}

/// Decodes a signed number as the unsigned one with the same bits.
fn from_zig_zag(value: u64) -> u64 {
    (value >> 1) ^ (value & 1).wrapping_neg()
}

fn replica_state(number: u64) -> Result<ReplicaState, ReportError> {
    match number {
        0 => Ok(ReplicaState::Finalized),
        1 => Ok(ReplicaState::BeingWritten),
        2 => Ok(ReplicaState::WaitingForRecovery),
        _ => Err(ReportError::UnknownState(number)),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn put_varint(bytes: &mut Vec<u8>, mut value: u64) {
        while value >= 0x80 {
            bytes.push(value as u8 | 0x80);
            value >>= 7;
        }
        bytes.push(value as u8);
    }

    fn encode(replicas: &[Replica]) -> Vec<u8> {
        let mut bytes = Vec::new();
        for replica in replicas {
            let id = replica.block as i64;
            put_varint(&mut bytes, ((id << 1) ^ (id >> 63)) as u64);
            put_varint(&mut bytes, replica.length);
            put_varint(&mut bytes, replica.generation_stamp);
            put_varint(&mut bytes, replica.state as u64);
        }
        bytes
    }

    /// The old form, which has the finalized replicas first.
    fn encode_numbers(replicas: &[Replica]) -> Vec<u64> {
        let is_finalized = |replica: &&Replica| replica.state == ReplicaState::Finalized;
        let finalized = replicas.iter().filter(is_finalized);
        let others = replicas.iter().filter(|replica| !is_finalized(replica));
        let mut numbers = vec![finalized.clone().count() as u64, others.clone().count() as u64];
        numbers.extend(finalized.flat_map(|r| [r.block, r.length, r.generation_stamp]));
        numbers.extend(DELIMITER);
        numbers
            .extend(others.flat_map(|r| [r.block, r.length, r.generation_stamp, r.state as u64]));
        numbers
    }

    fn replicas() -> impl Strategy<Value = Vec<Replica>> {
        let state = prop::sample::select(vec![
            ReplicaState::Finalized,
            ReplicaState::BeingWritten,
            ReplicaState::WaitingForRecovery,
        ]);
        let replica = (any::<u64>(), any::<u64>(), 0..=LENGTH_BITS, state).prop_map(
            |(block, generation_stamp, length, state)| Replica {
                block,
                generation_stamp,
                length,
                state,
            },
        );
        prop::collection::vec(replica, 0..50)
    }

    fn collect(
        replicas: impl Iterator<Item = Result<Replica, ReportError>>,
    ) -> Result<Vec<Replica>, ReportError> {
        replicas.collect()
    }

    const REPLICA: Replica = Replica {
        block: (1 << 30) + 1,
        generation_stamp: 1001,
        length: 134_217_728,
        state: ReplicaState::Finalized,
    };

    #[test]
    fn block_ids_are_signed() {
        assert_eq!([0, 1, 2, 3].map(from_zig_zag), [0, u64::MAX, 1, u64::MAX - 1]);
    }

    #[test]
    fn count_must_match_the_content() {
        let bytes = [encode(&[REPLICA; 2])];
        assert_eq!(collect(from_buffers(2, &bytes)), Ok(vec![REPLICA; 2]));
        assert_eq!(collect(from_buffers(1, &bytes)), Err(ReportError::TrailingData));
        assert_eq!(collect(from_buffers(3, &bytes)), Err(ReportError::Truncated));
        let too_many = Err(ReportError::TooManyReplicas(u64::MAX));
        assert_eq!(collect(from_buffers(u64::MAX, &bytes)), too_many);
        assert_eq!(collect(from_numbers(&[u64::MAX, u64::MAX])), too_many);
        assert_eq!(collect(from_numbers(&[1, 0, 5, 6])), Err(ReportError::Truncated));
    }

    #[test]
    fn list_ends_after_an_error() {
        let mut replicas = from_buffers::<&[u8]>(5, &[]);
        assert_eq!(replicas.next(), Some(Err(ReportError::Truncated)));
        assert_eq!(replicas.next(), None);
    }

    #[test]
    fn malformed_replicas_are_errors() {
        let long = from_buffers(1, &[[0xff_u8; 40]]).next();
        assert_eq!(long, Some(Err(ReportError::NumberTooLong)));
        let unknown = from_buffers(1, &[[0_u8, 0, 0, 4]]).next();
        assert_eq!(unknown, Some(Err(ReportError::UnknownState(4))));
        let no_delimiter = from_numbers(&[0, 1, 1, 2, 3, 4, 5, 6, 0]).next();
        assert_eq!(no_delimiter, Some(Err(ReportError::NoDelimiter)));
    }

    #[test]
    fn empty_lists_have_no_replicas() {
        assert_eq!(collect(from_buffers::<&[u8]>(0, &[])), Ok(Vec::new()));
        let lists: [&[u64]; 3] = [&[], &[0, 0], &[0, 0, u64::MAX, u64::MAX, u64::MAX]];
        for numbers in lists {
            assert_eq!(collect(from_numbers(numbers)), Ok(Vec::new()));
        }
    }

    proptest! {
        #[test]
        fn replicas_survive_however_the_stream_is_cut(
            replicas in replicas(),
            piece in 1..100usize,
        ) {
            let bytes = encode(&replicas);
            let buffers: Vec<&[u8]> = bytes.chunks(piece).collect();
            let count = replicas.len() as u64;
            prop_assert_eq!(collect(from_buffers(count, &buffers)), Ok(replicas));
        }

        #[test]
        fn old_form_has_the_finalized_replicas_first(mut replicas in replicas()) {
            let numbers = encode_numbers(&replicas);
            replicas.sort_by_key(|replica| replica.state != ReplicaState::Finalized);
            prop_assert_eq!(collect(from_numbers(&numbers)), Ok(replicas));
        }

        #[test]
        fn any_input_ends_in_replicas_or_one_error(
            count in any::<u64>(),
            bytes in prop::collection::vec(any::<u8>(), 0..200),
            numbers in prop::collection::vec(prop_oneof![0..9u64, any::<u64>()], 0..50),
        ) {
            prop_assert!(from_buffers(count % 20, &[&bytes[..]]).count() <= 21);
            prop_assert!(from_buffers(count, &[&bytes[..]]).count() <= bytes.len() / 4 + 1);
            prop_assert!(from_numbers(&numbers).count() <= numbers.len() / 3 + 1);
        }
    }
}
