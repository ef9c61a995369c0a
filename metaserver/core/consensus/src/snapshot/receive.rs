//! Receives a snapshot into a separate directory.
//!
//! The length and the checksum of each file are verified. Then the state machine reads all of it,
//! because the sender's own files may be damaged. The current state does not change here.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio::fs::File;
use tokio::io::AsyncWriteExt;
use xxhash_rust::xxh3::Xxh3;

use super::Kept;
use crate::codec::VoteCode;
use crate::identity::{Identity, sync_dir};
use crate::machine::{StateMachine, Verdict, spawn_verification};
use crate::net::message::{self, FileEntry, Manifest, answer};
use crate::net::{Context, SnapshotTransfer};
use crate::space::Space;
use crate::types::SnapshotMeta;

/// Maximum number of files in a snapshot.
const MAX_FILES: usize = 100_000;

/// A snapshot that is being received. Its files are deleted if it is dropped before
/// [`Incoming::finish`].
pub struct Incoming {
    context: Arc<Context>,
    manifest: Manifest,
    meta: SnapshotMeta,
    dir: Directory,
    /// Position of the current file in the manifest.
    current: usize,
    open: Option<File>,
    /// What the directory has, by name. Files from the current one on are from earlier transfers.
    written: BTreeMap<String, Written>,
    bytes_done: u64,
}

#[derive(Default)]
struct Written {
    length: u64,
    hash: Xxh3,
}

/// Deletes the directory when dropped, unless it is `None`.
struct Directory(Option<PathBuf>);

impl Drop for Directory {
    fn drop(&mut self) {
        if let Some(path) = self.0.take()
            && let Err(error) = super::delete(&path)
        {
            let path = path.display();
            tracing::warn!(%error, %path, "could not delete an incomplete snapshot");
        }
    }
}

impl Drop for Incoming {
    fn drop(&mut self) {
        self.hide_progress();
    }
}

/// A complete and verified snapshot.
#[derive(Debug)]
pub struct Received {
    pub meta: SnapshotMeta,
    pub dir: PathBuf,
}

fn invalid(message: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message)
}

impl Incoming {
    /// Starts to receive a snapshot. Fails if it does not fit on the volume.
    pub async fn begin(context: Arc<Context>, manifest: Manifest) -> io::Result<Self> {
        let name = format!("{:016x}", rand::random::<u64>());
        let path = Identity::incoming_dir(context.identity.dir()).join(name);
        tokio::fs::create_dir_all(&path).await?;
        let dir = Directory(Some(path));
        Self::begin_in(context, manifest, dir, BTreeMap::new()).await
    }

    /// Like [`Self::begin`], but keeps the files that the new snapshot may share with this one.
    pub async fn restart(mut self, manifest: Manifest) -> io::Result<Self> {
        if let Some(mut file) = self.open.take() {
            file.flush().await?;
        }
        let context = self.context.clone();
        let dir = Directory(self.dir.0.take());
        let written = std::mem::take(&mut self.written);
        drop(self);
        Self::begin_in(context, manifest, dir, written).await
    }

    async fn begin_in(
        context: Arc<Context>,
        manifest: Manifest,
        dir: Directory,
        written: BTreeMap<String, Written>,
    ) -> io::Result<Self> {
        check_files(&manifest.files)?;
        let meta = manifest.meta()?;
        let mut incoming =
            Self { context, manifest, meta, dir, current: 0, open: None, written, bytes_done: 0 };
        incoming.delete_unusable_files().await?;
        let Self { context, manifest, meta, written, .. } = &incoming;
        let kept: u64 = written.values().map(|file| file.length).sum();
        let space_error = check_space((context.space)()?, manifest.total().saturating_sub(kept));
        context.replication_error.set(space_error.clone());
        if let Some(error) = space_error {
            return Err(io::Error::new(io::ErrorKind::StorageFull, error));
        }
        tracing::info!(snapshot = %meta, bytes = manifest.total(), kept, "receiving a snapshot");
        incoming.publish_progress();
        Ok(incoming)
    }

    async fn delete_unusable_files(&mut self) -> io::Result<()> {
        let mut unusable = std::mem::take(&mut self.written);
        for FileEntry { name, length } in &self.manifest.files {
            if unusable.get(name).is_some_and(|file| file.length <= *length) {
                self.written.extend(unusable.remove_entry(name));
            }
        }
        for name in unusable.keys() {
            tokio::fs::remove_file(self.path()?.join(name)).await?;
        }
        Ok(())
    }

    /// Returns the answer to [`message::request::SNAPSHOT_KEPT`].
    pub fn kept(&self) -> Vec<u8> {
        let kept = |file: &Written| Kept { length: file.length, checksum: file.hash.digest() };
        let files = self.manifest.files.iter().map(|entry| self.written.get(&entry.name));
        files.flat_map(|file| file.map(kept).unwrap_or_default().encode()).collect()
    }

