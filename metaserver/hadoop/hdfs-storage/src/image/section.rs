//! Reads the records of one section of an image, and decompresses them.

use std::fs::File;
use std::io::{self, BufRead, BufReader, ErrorKind, Read};
use std::os::unix::fs::FileExt;

use flate2::bufread::{MultiGzDecoder, ZlibDecoder};
use prost::Message;

use super::Problem;
use super::messages::Place;
use super::snappy::SnappyBlocks;

/// The limit of most records, bytes. An inode with 10,000 blocks needs a tenth of it.
pub const USUAL_RECORD: u64 = 4 << 20;
/// The limit of a record with a directory's entries. Hadoop's protobuf has it too.
pub const LIST_RECORD: u64 = 64 << 20;
const BUFFER: usize = 64 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Codec {
    None,
    Zlib,
    Gzip,
    Snappy,
}

impl Codec {
    /// The codec with the name of this Java class.
    pub fn named(class: &str) -> Result<Self, Problem> {
        match class.strip_prefix("org.apache.hadoop.io.compress.") {
            _ if class.is_empty() => Ok(Self::None),
            Some("DefaultCodec" | "DeflateCodec") => Ok(Self::Zlib),
            Some("GzipCodec") => Ok(Self::Gzip),
            Some("SnappyCodec") => Ok(Self::Snappy),
            _ => Err(Problem::Codec(class.to_owned())),
        }
    }
}

/// A range of a file. Several can be read at once.
struct Range<'a> {
    file: &'a File,
    at: u64,
    end: u64,
}

impl Read for Range<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let wanted = (self.end - self.at).min(buffer.len() as u64) as usize;
        let count = self.file.read_at(&mut buffer[..wanted], self.at)?;
        self.at += count as u64;
        Ok(count)
    }
}

/// Streams of zlib, one after another: each sub-section has its own.
struct ZlibStreams<R>(Option<ZlibDecoder<R>>);

impl<R: BufRead> Read for ZlibStreams<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(stream) = &mut self.0 {
            let count = stream.read(buffer)?;
            if count > 0 || buffer.is_empty() || stream.get_mut().fill_buf()?.is_empty() {
                return Ok(count);
            }
            if stream.total_in() == 0 {
                break;
            }
            self.0 = self.0.take().map(|ended| ZlibDecoder::new(ended.into_inner()));
        }
        Err(ErrorKind::InvalidData.into())
    }
}

pub struct Section<'a> {
    name: &'static str,
    input: BufReader<Box<dyn Read + Send + 'a>>,
    record: Vec<u8>,
    /// Bytes that its further records may have.
    allowance: u64,
}

impl<'a> Section<'a> {
    /// `place` must be within the file. Without one, the section is empty.
    pub fn new(file: &'a File, name: &'static str, place: Option<&Place>, codec: Codec) -> Self {
        let (at, length) = place.map_or((0, 0), |place| (place.offset, place.length));
        let range = Range { file, at, end: at + length };
        let input: Box<dyn Read + Send> = match codec {
            Codec::Zlib if length > 0 => {
                let stored = BufReader::with_capacity(BUFFER, range);
                Box::new(ZlibStreams(Some(ZlibDecoder::new(stored))))
            }
            Codec::Gzip if length > 0 => {
                Box::new(MultiGzDecoder::new(BufReader::with_capacity(BUFFER, range)))
            }
            Codec::Snappy => Box::new(SnappyBlocks::new(BufReader::with_capacity(BUFFER, range))),
            _ => Box::new(range),
        };
        // Readers keep most sections in memory, and no real one compresses so well.
        let allowance = length.saturating_mul(100).saturating_add(USUAL_RECORD);
        Self { name, input: BufReader::with_capacity(BUFFER, input), record: Vec::new(), allowance }
    }

    /// For a section that readers do not keep in memory.
    pub fn of_any_size(self) -> Self {
        Self { allowance: u64::MAX, ..self }
    }

    /// Reads a record that must exist.
    pub fn expect<M: Message + Default>(&mut self) -> Result<M, Problem> {
        self.expect_within(USUAL_RECORD)
    }

    pub fn expect_within<M: Message + Default>(&mut self, limit: u64) -> Result<M, Problem> {
        self.next(limit)?.ok_or_else(|| self.damaged("ends early"))
    }

    /// Reads a record of at most `limit` bytes; `None` at the end.
    pub fn next<M: Message + Default>(&mut self, limit: u64) -> Result<Option<M>, Problem> {
        let Some(length) = self.length()? else { return Ok(None) };
        if length > limit {
            return Err(self.damaged(&format!("has a record of {length} bytes, above {limit}")));
        }
        let rest = self.allowance.checked_sub(length + 1);
        let how = "expands to over 100 times its size. Save the namespace without compression";
        self.allowance = rest.ok_or_else(|| self.damaged(how))?;
        self.record.resize(length as usize, 0);
        self.input.read_exact(&mut self.record).map_err(|error| self.failed(error))?;
        let decoded = M::decode(&*self.record);
        decoded.map(Some).map_err(|_| self.damaged("has an invalid record"))
    }

