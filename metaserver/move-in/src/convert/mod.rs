//! Converts an image of a NameNode to an export, whose import makes a cluster follow that HDFS.
//!
//! It reads the inodes twice. The first pass verifies them, and adds up the counts of directories.
//! The second one computes their rows, which are sorted on disk. The same image always gives the
//! same bytes, so an interrupted import can continue with a new conversion.

mod item;
mod snapshots;
mod tree;

use std::io::{self, Write};
use std::path::Path;

use metafs_hdfs_storage::directory::{DirectoryError, ImageFile, NameDirectory};
use metafs_hdfs_storage::image::{Image, ImageError, Inode, Parents, ROOT};
use metafs_namespace::RowsError;
use metafs_namespace::blocks::BlockPool;
use metafs_namespace::build::{Builder, Item, Sink};
use metafs_namespace::export::{Header, Writer};
use metafs_namespace::features::MOVE_IN;
use metafs_namespace::keys::{self, table};
use metafs_namespace::move_in::MoveIn;
use metafs_sort::Sorter;

use self::item::Extent;
use self::snapshots::{Past, Records};
use self::tree::{Place, Tree};
use crate::check::obstacle::Obstacle;

/// Bytes in which rows are sorted.
const SORT_MEMORY: usize = 64 << 20;
/// The export is written in parts of this size, bytes.
const PART: usize = 1 << 20;
/// The counters of HDFS stay far below this, and those of metafs continue above them.
const MAX_COUNTER: u64 = 1 << 53;
/// Progress is reported after so many inodes or rows.
const STEP: u64 = 1 << 16;

#[derive(Debug, thiserror::Error)]
pub enum ConvertError {
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    #[error(transparent)]
    Image(#[from] ImageError),
    /// The first one that was found. `place` is a path in HDFS, or a file of the NameNode.
    #[error("{}: {obstacle}", place.escape_debug())]
    Obstacle { place: String, obstacle: Obstacle },
    #[error("{0}")]
    Refused(String),
    /// From the temporary file, or from the output.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// A [`ConvertError`] that still has inode ids instead of paths.
#[derive(Debug, thiserror::Error)]
enum Flaw {
    #[error("inode {0}: {1}")]
    Obstacle(u64, Obstacle),
    /// With the id of the snapshot's directory.
    #[error("inode {0}: {1}")]
    Snapshot(u64, String),
    #[error("{0}")]
    Damaged(String),
    #[error(transparent)]
    Image(#[from] ImageError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl From<RowsError> for Flaw {
    fn from(error: RowsError) -> Self {
        match error {
            RowsError::Corrupt { reason, .. } => Self::Damaged(reason),
            error => Self::Io(io::Error::other(error)),
        }
    }
}

/// What an export contains.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// The last transaction of HDFS.
    pub txid: u64,
    /// With the root.
    pub directories: u64,
    pub files: u64,
    /// Bytes of all files.
    pub length: u64,
    pub snapshots: u64,
    /// Inodes of the image that neither a path nor a snapshot reaches. They are left out.
    pub unreachable: u64,
    /// Files for which a snapshot records more bytes than their blocks have. They end with those.
    pub shortened: u64,
}

/// Writes the export of an image to `out`. `progress` gets a sentence about the present step.
///
/// It sorts in a temporary file in the directory `scratch`, which is as large as the export.
///
/// # Errors
/// If the image is damaged, or has an [`Obstacle`]. What `out` has got is then no complete export.
pub fn export(
    directory: &NameDirectory,
    file: &ImageFile,
    scratch: &Path,
    progress: &mut dyn FnMut(String),
    out: &mut dyn Write,
) -> Result<Summary, ConvertError> {
    file.verify_md5(&mut |bytes| progress(format!("verified {} MiB of the image", bytes >> 20)))?;
    let image = Image::open(&file.path)?;
    check_origin(directory, file, &image)?;
    progress("reading the directories of the image".into());
    let parents = image.parents()?;
    let mut rows = Rows(Sorter::new(SORT_MEMORY, scratch.to_owned()));
    let converted = add_identity(directory, &image, &mut rows)
        .and_then(|()| Conversion { image: &image, parents: &parents, progress }.run(rows));
    let written = converted.and_then(|(rows, summary)| write(rows, summary, progress, out));
    written.or_else(|flaw| Err(explain(flaw, &image, &parents)?))
}

/// Checks what does not depend on the inodes.
fn check_origin(
    directory: &NameDirectory,
    file: &ImageFile,
    image: &Image,
) -> Result<(), ConvertError> {
    let (info, place) = (image.info, file.path.display().to_string());
    if info.is_rolling_upgrade {
        return Err(ConvertError::Obstacle { place, obstacle: Obstacle::RollingUpgrade });
    }
    if let Some(path) = directory.unfinished_upgrade()? {
        let place = path.display().to_string();
        return Err(ConvertError::Obstacle { place, obstacle: Obstacle::UnfinalizedUpgrade });
    }
    let counters = [image.last_inode, info.last_block, info.last_stamp];
    let reason = if !image.unknown_sections.is_empty() {
        format!("metafs does not know its sections {:?}", image.unknown_sections)
    } else if info.namespace_id != directory.version.namespace_id {
        format!("it has the namespace id {}, but VERSION has another one", info.namespace_id)
    } else if info.txid != file.txid {
        format!("it ends with the transaction {}, but its name has another one", info.txid)
    } else if counters.iter().any(|counter| *counter >= MAX_COUNTER) || info.txid > i64::MAX as u64
    {
        "its counters of inodes, blocks or transactions are too high for metafs".into()
    } else {
        return Ok(());
    };
    Err(ConvertError::Refused(format!("{place}: {reason}")))
}

fn explain(flaw: Flaw, image: &Image, parents: &Parents) -> Result<ConvertError, ImageError> {
    let path = |id| image.paths(parents, &[id]).map(|mut all| all.remove(&id).unwrap_or_default());
    Ok(match flaw {
        Flaw::Obstacle(id, obstacle) => ConvertError::Obstacle { place: path(id)?, obstacle },
        Flaw::Snapshot(root, how) => ConvertError::Refused(format!(
            "{}: its snapshot {how}. Delete that snapshot in HDFS",
            path(root)?.escape_debug()
        )),
        Flaw::Damaged(how) => image.damaged(how).into(),
        Flaw::Image(error) => error.into(),
        Flaw::Io(error) => error.into(),
    })
}

struct Rows(Sorter);

impl Sink for Rows {
    type Error = Flaw;

    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), Flaw> {
        Ok(self.0.push(key, Some(value))?)
    }
}

/// Adds the rows by which DataNodes recognise the cluster, and with which it starts to follow.
fn add_identity(directory: &NameDirectory, image: &Image, rows: &mut Rows) -> Result<(), Flaw> {
    let version = directory.version.clone();
    let pool = BlockPool {
        namespace_id: version.namespace_id,
        cluster_id: version.cluster_id,
        pool_id: version.pool_id,
        creation_time: version.creation_time,
        last_block: image.info.last_block,
        last_generation_stamp: image.info.last_stamp,
        ..BlockPool::default()
    };
    rows.put(keys::BLOCK_POOL_KEY, &keys::encode(&pool)?)?;
    let record = MoveIn::at_image(image.info.txid, image.last_inode + 1);
    rows.put(keys::MOVE_IN_KEY, &keys::encode(&record)?)
}

struct Conversion<'a> {
    image: &'a Image,
    parents: &'a Parents,
    progress: &'a mut dyn FnMut(String),
}

