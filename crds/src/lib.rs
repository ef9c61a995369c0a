//! The Kubernetes API of metafs: the Rust types of group `metafs.dev`, version `v1alpha1`, and the
//! generator of the CustomResourceDefinition.
//!
//! Schema, defaults, CEL rules, printer columns and the texts of `kubectl explain` all come from
//! the types in [`spec`] and [`status`]. [`definition`] completes the schema. Only the operator
//! uses these types.

#![warn(missing_docs)]

pub mod definition;
pub mod quantity;
pub mod reference;
pub mod spec;
pub mod status;

pub use spec::{
    Access, CredentialsSecret, DataNodeStorage, DataNodes, Defaults, ExistingBackup,
    ImagePullPolicy, Leases, Limits, MetadataCluster, MetadataClusterSpec, ObserverReads,
    OnRecovered, Permissions, Raft, Scheduling, Storage, Tablestore, TablestoreMode, User,
    VolumeRetention,
};
pub use status::{
    BackfillStatus, BackupOwner, BackupSummary, DataNodeStatus, DataNodesStatus, ForcedRole,
    MemberRole, MemberStatus, MetadataClusterStatus, RecoveryState, RecoveryStatus,
    TablestoreStatus, condition,
};

/// API group of all resources, and prefix of the project's own labels and annotations.
pub const GROUP: &str = "metafs.dev";

/// Annotation that names the installation of the operator that manages a MetadataCluster, as
/// NAMESPACE/NAME of the installation's Lease.
///
/// The first operator that sees the resource writes it, and all others leave the resource alone.
/// The StatefulSets have the annotation too.
pub const OPERATOR_ANNOTATION: &str = "metafs.dev/operator";

/// Annotation that resets forced roles: the operator gives all members the roles that the resource
/// declares, and removes the annotation. Its value does not matter.
pub const RESTORE_ROLES_ANNOTATION: &str = "metafs.dev/restore-roles";
