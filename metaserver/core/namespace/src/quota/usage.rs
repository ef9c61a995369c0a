//! Computes changes of recursive counts, and checks quotas along a path.
//!
//! Rules and messages come from `DirectoryWithQuotaFeature`, `FSDirectory.verifyQuota`,
//! `NSQuotaExceededException` and `DSQuotaExceededException` of HDFS 3.4.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::error::{ErrorKind, FsError, RowsError};
use crate::inode::{DirectoryBody, Inode, MAX_NUMBER, Usage};
use crate::keys;
use crate::quota::storage_type::{StorageType, TypeCounts};
use crate::tiers::storage_policy::StoragePolicy;

/// A change of recursive counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Delta {
    pub directories: i64,
    pub files: i64,
    pub length: i64,
    pub space: i64,
    /// The change of [`Inode::disk_below`].
    pub disk: i64,
    /// The change of [`Inode::types_below`].
    pub types: TypeCounts,
    /// Directories that allow snapshots.
    pub roots: i64,
}

impl Delta {
    pub const NONE: Self = Self {
        directories: 0,
        files: 0,
        length: 0,
        space: 0,
        disk: 0,
        types: TypeCounts::NONE,
        roots: 0,
    };

    /// The counts that it adds.
    pub fn usage(self) -> Usage {
        let counts = [self.directories, self.files, self.length, self.space];
        let [directories, files, length, space] = counts.map(|count| count.max(0).unsigned_abs());
        Usage { directories, files, length, space }
    }

    /// See [`Inode::is_plausible`].
    pub fn is_plausible(self) -> bool {
        let Self { directories, files, length, space, disk, types, roots } = self;
        let counts = [directories, files, length, space, disk, roots];
        types.is_plausible() && counts.iter().all(|count| count.unsigned_abs() < MAX_NUMBER)
    }

    /// What only snapshots keep of the tree at `inode`, as a change for its parent.
    #[inline]
    pub fn held_by(inode: &Inode) -> Self {
        inode.snapshots.get().held.all.above(inode)
    }

    /// The inodes that a namespace quota counts.
    pub fn inodes(self) -> i64 {
        self.directories + self.files
    }

    pub fn plus(self, other: Self) -> Self {
        Self {
            directories: self.directories + other.directories,
            files: self.files + other.files,
            length: self.length.saturating_add(other.length),
            space: self.space.saturating_add(other.space),
            disk: self.disk.saturating_add(other.disk),
            types: self.types.plus(other.types),
            roots: self.roots + other.roots,
        }
    }

    pub fn negated(self) -> Self {
        Self {
            directories: -self.directories,
            files: -self.files,
            length: -self.length,
            space: -self.space,
            disk: -self.disk,
            types: self.types.negated(),
            roots: -self.roots,
        }
    }

    /// All that an inode and the tree below it add to the counts of its parent.
    #[inline]
    pub fn of(inode: &Inode) -> Self {
        let (disk, types) = (signed(inode.disk_below), inode.types_below.get());
        let roots = signed(inode.snapshots.roots());
        Self { disk, types, roots, ..inode.usage().delta() }.above(inode)
    }

    /// Applies a change below `directory` to its counts.
    #[inline]
    pub fn add_to(self, directory: &mut Inode) -> Result<(), RowsError> {
        let id = directory.id;
        let negative =
            || keys::corrupt(&keys::inode(id), format!("negative counts after {self:?}"));
        directory.disk_below =
            directory.disk_below.checked_add_signed(self.disk).ok_or_else(negative)?;
        directory.types_below.add(self.types);
        if self.roots != 0 {
            directory.snapshots.edit(|fields| {
                fields.roots_below = fields.roots_below.saturating_add_signed(self.roots);
            });
        }
        let below = &mut directory.directory_mut()?.below;
        *below = below.after(self).ok_or_else(negative)?;
        Ok(())
    }

    /// Converts a change at or below `inode` to the change for its parent.
    #[inline]
    pub fn above(self, inode: &Inode) -> Self {
        if inode.storage_policy == 0 { self } else { self.under_policy_of(inode) }
    }

    /// Counts the files without a nearer policy: their length for the type of the first replica,
    /// and the rest of their space for that of the others.
    fn under_policy_of(self, inode: &Inode) -> Self {
        if !inode.counts_by_type {
            return Self { disk: self.space, ..self };
        }
        let policy = StoragePolicy::of(inode.storage_policy);
        let first = self.length.saturating_sub(self.types.length);
        let others = self.space.saturating_sub(self.disk).saturating_sub(first);
        let types = TypeCounts { length: self.length, ..self.types }
            .plus(TypeCounts::of(policy.type_of(0), first))
            .plus(TypeCounts::of(policy.type_of(1), others));
        Self { disk: self.space, types, ..self }
    }