impl Conversion<'_> {
    fn run(mut self, rows: Rows) -> Result<(Rows, Summary), Flaw> {
        let (image, parents) = (self.image, self.parents);
        let (records, mut tree) = (Records::read(image)?, Tree::new(parents));
        self.pass("verified", |inode, item| {
            let name = item::name(inode.id, &inode.name)?;
            tree.count(&inode, (name, &item), records.mention(&inode, parents))
        })?;
        tree.complete()?;
        let (mut builder, mut past) = (Builder::new(rows), Past::default());
        self.pass("converted", |inode, item| {
            let name = item::name(inode.id, &inode.name)?;
            match tree.place(inode.id, name, records.mention(&inode, parents))? {
                Place::Plain { parent, below, above } => {
                    builder.add(&item, (parent, name), below, above)
                }
                Place::Changed(rest) => past.add(inode, item, rest),
            }
        })?;
        drop(tree);
        let converted = past.convert(image, parents, records, &mut |done, all| {
            (self.progress)(format!("converted {done} of {all} snapshots"));
        })?;
        let usage = converted.history.write(&mut builder)?;
        let summary = Summary {
            txid: image.info.txid,
            directories: usage.directories,
            files: usage.files,
            length: usage.length,
            snapshots: converted.snapshots,
            unreachable: converted.unreachable,
            shortened: converted.shortened,
        };
        Ok((builder.finish()?, summary))
    }

    fn pass(
        &mut self,
        verb: &str,
        mut visit: impl FnMut(Inode, Item) -> Result<(), Flaw>,
    ) -> Result<(), Flaw> {
        let Image { inode_count, last_inode, info, .. } = self.image;
        for (done, inode) in (0..).zip(self.image.inodes()?) {
            if done % STEP == 0 {
                (self.progress)(format!("{verb} {done} of {inode_count} inodes"));
            }
            let inode = inode?;
            if !(ROOT..=*last_inode).contains(&inode.id) {
                return Err(Flaw::Damaged(format!("the inode id {} was never used", inode.id)));
            }
            let item = item::item(&inode, Extent::Live, info)?;
            visit(inode, item)?;
        }
        Ok(())
    }
}

fn write(
    Rows(sorter): Rows,
    summary: Summary,
    progress: &mut dyn FnMut(String),
    out: &mut dyn Write,
) -> Result<Summary, Flaw> {
    let Summary { directories, files, length, .. } = summary;
    // Leases start again when the import ends, so the export needs no time.
    let header = Header { settings: None, time_ms: 0, directories, files, length, next_inode: 0 };
    let (mut writer, mut sorted) = (Writer::new(MOVE_IN.format, &header)?, sorter.finish()?);
    let mut done = 0_u64;
    while let Some((key, value)) = sorted.pop()? {
        if done.is_multiple_of(STEP) {
            progress(format!("sorted {done} rows"));
        }
        done += 1;
        writer.push(key, value)?;
        if writer.bytes().len() >= PART {
            out.write_all(writer.bytes())?;
            writer.bytes().clear();
        }
    }
    if let Some(key) = sorted.repeated() {
        return Err(Flaw::Damaged(describe_repeated(key)));
    }
    out.write_all(&writer.finish()?)?;
    Ok(summary)
}

fn describe_repeated(key: &[u8]) -> String {
    match (keys::dentry_parent(key), key.first(), keys::trailing_id(key)) {
        (Some(parent), ..) => {
            let name = String::from_utf8_lossy(keys::dentry_name(key));
            format!("directory {parent} has {name:?} twice")
        }
        (_, Some(&table::BLOCK_OWNER), Some(id)) => format!("it has the block blk_{id} twice"),
        _ => "an inode has an xattr twice, or a directory two snapshots of one name".into(),
    }
}
