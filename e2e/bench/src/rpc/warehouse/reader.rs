//! A client that reads random files or directories of a tree.

use std::rc::Rc;

use anyhow::Context as _;
use metafs_e2e::paths::scatter;

use super::Tree;
use crate::rpc::connection::{Destination, OperationSource};
use crate::rpc::requests::{Method, put_number, put_text};
use crate::rpc::responses::{Field, find_nested, next_field};

/// None of them is a superuser, or owns the tree.
pub const USERS: [&str; 8] = ["ann", "bob", "cem", "dan", "eva", "fay", "gus", "hal"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Read {
    Status,
    Locations,
    /// All pages of a directory.
    Listing,
    /// All pages of a directory, with the locations of the blocks.
    LocatedListing,
}

pub struct Reader {
    tree: Tree,
    read: Read,
    /// Decides the user and the files.
    client: u64,
    method: Rc<Method>,
    is_skewed: bool,
}

impl Reader {
    pub fn new(tree: Tree, read: Read, client: u64) -> Self {
        let name = match read {
            Read::Status => "getFileInfo",
            Read::Locations => "getBlockLocations",
            Read::Listing | Read::LocatedListing => "getListing",
        };
        Self { tree, read, client, method: Rc::new(Method::new(name, &())), is_skewed: false }
    }

    /// If skewed, nine reads in ten go to one directory in a hundred.
    pub fn skewed(self, is_skewed: bool) -> Self {
        Self { is_skewed, ..self }
    }

    fn file(&self, number: u64) -> u64 {
        let random = scatter(self.client, number);
        let (file, width) = (random % self.tree.files(), self.tree.width);
        let is_hot = self.is_skewed && !(random >> 40).is_multiple_of(10);
        if is_hot { file - file % (100 * width) + file % width } else { file }
    }

    /// Appends the request for a page of a file's directory.
    fn put_listing(&self, file: u64, start_after: &[u8], request: &mut Vec<u8>) {
        put_text(request, 1, |out| self.tree.put_directory(file, out));
        put_text(request, 2, |out| out.extend_from_slice(start_after));
        put_number(request, 3, (self.read == Read::LocatedListing).into());
    }
}

impl OperationSource for Reader {
    fn user(&self) -> &'static str {
        USERS[self.client as usize % USERS.len()]
    }

    fn first_call(&self, number: u64, request: &mut Vec<u8>) -> Option<(Rc<Method>, Destination)> {
        let file = self.file(number);
        match self.read {
            Read::Status => put_text(request, 1, |out| self.tree.put_path(file, out)),
            Read::Locations => {
                put_text(request, 1, |out| self.tree.put_path(file, out));
                put_number(request, 2, 0);
                put_number(request, 3, 1 << 30);
            }
            Read::Listing | Read::LocatedListing => self.put_listing(file, b"", request),
        }
        Some((Rc::clone(&self.method), Destination::Observer))
    }

    fn next_call(
        &self,
        number: u64,
        _: u8,
        response: &[u8],
        request: &mut Vec<u8>,
    ) -> anyhow::Result<Option<(Rc<Method>, Destination)>> {
        let result = find_nested(response, &[1]).context("the path does not exist")?;
        // The tags lead to the first DataNode of the first block.
        let location: &[u64] = match self.read {
            Read::Locations => &[2, 3],
            Read::LocatedListing => &[1, 12, 2, 3],
            Read::Status | Read::Listing => &[],
        };
        find_nested(result, location).context("a block has no location")?;
        if matches!(self.read, Read::Status | Read::Locations) {
            return Ok(None);
        }
        let (mut listing, mut last) = (result, None);
        while let Some(field) = next_field(&mut listing)? {
            match field {
                (1, Field::Bytes(entry)) => last = Some(entry),
                // No entries remain.
                (2, Field::Number(0)) if last.is_some() => return Ok(None),
                _ => {}
            }
        }
        let name = find_nested(last.context("the listing is empty")?, &[2])?;
        self.put_listing(self.file(number), name, request);
        Ok(Some((Rc::clone(&self.method), Destination::Observer)))
    }
}
