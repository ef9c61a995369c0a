//! One type for all stores, so that upload, restore and verification are compiled once.

use std::fmt;
use std::time::Duration;

use metafs_backup::objects::{ObjectBackup, Reply};
use metafs_backup::{Expect, Key, Row, Store, TablestoreStore};

/// The backups under one prefix of any store. It displays where they are.
#[derive(Clone, Debug)]
pub enum AnyStore {
    Table(TablestoreStore),
    Objects(ObjectBackup),
}

impl AnyStore {
    /// The time between two batches, for a store that needs a longer one than the default. Object
    /// stores charge for each request.
    pub fn batch_interval(&self) -> Option<Duration> {
        matches!(self, Self::Objects(_)).then_some(Duration::from_secs(1))
    }

    /// Deletes all backups under the prefix. After an error, another call continues. `deleted` gets
    /// the number of objects of each step.
    pub fn destroy<'a>(&'a self, deleted: &'a (dyn Fn(u64) + Sync)) -> Reply<'a, ()> {
        match self {
            Self::Table(table) => Box::pin(table.destroy()),
            Self::Objects(objects) => Box::pin(objects.destroy(deleted)),
        }
    }

    /// The id of the cluster whose backup an interrupted [`Self::destroy`] has left, if known.
    pub fn partly_deleted(&self) -> Reply<'_, Option<String>> {
        match self {
            Self::Table(_) => Box::pin(async { Ok(None) }),
            Self::Objects(objects) => Box::pin(objects.partly_deleted()),
        }
    }

    /// Completes a [`Self::destroy`] that was interrupted. Returns whether there was one.
    pub fn finish_deletion<'a>(&'a self, deleted: &'a (dyn Fn(u64) + Sync)) -> Reply<'a, bool> {
        match self {
            // A table is deleted in one step.
            Self::Table(_) => Box::pin(async { Ok(false) }),
            Self::Objects(objects) => Box::pin(objects.finish_deletion(deleted)),
        }
    }
}

#[expect(refining_impl_trait, reason = "callers need not compile a boxed future again")]
impl Store for AnyStore {
    fn prepare(&self, create: bool) -> Reply<'_, ()> {
        match self {
            Self::Table(table) => Box::pin(table.prepare(create)),
            Self::Objects(objects) => Box::pin(objects.prepare(create)),
        }
    }

    fn get(&self, key: Key) -> Reply<'_, Option<Row>> {
        match self {
            Self::Table(table) => Box::pin(table.get(key)),
            Self::Objects(objects) => Box::pin(objects.get(key)),
        }
    }

    fn revision(&self, tag: i64) -> Reply<'_, Option<Row>> {
        match self {
            Self::Table(table) => Box::pin(table.revision(tag)),
            Self::Objects(objects) => Box::pin(objects.revision(tag)),
        }
    }

    fn put(&self, key: Key, row: Row, expect: Expect) -> Reply<'_, ()> {
        match self {
            Self::Table(table) => Box::pin(table.put(key, row, expect)),
            Self::Objects(objects) => Box::pin(objects.put(key, row, expect)),
        }
    }

    fn delete(&self, keys: Vec<Key>) -> Reply<'_, ()> {
        match self {
            Self::Table(table) => Box::pin(table.delete(keys)),
            Self::Objects(objects) => Box::pin(objects.delete(keys)),
        }
    }

    fn list(&self, from: Key, to: Key, limit: usize) -> Reply<'_, Vec<(Key, i64)>> {
        match self {
            Self::Table(table) => Box::pin(table.list(from, to, limit)),
            Self::Objects(objects) => Box::pin(objects.list(from, to, limit)),
        }
    }
}

impl fmt::Display for AnyStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Table(table) => write!(f, "table {}", table.table()),
            Self::Objects(objects) => objects.fmt(f),
        }
    }
}
