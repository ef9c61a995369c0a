//! The operations of the API, and their requests and results.

use metafs_tablestore::proto;
use prost::Message;
use prost::bytes::Bytes;

use crate::error::{OtsError, Result};

/// Defines the operations: name, request, whether it writes, and the tables that a request names.
macro_rules! operations {
    ($($name:ident($message:ty) $writes:literal |$m:ident| $tables:expr;)+) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Operation {
            $($name,)+
        }

        impl Operation {
            pub const ALL: &[Self] = &[$(Self::$name,)+];

            pub fn from_name(name: &str) -> Option<Self> {
                match name {
                    $(stringify!($name) => Some(Self::$name),)+
                    _ => None,
                }
            }

            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$name => stringify!($name),)+
                }
            }

            /// Returns whether the operation needs the right to write.
            pub fn writes(self) -> bool {
                match self {
                    $(Self::$name => $writes,)+
                }
            }
        }

        /// A decoded request.
        #[derive(Debug)]
        pub(super) enum Request {
            $($name($message),)+
        }

        impl Request {
            pub fn decode(operation: Operation, body: Bytes) -> Result<Self> {
                let request = match operation {
                    $(Operation::$name => <$message>::decode(body).map(Self::$name),)+
                };
                request.map_err(|_| OtsError::parameter("Parse PBMessage from RawString failed."))
            }

            /// Returns the names of the tables that the request names.
            pub fn tables(&self) -> Vec<&str> {
                match self {
                    $(Self::$name($m) => $tables,)+
                }
            }
        }
    };
}

operations! {
    CreateTable(proto::CreateTableRequest) true |m| vec![&m.table_meta.table_name];
    DescribeTable(proto::DescribeTableRequest) false |m| vec![&m.table_name];
    UpdateTable(proto::UpdateTableRequest) true |m| vec![&m.table_name];
    DeleteTable(proto::DeleteTableRequest) true |m| vec![&m.table_name];
    ListTable(proto::ListTableRequest) false |_m| Vec::new();
    CreateIndex(proto::CreateIndexRequest) true |m| vec![&m.main_table_name];
    DropIndex(proto::DropIndexRequest) true |m| vec![&m.main_table_name];
    AddDefinedColumn(proto::AddDefinedColumnRequest) true |m| vec![&m.table_name];
    DeleteDefinedColumn(proto::DeleteDefinedColumnRequest) true |m| vec![&m.table_name];
    ListSearchIndex(proto::ListSearchIndexRequest) false |_m| Vec::new();
    ListStream(proto::ListStreamRequest) false |_m| Vec::new();
    GetRow(proto::GetRowRequest) false |m| vec![&m.table_name];
    PutRow(proto::PutRowRequest) true |m| vec![&m.table_name];
    UpdateRow(proto::UpdateRowRequest) true |m| vec![&m.table_name];
    DeleteRow(proto::DeleteRowRequest) true |m| vec![&m.table_name];
    BatchGetRow(proto::BatchGetRowRequest) false
        |m| m.tables.iter().map(|table| table.table_name.as_str()).collect();
    BatchWriteRow(proto::BatchWriteRowRequest) true
        |m| m.tables.iter().map(|table| table.table_name.as_str()).collect();
    BulkImport(proto::BulkImportRequest) true |m| vec![&m.table_name];
    GetRange(proto::GetRangeRequest) false |m| vec![&m.table_name];
    BulkExport(proto::BulkExportRequest) false |m| vec![&m.table_name];
    ComputeSplitPointsBySize(proto::ComputeSplitPointsBySizeRequest) false
        |m| vec![&m.table_name];
    StartLocalTransaction(proto::StartLocalTransactionRequest) true |m| vec![&m.table_name];
    CommitTransaction(proto::CommitTransactionRequest) true |_m| Vec::new();
    AbortTransaction(proto::AbortTransactionRequest) true |_m| Vec::new();
}

/// The result of an operation.
#[derive(Debug)]
pub(super) struct Output {
    /// The encoded response.
    pub body: Bytes,
    pub rows_read: u64,
    pub rows_written: u64,
}

impl Output {
    pub fn new(response: &impl Message) -> Self {
        Self::with_rows(response, 0, 0)
    }

    pub fn with_rows(response: &impl Message, rows_read: usize, rows_written: usize) -> Self {
        let count = |rows: usize| u64::try_from(rows).unwrap_or(u64::MAX);
        Self {
            body: response.encode_to_vec().into(),
            rows_read: count(rows_read),
            rows_written: count(rows_written),
        }
    }
}
