//! A client with the mix of a production cluster. Each call counts as an operation.
//!
//! Of 20 calls, 9 are getBlockLocations, 8 getFileInfo, 2 getListing, and one is a write. The
//! writes are create, addBlock, complete, rename and delete of one file after another.

use std::cell::Cell;
use std::io::Write as _;
use std::rc::Rc;

use super::writer::Writer;
use super::{Read, Reader, Tree};
use crate::rpc::connection::{Destination, OperationSource};
use crate::rpc::datanodes::DataNodes;
use crate::rpc::requests::{Method, put_number, put_text};
use crate::rpc::workloads::expect_true;

/// The directory for the clients' own files. All users must be allowed to write in it.
pub const OUTPUT: &str = "/output";

#[derive(Clone, Copy)]
enum Step {
    Write,
    Rename,
    Delete,
}

/// It must have only one call in flight.
pub struct Mix {
    client: u64,
    readers: [Reader; 3],
    writer: Writer,
    rename: Rc<Method>,
    delete: Rc<Method>,
    /// The number of the client's current file, and what happens to it next.
    next: Cell<(u64, Step)>,
}

impl Mix {
    /// Use each number of a client only once, because a client leaves its last file behind.
    pub fn new(tree: Tree, client: u64, datanodes: &DataNodes) -> Self {
        let reads = [Read::Locations, Read::Status, Read::Listing];
        Self {
            client,
            readers: reads.map(|read| Reader::new(tree, read, client)),
            writer: Writer::new(format!("job-{client}"), datanodes.clone()),
            rename: Rc::new(Method::new("rename", &())),
            delete: Rc::new(Method::new("delete", &())),
            next: Cell::new((0, Step::Write)),
        }
    }

    /// See [`Reader::skewed`].
    pub fn skewed(self, is_skewed: bool) -> Self {
        Self { readers: self.readers.map(|reader| reader.skewed(is_skewed)), ..self }
    }

    /// Returns `None` if this call is a write.
    fn reader(&self, number: u64) -> Option<&Reader> {
        let [locations, status, listing] = &self.readers;
        // The factor shuffles the calls.
        match (number * 7 + self.client) % 20 {
            0..9 => Some(locations),
            9..17 => Some(status),
            17..19 => Some(listing),
            _ => None,
        }
    }
}

impl OperationSource for Mix {
    fn user(&self) -> &'static str {
        self.readers[0].user()
    }

    fn first_call(&self, number: u64, request: &mut Vec<u8>) -> Option<(Rc<Method>, Destination)> {
        if let Some(reader) = self.reader(number) {
            return reader.first_call(number, request);
        }
        let (client, (file, step)) = (self.client, self.next.get());
        let mut put_path = |tag, is_temporary| {
            let below = if is_temporary { "/_temporary/0/attempt" } else { "" };
            put_text(request, tag, |out| {
                let _ = write!(out, "{OUTPUT}/job-{client}/table/day=1{below}/part-{file}.parquet");
            });
        };
        put_path(1, !matches!(step, Step::Delete));
        let method = match step {
            Step::Write => self.writer.put_rest(file, request),
            Step::Rename => {
                put_path(2, false);
                Rc::clone(&self.rename)
            }
            Step::Delete => {
                put_number(request, 2, 0);
                Rc::clone(&self.delete)
            }
        };
        Some((method, Destination::Active))
    }

    fn next_call(
        &self,
        number: u64,
        step: u8,
        response: &[u8],
        request: &mut Vec<u8>,
    ) -> anyhow::Result<Option<(Rc<Method>, Destination)>> {
        if let Some(reader) = self.reader(number) {
            return reader.next_call(number, step, response, request);
        }
        let (file, step) = self.next.get();
        self.next.set(match step {
            Step::Write if self.writer.accept(file, response)? => (file, Step::Rename),
            Step::Write => (file, Step::Write),
            Step::Rename => expect_true(response).map(|()| (file, Step::Delete))?,
            Step::Delete => expect_true(response).map(|()| (file + 1, Step::Write))?,
        });
        Ok(None)
    }
}
