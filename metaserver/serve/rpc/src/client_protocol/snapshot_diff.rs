//! Compares snapshots: in one response, or in pages.

use metafs_frontend::Freshness;
use metafs_frontend::snapshots::diff::{Diff, ListingEntry, Report};
use metafs_frontend::snapshots::path_of;
use metafs_namespace::path;
use metafs_namespace::snapshots::Change;

use crate::call::{Call, CallResult, decode, encode};
use crate::error::RpcError;
use crate::proto::hdfs::{
    GetSnapshotDiffReportListingRequestProto, GetSnapshotDiffReportListingResponseProto,
    GetSnapshotDiffReportRequestProto, GetSnapshotDiffReportResponseProto,
    SnapshotDiffReportCursorProto, SnapshotDiffReportEntryProto,
    SnapshotDiffReportListingEntryProto, SnapshotDiffReportListingProto, SnapshotDiffReportProto,
};

/// Normalizes the path of a diff, and sets what the audit log shows.
fn diff_path(call: &mut Call<'_>, given: &str, from: &str, to: &str) -> Result<String, RpcError> {
    let path = path::normalize(given)?;
    call.set_audit_path(&path_of(&path, from));
    call.set_audit_destination(&path_of(&path, to));
    Ok(path)
}

pub(super) async fn report(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetSnapshotDiffReportRequestProto { snapshot_root, from_snapshot, to_snapshot } =
        decode(request)?;
    let (from, to) = (&from_snapshot, &to_snapshot);
    let path = &diff_path(call, &snapshot_root, from, to)?;
    let (freshness, caller) = (Freshness::AtLeast(call.header.state_id), &*call.caller()?);
    let diff =
        Diff { backend: call.backend(), client: call.client, freshness, caller, path, from, to };
    let Report { root, changes } = Box::pin(diff.report()).await?;
    let entry = |Change { kind, path, target, .. }| SnapshotDiffReportEntryProto {
        fullpath: path.into_bytes(),
        modification_label: kind.label().to_owned(),
        target_path: target.map(String::into_bytes),
    };
    let diff_report = SnapshotDiffReportProto {
        snapshot_root: root,
        from_snapshot,
        to_snapshot,
        diff_report_entries: changes.into_iter().map(entry).collect(),
    };
    encode(&GetSnapshotDiffReportResponseProto { diff_report })
}

/// Returns a page. Clients pass its cursor back until that has an empty path and the index -1.
pub(super) async fn listing(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetSnapshotDiffReportListingRequestProto {
        snapshot_root,
        from_snapshot,
        to_snapshot,
        cursor,
    } = decode(request)?;
    let (from, to) = (&from_snapshot, &to_snapshot);
    let path = &diff_path(call, &snapshot_root, from, to)?;
    let start = cursor.unwrap_or_default().start_path;
    let start = String::from_utf8_lossy(&start);
    let (freshness, caller) = (Freshness::AtLeast(call.header.state_id), &*call.caller()?);
    let diff =
        Diff { backend: call.backend(), client: call.client, freshness, caller, path, from, to };
    let page = Box::pin(diff.listing(&start, call.server.limits.list_page)).await?;
    let diff_report = SnapshotDiffReportListingProto {
        modified_entries: page.modified.into_iter().map(listing_entry).collect(),
        created_entries: page.created.into_iter().map(listing_entry).collect(),
        deleted_entries: page.deleted.into_iter().map(listing_entry).collect(),
        is_from_earlier: page.is_from_earlier,
        cursor: Some(SnapshotDiffReportCursorProto { start_path: page.cursor.into(), index: -1 }),
    };
    encode(&GetSnapshotDiffReportListingResponseProto { diff_report })
}

fn listing_entry(entry: ListingEntry) -> SnapshotDiffReportListingEntryProto {
    SnapshotDiffReportListingEntryProto {
        fullpath: entry.path.into_bytes(),
        dir_id: entry.directory,
        is_reference: entry.is_reference,
        target_path: entry.target.map(String::into_bytes),
        file_id: Some(entry.inode),
    }
}
