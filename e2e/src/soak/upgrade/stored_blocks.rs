//! Watches the directory of the block backup.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, ensure};

use crate::cluster::Cluster;
use crate::wait::eventually;

pub const BACKUP_TIMEOUT: Duration = Duration::from_secs(180);

/// For each block id and range, the objects of all eras and lines, with the times of their writes.
type Pieces = BTreeMap<(String, String), BTreeMap<PathBuf, SystemTime>>;

pub struct StoredBlocks {
    directory: PathBuf,
    known: Pieces,
}

impl StoredBlocks {
    pub fn new(directory: PathBuf) -> Self {
        Self { directory, known: Pieces::new() }
    }

    /// Waits for all uploads, which must add at least `added` pieces. The pieces of earlier calls
    /// must be untouched. A kill may repeat the upload of a later one, whose mark it has prevented.
    pub async fn check(&mut self, cluster: &Cluster, added: usize) -> anyhow::Result<()> {
        let expected = self.known.len() + added;
        let found = eventually("the upload of all blocks", BACKUP_TIMEOUT, async || {
            let before = list(&self.directory)?;
            let blocks = cluster.backup_status().await?.blocks.context("no block backup")?;
            // Reads from the store must not hide a loss of replicas.
            let pending = blocks.waiting_blocks + blocks.damaged_blocks + blocks.only_in_store;
            ensure!(blocks.synced && !blocks.counting && pending == 0, "{blocks:?}");
            ensure!(before.len() >= expected, "{} of {expected} pieces are stored", before.len());
            Ok((before == list(&self.directory)?).then_some(before))
        })
        .await?;
        for (piece, before) in &self.known {
            let after = found.get(piece);
            ensure!(
                after == Some(before),
                "uploaded again or deleted: {before:?} became {after:?}"
            );
        }
        self.known = found;
        Ok(())
    }
}

fn list(root: &Path) -> anyhow::Result<Pieces> {
    let (mut pieces, mut directories) = (Pieces::new(), vec![root.to_owned()]);
    while let Some(directory) = directories.pop() {
        for entry in std::fs::read_dir(directory)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let parts = Vec::from_iter(name.split('-'));
            if entry.file_type()?.is_dir() {
                directories.push(entry.path());
            } else if let [id, _line, range] = parts[..]
                && parts.iter().all(|part| part.parse::<u128>().is_ok())
            {
                let objects = pieces.entry((id.to_owned(), range.to_owned())).or_default();
                objects.insert(entry.path(), entry.metadata()?.modified()?);
            }
        }
    }
    Ok(pieces)
}