    /// Checks that nothing follows. This also verifies the checksum of a compressed stream.
    pub fn end(&mut self) -> Result<(), Problem> {
        match self.byte()? {
            None => Ok(()),
            Some(_) => Err(self.damaged("has more records than it announces")),
        }
    }

    fn length(&mut self) -> Result<Option<u64>, Problem> {
        let mut length = 0;
        for shift in (0..35).step_by(7) {
            match self.byte()? {
                None if shift == 0 => return Ok(None),
                None => return Err(self.damaged("ends early")),
                Some(byte) if byte < 0x80 => return Ok(Some(length | u64::from(byte) << shift)),
                Some(byte) => length |= u64::from(byte & 0x7f) << shift,
            }
        }
        Err(self.damaged("has an invalid length"))
    }

    fn byte(&mut self) -> Result<Option<u8>, Problem> {
        match self.input.fill_buf().map(|buffer| buffer.first().copied()) {
            Ok(byte) => {
                self.input.consume(usize::from(byte.is_some()));
                Ok(byte)
            }
            Err(error) => Err(self.failed(error)),
        }
    }

    fn failed(&self, error: io::Error) -> Problem {
        match error.kind() {
            _ if error.raw_os_error().is_some() => Problem::Io(error),
            ErrorKind::UnexpectedEof => self.damaged("ends early"),
            _ => self.damaged("cannot be decompressed"),
        }
    }

    pub fn damaged(&self, how: &str) -> Problem {
        Problem::Damaged(format!("the section {} {how}", self.name))
    }
}

/// The numbers of a packed list.
pub fn unpack(mut packed: &[u8]) -> impl Iterator<Item = Result<u64, Problem>> {
    std::iter::from_fn(move || {
        if packed.is_empty() {
            return None;
        }
        let number = prost::encoding::decode_varint(&mut packed);
        if number.is_err() {
            packed = &[];
        }
        Some(number.map_err(|_| Problem::Damaged("a list of inodes is invalid".into())))
    })
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use flate2::Compression;
    use flate2::write::{GzEncoder, ZlibEncoder};

    use super::super::messages::Created;
    use super::*;

    fn compress(codec: Codec, plain: &[u8]) -> Vec<u8> {
        let mut stored = Vec::new();
        match codec {
            Codec::None => stored.write_all(plain),
            Codec::Snappy => {
                stored.extend((plain.len() as u32).to_be_bytes());
                plain.chunks(200).try_for_each(|chunk| {
                    let packed = snap::raw::Encoder::new().compress_vec(chunk).unwrap();
                    stored.extend((packed.len() as u32).to_be_bytes());
                    stored.write_all(&packed)
                })
            }
            Codec::Zlib => ZlibEncoder::new(&mut stored, Compression::best()).write_all(plain),
            Codec::Gzip => GzEncoder::new(&mut stored, Compression::best()).write_all(plain),
        }
        .unwrap();
        stored
    }

    /// The number of records, or the error.
    fn count(codec: Codec, stored: &[u8]) -> Result<usize, String> {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(stored).unwrap();
        let place = Place { name: String::new(), length: stored.len() as u64, offset: 0 };
        let (mut section, mut count) = (Section::new(&file, "S", Some(&place), codec), 0);
        while section.next::<Created>(USUAL_RECORD).map_err(|it| it.to_string())?.is_some() {
            count += 1;
        }
        Ok(count)
    }

    fn record(length: usize) -> Vec<u8> {
        Created { name: vec![0; length] }.encode_length_delimited_to_vec()
    }

    #[test]
    fn a_section_is_a_series_of_streams_and_none_may_be_cut() {
        for codec in [Codec::None, Codec::Zlib, Codec::Gzip, Codec::Snappy] {
            let streams = [record(5), Vec::new(), record(300)].map(|it| compress(codec, &it));
            let stored = streams.concat();
            assert_eq!(count(codec, &stored), Ok(2));
            for length in stored.len() - streams[2].len() + 1..stored.len() {
                assert!(count(codec, &stored[..length]).is_err(), "{codec:?}, {length} bytes");
            }
        }
    }

    #[test]
    fn a_huge_record_or_expansion_is_refused() {
        let error = count(Codec::None, &[0xff, 0xff, 0xff, 0xff, 0x0f]).unwrap_err();
        assert!(error.contains("has a record of 4294967295 bytes"), "{error}");
        for huge in [&[0xff; 8][..], b"\xff\xff\xff\xff\0\0\0\x05\xff\xff\xff\xff\x07"] {
            assert!(count(Codec::Snappy, huge).unwrap_err().contains("cannot be decompressed"));
        }
        let bomb = compress(Codec::Zlib, &record(1 << 20)).repeat(8);
        assert!(count(Codec::Zlib, &bomb).unwrap_err().contains("expands to over 100 times"));
    }
}
