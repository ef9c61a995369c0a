//! Converts between types of the namespace and Hadoop's messages.

use metafs_frontend::erasure_coding;
use metafs_frontend::storage_policy::{HOT_ID, is_stored, storage_types};
use metafs_namespace::Format;
use metafs_namespace::acl::{AclEntry, AclScope, AclType};
use metafs_namespace::inode::Kind;
use metafs_namespace::reply::{AclStatus, ContentSummary, FileStatus};
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::storage_type::StorageType;
use metafs_namespace::xattr::{XAttr, XAttrName, XAttrNamespace};
use metafs_namespace::zones::{Encryption, PROTOCOL_VERSION};

use crate::ec_policy::to_proto;
use crate::proto::hdfs::acl_entry_proto::{AclEntryScopeProto as Scope, AclEntryTypeProto as Type};
use crate::proto::hdfs::hdfs_file_status_proto::FileType;
use crate::proto::hdfs::x_attr_proto::XAttrNamespaceProto as Namespace;
use crate::proto::hdfs::{
    AclEntryProto, AclStatusProto, BlockStoragePolicyProto, ContentSummaryProto,
    FileEncryptionInfoProto, FsPermissionProto, HdfsFileStatusProto, QuotaUsageProto,
    StorageTypeProto, StorageTypeQuotaInfoProto, StorageTypeQuotaInfosProto, StorageTypesProto,
    XAttrProto,
};

/// The value of a quota that is not set (`HdfsConstants.QUOTA_RESET`).
pub(super) const NO_QUOTA: u64 = u64::MAX;

/// The permission bits that a client can set: those of POSIX.
const PERMISSION_MASK: u32 = 0o7777;

pub(super) fn permission(proto: &FsPermissionProto) -> u16 {
    // Twelve bits fit.
    u16::try_from(proto.perm & PERMISSION_MASK).unwrap_or_default()
}

/// Returns the storage policy that queries show. It is HOT where a client cannot store that.
pub(super) fn shown_policy(stored: u8, format: Format) -> u8 {
    if is_stored(format) { stored } else { HOT_ID }
}

/// Converts a status for the response to a query.
pub(super) fn shown_status(found: FileStatus, format: Format) -> HdfsFileStatusProto {
    status(FileStatus { storage_policy: shown_policy(found.storage_policy, format), ..found })
}

/// Returns the flags HAS_ACL, HAS_CRYPT, HAS_EC and SNAPSHOT_ENABLED of a status.
pub(super) fn flags(has_acl: bool, is_in_zone: bool, has_ec: bool, is_snapshottable: bool) -> u32 {
    u32::from(has_acl)
        | u32::from(is_in_zone) << 1
        | u32::from(has_ec) << 2
        | u32::from(is_snapshottable) << 3
}

/// Returns what a client needs to decrypt a file; `None`: it gets the bytes as they are stored.
pub(super) fn encryption_info(found: Option<&Encryption>) -> Option<FileEncryptionInfoProto> {
    let (zone, file) = (&found?.zone, found?.file.as_ref()?);
    Some(FileEncryptionInfoProto {
        suite: zone.suite,
        crypto_protocol_version: PROTOCOL_VERSION,
        key: file.wrapped.to_vec(),
        iv: file.iv.to_vec(),
        key_name: zone.name.clone(),
        ez_key_version_name: file.version.clone(),
    })
}

pub(super) fn status(status: FileStatus) -> HdfsFileStatusProto {
    let FileStatus {
        inode,
        kind,
        name,
        length,
        permission,
        owner,
        group,
        mtime,
        atime,
        replication,
        block_size,
        children,
        has_acl,
        under_construction: _,
        is_snapshottable,
        snapshot: _,
        storage_policy,
        encryption,
        ec_policy,
    } = status;
    let kind = match kind {
        Kind::Directory => FileType::IsDir,
        Kind::File => FileType::IsFile,
    };
    HdfsFileStatusProto {
        file_type: kind.into(),
        path: name.into_bytes(),
        length,
        permission: FsPermissionProto { perm: permission.into() },
        owner,
        group,
        modification_time: mtime.cast_unsigned(),
        access_time: atime.cast_unsigned(),
        block_replication: Some(replication.into()),
        blocksize: Some(block_size),
        file_id: Some(inode),
        children_num: Some(i32::try_from(children).unwrap_or(i32::MAX)),
        storage_policy: Some(storage_policy.into()),
        file_encryption_info: encryption_info(encryption.as_deref()).map(Box::new),
        ec_policy: ec_policy.map(to_proto).map(Box::new),
        flags: Some(flags(has_acl, encryption.is_some(), ec_policy.is_some(), is_snapshottable)),
        ..HdfsFileStatusProto::default()
    }
}

