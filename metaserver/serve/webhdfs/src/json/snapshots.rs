//! The documents about directory snapshots.

use metafs_frontend::snapshots::diff::{ListingEntry, ListingPage, Report};
use metafs_frontend::snapshots::{Listed, path_of};
use metafs_namespace::snapshots::{ChangeKind, MAX_SNAPSHOTS};
use serde::Serialize;

use super::{Status, single};

/// GETSNAPSHOTTABLEDIRECTORYLIST.
pub(crate) fn directories(found: Option<&[Listed]>) -> Vec<u8> {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Directory<'a> {
        dir_status: Status<'a>,
        parent_full_path: &'a str,
        snapshot_number: u32,
        snapshot_quota: u32,
    }
    let list =
        found.unwrap_or_default().iter().map(|Listed { parent, status, number, .. }| Directory {
            dir_status: Status::of(status),
            parent_full_path: parent,
            snapshot_number: *number,
            snapshot_quota: MAX_SNAPSHOTS,
        });
    single("SnapshottableDirectoryList", &found.map(|_| Vec::from_iter(list)))
}

/// GETSNAPSHOTLIST.
pub(crate) fn list(found: &[Listed]) -> Vec<u8> {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Snapshot<'a> {
        deletion_status: &'a str,
        dir_status: Status<'a>,
        full_path: String,
        #[serde(rename = "snapshotID")]
        id: u32,
    }
    let list = found.iter().map(|Listed { parent, status, number, is_deleted }| Snapshot {
        deletion_status: if *is_deleted { "DELETED" } else { "ACTIVE" },
        dir_status: Status::of(status),
        full_path: path_of(parent, &status.name),
        id: *number,
    });
    single("SnapshotList", &Vec::from_iter(list))
}

/// GETSNAPSHOTDIFF.
pub(crate) fn report(report: &Report, from_snapshot: &str, to_snapshot: &str) -> Vec<u8> {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Entry<'a> {
        source_path: &'a str,
        #[serde(skip_serializing_if = "Option::is_none")]
        target_path: Option<&'a str>,
        #[serde(rename = "type")]
        kind: &'a str,
    }
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Document<'a> {
        diff_list: Vec<Entry<'a>>,
        from_snapshot: &'a str,
        snapshot_root: &'a str,
        to_snapshot: &'a str,
    }
    let entries = report.changes.iter().map(|change| Entry {
        source_path: &change.path,
        target_path: change.target.as_deref(),
        kind: match change.kind {
            ChangeKind::Modified => "MODIFY",
            ChangeKind::Created => "CREATE",
            ChangeKind::Deleted => "DELETE",
            ChangeKind::Renamed => "RENAME",
        },
    });
    let (diff_list, snapshot_root) = (entries.collect(), &report.root);
    single("SnapshotDiffReport", &Document { diff_list, from_snapshot, snapshot_root, to_snapshot })
}

/// GETSNAPSHOTDIFFLISTING.
pub(crate) fn listing(page: &ListingPage) -> Vec<u8> {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Entry<'a> {
        dir_id: u64,
        file_id: u64,
        is_reference: bool,
        source_path: &'a str,
        #[serde(skip_serializing_if = "Option::is_none")]
        target_path: Option<&'a str>,
    }
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Document<'a> {
        create_list: Vec<Entry<'a>>,
        delete_list: Vec<Entry<'a>>,
        is_from_earlier: bool,
        last_index: i32,
        last_path: &'a str,
        modify_list: Vec<Entry<'a>>,
    }
    fn entry(entry: &ListingEntry) -> Entry<'_> {
        Entry {
            dir_id: entry.directory,
            file_id: entry.inode,
            is_reference: entry.is_reference,
            source_path: &entry.path,
            target_path: entry.target.as_deref(),
        }
    }
    let document = Document {
        create_list: page.created.iter().map(entry).collect(),
        delete_list: page.deleted.iter().map(entry).collect(),
        is_from_earlier: page.is_from_earlier,
        last_index: -1,
        last_path: &page.cursor,
        modify_list: page.modified.iter().map(entry).collect(),
    };
    single("SnapshotDiffReportListing", &document)
}
