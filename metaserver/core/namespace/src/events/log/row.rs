//! The encoding of the event log's rows.
//!
//! A row has the records of consecutive commands. A record is the txid (8 bytes) and one item.
//! That item contains an item for each event. An item is a length (4 bytes) and so many bytes.
//! Numbers are little-endian.

use metafs_format::FormError;

use crate::error::RowsError;
use crate::events::Event;

/// Records, in ascending order of their txids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The txid of the last record.
    pub last: u64,
    pub records: Vec<u8>,
}

/// Appends the record of a command.
pub(super) fn append(out: &mut Vec<u8>, txid: u64, events: &[Event]) -> Result<(), RowsError> {
    out.extend_from_slice(&txid.to_le_bytes());
    append_item(out, |out| {
        events.iter().try_for_each(|event| {
            append_item(out, |out| metafs_format::append(event, out).map_err(invalid))
        })
    })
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
        events.push(metafs_format::decode(take_item(&mut items)?).map_err(invalid)?);
    }
    Ok(events)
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