    /// The space of each of [`StorageType::ALL`], below a chain of inodes that starts at the root.
    fn by_type(self, chain: &[Arc<Inode>]) -> [i64; 5] {
        let nearest = chain.iter().rfind(|inode| inode.storage_policy != 0);
        let Self { disk, types, .. } = nearest.map_or(self, |inode| self.above(inode));
        StorageType::ALL.map(|storage_type| types.part(disk, storage_type))
    }

    /// The change when a file gets a new length.
    pub fn resize(file: &Inode, new_length: u64) -> Self {
        let length = signed(new_length) - signed(file.usage().length);
        Self { length, ..Self::of_replicas(file, length) }.above(file)
    }

    /// The change when a file gets a new [`Inode::reserved`].
    pub fn reserve(file: &Inode, bytes: u64) -> Self {
        Self::of_replicas(file, signed(bytes) - signed(file.reserved)).above(file)
    }

    /// The change when a file gets a new [`crate::inode::Striped::parity`].
    #[inline]
    pub fn parity(file: &Inode, bytes: u64) -> Self {
        Self { space: signed(bytes) - signed(file.parity()), ..Self::NONE }.above(file)
    }

    fn of_replicas(file: &Inode, bytes: i64) -> Self {
        let space = bytes.signum() * signed(file.space_of(bytes.unsigned_abs()));
        Self { space, ..Self::default() }
    }
}

/// Converts a count. All counts are far below 2^63.
pub(crate) fn signed(count: u64) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

impl Usage {
    /// The counts after `delta`; `None` if one of them is negative.
    pub(crate) fn after(&self, delta: Delta) -> Option<Self> {
        Some(Self {
            directories: self.directories.checked_add_signed(delta.directories)?,
            files: self.files.checked_add_signed(delta.files)?,
            length: self.length.checked_add_signed(delta.length)?,
            space: self.space.checked_add_signed(delta.space)?,
        })
    }

    pub(crate) fn delta(&self) -> Delta {
        Delta {
            directories: signed(self.directories),
            files: signed(self.files),
            length: signed(self.length),
            space: signed(self.space),
            ..Delta::default()
        }
    }
}

/// Checks whether `delta` exceeds a quota of the directories `ancestors`, from the root on.
///
/// Skips the first `common` directories. The error names the deepest directory without room.
pub(crate) fn verify_quota(
    ancestors: &[Arc<Inode>],
    common: usize,
    mut delta: Delta,
) -> Result<(), FsError> {
    for (index, inode) in ancestors.iter().enumerate().skip(common).rev() {
        let Some(directory) = inode.directory() else {
            continue;
        };
        verify_one(directory, &inode.snapshots.get().held.all, delta, || {
            path_of(&ancestors[..=index])
        })?;
        if !inode.type_quotas.is_empty() {
            verify_types(&ancestors[..=index], inode, delta)?;
        }
        delta = delta.above(inode);
    }
    Ok(())
}

/// Whether snapshots count for more than twice a quota of these directories, and twice its tree.
///
/// A move to the trash and a checkpoint each count a tree once more. Only repeated moves get further.
pub(crate) fn is_overdrawn(ancestors: &[Arc<Inode>]) -> bool {
    let exceeds = |quota: Option<u64>, live: i64, held: i64| {
        quota.is_some_and(|quota| held > signed(quota).max(live).saturating_mul(2))
    };
    ancestors.iter().enumerate().any(|(index, inode)| {
        let Some(directory) = inode.directory() else { return false };
        let (live, held, chain) = (Delta::of(inode), Delta::held_by(inode), &ancestors[..=index]);
        let exceeds_type = || {
            let counts = live.by_type(chain).into_iter().zip(held.by_type(chain));
            let mut all = StorageType::ALL.into_iter().zip(counts);
            all.any(|(kind, (live, held))| exceeds(inode.type_quotas.get(kind), live, held))
        };
        exceeds(directory.quota, live.inodes(), held.inodes())
            || exceeds(directory.space_quota, live.space, held.space)
            || (!inode.type_quotas.is_empty() && exceeds_type())
    })
}

/// The space of each of [`StorageType::ALL`] in the tree of the last inode. The chain starts at the
/// root.
pub(crate) fn consumed_by_type(chain: &[Arc<Inode>]) -> [u64; 5] {
    let tree =
        chain.last().map_or(Delta::NONE, |inode| Delta::of(inode).plus(Delta::held_by(inode)));
    tree.by_type(chain).map(|space| u64::try_from(space).unwrap_or(0))
}

