//! Converts an image of a NameNode to an export, whose import makes a cluster follow that HDFS.
//!
//! It reads the inodes twice. The first pass verifies them, and adds up the counts of directories.
//! The second one computes their rows, which are sorted on disk. The same image always gives the
//! same bytes, so an interrupted import can continue with a new conversion.
//!
//! Decoding, sorting and merging each run on a thread beside the one that computes and writes rows.

mod ahead;
mod item;
mod snapshots;
mod tree;

use std::io::{self, Write};
use std::path::Path;

use metafs_hdfs_storage::directory::{DirectoryError, ImageFile, NameDirectory};
use metafs_hdfs_storage::image::{Body, Image, ImageError, Inode, Parents, ROOT};
use metafs_namespace::blocks::BlockPool;
use metafs_namespace::build::{Builder, Item, Sink};
use metafs_namespace::export::{Header, Writer};
use metafs_namespace::features::{ERASURE_CODING, MOVE_IN, WRITER_HOST, ZONES};
use metafs_namespace::keys::{self, table};
use metafs_namespace::move_in::MoveIn;
use metafs_namespace::striping::block_number;
use metafs_namespace::{Format, RowsError};
use metafs_sort::Sorter;

use self::ahead::ahead;
use self::item::{Context, Extent};
use self::snapshots::{Past, Records};
use self::tree::{Place, Tree};
use crate::check::obstacle::Obstacle;
use crate::ec_policies;

/// Bytes in which rows are sorted.
const SORT_MEMORY: usize = 96 << 20;
/// The export is written in parts of this size, bytes.
const PART: usize = 1 << 20;
/// Inodes pass from one thread to the other in batches of about this size, bytes.
const BATCH: usize = 256 << 10;
/// The counters of HDFS stay far below this, and those of metafs continue above them.
const MAX_COUNTER: u64 = 1 << 53;
/// Progress is reported after so many inodes.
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
    /// Damage within one inode.
    #[error("inode {0}: {1}")]
    Inode(u64, String),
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
    /// Those of the live tree, with the root.
    pub directories: u64,
    pub files: u64,
    /// All of the image, also the deleted ones that snapshots keep. The check counts these too.
    pub stored_directories: u64,
    pub stored_files: u64,
    /// Bytes of all live files.
    pub length: u64,
    pub snapshots: u64,
    /// Inodes of the image that neither a path nor a snapshot reaches. They are left out.
    pub unreachable: u64,
    /// Files for which a snapshot records more bytes than their blocks have. They end with those.
    pub shortened: u64,
}

/// Writes the export of an image to `out`. `progress` gets a sentence about the present step.
///
/// `format` is that of the cluster. An older one gets the open files without their hosts.
///
/// It sorts in a temporary file in the directory `scratch`, which is as large as the export.
///
/// # Errors
/// If the image is damaged, or has an [`Obstacle`]. What `out` has got is then no complete export.
pub fn export(
    directory: &NameDirectory,
    file: &ImageFile,
    format: Format,
    scratch: &Path,
    progress: &mut dyn FnMut(String),
    out: &mut dyn Write,
) -> Result<Summary, ConvertError> {
    file.verify_md5(&mut |bytes| progress(format!("verified {} MiB of the image", bytes >> 20)))?;
    let image = Image::open(&file.path)?;
    check_origin(&image, Some((directory, file)))?;
    progress("reading the directories of the image".into());
    let parents = image.parents()?;
    let format = if format.has(WRITER_HOST) { WRITER_HOST.format } else { MOVE_IN.format };
    let mut rows = Rows(Sorter::with_thread(SORT_MEMORY, scratch.to_owned()));
    let converted = add_identity(directory, &image, format, &mut rows)
        .and_then(|()| Conversion { image: &image, parents: &parents, format, progress }.run(rows));
    let written = converted.and_then(|(rows, summary)| write(rows, summary, format, progress, out));
    written.or_else(|flaw| Err(explain(flaw, &image, &parents)?))
}

/// Fails as [`export`] would, and writes no export. An image alone has no `origin`.
pub(crate) fn dry_run(
    image: &Image,
    origin: Option<(&NameDirectory, &ImageFile)>,
    scratch: &Path,
    progress: &mut dyn FnMut(String),
) -> Result<(), ConvertError> {
    check_origin(image, origin)?;
    let (parents, format) = (image.parents()?, WRITER_HOST.format);
    let rows = Rows(Sorter::with_thread(SORT_MEMORY, scratch.to_owned()));
    let converted = Conversion { image, parents: &parents, format, progress }.run(rows);
    let written = converted
        .and_then(|(rows, summary)| write(rows, summary, format, progress, &mut io::sink()));
    written.map(drop).or_else(|flaw| Err(explain(flaw, image, &parents)?))
}

