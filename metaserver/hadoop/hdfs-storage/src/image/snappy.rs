//! Decompresses what Hadoop's `SnappyCodec` writes.
//!
//! That is a series of blocks. A block has its plain length, and then chunks of raw Snappy, each
//! after its stored length.

use std::io::{self, BufRead, Cursor, ErrorKind, Read};

/// Limit of a chunk, stored or plain, bytes. Hadoop's default buffer has 256 KiB.
const MAX_CHUNK: usize = 64 << 20;

pub struct SnappyBlocks<R> {
    stored: R,
    chunk: Cursor<Vec<u8>>,
    /// Plain bytes in the further chunks of the present block.
    rest_of_block: usize,
}

impl<R: BufRead> SnappyBlocks<R> {
    pub fn new(stored: R) -> Self {
        Self { stored, chunk: Cursor::default(), rest_of_block: 0 }
    }

    fn length(&mut self) -> io::Result<usize> {
        let mut bytes = [0; 4];
        self.stored.read_exact(&mut bytes)?;
        Ok(u32::from_be_bytes(bytes) as usize)
    }

    fn next_chunk(&mut self) -> io::Result<()> {
        let length = self.length()?;
        if length > MAX_CHUNK {
            return Err(ErrorKind::InvalidData.into());
        }
        let mut packed = vec![0; length];
        self.stored.read_exact(&mut packed)?;
        if snap::raw::decompress_len(&packed)? > self.rest_of_block.min(MAX_CHUNK) {
            return Err(ErrorKind::InvalidData.into());
        }
        let plain = snap::raw::Decoder::new().decompress_vec(&packed)?;
        self.rest_of_block -= plain.len();
        self.chunk = Cursor::new(plain);
        Ok(())
    }
}

impl<R: BufRead> Read for SnappyBlocks<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.chunk.fill_buf()?.is_empty() {
            if self.rest_of_block > 0 {
                self.next_chunk()?;
            } else if self.stored.fill_buf()?.is_empty() {
                break;
            } else {
                self.rest_of_block = self.length()?;
            }
        }
        self.chunk.read(buffer)
    }
}
