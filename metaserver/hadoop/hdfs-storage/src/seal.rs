//! Seals the directories of a NameNode, so that it cannot start.
//!
//! A NameNode that runs after the takeover has DataNodes delete all newer blocks. A sealed `VERSION`
//! has a layout version from the far future, with which every NameNode exits. A comment in the file
//! keeps the real one.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};

use rustix::fs::{FlockOperation, fcntl_lock};
use rustix::io::Errno;
use rustix::process::{FlockType, fcntl_getlk};

use crate::directory::NameDirectory;

pub(crate) const LAYOUT: &str = "layoutVersion=";
pub(crate) const SEALED: &str = "layoutVersion=-2147483648";
/// The real layout version and the NameNode follow.
const COMMENT: &str = "#Sealed by metactl move-in seal: ";

#[derive(Debug, thiserror::Error)]
pub enum SealError {
    #[error("{}: a NameNode still runs on this directory. Stop it first", .0.display())]
    InUse(PathBuf),
    #[error("{}: this directory is sealed as that of the NameNode {name}", path.display())]
    OfAnother { path: PathBuf, name: String },
    #[error("{}: it has no layoutVersion, or its seal was edited", .0.display())]
    Invalid(PathBuf),
    #[error("{}: {error}", path.display())]
    Io { path: PathBuf, error: io::Error },
}

fn failed(path: &Path) -> impl Fn(io::Error) -> SealError {
    move |error| SealError::Io { path: path.to_owned(), error }
}

const LOCK: &str = "in_use.lock";

/// Whether a directory was sealed when it was opened.
pub fn is_sealed(directory: &NameDirectory) -> bool {
    directory.version.layout == i32::MIN
}

/// Whether no NameNode runs on a directory. It takes no lock, which could keep one from starting.
///
/// It is false if that is unknown, as for shared edits: those have neither a lock nor images.
pub fn is_abandoned(directory: &NameDirectory) -> bool {
    match File::open(directory.root().join(LOCK)) {
        Ok(lock) => matches!(fcntl_getlk(&lock, &FlockType::WriteLock.into()), Ok(None)),
        Err(error) => error.kind() == io::ErrorKind::NotFound && directory.newest_image().is_ok(),
    }
}

/// A directory on which no NameNode runs, and none can start while this exists.
///
/// A process must lock each directory only once: the locks of `fcntl` belong to the process.
#[derive(Debug)]
pub struct Locked {
    version: PathBuf,
    _lock: File,
    /// The file of the lock, if it is new. The NameNode's user may not be allowed to open it.
    created: Option<PathBuf>,
}

