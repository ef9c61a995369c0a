//! Counts the rows that a query reads, and stops the query at a limit.

use std::borrow::Cow;
use std::cell::Cell;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;

use super::{Children, Rows};
use crate::batch::checksum::Checksums;
use crate::blocks::FileBlock;
use crate::error::RowsError;
use crate::inode::{Dentry, Inode};
use crate::settings::Settings;
use crate::state::State;

/// So many bytes of a value count as a further row.
const ROW_BYTES: usize = 1 << 10;

type Visit<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>;

/// Rows whose reads fail once they have cost more than a limit.
pub struct MeteredRows<'a, R: ?Sized> {
    rows: &'a R,
    cost: Cell<usize>,
    limit: usize,
}

impl<'a, R: Rows + ?Sized> MeteredRows<'a, R> {
    pub fn new(rows: &'a R, limit: usize) -> Self {
        Self { rows, cost: Cell::new(0), limit }
    }

    /// The number of rows that were read. A large one counts several times.
    pub fn cost(&self) -> usize {
        self.cost.get()
    }

    #[inline]
    pub fn is_exceeded(&self) -> bool {
        self.cost.get() > self.limit
    }

    #[inline]
    fn charge(&self, rows: usize) -> Result<(), RowsError> {
        self.cost.set(self.cost.get().saturating_add(rows));
        if self.is_exceeded() { Err(exceeded()) } else { Ok(()) }
    }

    fn charge_scan<T>(
        &self,
        visit: Visit<'_>,
        scan: impl FnOnce(Visit<'_>) -> Result<T, RowsError>,
    ) -> Result<T, RowsError> {
        let result = scan(&mut |key, value| match self.charge(1 + value.len() / ROW_BYTES) {
            Ok(()) => visit(key, value),
            Err(_) => ControlFlow::Break(()),
        });
        self.charge(1).and(result)
    }
}

#[cold]
fn exceeded() -> RowsError {
    RowsError::Storage("the query has reached its limit of rows".into())
}

/// It passes each method on, so that the caches of the storage stay in use.
#[warn(clippy::missing_trait_methods)]
impl<R: Rows + ?Sized> Rows for MeteredRows<'_, R> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        let value = self.rows.get(key)?;
        self.charge(1 + value.as_ref().map_or(0, Bytes::len) / ROW_BYTES).map(|()| value)
    }

    fn scan(&self, prefix: &[u8], from: Bound<&[u8]>, visit: Visit<'_>) -> Result<(), RowsError> {
        self.charge_scan(visit, |visit| self.rows.scan(prefix, from, visit))
    }

    fn try_scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: Visit<'_>,
    ) -> Result<bool, RowsError> {
        self.charge_scan(visit, |visit| self.rows.try_scan(prefix, from, visit))
    }

    fn inode(&self, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        self.charge(1)?;
        self.rows.inode(id)
    }

    fn dentry(&self, parent: u64, name: &[u8]) -> Result<Option<Dentry>, RowsError> {
        self.charge(1)?;
        self.rows.dentry(parent, name)
    }

    fn inode_of(
        &self,
        parent: u64,
        name: &[u8],
        entry: Dentry,
    ) -> Result<Option<Arc<Inode>>, RowsError> {
        self.charge(1)?;
        self.rows.inode_of(parent, name, entry)
    }

    fn child(&self, parent: u64, name: &[u8]) -> Result<Option<Arc<Inode>>, RowsError> {
        self.charge(1)?;
        self.rows.child(parent, name)
    }

    fn block(&self, file: u64, index: u32) -> Result<Option<FileBlock>, RowsError> {
        self.charge(1)?;
        self.rows.block(file, index)
    }

    fn children(&self, directory: u64) -> Result<Arc<Children>, RowsError> {
        let found = self.rows.children(directory)?;
        self.charge(1 + found.inodes.len()).map(|()| found)
    }

    fn page(&self, directory: u64, after: &[u8], limit: usize) -> Result<Arc<Children>, RowsError> {
        let found = self.rows.page(directory, after, limit)?;
        self.charge(1 + found.inodes.len()).map(|()| found)
    }

    fn expect_blocks(&self, files: &mut dyn Iterator<Item = u64>) -> bool {
        self.rows.expect_blocks(files)
    }

    fn settings(&self) -> Result<Cow<'_, Option<Arc<Settings>>>, RowsError> {
        self.rows.settings()
    }

    fn checksums(&self) -> Result<Checksums, RowsError> {
        self.rows.checksums()
    }

    fn state(&self) -> Result<Cow<'_, State>, RowsError> {
        self.rows.state()
    }
}
