//! A state machine for tests: the set of all commands so far.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use bytes::Bytes;
use openraft::EntryPayload;
use parking_lot::{Condvar, Mutex};

use super::cluster::TIMEOUT;
use crate::codec::{self, LogIdCode, MembershipCode};
use crate::identity::Identity;
use crate::machine::{Observers, OnProgress, Pace, StateMachine, Verdict};
use crate::types::{Entry, LogId, Outcome, SnapshotMeta, StoredMembership};
use crate::volume::Volume;

type Content = (SnapshotMeta, BTreeSet<Bytes>);

#[derive(Default)]
pub struct Words {
    dir: PathBuf,
    content: Mutex<Content>,
    is_stalled: Mutex<bool>,
    resumed: Condvar,
}

impl Words {
    pub fn open(volume: &Volume) -> Arc<Self> {
        let dir = Identity::state_dir(volume.identity.dir());
        let content = Mutex::new(load(&dir).unwrap_or_default());
        Arc::new(Self { dir, content, ..Self::default() })
    }

    /// Returns a state with one long word, and without a volume.
    pub fn at(last: LogId) -> Arc<Self> {
        let meta = SnapshotMeta { last_log_id: Some(last), ..SnapshotMeta::default() };
        let content = Mutex::new((meta, [vec![7; 5000].into()].into()));
        Arc::new(Self { content, ..Self::default() })
    }

    pub fn all(&self) -> BTreeSet<Bytes> {
        self.content.lock().1.clone()
    }

    /// Stops the apply thread, or lets it continue.
    pub fn set_stalled(&self, is_stalled: bool) {
        *self.is_stalled.lock() = is_stalled;
        self.resumed.notify_all();
    }

    fn save(&self, dir: &Path) -> io::Result<SnapshotMeta> {
        let (meta, words) = &*self.content.lock();
        let code =
            (meta.last_log_id.map(LogIdCode::from), MembershipCode::from(&meta.last_membership));
        fs::write(dir.join("words"), codec::encode("words", words)?)?;
        fs::write(dir.join("meta"), codec::encode("meta", &code)?)?;
        Ok(meta.clone())
    }
}

fn load(dir: &Path) -> io::Result<Content> {
    let (last, members): (Option<LogIdCode>, MembershipCode) =
        codec::decode("meta", &fs::read(dir.join("meta"))?)?;
    let meta =
        SnapshotMeta { last_log_id: last.map(LogId::from), last_membership: members.try_into()? };
    Ok((meta, codec::decode("words", &fs::read(dir.join("words"))?)?))
}

impl StateMachine for Words {
    /// The reply to a command is the command itself.
    fn apply(&self, entries: &[Entry], pace: Pace<'_>) -> io::Result<Vec<Outcome>> {
        let mut is_stalled = self.is_stalled.lock();
        if *is_stalled && matches!(pace, Pace::Short(_)) {
            return Ok(Vec::new());
        }
        // A test that fails during a stall waits for this thread.
        let stall = self.resumed.wait_while_for(&mut is_stalled, |is_stalled| *is_stalled, TIMEOUT);
        assert!(!stall.timed_out(), "the stall has not ended");
        let (meta, words) = &mut *self.content.lock();
        let apply = |entry: &Entry| -> Outcome {
            meta.last_log_id = Some(entry.log_id);
            if let EntryPayload::Membership(members) = &entry.payload {
                meta.last_membership = StoredMembership::new(meta.last_log_id, members.clone());
            }
            let EntryPayload::Normal(command) = &entry.payload else { return None };
            words.insert(command.0.clone());
            Some(Box::new(command.0.clone()))
        };
        Ok(entries.iter().map(apply).collect())
    }

    fn meta(&self) -> SnapshotMeta {
        self.content.lock().0.clone()
    }

    fn last_applied(&self) -> Option<LogId> {
        self.content.lock().0.last_log_id
    }

    fn observers(&self) -> Option<Observers> {
        self.content.lock().1.first().map(|_| Observers::default())
    }

    fn flush(&self) -> io::Result<SnapshotMeta> {
        self.save(&self.dir)
    }

    fn checkpoint(&self, dir: &Path) -> io::Result<()> {
        fs::create_dir(dir)?;
        self.save(dir).map(drop)
    }

    fn checkpoint_bytes(&self) -> u64 {
        self.content.lock().1.iter().map(|word| word.len() as u64).sum()
    }

    fn inspect(&self, dir: &Path) -> io::Result<SnapshotMeta> {
        Ok(load(dir)?.0)
    }

    fn verify_checkpoint(&self, dir: &Path, _: OnProgress<'_>) -> io::Result<Verdict> {
        Ok(load(dir).map_or_else(|error| Verdict::Damaged(error.to_string()), |_| Verdict::Intact))
    }

    fn verify(&self, progress: OnProgress<'_>) -> io::Result<Verdict> {
        self.flush()?;
        self.verify_checkpoint(&self.dir, progress)
    }

    fn install(&self, dir: &Path, _: &SnapshotMeta) -> io::Result<()> {
        *self.content.lock() = load(dir)?;
        self.flush().map(drop)
    }

    fn close(&self) {}
}
