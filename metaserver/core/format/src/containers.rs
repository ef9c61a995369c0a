//! Implements [`Form`] for plain values, and for containers of forms.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crate::form::{Form, FormError, tail::Nested};
use crate::version::{Feature, Format};

impl Form for bool {}
impl Form for u8 {}
impl Form for u32 {}
impl Form for u64 {}
impl Form for i64 {}
impl Form for String {}
impl Form for IpAddr {}
impl Form for Format {}

/// An option has the tail of its value.
impl<T: Form> Form for Option<T> {
    fn write_tail(&self, out: &mut Vec<u8>) -> Result<(), FormError> {
        self.iter().try_for_each(|value| value.write_tail(out))
    }

    fn read_field(&mut self, tag: u32, bytes: &[u8]) -> Result<(), FormError> {
        self.as_mut().ok_or(FormError::UnknownField(tag))?.read_field(tag, bytes)
    }

    fn needs(&self) -> Option<Feature> {
        self.as_ref()?.needs()
    }

    fn reset_above(&mut self, format: Format, reset: &mut Vec<Feature>) {
        self.iter_mut().for_each(|value| value.reset_above(format, reset));
    }
}

/// The tail of a list has the tails of its items. The tags are their positions.
impl<T: Form> Form for Vec<T> {
    fn write_tail(&self, out: &mut Vec<u8>) -> Result<(), FormError> {
        (1..).zip(self).try_for_each(|(tag, item)| Nested.write(tag, item, out))
    }

    fn read_field(&mut self, tag: u32, bytes: &[u8]) -> Result<(), FormError> {
        let item = (tag as usize).checked_sub(1).and_then(|index| self.get_mut(index));
        Nested.read(item.ok_or(FormError::UnknownField(tag))?, bytes)
    }

    fn needs(&self) -> Option<Feature> {
        self.iter().filter_map(Form::needs).max()
    }

    fn reset_above(&mut self, format: Format, reset: &mut Vec<Feature>) {
        self.iter_mut().for_each(|item| item.reset_above(format, reset));
    }
}

/// Like a list of the values.
impl<T: Form> Form for BTreeMap<String, T> {
    fn write_tail(&self, out: &mut Vec<u8>) -> Result<(), FormError> {
        (1..).zip(self.values()).try_for_each(|(tag, value)| Nested.write(tag, value, out))
    }

    fn read_field(&mut self, tag: u32, bytes: &[u8]) -> Result<(), FormError> {
        let value = (tag as usize).checked_sub(1).and_then(|index| self.values_mut().nth(index));
        Nested.read(value.ok_or(FormError::UnknownField(tag))?, bytes)
    }

    fn needs(&self) -> Option<Feature> {
        self.values().filter_map(Form::needs).max()
    }

    fn reset_above(&mut self, format: Format, reset: &mut Vec<Feature>) {
        self.values_mut().for_each(|value| value.reset_above(format, reset));
    }
}
