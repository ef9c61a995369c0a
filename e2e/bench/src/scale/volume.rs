//! Adds the files to the empty namespace of a stopped server.
//!
//! It writes RocksDB's table files itself, with the server's options, on all cores.

use std::ops::Range;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, ensure};
use metafs_namespace::blocks::{BlockOwner, BlockPool, Blocks, FileBlock};
use metafs_namespace::inode::{Body, Dentry, DirectoryBody, FileBody, Inode, Kind, ROOT, Usage};
use metafs_namespace::keys;
use metafs_namespace::state::State;
use metafs_store::{CacheSizes, database_options};
use rocksdb::{
    BottommostLevelCompaction, CompactOptions, DB, IngestExternalFileOptions, Options,
    SstFileWriter,
};

use super::layout::{self, FILES_PER_DIRECTORY, FIRST_BLOCK};

/// Rows of a table file.
const ROWS: u64 = 1_000_000;

/// More bytes than the rows of a file take.
const ROOM: u64 = 160;

const REPLICATION: u16 = 3;

/// Table files, and the checksum of their rows.
type Tables = Vec<(PathBuf, u128)>;

pub fn fill(data_dir: &Path, files: u64) -> anyhow::Result<()> {
    let space = rustix::fs::statvfs(data_dir)?;
    let (free, needed) = (space.f_bavail * space.f_frsize, files * ROOM);
    ensure!(free > needed, "{} has {free} bytes free, and needs {needed}", data_dir.display());
    let (options, state_dir) = (database_options(CacheSizes::default()), data_dir.join("state"));
    let generation = std::fs::read_to_string(state_dir.join("CURRENT"))?;
    let db = DB::open(&options, state_dir.join(generation.trim()))?;
    let get = |key: &[u8]| db.get(key)?.with_context(|| format!("there is no row {key:?}"));
    let root_key = keys::inode(ROOT);
    let mut root: Inode = keys::decode(&root_key, &get(&root_key)?)?;
    let mut state: State = keys::decode(keys::STATE_KEY, &get(keys::STATE_KEY)?)?;
    let mut pool: BlockPool = keys::decode(keys::BLOCK_POOL_KEY, &get(keys::BLOCK_POOL_KEY)?)?;

    let scratch = tempfile::tempdir_in(data_dir)?;
    let writer = Writer { options: &options, dir: scratch.path(), root: &root, files };
    let (paths, sums): (Vec<_>, Vec<_>) = writer.all()?.into_iter().unzip();
    state.next_inode = writer.file_id(files);
    // Afterwards no file spans several tables, so the new ones fit into the last level.
    let mut rewriting = CompactOptions::default();
    rewriting.set_bottommost_level_compaction(BottommostLevelCompaction::Force);
    db.compact_range_opt(None::<&[u8]>, None::<&[u8]>, &rewriting);
    let mut moving = IngestExternalFileOptions::default();
    moving.set_move_files(true);
    db.ingest_external_file_opts(&moving, paths)?;
    let on_top = db.property_int_value("rocksdb.num-files-at-level0")?;
    ensure!(on_top == Some(0), "{on_top:?} table files are in level 0, and need a compaction");

    if let Body::Directory(body) = &mut root.body {
        body.below = Usage { directories: files / FILES_PER_DIRECTORY, ..usage(0..files) };
        body.children = body.below.directories.try_into()?;
    }
    let root = keys::encode(&root)?;
    let hash = |value: &[u8]| keys::row_hash(&root_key, value, &mut Vec::new());
    let of_root = hash(&root).wrapping_sub(hash(&get(&root_key)?));
    let change = sums.into_iter().fold(of_root, u128::wrapping_add);
    state.checksum = state.checksum.wrapping_add(change);
    state.backup_checksum = state.backup_checksum.wrapping_add(change);
    let last = layout::block(files - 1);
    (pool.last_block, pool.last_generation_stamp) = (last.id, last.generation_stamp);
    // As after an import. Deleting its orphans makes the leader check all blocks again.
    pool.gaps.push(FIRST_BLOCK / 2..=FIRST_BLOCK - 1);
    db.put(&root_key, root)?;
    db.put(keys::STATE_KEY, keys::encode(&state)?)?;
    db.put(keys::BLOCK_POOL_KEY, keys::encode(&pool)?)?;
    db.delete(keys::JUMPS_KEY)?;
    Ok(db.flush()?)
}

fn usage(numbers: Range<u64>) -> Usage {
    let files = numbers.end - numbers.start;
    let length = numbers.map(|file| layout::block(file).length).sum();
    Usage { directories: 0, files, length, space: length * u64::from(REPLICATION) }
}

fn directory_id(directory: u64) -> u64 {
    ROOT + 1 + directory
}

