//! The rows of a backup, as the readers of a whole backup get them.

use std::collections::BTreeMap;
use std::fmt;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use metafs_backup::objects::{DIRECTORIES, Entry, IfExists, ObjectBackup, Objects, Reply};
use metafs_backup::verify::{self, Reading};
use metafs_backup::{Random, Retrier, inspect};
use metafs_namespace::Format;
use xxhash_rust::xxh3::xxh3_128;

use crate::{Target, choice, choose, samples};

const PREFIX: &str = "sample";
/// The place of the hash in a row.
const HASH: std::ops::Range<usize> = 1..17;

/// A bucket that is only read.
#[derive(Clone, Debug, Default)]
struct Bucket(BTreeMap<String, Bytes>);

impl Bucket {
    fn unpack(archive: &str, top: &str) -> anyhow::Result<Self> {
        let copy = tempfile::tempdir()?;
        let mut bucket = Self::default();
        let archive = samples().join(format!("format-{}", Format::NEWEST)).join(archive);
        let status = Command::new("tar").arg("-xzf").arg(archive).current_dir(copy.path()).status();
        ensure!(status?.success(), "cannot unpack the sample");
        for directory in DIRECTORIES.map(|name| format!("{PREFIX}/{name}")) {
            for file in copy.path().join(top).join(&directory).read_dir().into_iter().flatten() {
                let file = file?;
                let name = format!("{directory}{}", file.file_name().display());
                bucket.0.insert(name, std::fs::read(file.path())?.into());
            }
        }
        Ok(bucket)
    }
}

impl fmt::Display for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("memory")
    }
}

impl Objects for Bucket {
    fn put(&self, name: String, _: Bytes, _: IfExists) -> Reply<'_, ()> {
        panic!("a reader writes {name}")
    }

    fn get(&self, name: String) -> Reply<'_, Option<Bytes>> {
        Box::pin(async move { Ok(self.0.get(&name).cloned()) })
    }

    fn list(&self, start: String, after: Option<String>, limit: usize) -> Reply<'_, Vec<Entry>> {
        let is_listed = |name: &String| {
            name.strip_prefix(&start).is_some_and(|rest| !rest.contains('/'))
                && after.as_ref().is_none_or(|after| name > after)
        };
        let entries = self.0.iter().filter(|(name, _)| is_listed(name)).map(|(name, value)| {
            Entry { name: name.clone(), size: value.len() as u64, is_archived: false }
        });
        Box::pin(std::future::ready(Ok(entries.take(limit).collect())))
    }

    fn delete(&self, names: Vec<String>) -> Reply<'_, ()> {
        panic!("a reader deletes {names:?}")
    }
}

/// An input replaces one object of a backup.
pub struct Backups {
    objects: Vec<(Arc<Bucket>, String)>,
}

impl Backups {
    pub fn new() -> anyhow::Result<Self> {
        let mut objects = Vec::new();
        for (archive, top) in [("objects.tar.gz", "."), ("complete/objects.tar.gz", "objects")] {
            let bucket = Arc::new(Bucket::unpack(archive, top)?);
            objects.extend(bucket.0.keys().map(|name| (bucket.clone(), name.clone())));
        }
        Ok(Self { objects })
    }
}

async fn read_all(bucket: Bucket) -> anyhow::Result<()> {
    let random = Random::new(|| 1);
    let store = ObjectBackup::new(Arc::new(bucket), PREFIX, random.clone());
    let retrier = Retrier::new(random, drop);
    let reading = Reading::new(std::env::temp_dir(), &drop);
    let inspected = inspect(&store, &retrier).await;
    let exported =
        verify::export(&store, &retrier, &reading, None, Box::new(std::io::sink())).await;
    verify::verify(&store, &retrier, &reading).await?;
    exported?;
    inspected?.map(drop).context("no backup")
}

impl Target for Backups {
    fn seeds(&self) -> Vec<Vec<u8>> {
        let all = self.objects.iter().enumerate();
        all.map(|(position, (bucket, name))| choice(position, &bucket.0[name])).collect()
    }

    fn read(&self, input: &[u8]) -> anyhow::Result<()> {
        let ((bucket, name), value) = choose(&self.objects, input)?;
        let mut value = value.to_vec();
        let hash = xxh3_128(value.get(HASH.end..).context("no hash")?);
        value[HASH].copy_from_slice(&hash.to_le_bytes());
        let mut bucket = Bucket::clone(bucket);
        bucket.0.insert(name.clone(), value.into());
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        // A reader repeats a failed request until its caller gives up.
        runtime?.block_on(async {
            tokio::time::timeout(Duration::from_secs(600), read_all(bucket)).await?
        })
    }
}
