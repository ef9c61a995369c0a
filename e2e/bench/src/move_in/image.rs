//! Writes the directory of a NameNode with any number of files, each with one block.
//!
//! The inodes are numbered in the order of their creation: the root, the warehouse, all tables, and
//! then each partition with its files.

use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;

use metafs_e2e::paths::scatter;
use metafs_hdfs_storage::directory::Version;
use metafs_hdfs_storage::image::{self, Body, Directory, File, Info, Inode, ROOT, Writer};
use metafs_hdfs_storage::new_directory::{self, NewDirectory};
use metafs_namespace::blocks::{Block, LAST_RESERVED_BLOCK, LAST_RESERVED_STAMP};

use crate::rpc::warehouse::{Tree, USERS};
use crate::user::USER;

pub const FILES_PER_DIRECTORY: u64 = 20;
const PARTITIONS_PER_TABLE: u64 = 100;
const FIRST_TABLE: u64 = 2;

/// HDFS has given out so many ids for each inode that remains, and for each block.
const IDS_PER_INODE: u64 = 64;
const IDS_PER_BLOCK: u64 = 5;

/// That of Hadoop 3.5.
pub const LAYOUT: i32 = -67;
const NAMESPACE_ID: u32 = 1234;
pub const TXID: u64 = 1 << 32;
pub const CREATED_MS: u64 = 1_700_000_000_000;
const BLOCK_SIZE: u64 = 128 << 20;

pub fn block(file: u64) -> Block {
    let used = 1 + file * IDS_PER_BLOCK + scatter(3, file) % IDS_PER_BLOCK;
    let (id, generation_stamp) = (LAST_RESERVED_BLOCK + used, LAST_RESERVED_STAMP + used);
    Block { id, generation_stamp, length: 1 + scatter(4, file) % BLOCK_SIZE }
}

fn id(number: u64) -> u64 {
    ROOT + number * IDS_PER_INODE + if number == 0 { 0 } else { scatter(5, number) % IDS_PER_INODE }
}

/// Writes the directory `root`.
pub fn write(root: &Path, files: u64) -> anyhow::Result<()> {
    write_with(root, |out| Layout::new(files).write(out))
}

/// Writes the directory `root`, with the image that `fill` writes.
pub fn write_with(
    root: &Path,
    fill: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> anyhow::Result<()> {
    let version = Version {
        namespace_id: NAMESPACE_ID,
        cluster_id: "CID-benchmark".into(),
        pool_id: format!("BP-1-127.0.0.1-{CREATED_MS}"),
        creation_time: CREATED_MS,
        layout: LAYOUT,
    };
    let directory = NewDirectory::create(root, &version)?;
    let (image, ()) = directory.write_image(TXID, |out| anyhow::Ok(fill(out)?))?;
    directory.mark_verified(&image)?;
    Ok(new_directory::release(root)?)
}

pub fn directory_body() -> Body {
    Body::Directory(Directory {
        quota: None,
        space_quota: None,
        type_quotas: vec![],
        storage_policy: 0,
    })
}

pub fn file_body(file: u64, atime: i64) -> Body {
    let Block { id, generation_stamp: stamp, length } = block(file);
    Body::File(File {
        replication: 3,
        atime,
        block_size: BLOCK_SIZE,
        blocks: vec![image::Block { id, stamp, length }],
        holder: None,
        host: None,
        storage_policy: 0,
        ec_policy: None,
    })
}

/// The counters of an image with so many files.
pub fn info(files: u64) -> Info {
    let Block { id: last_block, generation_stamp: last_stamp, .. } = block(files);
    Info { namespace_id: NAMESPACE_ID, txid: TXID, last_block, last_stamp, ..Info::default() }
}

struct Layout {
    /// The partitions and their files.
    tree: Tree,
    first_partition: u64,
    owners: Vec<Arc<str>>,
    group: Arc<str>,
}

impl Layout {
    fn new(files: u64) -> Self {
        let tree = Tree { directories: files / FILES_PER_DIRECTORY, width: FILES_PER_DIRECTORY };
        let first_partition = FIRST_TABLE + tree.directories.div_ceil(PARTITIONS_PER_TABLE);
        let owners = [USER].into_iter().chain(USERS).map(Arc::from).collect();
        Self { tree, first_partition, owners, group: "supergroup".into() }
    }

    /// The number of a partition's inode.
    fn partition(&self, partition: u64) -> u64 {
        self.first_partition + partition * (1 + FILES_PER_DIRECTORY)
    }

    fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        let partitions = self.tree.directories;
        let (count, mut writer) = (self.partition(partitions), Writer::new(out, LAYOUT)?);
        writer.start_inodes(id(count), count)?;
        // A NameNode writes its hash table from start to end. The hash of a small id is that id.
        let mask = count.next_power_of_two() - 1;
        let mut order = Vec::from_iter((0..count).map(|number| (id(number) & mask, number)));
        order.sort_unstable();
        order.into_iter().try_for_each(|(_, number)| writer.inode(self.inode(number)))?;

        writer.entries(ROOT, &[id(1)])?;
        writer.entries(id(1), &Vec::from_iter((FIRST_TABLE..self.first_partition).map(id)))?;
        for (table, first) in
            (FIRST_TABLE..).zip((0..partitions).step_by(PARTITIONS_PER_TABLE as usize))
        {
            let own =
                (first..partitions.min(first + PARTITIONS_PER_TABLE)).map(|at| self.partition(at));
            writer.entries(id(table), &Vec::from_iter(own.clone().map(id)))?;
            for partition in own {
                let files = (1..=FILES_PER_DIRECTORY).map(|at| id(partition + at));
                writer.entries(id(partition), &Vec::from_iter(files))?;
            }
        }
        writer.finish(&info(self.tree.files()), &[]).map(drop)
    }

    /// The names of a directory sort like their numbers.
    fn inode(&self, number: u64) -> Inode {
        let mtime = (CREATED_MS + 1000 * number + scatter(6, number) % 1000).cast_signed();
        let directory = |name: String| (name.into_bytes(), 0o755, directory_body());
        let place = number.checked_sub(self.first_partition);
        let place =
            place.map(|at| (at / (1 + FILES_PER_DIRECTORY), at % (1 + FILES_PER_DIRECTORY)));
        let (name, mode, body) = match (number, place) {
            (0, _) => directory(String::new()),
            (1, _) => directory("warehouse".into()),
            (_, None) => directory(format!("table_{number:07}")),
            (_, Some((partition, 0))) => directory(format!("batch={partition:010}")),
            (_, Some((partition, at))) => {
                let (file, mut name) = (partition * FILES_PER_DIRECTORY + at - 1, Vec::new());
                self.tree.put_name(file, &mut name);
                (name, 0o644, file_body(file, mtime))
            }
        };
        let table = place.map_or(0, |(partition, _)| partition / PARTITIONS_PER_TABLE);
        let (owner, group) =
            (self.owners[table as usize % self.owners.len()].clone(), self.group.clone());
        Inode { id: id(number), name, owner, group, mode, mtime, acl: vec![], xattrs: vec![], body }
    }
}
