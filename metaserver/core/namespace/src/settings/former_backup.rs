//! What a restored cluster takes from a former section `backup`. Pure.
//!
//! Only a stated `false` ends its block backup or its tiering. It never inherits a mode or a
//! request, and inherits a store only while it names the backup to which that store belongs.

use super::{BackupMode, BackupSettings, BlockBackupSettings, BlockPlace, Settings};
use crate::block_backup::Era;

/// In [`Settings::inherit`]: the section `blocks` is that of the backup, and was never stated.
pub const INHERIT_BLOCKS: &str = "backup.blocks";
/// In [`Settings::inherit`]: the section `blocks` is stated, but without `tiering`.
pub const INHERIT_TIERING: &str = "backup.blocks.tiering";
/// In [`Settings::inherit`]: of the section `backup`, only the mode and the location are stated.
pub const INHERIT_OPTIONS: &str = "backup.*";

/// Whether a name in [`Settings::inherit`] is one of these. They need format 6.
pub fn is_part_of_backup(name: &str) -> bool {
    [INHERIT_BLOCKS, INHERIT_TIERING, INHERIT_OPTIONS].contains(&name)
}

/// The section `backup` of the restored backup, or of the settings that are being replaced.
#[derive(Clone, Debug)]
pub struct FormerBackup {
    /// See [`BackupSettings::address`].
    address: String,
    pub blocks: Option<BlockBackupSettings>,
    /// `None`: the backup is older than format 6, and [`Self::blocks`] is deduced from its rows.
    pub section: Option<BackupSettings>,
}

impl FormerBackup {
    pub fn of(section: BackupSettings) -> Self {
        Self { address: section.address(), blocks: section.blocks.clone(), section: Some(section) }
    }

    /// Assumes that the uploads into the `last` era went on, and that tiering applied to all WARM
    /// and COLD trees. Neither assumption deletes anything if it is wrong.
    pub(crate) fn deduced(last: &Era, has_tiered_trees: bool) -> Self {
        let mut blocks =
            BlockBackupSettings { enabled: true, tiering: has_tiered_trees, ..Default::default() };
        if last.place.identity().as_ref() != Some(&last.backup) {
            let BlockPlace { s3, gcs, azure, directory, .. } = last.place.clone();
            blocks = BlockBackupSettings { s3, gcs, azure, directory, ..blocks };
        }
        Self { address: last.backup.clone(), blocks: Some(blocks), section: None }
    }

    /// Leaves out the retention of objects. The backup's metadata has the last stated one, which an
    /// older value must not shorten.
    pub(crate) fn without_retention(mut self) -> Self {
        self.blocks.iter_mut().for_each(|blocks| blocks.retention_hours = None);
        self
    }

    /// Whether the block backup cannot continue, because `backup` has no store for it.
    pub fn lacks_store_in(&self, backup: &BackupSettings) -> bool {
        self.blocks.as_ref().is_some_and(|blocks| blocks.enabled)
            && backup.blocks.is_none()
            && backup.block_place().is_none()
            && backup.address() != self.address
    }

    /// Fills in what `settings` leave unstated.
    pub(crate) fn complete(&self, settings: &mut Settings) {
        let Some(stated) = settings.backup() else { return };
        let blocks = self.blocks_for(&stated, settings.inherits(INHERIT_TIERING));
        let mut backup = BackupSettings { blocks, ..stated.clone() };
        if backup.check().is_err() {
            backup = stated.clone();
        }
        if settings.inherits(INHERIT_OPTIONS) {
            self.copy_options(&mut backup);
        }
        if backup != stated {
            (settings.tablestore, settings.backup) = (None, Some(backup));
        }
    }

    fn blocks_for(
        &self,
        next: &BackupSettings,
        omits_tiering: bool,
    ) -> Option<BlockBackupSettings> {
        let Some(mut former) = self.blocks.clone() else { return next.blocks.clone() };
        if next.address() != self.address {
            former.take_store_of(&BlockBackupSettings::default());
        }
        let Some(mut stated) = next.blocks.clone() else {
            former.pause_evictions();
            return Some(BlockBackupSettings { leave_store: None, ..former });
        };
        if !stated.names_store() {
            stated.take_store_of(&former);
        }
        stated.open_files_interval_seconds =
            stated.open_files_interval_seconds.or(former.open_files_interval_seconds);
        if omits_tiering && stated.enabled && former.tiering {
            stated.tiering = true;
            stated.pause_evictions();
        }
        Some(stated)
    }

    fn copy_options(&self, to: &mut BackupSettings) {
        let Some(former) = &self.section else { return };
        to.verify_interval_hours = former.verify_interval_hours;
        // Only a stated value shortens a retention.
        to.replaced_backup_retention_hours =
            to.replaced_backup_retention_hours.max(former.replaced_backup_retention_hours);
        if to.address() == self.address
            && let (Some(own), Some(former)) = (&mut to.s3, &former.s3)
            && own.kms_key_id.is_none()
        {
            own.kms_key_id.clone_from(&former.kms_key_id);
        }
    }
}

impl BackupSettings {
    /// The store with its endpoint, and the prefix; see [`super::Location::identify`].
    pub fn address(&self) -> String {
        self.location().map(|store| store.identify(&self.prefix)).unwrap_or_default()
    }

    /// The part that a backup contains: neither the mode nor a request.
    pub fn backed_up(&self) -> Option<Self> {
        let blocks = self.blocks.clone();
        Some(Self {
            replaced_backup_retention_hours: self.replaced_backup_retention_hours,
            retention_hours: self.retention_hours,
            verify_interval_hours: self.verify_interval_hours,
            blocks: blocks.map(|blocks| BlockBackupSettings { leave_store: None, ..blocks }),
            ..Self::new(BackupMode::Disabled, self.location().ok()?, self.prefix.clone())
        })
    }
}

impl BlockBackupSettings {
    /// Whether the blocks have a separate store.
    pub fn names_store(&self) -> bool {
        self.s3.is_some() || self.gcs.is_some() || self.azure.is_some() || self.directory.is_some()
    }

    fn take_store_of(&mut self, other: &Self) {
        let Self { s3, gcs, azure, directory, .. } = other.clone();
        (self.s3, self.gcs, self.azure, self.directory) = (s3, gcs, azure, directory);
    }
}