    pub fn decode_manifest(body: &[u8]) -> io::Result<Manifest> {
        Ok(message::decode("manifest", body)?)
    }

    /// The sending leader's vote.
    pub fn vote(&self) -> VoteCode {
        self.manifest.vote
    }

    /// Lets the current file go on after its kept bytes. Otherwise it replaces them.
    pub async fn resume_file(&mut self) -> io::Result<()> {
        let name = &self.current_file()?.name;
        let Some(kept) = self.written.get(name).filter(|_| self.open.is_none()) else {
            return Err(invalid(format!("{name} cannot be resumed")));
        };
        let file = File::options().append(true).open(self.path()?.join(name)).await?;
        self.bytes_done += kept.length;
        self.open = Some(file);
        self.publish_progress();
        Ok(())
    }

    /// Appends bytes to the current file.
    pub async fn write_data(&mut self, bytes: &[u8]) -> io::Result<()> {
        let FileEntry { name, length } = self.current_file()?.clone();
        let (file, written) = self.open_file().await?;
        written.length += bytes.len() as u64;
        if written.length > length {
            return Err(invalid(format!("{name} has more than the expected {length} bytes")));
        }
        written.hash.update(bytes);
        file.write_all(bytes).await?;
        self.bytes_done += bytes.len() as u64;
        self.publish_progress();
        Ok(())
    }

    /// Verifies the current file, makes it durable and advances to the next one.
    pub async fn finish_file(&mut self, digest: &[u8]) -> io::Result<()> {
        let FileEntry { name, length } = self.current_file()?.clone();
        let (file, written) = self.open_file().await?;
        if written.length != length {
            let found = written.length;
            return Err(invalid(format!("{name} has {found} bytes instead of {length}")));
        }
        if written.hash.digest().to_be_bytes() != digest {
            return Err(invalid(format!("{name}: the checksum does not match")));
        }
        file.flush().await?;
        file.sync_all().await?;
        self.open = None;
        self.current += 1;
        Ok(())
    }

    /// Returns the check that the snapshot is intact, and contains the expected state. It only
    /// reads the files. Fails if the snapshot is incomplete.
    pub fn verification(
        &self,
        machine: Arc<dyn StateMachine>,
    ) -> io::Result<impl Future<Output = io::Result<()>> + use<>> {
        if let Some(missing) = self.manifest.files.get(self.current) {
            return Err(invalid(format!("{} was not sent", missing.name)));
        }
        Ok(verify(self.context.clone(), machine, self.path()?.to_owned(), self.meta.clone()))
    }

    /// Gives the files away. Its [`Self::verification`] must have succeeded.
    pub fn finish(mut self) -> io::Result<Received> {
        let dir = self.path()?.to_owned();
        self.dir.0 = None;
        Ok(Received { meta: self.meta.clone(), dir })
    }

    fn current_file(&self) -> io::Result<&FileEntry> {
        self.manifest
            .files
            .get(self.current)
            .ok_or_else(|| invalid("more files than in the manifest".into()))
    }

    /// Returns the current file, and creates it if needed.
    async fn open_file(&mut self) -> io::Result<(&mut File, &mut Written)> {
        let name = self.current_file()?.name.clone();
        let file = match self.open.take() {
            Some(file) => file,
            None => {
                self.written.remove(&name);
                File::create(self.path()?.join(&name)).await?
            }
        };
        Ok((self.open.insert(file), self.written.entry(name).or_default()))
    }

    fn path(&self) -> io::Result<&Path> {
        self.dir.0.as_deref().ok_or_else(|| io::Error::other("the snapshot is finished"))
    }

    pub fn hide_progress(&self) {
        self.context.transfers.set_receiving(None);
    }

    fn publish_progress(&self) {
        self.context.transfers.set_receiving(Some(SnapshotTransfer {
            bytes_done: self.bytes_done,
            bytes_total: self.manifest.total(),
            index: self.meta.last_log_id.map_or(0, |id| id.index),
        }));
    }
}

async fn verify(
    context: Arc<Context>,
    machine: Arc<dyn StateMachine>,
    path: PathBuf,
    expected: SnapshotMeta,
) -> io::Result<()> {
    let (dir, state) = (path.clone(), machine.clone());
    let verdict = spawn_verification(move |progress| state.verify_checkpoint(&dir, progress));
    if let Verdict::Damaged(reason) = verdict.await? {
        let message = format!("{}: {reason}", answer::DAMAGED);
        context.replication_error.set(Some(message.clone()));
        return Err(invalid(message));
    }
    let found = tokio::task::spawn_blocking(move || {
        sync_dir(&path)?;
        machine.inspect(&path)
    })
    .await
    .map_err(io::Error::other)??;
    if found != expected {
        return Err(invalid(format!("the snapshot contains {found}, not {expected}")));
    }
    Ok(())
}

