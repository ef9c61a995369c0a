//! What HDFS cannot take back from metafs.

use std::collections::BTreeMap;
use std::fmt;

/// Something in an inode that a NameNode would reject or misread.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Obstacle {
    #[error("The content of an inline file is not on DataNodes. Run `metactl move-out prepare`")]
    InlineContent,
    #[error("A truncation waits for DataNodes. Let it finish, or delete the file")]
    Truncation,
    #[error("The block size is 256 TiB or more. Replace each such file by a copy")]
    BlockSize,
    #[error("A directory has over 6,400,000 entries. Move some of them")]
    TooManyEntries,
    #[error("HDFS reserves the names .snapshot and /.reserved. Rename each of them")]
    ReservedName,
    #[error("HDFS would take an xattr for encryption, erasure coding or a policy. Remove it")]
    ReservedXattr,
    #[error("The xattrs of a file or directory have over 3 MiB. Remove some of them")]
    LargeXattrs,
    #[error(
        "Hadoop before 3.4 lacks the storage type NVDIMM. Unset the policy ALL_NVDIMM, and clear \
         the quota of that type"
    )]
    Nvdimm,
    #[error("Images before Hadoop 3.2 cannot have a quota for the type PROVIDED. Clear it")]
    ProvidedQuota,
    #[error(
        "Hadoop 2 has no erasure coding. Run `hdfs ec -unsetPolicy` on each directory, and then \
         replace each striped file by a copy"
    )]
    ErasureCoding,
}

/// The number of inodes with each obstacle, and the first ones, by their paths or ids.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Obstacles<T = String>(pub BTreeMap<Obstacle, (u64, Vec<T>)>);

impl Obstacles<u64> {
    const MAX_EXAMPLES: usize = 5;

    pub(super) fn add(&mut self, obstacle: Obstacle, id: u64) {
        let (count, examples) = self.0.entry(obstacle).or_default();
        *count += 1;
        if examples.len() < Self::MAX_EXAMPLES {
            examples.push(id);
        }
    }

    pub(super) fn with_paths<E>(
        self,
        path: impl Fn(u64) -> Result<String, E>,
    ) -> Result<Obstacles, E> {
        let mut all = BTreeMap::new();
        for (obstacle, (count, ids)) in self.0 {
            all.insert(obstacle, (count, ids.into_iter().map(&path).collect::<Result<_, _>>()?));
        }
        Ok(Obstacles(all))
    }
}

impl fmt::Display for Obstacles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (obstacle, (count, paths)) in &self.0 {
            write!(f, "\n{obstacle}. Found {count}, such as:")?;
            paths.iter().try_for_each(|path| write!(f, "\n  {}", path.escape_debug()))?;
        }
        Ok(())
    }
}
