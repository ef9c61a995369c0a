//! The names of a backup's objects, below its prefix.
//!
//! Numbers are hexadecimal and of fixed width, so that a listing has the order of [`Key`].

use std::fmt;

use crate::store::{Area, Key};

pub const BASE: &str = "base/";
pub const META: &str = "meta/";
const JOURNAL: &str = "journal/";
const PART: &str = "part/";
pub const PROBE: &str = "probe/";

/// The directories with a backup's rows, in the order in which they are deleted.
pub const DIRECTORIES: [&str; 4] = [BASE, JOURNAL, PART, META];

// Both sort before all revisions, so that one short listing shows them and the newest revision.
const TOMBSTONE: &str = "meta/0-deleted";
const MARKER: &str = "meta/0-metafs-backup";

/// An object of a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Name {
    /// The backup is being deleted.
    Tombstone,
    /// The prefix holds a backup.
    Marker,
    /// A revision of the metadata row. The newest sorts first.
    Revision(i64),
    /// Any other row.
    Row(Key),
    /// A random number for the probe, and the number of a race in it.
    Probe(u64, u64),
}

impl Name {
    /// `None`: the object belongs to no backup.
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            TOMBSTONE => return Some(Self::Tombstone),
            MARKER => return Some(Self::Marker),
            _ => {}
        }
        let (directory, rest) = text.split_at(text.find('/')? + 1);
        let numbers = rest.split('-').map(|number| u64::from_str_radix(number, 16).ok());
        let row = |area, epoch, number, part| Self::Row(Key { area, epoch, number, part });
        let name = match (directory, &numbers.collect::<Option<Vec<_>>>()?[..]) {
            (META, &[inverse]) => Self::Revision((!inverse).try_into().ok()?),
            (PROBE, &[probe, race]) => Self::Probe(probe, race),
            (JOURNAL, &[epoch, batch, part]) => row(Area::Journal, epoch, batch, part),
            (PART, &[epoch, batch, part]) => row(Area::Part, epoch, batch, part),
            (BASE, &[shard, epoch, number, part]) => {
                row(Area::Base(shard.try_into().ok()?), epoch, number, part)
            }
            _ => return None,
        };
        (name.to_string() == text).then_some(name)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Tombstone => f.write_str(TOMBSTONE),
            Self::Marker => f.write_str(MARKER),
            Self::Revision(revision) => write!(f, "{META}{:016x}", !revision),
            Self::Row(Key { area, epoch, number, part }) => {
                write!(f, "{}{epoch:016x}-{number:016x}-{part:016x}", start_of_area(area))
            }
            Self::Probe(probe, race) => write!(f, "{}{race:x}", start_of_probe(probe)),
        }
    }
}

pub fn start_of_area(area: Area) -> String {
    match area {
        Area::Meta => META.into(),
        Area::Journal => JOURNAL.into(),
        Area::Part => PART.into(),
        Area::Base(shard) => format!("{BASE}{shard:x}-"),
    }
}

pub fn start_of_probe(probe: u64) -> String {
    format!("{PROBE}{probe:016x}-")
}

/// The greatest possible key before `key` in its area.
pub fn before(key: Key) -> Option<Key> {
    let (part, borrow) = key.part.overflowing_sub(1);
    let (number, borrow) = key.number.overflowing_sub(borrow.into());
    Some(Key { area: key.area, epoch: key.epoch.checked_sub(borrow.into())?, number, part })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_names_stay_as_they_are() {
        let numbers = "0000000000000002-000000000000001a-0000000000000000";
        for (name, text) in [
            (Name::Marker, "meta/0-metafs-backup".into()),
            (Name::Revision(1), "meta/fffffffffffffffe".into()),
            (Name::Row(Key::journal(2, 26)), format!("journal/{numbers}")),
            (Name::Row(Key::part(2, 26, 0)), format!("part/{numbers}")),
            (Name::Row(Key::base(2, 26)), format!("base/a-{numbers}")),
        ] {
            assert_eq!((Name::parse(&text), name.to_string()), (Some(name), text));
        }
    }

    #[test]
    fn similar_names_are_not_those_of_a_backup() {
        for text in ["", "meta/", "meta/1", "journal/2026-01-02", "meta/fffffffffffffffe#1"] {
            assert_eq!(Name::parse(text), None, "{text}");
        }
    }
}
