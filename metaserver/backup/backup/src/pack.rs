//! Packs many changes of rows into one blob. It is the payload of base rows, commit rows and parts.
//!
//! A change is the length of the key, the key, and then 0 for a deletion, or the length of the
//! value plus 1 and the value. Lengths are LEB128. The blob is deflated if that makes it smaller.

use std::io::{Read, Write};

use bytes::Bytes;
use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use serde::{Deserialize, Serialize};

use crate::store::MAX_VALUE;

/// Maximum size of a blob in bytes, before it is deflated. So it fits into a row with its header,
/// even if deflating does not make it smaller.
pub const MAX_BLOB: usize = MAX_VALUE - 100_000;

/// Smaller blobs are not deflated: it would cost more than it saves.
const WORTH_DEFLATING: usize = 256;

/// A change of one row of the namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub key: Bytes,
    /// The new value; `None`: the row is deleted.
    pub value: Option<Bytes>,
}

/// The part of a row's header that describes the blob after it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlobInfo {
    /// Number of changes.
    pub changes: u32,
    /// Size in bytes before it was deflated.
    pub raw: u32,
    pub deflated: bool,
}

/// Why a blob cannot be unpacked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnpackError {
    /// Its length differs from the one in its header.
    #[error("its changes end in the wrong place")]
    Length,
    /// It cannot be decompressed.
    #[error("its changes cannot be decompressed")]
    Inflate,
}

/// A row of the namespace that is too large for a backup.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a row of {bytes} bytes is too large for the backup (at most {MAX_BLOB}): key {key:?}")]
pub struct RowTooLarge {
    pub key: Bytes,
    /// Size of key and value.
    pub bytes: usize,
}

/// Packs changes into a blob.
#[derive(Debug, Default)]
pub struct Packer {
    raw: Vec<u8>,
    changes: u32,
}

impl Packer {
    /// Adds a change. Returns false, and adds nothing, if the blob would exceed `limit` bytes.
    ///
    /// The first change is always added.
    ///
    /// # Errors
    /// If the change fits into no blob.
    pub fn push(
        &mut self,
        key: &[u8],
        value: Option<&[u8]>,
        limit: usize,
    ) -> Result<bool, RowTooLarge> {
        // Each length is below 2^35, and so takes at most 5 bytes.
        let bytes = key.len() + value.map_or(0, <[u8]>::len) + 10;
        if bytes > MAX_BLOB {
            return Err(RowTooLarge { key: Bytes::copy_from_slice(key), bytes });
        }
        if self.changes > 0 && self.raw.len() + bytes > limit.min(MAX_BLOB) {
            return Ok(false);
        }
        put_length(&mut self.raw, key.len());
        self.raw.extend_from_slice(key);
        match value {
            None => self.raw.push(0),
            Some(value) => {
                put_length(&mut self.raw, value.len() + 1);
                self.raw.extend_from_slice(value);
            }
        }
        self.changes += 1;
        Ok(true)
    }

    /// Returns the blob.
    pub fn finish(self) -> (BlobInfo, Vec<u8>) {
        let mut blob_info =
            BlobInfo { changes: self.changes, raw: self.raw.len() as u32, deflated: false };
        if self.raw.len() < WORTH_DEFLATING {
            return (blob_info, self.raw);
        }
        let out = Vec::with_capacity(self.raw.len() / 3);
        let mut encoder = DeflateEncoder::new(out, Compression::fast());
        match encoder.write_all(&self.raw).and_then(|()| encoder.finish()) {
            Ok(deflated) if deflated.len() < self.raw.len() => {
                blob_info.deflated = true;
                (blob_info, deflated)
            }
            _ => (blob_info, self.raw),
        }
    }
}

fn put_length(out: &mut Vec<u8>, mut n: usize) {
    while n >= 0x80 {
        out.push(n as u8 | 0x80);
        n >>= 7;
    }
    out.push(n as u8);
}

fn read_length(raw: &[u8], at: &mut usize) -> Result<usize, UnpackError> {
    let mut n = 0usize;
    for shift in (0..35).step_by(7) {
        let byte = *raw.get(*at).ok_or(UnpackError::Length)?;
        *at += 1;
        n |= usize::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Ok(n);
        }
    }
    Err(UnpackError::Length)
}

