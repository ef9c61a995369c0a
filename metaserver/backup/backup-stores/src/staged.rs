//! A file of a directory that is being written, and what a killed writer leaves of it.
//!
//! It is `NAME#NUMBER` until it is complete, and its writer locks it. The number is random. So if
//! the file is deleted too early, its writer fails, and cannot publish the file of another.

use std::fs::{self, File, TryLockError};
use std::hash::{BuildHasher as _, RandomState};
use std::io::{self, ErrorKind, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use metafs_backup::objects::IfExists;

/// The digits of the number. Version 0.3.0 counts from 1, and locks nothing.
const DIGITS: usize = 20;
/// Where no lock tells, a file is left over if it has not changed for so long.
const ABANDONED_AFTER: Duration = Duration::from_secs(3600);

/// Deletes its file when it is dropped.
struct Temporary(PathBuf);

impl Drop for Temporary {
    fn drop(&mut self) {
        fs::remove_file(&self.0).ok();
    }
}

/// All its methods block, and so does dropping it.
pub struct Staged {
    file: File,
    temporary: Temporary,
    target: PathBuf,
}

impl Staged {
    pub fn create(root: &Path, name: &str) -> io::Result<Self> {
        let number = RandomState::new().hash_one(name);
        let path = root.join(format!("{name}#{number:0DIGITS$}"));
        let file = match if_found(File::create_new(&path))? {
            Some(file) => file,
            None => create_parents(root, name).and_then(|()| File::create_new(&path))?,
        };
        // Some file systems have no locks.
        file.try_lock().ok();
        Ok(Self { file, temporary: Temporary(path), target: root.join(name) })
    }

    pub fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.file.seek(SeekFrom::Start(offset))?;
        self.file.write_all(bytes)
    }

    /// Gives the file its name durably. Returns false if the condition fails.
    pub fn publish(self, if_exists: IfExists) -> io::Result<bool> {
        let Self { file, temporary, target } = self;
        file.sync_all()?;
        // Some network file systems rename no open file.
        drop(file);
        let named = match if_exists {
            IfExists::Fail => fs::hard_link(&temporary.0, &target),
            IfExists::Replace => fs::rename(&temporary.0, &target),
        };
        match if_found(named) {
            Ok(Some(())) => sync_parent(&target).map(|()| true),
            Ok(None) => Err(io::Error::other("the temporary file was deleted")),
            Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(false),
            Err(error) => Err(error),
        }
    }
}

pub fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

fn sync_parent(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), |parent| File::open(parent)?.sync_all())
}

/// It never creates the root, whose absence means a missing mount.
fn create_parents(root: &Path, name: &str) -> io::Result<()> {
    for (end, _) in name.match_indices('/') {
        let directory = root.join(&name[..end]);
        match fs::create_dir(&directory) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            created => created.and_then(|()| sync_parent(&directory))?,
        }
    }
    Ok(())
}

/// Deletes the files in `directory` whose writers are gone.
pub fn remove_leftovers(directory: &Path) -> io::Result<()> {
    for entry in if_found(fs::read_dir(directory))?.into_iter().flatten() {
        let entry = entry?;
        if let Some((_, number)) = entry.file_name().to_string_lossy().rsplit_once('#')
            && number.parse::<u64>().is_ok()
            && if_found(is_abandoned(&entry.path(), number.len() == DIGITS))? == Some(true)
        {
            if_found(fs::remove_file(entry.path()))?;
        }
    }
    Ok(())
}

fn is_abandoned(path: &Path, was_locked: bool) -> io::Result<bool> {
    let file = File::open(path)?;
    match file.try_lock_shared() {
        Ok(()) if was_locked => Ok(true),
        Err(TryLockError::WouldBlock) => Ok(false),
        _ => Ok(file.metadata()?.modified()?.elapsed().is_ok_and(|age| age > ABANDONED_AFTER)),
    }
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    #[test]
    fn only_the_files_of_writers_that_are_gone_are_removed() {
        let root = tempfile::tempdir().unwrap();
        let (living, directory) =
            (Staged::create(root.path(), "a/b/o").unwrap(), root.path().join("a/b"));
        let (now, old) = (SystemTime::now(), SystemTime::UNIX_EPOCH);
        for (name, time, stays) in [
            ("o#00000000000000000007", now, false),
            ("o#1", old, false),
            ("o#2", now, true),
            ("o#notes", old, true),
            ("p", old, true),
        ] {
            File::create(directory.join(name)).unwrap().set_modified(time).unwrap();
            remove_leftovers(&directory).unwrap();
            assert_eq!(directory.join(name).exists(), stays, "{name}");
        }
        assert!(living.publish(IfExists::Fail).unwrap());
    }
}
