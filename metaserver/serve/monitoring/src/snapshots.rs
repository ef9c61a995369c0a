//! The attributes about directory snapshots.

use metafs_frontend::Backend;
use metafs_namespace::snapshots::{DOT_SNAPSHOT, MAX_SNAPSHOTS, SnapshotCounts, Snapshottable};
use metafs_namespace::{Caller, path};
use serde_json::{Value, json};

/// Limit of each list, because every request for beans reads them.
const MAX_LISTED: usize = 1000;
/// Limit of the paths in each list.
const MAX_BYTES: usize = 1 << 20;

/// The lists of the bean `SnapshotInfo`.
pub struct SnapshotLists(pub(crate) Value);

impl SnapshotLists {
    /// Reads the first directories and snapshots. `None`: the server cannot read its namespace.
    pub fn read(backend: &dyn Backend) -> Option<Self> {
        let superuser = Caller { user: String::new(), groups: Vec::new(), superuser: true };
        let (mut roots, mut next, mut bytes) = (Vec::new(), Some(0), 0);
        while let Some(start) = next.filter(|_| roots.len() < MAX_LISTED && bytes < MAX_BYTES) {
            let (found, more) =
                backend.peek(|view| Ok(view.snapshottable_from(&superuser, start)?))?;
            bytes += found.iter().map(|root| root.path.len()).sum::<usize>();
            roots.extend(found);
            next = more;
        }
        roots.truncate(MAX_LISTED);
        roots.sort_by(|a, b| path::split(&a.path).cmp(&path::split(&b.path)));
        let (mut snapshots, mut free) = (Vec::new(), MAX_BYTES);
        for root in roots.iter().filter(|root| root.snapshots > 0) {
            let room = MAX_LISTED.saturating_sub(snapshots.len()).min(free / root.path.len());
            let found = backend.peek(|view| view.snapshots(&superuser, &root.path, "", room));
            let directory = path::join(&root.path, DOT_SNAPSHOT);
            snapshots.extend(found.into_iter().flatten().map(|listed| {
                free -= root.path.len();
                json!({
                    "modificationTime": listed.snapshot.time_ms,
                    "snapshotDirectory": path::join(&directory, &listed.snapshot.name),
                    "snapshotID": listed.snapshot.id,
                    "status": if listed.snapshot.is_deleted { "DELETED" } else { "ACTIVE" },
                })
            }));
        }
        let directories = Vec::from_iter(roots.iter().map(directory));
        Some(Self(json!({"SnapshottableDirectories": directories, "Snapshots": snapshots})))
    }
}

fn directory(Snapshottable { path, status, snapshots, .. }: &Snapshottable) -> Value {
    json!({
        "group": *status.group,
        "modificationTime": status.mtime,
        "owner": *status.owner,
        "path": path,
        // A NameNode shows the octal digits as a decimal number.
        "permission": format!("{:o}", status.permission).parse::<u32>().ok(),
        "snapshotNumber": snapshots,
        "snapshotQuota": MAX_SNAPSHOTS,
    })
}

/// The attributes of `FSNamesystem`, which `FSNamesystemState` has as text.
pub(crate) fn counts(counts: SnapshotCounts) -> Value {
    json!({"SnapshottableDirectories": counts.directories, "Snapshots": counts.snapshots})
}
