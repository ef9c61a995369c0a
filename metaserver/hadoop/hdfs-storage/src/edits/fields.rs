//! Reads the values in the body of a record, in the encodings of Hadoop's `Writable`s.

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FieldError {
    #[error("it ends within a field")]
    Short,
    #[error("it has a negative length")]
    Negative,
    #[error("it has a text that is not Unicode")]
    NotUnicode,
}

/// The rest of a body. Numbers are big-endian.
#[derive(Clone, Copy, Debug)]
pub struct Fields<'a>(pub &'a [u8]);

impl<'a> Fields<'a> {
    pub fn bytes(&mut self, length: usize) -> Result<&'a [u8], FieldError> {
        self.0.split_off(..length).ok_or(FieldError::Short)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], FieldError> {
        self.bytes(N)?.try_into().map_err(|_| FieldError::Short)
    }

    pub fn u8(&mut self) -> Result<u8, FieldError> {
        self.array().map(u8::from_be_bytes)
    }

    pub fn u16(&mut self) -> Result<u16, FieldError> {
        self.array().map(u16::from_be_bytes)
    }

    pub fn i32(&mut self) -> Result<i32, FieldError> {
        self.array().map(i32::from_be_bytes)
    }

    pub fn i64(&mut self) -> Result<i64, FieldError> {
        self.array().map(i64::from_be_bytes)
    }

    pub fn u64(&mut self) -> Result<u64, FieldError> {
        self.array().map(u64::from_be_bytes)
    }

    /// A number of elements, in four bytes.
    pub fn count(&mut self) -> Result<usize, FieldError> {
        self.i32()?.try_into().map_err(|_| FieldError::Negative)
    }

    /// A number of one to nine bytes. The first one is the number, or its sign and length.
    pub fn vlong(&mut self) -> Result<i64, FieldError> {
        metafs_types::writable::number(&mut self.0).ok_or(FieldError::Short)
    }

    /// A number of elements, as a [`Self::vlong`].
    pub fn short_count(&mut self) -> Result<usize, FieldError> {
        self.vlong()?.try_into().map_err(|_| FieldError::Negative)
    }

    /// UTF-8 after a [`Self::short_count`].
    pub fn text(&mut self) -> Result<String, FieldError> {
        let length = self.short_count()?;
        Ok(str::from_utf8(self.bytes(length)?).map_err(|_| FieldError::NotUnicode)?.into())
    }

    /// Bytes after a length of two bytes.
    pub fn short_bytes(&mut self) -> Result<&'a [u8], FieldError> {
        let length = self.u16()?;
        self.bytes(length.into())
    }

    /// A path or a name. Each of its UTF-16 units is encoded by itself (CESU-8).
    pub fn string(&mut self) -> Result<String, FieldError> {
        let bytes = self.short_bytes()?;
        match str::from_utf8(bytes) {
            Ok(text) => Ok(text.into()),
            Err(_) => from_units(bytes).ok_or(FieldError::NotUnicode),
        }
    }
}

fn from_units(mut bytes: &[u8]) -> Option<String> {
    let mut units = Vec::with_capacity(bytes.len());
    while let Some(&first) = bytes.split_off_first() {
        let (more, bits) = match first {
            ..0x80 => (0, first),
            0xC0..0xE0 => (1, first & 0x1F),
            0xE0..0xF0 => (2, first & 0x0F),
            _ => return None,
        };
        let add =
            |unit: u16, byte: &u8| (byte >> 6 == 2).then(|| unit << 6 | u16::from(byte & 0x3F));
        units.push(bytes.split_off(..more)?.iter().try_fold(bits.into(), add)?);
    }
    String::from_utf16(&units).ok()
}
