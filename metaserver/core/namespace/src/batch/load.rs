//! Decodes, checks and hashes the rows of an import or a restore, on all cores.
//!
//! The result does not depend on their number.

use std::num::NonZeroUsize;
use std::sync::LazyLock;

use bytes::Bytes;

use crate::batch::checksum::{RowEncoder, append_raw};
use crate::error::Failure;
use crate::rows::parallel::in_parallel;

/// So many rows take far longer than the start of a thread.
const MIN_ROWS_PER_THREAD: usize = 1024;

static CORES: LazyLock<usize> =
    LazyLock::new(|| std::thread::available_parallelism().map_or(1, NonZeroUsize::get));

/// What becomes of a checked row.
pub(crate) struct Checked<T> {
    /// Whether it is new, and is stored as it is. Then it bypasses the overlay's maps.
    pub is_copied: bool,
    /// What the command still needs of it.
    pub rest: Option<T>,
}

/// Calls `check` with the position of each row. Returns the copied rows and the rest, in order.
///
/// # Errors
/// That of the first row that has one.
pub(crate) fn check_rows<T: Send>(
    rows: &[(Bytes, Bytes)],
    check: impl Fn(usize) -> Result<Checked<T>, Failure> + Sync,
) -> Result<(RowEncoder, Vec<T>), Failure> {
    check_in_parts(rows, (rows.len() / MIN_ROWS_PER_THREAD).clamp(1, *CORES), check)
}

fn check_in_parts<T: Send>(
    rows: &[(Bytes, Bytes)],
    parts: usize,
    check: impl Fn(usize) -> Result<Checked<T>, Failure> + Sync,
) -> Result<(RowEncoder, Vec<T>), Failure> {
    let check_part = |part: usize| -> Result<_, Failure> {
        let positions = rows.len() * part / parts..rows.len() * (part + 1) / parts;
        let mut copied = RowEncoder::new(positions.len(), false);
        let mut others = Vec::new();
        for position in positions {
            let Checked { is_copied, rest } = check(position)?;
            if is_copied {
                let (key, value) = &rows[position];
                copied.replace(key, (None, Some(value)), append_raw)?;
            }
            others.extend(rest);
        }
        Ok((copied, others))
    };
    let mut copied = RowEncoder::new(rows.len(), false);
    let mut others = Vec::new();
    for part in in_parallel("check-rows", 0..parts, check_part) {
        let part = part?;
        copied.append(&part.0);
        others.extend(part.1);
    }
    Ok((copied, others))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::ErrorKind;
    use crate::keys;
    use crate::ops::fail;

    #[test]
    fn rows_checksums_and_errors_are_the_same_for_any_number_of_threads() {
        let rows = Vec::from_iter((0..50).map(|id| (keys::content(id).into(), keys::PRESENT)));
        let outcome = |parts, bad_from: usize| {
            let check = |position: usize| match position < bad_from {
                true => Ok(Checked { is_copied: position.is_multiple_of(3), rest: Some(position) }),
                false => fail(ErrorKind::Io, format!("row {position}")),
            };
            let checked = check_in_parts(&rows, parts, check);
            format!("{:?}", checked.map(|(copied, rest)| (copied.rows, copied.checksum, rest)))
        };
        for parts in [2, 7, 64] {
            assert_eq!(outcome(parts, 50), outcome(1, 50));
            assert!(outcome(parts, 50).contains("48, 49]"));
            assert!(outcome(parts, 20).contains("row 20"));
        }
    }
}
