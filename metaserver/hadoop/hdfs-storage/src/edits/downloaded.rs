//! Reads the copy of a segment that a JournalNode has sent.

use std::fs::File;

use super::segment::Reader;
use super::{EditsError, Record};
use crate::directory::Segment;

pub struct Downloaded(Reader);

impl Downloaded {
    /// The file must contain the transactions `first` to `last`. Later ones are never read.
    pub fn new(file: File, name: &str, first: u64, last: u64) -> Self {
        Self(Reader::new(Segment { path: name.into(), first, last: Some(last) }, file))
    }

    /// Reads on to the transaction `txid`. `None`: it is not in the rest of the segment.
    ///
    /// # Errors
    /// If the copy is damaged or too short.
    pub fn read(&mut self, txid: u64) -> Result<Option<Record>, EditsError> {
        while self.0.next_txid <= txid {
            match self.0.next(false)? {
                Some(record) if record.txid < txid => {}
                found => return Ok(found),
            }
        }
        Ok(None)
    }
}
