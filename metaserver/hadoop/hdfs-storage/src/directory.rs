//! The files in a NameNode's storage directory: `dfs.namenode.name.dir`.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::str::FromStr;

use md5::{Digest, Md5};

/// The limit of the small text files, bytes.
const MAX_TEXT: u64 = 64 << 10;
/// What an upgrade leaves beside `current` until it is finalized or rolled back.
const UPGRADE_DIRECTORIES: [&str; 4] = ["previous", "previous.tmp", "removed.tmp", "finalized.tmp"];

#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    #[error("{}: {error}", path.display())]
    Io { path: PathBuf, error: io::Error },
    #[error("{}: {reason}", path.display())]
    Invalid { path: PathBuf, reason: String },
}

fn failed(path: &Path) -> impl Fn(io::Error) -> DirectoryError {
    move |error| DirectoryError::Io { path: path.to_owned(), error }
}

fn invalid(path: &Path, reason: impl Into<String>) -> DirectoryError {
    DirectoryError::Invalid { path: path.to_owned(), reason: reason.into() }
}

/// The file `VERSION`: what DataNodes compare with their own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Version {
    pub namespace_id: u32,
    pub cluster_id: String,
    pub pool_id: String,
    /// `cTime`, ms since the epoch.
    pub creation_time: u64,
    /// Not checked: a sealed directory has an impossible one.
    pub layout: i32,
}

impl Version {
    fn parse(text: &str) -> Result<Self, String> {
        fn value<T: FromStr>(text: &str, key: &str) -> Result<T, String> {
            let found = text.lines().rev().find_map(|l| l.strip_prefix(key)?.strip_prefix('='));
            let found =
                found.filter(|value| !value.is_empty()).ok_or(format!("{key} is missing"))?;
            let parsed = unescape(found.trim_end()).and_then(|value| value.parse().ok());
            parsed.ok_or_else(|| format!("{key} is invalid: {found:?}"))
        }
        let kind: String = value(text, "storageType")?;
        if kind != "NAME_NODE" {
            return Err(format!("this is the directory of a {kind:?}, not of a NameNode"));
        }
        Ok(Self {
            namespace_id: value(text, "namespaceID")?,
            cluster_id: value(text, "clusterID")?,
            pool_id: value(text, "blockpoolID")?,
            creation_time: value(text, "cTime")?,
            layout: value(text, "layoutVersion")?,
        })
    }
}

/// Undoes the escapes of Java's `Properties`. An administrator can choose any cluster id.
fn unescape(value: &str) -> Option<String> {
    let mut units = Vec::new();
    let mut characters = value.chars();
    while let Some(character) = characters.next() {
        let plain = match character {
            '\\' => match characters.next()? {
                'u' => {
                    let digits: String = characters.by_ref().take(4).collect();
                    units.push(u16::from_str_radix(&digits, 16).ok()?);
                    continue;
                }
                't' => '\t',
                'n' => '\n',
                'r' => '\r',
                'f' => '\x0c',
                escaped => escaped,
            },
            _ => character,
        };
        units.extend_from_slice(plain.encode_utf16(&mut [0; 2]));
    }
    String::from_utf16(&units).ok()
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImageFile {
    pub path: PathBuf,
    /// The last transaction that it contains.
    pub txid: u64,
}

impl ImageFile {
    /// Compares the image with the digest beside it. `progress` gets the bytes read so far.
    ///
    /// # Errors
    /// If they differ, or a file cannot be read.
    pub fn verify_md5(&self, progress: &mut dyn FnMut(u64)) -> Result<(), DirectoryError> {
        let digest_path = self.path.with_added_extension("md5");
        let text = read_text(&digest_path)?;
        let expected = text.get(..32).filter(|hex| hex.bytes().all(|b| b.is_ascii_hexdigit()));
        let expected = expected.ok_or_else(|| invalid(&digest_path, "it has no MD5 digest"))?;
        let mut file = open(&self.path)?;
        let (mut digest, mut buffer, mut done) = (Md5::new(), vec![0; 1 << 20], 0);
        while let count @ 1.. = file.read(&mut buffer).map_err(failed(&self.path))? {
            digest.update(&buffer[..count]);
            done += count as u64;
            progress(done);
        }
        let found = hex::encode(digest.finalize());
        if found.eq_ignore_ascii_case(expected) {
            return Ok(());
        }
        let reason = format!(
            "the image is damaged or cut off: its MD5 digest is {found}, but the NameNode has \
             recorded {expected}"
        );
        Err(invalid(&self.path, reason))
    }
}

/// A file of the edit log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Segment {
    pub path: PathBuf,
    /// Its first transaction.
    pub first: u64,
    /// `None`: it is in progress.
    pub last: Option<u64>,
}

