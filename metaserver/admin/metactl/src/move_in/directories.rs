//! Finds the directories of a NameNode for `seal` and `unseal`, and their last edit.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use metafs_hdfs_storage::configuration::Directories;
use metafs_hdfs_storage::directory::NameDirectory;
use metafs_hdfs_storage::edits;

/// Leaves out the directories that a person has declared `lost`. One sealed directory is enough to
/// keep a NameNode from starting.
pub(super) fn without(mut all: Directories, lost: &[PathBuf]) -> anyhow::Result<Directories> {
    for path in lost {
        let shown = path.display();
        let is_own = all.name.contains(path) || all.edits.contains(path);
        ensure!(is_own, "{shown} is not a directory in the configuration of this NameNode");
        ensure!(
            NameDirectory::open(path).is_err(),
            "{shown} is not lost, and may contain the last edits. If its disk is failing, run \
             `metactl move-in follow --once` on it, and unmount it"
        );
    }
    for paths in [&mut all.name, &mut all.edits] {
        paths.retain(|path| !lost.contains(path));
    }
    let has_edits = !all.edits.is_empty() || !all.shared_edits.is_empty();
    ensure!(
        lost.is_empty() || (has_edits && !all.name.is_empty()),
        "a directory with images and one with edits must remain. For a standby that has lost all \
         of them, pass --gone"
    );
    Ok(all)
}

/// Opens each local directory once.
pub(super) fn open(all: &Directories) -> anyhow::Result<Vec<NameDirectory>> {
    let mut distinct = BTreeMap::new();
    for path in all.name.iter().chain(&all.edits) {
        let directory = NameDirectory::open(path).with_context(|| {
            format!(
                "cannot open a directory of the NameNode (if the NameNode has run on without it, \
                 pass --lost-dir {})",
                path.display()
            )
        })?;
        distinct.insert(directory.root().to_owned(), directory);
    }
    Ok(distinct.into_values().collect())
}

/// Returns the last transaction of which a directory has any trace.
pub(super) fn last_txid(directory: &NameDirectory) -> anyhow::Result<u64> {
    let image = directory.images()?.last().map(|image| image.txid);
    let stored = edits::last_txid(&directory.current())?.max(image);
    Ok(directory.seen_txid()?.max(stored.unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unreadable_directory_can_be_left_out_and_edits_must_remain() {
        let root = tempfile::tempdir().unwrap();
        let (good, gone) = (root.path().to_owned(), root.path().join("gone"));
        let version = "blockpoolID=BP-1\ncTime=2\nclusterID=C\nlayoutVersion=-67\nnamespaceID=7\n\
                       storageType=NAME_NODE\n";
        std::fs::write(good.join("VERSION"), version).unwrap();
        let opened = |edits: &PathBuf, lost: Option<&PathBuf>| {
            let (name, edits) = (vec![good.clone(), gone.clone()], vec![edits.clone()]);
            let all = Directories { name, edits, required_edits: vec![], shared_edits: vec![] };
            open(&without(all, lost.cloned().as_slice())?)
        };
        assert_eq!(opened(&good, Some(&gone)).unwrap().len(), 1);
        for (edits, lost, expected) in [
            (&good, None, "pass --lost-dir"),
            (&good, Some(&good), "is not lost"),
            (&good, Some(&good.join("other")), "is not a directory in"),
            (&gone, Some(&gone), "must remain"),
        ] {
            let error = opened(edits, lost).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
