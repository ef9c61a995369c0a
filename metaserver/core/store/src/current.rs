//! The current state: the open database, and the changes that it does not have yet.

use std::io;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use metafs_consensus::types::{LogId, SnapshotMeta, StoredMembership};
use metafs_namespace::events::log::Recorder;
use metafs_namespace::{Changes, Rows, RowsError, keys, read_settings, read_state};
use parking_lot::RwLockWriteGuard;
use rocksdb::WriteBatch;

use crate::change_log::PendingKeys;
use crate::damage::Damage;
use crate::database::{self, Database};
use crate::event_log::EventLog;
use crate::ingest::LoadLimits;
use crate::name_filter::NameFilter;
use crate::options;
use crate::pending::Pending;
use crate::reply_packs::ReplyPacks;
use crate::rows::{SnapshotRows, Version, io_error};
use crate::write::{Frozen, Write};

/// Number of rows after which waiting readers get the filter of names.
const ROWS_PER_STEP: usize = 512;

/// Whether a batch is a part of a base backup or of an import that suits [`crate::ingest`]: many
/// small rows in order.
fn is_sorted_load(changes: &Changes) -> bool {
    const MIN_ROWS: usize = 512;
    // Large values belong into blob files.
    let is_small = |value: &[u8]| (value.len() as u64) < options::MIN_BLOB_SIZE;
    changes.is_bulk_load
        && changes.rows.len() >= MIN_ROWS
        && changes.inodes.len() + changes.dentries.len() < MIN_ROWS
        && changes.rows.iter().take(MIN_ROWS).is_sorted_by_key(|row| row.key)
        && changes.rows.iter().all(|row| row.value.is_none_or(is_small))
}

pub(crate) struct Current {
    pub database: Arc<Database>,
    damage: Arc<Damage>,
    pub version: Version,
    /// The last applied entry and membership.
    pub meta: SnapshotMeta,
    pub events: EventLog,
    changed_keys: PendingKeys,
    /// The rows of the last write. Queries may still read them, so they are emptied only at the
    /// next one. New memory would cost a twentieth of the time of applying.
    spare: Option<Pending>,
    /// Whether the pending rows have a sorted load, and all since then can be ingested with it.
    is_loading: bool,
    /// How often such rows were written.
    loads: usize,
    pub load_limits: LoadLimits,
    /// The last entry and membership that were frozen, and the write of these changes.
    frozen_meta: SnapshotMeta,
    pub write: Write,
}

pub(crate) fn index(meta: &SnapshotMeta) -> u64 {
    meta.last_log_id.map_or(0, |id: LogId| id.index)
}

impl Current {
    pub fn load(
        database: Database,
        damage: &Arc<Damage>,
        load_limits: LoadLimits,
    ) -> io::Result<Self> {
        let meta = database.meta()?;
        Self::read(&Arc::new(database), damage, meta, load_limits).map_err(|e| io_error(&e))
    }

    fn read(
        database: &Arc<Database>,
        damage: &Arc<Damage>,
        meta: SnapshotMeta,
        load_limits: LoadLimits,
    ) -> Result<Self, RowsError> {
        let rows = SnapshotRows::new(database.db(), damage)?;
        let counters = read_state(&rows)?;
        if let Some(policies) = &counters.policies {
            policies.prepare(&rows);
        }
        // During an import or a restore, there may be ids beyond the counter.
        let mut empty_from = counters.next_inode;
        let start = keys::dentry_prefix(empty_from);
        rows.scan(&[keys::table::DENTRY], Bound::Included(&start), &mut |_, _| {
            empty_from = u64::MAX;
            ControlFlow::Break(())
        })?;
        let (replies, upgrade) = ReplyPacks::load(&rows)?;
        let mut pending = Pending::default();
        pending.add(upgrade.cleared, &upgrade.rows);
        Ok(Self {
            database: database.clone(),
            damage: damage.clone(),
            version: Version {
                settings: read_settings(&rows)?,
                counters,
                pending,
                frozen: None,
                last_packs: replies.last_packs(),
                replies: Arc::new(replies.into()),
                names: Arc::new(NameFilter::new(empty_from).into()),
            },
            events: EventLog::load(database.db())?,
            changed_keys: PendingKeys::after(index(&meta)),
            spare: None,
            is_loading: false,
            loads: 0,
            load_limits,
            frozen_meta: meta.clone(),
            write: Write::none(),
            meta,
        })
    }

