//! Finds the paths that a lost block has besides that of its live file.

use std::collections::{BTreeMap, BTreeSet};

use crate::blocks::FileBlock;
use crate::blocks::scan::scan_while;
use crate::path::resolve::Committed;
use crate::snapshots::SnapshotRef;
use crate::snapshots::covers::{CoverFinder, newest_below};
use crate::snapshots::versions::Version;
use crate::undelete::kept_trees;
use crate::{Rows, RowsError, View, keys, path};

/// Deletions that are read at a time.
const DELETIONS: usize = 1024;

/// A file in a snapshot that lacks bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotLoss {
    pub path: String,
    pub lost_bytes: u64,
}

impl<R: Rows + ?Sized> View<'_, R> {
    /// Finds the snapshots that need more of some blocks of `file` than the given numbers of bytes.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn snapshot_losses(
        &self,
        file: u64,
        blocks: &[(&FileBlock, u64)],
    ) -> Result<Vec<SnapshotLoss>, RowsError> {
        let (tree, mut found) = (&mut Committed(self.rows), Vec::new());
        if self.snapshot_counts()?.snapshots == 0 {
            return Ok(found);
        }
        let kept = BTreeMap::from_iter(blocks.iter().map(|(row, kept)| (row.block.id, *kept)));
        let holds = blocks.iter().flat_map(|(row, _)| row.holds());
        let mut places = BTreeSet::from_iter(holds.map(|hold| (hold.root, hold.file)));
        places
            .extend(CoverFinder::default().find(tree, file)?.iter().map(|(_, at)| (at.root, file)));
        for (root, file) in places {
            let (prefix, mut until) = (keys::block_prefix(file), u32::MAX);
            while let Some(snapshot) =
                newest_below(tree, root, until)?.filter(|it| it.horizon > file)
            {
                until = snapshot.id;
                let at = SnapshotRef { root, id: until };
                let Some(path) = self.path_in(at, file)? else { continue };
                let (rows, mut lost_bytes) =
                    (Version { rows: self.rows, snapshot: Some(at) }, 0_u64);
                scan_while(&rows, &prefix, &prefix, |key, value| {
                    let FileBlock { block, .. } = keys::decode(key, value)?;
                    let lost = kept.get(&block.id).map(|kept| block.length.saturating_sub(*kept));
                    lost_bytes = lost_bytes.saturating_add(lost.unwrap_or(0));
                    Ok(true)
                })?;
                found.extend((lost_bytes > 0).then_some(SnapshotLoss { path, lost_bytes }));
            }
        }
        Ok(found)
    }

    /// Returns the id of the deletion and the former path of those `files` that are kept.
    ///
    /// No row leads from a tree to its deletion, so it may read all deletions.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn kept_paths(&self, files: &[u64]) -> Result<BTreeMap<u64, (u64, String)>, RowsError> {
        let (mut tops, mut found) = (BTreeMap::<u64, Vec<_>>::new(), BTreeMap::new());
        for file in files {
            if let Some(part) = kept_trees::find_by_id(&mut Committed(self.rows), *file)? {
                let top = part.above.first().unwrap_or(&part.inode).id;
                tops.entry(top).or_default().push(part);
            }
        }
        let mut next = Some(self.kept_totals()?.released_id + 1);
        while let Some(start) = next.take().filter(|_| !tops.is_empty()) {
            for (id, deletion) in self.deletions(start, u64::MAX, DELETIONS)? {
                next = Some(id + 1);
                for part in tops.remove(&deletion.inode).unwrap_or_default() {
                    let below = part.above.iter().chain([&part.inode]).skip(1);
                    let path = below
                        .fold(deletion.path.clone(), |above, own| path::join(&above, &own.name));
                    found.insert(part.inode.id, (id, path));
                }
            }
        }
        Ok(found)
    }
}