#[derive(Clone, Debug)]
pub struct NameDirectory {
    pub version: Version,
    root: PathBuf,
    current: PathBuf,
}

impl NameDirectory {
    /// Opens a storage directory, its `current`, or a copy of that. It takes no lock.
    ///
    /// # Errors
    /// If it has no valid `VERSION` of a NameNode.
    pub fn open(directory: &Path) -> Result<Self, DirectoryError> {
        let given = directory.canonicalize().map_err(failed(directory))?;
        let inner = given.join("current");
        let (root, current) = match given.parent() {
            _ if inner.try_exists().map_err(failed(&inner))? => (given, inner),
            Some(parent) if given.ends_with("current") => (parent.to_owned(), given),
            _ => (given.clone(), given),
        };
        let path = current.join("VERSION");
        if !path.try_exists().map_err(failed(&path))? {
            let reason = "it has no current/VERSION. Name a directory of dfs.namenode.name.dir";
            return Err(invalid(directory, reason));
        }
        let version = Version::parse(&read_text(&path)?).map_err(|why| invalid(&path, why))?;
        Ok(Self { version, root, current })
    }

    /// The directory with `current` and the NameNode's lock.
    pub fn root(&self) -> &Path {
        &self.root
    }

    pub fn current(&self) -> PathBuf {
        self.current.clone()
    }

    /// The complete images, the oldest first.
    ///
    /// # Errors
    /// If the directory cannot be listed.
    pub fn images(&self) -> Result<Vec<ImageFile>, DirectoryError> {
        let mut images = list(&self.current, |name, path| {
            Some(ImageFile { path, txid: number(name.strip_prefix("fsimage_")?)? })
        })?;
        images.sort_by_key(|image| image.txid);
        Ok(images)
    }

    /// # Errors
    /// If there is none.
    pub fn newest_image(&self) -> Result<ImageFile, DirectoryError> {
        self.images()?.pop().ok_or_else(|| invalid(&self.current, "it has no fsimage"))
    }

    /// # Errors
    /// If no image ends with this transaction.
    pub fn image(&self, txid: u64) -> Result<ImageFile, DirectoryError> {
        let images = self.images()?;
        images.iter().find(|image| image.txid == txid).cloned().ok_or_else(|| {
            let found: Vec<_> = images.iter().map(|image| image.txid).collect();
            let reason = format!("it has no fsimage of transaction {txid}, only of {found:?}");
            invalid(&self.current, reason)
        })
    }

    /// See [`segments_in`].
    ///
    /// # Errors
    /// If the directory cannot be listed.
    pub fn segments(&self) -> Result<Vec<Segment>, DirectoryError> {
        segments_in(&self.current)
    }

    /// A transaction that the NameNode has reached. It records one when it starts a segment.
    ///
    /// # Errors
    /// If the file is missing or invalid.
    pub fn seen_txid(&self) -> Result<u64, DirectoryError> {
        let path = self.current.join("seen_txid");
        number(read_text(&path)?.trim()).ok_or_else(|| invalid(&path, "it has no number"))
    }

    /// A file or directory that exists only until an upgrade is finalized.
    ///
    /// # Errors
    /// If the directory cannot be listed.
    pub fn unfinished_upgrade(&self) -> Result<Option<PathBuf>, DirectoryError> {
        let former =
            list(&self.root, |name, path| UPGRADE_DIRECTORIES.contains(&name).then_some(path))?;
        let rollback = list(&self.current, |name, path| {
            number(name.strip_prefix("fsimage_rollback_")?).map(|_| path)
        })?;
        Ok(former.into_iter().chain(rollback).min())
    }
}

/// The files of the edit log in the `current` of a NameNode or a JournalNode, by their first
/// transaction. A closed segment precedes one in progress that starts with the same.
///
/// # Errors
/// If the directory cannot be listed.
pub fn segments_in(current: &Path) -> Result<Vec<Segment>, DirectoryError> {
    let mut segments = list(current, |name, path| {
        let range = name.strip_prefix("edits_")?;
        if let Some(first) = range.strip_prefix("inprogress_") {
            return Some(Segment { path, first: number(first)?, last: None });
        }
        let (first, last) = range.split_once('-')?;
        Some(Segment { path, first: number(first)?, last: Some(number(last)?) })
    })?;
    segments.sort_by_key(|segment| (segment.first, segment.last.unwrap_or(u64::MAX)));
    Ok(segments)
}

