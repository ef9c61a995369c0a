//! The directory of each inode, and paths.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use super::messages::Entries;
use super::section::{LIST_RECORD, unpack};
use super::snapshots::referred;
use super::{Image, ImageError, Problem, ROOT};

/// Narrows the search in a sorted list of ids, which would miss the CPU's caches at each step.
#[derive(Debug)]
pub struct IdIndex {
    first: u64,
    shift: u32,
    /// Where the ids with each value of `(id - first) >> shift` start, and where the last ones end.
    starts: Vec<usize>,
}

impl IdIndex {
    /// It needs about one byte for each entry.
    pub fn new<T>(sorted: &[T], id: impl Fn(&T) -> u64) -> Self {
        let [first, last] = [sorted.first(), sorted.last()].map(|end| end.map_or(0, &id));
        let width = (last - first) / (sorted.len() as u64 / 8).max(2);
        let (shift, mut starts) = (u64::BITS - width.leading_zeros(), Vec::new());
        for (at, entry) in sorted.iter().enumerate() {
            starts.resize(((id(entry) - first) >> shift) as usize + 1, at);
        }
        starts.push(sorted.len());
        Self { first, shift, starts }
    }

    /// The position of `wanted`. `sorted` and `id` are those of [`Self::new`].
    pub fn find<T>(&self, sorted: &[T], id: impl Fn(&T) -> u64, wanted: u64) -> Option<usize> {
        let range = self.range(wanted)?;
        Some(range.start + sorted[range].binary_search_by_key(&wanted, id).ok()?)
    }

    fn range(&self, id: u64) -> Option<Range<usize>> {
        let part = usize::try_from(id.checked_sub(self.first)? >> self.shift).ok()?;
        self.starts.get(part..)?.first_chunk().map(|&[start, end]| start..end)
    }
}

/// The directory that lists each inode. It needs 17 bytes for each.
///
/// A deleted directory that a snapshot keeps still lists its entries, but has no parent itself.
#[derive(Debug)]
pub struct Parents(Vec<(u64, u64)>, IdIndex);

impl Parents {
    pub fn of(&self, id: u64) -> Option<u64> {
        self.position(id).map(|at| self.0[at].1)
    }

    /// The index of an inode in [`Self::pairs`].
    pub fn position(&self, id: u64) -> Option<usize> {
        self.1.find(&self.0, |pair| pair.0, id)
    }

    /// Each inode that has a parent, with that parent, sorted by id.
    pub fn pairs(&self) -> &[(u64, u64)] {
        &self.0
    }

    /// An inode and the directories above it, without the root; `None` if they do not reach it.
    fn chain(&self, mut id: u64) -> Option<Vec<u64>> {
        let mut chain = Vec::new();
        while id != ROOT {
            // A longer chain is a cycle.
            if chain.len() > self.0.len() {
                return None;
            }
            chain.push(id);
            id = self.of(id)?;
        }
        Some(chain)
    }
}

impl Image {
    /// Reads the entries of all directories.
    ///
    /// # Errors
    /// Also if an inode is in two directories.
    pub fn parents(&self) -> Result<Parents, ImageError> {
        self.read_parents().map_err(|problem| self.error(problem))
    }

    fn read_parents(&self) -> Result<Parents, Problem> {
        let references = self.read_references()?;
        let mut section = self.section("INODE_DIR").of_any_size();
        let mut pairs = Vec::with_capacity(self.inode_count as usize);
        while let Some(entries) = section.next::<Entries>(LIST_RECORD)? {
            let renamed = unpack(&entries.references).map(|at| Ok(referred(&references, at?)?.id));
            for child in unpack(&entries.children).chain(renamed) {
                if pairs.len() as u64 == self.inode_count {
                    return Err(section.damaged("has more entries than there are inodes"));
                }
                pairs.push((child?, entries.parent));
            }
        }
        pairs.sort_unstable();
        if let Some(pair) = pairs.windows(2).find(|pair| pair[0].0 == pair[1].0) {
            return Err(section.damaged(&format!("lists inode {} twice", pair[0].0)));
        }
        let index = IdIndex::new(&pairs, |pair| pair.0);
        let parents = Parents(pairs, index);
        match parents.of(ROOT) {
            Some(_) => Err(section.damaged("lists the root")),
            None => Ok(parents),
        }
    }

    /// Finds the paths of a few inodes, in one pass over all inodes.
    ///
    /// An inode that only snapshots keep gets `/.reserved/.inodes/ID`.
    ///
    /// # Errors
    /// If the inodes cannot be read.
    pub fn paths(
        &self,
        parents: &Parents,
        ids: &[u64],
    ) -> Result<HashMap<u64, String>, ImageError> {
        let chains: Vec<_> = ids.iter().map(|id| (*id, parents.chain(*id))).collect();
        let wanted: HashSet<u64> = chains.iter().flat_map(|(_, c)| c).flatten().copied().collect();
        let mut names = HashMap::new();
        if !wanted.is_empty() {
            for inode in self.inodes()? {
                let inode = inode?;
                if wanted.contains(&inode.id) {
                    names.insert(inode.id, String::from_utf8_lossy(&inode.name).into_owned());
                }
            }
        }
        let path = |chain: Vec<u64>| {
            let names = chain.iter().rev().map(|id| names.get(id).map(String::as_str));
            Some(format!("/{}", names.collect::<Option<Vec<_>>>()?.join("/")))
        };
        let by_id = |id| format!("/.reserved/.inodes/{id}");
        let paths = chains.into_iter().map(|(id, chain)| (id, chain.and_then(path)));
        Ok(paths.map(|(id, path)| (id, path.unwrap_or_else(|| by_id(id)))).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_index_finds_the_same_as_a_binary_search() {
        let squares = Vec::from_iter((3..500).map(|number| number * number));
        let far_apart = Vec::from_iter((0..100).chain([u64::MAX]));
        for ids in [vec![], vec![7], vec![0, u64::MAX], squares, far_apart] {
            let index = IdIndex::new(&ids, |id| *id);
            assert!(index.starts.len() <= ids.len() / 8 + 3);
            let near = ids.iter().flat_map(|id| [id.wrapping_sub(1), *id, id.wrapping_add(1)]);
            for id in near.chain([0, 1 << 40, u64::MAX]) {
                assert_eq!(index.find(&ids, |id| *id, id), ids.binary_search(&id).ok(), "{id}");
            }
        }
    }
}