/// Returns an error message if a snapshot of `bytes` does not fit beside the current state.
///
/// Twice the reserve must stay free. With only the reserve, the next write would stop the server,
/// and the restart would delete the snapshot.
fn check_space(space: Space, bytes: u64) -> Option<String> {
    let needed = bytes.saturating_add(space.reserve() * 2);
    (space.free < needed).then(|| {
        format!(
            "a snapshot of the leader's state does not fit: {} MiB free, {} MiB needed; enlarge \
             the volume",
            space.free >> 20,
            (needed >> 20) + 1,
        )
    })
}

/// Checks the file names, which come from the network, so that no file is outside the directory.
fn check_files(files: &[FileEntry]) -> io::Result<()> {
    if files.is_empty() || files.len() > MAX_FILES {
        return Err(invalid(format!("the snapshot has {} files", files.len())));
    }
    let mut seen = BTreeSet::new();
    for file in files {
        let plain = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'-' | b'_');
        let name = &file.name;
        if name.is_empty() || name.len() > 64 || name.starts_with('.') || !name.bytes().all(plain) {
            return Err(invalid(format!("the snapshot has a file with the invalid name {name:?}")));
        }
        if !seen.insert(name) {
            return Err(invalid(format!("the snapshot has two files named {name}")));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    use crate::codec::LogIdCode;
    use crate::net::testing::{KEY, Member, member};
    use crate::testing::words::Words;
    use crate::types::{LogId, Vote};
    use openraft::vote::RaftLeaderId;
    use xxhash_rust::xxh3::xxh3_64;

    fn id(index: u64) -> LogId {
        LogId::new(RaftLeaderId::new(1, 1), index)
    }

    /// Creates a checkpoint of a state at log index 7, and its manifest.
    fn checkpoint(from: &Member) -> (PathBuf, Manifest) {
        let machine = Words::at(id(7));
        let path = from.dir.path().join("checkpoint");
        machine.checkpoint(&path).unwrap();
        let meta = machine.inspect(&path).unwrap();
        assert_eq!(meta.last_log_id, Some(id(7)));
        let mut files: Vec<FileEntry> = std::fs::read_dir(&path)
            .unwrap()
            .map(|e| e.unwrap())
            .map(|e| FileEntry {
                name: e.file_name().into_string().unwrap(),
                length: e.metadata().unwrap().len(),
            })
            .collect();
        files.sort_by(|a, b| a.name.cmp(&b.name));
        let manifest = Manifest::new(Vote::new_committed(1, 1), &meta, files).unwrap();
        (path, manifest)
    }

    /// Sends all files after `change` has modified them, with the checksums of the originals.
    async fn transfer(
        to: &Member,
        manifest: &Manifest,
        from: &Path,
        change: impl Fn(&str, &mut Vec<u8>),
    ) -> io::Result<Received> {
        let mut incoming = Incoming::begin(to.context.clone(), manifest.clone()).await?;
        for file in &manifest.files {
            let mut bytes = std::fs::read(from.join(&file.name))?;
            let mut hash = Xxh3::new();
            hash.update(&bytes);
            change(&file.name, &mut bytes);
            for chunk in bytes.chunks(1000) {
                incoming.write_data(chunk).await?;
            }
            incoming.finish_file(&hash.digest().to_be_bytes()).await?;
        }
        finish(incoming).await
    }

    async fn finish(incoming: Incoming) -> io::Result<Received> {
        incoming.verification(Words::at(id(0)))?.await?;
        incoming.finish()
    }

    fn assert_nothing_left(to: &Member) {
        let incoming = Identity::incoming_dir(to.context.identity.dir());
        assert_eq!(std::fs::read_dir(incoming).unwrap().count(), 0);
        assert_eq!(to.context.transfers.receiving(), None);
    }

    #[tokio::test]
    async fn damaged_or_incomplete_snapshot_is_rejected_and_deleted() {
        let (from, to) = (member(KEY, None), member(KEY, None));
        let (path, manifest) = checkpoint(&from);
        let received = transfer(&to, &manifest, &path, |_, _| {}).await.unwrap();
        assert_eq!(received.meta.last_log_id, Some(id(7)));
        std::fs::remove_dir_all(received.dir).unwrap();
        assert_nothing_left(&to);

        let flipped = |name: &str, bytes: &mut Vec<u8>| {
            if name == "words" {
                bytes[100] ^= 1;
            }
        };
        let error = transfer(&to, &manifest, &path, flipped).await.unwrap_err().to_string();
        assert!(error.contains("the checksum does not match"), "{error}");
        assert_nothing_left(&to);
        let shorter = |_: &str, bytes: &mut Vec<u8>| bytes.truncate(bytes.len() / 2);
        let error = transfer(&to, &manifest, &path, shorter).await.unwrap_err().to_string();
        assert!(error.contains("bytes instead of"), "{error}");
        assert_nothing_left(&to);
        let longer = |_: &str, bytes: &mut Vec<u8>| bytes.push(0);
        let error = transfer(&to, &manifest, &path, longer).await.unwrap_err().to_string();
        assert!(error.contains("has more than"), "{error}");
        assert_nothing_left(&to);

        // A complete snapshot of another state than in the manifest.
        let mut other = with_index(&manifest, 8);
        let error = transfer(&to, &other, &path, |_, _| {}).await.unwrap_err().to_string();
        assert!(error.contains("not"), "{error}");
        assert_nothing_left(&to);

        // Without files, and with files that are not a checkpoint.
        let incoming = Incoming::begin(to.context.clone(), manifest.clone()).await.unwrap();
        let error = finish(incoming).await.unwrap_err().to_string();
        assert!(error.contains("was not sent"), "{error}");
        other.files.retain(|f| f.name != "meta");
        assert!(transfer(&to, &other, &path, |_, _| {}).await.is_err());
        assert_nothing_left(&to);
    }

    #[tokio::test]
    async fn kept_files_are_replaced_or_deleted_unless_the_sender_resumes_them() {
        let (from, to) = (member(KEY, None), member(KEY, None));
        let (path, manifest) = checkpoint(&from);
        let mut former = manifest.clone();
        former.files.insert(0, FileEntry { name: "gone".into(), length: 1 });
        let mut incoming = Incoming::begin(to.context.clone(), former.clone()).await.unwrap();
        for file in &former.files {
            let other = vec![b'x'; file.length as usize];
            incoming.write_data(&other).await.unwrap();
            incoming.finish_file(&xxh3_64(&other).to_be_bytes()).await.unwrap();
        }
        let mut incoming = incoming.restart(manifest.clone()).await.unwrap();
        for file in &manifest.files {
            let bytes = std::fs::read(path.join(&file.name)).unwrap();
            incoming.write_data(&bytes).await.unwrap();
            assert!(incoming.resume_file().await.is_err());
            incoming.finish_file(&xxh3_64(&bytes).to_be_bytes()).await.unwrap();
        }
        let received = finish(incoming).await.unwrap();
        assert_eq!(std::fs::read_dir(received.dir).unwrap().count(), manifest.files.len());
    }

    /// Changes the log index of a manifest.
    fn with_index(manifest: &Manifest, index: u64) -> Manifest {
        let mut meta = manifest.meta().unwrap();
        meta.last_log_id = Some(LogId::from(LogIdCode::from(id(index))));
        Manifest::new(manifest.vote.into(), &meta, manifest.files.clone()).unwrap()
    }

    #[tokio::test]
    async fn snapshot_that_does_not_fit_is_rejected_before_it_is_sent() {
        let space = Space { free: 300 << 20, total: 10 << 30 };
        assert_eq!(check_space(space, 100 << 20), None);
        let reason = check_space(space, 200 << 20).unwrap();
        assert!(reason.contains("300 MiB free, 393 MiB needed"), "{reason}");

        let (from, to) = (member(KEY, None), member(KEY, None));
        let (_, mut manifest) = checkpoint(&from);
        manifest.files[0].length = 1 << 60;
        let error = Incoming::begin(to.context.clone(), manifest).await.err().unwrap();
        assert_eq!(to.context.replication_error.get(), Some(error.to_string()));
        assert_nothing_left(&to);
    }

    #[test]
    fn server_keeps_running_after_the_largest_snapshot_that_fits() {
        let (free, total): (u64, u64) = (1 << 30, 10 << 30);
        let fits = |bytes: &u64| check_space(Space { free, total }, *bytes).is_none();
        let largest = (0..1024).map(|mib| mib << 20).filter(fits).max().unwrap();
        // The log grows a little meanwhile.
        let after = Space { free: free - largest - (50 << 20), total };
        assert_eq!(after.too_full(false), None);
    }

    #[test]
    fn file_names_outside_the_directory_are_rejected() {
        let entry = |name: &str| FileEntry { name: name.into(), length: 1 };
        check_files(&[entry("CURRENT"), entry("000012.sst"), entry("MANIFEST-000005")]).unwrap();
        for bad in ["", "..", ".x", "a/b", "/etc/passwd", "a\0", "ä", &"x".repeat(65)] {
            assert!(check_files(&[entry(bad)]).is_err(), "{bad:?}");
        }
        assert!(check_files(&[]).is_err());
        assert!(check_files(&[entry("a"), entry("a")]).is_err());
    }
}
