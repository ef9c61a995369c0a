//! Stores the rows of the retry cache in packs. Pure.
//!
//! Most writes add a reply to the retry cache, and hardly any reply is ever read. As rows of their
//! own, the replies would be a third of all rows that RocksDB sorts, flushes and compacts. So those
//! of a batch share a few rows, the packs. An index in memory finds the pack of a call. See
//! `docs/adr/0009-retry-cache-generations.md`.
//!
//! The key of a pack has its generation and a number. Its value is a sequence of encoded pairs: the
//! key of a reply without the prefix of its generation, and the reply.

use std::collections::BTreeMap;
use std::hash::BuildHasher as _;
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use foldhash::quality::RandomState;
use hashbrown::HashTable;
use metafs_format::positional;
use metafs_namespace::keys::{self, table};
use metafs_namespace::{Changes, RowChange, Rows, RowsError};
use smallvec::SmallVec;

use crate::options::MIN_BLOB_SIZE;

/// Prefix of the keys of all packs.
const PREFIX: [u8; 2] = [table::STORAGE, b'r'];

/// A pack of this size takes no more replies. So it stays out of the blob files.
const FULL_PACK: usize = MIN_BLOB_SIZE as usize * 3 / 4;

/// Identifies a call within its generation.
type Call<'a> = &'a [u8];

fn generation_prefix(generation: u64) -> Vec<u8> {
    [&PREFIX[..], &generation.to_be_bytes()].concat()
}

fn pack_key(generation: u64, number: u32) -> Vec<u8> {
    [&PREFIX[..], &generation.to_be_bytes(), &number.to_be_bytes()].concat()
}

/// The generation and the number in a key of [`pack_key`].
fn split_pack_key(key: &[u8]) -> Result<(u64, u32), RowsError> {
    let split = || {
        let (generation, number) = key.strip_prefix(&PREFIX)?.split_first_chunk()?;
        Some((u64::from_be_bytes(*generation), u32::from_be_bytes(number.try_into().ok()?)))
    };
    split().ok_or_else(|| error("a key is malformed"))
}

fn error(reason: impl std::fmt::Display) -> RowsError {
    RowsError::Storage(format!("retry cache: {reason}"))
}

/// Calls `visit` for each reply in a pack.
fn unpack<'a>(
    mut pack: &'a [u8],
    mut visit: impl FnMut(Call<'a>, &'a [u8]),
) -> Result<(), RowsError> {
    while !pack.is_empty() {
        let ((call, reply), rest) = positional::take(pack).map_err(error)?;
        visit(call, reply);
        pack = rest;
    }
    Ok(())
}

