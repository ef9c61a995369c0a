//! Decodes and checks the rows that come from an export or a backup.
//!
//! What is accepted here is a replicated rule.

use std::sync::Arc;

use bytes::Bytes;
use metafs_format::{Form, Format};

use super::kinds::{Kind, Scope};
use crate::blocks::FileBlock;
use crate::erasure_coding::PolicyTable;
use crate::error::RowsError;
use crate::features::{ERASURE_CODING, FULL_CHARGES, KEY_DATES};
use crate::inode::{Dentry, Inode};
use crate::snapshots::Snapshot;
use crate::snapshots::keys::{self as snapshot_keys, Section as Part};
use crate::snapshots::saved::{Lost, Merge, Saved};
use crate::tiers::{Section, TierTotals};
use crate::{keys, undelete};

/// Where a row comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// Its values must be encoded exactly as this version does.
    Export,
    Backup,
}

/// A checked row. Inodes and directory entries are decoded for the overlay. `None`: it is deleted.
pub(crate) enum Row {
    Inode(u64, Option<Arc<Inode>>),
    /// With the id of the parent.
    Dentry(u64, Option<Dentry>),
    Reap(u64),
    Raw,
}

impl Row {
    /// Decodes a row for a cluster of this format.
    pub fn decode(origin: Origin, format: Format, key: &[u8], value: Option<&Bytes>) -> Decoded {
        let unknown = || keys::corrupt(key, "unknown table".into());
        let kind = Kind::of(key).filter(|kind| kind.needs.iter().all(|new| format.has(*new)));
        let kind = kind.ok_or_else(unknown)?;
        let decoder = match (kind.scope, origin) {
            (Scope::Backup(decoder), _) | (Scope::Export(decoder), Origin::Export) => decoder,
            (Scope::Export(_), Origin::Backup) | (Scope::Cluster, _) => return Err(unknown()),
        };
        if let Some(value) = value {
            keys::raw_body(key, value)?;
        }
        decoder(&Input { origin, format, key, rest: &key[kind.prefix.len()..], value })
    }
}

type Decoded = Result<Row, RowsError>;
pub(super) type Decoder = fn(&Input<'_>) -> Decoded;

pub(super) struct Input<'a> {
    origin: Origin,
    format: Format,
    key: &'a [u8],
    /// The key without the prefix of its kind.
    rest: &'a [u8],
    value: Option<&'a Bytes>,
}

impl Input<'_> {
    fn ensure(&self, holds: bool, otherwise: &str) -> Result<(), RowsError> {
        if holds { Ok(()) } else { Err(keys::corrupt(self.key, otherwise.into())) }
    }

    fn id(&self) -> Result<u64, RowsError> {
        let id = self.rest.try_into().map(u64::from_be_bytes);
        id.map_err(|_| keys::corrupt(self.key, "key length".into()))
    }

    fn form<T: Form>(&self) -> Result<Option<T>, RowsError> {
        let Some(value) = self.value else { return Ok(None) };
        let decoded = keys::decode_in(self.format, self.key, value)?;
        self.check_exact(|| keys::encode(&decoded))?;
        Ok(Some(decoded))
    }

    fn check_exact(&self, encode: impl Fn() -> Result<Bytes, RowsError>) -> Result<(), RowsError> {
        let is_accepted = self.origin == Origin::Backup || self.value == Some(&encode()?);
        self.ensure(is_accepted, "not encoded as this version does")
    }
}

/// A `T` under any key.
pub(super) fn by_name<T: Form>(row: &Input<'_>) -> Decoded {
    row.form::<T>().map(|_| Row::Raw)
}

/// A `T` under an id.
pub(super) fn by_id<T: Form>(row: &Input<'_>) -> Decoded {
    row.id()?;
    by_name::<T>(row)
}

/// A `T` in the only row of its kind.
pub(super) fn singleton<T: Form>(row: &Input<'_>) -> Decoded {
    row.ensure(row.rest.is_empty(), "key length")?;
    by_name::<T>(row)
}

/// A row whose key contains all information.
pub(super) fn mark(row: &Input<'_>) -> Decoded {
    row.check_exact(|| Ok(keys::PRESENT)).map(|()| Row::Raw)
}

pub(super) fn inode(row: &Input<'_>) -> Decoded {
    let (id, inode) = (row.id()?, row.form::<Inode>()?);
    if let Some(inode) = &inode {
        row.ensure(inode.id == id, "another inode's id")?;
        row.ensure(inode.is_plausible(), "a number that is too large")?;
    }
    Ok(Row::Inode(id, inode.map(Arc::new)))
}

