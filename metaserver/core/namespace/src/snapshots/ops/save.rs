//! Saves what a command has overwritten, for the snapshots that contain it.
//!
//! While snapshots exist, the overlay keeps a journal of each command. So no operation can forget
//! to save a row, and the result does not depend on how commands are batched.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use metafs_format::Form;
use smallvec::SmallVec;

use super::charges::Ledger;
use crate::batch::Batch;
use crate::batch::journal::Journal;
use crate::blocks::FileBlock;
use crate::error::RowsError;
use crate::features::{SHARED_CONTENTS, SNAPSHOTS};
use crate::inode::{Dentry, Inode, ROOT};
use crate::keys::{self, table};
use crate::path::resolve::Tree;
use crate::rows::{Rows, follow};
use crate::snapshots::SnapshotRef;
use crate::snapshots::contents::body;
use crate::snapshots::covers::{CoverFinder, OPEN};
use crate::snapshots::fields::{Counters, Cover};
use crate::snapshots::keys::{changed, inode_of, old};
use crate::snapshots::saved::{Fate, Saved, data, first_version};

/// The tree as it was before the command.
struct Before<'j, T> {
    now: &'j mut T,
    journal: &'j Journal,
}

impl<T: Tree> Tree for Before<'_, T> {
    fn inode(&mut self, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        self.journal.inodes.get(&id).map_or_else(|| self.now.inode(id), |old| Ok(old.clone()))
    }

    fn child(&mut self, parent: u64, name: &[u8]) -> Result<Option<Arc<Inode>>, RowsError> {
        follow(parent, name, self.dentry(parent, name)?, |entry| self.inode(entry.child))
    }

    fn dentry(&mut self, parent: u64, name: &[u8]) -> Result<Option<Dentry>, RowsError> {
        let old = self.journal.dentries.get(&(parent, name.into()));
        old.map_or_else(|| self.now.dentry(parent, name), |old| Ok(*old))
    }

    /// Covers need neither this method, nor rows of the journal from the next two.
    fn entries(
        &mut self,
        parent: u64,
        after: &[u8],
        limit: usize,
    ) -> Result<Vec<(Vec<u8>, Dentry)>, RowsError> {
        self.now.entries(parent, after, limit)
    }

    fn row<F: Form>(&mut self, key: &[u8]) -> Result<Option<F>, RowsError> {
        self.now.row(key)
    }

    fn first_row(
        &mut self,
        prefix: &[u8],
        from: &[u8],
    ) -> Result<Option<(Vec<u8>, Bytes)>, RowsError> {
        self.now.first_row(prefix, from)
    }
}

/// What quotas must count. It is charged when all rows are saved, because it reads the snapshot.
enum Loss {
    Entry(u64, Dentry),
    Data(Vec<u8>, u64, Fate),
    /// The content of this file has moved to blocks.
    Moved(u64),
    /// This file has lost bytes of a block.
    Shrunk(u64),
}

/// An inode, with the covers that count in place of its own. It is saved even if unchanged.
pub(super) type OtherCovers<'c> = (u64, &'c [(Cover, SnapshotRef)]);

/// The state of [`Batch::save_for_snapshots`].
struct Saver<'b, 'a, R: Rows + ?Sized> {
    batch: &'b mut Batch<'a, R>,
    journal: &'b Journal,
    counters: Counters,
    finder: CoverFinder,
    ledger: Ledger,
    other_covers: Option<OtherCovers<'b>>,
    losses: Vec<(SnapshotRef, Loss)>,
}

