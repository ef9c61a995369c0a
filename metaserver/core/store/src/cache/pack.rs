//! Keeps some dozens of similar records in one buffer, in the order of their arrival. Pure.
//!
//! A record is a name and a value. The buffer has a base for each of the two, a label for each
//! record, and then the records. So a lookup follows only one pointer.

use std::cell::RefCell;
use std::ops::Range;

use super::delta::{self, MAX_LENGTH, Space};
use crate::place::Place;

/// A name or a value becomes the base if it is longer than the base by more than this. So a first
/// record such as `_SUCCESS` or an open file does not stay the base, and the base changes rarely.
const LONGER: usize = 8;

/// The buffer grows by so many bytes. Doubling would leave a quarter of the cache unused.
const STEP: usize = 128;

thread_local! {
    /// Saves an allocation for each record that is encoded.
    static RECORD: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

#[derive(Clone, Copy)]
struct Label {
    /// A byte of the name's hash, so that a lookup reads only the record that it needs.
    tag: u8,
    value_length: u8,
    encoded_length: u16,
}

/// The bytes of a label.
const LABEL: usize = 4;

impl Label {
    fn from_bytes([tag, value_length, low, high]: [u8; LABEL]) -> Self {
        Self { tag, value_length, encoded_length: u16::from_le_bytes([low, high]) }
    }

    fn to_bytes(self) -> [u8; LABEL] {
        let [low, high] = self.encoded_length.to_le_bytes();
        [self.tag, self.value_length, low, high]
    }
}

#[derive(Default)]
pub(super) struct Pack {
    bytes: Vec<u8>,
    count: u16,
    /// The lengths of the bases of names and of values.
    bases: (u8, u8),
}

impl Pack {
    fn with_bases(name: &[u8], value: &[u8]) -> Self {
        let mut bytes = Vec::with_capacity((name.len() + value.len()).next_multiple_of(STEP));
        bytes.extend_from_slice(name);
        bytes.extend_from_slice(value);
        Self { bytes, count: 0, bases: (name.len() as u8, value.len() as u8) }
    }

    /// Where the label with this number starts.
    fn label_at(&self, number: usize) -> usize {
        usize::from(self.bases.0) + usize::from(self.bases.1) + number * LABEL
    }

    fn labels(&self) -> impl Iterator<Item = Label> {
        let (labels, _) = self.bytes[self.label_at(0)..self.label_at(self.count())].as_chunks();
        labels.iter().copied().map(Label::from_bytes)
    }

    fn name_base(&self) -> &[u8] {
        &self.bytes[..usize::from(self.bases.0)]
    }

    fn value_base(&self) -> &[u8] {
        &self.bytes[usize::from(self.bases.0)..][..usize::from(self.bases.1)]
    }

    pub fn count(&self) -> usize {
        self.count.into()
    }

    /// The allocated bytes.
    pub fn size(&self) -> usize {
        self.bytes.capacity()
    }

    /// The numbers of the records whose value is empty.
    pub fn blanks(&self) -> impl Iterator<Item = usize> {
        self.labels()
            .enumerate()
            .filter(|(_, label)| label.value_length == 0)
            .map(|(number, _)| number)
    }

    fn records(&self) -> impl Iterator<Item = (Label, Range<usize>)> {
        let mut end = self.label_at(self.count());
        self.labels().map(move |label| {
            let start = end;
            end += usize::from(label.encoded_length);
            (label, start..end)
        })
    }

    /// Returns the number of a record, its label, and its encoded value.
    fn find(&self, place: Place<'_>, space: &mut Space) -> Option<(usize, Label, &[u8])> {
        for (number, (label, range)) in self.records().enumerate() {
            if label.tag == place.hash as u8 {
                let (name, rest) = delta::take_name(self.name_base(), &self.bytes[range], space);
                if name == place.name {
                    return Some((number, label, rest));
                }
            }
        }
        None
    }

    pub fn get<'s>(&self, place: Place<'_>, space: &'s mut Space) -> Option<&'s [u8]> {
        let (_, label, bytes) = self.find(place, space)?;
        Some(delta::take_value(self.value_base(), bytes, label.value_length, space))
    }

    /// Calls `visit` with each name and value.
    pub fn visit(&self, mut visit: impl FnMut(&[u8], &[u8])) {
        let (mut names, mut values) = ([0; MAX_LENGTH], [0; MAX_LENGTH]);
        for (label, range) in self.records() {
            let (name, rest) = delta::take_name(self.name_base(), &self.bytes[range], &mut names);
            visit(
                name,
                delta::take_value(self.value_base(), rest, label.value_length, &mut values),
            );
        }
    }

    pub fn remove(&mut self, place: Place<'_>) {
        if let Some((number, ..)) = self.find(place, &mut [0; MAX_LENGTH]) {
            self.remove_at(number);
        }
    }

    pub fn remove_at(&mut self, number: usize) {
        let Some((_, range)) = self.records().nth(number) else { return };
        self.bytes.drain(range);
        self.bytes.drain(self.label_at(number)..self.label_at(number + 1));
        self.count -= 1;
        if self.bytes.capacity() > 2 * (self.bytes.len() + STEP) {
            self.bytes.shrink_to_fit();
        }
    }

    /// Adds a record with a new name. Neither name nor value may exceed [`MAX_LENGTH`].
    pub fn push(&mut self, place: Place<'_>, value: &[u8]) {
        let (name_base, value_base) = (self.name_base(), self.value_base());
        let takes_name = !value.is_empty() && place.name.len() > name_base.len() + LONGER;
        let takes_value = value.len() > value_base.len() + LONGER;
        if takes_name || takes_value {
            let mut new = Self::with_bases(
                if takes_name { place.name } else { name_base },
                if takes_value { value } else { value_base },
            );
            self.visit(|name, value| new.encode(Place::new(place.parent, name), value));
            *self = new;
        }
        self.encode(place, value);
    }

    fn encode(&mut self, place: Place<'_>, value: &[u8]) {
        RECORD.with_borrow_mut(|record| {
            record.clear();
            delta::put_name(self.name_base(), place.name, record);
            delta::put_value(self.value_base(), value, record);
            let (value_length, encoded_length) = (value.len() as u8, record.len() as u16);
            self.append(Label { tag: place.hash as u8, value_length, encoded_length }, record);
        });
    }

    fn append(&mut self, label: Label, record: &[u8]) {
        let (length, at) = (self.bytes.len(), self.label_at(self.count()));
        self.bytes.reserve_exact((length + LABEL + record.len()).next_multiple_of(STEP) - length);
        self.bytes.splice(at..at, label.to_bytes());
        self.bytes.extend_from_slice(record);
        self.count += 1;
    }

    /// Divides the records by their names.
    pub fn split(&self, is_second: impl Fn(&[u8]) -> bool) -> [Self; 2] {
        let mut halves = [(); 2].map(|()| Self::with_bases(self.name_base(), self.value_base()));
        let mut space = [0; MAX_LENGTH];
        for (label, range) in self.records() {
            let record = &self.bytes[range];
            let (name, _) = delta::take_name(self.name_base(), record, &mut space);
            halves[usize::from(is_second(name))].append(label, record);
        }
        halves
    }
}
