//! Remembers the version of the last change of each item. Pure.
//!
//! Items share a fixed number of stamps. So an item may seem newer than it is, but never older.

use xxhash_rust::xxh3::xxh3_64;

use crate::place::Place;

#[derive(Clone, Copy)]
pub(super) enum Item<'a> {
    Inode(u64),
    /// All blocks of a file.
    Blocks(u64),
    Entry(Place<'a>),
    /// All entries of a directory.
    Entries(u64),
    /// All entries of a directory, and their inodes.
    Listing(u64),
    /// Another row, by its key.
    Row(&'a [u8]),
}

pub(super) struct Stamps {
    /// The stamps of one id are together, because a batch mostly sets several of them.
    stripes: Vec<[u64; 4]>,
    version: u64,
    /// The version at which all items changed.
    cleared: u64,
}

impl Stamps {
    pub fn new(stripes: usize) -> Self {
        Self { stripes: vec![[0; 4]; stripes.next_power_of_two()], version: 0, cleared: 0 }
    }

    pub fn version(&self) -> u64 {
        self.version
    }

    pub fn cleared(&self) -> u64 {
        self.cleared
    }

    fn position(&self, item: Item<'_>) -> (usize, usize) {
        let (number, column) = match item {
            Item::Inode(id) => (id, 0),
            Item::Entries(id) => (id, 1),
            Item::Listing(id) => (id, 2),
            Item::Blocks(id) => (id, 3),
            Item::Entry(place) => (place.hash, 3),
            Item::Row(key) => (xxh3_64(key), 3),
        };
        // Successive ids are together too.
        (number as usize & (self.stripes.len() - 1), column)
    }

    pub fn start_version(&mut self) {
        self.version += 1;
    }

    /// Records that the current version changes `item`.
    pub fn set(&mut self, item: Item<'_>) {
        let (stripe, column) = self.position(item);
        self.stripes[stripe][column] = self.version;
    }

    pub fn set_all(&mut self) {
        self.cleared = self.version;
    }

    /// Whether `item` is certainly the same in all versions from `version` on.
    #[inline]
    pub fn is_unchanged(&self, item: Item<'_>, version: u64) -> bool {
        if version == self.version {
            return true;
        }
        let (stripe, column) = self.position(item);
        self.stripes[stripe][column].max(self.cleared) <= version
    }
}
