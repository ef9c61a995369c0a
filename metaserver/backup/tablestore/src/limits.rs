//! Tablestore's documented limits.
//!
//! The service rejects larger requests, and the client rejects them before it sends anything.
//! Sources: the page "Limits" of Alibaba Cloud's documentation, and those of BatchGetRow,
//! BatchWriteRow and GetRange.

/// Maximum number of columns of a primary key.
pub const PRIMARY_KEY_COLUMNS: usize = 4;
/// Maximum size of a string or binary in a primary key, in bytes.
pub const PRIMARY_KEY_VALUE: usize = 1024;
/// Maximum size of a string or binary attribute, in bytes.
pub const ATTRIBUTE_VALUE: usize = 2 << 20;
/// Maximum number of attributes in one write of a row.
pub const ATTRIBUTES_PER_WRITE: usize = 1024;
/// Maximum number of columns that a read can name.
pub const COLUMNS_TO_GET: usize = 128;
/// Maximum size of the name of a table or column, in bytes.
pub const NAME: usize = 255;
/// Maximum number of tables in an instance.
pub const TABLES_PER_INSTANCE: usize = 64;
/// Maximum number of rows in one BatchGetRow.
pub const BATCH_GET_ROWS: usize = 100;
/// Maximum number of rows in one BatchWriteRow.
pub const BATCH_WRITE_ROWS: usize = 200;
/// Maximum size of the rows in one BatchWriteRow, in bytes.
///
/// The service counts names and values, like [`crate::model`]. The client counts the encoded rows,
/// which are slightly larger.
pub const BATCH_WRITE_BYTES: usize = 4 << 20;
/// Maximum size of a request body, in bytes.
pub const REQUEST_BODY: usize = 5 << 20;
/// Maximum number of rows that one GetRange returns.
pub const RANGE_ROWS: usize = 5000;
/// Maximum size of the rows that one GetRange returns, in bytes.
pub const RANGE_BYTES: usize = 4 << 20;
/// Maximum number of filters in one condition or filter.
pub const FILTERS: usize = 10;
/// Lifetime and idle timeout of a local transaction, in ms.
pub const TRANSACTION_MILLIS: u64 = 60_000;
/// Maximum size of the writes in a local transaction, in bytes.
pub const TRANSACTION_BYTES: usize = 4 << 20;
/// Maximum difference between the clocks of client and service, in ms.
pub const CLOCK_DIFFERENCE_MILLIS: i64 = 15 * 60 * 1000;