fn number(digits: &str) -> Option<u64> {
    digits.parse().ok().filter(|_| !digits.starts_with('+'))
}

fn list<T>(
    directory: &Path,
    choose: impl Fn(&str, PathBuf) -> Option<T>,
) -> Result<Vec<T>, DirectoryError> {
    let mut chosen = Vec::new();
    for entry in directory.read_dir().map_err(failed(directory))? {
        let entry = entry.map_err(failed(directory))?;
        chosen.extend(entry.file_name().to_str().and_then(|name| choose(name, entry.path())));
    }
    Ok(chosen)
}

fn open(path: &Path) -> Result<File, DirectoryError> {
    // Opening a pipe would block.
    if !path.metadata().map_err(failed(path))?.is_file() {
        return Err(invalid(path, "this is not a regular file"));
    }
    File::open(path).map_err(failed(path))
}

pub(crate) fn read_text(path: &Path) -> Result<String, DirectoryError> {
    let mut bytes = Vec::new();
    open(path)?.take(MAX_TEXT).read_to_end(&mut bytes).map_err(failed(path))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const VERSION: &str = "#Thu Jan 01 00:00:00 UTC 2026\nnamespaceID=7\nclusterID=a\\:b\\u00E9\n\
        cTime=12\nstorageType=NAME_NODE\nblockpoolID=BP-1-10.0.0.1-12\nlayoutVersion=-2147483648\n";

    fn with_files(names: &[&str]) -> tempfile::TempDir {
        let root = tempfile::tempdir().unwrap();
        let current = root.path().join("current");
        fs::create_dir(&current).unwrap();
        fs::write(current.join("VERSION"), VERSION).unwrap();
        names.iter().for_each(|name| fs::write(current.join(name), "").unwrap());
        root
    }

    #[test]
    fn a_version_needs_all_values_of_a_name_node() {
        let Version { namespace_id, cluster_id, creation_time, layout, .. } =
            Version::parse(VERSION).unwrap();
        assert_eq!((namespace_id, &*cluster_id, creation_time, layout), (7, "a:bé", 12, i32::MIN));
        for (from, to, reason) in [
            ("NAME_NODE", "JOURNAL_NODE", "the directory of a \"JOURNAL_NODE\""),
            ("cTime=12", "", "cTime is missing"),
            ("namespaceID=7", "namespaceID=-7", "namespaceID is invalid"),
            ("00E9", "D800", "clusterID is invalid"),
        ] {
            let error = Version::parse(&VERSION.replace(from, to)).unwrap_err();
            assert!(error.contains(reason), "{error}");
        }
    }

    #[test]
    fn only_complete_images_and_segments_are_listed() {
        let root = with_files(&[
            "fsimage_0100",
            "fsimage_0100.md5",
            "fsimage_0009",
            "fsimage.ckpt_0200",
            "fsimage_legacy_oiv_0200",
            "edits_inprogress_0101",
            "edits_inprogress_0050.empty",
            "edits_tmp_0101-0150_0007",
            "edits_0010-0100",
        ]);
        for given in [root.path().to_owned(), root.path().join("current")] {
            let directory = NameDirectory::open(&given).unwrap();
            assert_eq!(directory.root(), root.path().canonicalize().unwrap());
            assert_eq!(directory.newest_image().unwrap().txid, 100);
            let missing = directory.image(200).unwrap_err().to_string();
            assert!(missing.ends_with("only of [9, 100]"), "{missing}");
            let segments = directory.segments().unwrap();
            let ranges: Vec<_> = segments.iter().map(|it| (it.first, it.last)).collect();
            assert_eq!(ranges, [(10, Some(100)), (101, None)]);
            assert_eq!(directory.unfinished_upgrade().unwrap(), None);
        }
    }

    #[test]
    fn an_image_for_a_rollback_shows_an_unfinished_upgrade() {
        let root = with_files(&["fsimage_rollback_0005"]);
        let found = NameDirectory::open(root.path()).unwrap().unfinished_upgrade().unwrap();
        assert!(found.unwrap().ends_with("current/fsimage_rollback_0005"));
    }
}