pub(super) fn content_summary(summary: &ContentSummary) -> ContentSummaryProto {
    let ContentSummary { directories, files, length, space_consumed, quota, space_quota, .. } =
        summary;
    ContentSummaryProto {
        length: *length,
        file_count: *files,
        directory_count: *directories,
        quota: quota.unwrap_or(NO_QUOTA),
        space_consumed: *space_consumed,
        space_quota: space_quota.unwrap_or(NO_QUOTA),
        snapshot_length: Some(summary.in_snapshots.length),
        snapshot_file_count: Some(summary.in_snapshots.files),
        snapshot_directory_count: Some(summary.in_snapshots.directories),
        snapshot_space_consumed: Some(summary.in_snapshots.space),
        type_quota_infos: type_quotas(summary),
        erasure_coding_policy: Some(erasure_coding::name_in(summary)),
    }
}

pub(super) fn quota_usage(summary: &ContentSummary) -> QuotaUsageProto {
    QuotaUsageProto {
        file_and_directory_count: summary.files + summary.directories,
        quota: summary.quota.unwrap_or(NO_QUOTA),
        space_consumed: summary.space_consumed,
        space_quota: summary.space_quota.unwrap_or(NO_QUOTA),
        type_quota_infos: type_quotas(summary),
    }
}

pub(crate) fn storage_type(storage_type: StorageType) -> StorageTypeProto {
    match storage_type {
        StorageType::Ssd => StorageTypeProto::Ssd,
        StorageType::Disk => StorageTypeProto::Disk,
        StorageType::Archive => StorageTypeProto::Archive,
        StorageType::Provided => StorageTypeProto::Provided,
        StorageType::Nvdimm => StorageTypeProto::Nvdimm,
    }
}

/// Like HDFS, returns all storage types if any has a quota or is used.
fn type_quotas(summary: &ContentSummary) -> Option<StorageTypeQuotaInfosProto> {
    let info = |kind| StorageTypeQuotaInfoProto {
        r#type: Some(storage_type(kind).into()),
        quota: summary.type_quotas.get(kind).unwrap_or(NO_QUOTA),
        consumed: summary.consumed(kind),
    };
    (!summary.type_quotas.is_empty() || summary.consumed_by_type != [0; 5])
        .then(|| StorageTypeQuotaInfosProto { type_quota_info: StorageType::ALL.map(info).into() })
}

pub(super) fn storage_policy(policy: StoragePolicy) -> BlockStoragePolicyProto {
    let number = |kind: &StorageType| i32::from(storage_type(*kind));
    let [creation_policy, for_creation, for_replication] = storage_types(policy)
        .map(|all| StorageTypesProto { storage_types: all.iter().map(number).collect() });
    BlockStoragePolicyProto {
        policy_id: policy.id().into(),
        name: policy.name().to_owned(),
        creation_policy,
        creation_fallback_policy: Some(for_creation),
        replication_fallback_policy: Some(for_replication),
    }
}

pub(super) fn acl_entry(proto: AclEntryProto) -> AclEntry {
    AclEntry {
        scope: match proto.scope() {
            Scope::Access => AclScope::Access,
            Scope::Default => AclScope::Default,
        },
        kind: match proto.r#type() {
            Type::User => AclType::User,
            Type::Group => AclType::Group,
            Type::Mask => AclType::Mask,
            Type::Other => AclType::Other,
        },
        permission: u8::try_from(proto.permissions & 7).unwrap_or_default(),
        name: proto.name.filter(|name| !name.is_empty()),
    }
}

pub(super) fn acl_entry_proto(
    AclEntry { scope, kind, name, permission }: AclEntry,
) -> AclEntryProto {
    AclEntryProto {
        r#type: match kind {
            AclType::User => Type::User,
            AclType::Group => Type::Group,
            AclType::Mask => Type::Mask,
            AclType::Other => Type::Other,
        }
        .into(),
        scope: match scope {
            AclScope::Access => Scope::Access,
            AclScope::Default => Scope::Default,
        }
        .into(),
        permissions: permission.into(),
        name,
    }
}

pub(super) fn acl_status(status: AclStatus) -> AclStatusProto {
    let AclStatus { owner, group, permission, entries } = status;
    AclStatusProto {
        owner,
        group,
        sticky: permission & 0o1000 != 0,
        entries: entries.into_iter().map(acl_entry_proto).collect(),
        permission: Some(FsPermissionProto { perm: permission.into() }),
    }
}

pub(super) fn xattr_name(proto: XAttrProto) -> XAttrName {
    XAttrName {
        namespace: match proto.namespace() {
            Namespace::User => XAttrNamespace::User,
            Namespace::Trusted => XAttrNamespace::Trusted,
            Namespace::Security => XAttrNamespace::Security,
            Namespace::System => XAttrNamespace::System,
            Namespace::Raw => XAttrNamespace::Raw,
        },
        name: proto.name,
    }
}

pub(super) fn xattr(XAttr { name, value }: XAttr) -> XAttrProto {
    XAttrProto {
        namespace: match name.namespace {
            XAttrNamespace::User => Namespace::User,
            XAttrNamespace::Trusted => Namespace::Trusted,
            XAttrNamespace::Security => Namespace::Security,
            XAttrNamespace::System => Namespace::System,
            XAttrNamespace::Raw => Namespace::Raw,
        }
        .into(),
        name: name.name,
        value: (!value.is_empty()).then(|| value.to_vec()),
    }
}
