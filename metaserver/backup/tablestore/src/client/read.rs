//! Reads single rows. The options apply to all kinds of reads.

use bytes::Bytes;

use super::error::{Error, ErrorKind};
use super::write::ConsumedUnits;
use super::{Client, validate};
use crate::filter::Filter;
use crate::model::{PrimaryKey, Row, Text};
use crate::operation::Operation;
use crate::plain_buffer::{decode_row, encode_primary_key};
use crate::proto;

/// Which versions of the attributes to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Versions {
    /// At most this number of versions of each attribute, the newest ones.
    Newest(i32),
    /// Versions from `start` up to `end`, which is excluded.
    Between {
        /// The first version.
        start: i64,
        /// The end, which is excluded.
        end: i64,
        /// Maximum number of versions.
        max: Option<i32>,
    },
    /// Only this version.
    Exactly(i64),
}

impl Versions {
    pub(super) fn messages(self) -> (Option<proto::TimeRange>, Option<i32>) {
        let none = proto::TimeRange { start_time: None, end_time: None, specific_time: None };
        match self {
            Self::Newest(max) => (None, Some(max)),
            Self::Between { start, end, max } => {
                let (start_time, end_time) = (Some(start), Some(end));
                (Some(proto::TimeRange { start_time, end_time, ..none }), max)
            }
            Self::Exactly(version) => {
                (Some(proto::TimeRange { specific_time: Some(version), ..none }), None)
            }
        }
    }
}

/// What to read of each row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadOptions {
    /// Names of the columns; empty: all columns.
    pub columns: Vec<Text>,
    /// Which versions to read.
    pub versions: Versions,
    /// Only rows that match this filter are returned.
    pub filter: Option<Filter>,
    /// The first column to read, in the order of the names.
    pub start_column: Option<Text>,
    /// The column at which the read ends. It is excluded.
    pub end_column: Option<Text>,
}

impl Default for ReadOptions {
    /// The newest version of every column.
    fn default() -> Self {
        Self {
            columns: Vec::new(),
            versions: Versions::Newest(1),
            filter: None,
            start_column: None,
            end_column: None,
        }
    }
}

impl ReadOptions {
    /// Checks the limits of the service.
    pub(super) fn check(&self) -> Result<(), ErrorKind> {
        validate::read(self.columns.len(), self.filter.as_ref())
    }

    /// Reads only these columns.
    #[must_use]
    pub fn columns<T: Into<Text>>(mut self, columns: impl IntoIterator<Item = T>) -> Self {
        self.columns = columns.into_iter().map(Into::into).collect();
        self
    }

    /// Returns only rows that match the filter.
    #[must_use]
    pub fn filter(mut self, filter: Filter) -> Self {
        self.filter = Some(filter);
        self
    }

    /// Reads these versions.
    #[must_use]
    pub fn versions(mut self, versions: Versions) -> Self {
        self.versions = versions;
        self
    }

    pub(super) fn column_names(&self) -> Vec<String> {
        self.columns.iter().map(|name| name.as_str().to_owned()).collect()
    }

    pub(super) fn column_range(&self) -> (Option<String>, Option<String>) {
        let owned = |name: &Option<Text>| name.as_ref().map(|name| name.as_str().to_owned());
        (owned(&self.start_column), owned(&self.end_column))
    }
}

/// The result of a read of one row.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GetResult {
    /// The row; `None`: it does not exist, or does not match the filter.
    pub row: Option<Row>,
    /// The consumed throughput.
    pub consumed: ConsumedUnits,
    /// The position within a wide row at which the next read continues.
    pub next_token: Option<Bytes>,
}

impl GetResult {
    pub(super) fn read(
        consumed: Option<proto::ConsumedCapacity>,
        row: Bytes,
        next_token: Option<Bytes>,
    ) -> Result<Self, ErrorKind> {
        let consumed = consumed.map(ConsumedUnits::from).unwrap_or_default();
        let next_token = next_token.filter(|token| !token.is_empty());
        Ok(Self { row: decode_row(row)?, consumed, next_token })
    }
}

impl Client {
    /// Reads one row.
    pub async fn get_row(
        &self,
        table: impl Into<Text>,
        key: &PrimaryKey,
        options: &ReadOptions,
    ) -> Result<GetResult, Error> {
        let table = table.into();
        let operation = Operation::GetRow;
        let before = |kind| Error::before(operation, kind);
        validate::name(&table).map_err(before)?;
        validate::primary_key(key, false).map_err(before)?;
        options.check().map_err(before)?;
        let (time_range, max_versions) = options.versions.messages();
        let (start_column, end_column) = options.column_range();
        let request = proto::GetRowRequest {
            table_name: table.as_str().to_owned(),
            primary_key: encode_primary_key(key),
            columns_to_get: options.column_names(),
            time_range,
            max_versions,
            filter: options.filter.as_ref().map(Filter::encode),
            start_column,
            end_column,
            token: None,
            transaction_id: None,
        };
        let read =
            |a: proto::GetRowResponse| GetResult::read(Some(a.consumed), a.row, a.next_token);
        let outcome = self.call(operation, &request, true, read).await;
        self.inner.config.observer.rows(operation, 1, outcome.is_err());
        outcome
    }
}