/// Checks what does not depend on the inodes.
fn check_origin(
    image: &Image,
    origin: Option<(&NameDirectory, &ImageFile)>,
) -> Result<(), ConvertError> {
    let (info, place) = (image.info, image.path().display().to_string());
    if info.is_rolling_upgrade {
        return Err(ConvertError::Obstacle { place, obstacle: Obstacle::RollingUpgrade });
    }
    if let Some((directory, _)) = origin
        && let Some(path) = directory.unfinished_upgrade()?
    {
        let place = path.display().to_string();
        return Err(ConvertError::Obstacle { place, obstacle: Obstacle::of_upgrade(&path) });
    }
    let last_group = info.last_group.map_or(0, block_number);
    let counters = [image.last_inode, last_group, info.last_block, info.last_stamp];
    let reason = if !image.unknown_sections.is_empty() {
        format!("metafs does not know its sections {:?}", image.unknown_sections)
    } else if origin.is_some_and(|(it, _)| info.namespace_id != it.version.namespace_id) {
        format!("it has the namespace id {}, but VERSION has another one", info.namespace_id)
    } else if origin.is_some_and(|(_, file)| info.txid != file.txid) {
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
        Flaw::Inode(id, how) => {
            ConvertError::Refused(format!("{}: {how}", path(id)?.escape_debug()))
        }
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
fn add_identity(
    directory: &NameDirectory,
    image: &Image,
    format: Format,
    rows: &mut Rows,
) -> Result<(), Flaw> {
    let version = directory.version.clone();
    let mut pool = BlockPool {
        namespace_id: version.namespace_id,
        cluster_id: version.cluster_id,
        pool_id: version.pool_id,
        creation_time: version.creation_time,
        last_block: image.info.last_block,
        last_generation_stamp: image.info.last_stamp,
        ..BlockPool::default()
    };
    if let Some(last) = image.info.last_group.filter(|_| format.has(ERASURE_CODING)) {
        pool.count_hdfs_group(block_number(last));
    }
    rows.put(keys::BLOCK_POOL_KEY, &keys::encode(&pool)?)?;
    let record = MoveIn::at_image(image.info.txid, image.last_inode + 1);
    rows.put(keys::MOVE_IN_KEY, &keys::encode(&record)?)
}

struct Conversion<'a> {
    image: &'a Image,
    parents: &'a Parents,
    format: Format,
    progress: &'a mut dyn FnMut(String),
}

impl Conversion<'_> {
    fn run(mut self, mut rows: Rows) -> Result<(Rows, Summary), Flaw> {
        let (image, parents) = (self.image, self.parents);
        let (records, mut tree) = (Records::read(image)?, Tree::new(parents));
        let policies = match self.format.has(ERASURE_CODING) {
            true => ec_policies::table(&image.ec_policies()?),
            false => Err(Obstacle::ErasureCoding),
        };
        if let Ok(table) = &policies {
            rows.put(keys::EC_POLICIES_KEY, &keys::encode(table)?)?;
        }
        let context = &Context { info: image.info, policies };
        let mut stored_files = 0;
        self.pass("verified", context, |inode, item| {
            stored_files += u64::from(matches!(inode.body, Body::File(_)));
            let name = item::name(inode.id, &inode.name)?;
            tree.count(inode, (name, item), records.mention(inode, parents))
        })?;
        tree.complete()?;
        let (mut builder, mut past) = (Builder::new(rows), Past::default());
        self.pass("converted", context, |inode, item| {
            let name = item::name(inode.id, &inode.name)?;
            match tree.place(inode.id, name, records.mention(inode, parents))? {
                Place::Plain { parent, below, above } => {
                    builder.add(item, (parent, name), below, above)
                }
                Place::Changed(rest) => {
                    past.add(inode.clone(), item::item(inode, Extent::Live, context)?, rest)
                }
            }
        })?;
        drop(tree);
        let converted = past.convert(image, parents, context, records, &mut |done, all| {
            (self.progress)(format!("converted {done} of {all} snapshots"));
        })?;
        let usage = converted.history.write(&mut builder)?;
        let summary = Summary {
            txid: image.info.txid,
            directories: usage.directories,
            files: usage.files,
            stored_directories: image.inode_count - stored_files,
            stored_files,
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
        context: &Context,
        mut visit: impl FnMut(&Inode, &Item) -> Result<(), Flaw>,
    ) -> Result<(), Flaw> {
        let Image { inode_count, last_inode, .. } = self.image;
        let (mut inodes, mut done) = (self.image.inodes()?, 0_u64);
        let keeps_hosts = self.format.has(WRITER_HOST);
        let has_zones = self.format.has(ZONES);
        let decode = |batch: &mut Vec<(Inode, Item)>| {
            batch.clear();
            let mut bytes = 0;
            while bytes < BATCH {
                let Some(mut inode) = inodes.next().transpose()? else { return Ok(false) };
                if !keeps_hosts && let Body::File(file) = &mut inode.body {
                    file.host = None;
                }
                if !(ROOT..=*last_inode).contains(&inode.id) {
                    return Err(Flaw::Damaged(format!("the inode id {} was never used", inode.id)));
                }
                if !has_zones && item::has_key(&inode) {
                    return Err(Flaw::Obstacle(inode.id, Obstacle::EncryptionZone));
                }
                bytes += memory_of(&inode);
                let item = item::item(&inode, Extent::Live, context)?;
                batch.push((inode, item));
            }
            Ok(true)
        };
        ahead(decode, |batch| {
            batch.iter().try_for_each(|(inode, item)| {
                if done.is_multiple_of(STEP) {
                    (self.progress)(format!("{verb} {done} of {inode_count} inodes"));
                }
                done += 1;
                visit(inode, item)
            })
        })
    }
}

/// Estimates the bytes of an inode and its item.
fn memory_of(inode: &Inode) -> usize {
    const LIST_ENTRY: usize = 128;
    let (blocks, holder) = match &inode.body {
        Body::File(file) => (file.blocks.len(), file.holder.as_ref().map_or(0, String::len)),
        Body::Directory(directory) => (directory.type_quotas.len(), 0),
        Body::Symlink => (0, 0),
    };
    let xattrs: usize = inode.xattrs.iter().map(|it| it.name.len() + it.value.len()).sum();
    let entries = blocks + inode.acl.len() + inode.xattrs.len();
    size_of::<(Inode, Item)>() + inode.name.len() + 2 * (holder + xattrs) + LIST_ENTRY * entries
}

/// Sorted rows: their keys and values in turn, and the lengths of these.
#[derive(Default)]
struct Merged {
    bytes: Vec<u8>,
    lengths: Vec<(usize, usize)>,
}

fn write(
    Rows(sorter): Rows,
    summary: Summary,
    format: Format,
    progress: &mut dyn FnMut(String),
    out: &mut dyn Write,
) -> Result<Summary, Flaw> {
    let Summary { directories, files, length, .. } = summary;
    // Leases start again when the import ends, so the export needs no time.
    let header = Header { settings: None, time_ms: 0, directories, files, length, next_inode: 0 };
    let (mut writer, mut sorted) = (Writer::new(format, &header)?, sorter.finish()?);
    let mut done = 0;
    let merge = |Merged { bytes, lengths }: &mut Merged| {
        bytes.clear();
        lengths.clear();
        while bytes.len() < PART {
            let Some((key, value)) = sorted.pop()? else { return Ok(false) };
            bytes.extend_from_slice(key);
            bytes.extend_from_slice(value);
            lengths.push((key.len(), value.len()));
        }
        Ok(true)
    };
    ahead(merge, |Merged { bytes, lengths }| {
        progress(format!("sorted {done} rows"));
        done += lengths.len();
        let mut rest = &bytes[..];
        for &(key, value) in lengths {
            writer.push(&rest[..key], &rest[key..key + value])?;
            rest = &rest[key + value..];
        }
        out.write_all(writer.bytes())?;
        writer.bytes().clear();
        Ok(())
    })?;
    if let Some(key) = sorted.repeated() {
        return Err(repeated(key));
    }
    out.write_all(&writer.finish()?)?;
    Ok(summary)
}

fn repeated(key: &[u8]) -> Flaw {
    match (keys::dentry_parent(key), key.first(), keys::trailing_id(key)) {
        (Some(parent), ..) => {
            let name = String::from_utf8_lossy(keys::dentry_name(key));
            Flaw::Inode(parent, format!("the directory has {name:?} twice"))
        }
        (_, Some(&table::BLOCK_OWNER), Some(id)) => {
            Flaw::Damaged(format!("it has the block blk_{} twice", id.cast_signed()))
        }
        _ => Flaw::Damaged(
            "an inode has an xattr twice, or a directory two snapshots of one name".into(),
        ),
    }
}
