//! The tables of all instances, in memory and in the store.
//!
//! The definitions are stored under table id 0, which no table has. The key of a definition is
//! `instance 00 name`. The empty key has the next free table id.

use std::collections::{BTreeMap, HashMap};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use parking_lot::RwLock;

use crate::engine::key;
use crate::engine::schema::Table;
use crate::error::{OtsError, Result, TABLE_NOT_FOUND};
use crate::store::{Change, Order, Store, prefix_end};

/// A table that requests can use.
#[derive(Debug)]
pub struct OpenTable {
    pub table: Table,
    last_auto_increment: Arc<AtomicI64>,
}

impl OpenTable {
    /// Returns the next value of an auto-increment column. `now` is in ms since the epoch.
    ///
    /// The values follow the clock, so they also rise after a restart.
    pub fn next_auto_increment(&self, now: i64) -> i64 {
        let micros = now.saturating_mul(1000);
        let next = |last: i64| Some(last.saturating_add(1).max(micros));
        match self.last_auto_increment.try_update(Ordering::AcqRel, Ordering::Acquire, next) {
            Ok(last) | Err(last) => last.saturating_add(1).max(micros),
        }
    }
}

type TablesByName = BTreeMap<String, Arc<OpenTable>>;

#[derive(Debug, Default)]
pub struct Catalog {
    instances: RwLock<HashMap<String, TablesByName>>,
}

const DEFINITIONS: [u8; 4] = [0; 4];

fn definition_key(instance: &str, name: &str) -> Vec<u8> {
    let mut bytes = DEFINITIONS.to_vec();
    bytes.extend_from_slice(instance.as_bytes());
    bytes.push(0);
    bytes.extend_from_slice(name.as_bytes());
    bytes
}

impl Catalog {
    /// Loads the tables from a store. Returns them with the next free table id.
    pub fn load(store: &dyn Store) -> Result<(Self, u32)> {
        let mut instances: HashMap<String, TablesByName> = HashMap::new();
        let mut next_id = 1;
        let mut failure = None;
        store.scan(
            &DEFINITIONS,
            &prefix_end(DEFINITIONS),
            Order::Forward,
            &mut |stored, value| match decode_definition(stored, value) {
                Ok(None) => match postcard::from_bytes(value) {
                    Ok(id) => {
                        next_id = id;
                        ControlFlow::Continue(())
                    }
                    Err(error) => {
                        failure = Some(OtsError::internal(error));
                        ControlFlow::Break(())
                    }
                },
                Ok(Some((instance, table))) => {
                    let open = OpenTable { table, last_auto_increment: Arc::default() };
                    let tables = instances.entry(instance).or_default();
                    tables.insert(open.table.name.clone(), Arc::new(open));
                    ControlFlow::Continue(())
                }
                Err(error) => {
                    failure = Some(error);
                    ControlFlow::Break(())
                }
            },
        )?;
        match failure {
            Some(failure) => Err(failure),
            None => Ok((Self { instances: RwLock::new(instances) }, next_id)),
        }
    }

    pub fn get(&self, instance: &str, name: &str) -> Result<Arc<OpenTable>> {
        let instances = self.instances.read();
        instances.get(instance).and_then(|tables| tables.get(name)).cloned().ok_or(TABLE_NOT_FOUND)
    }

    /// Returns the sorted names of an instance's tables, without the tables of indexes.
    pub fn names(&self, instance: &str) -> Vec<String> {
        let instances = self.instances.read();
        let tables = instances.get(instance).into_iter().flatten();
        tables
            .filter(|(_, open)| open.table.index_of.is_none())
            .map(|(name, _)| name.clone())
            .collect()
    }

    /// Adds or replaces a table, after its definition was stored.
    pub fn insert(&self, instance: &str, table: Table) {
        let mut instances = self.instances.write();
        let tables = instances.entry(instance.to_owned()).or_default();
        let last_auto_increment = match tables.get(&table.name) {
            Some(old) if old.table.id == table.id => old.last_auto_increment.clone(),
            _ => Arc::default(),
        };
        tables.insert(table.name.clone(), Arc::new(OpenTable { table, last_auto_increment }));
    }

    pub fn remove(&self, instance: &str, name: &str) {
        if let Some(tables) = self.instances.write().get_mut(instance) {
            tables.remove(name);
        }
    }
}

/// Decodes an instance's name and a definition. Returns `None` for the next free table id.
fn decode_definition(stored: &[u8], value: &[u8]) -> Result<Option<(String, Table)>> {
    let name = stored.get(DEFINITIONS.len()..).unwrap_or_default();
    if name.is_empty() {
        return Ok(None);
    }
    let instance = name.split(|byte| *byte == 0).next().unwrap_or_default();
    let table = postcard::from_bytes(value).map_err(OtsError::internal)?;
    Ok(Some((String::from_utf8_lossy(instance).into_owned(), table)))
}

/// Returns the changes that store a definition and the next free table id.
pub fn put_definition(instance: &str, table: &Table, next_id: u32) -> Result<Vec<Change>> {
    let row = postcard::to_vec(table).map_err(OtsError::internal)?;
    let id = postcard::to_vec(&next_id).map_err(OtsError::internal)?;
    Ok(vec![(definition_key(instance, &table.name), Some(row)), (DEFINITIONS.to_vec(), Some(id))])
}

/// Returns the change that deletes a definition.
pub fn delete_definition(instance: &str, name: &str) -> Change {
    (definition_key(instance, name), None)
}

/// Returns the range of the keys of a table's rows.
pub fn row_range(id: u32) -> ([u8; 4], [u8; 4]) {
    let low = key::table_prefix(id);
    (low, prefix_end(low))
}
