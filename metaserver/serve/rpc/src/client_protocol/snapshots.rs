//! Creates, changes and lists directory snapshots.

use metafs_frontend::Freshness;
use metafs_frontend::snapshots::{self, Listed};
use metafs_namespace::snapshots::{MAX_SNAPSHOTS, SnapshotOp};
use metafs_namespace::{Mutation, path};

use super::convert;
use crate::call::{Call, CallResult, decode, encode};
use crate::error::RpcError;
use crate::proto::hdfs::{
    AllowSnapshotRequestProto, CreateSnapshotRequestProto, CreateSnapshotResponseProto,
    DeleteSnapshotRequestProto, DisallowSnapshotRequestProto, GetSnapshotListingRequestProto,
    GetSnapshotListingResponseProto, GetSnapshottableDirListingResponseProto,
    RenameSnapshotRequestProto, SnapshotListingProto, SnapshotStatusProto,
    SnapshottableDirectoryListingProto, SnapshottableDirectoryStatusProto,
};

pub(super) async fn allow(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let path = path::normalize(decode::<AllowSnapshotRequestProto>(request)?.snapshot_root)?;
    call.set_audit_path(&path);
    call.write(Mutation::Snapshot(SnapshotOp::Allow { path })).await?;
    Ok(Vec::new())
}

pub(super) async fn disallow(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let root = path::normalize(decode::<DisallowSnapshotRequestProto>(request)?.snapshot_root)?;
    call.set_audit_path(&root);
    let mutation = call.read_active(|view, caller| snapshots::disallow(view, caller, &root));
    if let Some(mutation) = mutation.await? {
        call.write(mutation).await?;
    }
    Ok(Vec::new())
}

pub(super) async fn create(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let CreateSnapshotRequestProto { snapshot_root, snapshot_name } = decode(request)?;
    let root = path::normalize(snapshot_root)?;
    call.set_audit_path(&root);
    let mutation = snapshots::create(call.backend(), &root, snapshot_name.as_deref())?;
    let snapshot_path = snapshots::created_path(call.write_at_most_once(mutation).await?)?;
    call.set_audit_destination(&snapshot_path);
    encode(&CreateSnapshotResponseProto { snapshot_path })
}

pub(super) async fn rename(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let RenameSnapshotRequestProto {
        snapshot_root,
        snapshot_old_name: old,
        snapshot_new_name: new,
    } = decode(request)?;
    let path = path::normalize(snapshot_root)?;
    if new.is_empty() {
        return Err(RpcError::io("The new snapshot name is null or empty."));
    }
    call.set_audit_path(&snapshots::path_of(&path, &old));
    call.set_audit_destination(&snapshots::path_of(&path, &new));
    call.write_at_most_once(Mutation::Snapshot(SnapshotOp::Rename { path, old, new })).await?;
    Ok(Vec::new())
}

pub(super) async fn delete(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let DeleteSnapshotRequestProto { snapshot_root, snapshot_name: name } = decode(request)?;
    let path = path::normalize(snapshot_root)?;
    if name.is_empty() {
        return Err(RpcError::io("The snapshot name is null or empty."));
    }
    call.set_audit_path(&snapshots::path_of(&path, &name));
    call.write_at_most_once(Mutation::Snapshot(SnapshotOp::Delete { path, name })).await?;
    Ok(Vec::new())
}

/// Lists the snapshottable directories. The response is empty if no user has any.
pub(super) async fn directories(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    let freshness = Freshness::AtLeast(call.header.state_id);
    let found =
        Box::pin(snapshots::directories(call.backend(), call.client, freshness, &*call.caller()?))
            .await?;
    let entry = |Listed { parent, status, number, .. }| SnapshottableDirectoryStatusProto {
        dir_status: convert::status(status),
        snapshot_quota: MAX_SNAPSHOTS,
        snapshot_number: number,
        parent_fullpath: parent.into_bytes(),
    };
    let list = found.map(|found| SnapshottableDirectoryListingProto {
        snapshottable_dir_listing: found.into_iter().map(entry).collect(),
    });
    encode(&GetSnapshottableDirListingResponseProto { snapshottable_dir_list: list })
}

pub(super) async fn list(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let root = path::normalize(decode::<GetSnapshotListingRequestProto>(request)?.snapshot_root)?;
    call.set_audit_path(&root);
    let freshness = Freshness::AtLeast(call.header.state_id);
    let found =
        Box::pin(snapshots::list(call.backend(), call.client, freshness, &*call.caller()?, &root))
            .await?;
    let entry = |Listed { parent, status, number, is_deleted }| SnapshotStatusProto {
        dir_status: convert::status(status),
        snapshot_id: number,
        parent_fullpath: parent.into_bytes(),
        is_deleted,
    };
    let list = SnapshotListingProto { snapshot_listing: found.into_iter().map(entry).collect() };
    encode(&GetSnapshotListingResponseProto { snapshot_list: Some(list) })
}