    /// Adds the changes of a batch that ends with the entry `last`.
    pub fn add(
        &mut self,
        mut changes: Changes,
        events: &Recorder,
        last: LogId,
        membership: Option<StoredMembership>,
    ) -> Result<(), RowsError> {
        self.drop_written();
        self.changed_keys.add(&changes, last.index)?;
        self.events.add(events);
        self.version.replies.write().pack(&mut changes)?;
        self.version.last_packs = self.version.replies.read().last_packs();
        let mut names = self.version.names.write();
        for (number, row) in (1..).zip(changes.rows.iter().filter(|row| row.value.is_some())) {
            names.insert(row.key);
            if number % ROWS_PER_STEP == 0 {
                RwLockWriteGuard::bump(&mut names);
            }
        }
        drop(names);
        let is_load = self.is_loading || is_sorted_load(&changes);
        self.version.pending.add(changes.cleared, &changes.rows);
        // Neither deleted ranges, nor the change log, nor events are ingested.
        self.is_loading = is_load
            && self.version.pending.all().cleared().next().is_none()
            && self.events.changes_no_rows()
            && !changes.log_for_backup;
        if let Some(settings) = changes.settings {
            self.version.settings = Some(settings);
        }
        if let Some(counters) = changes.state {
            self.version.counters = counters;
        }
        self.meta.last_log_id = Some(last);
        if let Some(membership) = membership {
            self.meta.last_membership = membership;
        }
        Ok(())
    }

    /// Whether the pending changes must be written before more are added.
    pub fn is_full(&self) -> bool {
        let pending = self.version.pending.all();
        if self.is_loading {
            return self.load_limits.is_full(self.loads, pending.rows(), pending.bytes());
        }
        pending.is_full() || self.changed_keys.is_full() || self.events.is_full()
    }

    /// Whether adding changes may have to wait: for a write, or for a scan that sorts the many
    /// pending rows of a load.
    pub fn may_wait(&self) -> bool {
        self.is_loading || self.is_full()
    }

    /// Returns the pending changes to be written, and starts new ones. `None`: there are none.
    ///
    /// The write of the former ones must have succeeded.
    pub fn freeze(&mut self) -> io::Result<Option<Frozen>> {
        self.drop_written();
        let before = &self.frozen_meta;
        let Some(last) = self.meta.last_log_id.filter(|id| Some(*id) != before.last_log_id) else {
            return Ok(None);
        };
        let mut others = WriteBatch::default();
        let garbage = self.events.freeze(&mut others).map_err(io::Error::other)?;
        let membership = Some(&self.meta.last_membership).filter(|m| **m != before.last_membership);
        database::put_meta(&mut others, last, membership)?;
        self.frozen_meta = self.meta.clone();
        self.loads += usize::from(self.is_loading);
        let empty = self.spare.take().map(Pending::emptied).unwrap_or_default();
        let rows = std::mem::replace(&mut self.version.pending, empty);
        self.version.frozen = Some(rows.clone());
        Ok(Some(Frozen {
            database: self.database.clone(),
            damage: self.damage.clone(),
            last,
            rows,
            changed_keys: std::mem::replace(&mut self.changed_keys, PendingKeys::after(last.index)),
            others,
            load: std::mem::take(&mut self.is_loading).then_some(self.load_limits),
            garbage,
        }))
    }

    /// Drops the frozen rows if the database has them, so that readers need not look into them.
    fn drop_written(&mut self) {
        if let Some(rows) = self.version.frozen.take_if(|_| self.write.has_succeeded()) {
            self.spare = Some(rows).filter(Pending::is_worth_keeping);
        }
    }
}
