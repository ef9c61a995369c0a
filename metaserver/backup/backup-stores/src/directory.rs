//! A directory as a bucket.
//!
//! `object_store` writes a temporary file, syncs it, links it to its name and syncs the directory.
//! Its listings are not sorted, and it takes a missing root for an empty one, so the rest is here.

use std::collections::BinaryHeap;
use std::io::{self, ErrorKind, Read as _, Seek as _, SeekFrom};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fmt, fs};

use bytes::Bytes;
use metafs_backup::objects::{Entry, IfExists, Objects, Reply};
use metafs_backup::{MAX_VALUE, OperationError, StoreErrorKind};
use object_store::ObjectStore as _;
use object_store::local::LocalFileSystem;
use tokio::sync::Semaphore;

use crate::bucket::{Bucket, MAX_DIRECTORIES, put_options};
use crate::failure::causes;
use crate::parts::Parts;

/// Limits the calls that wait for a file system, so that one that hangs cannot take all threads.
static CALLS: Semaphore = Semaphore::const_new(32);

#[derive(Debug)]
pub struct Directory {
    root: PathBuf,
}

impl Directory {
    pub fn new(path: &str) -> Self {
        Self { root: Path::new(path).components().collect() }
    }

    /// Runs `work` with the root, on a thread that may block.
    fn run<T: Send + 'static>(
        &self,
        action: &'static str,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Reply<'_, T> {
        Box::pin(async move {
            let (root, permit) = (self.root.clone(), CALLS.acquire().await);
            let task = tokio::task::spawn_blocking(move || {
                let _permit = permit;
                fs::metadata(&root).and_then(|_| work(&root))
            });
            task.await.map_err(io::Error::other).flatten().map_err(|error| {
                kind(&error).error(format!("cannot {action} {self}: {error}")).into()
            })
        })
    }
}

fn kind(error: &io::Error) -> StoreErrorKind {
    match error.kind() {
        ErrorKind::NotFound | ErrorKind::NotADirectory => StoreErrorKind::NoBucket,
        ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => StoreErrorKind::NoPermission,
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => StoreErrorKind::Quota,
        // There are no hard links.
        ErrorKind::Unsupported => StoreErrorKind::Unsafe,
        _ => StoreErrorKind::Server,
    }
}

fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Returns whether it has written the file.
fn write(root: &Path, name: String, value: Bytes, if_exists: IfExists) -> io::Result<bool> {
    let result = tokio::runtime::Handle::current().block_on(async {
        let files = LocalFileSystem::new_with_prefix(root)?.with_fsync(true);
        files.put_opts(&name.into(), value.into(), put_options(if_exists)).await
    });
    match result {
        Ok(_) => Ok(true),
        Err(object_store::Error::AlreadyExists { .. }) => Ok(false),
        Err(error) => Err(io_error(&error)),
    }
}

fn io_error(error: &object_store::Error) -> io::Error {
    match causes(error).find_map(|cause| cause.downcast_ref::<io::Error>()) {
        Some(cause) => io::Error::new(cause.kind(), cause.to_string()),
        None => io::Error::other(error.to_string()),
    }
}

fn read_range(path: &Path, range: Range<u64>) -> io::Result<Bytes> {
    let (mut file, length) = (fs::File::open(path)?, range.end - range.start);
    let mut value = Vec::with_capacity(length as usize);
    file.seek(SeekFrom::Start(range.start))?;
    file.take(length).read_to_end(&mut value)?;
    Ok(value.into())
}

fn read(path: &Path) -> io::Result<Bytes> {
    let mut value = Vec::new();
    // What is longer is no row, and fails its checksum.
    fs::File::open(path)?.take(MAX_VALUE as u64 + 1).read_to_end(&mut value)?;
    Ok(value.into())
}

fn list(root: &Path, start: &str, after: &str, limit: usize) -> io::Result<Vec<Entry>> {
    let parent = start.trim_end_matches(|c| c != '/');
    let mut first = BinaryHeap::new();
    for file in if_found(fs::read_dir(root.join(parent)))?.into_iter().flatten() {
        let name = format!("{parent}{}", file?.file_name().display());
        let is_early = first.len() < limit || first.peek() > Some(&name);
        if is_early && name.starts_with(start) && name.as_str() > after {
            first.push(name);
            if first.len() > limit {
                first.pop();
            }
        }
    }
    // A file that was deleted meanwhile stays in the list, as a short list means the end.
    let entry = |name: String| {
        let size = if_found(fs::metadata(root.join(&name)))?.map_or(0, |file| file.len());
        Ok(Entry { name, size })
    };
    first.into_sorted_vec().into_iter().map(entry).collect()
}

impl Objects for Directory {
    fn put(&self, name: String, value: Bytes, if_exists: IfExists) -> Reply<'_, ()> {
        let written = self.run("write to", move |root| write(root, name, value, if_exists));
        Box::pin(async { written.await?.then_some(()).ok_or(OperationError::ConditionFailed) })
    }

    fn get(&self, name: String) -> Reply<'_, Option<Bytes>> {
        self.run("read from", move |root| if_found(read(&root.join(name))))
    }

    fn list(&self, start: String, after: Option<String>, limit: usize) -> Reply<'_, Vec<Entry>> {
        self.run("list", move |root| list(root, &start, &after.unwrap_or_default(), limit))
    }

    fn delete(&self, names: Vec<String>) -> Reply<'_, ()> {
        self.run("delete from", move |root| {
            names.iter().try_for_each(|name| if_found(fs::remove_file(root.join(name))).map(drop))
        })
    }
}

impl Bucket for Directory {
    fn get_range(&self, name: String, range: Range<u64>) -> Reply<'_, Option<Bytes>> {
        self.run("read from", move |root| if_found(read_range(&root.join(name), range)))
    }

    fn put_parts(&self, name: String) -> Reply<'_, Parts> {
        let place = self.to_string();
        let explain = move |error: &object_store::Error| {
            let error = io_error(error);
            kind(&error).error(format!("cannot write to {place}: {error}")).into()
        };
        self.run("write to", move |root| {
            let upload = tokio::runtime::Handle::current().block_on(async {
                let files = LocalFileSystem::new_with_prefix(root)?.with_fsync(true);
                files.put_multipart_opts(&name.into(), Default::default()).await
            });
            Ok(Parts::new(upload.map_err(|error| io_error(&error))?, Arc::new(explain)))
        })
    }

    fn directories(&self, parent: String) -> Reply<'_, Vec<String>> {
        self.run("list", move |root| {
            let mut found = Vec::new();
            for file in if_found(fs::read_dir(root.join(&parent)))?.into_iter().flatten() {
                let file = file?;
                if file.file_type()?.is_dir() && found.len() <= MAX_DIRECTORIES {
                    found.push(format!("{parent}{}/", file.file_name().display()));
                }
            }
            Ok(found)
        })
    }
}

impl fmt::Display for Directory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "file://{}", self.root.display())
    }
}
