//! Errors of the PlainBuffer decoder.

/// Why a body is not valid PlainBuffer. `at` is an offset in the body.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlainBufferError {
    /// The body is truncated.
    #[error("the row ends at byte {at}, {missing} bytes too early")]
    CutOff {
        /// Where the missing bytes should start.
        at: usize,
        /// The minimum number of missing bytes.
        missing: usize,
    },
    /// The body does not start with the header.
    #[error("the rows begin with {0:#x} instead of 0x75")]
    Header(u32),
    /// The tag is not allowed here.
    #[error("tag {found:#x} at byte {at} where {expected} should be")]
    Tag {
        /// The position of the tag.
        at: usize,
        /// The tag.
        found: u8,
        /// What the encoding allows here.
        expected: &'static str,
    },
    /// The type of a value is unknown.
    #[error("a value of the unknown type {found:#x} at byte {at}")]
    ValueType {
        /// The position of the type.
        at: usize,
        /// The type.
        found: u8,
    },
    /// The length of a value does not match its type.
    #[error("a value of {length} bytes at byte {at} does not fit its type")]
    ValueLength {
        /// The position of the value.
        at: usize,
        /// The encoded length.
        length: u32,
    },
    /// A name or a string is not valid UTF-8.
    #[error("the text at byte {at} is not UTF-8")]
    Utf8 {
        /// The position of the text.
        at: usize,
    },
    /// The operation of a cell is unknown.
    #[error("a cell with the unknown operation {found:#x} before byte {at}")]
    Operation {
        /// The end of the cell.
        at: usize,
        /// The operation.
        found: u8,
    },
    /// The checksum of a cell is wrong.
    #[error("the cell before byte {at} has the checksum {computed:#04x}, {stored:#04x} is written")]
    CellChecksum {
        /// The end of the cell.
        at: usize,
        /// The encoded checksum.
        stored: u8,
        /// The correct checksum.
        computed: u8,
    },
    /// The checksum of a row is wrong.
    #[error("the row before byte {at} has the checksum {computed:#04x}, {stored:#04x} is written")]
    RowChecksum {
        /// The end of the row.
        at: usize,
        /// The encoded checksum.
        stored: u8,
        /// The correct checksum.
        computed: u8,
    },
    /// The encoding is valid, but the content is not allowed here.
    #[error("{what} (before byte {at})")]
    Shape {
        /// The end of the content.
        at: usize,
        /// The problem.
        what: &'static str,
    },
}
