//! What buckets and directories share, and the search for backups in them.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::try_join_all;
use metafs_backup::objects::{DIRECTORIES, IfExists, Name, Objects, Reply};
use metafs_backup::{OperationError, StoreErrorKind};
use metafs_namespace::settings::Location;

/// The directory under a prefix that has the objects of blocks.
const BLOCKS: &str = "blocks/";

/// The most bytes that a read returns. It is well above the largest row and the longest listing.
pub const MAX_RESPONSE: usize = 8 << 20;

/// The most directories that a search looks into. A bucket may also hold a data lake.
pub const MAX_DIRECTORIES: usize = 5_000;
const IN_FLIGHT: usize = 16;

pub trait Bucket: Objects {
    /// The paths of the directories in `parent`. Paths end with a slash; that of the root is empty.
    fn directories(&self, parent: String) -> Reply<'_, Vec<String>>;

    /// Like [`Objects::get`], for up to 8 MiB of an object. One that is too short gives less.
    fn get_range(&self, name: String, range: Range<u64>) -> Reply<'_, Option<Bytes>>;

    /// Starts to write a large object.
    fn put_parts(&self, name: String) -> Reply<'_, Arc<dyn Parts>>;
}

/// A large object that is being written. Each request may be repeated.
///
/// Dropping it before its completion aborts the upload, because stores charge for its parts.
pub trait Parts: Send + Sync {
    /// Sends a part. They count from 0. All but the last have the same size, of at least 5 MiB.
    fn put(&self, number: usize, offset: u64, part: Bytes) -> Reply<'_, ()>;

    /// Makes the object appear. All parts must have arrived. GCS and Azure get no condition.
    fn complete(&self, if_exists: IfExists) -> Reply<'_, ()>;
}

/// The directory of an era of the block backup.
pub fn era_path(prefix: &str, era: u64) -> String {
    format!("{prefix}/{BLOCKS}{era:016x}/")
}

pub fn too_large(bucket: &dyn Bucket) -> OperationError {
    let message = format!("{bucket} has too much other content to search it: name the prefix");
    StoreErrorKind::Rejected.error(message).into()
}

/// The prefixes that have the directory of a backup's marker, in order.
pub async fn find_prefixes(
    bucket: &dyn Bucket,
    location: &Location,
) -> Result<Vec<String>, OperationError> {
    let (mut found, mut waiting, mut seen) = (Vec::new(), vec![String::new()], 0);
    while !waiting.is_empty() {
        let parents = waiting.split_off(waiting.len().saturating_sub(IN_FLIGHT));
        let listings = Vec::from_iter(parents.iter().map(|path| bucket.directories(path.clone())));
        for (parent, mut children) in parents.iter().zip(try_join_all(listings).await?) {
            let marker = format!("{parent}{}", Name::Marker);
            if let Some(prefix) = parent.strip_suffix('/')
                && children.iter().any(|child| marker.starts_with(child))
            {
                found.push(prefix.to_owned());
                let own = DIRECTORIES.map(|directory| format!("{parent}{directory}"));
                children.retain(|child| !own.contains(child));
            }
            // A prefix may be named like the directory of blocks, but not like an era in it.
            let is_era = |path: &String| {
                let name = path.strip_prefix(parent).unwrap_or_default().trim_end_matches('/');
                name.len() == 16 && u64::from_str_radix(name, 16).is_ok()
            };
            children.retain(|child| !(parent.ends_with(&format!("/{BLOCKS}")) && is_era(child)));
            seen += children.len();
            // This skips `lost+found`, and the partitions of tables.
            children.retain(|path| location.check_prefix("", path.trim_end_matches('/')).is_ok());
            waiting.extend(children);
        }
        if seen > MAX_DIRECTORIES {
            return Err(too_large(bucket));
        }
    }
    found.sort();
    Ok(found)
}
