//! The names of users, groups and xattrs, to which inodes refer by number.

use std::collections::HashMap;
use std::sync::Arc;

use super::Problem;
use super::messages::{NumberedString, StringsHead};
use super::section::Section;

/// Since Hadoop 3.2, each kind has its own numbers.
#[derive(Clone, Copy)]
pub enum Kind {
    User = 1,
    Group = 2,
    XAttr = 3,
}

#[derive(Debug, Default)]
pub struct Strings {
    /// How many of the highest bits of a key are its kind.
    mask_bits: u32,
    by_key: HashMap<u32, Arc<str>>,
}

impl Strings {
    pub fn read(mut section: Section<'_>) -> Result<Self, Problem> {
        let StringsHead { count, mask_bits } = section.expect()?;
        if mask_bits > 8 {
            return Err(section.damaged("has an invalid mask"));
        }
        let mut by_key = HashMap::new();
        for _ in 0..count {
            let NumberedString { id, text } = section.expect()?;
            by_key.insert(id, text.into());
        }
        section.end()?;
        Ok(Self { mask_bits, by_key })
    }

    /// Only the lowest 24 bits of `number` count.
    pub fn get(&self, kind: Kind, number: u32) -> Result<Arc<str>, Problem> {
        let number = number & 0xff_ffff;
        let mask = (kind as u32).checked_shl(32 - self.mask_bits).unwrap_or(0);
        let found = self.by_key.get(&(number | mask)).cloned();
        found.ok_or_else(|| Problem::Damaged(format!("the string table lacks number {number}")))
    }
}
