//! Reads ranges of rows, page by page.

use bytes::Bytes;
use futures::Stream;

use super::error::{Error, ErrorKind};
use super::read::ReadOptions;
use super::write::ConsumedUnits;
use super::{Client, validate};
use crate::filter::Filter;
use crate::model::{PrimaryKey, Row, Text, Value};
use crate::operation::Operation;
use crate::plain_buffer::{decode_primary_key, decode_rows, encode_primary_key};
use crate::proto;
pub use crate::proto::Direction;

const OPERATION: Operation = Operation::GetRange;

/// A range of rows to read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RangeRead {
    /// The table.
    pub table: Text,
    /// The order of the keys.
    pub direction: Direction,
    /// The first key.
    pub start: PrimaryKey,
    /// The end, which is excluded. In backward direction it is below `start`.
    pub end: PrimaryKey,
    /// What to read of each row.
    pub options: ReadOptions,
    /// Maximum number of rows in all pages together; `None`: all rows.
    pub limit: Option<usize>,
    /// Maximum number of rows in a page. The service returns at most 5000 rows or 4 MB.
    pub page_rows: Option<usize>,
}

impl RangeRead {
    /// All rows from `start` up to `end`, which is excluded.
    pub fn forward(table: impl Into<Text>, start: PrimaryKey, end: PrimaryKey) -> Self {
        Self {
            table: table.into(),
            direction: Direction::Forward,
            start,
            end,
            options: ReadOptions::default(),
            limit: None,
            page_rows: None,
        }
    }

    /// Sets what to read of each row.
    #[must_use]
    pub fn options(mut self, options: ReadOptions) -> Self {
        self.options = options;
        self
    }

    /// Sets the maximum number of rows in all pages together.
    #[must_use]
    pub fn limit(mut self, rows: usize) -> Self {
        self.limit = Some(rows);
        self
    }

    /// Sets the maximum number of rows in a page.
    #[must_use]
    pub fn page_rows(mut self, rows: usize) -> Self {
        self.page_rows = Some(rows);
        self
    }
}

/// A page of a range.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RangePage {
    /// The rows. A page can be empty although more rows follow.
    pub rows: Vec<Row>,
    /// The first key of the next page; `None`: this is the last page.
    pub next: Option<PrimaryKey>,
    /// The position within a wide row at which the next page starts.
    pub next_token: Option<Bytes>,
    /// The consumed throughput.
    pub consumed: ConsumedUnits,
}

/// Reads a range page by page; created by [`Client::get_range`].
///
/// A later read can continue at [`RangePages::position`].
#[derive(Debug)]
pub struct RangePages {
    client: Client,
    read: RangeRead,
    token: Option<Bytes>,
    done: bool,
}

impl RangePages {
    /// The first key of the next page; `None` after the last page.
    #[must_use]
    pub fn position(&self) -> Option<&PrimaryKey> {
        if self.done { None } else { Some(&self.read.start) }
    }

    /// Reads the next page; `None` after the last. After an error, call it again for the same page.
    pub async fn next_page(&mut self) -> Result<Option<RangePage>, Error> {
        if self.done || self.read.limit == Some(0) {
            return Ok(None);
        }
        let token = self.token.clone();
        let page = self.client.read_page(&self.read, token).await?;
        if let Some(limit) = &mut self.read.limit {
            *limit = limit.saturating_sub(page.rows.len());
        }
        match &page.next {
            Some(next) => {
                if *next == self.read.start && page.rows.is_empty() && page.next_token == self.token
                {
                    let kind = ErrorKind::UnexpectedResponse("does not advance the range");
                    return Err(Error::before(OPERATION, kind));
                }
                self.read.start = next.clone();
                self.token = page.next_token.clone();
            }
            None => self.done = true,
        }
        Ok(Some(page))
    }

    /// Returns the rows as a stream. It ends after an error.
    pub fn rows(self) -> impl Stream<Item = Result<Row, Error>> + Send {
        let state = (Some(self), Vec::new().into_iter());
        futures::stream::unfold(state, |(mut pages, mut rows)| async move {
            loop {
                if let Some(row) = rows.next() {
                    return Some((Ok(row), (pages, rows)));
                }
                match pages.as_mut()?.next_page().await {
                    Ok(Some(page)) => rows = page.rows.into_iter(),
                    Ok(None) => return None,
                    Err(error) => return Some((Err(error), (None, rows))),
                }
            }
        })
    }
}

