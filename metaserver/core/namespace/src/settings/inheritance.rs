//! Which settings a backup contains, and how a restored cluster gets them.

use super::Settings;

/// Copies one setting from the second argument to the first.
type CopySetting = fn(&mut Settings, &Settings);

/// Sorts every field into one of two lists, so that the compiler asks about a new one.
macro_rules! settings {
    (backed_up { $($field:ident $name:literal),* $(,)? } own { $($own:ident),* $(,)? }) => {
        const BACKED_UP: &[(&str, CopySetting)] =
            &[$(($name, |to, from| to.$field.clone_from(&from.$field))),*];
        const _: fn(&Settings) = |Settings { $($field: _,)* $($own: _,)* }| ();
    };
}

settings! {
    backed_up {
        nameservice "nameservice",
        superuser "superuser",
        supergroup "supergroup",
        groups "groups",
        permissions_enabled "permissionsEnabled",
        inline_limit "inlineLimit",
        default_replication "defaultReplication",
        default_block_size "defaultBlockSize",
        max_directory_items "maxDirectoryItems",
        max_xattrs_per_inode "maxXattrsPerInode",
        max_xattr_size "maxXattrSize",
        lease_soft_limit_seconds "leaseSoftLimitSeconds",
        lease_hard_limit_seconds "leaseHardLimitSeconds",
        trash_interval_minutes "trashIntervalMinutes",
        audit_log "auditLog",
        observer_wait_ms "observerWaitMs",
        min_block_size "minBlockSize",
        access_time_precision_ms "accessTimePrecisionMs",
        empty_trash "emptyTrash",
        trash_checkpoint_interval_minutes "trashCheckpointIntervalMinutes",
        proxy_users "proxyUsers",
        undelete "undelete",
        user_weights "userWeights",
        teams "teams",
        snapshot_schedules "snapshotSchedules",
        events "events",
    }
    // These name members, the store, a mode or a request of one cluster.
    own {
        generation, observers, roles_managed_by, forced_roles, tablestore, backup, inherit,
        account_users, move_in,
    }
}

impl Settings {
    /// The names of the settings that a backup contains, as in the JSON form.
    pub fn backed_up_names() -> impl Iterator<Item = &'static str> {
        BACKED_UP.iter().map(|(name, _)| *name)
    }

    /// The part that a backup contains. The other settings have their defaults.
    pub(crate) fn backed_up(&self) -> Self {
        let mut part = Self::default();
        BACKED_UP.iter().for_each(|(_, copy)| copy(&mut part, self));
        part
    }

    /// Takes the settings in [`Self::inherit`] from a backup, unless they contradict stated ones.
    pub(crate) fn completed_by(&self, backup: Option<&Self>) -> Self {
        let mut complete = Self { inherit: Vec::new(), ..self.clone() };
        let Some(backup) = backup else { return complete };
        for (_, copy) in BACKED_UP.iter().filter(|(name, _)| self.inherits(name)) {
            copy(&mut complete, backup);
            if complete.check().is_err() {
                copy(&mut complete, self);
            }
        }
        complete
    }

    /// Whether a restore replaces this setting by that of the backup.
    pub fn inherits(&self, name: &str) -> bool {
        self.inherit.iter().any(|inherited| inherited == name)
    }
}
