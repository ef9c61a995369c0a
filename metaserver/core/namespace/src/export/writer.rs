//! Writes an export from the rows of a backup, without a namespace.

use std::collections::BTreeMap;

use bytes::Bytes;
use metafs_format::Format;

use super::{Header, MAGIC, Part, Trailer, encode, frame};
use crate::error::RowsError;
use crate::inode::Inode;
use crate::keys::{self, row_hash, table};
use crate::state::Lease;

/// Encodes rows as an export. A backup has no leases, so it adds them for the open files.
#[derive(Debug, Default)]
pub struct Writer {
    part: Part,
    checksum: u128,
    time_ms: i64,
    /// Rows of leases, which wait for their place in the order of keys.
    leases: BTreeMap<Vec<u8>, Bytes>,
    scratch: Vec<u8>,
}

impl Writer {
    /// Starts an export for clusters that have at least `format`.
    ///
    /// # Errors
    /// If the header cannot be encoded.
    pub fn new(format: Format, header: &Header) -> Result<Self, RowsError> {
        let mut writer = Self { time_ms: header.time_ms, ..Self::default() };
        writer.part.bytes = [&MAGIC[..], &format.mark().to_le_bytes()].concat();
        frame(&mut writer.part.bytes, b'H', &[&encode(header)?]);
        Ok(writer)
    }

    /// Adds a row. The keys must ascend.
    ///
    /// # Errors
    /// If it is an inode that cannot be decoded.
    pub fn push(&mut self, key: &[u8], value: &[u8]) -> Result<(), RowsError> {
        if key.first() == Some(&table::INODE) {
            self.add_lease(&keys::decode(key, value)?)?;
        }
        self.write_leases_before(key);
        self.write(key, value);
        Ok(())
    }

    /// The bytes so far. The caller removes those that it has written.
    pub fn bytes(&mut self) -> &mut Vec<u8> {
        &mut self.part.bytes
    }

    /// Ends the export, and returns its remaining bytes.
    ///
    /// # Errors
    /// If the trailer cannot be encoded.
    pub fn finish(mut self) -> Result<Vec<u8>, RowsError> {
        self.write_leases_before(&[table::STORAGE]);
        let trailer = Trailer { rows: self.part.rows, checksum: self.checksum };
        frame(&mut self.part.bytes, b'E', &[&encode(&trailer)?]);
        Ok(self.part.bytes)
    }

    fn add_lease(&mut self, inode: &Inode) -> Result<(), RowsError> {
        let Some(open) = inode.file().and_then(|file| file.lease.as_ref()) else { return Ok(()) };
        let key = keys::lease(&open.holder);
        let before = self.leases.get(&key).map(|value| keys::decode::<Lease>(&key, value));
        let files = before.transpose()?.map_or(0, |lease| lease.files).saturating_add(1);
        self.leases.insert(key, keys::encode(&Lease { last_renewed_ms: self.time_ms, files })?);
        self.leases.insert(keys::lease_file(&open.holder, inode.id), keys::PRESENT);
        self.leases.insert(keys::lease_time(self.time_ms, &open.holder), keys::PRESENT);
        Ok(())
    }

    fn write_leases_before(&mut self, next: &[u8]) {
        while let Some(first) = self.leases.first_entry().filter(|first| **first.key() < *next) {
            let (key, value) = first.remove_entry();
            self.write(&key, &value);
        }
    }

    fn write(&mut self, key: &[u8], value: &[u8]) {
        self.checksum = self.checksum.wrapping_add(row_hash(key, value, &mut self.scratch));
        self.part.push(key, value);
    }
}
