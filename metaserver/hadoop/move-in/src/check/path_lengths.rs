//! Finds the directories whose entries may have too long a path, without building any path.

use std::collections::HashMap;

use metafs_namespace::path::{MAX_COMPONENT_LENGTH, MAX_PATH_DEPTH, MAX_PATH_LENGTH};

/// The size of a path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct PathSize {
    /// UTF-16 units, as Java counts characters.
    length: usize,
    depth: usize,
}

impl PathSize {
    pub fn below(self, name_length: usize) -> Self {
        Self { length: self.length + 1 + name_length, depth: self.depth + 1 }
    }

    pub fn is_too_long(self) -> bool {
        self.length > MAX_PATH_LENGTH || self.depth > MAX_PATH_DEPTH
    }
}

pub(super) fn name_length(name: &[u8]) -> usize {
    String::from_utf8_lossy(name).encode_utf16().count()
}

/// `directories` are ids with the [`name_length`], sorted. The top of a tree has no parent.
pub(super) fn near_the_limit(
    directories: &[(u64, usize)],
    parent_of: impl Fn(u64) -> Option<u64>,
) -> HashMap<u64, PathSize> {
    let index_of = |id| directories.binary_search_by_key(&id, |(id, _)| *id).ok();
    let (mut sizes, mut near) = (vec![None; directories.len()], HashMap::new());
    let mut chain = Vec::new();
    for start in 0..directories.len() {
        let mut next = Some(start);
        // Each directory is entered once, so a loop in a damaged image ends too.
        while let Some(index) = next.filter(|index| sizes[*index].is_none()) {
            sizes[index] = Some(PathSize::default());
            next = parent_of(directories[index].0).and_then(index_of);
            chain.extend(next.map(|_| index));
        }
        let mut size = match next {
            Some(known) => sizes[known].unwrap_or_default(),
            None => PathSize::default(),
        };
        for index in chain.drain(..).rev() {
            let (id, name_length) = directories[index];
            size = size.below(name_length);
            sizes[index] = Some(size);
            if size.below(MAX_COMPONENT_LENGTH).is_too_long() {
                near.insert(id, size);
            }
        }
    }
    near
}

#[cfg(test)]
mod tests {
    use metafs_namespace::path::check_length;

    use super::*;

    #[test]
    fn the_sizes_agree_with_the_rule_for_paths() {
        for name_length in [1, 99] {
            // The root has the highest id, and each directory is in the next one.
            let directories: Vec<_> = (0..=1100).map(|id| (id, name_length)).collect();
            let near = near_the_limit(&directories, |id| (id < 1100).then_some(id + 1));
            let name = format!("/{}", "n".repeat(name_length));
            for id in 0..=1100 {
                let entry = name.repeat(1100 - id as usize + 1);
                let is_too_long =
                    near.get(&id).is_some_and(|it| it.below(name_length).is_too_long());
                assert_eq!(is_too_long, check_length("", &entry).is_err(), "{id}");
            }
        }
    }

    #[test]
    fn a_loop_of_directories_ends() {
        assert!(near_the_limit(&[(1, 1), (2, 1)], |id| Some(3 - id)).is_empty());
    }
}
