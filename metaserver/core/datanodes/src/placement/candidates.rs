//! A list of DataNodes without some of its parts, which is read without a copy.

use crate::fleet::{Index, Listed};

pub(super) struct Candidates<'a> {
    all: &'a [Listed],
    omitted: Vec<&'a [Listed]>,
    pub count: usize,
}

impl<'a> Candidates<'a> {
    /// All lists are sorted. The omitted ones are disjoint subsets of `all`.
    pub fn new(all: &'a [Listed], omitted: Vec<&'a [Listed]>) -> Self {
        let count = all.len().saturating_sub(omitted.iter().map(|part| part.len()).sum());
        Self { all, omitted, count }
    }

    /// Finds the candidate at a position by a binary search.
    pub fn get(&self, at: usize) -> Option<Index> {
        let (mut low, mut high) = (at, at + self.all.len() - self.count);
        while low < high {
            let middle = low + (high - low) / 2;
            let entry = self.all.get(middle)?;
            let omitted = self.omitted.iter().map(|part| part.partition_point(|own| own <= entry));
            if middle < at + omitted.sum::<usize>() {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        self.all.get(low).map(|own| own.index)
    }
}
