//! The operations CreateIndex, DropIndex, AddDefinedColumn and DeleteDefinedColumn.
//!
//! A write changes the main table and its indexes in the same batch. So an index is always up to
//! date, whatever its update mode.

use std::ops::ControlFlow;

use metafs_tablestore::proto;

use super::Service;
use super::catalog::row_range;
use super::definitions::check_defined;
use super::operation::Output;
use crate::engine::index::{index_row, index_table};
use crate::engine::limits::{KEY_COLUMNS, check_table_name};
use crate::engine::schema::{Index, Table};
use crate::error::{OtsError, Result, TABLE_EXISTS, TABLE_NOT_FOUND};
use crate::store::Order;

/// Number of rows that are listed at a time to fill a new index.
const FILL_PAGE_ROWS: usize = 1000;

impl Service {
    pub(super) fn create_index(
        &self,
        instance: &str,
        request: &proto::CreateIndexRequest,
    ) -> Result<Output> {
        check_table_name(&request.main_table_name)?;
        let table =
            self.alter_table(instance, &request.main_table_name, self.now(), |table, next_id| {
                let mut index = validate_index(table, &request.index_meta)?;
                if self.catalog.get(instance, &index.name).is_ok() {
                    return Err(TABLE_EXISTS);
                }
                index.id = *next_id;
                *next_id = next_id.saturating_add(1);
                table.indexes.push(index);
                Ok(())
            })?;
        if request.include_base_data.unwrap_or(false)
            && let Some(index) = table.indexes.last()
        {
            self.fill_index(&table, index)?;
        }
        Ok(Output::new(&proto::CreateIndexResponse {}))
    }

    /// Adds the existing rows to a new index.
    ///
    /// Concurrent writes update the index already. So each row is read again under its lock.
    fn fill_index(&self, table: &Table, index: &Index) -> Result<()> {
        let (low, high) = row_range(table.id);
        let mut low = low.to_vec();
        let mut last_batch = None;
        loop {
            let mut keys: Vec<Vec<u8>> = Vec::with_capacity(FILL_PAGE_ROWS);
            self.store.scan(&low, &high, Order::Forward, &mut |key, _| {
                keys.push(key.to_vec());
                if keys.len() == FILL_PAGE_ROWS {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            })?;
            let Some(last) = keys.last() else { break };
            low.clone_from(last);
            low.push(0);
            for key in keys {
                let partition = table.partition_prefix(&key)?;
                let guard = self.locks.lock(std::iter::once(partition));
                if let Some(row) = self.store.get(&key)?
                    && let Some((key, row)) = index_row(table, index, &key, &row)?
                {
                    last_batch = Some(self.store.write(vec![(key, Some(row))])?);
                }
                drop(guard);
            }
        }
        // One sync makes all batches durable.
        last_batch.map_or(Ok(()), |batch| Ok(self.store.sync(batch)?))
    }

    pub(super) fn drop_index(
        &self,
        instance: &str,
        request: &proto::DropIndexRequest,
    ) -> Result<Output> {
        check_table_name(&request.main_table_name)?;
        let mut id = 0;
        self.alter_table(instance, &request.main_table_name, self.now(), |table, _| {
            let named = |index: &Index| index.name == request.index_name;
            let at = table.indexes.iter().position(named).ok_or(TABLE_NOT_FOUND)?;
            id = table.indexes.remove(at).id;
            Ok(())
        })?;
        self.drop_table(instance, &request.index_name, id)?;
        Ok(Output::new(&proto::DropIndexResponse {}))
    }

    pub(super) fn add_columns(
        &self,
        instance: &str,
        request: &proto::AddDefinedColumnRequest,
    ) -> Result<Output> {
        check_table_name(&request.table_name)?;
        self.alter_table(instance, &request.table_name, self.now(), |table, _| {
            let old = table.defined.iter().map(|(name, code)| proto::DefinedColumnSchema {
                name: name.clone(),
                r#type: *code,
            });
            let all: Vec<_> = old.chain(request.columns.iter().cloned()).collect();
            table.defined = check_defined(&all, &table.keys)?;
            Ok(())
        })?;
        Ok(Output::new(&proto::AddDefinedColumnResponse {}))
    }

    pub(super) fn delete_columns(
        &self,
        instance: &str,
        request: &proto::DeleteDefinedColumnRequest,
    ) -> Result<Output> {
        check_table_name(&request.table_name)?;
        self.alter_table(instance, &request.table_name, self.now(), |table, _| {
            for name in &request.columns {
                let before = table.defined.len();
                table.defined.retain(|(defined, _)| defined != name);
                if table.defined.len() == before {
                    return Err(OtsError::parameter(format!("Column does not exist:'{name}'.")));
                }
            }
            Ok(())
        })?;
        Ok(Output::new(&proto::DeleteDefinedColumnResponse {}))
    }
}

/// Validates a new index of a table.
pub(super) fn validate_index(table: &Table, index: &proto::IndexMeta) -> Result<Index> {
    check_table_name(&index.name)?;
    if index.name == table.name || table.indexes.iter().any(|other| other.name == index.name) {
        return Err(TABLE_EXISTS);
    }
    if index.primary_key.is_empty() || index.primary_key.len() > KEY_COLUMNS {
        return Err(OtsError::parameter(format!(
            "The number of primary key columns must be in range: [1, {KEY_COLUMNS}]."
        )));
    }
    if table.options.max_versions != 1 {
        return Err(OtsError::parameter("Max versions of a table with indexes must be 1."));
    }
    let is_key = |name: &String| table.keys.iter().any(|key| key.name == *name);
    let is_defined = |name: &String| table.defined.iter().any(|(defined, _)| defined == name);
    for name in &index.primary_key {
        if !is_key(name) && !is_defined(name) {
            return Err(OtsError::parameter(format!("Column does not exist:'{name}'.")));
        }
    }
    for name in &index.defined_column {
        if !is_defined(name) {
            return Err(OtsError::parameter(format!("Column does not exist:'{name}'.")));
        }
    }
    let index = Index {
        id: 0,
        name: index.name.clone(),
        keys: index.primary_key.clone(),
        columns: index.defined_column.clone(),
        update_mode: index.index_update_mode,
        kind: index.index_type,
    };
    index_table(table, &index)?;
    Ok(index)
}