/// Unpacks the changes of a blob. They share its memory.
///
/// # Errors
/// If the blob does not match its header.
pub fn unpack(blob_info: BlobInfo, blob: Bytes) -> Result<Vec<Change>, UnpackError> {
    let size = blob_info.raw as usize;
    if size > MAX_BLOB {
        return Err(UnpackError::Length);
    }
    let raw = if blob_info.deflated {
        let mut raw = Vec::with_capacity(size + 1);
        // One more than expected, to notice if there is.
        DeflateDecoder::new(&blob[..])
            .take(size as u64 + 1)
            .read_to_end(&mut raw)
            .map_err(|_| UnpackError::Inflate)?;
        Bytes::from(raw)
    } else {
        blob
    };
    if raw.len() != size {
        return Err(UnpackError::Length);
    }
    let mut at = 0;
    let take = |at: &mut usize, n: usize| {
        let end = at.checked_add(n).filter(|end| *end <= raw.len()).ok_or(UnpackError::Length)?;
        let part = raw.slice(*at..end);
        *at = end;
        Ok(part)
    };
    let mut changes = Vec::with_capacity(blob_info.changes as usize & 0xf_ffff);
    for _ in 0..blob_info.changes {
        let n = read_length(&raw, &mut at)?;
        let key = take(&mut at, n)?;
        let value = match read_length(&raw, &mut at)?.checked_sub(1) {
            None => None,
            Some(n) => Some(take(&mut at, n)?),
        };
        changes.push(Change { key, value });
    }
    if at == raw.len() { Ok(changes) } else { Err(UnpackError::Length) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn pack(changes: &[(Vec<u8>, Option<Vec<u8>>)]) -> (BlobInfo, Vec<u8>) {
        let mut packer = Packer::default();
        for (key, value) in changes {
            assert!(packer.push(key, value.as_deref(), MAX_BLOB).unwrap());
        }
        packer.finish()
    }

    #[test]
    fn the_encoding_is_stable() {
        let (blob_info, blob) =
            pack(&[(b"k".to_vec(), Some(b"v".to_vec())), (b"gone".to_vec(), None)]);
        assert_eq!(blob_info, BlobInfo { changes: 2, raw: 10, deflated: false });
        assert_eq!(blob, b"\x01k\x02v\x04gone\x00");
    }

    #[test]
    fn a_packer_takes_no_more_than_its_limit() {
        let mut packer = Packer::default();
        let large = vec![7; MAX_BLOB - 20];
        assert!(packer.push(b"k", Some(&large), MAX_BLOB).unwrap());
        assert!(!packer.push(b"k2", Some(&large), MAX_BLOB).unwrap());
        assert!(Packer::default().push(b"k", Some(&vec![0; MAX_BLOB]), MAX_BLOB).is_err());
        // The first change is always added, whatever the limit is.
        assert!(Packer::default().push(b"k", Some(&large), 100).unwrap());
    }

    fn changes() -> impl Strategy<Value = Vec<(Vec<u8>, Option<Vec<u8>>)>> {
        let bytes = || prop::collection::vec(any::<u8>(), 0..300);
        prop::collection::vec((bytes(), prop::option::of(bytes())), 0..50)
    }

    proptest! {
        #[test]
        fn packed_changes_are_unpacked_unchanged(changes in changes()) {
            let (blob_info, blob) = pack(&changes);
            let back = unpack(blob_info, blob.into()).unwrap();
            let back: Vec<_> =
                back.into_iter().map(|c| (c.key.to_vec(), c.value.map(|v| v.to_vec()))).collect();
            prop_assert_eq!(back, changes);
        }

        #[test]
        fn garbage_never_panics(
            bytes in prop::collection::vec(any::<u8>(), 0..200),
            changes in 0u32..20, raw in 0u32..400, deflated: bool,
        ) {
            let _ = unpack(BlobInfo { changes, raw, deflated }, bytes.into());
        }
    }
}