impl<'a, R: Rows + ?Sized> Saver<'_, 'a, R> {
    fn covers(
        &mut self,
        id: u64,
    ) -> Result<impl Iterator<Item = (Cover, SnapshotRef)> + use<R>, RowsError> {
        if let Some((_, covers)) = self.other_covers.filter(|(inode, _)| *inode == id) {
            return Ok(SmallVec::from(covers).into_iter());
        }
        let before = &mut Before { now: &mut *self.batch, journal: self.journal };
        let is_old = id < self.counters.horizon;
        Ok(is_old
            .then(|| self.finder.find(before, id))
            .transpose()?
            .unwrap_or_default()
            .into_iter())
    }

    /// Like [`Self::covers`] for a block or a content, once all entries and inodes are saved.
    fn keepers(
        &mut self,
        id: u64,
        row: &[u8],
    ) -> Result<SmallVec<(Cover, SnapshotRef), 1>, RowsError> {
        let mut keepers = SmallVec::new();
        for (cover, newest) in self.covers(id)? {
            if let Some(at) =
                self.batch.keeper(&mut self.ledger.walks, (cover.from, newest), row)?
            {
                let until = if at == newest { cover.until } else { at.id + 1 };
                keepers.push((Cover { until, ..cover }, at));
            }
        }
        Ok(keepers)
    }

    /// Whether a row has a version in a later snapshot than the newest one of its cover.
    ///
    /// That one may be deleted, or have been in a wider cover.
    fn has_later(
        &mut self,
        (cover, at): (Cover, SnapshotRef),
        row: &[u8],
    ) -> Result<bool, RowsError> {
        Ok((self.counters.merging > 0 || cover.until != OPEN)
            && first_version(self.batch, SnapshotRef { id: at.id + 1, ..at }, row)?.is_some())
    }

    /// Saves a row unless the snapshot has a version of it. Returns whether it did.
    fn save(
        &mut self,
        (cover, snapshot): (Cover, SnapshotRef),
        row: &[u8],
        replication: u16,
        value: impl FnOnce() -> Result<Option<Bytes>, RowsError>,
    ) -> Result<bool, RowsError> {
        let key = old(snapshot, row);
        if self.batch.overlay.raw(&key)?.is_some() || self.has_later((cover, snapshot), row)? {
            return Ok(false);
        }
        let saved = Saved::whole(value()?, cover.from, replication);
        self.batch.count_hold(snapshot.root, row, &saved, 1)?;
        self.batch.store_version(snapshot, row, &saved)?;
        Ok(true)
    }

    fn save_inode(&mut self, before: &Inode) -> Result<(), RowsError> {
        let (id, now) = (before.id, self.batch.overlay.inode(before.id)?);
        if now.as_deref() == Some(before) && self.other_covers.is_none_or(|(own, _)| own != id) {
            return Ok(());
        }
        for cover in self.covers(id)? {
            self.save(cover, &keys::inode(id), 0, || keys::encode(before).map(Some))?;
            let acl = before.large_acl();
            if acl != now.as_deref().and_then(Inode::large_acl) {
                let value = || acl.map(|acl| keys::encode(&acl.to_vec())).transpose();
                self.save(cover, &keys::acl(id), 0, value)?;
            }
        }
        Ok(())
    }

    /// The blocks must remember the replication that they have in the snapshot.
    fn save_replication(&mut self, before: &Inode) -> Result<(), RowsError> {
        let (id, now) = (before.id, self.batch.overlay.inode(before.id)?);
        let replication = |inode: &Inode| inode.file().map(|file| file.replication);
        if now.is_some_and(|now| replication(&now) != replication(before))
            && self.covers(id)?.next().is_some()
        {
            let count = before.block_count() as usize;
            for (row, value) in self.batch.overlay.scan_raw(&keys::block_prefix(id), count)? {
                self.save_data(&row, id, Some(&value))?;
            }
        }
        Ok(())
    }

    fn save_entry(
        &mut self,
        directory: u64,
        name: &[u8],
        (before, now): (Option<Dentry>, Option<Dentry>),
    ) -> Result<(), RowsError> {
        for cover @ (Cover { until, .. }, snapshot) in self.covers(directory)? {
            let row = &keys::dentry(directory, name);
            let is_saved =
                self.save(cover, row, 0, || before.as_ref().map(keys::encode).transpose())?;
            // A tree that has left the root is charged already.
            if is_saved && until == OPEN {
                self.losses.extend(before.map(|entry| (snapshot, Loss::Entry(directory, entry))));
            } else if !is_saved && now.is_none() {
                self.forget_absence(cover, row)?;
            }
        }
        Ok(())
    }

    /// Drops the saved absence of a row that is absent again. So temporary files leave no rows.
    fn forget_absence(
        &mut self,
        cover @ (_, snapshot): (Cover, SnapshotRef),
        row: &[u8],
    ) -> Result<(), RowsError> {
        let key = old(snapshot, row);
        if self.batch.row::<Saved>(&key)?.is_some_and(|saved| saved.value.is_none())
            && !self.has_later(cover, row)?
        {
            self.batch.overlay.set_raw(&key, None)?;
            self.batch.overlay.set_known_raw(&changed(snapshot, row), Some(keys::PRESENT), None);
        }
        Ok(())
    }

    fn save_raw(&mut self, row: &[u8], before: Option<&Bytes>) -> Result<(), RowsError> {
        let Some(id) = inode_of(row).filter(|id| *id < self.counters.horizon) else {
            return Ok(());
        };
        let now = self.batch.overlay.raw(row)?;
        // Snapshots take all else of a block from its present row.
        let extent = |value| Ok::<_, RowsError>(data(row, value)?.map(|it| (it.id, it.length)));
        match row[0] {
            _ if now.as_ref() == before => Ok(()),
            table::BLOCK if extent(now.as_ref())? == extent(before)? => Ok(()),
            table::CONTENT if self.batch.state.format.has(SHARED_CONTENTS) => {
                self.save_content(id, body(row, before)?, body(row, now.as_ref())?)
            }
            table::BLOCK | table::CONTENT => self.save_data(row, id, before),
            _ => self
                .covers(id)?
                .try_for_each(|cover| self.save(cover, row, 0, || Ok(before.cloned())).map(drop)),
        }
    }

    /// Saves the bytes that the inline file `id` has lost.
    fn save_content(&mut self, id: u64, before: &[u8], now: &[u8]) -> Result<(), RowsError> {
        if now.starts_with(before) {
            return Ok(());
        }
        let kept = if before.starts_with(now) { now.len() } else { 0 };
        let is_inline = self.batch.overlay.inode(id)?.map(|file| file.is_inline());
        for cover @ (_, snapshot) in self.keepers(id, &keys::content(id))? {
            self.batch.save_content(cover, id, before, kept)?;
            let loss = match is_inline {
                None => Loss::Data(keys::content(id), 0, Fate::Deleted(0)),
                Some(true) => Loss::Data(keys::content(id), 0, Fate::Cut(0)),
                Some(false) => Loss::Moved(id),
            };
            self.losses.push((snapshot, loss));
        }
        Ok(())
    }

    /// Saves a block of the file `id`, or at format 5 its whole content.
    fn save_data(&mut self, row: &[u8], id: u64, before: Option<&Bytes>) -> Result<(), RowsError> {
        let replication = |inode: Option<Arc<Inode>>| Some(inode?.file()?.replication);
        let former = Before { now: &mut *self.batch, journal: self.journal }.inode(id)?;
        let block = before.filter(|_| row[0] == table::BLOCK);
        let block = block.map(|value| keys::decode::<FileBlock>(row, value)).transpose()?;
        // A block that is being written may have more bytes than are recorded.
        let full = former.as_deref().and_then(Inode::file).map_or(0, |file| file.block_capacity());
        let length = block.as_ref().map_or(0, |it| it.block.length);
        let full = block.filter(FileBlock::has_targets).map(|_| full.max(length));
        let (former, present) = (replication(former), self.batch.overlay.inode(id)?);
        let has_moved = row[0] == table::CONTENT && present.iter().any(|file| !file.is_inline());
        let (old, new) = (data(row, before)?, data(row, self.batch.overlay.raw(row)?.as_ref())?);
        let has_shrunk = self.batch.state.format.has(SHARED_CONTENTS)
            && present.is_some()
            && new.map_or(0, |new| new.length) < length;
        let fate = old.filter(|_| !has_moved).map(|old| {
            let is_cut = new.is_none_or(|new| match row[0] {
                table::BLOCK => new.id != old.id,
                _ => new.length < old.length,
            });
            let fate = match (replication(present), full) {
                (None, None) => Fate::Deleted(length),
                (None, Some(full)) => Fate::Abandoned { length, full },
                (Some(_), _) if is_cut => Fate::Cut(full.unwrap_or(length)),
                (Some(replication), _) => Fate::Shared(replication),
            };
            (old.id, fate)
        });
        for cover @ (_, snapshot) in self.keepers(id, row)? {
            self.save(cover, row, former.unwrap_or(1), || Ok(before.cloned()))?;
            let loss = |(block, fate)| (snapshot, Loss::Data(row.to_vec(), block, fate));
            self.losses.extend(fate.map(loss));
            self.losses.extend(has_shrunk.then_some((snapshot, Loss::Shrunk(id))));
        }
        Ok(())
    }

    /// Lets an inode that has left or entered a directory remember which snapshots contain it.
    fn pin(&mut self, id: u64) -> Result<(), RowsError> {
        let is_new = self.journal.inodes.get(&id).is_some_and(Option::is_none);
        let Some(inode) = self.batch.overlay.inode(id)?.filter(|_| !is_new) else { return Ok(()) };
        let next = self.counters.next_id;
        let pin = |(cover, _): (Cover, _)| Cover { until: cover.until.min(next), ..cover };
        let pins = Vec::from_iter(self.covers(id)?.map(pin));
        // A new directory may bring old inodes along.
        let may_seem_covered = inode.is_directory() || id < self.counters.horizon;
        let before = &mut Before { now: &mut *self.batch, journal: self.journal };
        let is_below_root = may_seem_covered && {
            let is_new = before.inode(inode.parent)?.is_none();
            is_new || !self.finder.covers(before, inode.parent)?.is_empty()
        };
        let since = if is_below_root || !pins.is_empty() { next } else { 0 };
        let fields = inode.snapshots.get();
        if (since, &pins) != (fields.since, &fields.pins) {
            self.batch.edit_fields(id, |fields| (fields.since, fields.pins) = (since, pins))?;
        }
        Ok(())
    }

    fn run(mut self) -> Result<(), RowsError> {
        let Journal { inodes, dentries, raw } = self.journal;
        inodes.values().flatten().try_for_each(|before| self.save_inode(before))?;
        let mut moved = BTreeSet::new();
        for ((directory, name), before) in dentries {
            let now = self.batch.overlay.dentry(*directory, name)?;
            if now != *before {
                self.save_entry(*directory, name, (*before, now))?;
                moved.extend(before.iter().chain(&now).map(|entry| entry.child));
            }
        }
        // An entry is charged last, without what is charged below it by then.
        let lost_entries = std::mem::take(&mut self.losses);
        let mut files = inodes.values().flatten().filter(|before| !before.is_directory());
        files.try_for_each(|before| self.save_replication(before))?;
        raw.iter().try_for_each(|(row, before)| self.save_raw(row, before.as_ref()))?;
        self.losses.extend(lost_entries);
        // Each pin must follow from the covers before the command, so those are found first.
        for id in &moved {
            self.finder
                .covers(&mut Before { now: &mut *self.batch, journal: self.journal }, *id)?;
        }
        moved.into_iter().try_for_each(|id| self.pin(id))?;
        let (batch, ledger) = (self.batch, &mut self.ledger);
        self.losses.into_iter().try_for_each(|(at, loss)| match loss {
            Loss::Entry(directory, entry) => batch.charge_entry(ledger, at, directory, entry),
            Loss::Data(row, block, fate) => {
                batch.set_fate(ledger, at, &row, (block, fate))?;
                batch.update_later_fates(at, &row, (block, fate))
            }
            Loss::Moved(file) => batch.cut_stray_content(ledger, at, file),
            Loss::Shrunk(file) => batch.cut_moved_content(ledger, at, file),
        })
    }
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Starts the journal of a command, if there are snapshots.
    #[inline]
    pub(crate) fn watch_for_snapshots(&mut self) -> Result<(), RowsError> {
        if self.state.format.has(SNAPSHOTS)
            && self.overlay.inode(ROOT)?.is_some_and(|top| top.snapshots.get().snapshots > 0)
        {
            self.overlay.start_journal();
        }
        Ok(())
    }

    /// Ends the journal, saves the rows in it, and keeps the removed blocks that snapshots need.
    #[inline]
    pub(crate) fn save_for_snapshots(&mut self) -> Result<(), RowsError> {
        self.save_with_covers(None)
    }

    #[inline]
    pub(super) fn save_with_covers(
        &mut self,
        other_covers: Option<OtherCovers<'_>>,
    ) -> Result<(), RowsError> {
        if let Some(journal) = &self.overlay.take_journal() {
            let (counters, finder) = (self.snapshot_counters()?, CoverFinder::default());
            let (ledger, losses) = Default::default();
            Saver { batch: self, journal, counters, finder, ledger, other_covers, losses }.run()?;
        }
        while let Some((_, block)) = self.removed_blocks.pop_first() {
            self.hold_or_forget(block)?;
        }
        Ok(())
    }
}
