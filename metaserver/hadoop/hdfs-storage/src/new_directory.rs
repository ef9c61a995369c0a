//! Writes a new storage directory for a NameNode.
//!
//! Its first file is a sealed `VERSION`, so no NameNode can start on it. A comment there has the real
//! layout version, and a second one names the image once that is verified. [`release`] takes the
//! seal off. The comments differ from those of [`crate::seal`], which therefore cannot do that.

use std::fs::{self, DirBuilder, File};
use std::io::{self, BufWriter, ErrorKind, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use md5::{Digest, Md5};
use rustix::fs::{Access, access};

use crate::directory::{DirectoryError, ImageFile, NameDirectory, Version};
use crate::seal::{LAYOUT, Locked, SEALED, SealError};

/// The real layout version follows.
const WRITTEN: &str = "#Written by metactl move-out for the layout version ";
/// The line of the image's `.md5` follows.
const VERIFIED: &str = "#Verified by metactl move-out: ";
/// The number of [`mark`] follows.
const MARKED: &str = "#Marked by metactl move-out hand-over: ";
/// What [`Locked`] renames to `VERSION`.
const NEXT_VERSION: &str = "VERSION.metafs";
const NEXT_IMAGE: &str = "fsimage.metafs";

#[derive(Debug, thiserror::Error)]
pub enum NewDirectoryError {
    #[error("{}: {reason}. Name a new or empty directory", path.display())]
    Occupied { path: PathBuf, reason: String },
    #[error(
        "{}: this is no verified image of `metactl move-out write`, or a NameNode has run on it. \
         If `write` was interrupted, repeat it",
        .0.display()
    )]
    NotVerified(PathBuf),
    #[error("{}: its files have changed since they were verified", .0.display())]
    Changed(PathBuf),
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    #[error(transparent)]
    Seal(#[from] SealError),
    #[error("{}: {error}", path.display())]
    Io { path: PathBuf, error: io::Error },
}

fn failed(path: &Path) -> impl Fn(io::Error) -> NewDirectoryError {
    move |error| NewDirectoryError::Io { path: path.to_owned(), error }
}

/// A sealed directory that this process writes.
#[derive(Debug)]
pub struct NewDirectory {
    current: PathBuf,
    version: Version,
    lock: Locked,
}

impl NewDirectory {
    /// Checks that [`Self::create`] can use the directory for some pool. It changes nothing.
    ///
    /// # Errors
    /// If it is occupied, or not writable.
    pub fn check(root: &Path) -> Result<(), NewDirectoryError> {
        leftovers(root, None)?;
        let current = std::path::absolute(root.join("current")).map_err(failed(root))?;
        let existing = current.ancestors().find(|path| path.exists()).unwrap_or(root);
        let allowed = access(existing, Access::WRITE_OK | Access::EXEC_OK);
        allowed.map_err(|error| failed(existing)(error.into()))
    }

    /// Creates the directory with its sealed `VERSION`, or empties a sealed one of the same pool.
    ///
    /// # Errors
    /// [`NewDirectoryError::Occupied`] if it has anything else. It then stays as it is.
    pub fn create(root: &Path, version: &Version) -> Result<Self, NewDirectoryError> {
        let (current, text) = (root.join("current"), sealed_text(version));
        leftovers(root, Some(&version.pool_id))?;
        if !current.join("VERSION").exists() {
            start(&current, &text).map_err(failed(&current))?;
        }
        let lock = Locked::new(&NameDirectory::open(root)?)?;
        // Another process may have released it before the lock.
        let former = leftovers(root, Some(&version.pool_id))?;
        lock.replace(&text).map_err(failed(&current))?;
        for path in former.iter().filter(|path| !path.ends_with(NEXT_VERSION)) {
            fs::remove_file(path).map_err(failed(path))?;
        }
        Ok(Self { current, version: version.clone(), lock })
    }