struct Writer<'a> {
    options: &'a Options,
    dir: &'a Path,
    /// The model of all inodes.
    root: &'a Inode,
    files: u64,
}

impl Writer<'_> {
    fn file_id(&self, file: u64) -> u64 {
        directory_id(self.files / FILES_PER_DIRECTORY) + file
    }

    fn all(&self) -> anyhow::Result<Tables> {
        let threads = std::thread::available_parallelism()?.get();
        let share = |thread| {
            let parts = (0..self.files.div_ceil(ROWS)).skip(thread).step_by(threads);
            let tables =
                parts.map(|part| self.files(part * ROWS..self.files.min((part + 1) * ROWS)));
            tables.collect::<anyhow::Result<Vec<_>>>()
        };
        std::thread::scope(|scope| {
            let running = Vec::from_iter((0..threads).map(|n| scope.spawn(move || share(n))));
            let mut tables = self.directories()?;
            for thread in running {
                tables.extend(thread.join().map_err(|_| anyhow!("a writer panicked"))??.concat());
            }
            Ok(tables)
        })
    }

    fn directories(&self) -> anyhow::Result<Tables> {
        let numbers = 0..self.files / FILES_PER_DIRECTORY;
        let entries = self.table("directory-entries", &numbers, |number, value| {
            keys::append(&Dentry { child: directory_id(number), kind: Kind::Directory }, value)?;
            Ok(keys::dentry(ROOT, layout::directory_name(number).as_bytes()))
        })?;
        let inodes = self.table("directories", &numbers, |number, value| {
            let body = Body::Directory(DirectoryBody {
                children: FILES_PER_DIRECTORY as u32,
                below: usage(number * FILES_PER_DIRECTORY..(number + 1) * FILES_PER_DIRECTORY),
                quota: None,
                space_quota: None,
                scheme: Default::default(),
            });
            let (id, name) = (directory_id(number), layout::directory_name(number).into());
            keys::append(&Inode { id, parent: ROOT, name, body, ..self.root.clone() }, value)?;
            Ok(keys::inode(id))
        })?;
        Ok(vec![entries, inodes])
    }

    fn files(&self, numbers: Range<u64>) -> anyhow::Result<Tables> {
        let parent = |file| directory_id(file / FILES_PER_DIRECTORY);
        let entries = self.table("entries", &numbers, |file, value| {
            keys::append(&Dentry { child: self.file_id(file), kind: Kind::File }, value)?;
            Ok(keys::dentry(parent(file), layout::file_name(file).as_bytes()))
        })?;
        let mut inode = Inode { permission: 0o644, ..self.root.clone() };
        let inodes = self.table("inodes", &numbers, |file, value| {
            (inode.id, inode.parent) = (self.file_id(file), parent(file));
            inode.name = layout::file_name(file).into();
            inode.mtime = self.root.mtime - 100 * (self.files - file).cast_signed();
            inode.atime = inode.mtime - 50;
            let (length, block_size) = (layout::block(file).length, 128 << 20);
            let body = FileBody {
                length,
                replication: REPLICATION,
                block_size,
                lease: None,
                striped: None,
            };
            inode.body = Body::BlockFile(body, Blocks { count: 1 });
            keys::append(&inode, value)?;
            Ok(keys::inode(inode.id))
        })?;
        let blocks = self.table("blocks", &numbers, |file, value| {
            keys::append(&FileBlock::committed(layout::block(file)), value)?;
            Ok(keys::block(self.file_id(file), 0))
        })?;
        let owners = self.table("owners", &numbers, |file, value| {
            keys::append(&BlockOwner { file: self.file_id(file), index: 0 }, value)?;
            Ok(keys::block_owner(layout::block(file).id))
        })?;
        if numbers.end.is_multiple_of(10 * ROWS) {
            eprintln!("stored {} of {} files", numbers.end, self.files);
        }
        Ok(vec![entries, inodes, blocks, owners])
    }

    /// Writes a table file. `row` appends the value for a number, and returns its key.
    fn table(
        &self,
        name: &str,
        numbers: &Range<u64>,
        mut row: impl FnMut(u64, &mut Vec<u8>) -> anyhow::Result<Vec<u8>>,
    ) -> anyhow::Result<(PathBuf, u128)> {
        let path = self.dir.join(format!("{name}-{}.sst", numbers.start));
        let mut writer = SstFileWriter::create(self.options);
        writer.open(&path)?;
        let (mut sum, mut value, mut scratch) = (0_u128, Vec::new(), Vec::new());
        for number in numbers.clone() {
            value.clear();
            let key = row(number, &mut value)?;
            sum = sum.wrapping_add(keys::row_hash(&key, &value, &mut scratch));
            writer.put(key, &value)?;
        }
        writer.finish()?;
        Ok((path, sum))
    }
}
