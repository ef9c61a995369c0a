//! The encoding of stored and sent values: a head that never changes, and a tail that can grow.
//!
//! The head has the fields with which a type was first released, in postcard. The tail has the
//! later ones, each as a tag, a length and its own encoding. Tags start at 1 and ascend.
//!
//! A field with its default value is left out. So a value that uses nothing new keeps its bytes,
//! and with them its part of the checksum. An unknown tag is an error: a program that skipped the
//! field would lose it.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::positional;
use crate::version::{Feature, Format};

/// Why a value cannot be encoded or decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FormError {
    #[error("{0}")]
    Head(#[from] positional::Error),
    /// What follows the head is no tail.
    #[error("{0} bytes too many")]
    Tail(usize),
    #[error("field {0} is unknown: a newer version wrote it, or it is damaged")]
    UnknownField(u32),
}

/// A value that is stored or sent. [`form!`](crate::form!) implements it for structs.
pub trait Form: Serialize + DeserializeOwned {
    /// Decodes the head that format 1 wrote, if that was shorter.
    fn from_format_1(_bytes: &[u8]) -> Option<Self> {
        None
    }

    /// Appends the fields of the tail.
    #[inline]
    fn write_tail(&self, _out: &mut Vec<u8>) -> Result<(), FormError> {
        Ok(())
    }

    /// Sets a field of the tail.
    fn read_field(&mut self, tag: u32, _bytes: &[u8]) -> Result<(), FormError> {
        Err(FormError::UnknownField(tag))
    }

    /// The newest feature that this value uses.
    #[inline]
    fn needs(&self) -> Option<Feature> {
        None
    }

    /// Resets the fields that `format` does not have, and adds their features to `reset`.
    fn reset_above(&mut self, _format: Format, _reset: &mut Vec<Feature>) {}
}

/// Implements [`Form`] for a struct, and lists its tail.
///
/// - `form!(Lease)`: the type has no tail yet.
/// - `form!(Inode { 1 => storage_policy since STORAGE_POLICY })`: a tag, a field and its feature.
///   The field needs `#[serde(skip)]`, or [`tail::in_text_only`].
/// - `form!(Header { 1 => settings })`: a field of the head whose own type has a tail.
/// - `form!(State { .. } from_format_1 function)`: see [`Form::from_format_1`].
#[macro_export]
macro_rules! form {
    ($type:ty) => {
        impl $crate::Form for $type {}
    };
    (
        $type:ty { $($tag:literal => $field:ident $(since $feature:expr)?),+ $(,)? }
        $(from_format_1 $decode:path)?
    ) => {
        const _: () = assert!($crate::tail::ascend(&[0, $($tag),+]), "tags must ascend from 1");

        impl $crate::Form for $type {
            $(fn from_format_1(bytes: &[u8]) -> Option<Self> {
                $decode(bytes)
            })?

            #[inline]
            fn write_tail(&self, out: &mut Vec<u8>) -> Result<(), $crate::FormError> {
                $($crate::form!(@ $($feature)?).write($tag, &self.$field, out)?;)+
                Ok(())
            }

            fn read_field(&mut self, tag: u32, bytes: &[u8]) -> Result<(), $crate::FormError> {
                match tag {
                    $($tag => $crate::form!(@ $($feature)?).read(&mut self.$field, bytes),)+
                    _ => Err($crate::FormError::UnknownField(tag)),
                }
            }

            #[inline]
            fn needs(&self) -> Option<$crate::Feature> {
                None$(.max($crate::form!(@ $($feature)?).needs(&self.$field)))+
            }

            fn reset_above(&mut self, format: $crate::Format, reset: &mut Vec<$crate::Feature>) {
                $($crate::form!(@ $($feature)?).reset_above(&mut self.$field, format, reset);)+
            }
        }
    };
    (@) => {
        $crate::tail::Nested
    };
    (@ $feature:expr) => {
        $crate::tail::Added($feature)
    };
}

/// Appends the head and the tail of `value` to `out`.
#[inline]
pub fn append<T: Form>(value: &T, out: &mut Vec<u8>) -> Result<(), FormError> {
    positional::append(value, out)?;
    value.write_tail(out)
}

pub fn encode<T: Form>(value: &T) -> Result<Vec<u8>, FormError> {
    let mut bytes = Vec::new();
    append(value, &mut bytes)?;
    Ok(bytes)
}