    /// Stores what `fill` writes as the image of `txid`, with its digest and `seen_txid`.
    ///
    /// # Errors
    /// That of `fill`, or of a file. No part of the image then has its final name.
    pub fn write_image<T, E: From<NewDirectoryError>>(
        &self,
        txid: u64,
        fill: impl FnOnce(&mut dyn Write) -> Result<T, E>,
    ) -> Result<(ImageFile, T), E> {
        let (next, name) = (self.current.join(NEXT_IMAGE), format!("fsimage_{txid:019}"));
        let file = File::create_new(&next).map_err(failed(&next))?;
        let mut out = BufWriter::with_capacity(1 << 20, Digesting { file, digest: Md5::new() });
        let filled = fill(&mut out).inspect_err(|_| drop(fs::remove_file(&next)))?;
        let path = self.current.join(&name);
        let finish = || {
            let Digesting { file, digest } = out.into_inner().map_err(|it| it.into_error())?;
            file.sync_all()?;
            let line = format!("{} *{name}\n", hex::encode(digest.finalize()));
            write_synced(&path.with_added_extension("md5"), &line)?;
            write_synced(&self.current.join("seen_txid"), &format!("{txid}\n"))?;
            fs::rename(&next, &path)?;
            File::open(&self.current)?.sync_all()
        };
        finish().map_err(failed(&path))?;
        Ok((ImageFile { path, txid }, filled))
    }

    /// Records that the image is right, which [`release`] needs. The seal stays.
    ///
    /// # Errors
    /// If a file cannot be read or written.
    pub fn mark_verified(self, image: &ImageFile) -> Result<(), NewDirectoryError> {
        let text = format!("{VERIFIED}{}{}", digest_line(image)?, sealed_text(&self.version));
        self.lock.replace(&text).map_err(failed(&self.current))
    }
}

/// A directory after [`NewDirectory::mark_verified`].
#[derive(Clone, Debug)]
pub struct Verified {
    pub directory: NameDirectory,
    pub image: ImageFile,
    pub is_sealed: bool,
    /// Its `VERSION` without the seal.
    released: String,
}

impl Verified {
    /// It does not read the image itself; [`ImageFile::verify_md5`] does.
    ///
    /// # Errors
    /// If the directory was not verified, or has other files than at that time.
    pub fn open(root: &Path) -> Result<Self, NewDirectoryError> {
        let directory = NameDirectory::open(root)?;
        let text = read(&directory.current().join("VERSION"))?;
        let (Some(layout), Some(verified)) = (comment(&text, WRITTEN), comment(&text, VERIFIED))
        else {
            return Err(NewDirectoryError::NotVerified(root.to_owned()));
        };
        let image = directory.newest_image()?;
        let line = digest_line(&image)?;
        let is_named = line.trim_end().ends_with(&format!("_{:019}", image.txid));
        if line.trim_end() != verified || !is_named || directory.seen_txid()? != image.txid {
            return Err(NewDirectoryError::Changed(root.to_owned()));
        }
        let released = text.replace(SEALED, &format!("{LAYOUT}{layout}"));
        Ok(Self { directory, image, is_sealed: released != text, released })
    }
}

/// Records the number `new` in a directory, unless that has one, and returns its number. So a
/// repetition of a hand-over can be told from one with a second directory.
///
/// # Errors
/// As [`Verified::open`]; `VERSION` cannot be written.
pub fn mark(root: &Path, new: u32) -> Result<u32, NewDirectoryError> {
    let directory = Verified::open(root)?.directory;
    let version = directory.current().join("VERSION");
    if let Some(own) = comment(&read(&version)?, MARKED).and_then(|own| own.parse().ok()) {
        return Ok(own);
    }
    let lock = Locked::new(&directory)?;
    lock.replace(&format!("{MARKED}{new}\n{}", read(&version)?)).map_err(failed(root))?;
    Ok(new)
}

/// Takes the seal off a verified directory. Repeating it changes nothing.
///
/// # Errors
/// As [`Verified::open`]; `VERSION` cannot be written.
pub fn release(root: &Path) -> Result<(), NewDirectoryError> {
    let found = Verified::open(root)?;
    if !found.is_sealed {
        return Ok(());
    }
    let lock = Locked::new(&found.directory)?;
    // Another process may have started a new image before the lock.
    lock.replace(&Verified::open(root)?.released).map_err(failed(root))
}

struct Digesting {
    file: File,
    digest: Md5,
}

