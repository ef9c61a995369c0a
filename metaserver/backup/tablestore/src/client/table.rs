//! Creates, changes, describes, deletes and lists tables.

use super::error::{Error, ErrorKind};
use super::{Client, validate};
use crate::model::{PrimaryKey, Text};
use crate::operation::Operation;
use crate::plain_buffer::decode_primary_key;
use crate::proto;
pub use crate::proto::{
    DefinedColumnSchema, DefinedColumnType, IndexMeta, PrimaryKeyOption, PrimaryKeySchema,
    PrimaryKeyType, SseSpecification, StreamSpecification, TableOptions,
};

/// Describes a table to create.
#[derive(Clone, Debug, PartialEq)]
pub struct TableSpec {
    /// The request. Change it for settings that have no method here.
    pub request: proto::CreateTableRequest,
}

impl TableSpec {
    /// A table with one version of each attribute, no expiry, and no reserved throughput.
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            request: proto::CreateTableRequest {
                table_meta: proto::TableMeta { table_name: name.into(), ..Default::default() },
                reserved_throughput: throughput(0, 0),
                table_options: Some(TableOptions {
                    time_to_live: Some(-1),
                    max_versions: Some(1),
                    ..Default::default()
                }),
                ..Default::default()
            },
        }
    }

    /// Adds a column to the primary key.
    #[must_use]
    pub fn key(self, name: impl Into<String>, kind: PrimaryKeyType) -> Self {
        self.key_column(name.into(), kind, None)
    }

    /// Adds an integer column to the primary key, whose values the service generates.
    #[must_use]
    pub fn auto_increment(self, name: impl Into<String>) -> Self {
        let option = Some(PrimaryKeyOption::AutoIncrement.into());
        self.key_column(name.into(), PrimaryKeyType::Integer, option)
    }

    fn key_column(mut self, name: String, kind: PrimaryKeyType, option: Option<i32>) -> Self {
        let column = PrimaryKeySchema { name, r#type: kind.into(), option };
        self.request.table_meta.primary_key.push(column);
        self
    }

    /// Adds an attribute that indexes can use.
    #[must_use]
    pub fn defined_column(mut self, name: impl Into<String>, kind: DefinedColumnType) -> Self {
        let column = DefinedColumnSchema { name: name.into(), r#type: kind.into() };
        self.request.table_meta.defined_column.push(column);
        self
    }

    /// Sets the lifetime of data in seconds (-1: no expiry), and the number of versions to keep.
    #[must_use]
    pub fn keep(mut self, time_to_live: i32, max_versions: i32) -> Self {
        let options = self.request.table_options.get_or_insert_default();
        options.time_to_live = Some(time_to_live);
        options.max_versions = Some(max_versions);
        self
    }

    /// Reserves capacity units, which cost money even if they are not used.
    #[must_use]
    pub fn reserve(mut self, read: i32, write: i32) -> Self {
        self.request.reserved_throughput = throughput(read, write);
        self
    }
}

fn throughput(read: i32, write: i32) -> proto::ReservedThroughput {
    let capacity_unit = proto::CapacityUnit { read: Some(read), write: Some(write) };
    proto::ReservedThroughput { capacity_unit }
}

/// Changes of a table.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TableUpdate {
    /// New options. Options that are `None` do not change.
    pub options: Option<TableOptions>,
    /// New settings of the table's stream.
    pub stream: Option<StreamSpecification>,
    /// New reserved capacity units (read, write).
    pub reserve: Option<(i32, i32)>,
}

/// Description of an existing table.
#[derive(Clone, Debug, PartialEq)]
pub struct TableDescription {
    /// The name of the table.
    pub name: String,
    /// The columns of the primary key.
    pub primary_key: Vec<PrimaryKeySchema>,
    /// The options of the table.
    pub options: TableOptions,
    /// The keys between its partitions.
    pub splits: Vec<PrimaryKey>,
    /// The complete response of the service.
    pub response: proto::DescribeTableResponse,
}

impl Client {
    /// Creates a table.
    ///
    /// For some seconds, requests for the new table fail with OTSTableNotReady and are retried.
    pub async fn create_table(&self, table: &TableSpec) -> Result<(), Error> {
        let operation = Operation::CreateTable;
        let meta = &table.request.table_meta;
        let names = meta.primary_key.iter().map(|column| column.name.as_str());
        let names = names.chain(meta.defined_column.iter().map(|column| column.name.as_str()));
        checked(operation, &meta.table_name, names)?;
        let columns = meta.primary_key.len();
        validate::primary_key_columns(columns).map_err(|kind| Error::before(operation, kind))?;
        let done = |_: proto::CreateTableResponse| Ok(());
        self.call(operation, &table.request, false, done).await
    }

    /// Changes a table.
    pub async fn update_table(&self, name: &str, update: &TableUpdate) -> Result<(), Error> {
        let operation = Operation::UpdateTable;
        checked(operation, name, [])?;
        let request = proto::UpdateTableRequest {
            table_name: name.to_owned(),
            reserved_throughput: update.reserve.map(|(read, write)| throughput(read, write)),
            table_options: update.options,
            stream_spec: update.stream.clone(),
        };
        let done = |_: proto::UpdateTableResponse| Ok(());
        self.call(operation, &request, true, done).await
    }

    /// Describes a table.
    pub async fn describe_table(&self, name: &str) -> Result<TableDescription, Error> {
        let operation = Operation::DescribeTable;
        checked(operation, name, [])?;
        let request = proto::DescribeTableRequest { table_name: name.to_owned() };
        self.call(operation, &request, true, description).await
    }

    /// Deletes a table with all its rows.
    pub async fn delete_table(&self, name: &str) -> Result<(), Error> {
        let operation = Operation::DeleteTable;
        checked(operation, name, [])?;
        let request = proto::DeleteTableRequest { table_name: name.to_owned() };
        let done = |_: proto::DeleteTableResponse| Ok(());
        self.call(operation, &request, false, done).await
    }

    /// Lists the names of all tables.
    pub async fn list_tables(&self) -> Result<Vec<String>, Error> {
        let request = proto::ListTableRequest {};
        let names = |response: proto::ListTableResponse| Ok(response.table_names);
        self.call(Operation::ListTable, &request, true, names).await
    }
}

fn description(response: proto::DescribeTableResponse) -> Result<TableDescription, ErrorKind> {
    let splits = response.shard_splits.iter().cloned().map(decode_primary_key);
    Ok(TableDescription {
        name: response.table_meta.table_name.clone(),
        primary_key: response.table_meta.primary_key.clone(),
        options: response.table_options,
        splits: splits.collect::<Result<_, _>>()?,
        response,
    })
}

fn checked<'a>(
    operation: Operation,
    table: &'a str,
    columns: impl IntoIterator<Item = &'a str>,
) -> Result<(), Error> {
    let names = std::iter::once(table).chain(columns);
    let checked = names.map(Text::from).try_for_each(|name| validate::name(&name));
    checked.map_err(|kind| Error::before(operation, kind))
}
