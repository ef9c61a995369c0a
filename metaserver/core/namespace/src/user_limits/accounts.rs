//! Counts what each holder has.
//!
//! The overlay notes the files and the saved contents that a command writes, so no operation can
//! forget to count. A batch reads and writes each account once.

use std::collections::btree_map::Entry;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

use crate::batch::Batch;
use crate::error::RowsError;
use crate::inode::Inode;
use crate::keys::{self, ACCOUNT_PREFIX, table};
use crate::rows::Rows;
use crate::snapshots::is_holder;

const HOUR_MS: u128 = 3_600_000;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Holder {
    User(SmolStr),
    /// The snapshots of the directory with this id.
    Snapshots(u64),
}

impl Holder {
    fn key(&self) -> Vec<u8> {
        match self {
            Self::User(name) => [ACCOUNT_PREFIX, b"u", name.as_bytes()].concat(),
            Self::Snapshots(root) => [ACCOUNT_PREFIX, b"s", &root.to_be_bytes()].concat(),
        }
    }

    pub(super) fn of_key(key: &[u8]) -> Option<Self> {
        match key.strip_prefix(ACCOUNT_PREFIX)?.split_first()? {
            (b'u', name) => Some(Self::User(str::from_utf8(name).ok()?.into())),
            (_, root) => Some(Self::Snapshots(u64::from_be_bytes(root.try_into().ok()?))),
        }
    }
}

/// What a holder has: the value of a row, which exists unless all is 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Account {
    pub open_files: u64,
    pub inline_bytes: u64,
    /// The bytes of events that counted at the time `events_ms`.
    event_bytes: u64,
    events_ms: i64,
}

impl Account {
    /// The bytes of events that still count. They fall by `limit` in each hour.
    pub fn event_bytes_at(&self, now_ms: i64, limit: u64) -> u64 {
        let passed = u128::try_from(now_ms.saturating_sub(self.events_ms)).unwrap_or(0);
        let expired = u64::try_from(passed * u128::from(limit) / HOUR_MS).unwrap_or(u64::MAX);
        self.event_bytes.saturating_sub(expired)
    }

    pub(super) fn add_event_bytes(&mut self, bytes: u64, now_ms: i64, limit: u64) {
        self.event_bytes = self.event_bytes_at(now_ms, limit).saturating_add(bytes);
        self.events_ms = now_ms;
    }
}

/// What one row adds to an account.
#[derive(PartialEq, Eq)]
pub(crate) struct Item {
    holder: Holder,
    is_open: bool,
    inline_bytes: u64,
}

impl Item {
    #[inline]
    pub fn of_inode(inode: &Inode) -> Option<Self> {
        let file = inode.file().filter(|_| !is_holder(inode.id))?;
        let is_open = file.lease.is_some();
        let inline_bytes = if inode.is_inline() { file.length } else { 0 };
        (is_open || inline_bytes > 0).then(|| Self {
            holder: Holder::User(inode.owner.clone()),
            is_open,
            inline_bytes,
        })
    }

    pub(super) fn of_saved_content(root: u64, value: &Bytes) -> Self {
        Self { holder: Holder::Snapshots(root), is_open: false, inline_bytes: value.len() as u64 }
    }
}

/// Of a key in [`table::OLD`]: the directory of the snapshot, and the table of the saved row.
#[inline]
pub(super) fn saved_parts(key: &[u8]) -> Option<(u64, u8)> {
    let (root, row) = key.strip_prefix(&[table::OLD])?.split_first_chunk()?;
    Some((u64::from_be_bytes(*root), *row.first()?))
}

/// The writes of the current command that may change accounts.
#[derive(Default)]
pub(crate) struct Writes {
    /// The id of each file, and what it added before the write.
    files: Vec<(u64, Option<Item>)>,
    /// The key of each saved content, and what it added before and after the write.
    contents: Vec<(Vec<u8>, [Option<Item>; 2])>,
}

impl Writes {
    #[inline]
    pub fn inode(&mut self, id: u64, before: Option<&Inode>) {
        if !before.is_some_and(Inode::is_directory) {
            self.files.push((id, before.and_then(Item::of_inode)));
        }
    }

    #[inline]
    pub fn raw(&mut self, key: &[u8], before: Option<&Bytes>, after: Option<&Bytes>) {
        if let Some((root, table::CONTENT)) = saved_parts(key) {
            let items = [before, after].map(|value| Some(Item::of_saved_content(root, value?)));
            self.contents.push((key.to_vec(), items));
        }
    }
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(super) fn account(&mut self, holder: Holder) -> Result<&mut Account, RowsError> {
        Ok(match self.accounts.entry(holder) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => {
                let key = place.key().key();
                let stored = self.overlay.raw(&key)?.map(|value| keys::decode(&key, &value));
                place.insert(stored.transpose()?.unwrap_or_default())
            }
        })
    }

    /// Replaces what a row adds.
    pub(super) fn recount(&mut self, [before, after]: [Option<Item>; 2]) -> Result<(), RowsError> {
        if before == after {
            return Ok(());
        }
        if let Some(Item { holder, is_open, inline_bytes }) = before {
            let account = self.account(holder)?;
            account.open_files = account.open_files.saturating_sub(is_open.into());
            account.inline_bytes = account.inline_bytes.saturating_sub(inline_bytes);
        }
        if let Some(Item { holder, is_open, inline_bytes }) = after {
            let account = self.account(holder)?;
            account.open_files = account.open_files.saturating_add(is_open.into());
            account.inline_bytes = account.inline_bytes.saturating_add(inline_bytes);
        }
        Ok(())
    }

    /// Counts the writes of a command, except for rows that the census has yet to reach.
    pub(crate) fn count_writes(&mut self, is_load: bool) -> Result<(), RowsError> {
        let mut writes = std::mem::take(&mut self.overlay.writes);
        if let Some(census) = self.state.census.clone().filter(|_| !is_load) {
            // The first write of a file has what it added before the command.
            writes.files.sort_by_key(|(id, _)| *id);
            writes.files.dedup_by_key(|(id, _)| *id);
            for (id, before) in writes.files.drain(..).filter(|(id, _)| census.covers_inode(*id)) {
                let after = self.overlay.inode(id)?.as_deref().and_then(Item::of_inode);
                self.recount([before, after])?;
            }
            for (_, items) in writes.contents.drain(..).filter(|(key, _)| census.has_passed(key)) {
                self.recount(items)?;
            }
        }
        writes.files.clear();
        writes.contents.clear();
        self.overlay.writes = writes;
        Ok(())
    }

    /// Moves the accounts of the batch to the overlay.
    pub(crate) fn store_accounts(&mut self) -> Result<(), RowsError> {
        for (holder, account) in std::mem::take(&mut self.accounts) {
            let value = (account != Account::default()).then(|| keys::encode(&account));
            self.overlay.set_raw(&holder.key(), value.transpose()?)?;
        }
        Ok(())
    }
}
