//! Writes many rows. Each row has its own result, and only failed rows are sent again.

use std::collections::HashSet;

use bytes::{Bytes, BytesMut};

use super::batch_progress::BatchProgress;
use super::call::DecodedResponse;
use super::error::{Error, ErrorKind};
use super::write::{RowWrite, WriteResult};
use super::{Client, validate};
use crate::error::{ErrorCode, ServiceError};
use crate::limits;
use crate::model::{RowChange, Text};
use crate::operation::Operation;
use crate::plain_buffer::encode::{put_row_change, row_change_len};
use crate::proto::{self, OperationType};

const OPERATION: Operation = Operation::BatchWriteRow;

/// The results of all rows of a batch, in the order of the request.
#[derive(Debug)]
pub struct BatchWriteResult {
    /// One result for each row.
    pub rows: Vec<Result<WriteResult, Error>>,
}

impl BatchWriteResult {
    /// The failed rows, with their indexes in the batch.
    pub fn failed(&self) -> impl Iterator<Item = (usize, &Error)> {
        self.rows.iter().enumerate().filter_map(|(i, row)| row.as_ref().err().map(|e| (i, e)))
    }

    /// All results, or the first error.
    pub fn all(self) -> Result<Vec<WriteResult>, Error> {
        self.rows.into_iter().collect()
    }
}

/// A request for some of the rows, with the index of each of them in the batch.
struct BatchRequest {
    request: proto::BatchWriteRowRequest,
    order: Vec<usize>,
}

impl Client {
    /// Writes up to 200 rows of one or more tables. [`super::BatchPacker`] packs such batches.
    ///
    /// An error of the whole call means that nothing was sent. Rows with the same key are written
    /// in their order. So if a later one has succeeded, an earlier one is not retried and keeps its
    /// error.
    ///
    /// The rules of [`Client::write_row`] for retries apply to each row.
    pub async fn batch_write(&self, rows: &[RowWrite]) -> Result<BatchWriteResult, Error> {
        let encoded = encode(rows).map_err(|kind| Error::before(OPERATION, kind))?;
        let deadline = self.deadline();
        let mut progress = BatchProgress::new(OPERATION, rows.len());
        for attempts in 1.. {
            let batch = build_request(rows, &encoded, &progress.pending());
            let body = match self.body(OPERATION, &batch.request) {
                Ok(body) => body,
                Err(error) if attempts == 1 => return Err(error),
                Err(_) => break,
            };
            let response = self.attempt(OPERATION, &body, deadline, attempts > 1).await;
            let mut throttled = false;
            for (index, outcome) in outcomes(&batch, response) {
                match outcome {
                    Ok(written) => progress.succeed(index, written),
                    Err(kind) => {
                        let idempotent = rows.get(index).is_some_and(RowWrite::is_idempotent);
                        throttled |= progress.fail(index, kind, idempotent);
                    }
                }
            }
            keep_order(rows, &mut progress);
            if progress.pending().is_empty() || !self.pause(attempts, throttled, deadline).await {
                break;
            }
        }
        let rows = progress.finish();
        let failed = rows.iter().filter(|row| row.is_err()).count();
        self.inner.config.observer.rows(OPERATION, rows.len() - failed, false);
        if failed > 0 {
            self.inner.config.observer.rows(OPERATION, failed, true);
        }
        Ok(BatchWriteResult { rows })
    }
}

/// Encodes all rows into one buffer, and splits it into rows.
fn encode(rows: &[RowWrite]) -> Result<Vec<Bytes>, ErrorKind> {
    validate::batch_rows("rows of a BatchWriteRow", limits::BATCH_WRITE_ROWS, rows.len())?;
    rows.iter().try_for_each(RowWrite::check)?;
    let length = rows.iter().map(|row| row_change_len(&row.change)).sum();
    validate::batch_bytes(length)?;
    let mut buffer = BytesMut::with_capacity(length);
    Ok(rows
        .iter()
        .map(|row| {
            put_row_change(&mut buffer, &row.change);
            buffer.split().freeze()
        })
        .collect())
}

/// Builds a request for the pending rows. Tables have the order of their first rows.
fn build_request(rows: &[RowWrite], encoded: &[Bytes], pending: &[usize]) -> BatchRequest {
    let mut tables: Vec<(&Text, Vec<usize>)> = Vec::new();
    for &index in pending {
        let Some(row) = rows.get(index) else { continue };
        match tables.iter_mut().find(|(table, _)| *table == &row.table) {
            Some((_, indexes)) => indexes.push(index),
            None => tables.push((&row.table, vec![index])),
        }
    }
    let mut order = Vec::with_capacity(pending.len());
    let tables = tables
        .into_iter()
        .map(|(table, indexes)| {
            let message = |index: &usize| {
                let (row, bytes) = (rows.get(*index)?, encoded.get(*index)?);
                order.push(*index);
                Some(row_message(row, bytes.clone()))
            };
            let rows = indexes.iter().filter_map(message).collect();
            proto::TableInBatchWriteRowRequest { table_name: table.as_str().to_owned(), rows }
        })
        .collect();
    let request = proto::BatchWriteRowRequest { tables, transaction_id: None, is_atomic: None };
    BatchRequest { request, order }
}

fn row_message(row: &RowWrite, row_change: Bytes) -> proto::RowInBatchWriteRowRequest {
    let operation = match row.change {
        RowChange::Put(_) => OperationType::Put,
        RowChange::Update { .. } => OperationType::Update,
        RowChange::Delete(_) => OperationType::Delete,
    };
    proto::RowInBatchWriteRowRequest {
        r#type: operation.into(),
        row_change,
        condition: row.condition.message(),
        return_content: row.return_content(),
    }
}