impl Write for Digesting {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.file.write(bytes)?;
        self.digest.update(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

fn sealed_text(version: &Version) -> String {
    let Version { namespace_id, cluster_id, pool_id, creation_time, layout } = version;
    let (cluster_id, pool_id) = (escape(cluster_id), escape(pool_id));
    format!(
        "{WRITTEN}{layout}\nnamespaceID={namespace_id}\nclusterID={cluster_id}\n\
         cTime={creation_time}\nstorageType=NAME_NODE\nblockpoolID={pool_id}\n{SEALED}\n"
    )
}

/// Escapes a value for Java's `Properties`.
fn escape(value: &str) -> String {
    let unit = |unit: u16| match u8::try_from(unit) {
        Ok(byte) if byte.is_ascii_alphanumeric() || b"-._".contains(&byte) => {
            char::from(byte).to_string()
        }
        _ => format!("\\u{unit:04X}"),
    };
    value.encode_utf16().map(unit).collect()
}

fn comment<'a>(text: &'a str, start: &str) -> Option<&'a str> {
    text.lines().find_map(|line| line.strip_prefix(start))
}

fn digest_line(image: &ImageFile) -> Result<String, NewDirectoryError> {
    read(&image.path.with_added_extension("md5"))
}

fn read(path: &Path) -> Result<String, NewDirectoryError> {
    Ok(crate::directory::read_text(path)?)
}

/// The files besides `VERSION` that an earlier attempt has left in `root`.
fn leftovers(root: &Path, own_pool: Option<&str>) -> Result<Vec<PathBuf>, NewDirectoryError> {
    let occupied = |reason: String| Err(NewDirectoryError::Occupied { path: root.into(), reason });
    let current = root.join("current");
    let is_harmless = |name: &str| ["current", "in_use.lock", "lost+found"].contains(&name);
    if let Some(name) = names(root)?.iter().find(|name| !is_harmless(name)) {
        return occupied(format!("it contains {name:?}"));
    }
    let mut files = names(&current)?;
    let has_version = files.iter().any(|name| name == "VERSION");
    files.retain(|name| name != "VERSION");
    if has_version {
        let text = read(&current.join("VERSION"))?;
        if comment(&text, WRITTEN).is_none() || !text.lines().any(|line| line == SEALED) {
            return occupied("it belongs to a NameNode or another daemon of HDFS".into());
        }
        let pool = NameDirectory::open(root)?.version.pool_id;
        if own_pool.is_some_and(|own| own != pool) {
            return occupied(format!("it has the image of another block pool, {pool}"));
        }
    }
    let is_own = |name: &str| {
        let is_image = name.starts_with("fsimage_") || [NEXT_IMAGE, "seen_txid"].contains(&name);
        name == NEXT_VERSION || has_version && is_image
    };
    match files.iter().find(|name| !is_own(name)) {
        Some(name) => occupied(format!("it contains \"current/{}\"", name.escape_debug())),
        None => Ok(files.iter().map(|name| current.join(name)).collect()),
    }
}

/// None if the directory does not exist.
fn names(directory: &Path) -> Result<Vec<String>, NewDirectoryError> {
    let entries = match directory.read_dir() {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(failed(directory))?,
    };
    let name = |entry: fs::DirEntry| entry.file_name().to_string_lossy().into_owned();
    entries.map(|entry| entry.map(name).map_err(failed(directory))).collect()
}

/// Creates `current` with its `VERSION`, and the missing directories above it.
fn start(current: &Path, text: &str) -> io::Result<()> {
    let current = std::path::absolute(current)?;
    let missing = current.ancestors().take_while(|directory| !directory.exists()).count();
    DirBuilder::new().recursive(true).mode(0o700).create(&current)?;
    let next = current.join(NEXT_VERSION);
    if next.symlink_metadata().is_ok() {
        fs::remove_file(&next)?;
    }
    write_synced(&next, text)?;
    fs::rename(&next, current.join("VERSION"))?;
    current.ancestors().take(missing + 1).try_for_each(|changed| File::open(changed)?.sync_all())
}

fn write_synced(path: &Path, text: &str) -> io::Result<()> {
    let mut file = File::create_new(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}
