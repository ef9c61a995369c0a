//! Encodes values with postcard, which identifies fields and variants by their position.

use postcard::ser_flavors::Flavor;
use postcard::{DecodeError, DeserializerError, UnexpectedEnd};
use serde::{Deserialize, Serialize};

/// Why a value cannot be encoded or decoded. The messages of postcard are only names, such as `Pop`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("the bytes end too early")]
    Short,
    #[error("a number is out of range")]
    Number,
    #[error("a text is not UTF-8")]
    Text,
    #[error("a value is invalid or unknown")]
    Value,
    #[error("a value cannot be encoded")]
    Unencodable,
}

impl From<DeserializerError<UnexpectedEnd, !>> for Error {
    fn from(error: DeserializerError<UnexpectedEnd, !>) -> Self {
        match error {
            DeserializerError::Decode(DecodeError::Pop(_)) => Self::Short,
            DeserializerError::Decode(DecodeError::BadVarint) => Self::Number,
            DeserializerError::Decode(DecodeError::BadUtf8 | DecodeError::BadChar) => Self::Text,
            _ => Self::Value,
        }
    }
}

/// Decodes the start of `bytes`, and returns the rest too.
///
/// # Errors
/// The bytes are damaged, or are those of another type.
#[inline]
pub fn take<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<(T, &'a [u8]), Error> {
    Ok(postcard::take_from_bytes(bytes)?)
}

/// Like [`take`], but ignores the rest.
#[inline]
pub fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, Error> {
    Ok(postcard::from_bytes(bytes)?)
}

/// Appends `value` to `out`.
///
/// # Errors
/// There is no I/O, so only a faulty `Serialize` can fail.
#[inline]
pub fn append<T: Serialize + ?Sized>(value: &T, out: &mut Vec<u8>) -> Result<(), Error> {
    postcard::serialize_with_flavor(value, Appender(out)).map_err(|_| Error::Unencodable)
}

struct Appender<'a>(&'a mut Vec<u8>);

impl Flavor for Appender<'_> {
    type Output = ();
    type PushError = !;
    type FinalizeError = !;

    #[inline]
    fn try_push(&mut self, byte: u8) -> Result<(), !> {
        self.0.push(byte);
        Ok(())
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> Result<(), !> {
        // Most fields are small numbers. Postcard's own flavors call `memcpy` for each.
        match *bytes {
            [byte] => self.0.push(byte),
            _ => self.0.extend_from_slice(bytes),
        }
        Ok(())
    }

    fn finalize(self) -> Result<(), !> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn damage_is_described() {
        assert_eq!(decode::<u32>(&[0x80]), Err(Error::Short));
        assert_eq!(decode::<u16>(&[0xff, 0xff, 0x7f]), Err(Error::Number));
        assert_eq!(decode::<&str>(&[1, 0xff]), Err(Error::Text));
        assert_eq!(decode::<bool>(&[2]), Err(Error::Value));
    }

    proptest! {
        #[test]
        fn bytes_are_those_of_postcard(value in any::<(u8, u64, String, Option<i64>, u128)>()) {
            let mut out = vec![7];
            append(&value, &mut out).unwrap();
            prop_assert_eq!(out, [vec![7], postcard::to_vec(&value).unwrap()].concat());
        }
    }
}