impl Locked {
    /// Takes the lock of the NameNode.
    ///
    /// # Errors
    /// A NameNode has it, or the directory is not writable.
    pub fn new(directory: &NameDirectory) -> Result<Self, SealError> {
        let path = directory.root().join(LOCK);
        let (opened, created) = match File::create_new(&path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                (File::options().read(true).write(true).open(&path), None)
            }
            opened => (opened, Some(path.clone())),
        };
        let lock = opened.map_err(failed(&path))?;
        // Java locks with `fcntl`. `flock`, and so `File::lock`, would succeed beside it.
        match fcntl_lock(&lock, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => {
                Ok(Self { version: directory.current().join("VERSION"), _lock: lock, created })
            }
            Err(Errno::AGAIN | Errno::ACCESS) => Err(SealError::InUse(directory.root().to_owned())),
            Err(error) => Err(failed(&path)(error.into())),
        }
    }

    /// Checks that the directory is not sealed as that of another NameNode.
    ///
    /// # Errors
    /// It is, or its `VERSION` is invalid.
    pub fn check_owner(&self, name_node: &str) -> Result<(), SealError> {
        self.unsealed_text(name_node).map(drop)
    }

    /// Seals the directory durably. Repeating it changes nothing.
    ///
    /// # Errors
    /// As [`Self::check_owner`]; the file cannot be written.
    pub fn seal(&self, name_node: &str) -> Result<(), SealError> {
        let text = self.unsealed_text(name_node)?;
        let seal = |line: &str| match line.strip_prefix(LAYOUT) {
            Some(layout) => format!("{COMMENT}{layout} {}\n{SEALED}\n", name_node.escape_default()),
            None => format!("{line}\n"),
        };
        self.replace(&text.lines().map(seal).collect::<String>()).map_err(failed(&self.version))
    }

    /// Takes the seal off. Returns whether there was one.
    ///
    /// # Errors
    /// As [`Self::seal`].
    pub fn unseal(&self, name_node: &str) -> Result<bool, SealError> {
        let before = fs::read_to_string(&self.version).map_err(failed(&self.version))?;
        self.replace(&self.unsealed_text(name_node)?).map_err(failed(&self.version))?;
        Ok(before.contains(SEALED))
    }

    /// Returns `VERSION` as the NameNode has written it.
    fn unsealed_text(&self, name_node: &str) -> Result<String, SealError> {
        let text = fs::read_to_string(&self.version).map_err(failed(&self.version))?;
        let mut lines = Vec::new();
        for line in text.lines().filter(|line| *line != SEALED) {
            match line.strip_prefix(COMMENT).and_then(|seal| seal.split_once(' ')) {
                Some((_, name)) if name != name_node.escape_default().to_string() => {
                    let path = self.version.clone();
                    return Err(SealError::OfAnother { path, name: name.to_owned() });
                }
                Some((layout, _)) => lines.push(format!("{LAYOUT}{layout}\n")),
                None => lines.push(format!("{line}\n")),
            }
        }
        let layouts = Vec::from_iter(lines.iter().filter_map(|line| line.strip_prefix(LAYOUT)));
        match layouts[..] {
            [layout] if layout.trim_end().parse::<i32>().is_ok() => Ok(lines.concat()),
            _ => Err(SealError::Invalid(self.version.clone())),
        }
    }

    /// Replaces `VERSION` in one step. It keeps its owner, even if root does this.
    pub(crate) fn replace(&self, text: &str) -> io::Result<()> {
        let (former, next) = (self.version.metadata()?, self.version.with_extension("metafs"));
        // The directory's owner could have put a link there.
        if next.symlink_metadata().is_ok() {
            fs::remove_file(&next)?;
        }
        let mut file = File::create_new(&next)?;
        if file.metadata()?.uid() != former.uid() {
            fchown(&file, Some(former.uid()), Some(former.gid()))?;
        }
        file.set_permissions(former.permissions())?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&next, &self.version)?;
        self.version.parent().map_or(Ok(()), |current| File::open(current)?.sync_all())
    }
}

impl Drop for Locked {
    fn drop(&mut self) {
        if let Some(path) = &self.created {
            // A NameNode takes a file that remains for that of a crash.
            let _ = fs::remove_file(path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VERSION: &str = "#Mon Jan 05 10:00:00 UTC 2026\nblockpoolID=BP-1-127.0.0.1-2\ncTime=2\n\
        clusterID=CID-1\nlayoutVersion=-67\nnamespaceID=7\nstorageType=NAME_NODE\n";

    fn directory() -> (tempfile::TempDir, Locked) {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("current")).unwrap();
        fs::write(root.path().join("current/VERSION"), VERSION).unwrap();
        let locked = Locked::new(&NameDirectory::open(root.path()).unwrap()).unwrap();
        (root, locked)
    }

    #[test]
    fn sealing_and_unsealing_can_be_repeated_and_leave_the_directory_as_it_was() {
        let (root, locked) = directory();
        for _ in 0..2 {
            locked.seal("nn1").unwrap();
            assert_eq!(NameDirectory::open(root.path()).unwrap().version.layout, i32::MIN);
        }
        for _ in 0..2 {
            locked.unseal("nn1").unwrap();
            assert_eq!(fs::read_to_string(&locked.version).unwrap(), VERSION);
        }
        drop(locked);
        let entries = |path: &str| root.path().join(path).read_dir().unwrap().count();
        assert_eq!((entries(""), entries("current")), (1, 1));
    }

    #[test]
    fn one_directory_cannot_stand_for_two_namenodes() {
        let (_root, locked) = directory();
        locked.seal("nn1").unwrap();
        for result in
            [locked.check_owner("nn2"), locked.seal("nn2"), locked.unseal("nn2").map(drop)]
        {
            assert!(matches!(result, Err(SealError::OfAnother { name, .. }) if name == "nn1"));
        }
    }

    #[test]
    fn a_seal_without_its_comment_is_not_taken_off() {
        let (_root, locked) = directory();
        fs::write(&locked.version, VERSION.replace("layoutVersion=-67", SEALED)).unwrap();
        assert!(matches!(locked.unseal("nn1"), Err(SealError::Invalid(_))));
    }
}
