//! The encoded rows that a batch has changed. They share one buffer.

use std::fmt;
use std::ops::Range;

/// A row to put or to delete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RowChange<'a> {
    pub key: &'a [u8],
    /// `None`: deleted.
    pub value: Option<&'a [u8]>,
    /// Whether the row certainly did not exist before.
    pub is_new: bool,
}

/// A list of [`RowChange`].
#[derive(Default)]
pub struct RowChanges {
    bytes: Vec<u8>,
    places: Vec<Place>,
}

struct Place {
    key: Range<usize>,
    /// The value follows the key. `None`: deleted.
    value_end: Option<usize>,
    is_new: bool,
}

impl RowChanges {
    /// Allocates memory for `rows` of a usual size.
    pub(crate) fn with_capacity(rows: usize) -> Self {
        const USUAL_ROW: usize = 64;
        Self { bytes: Vec::with_capacity(rows * USUAL_ROW), places: Vec::with_capacity(rows) }
    }

    pub fn len(&self) -> usize {
        self.places.len()
    }

    pub fn is_empty(&self) -> bool {
        self.places.is_empty()
    }

    #[inline]
    pub fn push(&mut self, RowChange { key, value, is_new }: RowChange<'_>) {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(key);
        let value_end = value.map(|value| {
            self.bytes.extend_from_slice(value);
            self.bytes.len()
        });
        self.places.push(Place { key: start..start + key.len(), value_end, is_new });
    }

    /// Removes the rows whose keys `keep` rejects.
    pub fn retain(&mut self, keep: impl Fn(&[u8]) -> bool) {
        self.places.retain(|place| keep(&self.bytes[place.key.clone()]));
    }

    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = RowChange<'_>> {
        self.places.iter().map(|Place { key, value_end, is_new }| RowChange {
            key: &self.bytes[key.clone()],
            value: value_end.map(|end| &self.bytes[key.end..end]),
            is_new: *is_new,
        })
    }
}

impl<'a> FromIterator<RowChange<'a>> for RowChanges {
    fn from_iter<I: IntoIterator<Item = RowChange<'a>>>(rows: I) -> Self {
        let mut changes = Self::default();
        rows.into_iter().for_each(|row| changes.push(row));
        changes
    }
}

impl fmt::Debug for RowChanges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}
