//! Scans changes together with the older rows that they replace.

use std::ops::ControlFlow;

use bytes::Bytes;

use crate::error::RowsError;

/// Takes a key and its value; breaks to end a scan.
pub type Visitor<'a> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'a;

/// A key, and its value unless the row is deleted.
pub type Copied = (Vec<u8>, Option<Bytes>);

/// Visits the rows of `scan_older` with the sorted `changes`. Returns what that scan returns:
/// `false` if it has given up.
///
/// # Errors
/// If `scan_older` fails.
pub fn scan_merged(
    changes: impl Iterator<Item = Copied>,
    visit: &mut Visitor<'_>,
    scan_older: impl FnOnce(&mut Visitor<'_>) -> Result<bool, RowsError>,
) -> Result<bool, RowsError> {
    let mut changes = changes.peekable();
    let mut visit_present = |key: &[u8], value: Option<&[u8]>| {
        value.map_or(ControlFlow::Continue(()), |value| visit(key, value))
    };
    let mut visit_through = |key: &[u8], older: &[u8]| {
        while let Some((earlier, value)) = changes.next_if(|(other, _)| &other[..] < key) {
            visit_present(&earlier, value.as_deref())?;
        }
        match changes.next_if(|(other, _)| other == key) {
            Some((_, newer)) => visit_present(key, newer.as_deref()),
            None => visit_present(key, Some(older)),
        }
    };
    let mut flow = ControlFlow::Continue(());
    let is_whole = scan_older(&mut |key, value| {
        flow = visit_through(key, value);
        flow
    })?;
    if is_whole && flow.is_continue() {
        let _ = changes.try_for_each(|(key, value)| visit_present(&key, value.as_deref()));
    }
    Ok(is_whole)
}
