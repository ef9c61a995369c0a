//! Reads an image back, and compares each of its records with the export.

use std::fmt::Debug;
use std::path::Path;

use metafs_hdfs_storage::directory::{ImageFile, NameDirectory, Version};
use metafs_hdfs_storage::image::{Image, ImageError, Inode, Snapshots};

use super::walk::{Output, walk};
use super::{BackError, Source};

/// Limit of a value in a description, characters.
const MAX_SHOWN: usize = 600;

type Records<'a, T> = &'a mut dyn Iterator<Item = Result<T, ImageError>>;

pub(super) fn verify(
    source: &Source<'_>,
    directory: &Path,
    file: &ImageFile,
    progress: &mut dyn FnMut(String),
) -> Result<(), BackError> {
    file.verify_md5(&mut |bytes| progress(format!("verified {} MiB of the image", bytes >> 20)))?;
    let (directory, image) = (NameDirectory::open(directory)?, Image::open(&file.path)?);
    same("seen_txid", source.info.txid, directory.seen_txid()?)?;
    // The seal hides the layout version in that file.
    same("VERSION", &source.version, &Version { layout: image.layout, ..directory.version })?;
    same("the list of erasure coding policies", &source.ec_policies, &image.ec_policies()?)?;
    let mut comparison = Comparison {
        image: &image,
        entries: &mut image.entries(),
        inodes: &mut image.inodes()?,
        open_files: &mut image.open_files(),
    };
    let walked = walk(source, &mut comparison, &mut |it| progress(format!("verified {it}")))?;
    same("the record of the counters", walked.info, image.info)?;
    same("a further directory", None, comparison.entries.next().transpose()?)?;
    same("a further inode", None, comparison.inodes.next().transpose()?)?;
    same("a further open file", None, comparison.open_files.next().transpose()?)?;
    let snapshots = Snapshots { roots: walked.snapshottable, ..Snapshots::default() };
    same("the record of the snapshots", snapshots, image.snapshots()?)
}

fn same<T: Debug + PartialEq>(what: &str, expected: T, found: T) -> Result<(), BackError> {
    if expected == found {
        return Ok(());
    }
    let [expected, found] = [expected, found].map(|value| format!("{value:?}"));
    Err(BackError::Differs(format!(
        "{what} is {expected:.MAX_SHOWN$} in the export, and {found:.MAX_SHOWN$} in the image"
    )))
}

struct Comparison<'a> {
    image: &'a Image,
    entries: Records<'a, (u64, Vec<u64>)>,
    inodes: Records<'a, Inode>,
    open_files: Records<'a, (u64, String)>,
}

impl Output for Comparison<'_> {
    fn entries(&mut self, parent: u64, ids: &[u64]) -> Result<(), BackError> {
        let found = self.entries.next().transpose()?;
        let found = found.as_ref().map(|(parent, ids)| (*parent, &ids[..]));
        same("a directory with its entries", Some((parent, ids)), found)
    }

    fn start_inodes(&mut self, last_inode: u64, count: u64) -> Result<(), BackError> {
        same("the last inode id", last_inode, self.image.last_inode)?;
        same("the number of inodes", count, self.image.inode_count)
    }

    fn inode(&mut self, inode: Inode) -> Result<(), BackError> {
        same("an inode", Some(inode), self.inodes.next().transpose()?)
    }

    fn open_file(&mut self, id: u64, path: String) -> Result<(), BackError> {
        same("an open file", Some((id, path)), self.open_files.next().transpose()?)
    }
}
