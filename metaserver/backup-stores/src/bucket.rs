//! What buckets and directories share, and the search for backups in them.

use futures::future::try_join_all;
use metafs_backup::objects::{DIRECTORIES, IfExists, Name, Objects, Reply};
use metafs_backup::{OperationError, StoreErrorKind};
use metafs_namespace::settings::Location;
use object_store::{PutMode, PutOptions};

/// The most directories that a search looks into. A bucket may also hold a data lake.
pub const MAX_DIRECTORIES: usize = 5_000;
const IN_FLIGHT: usize = 16;

pub trait Bucket: Objects {
    /// The paths of the directories in `parent`. Paths end with a slash; that of the root is empty.
    fn directories(&self, parent: String) -> Reply<'_, Vec<String>>;
}

pub fn put_options(if_exists: IfExists) -> PutOptions {
    match if_exists {
        IfExists::Fail => PutMode::Create.into(),
        IfExists::Replace => PutMode::Overwrite.into(),
    }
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
