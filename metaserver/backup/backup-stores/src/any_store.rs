//! One type for all stores, with the operations in which they differ.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use metafs_backup::objects::{ObjectBackup, Reply};
use metafs_backup::{Store, TablestoreStore};

/// The backups under one prefix of any store. It displays where they are.
#[derive(Clone, Debug)]
pub enum AnyStore {
    Table(TablestoreStore),
    Objects(ObjectBackup),
}

impl AnyStore {
    /// The rows of the backups.
    pub fn rows(&self) -> &dyn Store {
        match self {
            Self::Table(table) => table,
            Self::Objects(objects) => objects,
        }
    }

    /// Like [`Self::rows`], for a task that owns them.
    pub fn into_rows(self) -> Arc<dyn Store> {
        match self {
            Self::Table(table) => Arc::new(table),
            Self::Objects(objects) => Arc::new(objects),
        }
    }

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

impl fmt::Display for AnyStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Table(table) => write!(f, "table {}", table.table()),
            Self::Objects(objects) => objects.fmt(f),
        }
    }
}