pub(super) fn dentry(row: &Input<'_>) -> Decoded {
    let parent = keys::dentry_parent(row.key);
    let parent = parent.ok_or_else(|| keys::corrupt(row.key, "no parent".into()))?;
    row.ensure(!keys::dentry_name(row.key).is_empty(), "no name")?;
    Ok(Row::Dentry(parent, row.form()?))
}

pub(super) fn xattr(row: &Input<'_>) -> Decoded {
    row.ensure(keys::xattr_name(row.key).is_some(), "no name").map(|()| Row::Raw)
}

pub(super) fn content(row: &Input<'_>) -> Decoded {
    row.id().map(|_| Row::Raw)
}

pub(super) fn reap(row: &Input<'_>) -> Decoded {
    row.id().map(Row::Reap)
}

pub(super) fn lease_time(row: &Input<'_>) -> Decoded {
    row.ensure(keys::lease_time_parts(row.key).is_some(), "no time")?;
    mark(row)
}

pub(super) fn block(row: &Input<'_>) -> Decoded {
    row.ensure(row.rest.len() == size_of::<u64>() + size_of::<u32>(), "key length")?;
    let block = row.form::<FileBlock>()?.filter(|_| row.format.has(ERASURE_CODING));
    let is_plausible = block.is_none_or(|block| block.has_plausible_striping());
    row.ensure(is_plausible, "an impossible group").map(|()| Row::Raw)
}

pub(super) fn ec_policies(row: &Input<'_>) -> Decoded {
    row.ensure(row.rest.is_empty(), "key length")?;
    let PolicyTable { entries } = row.form()?.unwrap_or_default();
    let is_valid = entries.iter().all(|entry| entry.policy.is_valid());
    row.ensure(is_valid, "an invalid policy").map(|()| Row::Raw)
}

pub(super) fn kept(row: &Input<'_>) -> Decoded {
    row.id()?;
    undelete::check_row(row.format, row.key, row.value).map(|()| Row::Raw)
}

pub(super) fn tier(row: &Input<'_>) -> Decoded {
    if row.key == Section::Totals.prefix() {
        return by_name::<TierTotals>(row);
    }
    row.ensure(row.rest.len() == 2 * size_of::<u64>(), "key length").map(|()| Row::Raw)
}

/// A [`mark`] under an id.
pub(super) fn marked_id(row: &Input<'_>) -> Decoded {
    row.id()?;
    mark(row)
}

pub(super) fn zone(row: &Input<'_>) -> Decoded {
    if row.format.has(KEY_DATES) && row.value != Some(&keys::PRESENT) {
        by_id::<i64>(row)
    } else {
        marked_id(row)
    }
}

pub(super) fn snapshot(row: &Input<'_>) -> Decoded {
    match (Part::of(row.key), row.rest.len()) {
        (Some(Part::Roots), 16) => mark(row),
        (Some(Part::ById), 20) => by_name::<Snapshot>(row),
        (Some(Part::ByName), 17..) => by_name::<u32>(row),
        (Some(Part::Deleted), 16) => by_name::<Merge>(row),
        (Some(Part::Strays), 29..) if row.format.has(FULL_CHARGES) => by_name::<i64>(row),
        (Some(Part::Lost), 24) => {
            let Lost { held, counted } = row.form()?.unwrap_or_default();
            let is_plausible = held.is_plausible() && counted.is_plausible();
            row.ensure(is_plausible, "a number that is too large").map(|()| Row::Raw)
        }
        _ => Err(keys::corrupt(row.key, "unknown section".into())),
    }
}

/// The saved value must be valid for its own key.
pub(super) fn saved(row: &Input<'_>) -> Decoded {
    let parts = snapshot_keys::old_parts(row.key);
    let key = parts.map(|(key, _)| key).filter(|key| snapshot_keys::inode_of(key).is_some());
    let key = key.ok_or_else(|| keys::corrupt(row.key, "no row".into()))?;
    let (start, value) = row.form::<Saved>()?.map_or((0, None), |saved| (saved.start, saved.value));
    let max_start = if key[0] == keys::table::CONTENT { u64::from(u32::MAX) } else { 0 };
    row.ensure(start <= max_start, "a number that is too large")?;
    Row::decode(row.origin, row.format, &key, value.as_ref()).map(|_| Row::Raw)
}

pub(super) fn changed(row: &Input<'_>) -> Decoded {
    let key = snapshot_keys::changed_parts(row.key).and_then(|(_, at)| snapshot_keys::row_at(at));
    row.ensure(key.is_some(), "no row")?;
    mark(row)
}
