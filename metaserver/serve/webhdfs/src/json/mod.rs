//! The JSON documents of WebHDFS, as `org.apache.hadoop.hdfs.web.JsonUtil` of Hadoop 3.4 writes
//! them.
//!
//! Keys are in alphabetical order, because Hadoop uses a TreeMap.

pub(crate) mod blocks;
pub(crate) mod ec_policies;
pub(crate) mod snapshots;

use std::collections::BTreeMap;

use metafs_frontend::{Space, erasure_coding, storage_policy};
use metafs_hadoop_client::checksum::FileChecksum;
use metafs_namespace::Settings;
use metafs_namespace::inode::Kind;
use metafs_namespace::reply::{AclStatus, ContentSummary, FileStatus, Listing};
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::storage_type::StorageType;
use metafs_namespace::xattr::{XAttr, XAttrName};
use serde::ser::{SerializeMap, SerializeSeq};
use serde::{Serialize, Serializer};

use self::ec_policies::EcPolicyJson;
use crate::error::WebHdfsError;
use crate::xattr_codec::Encoding;

/// Serializes `value`. This cannot fail: all maps have string keys, and the output is in memory.
fn document<T: Serialize + ?Sized>(capacity: usize, value: &T) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(capacity);
    append(&mut bytes, value);
    bytes
}

fn append<T: Serialize + ?Sized>(bytes: &mut Vec<u8>, value: &T) {
    let written = serde_json::to_writer(bytes, value);
    debug_assert!(written.is_ok(), "{written:?}");
}

/// An object with one key.
struct Single<'a, T: ?Sized>(&'a str, &'a T);

impl<T: Serialize + ?Sized> Serialize for Single<'_, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(1))?;
        map.serialize_entry(self.0, self.1)?;
        map.end()
    }
}

/// Permission bits in octal digits without leading zeros, as Java's `%o` writes them.
struct Octal(u16);

impl Serialize for Octal {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&format_args!("{:o}", self.0))
    }
}

/// Returns `{"key":value}`, for small documents such as `boolean`, `Path` and `Location`.
pub(crate) fn single<T: Serialize + ?Sized>(key: &str, value: &T) -> Vec<u8> {
    document(64, &Single(key, value))
}

/// Returns the document of an error: `{"RemoteException":{...}}`.
pub(crate) fn remote_exception(error: &WebHdfsError) -> Vec<u8> {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct RemoteException<'a> {
        exception: &'a str,
        java_class_name: &'a str,
        message: &'a str,
    }
    let class = error.class;
    let exception = RemoteException {
        exception: class.rsplit(['.', '$']).next().unwrap_or(class),
        java_class_name: class,
        message: &error.message,
    };
    document(256, &Single("RemoteException", &exception))
}

/// The fields of `JsonUtil.toJsonMap(HdfsFileStatus)`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Status<'a> {
    access_time: i64,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    acl_bit: bool,
    block_size: u64,
    children_num: u32,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    ec_bit: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    ec_policy: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ec_policy_obj: Option<EcPolicyJson>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    enc_bit: bool,
    file_id: u64,
    group: &'a str,
    length: u64,
    modification_time: i64,
    owner: &'a str,
    path_suffix: &'a str,
    permission: Octal,
    replication: u16,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    snapshot_enabled: bool,
    storage_policy: u8,
    #[serde(rename = "type")]
    kind: &'a str,
}

impl<'a> Status<'a> {
    fn of(status: &'a FileStatus) -> Self {
        Self {
            access_time: status.atime,
            acl_bit: status.has_acl,
            block_size: status.block_size,
            children_num: status.children,
            ec_bit: status.ec_policy.is_some(),
            ec_policy: status.ec_policy.map(|policy| policy.to_string()),
            ec_policy_obj: status.ec_policy.map(EcPolicyJson::from),
            enc_bit: status.encryption.is_some(),
            file_id: status.inode,
            group: &status.group,
            length: status.length,
            modification_time: status.mtime,
            owner: &status.owner,
            path_suffix: &status.name,
            permission: Octal(status.permission),
            replication: status.replication,
            snapshot_enabled: status.is_snapshottable,
            storage_policy: status.storage_policy,
            kind: match status.kind {
                Kind::Directory => "DIRECTORY",
                Kind::File => "FILE",
            },
        }
    }
}

/// GETFILESTATUS.
pub(crate) fn file_status(status: &FileStatus) -> Vec<u8> {
    document(320, &Single("FileStatus", &Status::of(status)))
}

/// The start of the document of LISTSTATUS.
pub(crate) const LIST_HEAD: &[u8] = b"{\"FileStatuses\":{\"FileStatus\":[\n";

/// The end of the document of LISTSTATUS.
pub(crate) const LIST_TAIL: &[u8] = b"\n]}}\n";

