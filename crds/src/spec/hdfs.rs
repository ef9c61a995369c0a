//! The parts of the spec that HDFS has as configuration properties. The servers apply them without
//! a restart.

use std::collections::BTreeMap;

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::default_true;

/// Permission checks and the groups of users.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Permissions {
    /// Whether permissions are checked (dfs.permissions.enabled).
    #[serde(default = "default_true")]
    pub enabled: bool,

    /// User that passes every permission check and owns the root directory.
    #[serde(default = "default_superuser")]
    #[schemars(length(min = 1, max = 255), regex(pattern = r"^[^\s/:]+$"))]
    pub superuser: String,

    /// Group whose members are superusers too (dfs.permissions.superusergroup). It is also the
    /// group of the root directory.
    #[serde(default = "default_supergroup")]
    #[schemars(length(min = 1, max = 255), regex(pattern = r"^[^\s/:]+$"))]
    pub supergroup: String,

    /// Users and their groups. A user that is not listed is in one group, which has the user's
    /// name, unless spec.security.ldap is set.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 2000))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub users: Vec<User>,

    /// Services that may act for other users, such as Hue or HiveServer2 (hadoop.proxyuser).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub proxy_users: Vec<ProxyUser>,
}

/// A user that may act for others. An empty list matches nothing.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ProxyUser {
    /// Name of the service's own user.
    #[schemars(length(min = 1, max = 255), regex(pattern = r"^[^\s/:]+$"))]
    pub name: String,

    /// IP addresses, networks such as 10.0.0.0/8, and host names from which it may connect, or only
    /// "*" for all. For file contents over WebHDFS, list the DataNodes too.
    #[schemars(length(min = 1, max = 1000), inner(length(min = 1, max = 253)))]
    pub hosts: Vec<String>,

    /// Users for whom it may act, or only "*" for all, the superuser included.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 1000), inner(length(min = 1, max = 255)))]
    pub users: Vec<String>,

    /// Groups for whose members it may act too, or only "*" for all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 1000), inner(length(min = 1, max = 255)))]
    pub groups: Vec<String>,
}

/// A user and its groups.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct User {
    /// Name of the user.
    #[schemars(length(min = 1, max = 255), regex(pattern = r"^[^\s/:]+$"))]
    pub name: String,

    /// Groups of the user. The first one is the primary group.
    #[schemars(
        length(min = 1, max = 64),
        inner(length(min = 1, max = 255), regex(pattern = r"^[^\s/:]+$"))
    )]
    pub groups: Vec<String>,
}

/// Limits of what clients can store, and their shares of a busy server.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Limits {
    /// Largest size of an inline file in bytes, at most 1 MiB. Without DataNodes, a larger one
    /// fails with an error that names this limit.
    #[serde(default = "default_inline_limit")]
    #[schemars(range(min = 0, max = 1048576))]
    pub inline_limit_bytes: u32,

    /// Largest number of entries in one directory (dfs.namenode.fs-limits.max-directory-items).
    #[serde(default = "default_max_directory_items")]
    #[schemars(range(min = 1, max = 6400000))]
    pub max_directory_items: u32,

    /// Largest number of extended attributes of one file or directory
    /// (dfs.namenode.fs-limits.max-xattrs-per-inode).
    #[serde(default = "default_max_xattrs")]
    #[schemars(range(min = 0, max = 1024))]
    pub max_xattrs_per_inode: u16,

    /// Largest size of one extended attribute in bytes, name and value together
    /// (dfs.namenode.fs-limits.max-xattr-size).
    #[serde(default = "default_max_xattr_size")]
    #[schemars(range(min = 1, max = 32768))]
    pub max_xattr_size_bytes: u32,

    /// Smallest block size of a new file in bytes (dfs.namenode.fs-limits.min-block-size), at most
    /// defaults.blockSizeBytes. Default: no limit. The limit stays in force if the field is
    /// removed: set it to 0 to lift it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 1099511627776_i64))]
    pub min_block_size_bytes: Option<u64>,

    /// Largest number of snapshots of one directory (dfs.namenode.snapshot.max.limit). It does not
    /// stop schedules. Default: 4096 plus those of the directory's schedules. The default only
    /// warns after an upgrade from 0.3.0, a restore, an import, or the removal of this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 65536))]
    pub max_snapshots_per_directory: Option<u64>,

    /// Largest number of files of one owner that are open for writing. Default: 1000000. The
    /// default only warns after an upgrade from 0.3.0, a restore, an import, or the removal of this
    /// field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1099511627776_i64))]
    pub max_open_files_per_user: Option<u64>,

    /// Largest number of bytes in the inline files of one owner, and in those that the snapshots of
    /// one directory keep. Default: 4 GiB. The default only warns after an upgrade from 0.3.0, a
    /// restore, an import, or the removal of this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1125899906842624_i64))]
    pub max_inline_bytes_per_user: Option<u64>,

    /// Bytes that one user may add to the event log in an hour. By default, only the bytes above
    /// 2 KiB of each event count, up to a 32nd of events.maxSize and at least 1 MiB. The default only
    /// warns after an upgrade from 0.3.0, a restore, an import, or the removal of this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1125899906842624_i64))]
    pub max_event_bytes_per_user: Option<u64>,

    /// Weights from 1 to 100 by user name, such as {hbase: 10}. On a busy server, users get time in
    /// proportion to their weights. A user that is not listed has the weight 1.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend(
        "maxProperties" = 1000,
        "additionalProperties" = {"type": "integer", "minimum": 1, "maximum": 100}
    ))]
    pub user_weights: BTreeMap<String, u32>,
}

