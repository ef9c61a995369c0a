//! Encodes values with postcard, which identifies fields and variants by their position.

use postcard::ser_flavors::Flavor;
use serde::Serialize;

/// Appends `value` to `out`.
///
/// # Errors
/// There is no I/O, so only a faulty `Serialize` can fail.
#[inline]
pub fn append<T: Serialize + ?Sized>(value: &T, out: &mut Vec<u8>) -> postcard::Result<()> {
    postcard::serialize_with_flavor(value, Appender(out))
}

struct Appender<'a>(&'a mut Vec<u8>);

impl Flavor for Appender<'_> {
    type Output = ();

    #[inline]
    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        self.0.push(byte);
        Ok(())
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> postcard::Result<()> {
        // Most fields are small numbers. Postcard's own flavors call `memcpy` for each.
        match *bytes {
            [byte] => self.0.push(byte),
            _ => self.0.extend_from_slice(bytes),
        }
        Ok(())
    }

    fn finalize(self) -> postcard::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn bytes_are_those_of_postcard(value in any::<(u8, u64, String, Option<i64>, u128)>()) {
            let mut out = vec![7];
            append(&value, &mut out).unwrap();
            prop_assert_eq!(out, postcard::to_extend(&value, vec![7]).unwrap());
        }
    }
}
