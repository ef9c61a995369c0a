//! How much more a call may cost on a tree that is ten times as extreme.

use std::fmt;

const ROW_GROWTH: u64 = 12;
/// A fixed cost that only the larger tree has: the short checks before the walk of a deletion, and
/// the rows that a diff reads ahead.
const EXTRA_ROWS: u64 = 512;
/// Buffers double, so that ten times the content may need sixteen times the room.
const BYTE_GROWTH: u64 = 16;
/// An answer with whole paths grows faster than the tree. It may be allocated so often.
const ANSWER_COPIES: u64 = 10;

#[derive(Clone, Copy)]
pub struct Cost {
    /// Read or written.
    pub rows: u64,
    /// The sum of the server's allocations.
    pub bytes: u64,
    /// The bytes of the answer or the error.
    pub answer: u64,
}

impl Cost {
    pub fn allows(&self, large: &Self) -> bool {
        let excess = large.answer.saturating_sub(10 * self.answer);
        large.rows <= ROW_GROWTH * self.rows + EXTRA_ROWS
            && large.bytes <= BYTE_GROWTH * self.bytes + ANSWER_COPIES * excess
    }
}

impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} rows and {} bytes for an answer of {}", self.rows, self.bytes, self.answer)
    }
}
