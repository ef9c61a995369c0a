//! The replicated settings of the servers, from the fields of the spec that apply without a
//! restart.

use std::collections::{BTreeMap, BTreeSet};

use metafs_admin_api::Format;
use metafs_crds::{Defaults, Events, Leases, Limits, Permissions, ProxyUser, Undelete, User};
use metafs_namespace::Settings;
use metafs_namespace::principal::check_name;
use metafs_namespace::settings::{self, BackupSettings, MAX_INLINE_LIMIT, UndeleteSettings};

use super::backup::retention;
use super::events;
use super::invalid::Invalid;
use crate::names::{self, Group};

/// The fields that become settings.
pub struct SettingsSpec<'a> {
    pub generation: u64,
    pub nameservice: &'a str,
    pub move_in: bool,
    pub observers: BTreeSet<String>,
    pub observer_wait_ms: u32,
    /// The resource that declares the roles, for the messages of `haadmin`.
    pub managed_by: String,
    pub permissions: Permissions,
    pub limits: Limits,
    pub defaults: Defaults,
    pub leases: Leases,
    pub trash_interval_minutes: u32,
    pub empty_trash: Option<bool>,
    pub trash_checkpoint_interval_minutes: Option<u32>,
    pub access_time_precision_milliseconds: Option<u64>,
    pub audit_log: bool,
    pub backup: Option<BackupSettings>,
    pub undelete: Option<Undelete>,
    pub events: Option<Events>,
}

impl SettingsSpec<'_> {
    /// # Errors
    /// The first rule that the spec violates.
    pub fn into_settings(self) -> Result<Settings, Invalid> {
        let Permissions { enabled, superuser, supergroup, users, proxy_users } = self.permissions;
        let Limits {
            inline_limit_bytes,
            max_directory_items,
            max_xattrs_per_inode,
            max_xattr_size_bytes,
            min_block_size_bytes,
            user_weights,
        } = self.limits;
        Settings::check_weights(&user_weights)
            .map_err(|error| Invalid::field("spec.limits.userWeights", error))?;
        let Defaults { replication, block_size_bytes } = self.defaults;
        let Leases { soft_limit_seconds, hard_limit_seconds } = self.leases;
        if hard_limit_seconds < soft_limit_seconds {
            let message = "must not be smaller than softLimitSeconds";
            return Err(Invalid::field("spec.leases.hardLimitSeconds", message));
        }
        if inline_limit_bytes > MAX_INLINE_LIMIT {
            let message = format!("must be at most {MAX_INLINE_LIMIT}");
            return Err(Invalid::field("spec.limits.inlineLimitBytes", message));
        }
        let block_size = u64::try_from(block_size_bytes)
            .map_err(|_| Invalid::field("spec.defaults.blockSizeBytes", "must be positive"))?;
        if let Some(min) = min_block_size_bytes.filter(|min| *min > block_size) {
            let message = format!("must be at most spec.defaults.blockSizeBytes, not {min}");
            return Err(Invalid::field("spec.limits.minBlockSizeBytes", message));
        }
        let user_names = users.iter().flat_map(|user| [&user.name].into_iter().chain(&user.groups));
        for name in [&superuser, &supergroup].into_iter().chain(user_names) {
            // The schema limits the number of characters, and the servers the number of bytes.
            check_name(name).map_err(|error| Invalid::field("spec.permissions", error.message))?;
        }
        let kept_for = self.undelete.map(|undelete| undelete.retention_hours);
        // The API server fills in the defaults of the other fields, so they count as stated.
        let optional = [
            ("minBlockSize", min_block_size_bytes.is_none()),
            ("accessTimePrecisionMs", self.access_time_precision_milliseconds.is_none()),
            ("emptyTrash", self.empty_trash.is_none()),
            ("trashCheckpointIntervalMinutes", self.trash_checkpoint_interval_minutes.is_none()),
            ("undelete", kept_for.is_none()),
            ("events", self.events.is_none()),
        ];
        let inherited =
            optional.iter().filter(|(_, is_absent)| *is_absent && self.backup.is_some());
        let mut settings = Settings {
            inherit: inherited.map(|(name, _)| (*name).to_owned()).collect(),
            generation: self.generation,
            nameservice: self.nameservice.to_owned(),
            move_in: self.move_in,
            superuser,
            supergroup,
            groups: groups(users)?,
            proxy_users: proxy_rules(proxy_users)?,
            teams: BTreeMap::new(),
            account_users: None,
            snapshot_schedules: BTreeMap::new(),
            events: events::setting(self.events.as_ref())?,
            user_weights,
            permissions_enabled: enabled,
            inline_limit: inline_limit_bytes,
            default_replication: replication,
            default_block_size: block_size,
            max_directory_items,
            max_xattrs_per_inode,
            max_xattr_size: max_xattr_size_bytes,
            lease_soft_limit_seconds: soft_limit_seconds,
            lease_hard_limit_seconds: hard_limit_seconds,
            trash_interval_minutes: self.trash_interval_minutes,
            audit_log: self.audit_log,
            observers: self.observers,
            observer_wait_ms: self.observer_wait_ms,
            roles_managed_by: Some(self.managed_by),
            // Only haadmin forces roles. Settings with a newer generation reset them.
            forced_roles: BTreeMap::new(),
            min_block_size: min_block_size_bytes.filter(|bytes| *bytes != 0),
            access_time_precision_ms: self.access_time_precision_milliseconds.filter(|ms| *ms != 0),
            empty_trash: self.empty_trash,
            trash_checkpoint_interval_minutes: self
                .trash_checkpoint_interval_minutes
                .filter(|minutes| *minutes != 0),
            undelete: retention("spec.undelete.retentionHours", kept_for)?
                .map(|retention_hours| UndeleteSettings { retention_hours }),
            tablestore: None,
            backup: None,
        };
        settings.set_backup(self.backup);
        // The servers check the settings too. An error here reaches the user sooner.
        settings.check().map_err(|error| Invalid::field("spec", error.to_string()))?;
        Ok(settings)
    }
}

