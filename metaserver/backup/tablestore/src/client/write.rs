//! Writes single rows.

use bytes::Bytes;

use super::error::{Error, ErrorKind};
use super::{Client, validate};
use crate::filter::{Condition, Filter};
use crate::model::{ColumnChange, PrimaryKey, Row, RowChange, RowExistence, Text};
use crate::operation::Operation;
use crate::plain_buffer::{decode_row, encode_row_change};
use crate::proto;

/// What a write returns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Returning {
    /// Nothing.
    #[default]
    Nothing,
    /// The primary key, including auto-increment values.
    PrimaryKey,
    /// The new values of these attributes, for example after an increment.
    AfterModify(Vec<Text>),
}

/// A write of one row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowWrite {
    /// The table.
    pub table: Text,
    /// The change of the row.
    pub change: RowChange,
    /// The condition under which the row is written.
    pub condition: Condition,
    /// What the write returns.
    pub returning: Returning,
}

impl RowWrite {
    /// Checks the limits of the service.
    pub(super) fn check(&self) -> Result<(), ErrorKind> {
        validate::write(&self.table, &self.change, &self.condition)
    }

    /// Any change, without a condition.
    pub fn new(table: impl Into<Text>, change: RowChange) -> Self {
        let (condition, returning) = (Condition::default(), Returning::Nothing);
        Self { table: table.into(), change, condition, returning }
    }

    /// Writes a row, and replaces the present one.
    pub fn put(table: impl Into<Text>, row: Row) -> Self {
        Self::new(table, RowChange::Put(row))
    }

    /// Changes attributes of a row.
    pub fn update(
        table: impl Into<Text>,
        primary_key: PrimaryKey,
        columns: Vec<ColumnChange>,
    ) -> Self {
        Self::new(table, RowChange::Update { primary_key, columns })
    }

    /// Deletes a row.
    pub fn delete(table: impl Into<Text>, primary_key: PrimaryKey) -> Self {
        Self::new(table, RowChange::Delete(primary_key))
    }

    /// Adds a condition on the existence of the row.
    #[must_use]
    pub fn expect(mut self, row: RowExistence) -> Self {
        self.condition.row = row;
        self
    }

    /// Adds a condition on the attributes of the row.
    #[must_use]
    pub fn only_if(mut self, filter: Filter) -> Self {
        self.condition.columns = Some(filter);
        self
    }

    /// Sets what the write returns.
    #[must_use]
    pub fn returning(mut self, returning: Returning) -> Self {
        self.returning = returning;
        self
    }

    /// Whether the write may be repeated. That excludes conditions, as the first write could make
    /// the condition of the second one fail.
    #[must_use]
    pub fn is_idempotent(&self) -> bool {
        self.condition.is_none() && self.change.is_idempotent()
    }

    /// The operation of the service that executes the write.
    #[must_use]
    pub fn operation(&self) -> Operation {
        match self.change {
            RowChange::Put(_) => Operation::PutRow,
            RowChange::Update { .. } => Operation::UpdateRow,
            RowChange::Delete(_) => Operation::DeleteRow,
        }
    }

    pub(super) fn return_content(&self) -> Option<proto::ReturnContent> {
        let (kind, names) = match &self.returning {
            Returning::Nothing => return None,
            Returning::PrimaryKey => (proto::ReturnType::Pk, Vec::new()),
            Returning::AfterModify(names) => {
                let names = names.iter().map(|name| name.as_str().to_owned()).collect();
                (proto::ReturnType::AfterModify, names)
            }
        };
        let return_type = Some(kind.into());
        Some(proto::ReturnContent { return_type, return_column_names: names })
    }
}

/// Consumed capacity units.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConsumedUnits {
    /// Read units.
    pub read: i32,
    /// Write units.
    pub write: i32,
}

impl From<proto::ConsumedCapacity> for ConsumedUnits {
    fn from(consumed: proto::ConsumedCapacity) -> Self {
        let unit = consumed.capacity_unit;
        Self { read: unit.read.unwrap_or(0), write: unit.write.unwrap_or(0) }
    }
}

/// The result of a write of one row.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteResult {
    /// The consumed throughput.
    pub consumed: ConsumedUnits,
    /// What [`RowWrite::returning`] requested.
    pub row: Option<Row>,
}

impl WriteResult {
    pub(super) fn read(
        consumed: Option<proto::ConsumedCapacity>,
        row: Option<Bytes>,
    ) -> Result<Self, ErrorKind> {
        let consumed = consumed.map(ConsumedUnits::from).unwrap_or_default();
        Ok(Self { consumed, row: decode_row(row.unwrap_or_default())? })
    }
}

impl Client {
    /// Writes one row.
    ///
    /// If the result of an attempt is unknown, the write is repeated only if it [is
    /// idempotent](RowWrite::is_idempotent).
    pub async fn write_row(&self, write: &RowWrite) -> Result<WriteResult, Error> {
        let operation = write.operation();
        write.check().map_err(|kind| Error::before(operation, kind))?;
        let table_name = write.table.as_str().to_owned();
        let row = encode_row_change(&write.change);
        let condition = write.condition.message();
        let return_content = write.return_content();
        let idempotent = write.is_idempotent();
        let outcome = match operation {
            Operation::PutRow => {
                let request = proto::PutRowRequest {
                    table_name,
                    row,
                    condition,
                    return_content,
                    transaction_id: None,
                };
                let read = |a: proto::PutRowResponse| WriteResult::read(Some(a.consumed), a.row);
                self.call(operation, &request, idempotent, read).await
            }
            Operation::UpdateRow => {
                let request = proto::UpdateRowRequest {
                    table_name,
                    row_change: row,
                    condition,
                    return_content,
                    transaction_id: None,
                };
                let read = |a: proto::UpdateRowResponse| WriteResult::read(Some(a.consumed), a.row);
                self.call(operation, &request, idempotent, read).await
            }
            _ => {
                let request = proto::DeleteRowRequest {
                    table_name,
                    primary_key: row,
                    condition,
                    return_content,
                    transaction_id: None,
                };
                let read = |a: proto::DeleteRowResponse| WriteResult::read(Some(a.consumed), a.row);
                self.call(operation, &request, idempotent, read).await
            }
        };
        self.inner.config.observer.rows(operation, 1, outcome.is_err());
        outcome
    }

    /// Writes a row like [`Client::write_row`] with [`RowWrite::put`].
    pub async fn put_row(&self, table: impl Into<Text>, row: Row) -> Result<WriteResult, Error> {
        self.write_row(&RowWrite::put(table, row)).await
    }

    /// Changes a row like [`Client::write_row`] with [`RowWrite::update`].
    pub async fn update_row(
        &self,
        table: impl Into<Text>,
        primary_key: PrimaryKey,
        columns: Vec<ColumnChange>,
    ) -> Result<WriteResult, Error> {
        self.write_row(&RowWrite::update(table, primary_key, columns)).await
    }

    /// Deletes a row like [`Client::write_row`] with [`RowWrite::delete`].
    pub async fn delete_row(
        &self,
        table: impl Into<Text>,
        primary_key: PrimaryKey,
    ) -> Result<WriteResult, Error> {
        self.write_row(&RowWrite::delete(table, primary_key)).await
    }
}
