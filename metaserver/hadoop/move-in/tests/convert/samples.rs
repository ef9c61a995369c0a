//! The images of real NameNodes, and changed copies of them.

use std::fs;
use std::path::{Path, PathBuf};

use md5::{Digest, Md5};
use metafs_hdfs_storage::directory::{ImageFile, NameDirectory};
use metafs_move_in::convert::{self, ConvertError, Summary};
use metafs_namespace::Format;
use tempfile::TempDir;

/// The version whose images are not compressed.
pub const PLAIN: &str = "3.5.0";

#[derive(Clone)]
pub struct Sample {
    pub directory: NameDirectory,
    pub image: ImageFile,
}

impl Sample {
    /// The images of one NameNode, the oldest first.
    pub fn of(name: &str) -> Vec<Self> {
        Self::at(
            &Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../e2e/samples/hdfs").join(name),
        )
    }

    pub fn newest(name: &str) -> Self {
        Self::of(name).pop().unwrap()
    }

    /// All that have answers.
    pub fn all() -> Vec<Self> {
        Self::sets()
            .into_iter()
            .chain([Self::of("whole")])
            .flatten()
            .filter(|sample| sample.image.txid > 0)
            .collect()
    }

    /// The images of each NameNode.
    pub fn sets() -> Vec<Vec<Self>> {
        [Self::versions(), vec![Self::of("striped")]].concat()
    }

    /// Those with all calls. `HDFS_SAMPLES` names further outputs of e2e/samples/hdfs/make.
    pub fn versions() -> Vec<Vec<Self>> {
        let more = std::env::var_os("HDFS_SAMPLES").into_iter();
        let more: Vec<PathBuf> =
            more.flat_map(|list| Vec::from_iter(std::env::split_paths(&list))).collect();
        let all = ["2.7.7", "2.10.2", "3.1.4", PLAIN].map(Self::of).into_iter();
        all.chain(more.iter().map(|path| Self::at(path))).collect()
    }

    pub fn at(path: &Path) -> Vec<Self> {
        let directory = NameDirectory::open(path).unwrap();
        let images = directory.images().unwrap().into_iter();
        images.map(|image| Self { directory: directory.clone(), image }).collect()
    }

    pub fn export(&self) -> Result<(Vec<u8>, Summary), ConvertError> {
        self.export_for(Format::NEWEST)
    }

    pub fn export_for(&self, format: Format) -> Result<(Vec<u8>, Summary), ConvertError> {
        let (mut out, scratch) = (Vec::new(), std::env::temp_dir());
        let summary =
            convert::export(&self.directory, &self.image, format, &scratch, &mut drop, &mut out)?;
        Ok((out, summary))
    }

    pub fn bytes(&self) -> Vec<u8> {
        fs::read(&self.image.path).unwrap()
    }

    /// Copies it to a directory that exists until the second value is dropped.
    pub fn copy(&self) -> (Self, TempDir) {
        let root = tempfile::tempdir().unwrap();
        let current = root.path().join("current");
        fs::create_dir(&current).unwrap();
        let version = self.directory.current().join("VERSION");
        for path in [&version, &self.image.path, &self.image.path.with_added_extension("md5")] {
            fs::copy(path, current.join(path.file_name().unwrap())).unwrap();
        }
        (Self::at(root.path()).remove(0), root)
    }

    /// Replaces the image of a copy, with a matching digest.
    pub fn write(&self, bytes: &[u8]) {
        fs::write(&self.image.path, bytes).unwrap();
        let digest = format!("{} *fsimage\n", hex::encode(Md5::digest(bytes)));
        fs::write(self.image.path.with_added_extension("md5"), digest).unwrap();
    }
}