type Outcomes = Vec<(usize, Result<WriteResult, ErrorKind>)>;

/// Converts the result of an attempt to a result for each row.
fn outcomes(
    batch: &BatchRequest,
    response: Result<DecodedResponse<proto::BatchWriteRowResponse>, ErrorKind>,
) -> Outcomes {
    let order = &batch.order;
    let all = |kind: ErrorKind| order.iter().map(|index| (*index, Err(kind.clone()))).collect();
    let DecodedResponse { message, request_id } = match response {
        Ok(returned) => returned,
        Err(kind) => return all(kind),
    };
    let requested = batch.request.tables.iter().map(|table| (&table.table_name, table.rows.len()));
    let returned = message.tables.iter().map(|table| (&table.table_name, table.rows.len()));
    if !requested.eq(returned) {
        return all(ErrorKind::UnexpectedResponse("has other rows than the request"));
    }
    let rows = message.tables.into_iter().flat_map(|table| table.rows);
    let read = |row: proto::RowInBatchWriteRowResponse| {
        if row.is_ok {
            WriteResult::read(row.consumed, row.row)
        } else {
            Err(row_error(row.error, &request_id).into())
        }
    };
    order.iter().copied().zip(rows.map(read)).collect()
}

/// Converts the error of one row of a batch.
fn row_error(error: Option<proto::Error>, request_id: &str) -> ServiceError {
    let error = error.unwrap_or_default();
    let code = ErrorCode::from_text(&error.code);
    ServiceError {
        code,
        raw_code: error.code,
        message: error.message.unwrap_or_default(),
        status: code.status(),
        request_id: request_id.to_owned(),
    }
}

/// Gives up rows that would overwrite a later row with the same key.
fn keep_order(rows: &[RowWrite], progress: &mut BatchProgress<WriteResult>) {
    if progress.pending().is_empty() {
        return;
    }
    let mut done = HashSet::new();
    for (index, row) in rows.iter().enumerate().rev() {
        let key = (&row.table, row.change.primary_key());
        if !progress.is_pending(index) {
            done.insert(key);
        } else if done.contains(&key) {
            progress.give_up(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{PrimaryKey, Row};

    fn put(table: &str, key: i64, value: i64) -> RowWrite {
        RowWrite::put(table, Row::new(PrimaryKey::new().with("k", key)).with("v", value))
    }

    #[test]
    fn requests_group_by_table_and_keep_the_order() {
        let rows = [put("a", 1, 0), put("b", 1, 0), put("a", 2, 0), put("b", 2, 0), put("a", 1, 1)];
        let encoded = encode(&rows).unwrap();
        let all = build_request(&rows, &encoded, &[0, 1, 2, 3, 4]);
        assert_eq!(all.order, [0, 2, 4, 1, 3]);
        let names: Vec<_> = all.request.tables.iter().map(|t| t.table_name.as_str()).collect();
        assert_eq!(names, ["a", "b"]);
        assert_eq!(all.request.tables[0].rows[2].row_change, encoded[4]);

        let some = build_request(&rows, &encoded, &[1, 4]);
        assert_eq!(some.order, [1, 4]);
        assert_eq!(some.request.tables[0].table_name, "b");
    }

    #[test]
    fn rows_of_a_batch_are_encoded_like_single_rows() {
        let rows = [put("a", 1, 0), RowWrite::delete("a", PrimaryKey::new().with("k", 2))];
        let encoded = encode(&rows).unwrap();
        for (row, bytes) in rows.iter().zip(&encoded) {
            assert_eq!(*bytes, crate::plain_buffer::encode_row_change(&row.change));
        }
    }

    #[test]
    fn a_response_with_other_rows_is_an_error() {
        let rows = [put("a", 1, 0), put("a", 2, 0)];
        let batch = build_request(&rows, &encode(&rows).unwrap(), &[0, 1]);
        let message = proto::BatchWriteRowResponse::default();
        let response = Ok(DecodedResponse { message, request_id: String::new() });
        let outcomes = outcomes(&batch, response);
        assert_eq!(outcomes.len(), 2);
        assert!(
            outcomes.iter().all(|(_, row)| matches!(row, Err(ErrorKind::UnexpectedResponse(_))))
        );
    }

    #[test]
    fn a_newer_value_is_not_overwritten_by_an_older_one() {
        // The later row with key 1 of table "a" has succeeded, so the earlier one is given up.
        let rows = [put("a", 1, 0), put("a", 1, 1), put("b", 1, 0), put("a", 2, 0), put("a", 2, 1)];
        let mut progress = BatchProgress::new(OPERATION, rows.len());
        for index in 0..rows.len() {
            progress.fail(index, ErrorKind::Timeout, true);
        }
        progress.succeed(1, WriteResult::default());
        progress.succeed(3, WriteResult::default());
        keep_order(&rows, &mut progress);
        assert_eq!(progress.pending(), [2, 4]);
        let outcomes = progress.finish();
        assert!(matches!(&outcomes[0], Err(error) if error.may_have_applied()));
    }

    #[test]
    fn a_batch_over_a_limit_is_rejected_before_it_is_sent() {
        let rows: Vec<_> = (0..201).map(|i| put("a", i, 0)).collect();
        assert!(matches!(encode(&rows), Err(ErrorKind::Limit(error)) if error.found == 201));
        assert!(matches!(encode(&[]), Err(ErrorKind::Invalid(_))));
        let large = |key: i64| {
            let row = Row::new(PrimaryKey::new().with("k", key)).with("v", vec![0_u8; 2 << 20]);
            RowWrite::put("a", row)
        };
        assert!(matches!(encode(&[large(1), large(2)]), Err(ErrorKind::Limit(_))));
    }
}