/// Appends entries of LISTSTATUS. A comma precedes each except the first entry of the document.
pub(crate) fn list_entries(bytes: &mut Vec<u8>, entries: &[FileStatus], mut first: bool) {
    bytes.reserve(entries.len() * 280);
    for status in entries {
        if !std::mem::take(&mut first) {
            bytes.extend_from_slice(b",\n");
        }
        append(bytes, &Status::of(status));
    }
}

/// LISTSTATUS_BATCH.
pub(crate) fn directory_listing(listing: &Listing) -> Vec<u8> {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct DirectoryListing<'a> {
        partial_listing: Single<'a, Single<'a, Vec<Status<'a>>>>,
        remaining_entries: u32,
    }
    let entries: Vec<_> = listing.entries.iter().map(Status::of).collect();
    let listed = DirectoryListing {
        partial_listing: Single("FileStatuses", &Single("FileStatus", &entries)),
        remaining_entries: listing.remaining,
    };
    document(128 + 280 * entries.len(), &Single("DirectoryListing", &listed))
}

/// Returns the value of a quota. -1 means that it is not set.
fn quota(quota: Option<u64>) -> i64 {
    quota.map_or(-1, |quota| i64::try_from(quota).unwrap_or(i64::MAX))
}

#[derive(Serialize)]
struct TypeQuota {
    consumed: u64,
    quota: u64,
}

/// Returns the storage types that have a quota.
fn type_quotas(summary: &ContentSummary) -> BTreeMap<&'static str, TypeQuota> {
    let entry = |kind: StorageType| {
        let quota = summary.type_quotas.get(kind)?;
        Some((kind.name(), TypeQuota { consumed: summary.consumed(kind), quota }))
    };
    StorageType::ALL.into_iter().filter_map(entry).collect()
}

/// GETCONTENTSUMMARY.
pub(crate) fn content_summary(summary: &ContentSummary) -> Vec<u8> {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Summary<'a> {
        directory_count: u64,
        ec_policy: &'a str,
        file_count: u64,
        length: u64,
        quota: i64,
        snapshot_directory_count: u64,
        snapshot_file_count: u64,
        snapshot_length: u64,
        snapshot_space_consumed: u64,
        space_consumed: u64,
        space_quota: i64,
        type_quota: BTreeMap<&'static str, TypeQuota>,
    }
    let summary = Summary {
        directory_count: summary.directories,
        ec_policy: &erasure_coding::name_in(summary),
        file_count: summary.files,
        length: summary.length,
        quota: quota(summary.quota),
        snapshot_directory_count: summary.in_snapshots.directories,
        snapshot_file_count: summary.in_snapshots.files,
        snapshot_length: summary.in_snapshots.length,
        snapshot_space_consumed: summary.in_snapshots.space,
        space_consumed: summary.space_consumed,
        space_quota: quota(summary.space_quota),
        type_quota: type_quotas(summary),
    };
    document(320, &Single("ContentSummary", &summary))
}

/// GETQUOTAUSAGE.
pub(crate) fn quota_usage(summary: &ContentSummary) -> Vec<u8> {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Usage {
        file_and_directory_count: u64,
        quota: i64,
        space_consumed: u64,
        space_quota: i64,
        type_quota: BTreeMap<&'static str, TypeQuota>,
    }
    let usage = Usage {
        file_and_directory_count: summary.directories + summary.files,
        quota: quota(summary.quota),
        space_consumed: summary.space_consumed,
        space_quota: quota(summary.space_quota),
        type_quota: type_quotas(summary),
    };
    document(160, &Single("QuotaUsage", &usage))
}

/// GETACLSTATUS.
pub(crate) fn acl_status(status: &AclStatus) -> Vec<u8> {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Acl<'a> {
        entries: Vec<String>,
        group: &'a str,
        owner: &'a str,
        permission: Octal,
        sticky_bit: bool,
    }
    let acl = Acl {
        entries: status.entries.iter().map(ToString::to_string).collect(),
        group: &status.group,
        owner: &status.owner,
        permission: Octal(status.permission),
        sticky_bit: status.permission & 0o1000 != 0,
    };
    document(256, &Single("AclStatus", &acl))
}

/// GETXATTRS. An empty value is null, because HDFS does not distinguish it from a missing one.
pub(crate) fn xattrs(xattrs: &[XAttr], encoding: Encoding) -> Vec<u8> {
    #[derive(Serialize)]
    struct Attribute {
        name: String,
        value: Option<String>,
    }
    let list: Vec<_> = xattrs
        .iter()
        .map(|xattr| Attribute {
            name: xattr.name.to_string(),
            value: (!xattr.value.is_empty()).then(|| encoding.encode(&xattr.value)),
        })
        .collect();
    single("XAttrs", &list)
}

