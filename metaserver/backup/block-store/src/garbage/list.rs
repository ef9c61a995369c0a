//! The list of the garbage in one directory of an era, and when its objects may be deleted. Pure.

use std::collections::BTreeMap;

use bytes::{Buf as _, BufMut as _, Bytes};
use metafs_backup::Horizon;
use metafs_namespace::blocks::Block;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Further garbage is listed by a later search.
const MAX_ENTRIES: usize = 200_000;
const ENTRY: usize = 32;

/// For the id, the stamp and the length of each object, a log index from which no state needs it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct List(BTreeMap<[u64; 3], u64>);

impl List {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub fn entries(&self) -> impl Iterator<Item = (Block, u64)> {
        self.0.iter().map(|(&[id, generation_stamp, length], &index)| {
            (Block { id, generation_stamp, length }, index)
        })
    }

    /// Takes objects that are not needed at a log `index`, and returns those to delete. It lists the
    /// others, with the index from the `former` list if that has one.
    pub fn sort_in(
        &mut self,
        former: &Self,
        mut unneeded: Vec<Block>,
        index: u64,
        horizon: Horizon,
    ) -> Vec<Block> {
        unneeded.retain(|&Block { id, generation_stamp, length }| {
            let key = [id, generation_stamp, length];
            let since = former.0.get(&key).copied().unwrap_or(index);
            let is_over = since <= horizon.index;
            if !is_over && self.len() < MAX_ENTRIES {
                self.0.insert(key, since);
            }
            is_over
        });
        unneeded
    }

    pub fn encode(&self, horizon: Horizon) -> Bytes {
        let numbers = self.0.iter().flat_map(|(key, index)| key.iter().chain([index]));
        let mut bytes = Vec::from_iter(numbers.flat_map(|number| number.to_be_bytes()));
        bytes.put_u64(hash(&bytes, horizon));
        bytes.into()
    }

    /// A list that is damaged or of another lineage counts as empty, so its objects wait again.
    pub fn decode(bytes: &[u8], horizon: Horizon) -> Self {
        let valid = bytes
            .split_last_chunk()
            .filter(|(body, end)| hash(body, horizon).to_be_bytes() == **end);
        let entry = |mut at: &[u8]| ([at.get_u64(), at.get_u64(), at.get_u64()], at.get_u64());
        Self(valid.iter().flat_map(|(body, _)| body.chunks_exact(ENTRY)).map(entry).collect())
    }
}

fn hash(body: &[u8], horizon: Horizon) -> u64 {
    xxh3_64_with_seed(body, horizon.lineage)
}