/// Calls `visit` for each row with `prefix`, until it fails.
fn try_scan(
    rows: &dyn Rows,
    prefix: &[u8],
    mut visit: impl FnMut(&[u8], &[u8]) -> Result<(), RowsError>,
) -> Result<(), RowsError> {
    let mut result = Ok(());
    rows.scan(prefix, Bound::Unbounded, &mut |key, value| {
        result = visit(key, value);
        if result.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    result
}

/// Calls `visit` with the key and the value of each packed reply, as the namespace wrote them.
#[cfg(test)]
pub(crate) fn visit_replies(rows: &dyn Rows, mut visit: impl FnMut(Vec<u8>, &[u8])) {
    let visited = try_scan(rows, &PREFIX, |key, pack| {
        let prefix = keys::retry_prefix(split_pack_key(key)?.0);
        unpack(pack, |call, reply| visit([&prefix, call].concat(), reply))
    });
    visited.unwrap();
}

/// A generation has so many hash tables. One table would stop all readers while it grows.
const SHARDS: usize = 256;

/// A call in the index.
#[derive(Clone, Copy)]
struct Indexed {
    /// With the shard, these are 40 bits of the call's hash. So a new call hardly ever reads a pack.
    hash: u32,
    pack: u32,
}

/// The bytes of memory for each reply, on average. A table has 9 for each slot, and is 44 to 88% full.
pub const BYTES_PER_REPLY: u64 = 16;

/// The hash table takes its position from the low bits of a hash, and its tag from the high ones.
fn widen(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}

/// The calls of a generation that have a reply.
struct Generation {
    shards: Vec<HashTable<Indexed>>,
    /// Random, because clients choose the ids of their calls.
    hasher: RandomState,
    last_pack: Option<u32>,
    replies: u64,
    /// The size of its packs.
    bytes: u64,
}

impl Default for Generation {
    fn default() -> Self {
        let shards = vec![HashTable::new(); SHARDS];
        Self { shards, hasher: RandomState::default(), last_pack: None, replies: 0, bytes: 0 }
    }
}

impl Generation {
    /// Returns the shard of a call, and its hash there.
    fn place(&self, call: Call<'_>) -> (usize, u32) {
        let hash = self.hasher.hash_one(call);
        ((hash >> 32) as usize % SHARDS, hash as u32)
    }

    fn insert(&mut self, call: Call<'_>, reply: &[u8], pack: u32) {
        let (shard, hash) = self.place(call);
        self.shards[shard]
            .insert_unique(widen(hash), Indexed { hash, pack }, |own| widen(own.hash));
        self.last_pack = Some(pack);
        self.replies += 1;
        self.bytes += (call.len() + reply.len()) as u64;
    }

    /// Returns the packs that may have the reply of a call.
    fn packs(&self, call: Call<'_>) -> impl Iterator<Item = u32> {
        let (shard, hash) = self.place(call);
        let candidates = self.shards[shard].iter_hash(widen(hash));
        candidates.filter(move |own| own.hash == hash).map(|own| own.pack)
    }

    fn next_pack(&self) -> Result<u32, RowsError> {
        let next = self.last_pack.map_or(Some(0), |pack| pack.checked_add(1));
        next.ok_or_else(|| error("a generation has too many packs"))
    }
}

/// The last pack of each generation, at one moment.
#[derive(Clone)]
pub(crate) struct LastPacks(SmallVec<(u64, u32), 4>);

impl LastPacks {
    /// Whether a pack existed at that moment.
    pub fn includes(&self, generation: u64, pack: u32) -> bool {
        self.0.iter().any(|(own, last)| *own == generation && pack <= *last)
    }
}

/// The index of all packs.
#[derive(Default)]
pub(crate) struct ReplyPacks {
    generations: BTreeMap<u64, Generation>,
}

impl ReplyPacks {
    /// Reads all packs.
    ///
    /// Volumes of format 1 have a row for each reply. The returned changes move them into packs.
    pub fn load(rows: &dyn Rows) -> Result<(Self, Changes), RowsError> {
        let mut packs = Self::default();
        try_scan(rows, &PREFIX, |key, pack| {
            let (generation, number) = split_pack_key(key)?;
            let generation = packs.generations.entry(generation).or_default();
            unpack(pack, |call, reply| generation.insert(call, reply, number))
        })?;
        let mut changes = Changes::default();
        try_scan(rows, keys::RETRY_PREFIX, |key, reply| {
            changes.rows.push(RowChange { key, value: Some(reply), is_new: false });
            Ok(())
        })?;
        if !changes.rows.is_empty() {
            packs.pack(&mut changes)?;
            changes.cleared.push(keys::RETRY_PREFIX.to_vec());
        }
        Ok((packs, changes))
    }

    /// Replaces the changes of replies by changes of packs.
    ///
    /// The namespace never changes a reply, and deletes only whole generations.
    pub fn pack(&mut self, changes: &mut Changes) -> Result<(), RowsError> {
        for prefix in &mut changes.cleared {
            if let Some((generation, _)) = keys::split_retry(prefix) {
                self.generations.remove(&generation);
                *prefix = generation_prefix(generation);
            }
        }
        // The generation, the number and the value of each new pack.
        let mut packs: Vec<(u64, u32, Vec<u8>)> = Vec::new();
        for RowChange { key, value, .. } in changes.rows.iter() {
            let (Some((generation, call)), Some(reply)) = (keys::split_retry(key), value) else {
                continue;
            };
            let index = self.generations.entry(generation).or_default();
            let open = packs.pop_if(|(of, _, pack)| *of == generation && pack.len() < FULL_PACK);
            let (number, mut pack) = match open {
                Some((_, number, pack)) => (number, pack),
                None => (index.next_pack()?, Vec::with_capacity(MIN_BLOB_SIZE as usize)),
            };
            index.insert(call, reply, number);
            positional::append(&(Slice(call), Slice(reply)), &mut pack).map_err(error)?;
            packs.push((generation, number, pack));
        }
        changes.rows.retain(|key| keys::split_retry(key).is_none());
        for (generation, number, pack) in packs {
            let key = &pack_key(generation, number);
            changes.rows.push(RowChange { key, value: Some(&pack), is_new: true });
        }
        Ok(())
    }

    pub fn last_packs(&self) -> LastPacks {
        let last =
            |(number, generation): (&u64, &Generation)| Some((*number, generation.last_pack?));
        LastPacks(self.generations.iter().filter_map(last).collect())
    }

    /// The number of all replies.
    pub fn replies(&self) -> u64 {
        self.generations.values().map(|generation| generation.replies).sum()
    }

    /// The size of all replies, before compression.
    pub fn bytes(&self) -> u64 {
        self.generations.values().map(|generation| generation.bytes).sum()
    }

    /// Returns the numbers of the packs that may have the reply of a call.
    pub fn packs_of(&self, (generation, call): (u64, Call<'_>)) -> Vec<u32> {
        self.generations.get(&generation).into_iter().flat_map(|index| index.packs(call)).collect()
    }
}

/// Returns the reply of a call, if one of `packs` has it. `get` reads a row.
pub(crate) fn find_reply(
    (generation, call): (u64, Call<'_>),
    packs: &[u32],
    get: impl Fn(&[u8]) -> Result<Option<Bytes>, RowsError>,
) -> Result<Option<Bytes>, RowsError> {
    for number in packs {
        let pack = get(&pack_key(generation, *number))?;
        let pack = pack.ok_or_else(|| error("a pack is missing"))?;
        let mut found = None;
        unpack(&pack, |other, reply| found = found.or((other == call).then_some(reply)))?;
        if let Some(reply) = found {
            return Ok(Some(pack.slice_ref(reply)));
        }
    }
    Ok(None)
}

/// Bytes that are encoded at once. A plain slice is encoded one byte at a time.
struct Slice<'a>(&'a [u8]);

impl serde::Serialize for Slice<'_> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self.0)
    }
}

#[cfg(test)]
mod tests {
    use metafs_namespace::{CallId, MemoryRows};
    use proptest::prelude::*;

    use super::*;

    fn key(generation: u64, call: i32) -> Vec<u8> {
        keys::retry(generation, CallId { client: [3; 16], call }).to_vec()
    }

    /// Returns the changes of a batch with replies of these calls. Their sizes differ.
    fn replies(calls: impl IntoIterator<Item = (u64, i32)>) -> Changes {
        let mut changes = Changes::default();
        for (generation, call) in calls {
            let (key, value) = (&key(generation, call), vec![call as u8; call as usize]);
            changes.rows.push(RowChange { key, value: Some(&value), is_new: true });
        }
        changes
    }

    fn load(rows: &mut MemoryRows) -> ReplyPacks {
        let (packs, changes) = ReplyPacks::load(rows).unwrap();
        rows.apply(changes);
        packs
    }

    fn reply(packs: &ReplyPacks, rows: &MemoryRows, key: &[u8]) -> Option<Bytes> {
        let call = keys::split_retry(key).unwrap();
        find_reply(call, &packs.packs_of(call), |key| rows.get(key)).unwrap()
    }

    proptest! {
        #[test]
        fn packs_return_what_single_rows_would(
            before in prop::collection::vec(0..300, 0..30),
            batches in prop::collection::vec(
                (prop::collection::btree_set((any::<bool>(), 0..300), 0..60), 0..4),
                1..12,
            ),
        ) {
            // The volume starts in format 1.
            let mut model = MemoryRows::default();
            model.apply(replies(before.into_iter().map(|call| (1, call))));
            let mut rows = MemoryRows { rows: model.rows.clone() };
            let (mut packs, mut current) = (load(&mut rows), 1);
            for (calls, step) in batches {
                let mut cleared = Vec::new();
                if step == 0 {
                    current += 1;
                    cleared.push(keys::retry_prefix(current - 2));
                }
                let calls = calls.iter().map(|(older, call)| (current - u64::from(*older), *call));
                let mut changes = Changes { cleared: cleared.clone(), ..replies(calls.clone()) };
                model.apply(Changes { cleared, ..replies(calls) });
                packs.pack(&mut changes).unwrap();
                rows.apply(changes);
                if step == 1 {
                    packs = load(&mut rows);
                }
                for generation in current.saturating_sub(2)..=current {
                    for key in (0..300).map(|call| key(generation, call)) {
                        prop_assert_eq!(reply(&packs, &rows, &key), model.get(&key).unwrap());
                    }
                }
                let mut stored = BTreeMap::new();
                visit_replies(&rows, |key, reply| _ = stored.insert(key, reply.to_vec().into()));
                prop_assert_eq!(&stored, &model.rows);
                prop_assert!(rows.rows.keys().all(|key| key.starts_with(&PREFIX)));
                prop_assert!(rows.rows.values().all(|pack| pack.len() < MIN_BLOB_SIZE as usize));
            }
        }
    }

    #[test]
    fn the_size_counts_the_kept_generations_also_after_a_start() {
        let mut rows = MemoryRows::default();
        let mut packs = load(&mut rows);
        let expiry = Changes { cleared: vec![keys::retry_prefix(1)], ..replies([(3, 5)]) };
        for (mut changes, expected) in [(replies([(1, 10), (2, 30)]), (2, 80)), (expiry, (2, 75))] {
            packs.pack(&mut changes).unwrap();
            rows.apply(changes);
            for index in [&packs, &load(&mut rows)] {
                assert_eq!((index.replies(), index.bytes()), expected);
            }
        }
    }

    #[test]
    fn new_call_reads_no_pack() {
        let mut packs = ReplyPacks::default();
        packs.pack(&mut replies((0..1000).step_by(2).map(|call| (4, call)))).unwrap();
        for key in (1..1000).step_by(2).map(|call| key(4, call)) {
            let call = keys::split_retry(&key).unwrap();
            let found = find_reply(call, &packs.packs_of(call), |_| panic!("read a pack"));
            assert_eq!(found.unwrap(), None);
        }
    }

    /// A change here is a change of the on-disk format.
    #[test]
    fn pack_has_the_bytes_of_format_2() {
        let mut changes = replies([(4, 1), (4, 2)]);
        ReplyPacks::default().pack(&mut changes).unwrap();
        let rows: Vec<_> = changes.rows.iter().collect();
        let [RowChange { key, value: Some(pack), .. }] = rows[..] else { panic!() };
        assert_eq!(key, b"\xF0r\0\0\0\0\0\0\0\x04\0\0\0\0");
        let call = [&[20][..], &[3; 16], &[0; 3]].concat();
        assert_eq!(pack, [&call[..], &[1, 1, 1], &call, &[2, 2, 2, 2]].concat());
    }

    #[test]
    fn damaged_pack_is_an_error() {
        for (key, pack) in [(pack_key(1, 0), &b"\x05ab"[..]), (generation_prefix(1), b"")] {
            let rows = MemoryRows { rows: [(key, Bytes::from_static(pack))].into() };
            let error = ReplyPacks::load(&rows).err().expect("an error");
            assert!(error.to_string().contains("retry cache: "), "{error}");
        }
    }
}
