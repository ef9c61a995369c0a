//! Calls the operations.

use metafs_tablestore::proto;

use super::Service;
use super::auth::Caller;
use super::faults::RowFaults;
use super::operation::{Output, Request};
use crate::error::Result;

impl Service {
    /// Calls the function of the requested operation.
    pub(super) fn execute(
        &self,
        caller: &Caller<'_>,
        request: &Request,
        faults: &RowFaults,
    ) -> Result<Output> {
        let instance = caller.instance;
        match request {
            Request::CreateTable(m) => self.create_table(instance, m),
            Request::DescribeTable(m) => self.describe_table(instance, m),
            Request::UpdateTable(m) => self.update_table(instance, m),
            Request::DeleteTable(m) => self.delete_table(instance, m),
            Request::ListTable(_) => Ok(self.list_tables(instance)),
            Request::CreateIndex(m) => self.create_index(instance, m),
            Request::DropIndex(m) => self.drop_index(instance, m),
            Request::AddDefinedColumn(m) => self.add_columns(instance, m),
            Request::DeleteDefinedColumn(m) => self.delete_columns(instance, m),
            Request::ListSearchIndex(_) => Ok(Output::new(&proto::ListSearchIndexResponse {})),
            Request::ListStream(_) => Ok(Output::new(&proto::ListStreamResponse {})),
            Request::GetRow(m) => self.get_row(instance, m),
            Request::PutRow(m) => self.put_row(instance, m),
            Request::UpdateRow(m) => self.update_row(instance, m),
            Request::DeleteRow(m) => self.delete_row(instance, m),
            Request::BatchGetRow(m) => self.batch_get(instance, m, faults),
            Request::BatchWriteRow(m) => self.batch_write(instance, m, faults),
            Request::BulkImport(m) => self.bulk_import(instance, m, faults),
            Request::GetRange(m) => self.get_range(instance, m),
            Request::BulkExport(m) => self.bulk_export(instance, m),
            Request::ComputeSplitPointsBySize(m) => self.split_points(instance, m),
            Request::StartLocalTransaction(m) => self.start_transaction(instance, m),
            Request::CommitTransaction(m) => self.commit_transaction(instance, m),
            Request::AbortTransaction(m) => self.abort_transaction(instance, m),
        }
    }
}
