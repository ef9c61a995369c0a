//! Verifies the store, and keeps a damaged one usable.

use std::sync::atomic::{AtomicU64, Ordering};
use std::{fs, io};

use metafs_consensus::identity::Identity;
use metafs_consensus::{OnProgress, Space, Verdict};
use metafs_namespace::{Command, RowsError};

use super::Store;
use super::read_ahead::rehearse;
use crate::disk::OnMiss;
use crate::{damage, database, verify};

impl Store {
    /// Why the rows on disk are known to be damaged. It waits for no batch.
    pub fn damage(&self) -> Option<String> {
        self.damage.reason().or_else(|| self.stalled.get().cloned())
    }

    /// Ignores all further entries, so that a member that cannot apply them still stores and votes.
    ///
    /// The applied index stays, so the log keeps them. No client may read these rows any more.
    pub fn stall(&self, damage: String) {
        let _ = self.stalled.set(damage);
    }

    /// Gives a new volume on the same file system these rows, with their known damage. Blocks.
    pub fn copy_to(&self, volume: &Identity) -> io::Result<()> {
        let target = Identity::state_dir(volume.dir()).join(database::directory_name(0));
        self.link_files(&target)?;
        self.damage.reason().map_or(Ok(()), |reason| damage::save_reason(&target, &reason))
    }

    /// Reads the rows that `command` needs now, without the cache of rows. Changes nothing.
    pub fn check_readable(&self, command: &Command) -> Result<(), RowsError> {
        self.with_version(OnMiss::Load, |cached| rehearse(&cached.rows, command))
    }

    /// Reads all rows from the files, and remembers damage. Blocks, but not the state machine.
    ///
    /// With `may_forget`, earlier damage is forgotten if the rows are intact.
    pub fn verify_database(
        &self,
        may_forget: bool,
        progress: OnProgress<'_>,
    ) -> io::Result<Verdict> {
        static NUMBER: AtomicU64 = AtomicU64::new(0);
        let name = format!("verify-{}", NUMBER.fetch_add(1, Ordering::Relaxed));
        let dir = Identity::snapshots_dir(self.volume.identity.dir()).join(name);
        let was_damaged = self.damage().is_some();
        let database = self.link_files(&dir)?;
        // The checkpoint keeps files that compactions replace meanwhile.
        let verdict = verify::checkpoint(&dir, &mut |rows| match Space::of(&dir)
            .ok()
            .and_then(|space| space.too_full(true))
        {
            Some(reason) => Err(io::Error::new(io::ErrorKind::StorageFull, reason)),
            None => progress(rows),
        });
        if let Err(error) = fs::remove_dir_all(&dir) {
            tracing::warn!(%error, path = %dir.display(), "could not delete a checkpoint");
        }
        let db = database.db();
        match verdict? {
            Verdict::Damaged(reason) => {
                // Names the file itself in place of its deleted link.
                let reason = reason.replace(&*dir.to_string_lossy(), &db.path().to_string_lossy());
                self.damage.record(db, &reason);
                return Ok(Verdict::Damaged(reason));
            }
            Verdict::Intact if may_forget && was_damaged => self.damage.forget(db)?,
            Verdict::Intact => {}
        }
        Ok(Verdict::Intact)
    }
}