/// Attributes of files whose creator sets none.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Defaults {
    /// Replication factor that clients use and see (dfs.replication). It counts in space quotas.
    #[serde(default = "default_replication")]
    #[schemars(range(min = 1, max = 512))]
    pub replication: u16,

    /// Block size in bytes that clients use and see (dfs.blocksize).
    #[serde(default = "default_block_size")]
    #[schemars(range(min = 1048576, max = 1099511627776_i64))]
    pub block_size_bytes: i64,
}

/// Limits for reads on observers.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("self.autoMsyncPeriodMilliseconds >= -1")
    .message(
        "spec.observerReads.autoMsyncPeriodMilliseconds must be -1 (off), 0 (before every read) \
         or a number of milliseconds"
    )
    .field_path(".autoMsyncPeriodMilliseconds"))]
pub struct ObserverReads {
    /// Longest time in milliseconds for which an observer delays a read until it has applied all
    /// changes that the client has seen. After that the client reads from the active server.
    #[serde(default = "default_max_wait")]
    #[schemars(range(min = 1, max = 60000))]
    pub max_wait_milliseconds: u32,

    /// How old a read on an observer can be, in milliseconds, with regard to the writes of OTHER
    /// clients. 0: clients synchronize with the active server before every read. -1: no limit. A
    /// client always sees what it wrote or read itself. The ConfigMap NAME-discovery passes this
    /// to clients as dfs.client.failover.observer.auto-msync-period.
    #[serde(default = "default_auto_msync")]
    #[schemars(range(max = 86400000))]
    pub auto_msync_period_milliseconds: i64,
}

/// Timeouts of leases. A client holds a lease for each file that it writes.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("self.hardLimitSeconds >= self.softLimitSeconds")
    .message(
        "spec.leases.hardLimitSeconds must not be smaller than softLimitSeconds: raise the hard \
         limit or lower the soft one"
    )
    .field_path(".hardLimitSeconds"))]
pub struct Leases {
    /// Seconds without a lease renewal after which another client may take over the file (soft
    /// limit).
    #[serde(default = "default_soft_limit")]
    #[schemars(range(min = 1, max = 86400))]
    pub soft_limit_seconds: u32,

    /// Seconds without a lease renewal after which the servers close the file
    /// (dfs.namenode.lease-hard-limit-sec).
    #[serde(default = "default_hard_limit")]
    #[schemars(range(min = 1, max = 604800))]
    pub hard_limit_seconds: u32,
}

fn default_superuser() -> String {
    "hdfs".into()
}
fn default_supergroup() -> String {
    "supergroup".into()
}
fn default_inline_limit() -> u32 {
    64 << 10
}
fn default_max_directory_items() -> u32 {
    1 << 20
}
fn default_max_xattrs() -> u16 {
    32
}
fn default_max_xattr_size() -> u32 {
    16 << 10
}
fn default_replication() -> u16 {
    3
}
fn default_block_size() -> i64 {
    128 << 20
}
fn default_max_wait() -> u32 {
    2000
}
fn default_auto_msync() -> i64 {
    -1
}
fn default_soft_limit() -> u32 {
    60
}
fn default_hard_limit() -> u32 {
    1200
}

impl Default for Permissions {
    fn default() -> Self {
        Self {
            enabled: true,
            superuser: default_superuser(),
            supergroup: default_supergroup(),
            users: Vec::new(),
            proxy_users: Vec::new(),
        }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            inline_limit_bytes: default_inline_limit(),
            max_directory_items: default_max_directory_items(),
            max_xattrs_per_inode: default_max_xattrs(),
            max_xattr_size_bytes: default_max_xattr_size(),
            min_block_size_bytes: None,
            max_snapshots_per_directory: None,
            max_open_files_per_user: None,
            max_inline_bytes_per_user: None,
            max_event_bytes_per_user: None,
            user_weights: BTreeMap::new(),
        }
    }
}

impl Default for Defaults {
    fn default() -> Self {
        Self { replication: default_replication(), block_size_bytes: default_block_size() }
    }
}

impl Default for ObserverReads {
    fn default() -> Self {
        Self {
            max_wait_milliseconds: default_max_wait(),
            auto_msync_period_milliseconds: default_auto_msync(),
        }
    }
}

impl Default for Leases {
    fn default() -> Self {
        Self { soft_limit_seconds: default_soft_limit(), hard_limit_seconds: default_hard_limit() }
    }
}
