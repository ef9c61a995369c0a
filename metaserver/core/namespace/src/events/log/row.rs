//! The encoding of the event log's rows.
//!
//! A row has the records of consecutive commands. A record is the txid (8 bytes) and one item.
//! That item contains an item for each event. An item is a length (4 bytes) and so many bytes.
//! Numbers are little-endian.
//!
//! From format 6 on, the events after a record's first one are shortened, so that a record grows
//! with its request, and not with the square of it. Such an item has a marker, the length of the
//! start that its path shares with the previous one (4 bytes), and what the marker says.

use metafs_format::FormError;

use crate::error::RowsError;
use crate::events::{Event, shared_length, with_whole_paths};

/// Marks an event that has only the rest of its path. No whole event starts with a marker.
const OTHER_EVENT: u8 = 0xFE;
/// Marks the rest of a path. All other fields are those of the previous event.
const SAME_EVENT: u8 = 0xFF;

/// Records, in ascending order of their txids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The txid of the last record.
    pub last: u64,
    pub records: Vec<u8>,
}

/// Appends the record of a command.
pub(super) fn append(
    out: &mut Vec<u8>,
    txid: u64,
    events: Vec<Event>,
    shortens: bool,
) -> Result<(), RowsError> {
    out.extend_from_slice(&txid.to_le_bytes());
    let events = if shortens { events } else { with_whole_paths(events) };
    append_item(out, |out| {
        // The previous event's whole path, and that event with an empty path.
        let (mut path, mut previous) = (String::new(), None);
        for mut event in events {
            if let Some(previous) = previous.as_ref().filter(|_| shortens) {
                append_item(out, |out| append_shortened(out, &mut event, previous, &mut path))?;
            } else {
                append_item(out, |out| metafs_format::append(&event, out).map_err(invalid))?;
                path = std::mem::take(event.path_mut());
            }
            previous = Some(event);
        }
        Ok(())
    })
}

/// Moves the event's path to `path`, which has that of the previous event.
fn append_shortened(
    out: &mut Vec<u8>,
    event: &mut Event,
    previous: &Event,
    path: &mut String,
) -> Result<(), RowsError> {
    let (is_relative, own) = (event.is_relative(), std::mem::take(event.path_mut()));
    let shared = if is_relative { path.len() } else { shared_length(path, &own) };
    if is_relative {
        path.extend(["/", own.as_str()]);
    } else {
        *path = own;
    }
    let is_same = *event == *previous;
    out.push(if is_same { SAME_EVENT } else { OTHER_EVENT });
    out.extend_from_slice(&u32::try_from(shared).map_err(error)?.to_le_bytes());
    if is_same {
        out.extend_from_slice(&path.as_bytes()[shared..]);
    } else {
        event.path_mut().push_str(&path[shared..]);
        metafs_format::append(&*event, out).map_err(invalid)?;
        event.path_mut().clear();
    }
    Ok(())
}

fn append_item(
    out: &mut Vec<u8>,
    write: impl FnOnce(&mut Vec<u8>) -> Result<(), RowsError>,
) -> Result<(), RowsError> {
    let at = out.len();
    out.extend_from_slice(&[0; 4]);
    write(out)?;
    let length = u32::try_from(out.len() - at - 4).map_err(|_| error("a record is too large"))?;
    out[at..at + 4].copy_from_slice(&length.to_le_bytes());
    Ok(())
}

/// Removes the first record from `records`. Returns its txid and its encoded events.
pub(super) fn take_record<'a>(records: &mut &'a [u8]) -> Result<(u64, &'a [u8]), RowsError> {
    let (txid, rest) = records.split_first_chunk().ok_or_else(incomplete)?;
    *records = rest;
    Ok((u64::from_le_bytes(*txid), take_item(records)?))
}

pub(super) fn decode_events(mut items: &[u8]) -> Result<Vec<Event>, RowsError> {
    let mut events = Vec::new();
    while !items.is_empty() {
        events.push(decode_event(take_item(&mut items)?, events.last())?);
    }
    Ok(events)
}

fn decode_event(item: &[u8], previous: Option<&Event>) -> Result<Event, RowsError> {
    let (Some(previous), [marker @ (OTHER_EVENT | SAME_EVENT), rest @ ..]) = (previous, item)
    else {
        return metafs_format::decode(item).map_err(invalid);
    };
    let (shared, rest) = rest.split_first_chunk().ok_or_else(incomplete)?;
    let start =
        previous.path().get(..u32::from_le_bytes(*shared) as usize).ok_or_else(incomplete)?;
    if *marker == SAME_EVENT {
        let mut event = previous.clone();
        *event.path_mut() = [start, str::from_utf8(rest).map_err(error)?].concat();
        return Ok(event);
    }
    let mut event: Event = metafs_format::decode(rest).map_err(invalid)?;
    event.path_mut().insert_str(0, start);
    Ok(event)
}

fn take_item<'a>(bytes: &mut &'a [u8]) -> Result<&'a [u8], RowsError> {
    let (length, rest) = bytes.split_first_chunk().ok_or_else(incomplete)?;
    let length = u32::from_le_bytes(*length) as usize;
    let (item, rest) = rest.split_at_checked(length).ok_or_else(incomplete)?;
    *bytes = rest;
    Ok(item)
}

fn error(reason: impl std::fmt::Display) -> RowsError {
    RowsError::Storage(format!("event log: {reason}"))
}

fn incomplete() -> RowsError {
    error("incomplete row")
}

fn invalid(reason: FormError) -> RowsError {
    error(reason)
}
