//! The images and the edit logs of a NameNode.

use std::fs;
use std::process::Command;

use anyhow::{Context as _, ensure};
use md5::{Digest as _, Md5};
use metafs_hdfs_storage::directory::{ImageFile, NameDirectory};
use metafs_hdfs_storage::edits::{Next, Record, Tail, last_txid};
use metafs_move_in::convert;
use metafs_move_in::edits::decode;
use metafs_namespace::follow::Edits;
use metafs_namespace::{Format, MemoryRows, Op, View};
use tempfile::TempDir;

use crate::namespace::{apply, imported};
use crate::{Target, choice, choose, samples};

/// The NameNode whose images are not compressed, and whose edits have all calls.
const PLAIN: &str = "3.5.0";

fn copy_of_samples() -> anyhow::Result<TempDir> {
    let copy = tempfile::tempdir()?;
    let status =
        Command::new("cp").arg("-r").arg(samples().join("hdfs/.")).arg(copy.path()).status();
    ensure!(status?.success(), "cannot copy the samples");
    Ok(copy)
}

fn export(directory: &NameDirectory, image: &ImageFile) -> anyhow::Result<Vec<u8>> {
    let mut out = Vec::new();
    let scratch = std::env::temp_dir();
    convert::export(directory, image, Format::NEWEST, &scratch, &mut drop, &mut out)?;
    Ok(out)
}

/// An input replaces one of the images.
pub struct Images {
    images: Vec<(NameDirectory, ImageFile)>,
    seeds: Vec<Vec<u8>>,
    _copy: TempDir,
}

impl Images {
    pub fn new() -> anyhow::Result<Self> {
        let copy = copy_of_samples()?;
        let mut images = Vec::new();
        let mut seeds = Vec::new();
        for name in [PLAIN, "whole", "striped", "obstacles", "2.7.7", "2.10.2", "3.1.4"] {
            let directory = NameDirectory::open(&copy.path().join(name))?;
            for image in directory.images()? {
                seeds.push(choice(images.len(), &fs::read(&image.path)?));
                images.push((directory.clone(), image));
            }
        }
        Ok(Self { images, seeds, _copy: copy })
    }
}

impl Target for Images {
    fn seeds(&self) -> Vec<Vec<u8>> {
        self.seeds.clone()
    }

    fn read(&self, input: &[u8]) -> anyhow::Result<()> {
        let ((directory, image), bytes) = choose(&self.images, input)?;
        fs::write(&image.path, bytes)?;
        let digest = format!("{} *fsimage\n", hex::encode(Md5::digest(bytes)));
        fs::write(image.path.with_added_extension("md5"), digest)?;
        let export = export(directory, image)?;
        imported(&export).expect("no server may refuse what the converter has accepted");
        Ok(())
    }
}

/// An input is the only segment of a directory.
pub struct Segments {
    seeds: Vec<Vec<u8>>,
    directory: TempDir,
}

impl Segments {
    pub fn new() -> anyhow::Result<Self> {
        let directory = tempfile::tempdir()?;
        let mut seeds = Vec::new();
        // Older layouts have no lengths before their records.
        for name in ["2.7.7", "obstacles", "striped"] {
            let sample = NameDirectory::open(&samples().join("hdfs").join(name))?;
            fs::copy(sample.current().join("VERSION"), directory.path().join("VERSION"))?;
            seeds.push(fs::read(&sample.segments()?.first().context("no segment")?.path)?);
        }
        Ok(Self { seeds, directory })
    }
}

impl Target for Segments {
    fn seeds(&self) -> Vec<Vec<u8>> {
        self.seeds.clone()
    }

    fn read(&self, input: &[u8]) -> anyhow::Result<()> {
        let directory = self.directory.path();
        fs::write(directory.join("edits_inprogress_0000000000000000001"), input)?;
        let last = last_txid(directory);
        let mut tail = Tail::open(directory)?;
        while let Next::Record(record) = tail.read()? {
            decode(&record);
        }
        last?.map(drop).context("no record")
    }
}

/// An input chooses a record of a real edit log, and replaces its operation and its body.
pub struct ChangedEdits {
    /// Up to 256 records, each with the namespace before it.
    records: Vec<(Record, MemoryRows)>,
}

impl ChangedEdits {
    pub fn new() -> anyhow::Result<Self> {
        let directory = NameDirectory::open(&samples().join("hdfs").join(PLAIN))?;
        let first = directory.images()?.into_iter().next().context("no image")?;
        let mut rows = imported(&export(&directory, &first)?)?;
        let mut tail = Tail::open(directory.root())?;
        let mut records = Vec::new();
        while let Next::Record(record) = tail.read()? {
            records.push((record.clone(), rows.clone()));
            follow(&mut rows, &record)?;
        }
        let step = records.len().div_ceil(256);
        let mut seen = [false; 256];
        records.retain(|(record, _)| {
            let is_first = !std::mem::replace(&mut seen[usize::from(record.opcode)], true);
            is_first || record.txid.is_multiple_of(step as u64 + 1)
        });
        records.truncate(256);
        Ok(Self { records })
    }
}

fn follow(rows: &mut MemoryRows, record: &Record) -> anyhow::Result<()> {
    let namespace_id = View::new(&*rows)?.block_pool()?.context("no block pool")?.namespace_id;
    let first_txid = record.txid;
    let edits = vec![decode(record)];
    // A server stops at an error of its rows, so an edit may only stop the following.
    apply(rows, Op::Follow(Edits { namespace_id, first_txid, edits, ..Edits::default() }))
        .expect("an edit is applied, or recorded as the cause of a stop");
    let stopped = View::new(&*rows)?.move_in()?.context("no move")?.stopped;
    ensure!(stopped.is_none(), "{stopped:?}");
    Ok(())
}

impl Target for ChangedEdits {
    fn seeds(&self) -> Vec<Vec<u8>> {
        let bytes = |record: &Record| [&[record.opcode], &record.body[..]].concat();
        self.records.iter().enumerate().map(|(at, (own, _))| choice(at, &bytes(own))).collect()
    }

    fn read(&self, input: &[u8]) -> anyhow::Result<()> {
        let ((record, rows), bytes) = choose(&self.records, input)?;
        let (&opcode, body) = bytes.split_first().context("no operation")?;
        follow(&mut rows.clone(), &Record { opcode, body: body.to_vec(), ..*record })
    }
}
