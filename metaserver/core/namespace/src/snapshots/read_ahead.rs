//! Finds many saved rows with few seeks.
//!
//! A seek costs as much as reading dozens of further rows, and most seeks for a saved version find
//! none. But the next row that a seek finds proves that there is none in between. So a reader that
//! goes through the inodes in order can answer most of its questions from earlier seeks.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;

use crate::error::RowsError;
use crate::inode::{Dentry, Inode};
use crate::keys::table;
use crate::rows::Rows;

/// Rows that are read with each seek.
const AHEAD: usize = 32;

/// The part of a key in [`table::OLD`] that has the root, and the table of the saved row.
const SECTION: usize = 10;

/// A row, or the end of a section.
struct Known {
    /// No other row has a key from this one up to its own.
    from: Vec<u8>,
    value: Option<Bytes>,
}

/// Rows that remember their scans for saved inodes and entries. They serve one short query.
pub(crate) struct ReadAhead<'a, R: ?Sized> {
    rows: &'a R,
    known: RefCell<BTreeMap<Vec<u8>, Known>>,
    /// A merge has left many deleted rows, which only narrow scans avoid.
    has_given_up: Cell<bool>,
}

impl<'a, R: Rows + ?Sized> ReadAhead<'a, R> {
    pub fn new(rows: &'a R) -> Self {
        Self { rows, known: RefCell::default(), has_given_up: Cell::new(false) }
    }

    /// The first row from `from` on, if an earlier seek has shown it.
    fn next(&self, from: &[u8]) -> Option<(Vec<u8>, Option<Bytes>)> {
        let known = self.known.borrow();
        let (key, row) =
            known.range::<[u8], _>((Bound::Included(from), Bound::Unbounded)).next()?;
        (*row.from <= *from).then(|| (key.clone(), row.value.clone()))
    }

    fn seek(&self, section: &[u8], start: &[u8]) -> Result<(), RowsError> {
        let (mut known, mut from, mut count) = (self.known.borrow_mut(), start.to_vec(), 0);
        let has_ended =
            self.rows.try_scan(section, Bound::Included(start), &mut |key, value| {
                let from = std::mem::replace(&mut from, [key, &[0]].concat());
                known.insert(
                    key.to_vec(),
                    Known { from, value: Some(Bytes::copy_from_slice(value)) },
                );
                count += 1;
                if count < AHEAD { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            })?;
        if has_ended && count < AHEAD {
            // No inode has this id.
            known.insert([section, &[u8::MAX; 9]].concat(), Known { from, value: None });
        }
        self.has_given_up.set(!has_ended);
        Ok(())
    }
}

impl<R: Rows + ?Sized> Rows for ReadAhead<'_, R> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        self.rows.get(key)
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), RowsError> {
        // The rows of the other tables can be large.
        let (
            Some(section @ [table::OLD, .., table::INODE | table::DENTRY]),
            Bound::Included(start),
        ) = (prefix.get(..SECTION), from)
        else {
            return self.rows.scan(prefix, from, visit);
        };
        let start = start.max(prefix);
        let mut next = self.next(start);
        if next.is_none() && !self.has_given_up.get() {
            self.seek(section, start)?;
            next = self.next(start);
        }
        match next {
            None => self.rows.scan(prefix, from, visit),
            Some((key, Some(value)))
                if key.starts_with(prefix) && visit(&key, &value).is_continue() =>
            {
                self.rows.scan(prefix, Bound::Excluded(&key), visit)
            }
            Some(_) => Ok(()),
        }
    }

    fn inode(&self, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        self.rows.inode(id)
    }

    fn dentry(&self, parent: u64, name: &[u8]) -> Result<Option<Dentry>, RowsError> {
        self.rows.dentry(parent, name)
    }
}