/// Keys that split a table into parts of about the same size.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SplitPoints {
    /// The keys between the parts, ascending, with all key columns.
    pub keys: Vec<PrimaryKey>,
    /// The consumed throughput.
    pub consumed: ConsumedUnits,
}

impl Client {
    /// Reads a range.
    pub fn get_range(&self, read: RangeRead) -> RangePages {
        RangePages { client: self.clone(), read, token: None, done: false }
    }

    async fn read_page(&self, read: &RangeRead, token: Option<Bytes>) -> Result<RangePage, Error> {
        let before = |kind| Error::before(OPERATION, kind);
        let request = message(read, token).map_err(before)?;
        let page = self.call(OPERATION, &request, true, page).await?;
        self.inner.config.observer.rows(OPERATION, page.rows.len(), false);
        Ok(page)
    }

    /// Computes keys that split a table into parts of about `size` bytes, for parallel reads.
    ///
    /// The service rounds `size` up to a multiple of 1 MiB or 100 MiB.
    pub async fn split_points(
        &self,
        table: impl Into<Text>,
        size: u64,
    ) -> Result<SplitPoints, Error> {
        let operation = Operation::ComputeSplitPointsBySize;
        let table = table.into();
        validate::name(&table).map_err(|kind| Error::before(operation, kind))?;
        let unit: u32 = 1 << 20;
        let units = size.div_ceil(u64::from(unit)).max(1);
        let request = proto::ComputeSplitPointsBySizeRequest {
            table_name: table.as_str().to_owned(),
            split_size: i64::try_from(units).unwrap_or(i64::MAX),
            split_size_unit_in_byte: Some(i64::from(unit)),
            split_point_limit: None,
        };
        self.call(operation, &request, true, split_points).await
    }
}

fn message(read: &RangeRead, token: Option<Bytes>) -> Result<proto::GetRangeRequest, ErrorKind> {
    validate::name(&read.table)?;
    validate::primary_key(&read.start, true)?;
    validate::primary_key(&read.end, true)?;
    read.options.check()?;
    let (time_range, max_versions) = read.options.versions.messages();
    let (start_column, end_column) = read.options.column_range();
    let rows = [read.limit, read.page_rows].into_iter().flatten().min();
    Ok(proto::GetRangeRequest {
        table_name: read.table.as_str().to_owned(),
        direction: read.direction.into(),
        columns_to_get: read.options.column_names(),
        time_range,
        max_versions,
        limit: rows.map(|rows| i32::try_from(rows).unwrap_or(i32::MAX)),
        inclusive_start_primary_key: encode_primary_key(&read.start),
        exclusive_end_primary_key: encode_primary_key(&read.end),
        filter: read.options.filter.as_ref().map(Filter::encode),
        start_column,
        end_column,
        token,
        transaction_id: None,
    })
}

fn page(response: proto::GetRangeResponse) -> Result<RangePage, ErrorKind> {
    let next = response.next_start_primary_key.filter(|next| !next.is_empty());
    Ok(RangePage {
        rows: decode_rows(response.rows)?,
        next: next.map(decode_primary_key).transpose()?,
        next_token: response.next_token.filter(|token| !token.is_empty()),
        consumed: response.consumed.into(),
    })
}

fn split_points(
    response: proto::ComputeSplitPointsBySizeResponse,
) -> Result<SplitPoints, ErrorKind> {
    let keys =
        response.split_points.into_iter().map(|point| decode_split_point(point, &response.schema));
    Ok(SplitPoints { keys: keys.collect::<Result<_, _>>()?, consumed: response.consumed.into() })
}

/// Decodes a split point. The service omits trailing columns that are INF_MIN.
fn decode_split_point(
    point: Bytes,
    schema: &[proto::PrimaryKeySchema],
) -> Result<PrimaryKey, ErrorKind> {
    let key = decode_primary_key(point)?;
    let missing = schema.iter().skip(key.columns.len());
    Ok(missing.fold(key, |key, column| key.with(column.name.as_str(), Value::InfMin)))
}