/// LISTXATTRS. The list is a JSON document inside a string.
pub(crate) fn xattr_names(names: &[XAttrName]) -> Vec<u8> {
    let names: Vec<String> = names.iter().map(ToString::to_string).collect();
    single("XAttrNames", &String::from_utf8_lossy(&document(64, &names)))
}

/// GETFILECHECKSUM.
pub(crate) fn file_checksum(checksum: &FileChecksum) -> Vec<u8> {
    #[derive(Serialize)]
    struct Checksum {
        algorithm: String,
        bytes: String,
        length: usize,
    }
    let checksum = Checksum {
        algorithm: checksum.algorithm(),
        length: FileChecksum::LENGTH,
        bytes: checksum.bytes().iter().map(|byte| format!("{byte:02x}")).collect(),
    };
    single("FileChecksum", &checksum)
}

/// GETSERVERDEFAULTS (`FsServerDefaults`). The checksum type 2 is CRC32C.
pub(crate) fn server_defaults(settings: &Settings, encrypt_data_transfer: bool) -> Vec<u8> {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Defaults<'a> {
        block_size: u64,
        bytes_per_checksum: u32,
        checksum_type: u8,
        default_storage_policy_id: u8,
        encrypt_data_transfer: bool,
        file_buffer_size: u32,
        key_provider_uri: &'a str,
        replication: u16,
        trash_interval: u32,
        write_packet_size: u32,
    }
    let defaults = Defaults {
        block_size: settings.default_block_size,
        bytes_per_checksum: 512,
        checksum_type: 2,
        default_storage_policy_id: storage_policy::HOT_ID,
        encrypt_data_transfer,
        file_buffer_size: 4096,
        key_provider_uri: settings.key_provider_uri(),
        replication: settings.default_replication,
        trash_interval: settings.trash_interval_minutes,
        write_packet_size: 65536,
    };
    document(256, &Single("FsServerDefaults", &defaults))
}

/// GETSTATUS.
pub(crate) fn fs_status(space: Space) -> Vec<u8> {
    #[derive(Serialize)]
    struct Status {
        capacity: u64,
        used: u64,
        remaining: u64,
    }
    let Space { capacity, used, remaining } = space;
    single("FsStatus", &Status { capacity, used, remaining })
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Policy {
    copy_on_create_file: bool,
    creation_fallbacks: Vec<&'static str>,
    id: u8,
    name: &'static str,
    replication_fallbacks: Vec<&'static str>,
    storage_types: Vec<&'static str>,
}

impl From<StoragePolicy> for Policy {
    fn from(policy: StoragePolicy) -> Self {
        let [storage_types, creation_fallbacks, replication_fallbacks] =
            storage_policy::storage_types(policy)
                .map(|all| all.iter().map(|kind| kind.name()).collect());
        let (id, name) = (policy.id(), policy.name());
        Self {
            copy_on_create_file: false,
            creation_fallbacks,
            id,
            name,
            replication_fallbacks,
            storage_types,
        }
    }
}

/// GETSTORAGEPOLICY.
pub(crate) fn storage_policy(id: u8) -> Vec<u8> {
    single("BlockStoragePolicy", &Policy::from(StoragePolicy::of(id)))
}

/// GETALLSTORAGEPOLICY.
pub(crate) fn storage_policies() -> Vec<u8> {
    single(
        "BlockStoragePolicies",
        &Single("BlockStoragePolicy", &StoragePolicy::ALL.map(Policy::from)),
    )
}

/// GETTRASHROOTS: paths with their status, or null if there are none.
pub(crate) fn trash_roots(roots: &[(String, FileStatus)]) -> Vec<u8> {
    #[derive(Serialize)]
    struct Root<'a> {
        access_time: i64,
        block_replication: u16,
        blocksize: u64,
        group: &'a str,
        isdir: bool,
        length: u64,
        modification_time: i64,
        owner: &'a str,
        path: &'a str,
        permission: Octal,
    }
    struct Roots<'a>(&'a [(String, FileStatus)]);
    impl Serialize for Roots<'_> {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            let mut list = serializer.serialize_seq(Some(self.0.len()))?;
            for (path, status) in self.0 {
                list.serialize_element(&Root {
                    access_time: status.atime,
                    block_replication: status.replication,
                    blocksize: status.block_size,
                    group: &status.group,
                    isdir: status.kind == Kind::Directory,
                    length: status.length,
                    modification_time: status.mtime,
                    owner: &status.owner,
                    path,
                    permission: Octal(status.permission),
                })?;
            }
            list.end()
        }
    }
    single("Paths", &(!roots.is_empty()).then_some(Roots(roots)))
}

#[cfg(test)]
mod tests;
