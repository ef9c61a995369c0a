//! Reads many rows by key. Only failed rows are requested again.

use bytes::Bytes;

use super::batch_progress::BatchProgress;
use super::batch_write::row_error;
use super::call::DecodedResponse;
use super::error::{Error, ErrorKind};
use super::read::{GetResult, ReadOptions};
use super::{Client, validate};
use crate::filter::Filter;
use crate::limits;
use crate::model::{PrimaryKey, Text};
use crate::operation::Operation;
use crate::plain_buffer::encode_primary_key;
use crate::proto;

const OPERATION: Operation = Operation::BatchGetRow;

/// Keys of rows to read from one table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableGet {
    /// The table.
    pub table: Text,
    /// The keys of the rows.
    pub keys: Vec<PrimaryKey>,
    /// What to read of each row.
    pub options: ReadOptions,
}

impl Client {
    /// Reads up to 100 rows. The results are grouped by table, and have the order of the request.
    ///
    /// An error of the whole call means that nothing was sent.
    pub async fn batch_get(
        &self,
        tables: &[TableGet],
    ) -> Result<Vec<Vec<Result<GetResult, Error>>>, Error> {
        let keys = encode(tables).map_err(|kind| Error::before(OPERATION, kind))?;
        let deadline = self.deadline();
        let mut progress = BatchProgress::new(OPERATION, keys.len());
        for attempts in 1.. {
            let (request, order) = build_request(tables, &keys, &progress);
            let body = self.body(OPERATION, &request)?;
            let response = self.attempt(OPERATION, &body, deadline, attempts > 1).await;
            let mut throttled = false;
            for (index, outcome) in outcomes(&request, &order, response) {
                match outcome {
                    Ok(got) => progress.succeed(index, got),
                    Err(kind) => throttled |= progress.fail(index, kind, self.idempotent(true)),
                }
            }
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
        let mut rows = rows.into_iter();
        Ok(tables.iter().map(|table| rows.by_ref().take(table.keys.len()).collect()).collect())
    }
}

/// Encodes the keys of all tables.
fn encode(tables: &[TableGet]) -> Result<Vec<Bytes>, ErrorKind> {
    let count = tables.iter().map(|table| table.keys.len()).sum();
    validate::batch_rows("rows of a BatchGetRow", limits::BATCH_GET_ROWS, count)?;
    let mut keys = Vec::with_capacity(count);
    for table in tables {
        validate::name(&table.table)?;
        table.options.check()?;
        for key in &table.keys {
            validate::primary_key(key, false)?;
            keys.push(encode_primary_key(key));
        }
    }
    Ok(keys)
}

/// Builds a request for the pending rows. Returns the index of each of them in the batch, too.
fn build_request(
    tables: &[TableGet],
    keys: &[Bytes],
    progress: &BatchProgress<GetResult>,
) -> (proto::BatchGetRowRequest, Vec<usize>) {
    let mut order = Vec::new();
    let mut messages = Vec::with_capacity(tables.len());
    let mut first = 0;
    for table in tables {
        let indexes = first..first + table.keys.len();
        first = indexes.end;
        let pending: Vec<usize> = indexes.filter(|index| progress.is_pending(*index)).collect();
        if pending.is_empty() {
            continue;
        }
        let options = &table.options;
        let (time_range, max_versions) = options.versions.messages();
        let (start_column, end_column) = options.column_range();
        messages.push(proto::TableInBatchGetRowRequest {
            table_name: table.table.as_str().to_owned(),
            primary_key: pending.iter().filter_map(|index| keys.get(*index).cloned()).collect(),
            token: Vec::new(),
            columns_to_get: options.column_names(),
            time_range,
            max_versions,
            filter: options.filter.as_ref().map(Filter::encode),
            start_column,
            end_column,
        });
        order.extend(pending);
    }
    (proto::BatchGetRowRequest { tables: messages }, order)
}

/// Converts the result of an attempt to a result for each row.
fn outcomes(
    request: &proto::BatchGetRowRequest,
    order: &[usize],
    response: Result<DecodedResponse<proto::BatchGetRowResponse>, ErrorKind>,
) -> Vec<(usize, Result<GetResult, ErrorKind>)> {
    let all = |kind: ErrorKind| order.iter().map(|index| (*index, Err(kind.clone()))).collect();
    let DecodedResponse { message, request_id } = match response {
        Ok(returned) => returned,
        Err(kind) => return all(kind),
    };
    let requested = request.tables.iter().map(|table| (&table.table_name, table.primary_key.len()));
    let returned = message.tables.iter().map(|table| (&table.table_name, table.rows.len()));
    if !requested.eq(returned) {
        return all(ErrorKind::UnexpectedResponse("has other rows than the request"));
    }
    let rows = message.tables.into_iter().flat_map(|table| table.rows);
    let read = |row: proto::RowInBatchGetRowResponse| {
        if row.is_ok {
            GetResult::read(row.consumed, row.row.unwrap_or_default(), row.next_token)
        } else {
            Err(row_error(row.error, &request_id).into())
        }
    };
    order.iter().copied().zip(rows.map(read)).collect()
}