/// Decodes a value that fills all of `bytes`.
#[inline]
pub fn decode<T: Form>(bytes: &[u8]) -> Result<T, FormError> {
    match positional::take(bytes) {
        Ok((value, [])) => Ok(value),
        Ok((mut value, rest)) => tail::Nested.read(&mut value, rest).map(|()| value),
        Err(error) => T::from_format_1(bytes).ok_or(error.into()),
    }
}

/// Decodes a head from its parts, such as an older head and the defaults of the fields it lacks.
#[cold]
pub fn decode_head<T: Form>(parts: &[&[u8]]) -> Option<T> {
    match positional::take(&parts.concat()) {
        Ok((value, [])) => Some(value),
        _ => None,
    }
}

/// The two kinds of entries in a tail.
pub mod tail {
    use super::{Feature, Form, FormError, Format, decode, encode, positional};

    /// A field that only the tail has.
    pub struct Added(pub Feature);

    impl Added {
        #[inline]
        pub fn write<T>(self, tag: u32, field: &T, out: &mut Vec<u8>) -> Result<(), FormError>
        where
            T: Form + Default + PartialEq,
        {
            if *field != T::default() {
                positional::append(&(tag, encode(field)?), out)?;
            }
            Ok(())
        }

        pub fn read<T>(self, field: &mut T, bytes: &[u8]) -> Result<(), FormError>
        where
            T: Form + Default + PartialEq,
        {
            *field = decode(bytes)?;
            // A value has one encoding, because the checksum of a row is computed from its value.
            if *field == T::default() { Err(FormError::Tail(bytes.len())) } else { Ok(()) }
        }

        #[inline]
        pub fn needs<T: Form + Default + PartialEq>(self, field: &T) -> Option<Feature> {
            (*field != T::default()).then_some(self.0).max(field.needs())
        }

        pub fn reset_above<T>(self, field: &mut T, format: Format, reset: &mut Vec<Feature>)
        where
            T: Form + Default + PartialEq,
        {
            if format.has(self.0) {
                field.reset_above(format, reset);
            } else if std::mem::take(field) != T::default() {
                reset.push(self.0);
            }
        }
    }

    /// The tail of a field that is in the head.
    pub struct Nested;

    impl Nested {
        #[inline]
        pub fn write(
            self,
            tag: u32,
            field: &impl Form,
            out: &mut Vec<u8>,
        ) -> Result<(), FormError> {
            let mut tail = Vec::new();
            field.write_tail(&mut tail)?;
            if !tail.is_empty() {
                positional::append(&(tag, tail), out)?;
            }
            Ok(())
        }

        pub fn read(self, field: &mut impl Form, mut tail: &[u8]) -> Result<(), FormError> {
            let mut last = 0;
            loop {
                let entry = positional::take::<(u32, &[u8])>(tail).ok();
                let entry = entry.filter(|((tag, _), _)| *tag > last);
                let ((tag, bytes), rest) = entry.ok_or(FormError::Tail(tail.len()))?;
                field.read_field(tag, bytes)?;
                if rest.is_empty() {
                    return Ok(());
                }
                (last, tail) = (tag, rest);
            }
        }

        #[inline]
        pub fn needs(self, field: &impl Form) -> Option<Feature> {
            field.needs()
        }

        pub fn reset_above(self, field: &mut impl Form, format: Format, reset: &mut Vec<Feature>) {
            field.reset_above(format, reset);
        }
    }

    pub const fn ascend(tags: &[u32]) -> bool {
        match tags {
            [first, rest @ ..] if !rest.is_empty() => *first < rest[0] && ascend(rest),
            _ => true,
        }
    }

    /// For `#[serde(with)]`: keeps a field out of the head, but not out of JSON and YAML.
    pub mod in_text_only {
        use serde::{Deserialize, Deserializer, Serialize, Serializer};

        pub fn serialize<S: Serializer>(field: &impl Serialize, to: S) -> Result<S::Ok, S::Error> {
            if to.is_human_readable() { field.serialize(to) } else { to.serialize_unit() }
        }

        pub fn deserialize<'de, D, T>(from: D) -> Result<T, D::Error>
        where
            D: Deserializer<'de>,
            T: Deserialize<'de> + Default,
        {
            if from.is_human_readable() { T::deserialize(from) } else { Ok(T::default()) }
        }
    }
}