/// The groups of each user, without duplicates.
fn groups(users: Vec<User>) -> Result<BTreeMap<String, Vec<String>>, Invalid> {
    let mut groups = BTreeMap::new();
    for User { name, groups: of_user } in users {
        let mut known = BTreeSet::new();
        let of_user = of_user.into_iter().filter(|group| known.insert(group.clone())).collect();
        if groups.insert(name.clone(), of_user).is_some() {
            return Err(Invalid::field(
                "spec.permissions.users",
                format!("user {name} is listed twice: keep one entry"),
            ));
        }
    }
    Ok(groups)
}

/// The rules of each proxy user.
fn proxy_rules(listed: Vec<ProxyUser>) -> Result<BTreeMap<String, settings::ProxyUser>, Invalid> {
    let invalid = |message: String| Invalid::field("spec.permissions.proxyUsers", message);
    let mut by_name = BTreeMap::new();
    for ProxyUser { name, hosts, users, groups } in listed {
        let rules = settings::ProxyUser { hosts, users, groups };
        rules.check(&name).map_err(invalid)?;
        if by_name.insert(name.clone(), rules).is_some() {
            return Err(invalid(format!("user {name} is listed twice: keep one entry")));
        }
    }
    Ok(by_name)
}

/// The generation of the settings. Servers ignore settings with a lower generation than theirs.
///
/// If a resource is created again for kept volumes, its own generation starts at 1 again. So the
/// time of its creation, in seconds, is the more significant part.
pub fn generation(created_seconds: i64, generation: i64) -> u64 {
    let created = u64::try_from(created_seconds).unwrap_or(0);
    let generation = u64::try_from(generation).unwrap_or(0);
    (created << 20).saturating_add(generation)
}

/// Puts the format version above all else in a [`generation`]. So the operator sends the settings
/// again after a raise, and the servers ignore those of an operator that lacks the new ones.
pub fn generation_at(generation: u64, format: Format) -> u64 {
    let raises = u64::from(format.0.saturating_sub(Format::V3.0));
    generation.saturating_add(raises << 52)
}

/// Names of the observers: the voters with the highest ordinals, and all read replicas. Names
/// without a server are allowed.
pub fn observer_names(
    cluster: &str,
    replicas: u32,
    observers: u32,
    read_replicas: u32,
) -> BTreeSet<String> {
    let voters = (replicas - observers..replicas).map(|ordinal| names::pod(cluster, ordinal));
    let read_replica_set = names::stateful_set(cluster, Group::ReadReplicas);
    let read_replicas = (0..read_replicas).map(|ordinal| names::pod(&read_replica_set, ordinal));
    voters.chain(read_replicas).collect()
}
