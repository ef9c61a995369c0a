//! The operations BulkImport and BulkExport.
//!
//! They are BatchWriteRow without conditions, and GetRange of the newest versions. They are billed
//! by bytes instead of capacity units.

use metafs_tablestore::proto::{
    BulkExportRequest, BulkExportResponse, BulkImportRequest, BulkImportResponse, CapacityDataSize,
    CapacityUnit, ConsumedCapacity, RowInBulkImportResponse,
};

use super::Service;
use super::batch_write::check_size;
use super::faults::RowFaults;
use super::operation::Output;
use super::range::{Bounds, decode_bounds};
use super::row_write::RowWrite;
use super::write_rows::Entry;
use crate::engine::limits::{BATCH_WRITE_ROWS, check_table_name};
use crate::engine::select::{ReadParameters, Selection};
use crate::error::{OtsError, Result};
use crate::store::Order;

/// The format of exported rows. The service may ignore the one that the client prefers.
const PLAIN_BUFFER: i32 = 0;

impl Service {
    pub(super) fn bulk_import(
        &self,
        instance: &str,
        request: &BulkImportRequest,
        faults: &RowFaults,
    ) -> Result<Output> {
        check_table_name(&request.table_name)?;
        if request.rows.is_empty() {
            return Err(OtsError::parameter("No row is specified in BulkImport."));
        }
        if request.rows.len() > BATCH_WRITE_ROWS {
            return Err(OtsError::parameter(format!(
                "Rows count exceeds the upper limit: {BATCH_WRITE_ROWS}."
            )));
        }
        let open = self.catalog.get(instance, &request.table_name)?;
        let mut entries = Vec::with_capacity(request.rows.len());
        for row in &request.rows {
            let row = RowWrite::decode(row.r#type, &row.row_change, None, None)?;
            entries.push(Entry { table: Ok(open.clone()), row, outcome: None });
        }
        check_size("BulkImport", &entries)?;
        faults.fail_before_execution(&mut entries);
        self.write_rows(&mut entries, None, false)?;
        let count = entries.len();
        let rows =
            entries.into_iter().map(|entry| match faults.fail_after_execution(entry.outcome) {
                Ok(applied) => RowInBulkImportResponse {
                    is_ok: true,
                    error: None,
                    consumed: Some(consumed_bytes(0, applied.size)),
                },
                Err(error) => RowInBulkImportResponse {
                    is_ok: false,
                    error: Some(error.into()),
                    consumed: None,
                },
            });
        let message =
            BulkImportResponse { table_name: request.table_name.clone(), rows: rows.collect() };
        Ok(Output::with_rows(&message, 0, count))
    }

    pub(super) fn bulk_export(
        &self,
        instance: &str,
        request: &BulkExportRequest,
    ) -> Result<Output> {
        check_table_name(&request.table_name)?;
        let start = &request.inclusive_start_primary_key;
        let end = &request.exclusive_end_primary_key;
        let (start, end) = decode_bounds(start, end)?;
        let parameters = ReadParameters {
            columns: &request.columns_to_get,
            versions: Some(1),
            filter: request.filter.as_ref(),
            ..ReadParameters::default()
        };
        let selection = Selection::new(&parameters, "")?;
        let open = self.catalog.get(instance, &request.table_name)?;
        let bounds = Bounds::new(&open.table, &start, &end, Order::Forward)?;
        let page = self.read_range(&open, &bounds, &selection, None, None)?;
        let message = BulkExportResponse {
            consumed: consumed_bytes(page.size, 0),
            rows: page.rows.into(),
            next_start_primary_key: page.next.map(Into::into),
            data_block_type: Some(PLAIN_BUFFER),
        };
        Ok(Output::with_rows(&message, page.count, 0))
    }
}

fn consumed_bytes(read: usize, write: usize) -> ConsumedCapacity {
    let count = |size: usize| Some(i64::try_from(size).unwrap_or(i64::MAX));
    ConsumedCapacity {
        capacity_unit: CapacityUnit { read: Some(0), write: Some(0) },
        capacity_data_size: Some(CapacityDataSize {
            read_size: count(read),
            write_size: count(write),
        }),
    }
}