/// Checks the quotas by type of `directory`, which ends the chain.
fn verify_types(chain: &[Arc<Inode>], directory: &Inode, delta: Delta) -> Result<(), FsError> {
    let counts = consumed_by_type(chain).into_iter().zip(delta.by_type(chain));
    for (storage_type, (consumed, added)) in StorageType::ALL.into_iter().zip(counts) {
        let space = signed(consumed).saturating_add(added);
        if let Some(quota) = violated(directory.type_quotas.get(storage_type), space, added) {
            let message = format!(
                "Quota by storage type : {} on path : {} is exceeded. quota = {} but space \
                 consumed = {}",
                storage_type.name(),
                path_of(chain),
                binary_prefix(quota),
                binary_prefix(space)
            );
            return Err(FsError::new(ErrorKind::TypeQuotaExceeded, message));
        }
    }
    Ok(())
}

/// Checks that the bytes of the whole namespace, times replication, do not overflow its counters.
///
/// Quotas do not ensure this: clients choose the size of blocks, and a written block counts even if
/// it exceeds a quota. `ancestors` begins with the root.
pub(crate) fn verify_total(ancestors: &[Arc<Inode>], delta: Delta) -> Result<(), FsError> {
    let root = ancestors.first().and_then(|root| root.directory());
    let space = root.map_or(0, |root| signed(root.below.space)).saturating_add(delta.space);
    if delta.space <= 0 || space < signed(MAX_NUMBER) {
        return Ok(());
    }
    let message = format!(
        "The file system cannot count more than {MAX_NUMBER} bytes, all replicas included. Use a \
         smaller block size or replication"
    );
    Err(FsError::new(ErrorKind::DsQuotaExceeded, message))
}

/// The path of the last inode in a chain that starts at the root.
fn path_of(chain: &[Arc<Inode>]) -> String {
    match chain {
        [] | [_] => "/".into(),
        [_, below @ ..] => below.iter().flat_map(|i| ["/", i.name.as_str()]).collect(),
    }
}

fn verify_one(
    directory: &DirectoryBody,
    held: &Delta,
    delta: Delta,
    path: impl Fn() -> String,
) -> Result<(), FsError> {
    let count = signed(directory.below.inodes()) + 1 + held.inodes() + delta.inodes();
    if let Some(quota) = violated(directory.quota, count, delta.inodes()) {
        return Err(FsError::new(
            ErrorKind::NsQuotaExceeded,
            format!(
                "The NameSpace quota (directories and files) of directory {} is exceeded: \
                 quota={quota} file count={count}",
                path()
            ),
        ));
    }
    let space =
        signed(directory.below.space).saturating_add(held.space).saturating_add(delta.space);
    if let Some(quota) = violated(directory.space_quota, space, delta.space) {
        return Err(FsError::new(
            ErrorKind::DsQuotaExceeded,
            format!(
                "The DiskSpace quota of {} is exceeded: quota = {quota} B = {} but diskspace \
                 consumed = {space} B = {}",
                path(),
                binary_prefix(quota),
                binary_prefix(space)
            ),
        ));
    }
    Ok(())
}

/// Returns the quota if the change exceeds it (`Quota.isViolated`). Only growth can exceed it.
fn violated(quota: Option<u64>, after: i64, delta: i64) -> Option<i64> {
    let quota = signed(quota?);
    (delta > 0 && after > quota).then_some(quota)
}

/// Formats bytes like Hadoop's `TraditionalBinaryPrefix.long2String(n, "B", 2)`: `1 KB`,
/// `1.50 MB`.
fn binary_prefix(bytes: i64) -> String {
    const SYMBOLS: [char; 6] = ['K', 'M', 'G', 'T', 'P', 'E'];
    if bytes < 1024 {
        return format!("{bytes} B");
    }
    let mut index = (bytes.ilog2() / 10) as usize - 1;
    let unit = 1_i64 << (10 * (index + 1));
    if bytes % unit == 0 {
        return format!("{} {}B", bytes / unit, SYMBOLS[index]);
    }
    let mut text = format!("{:.2}", bytes as f64 / unit as f64);
    if text.starts_with("1024") && index + 1 < SYMBOLS.len() {
        index += 1;
        text = format!("{:.2}", bytes as f64 / (unit as f64 * 1024.0));
    }
    format!("{text} {}B", SYMBOLS[index])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_print_as_in_hadoop() {
        for (bytes, text) in [
            (0, "0 B"),
            (1023, "1023 B"),
            (1024, "1 KB"),
            (1536, "1.50 KB"),
            (1 << 20, "1 MB"),
            ((1 << 20) - 1, "1.00 MB"),
            (5 * (1 << 30) / 2, "2.50 GB"),
            (i64::MAX, "8.00 EB"),
        ] {
            assert_eq!(binary_prefix(bytes), text, "{bytes}");
        }
    }
}
