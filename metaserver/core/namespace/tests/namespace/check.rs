//! Checks the consistency of all rows: counters, directory entries, leases, and no unused rows.

use std::collections::{BTreeMap, BTreeSet};

use metafs_namespace::blocks::{BlockOwner, FileBlock};
use metafs_namespace::inode::{Dentry, Inode, Kind, ROOT, Usage};
use metafs_namespace::keys::{self, table};
use metafs_namespace::state::Lease;
use metafs_namespace::undelete::{Deletion, KEPT_PARENT};
use metafs_namespace::{Batch, Changes, Command, Format, MemoryRows, Op, Reply, View, read_state};

/// Applies commands as one batch. Checks that a pipeline of small batches leaves the same rows.
pub fn apply(rows: &mut MemoryRows, commands: &[Command]) -> Vec<Reply> {
    let pipelined = (commands.len() > 1).then(|| crate::pipeline::apply(rows.clone(), commands));
    let mut batch = Batch::new(&*rows).expect("readable");
    let replies = commands
        .iter()
        .filter_map(|command| batch.apply(command).expect("no corruption").ok())
        .collect();
    let changes = batch.finish().expect("encodable");
    rows.apply(changes);
    if let Some(pipelined) = pipelined {
        assert_eq!(pipelined, (rows.clone(), Vec::clone(&replies)));
    }
    replies
}

/// Removes all rows of deleted trees.
pub fn reap(rows: &mut MemoryRows, step: u32) {
    loop {
        let command = Command { time_ms: 0, op: Op::Reap { max_inodes: step } };
        match apply(rows, &[command])[..] {
            [Reply::Progress { more: true, done }] => {
                assert!(done > 0 && done <= step, "{done} of {step}");
            }
            [Reply::Progress { more: false, .. }] => break,
            ref other => panic!("{other:?}"),
        }
    }
}

/// Checks that changed rows are unique, that new ones are not in `before`, and that the decoded
/// values equal them.
pub fn check_changes(before: &MemoryRows, changes: &Changes) {
    let rows: BTreeMap<_, _> = changes.rows.iter().map(|row| (row.key, row.value)).collect();
    assert_eq!(rows.len(), changes.rows.len(), "{:?}", changes.rows);
    for row in changes.rows.iter().filter(|row| row.is_new) {
        assert!(!before.rows.contains_key(row.key), "{row:?}");
    }
    for (id, inode) in &changes.inodes {
        let row = rows[&*keys::inode(*id)];
        let decoded: Option<Inode> = row.map(|v| keys::decode(b"", v).expect("decodes"));
        let with_large_acl = |mut decoded: Inode| {
            if decoded.acl.as_ref().is_some_and(|acl| acl.is_empty()) {
                let key = keys::acl(*id);
                let row = rows.get(&*key).map_or_else(|| &before.rows[&key][..], |it| it.unwrap());
                decoded.acl = Some(keys::decode::<Vec<_>>(&key, row).expect("decodes").into());
            }
            decoded
        };
        assert_eq!(decoded.map(with_large_acl).as_ref(), inode.as_deref());
    }
    for (parent, name, entry) in &changes.dentries {
        let row = rows[&*keys::dentry(*parent, name)];
        let decoded: Option<Dentry> = row.map(|v| keys::decode(b"", v).expect("decodes"));
        assert_eq!(decoded.as_ref(), entry.as_ref());
    }
}

/// Checks the invariants of a namespace whose reap queue is empty.
pub fn check_rows(rows: &MemoryRows) {
    let state = read_state(rows).expect("a state");
    let mut scratch = Vec::new();
    let sum = rows
        .rows
        .iter()
        .filter(|(key, _)| keys::is_covered(key))
        .map(|(key, value)| keys::row_hash(key, value, &mut scratch))
        .fold(0_u128, u128::wrapping_add);
    assert_eq!(state.checksum, sum, "checksum");

    let mut inodes = BTreeMap::new();
    let mut seen = BTreeSet::new();
    for (key, value) in &rows.rows {
        if key[0] == table::INODE {
            let inode: Inode = keys::decode(key, value).expect("decodes");
            assert_eq!(keys::inode(inode.id), *key);
            assert!(inode.id < state.next_inode);
            inodes.insert(inode.id, inode);
        }
    }
    let total = recount(rows, &inodes, ROOT, &mut seen);
    check_kept(rows, &inodes, &mut seen);
    assert_eq!(seen.len(), inodes.len(), "inodes without a path");
    let totals = View::new(rows).expect("a view").totals().expect("totals");
    assert_eq!(
        (totals.directories, totals.files, totals.length),
        (total.directories, total.files, total.length)
    );
    assert!(!totals.reap_pending && state.reap_roots == 0);

    let mut open = BTreeMap::new();
    for inode in inodes.values() {
        if let Some(lease) = inode.file().and_then(|file| file.lease.as_ref()) {
            open.entry(lease.holder.to_string()).or_insert_with(Vec::new).push(inode.id);
        }
    }
    check_leases(rows, &open);
    crate::user_limits::check_accounts(rows);
    check_blocks(rows, &inodes);
    assert_eq!(totals.open_files, open.values().flatten().count() as u64);
    for key in rows.rows.keys() {
        let id = |key: &[u8]| u64::from_be_bytes(key[1..9].try_into().expect("8 bytes"));
        match key[0] {
            table::CONTENT | table::XATTR => assert!(inodes.contains_key(&id(key))),
            table::ZONE => assert!(inodes[&id(key)].is_zone()),
            table::DENTRY => assert!(inodes.contains_key(&id(key))),
            table::META if key.starts_with(keys::DIFFERENCES_PREFIX) => {
                let marked = &inodes[&keys::trailing_id(key).expect("an id")];
                assert!(marked.usage().directories > 1, "{marked:?}");
            }
            table::REAP => panic!("entry in the reap queue: {key:?}"),
            _ => {}
        }
    }
}

/// Recounts the kept trees, and compares their totals.
fn check_kept(rows: &MemoryRows, inodes: &BTreeMap<u64, Inode>, seen: &mut BTreeSet<u64>) {
    let totals = View::new(rows).expect("a view").kept_totals().expect("totals");
    let (mut count, mut sum) = (0, Usage::default());
    for (key, value) in rows.rows.range(keys::deletion(1)..=keys::deletion(u64::MAX)) {
        let id = keys::trailing_id(key).expect("an id");
        assert!(totals.released_id < id && id <= totals.last_id, "{id} in {totals:?}");
        let deletion: Deletion = keys::decode(key, value).expect("decodes");
        assert_eq!(inodes[&deletion.inode].parent, KEPT_PARENT);
        add(&mut sum, recount(rows, inodes, deletion.inode, seen));
        count += 1;
    }
    assert_eq!((totals.deletions, totals.usage), (count, sum));
}

fn add(sum: &mut Usage, more: Usage) {
    sum.directories += more.directories;
    sum.files += more.files;
    sum.length += more.length;
    sum.space += more.space;
}

fn check_leases(rows: &MemoryRows, open: &BTreeMap<String, Vec<u64>>) {
    let mut expected = BTreeSet::new();
    for (holder, files) in open {
        let key = keys::lease(holder);
        let lease: Lease = keys::decode(&key, &rows.rows[&key]).expect("decodes");
        assert_eq!(lease.files as usize, files.len());
        expected.insert(key);
        expected.insert(keys::lease_time(lease.last_renewed_ms, holder));
        expected.extend(files.iter().map(|id| keys::lease_file(holder, *id)));
    }
    let is_lease =
        |key: &&Vec<u8>| matches!(key[0], table::LEASE | table::LEASE_FILE | table::LEASE_TIME);
    let actual: BTreeSet<_> = rows.rows.keys().filter(is_lease).cloned().collect();
    assert_eq!(actual, expected, "leases");
}

/// Checks the blocks of all files, and that each one names its file.
fn check_blocks(rows: &MemoryRows, inodes: &BTreeMap<u64, Inode>) {
    let format = read_state(rows).expect("a state").format;
    let mut expected = BTreeMap::new();
    for inode in inodes.values().filter(|inode| inode.block_count() > 0) {
        let file = inode.file().expect("a file");
        let (mut length, mut parity) = (0, 0);
        for index in 0..inode.block_count() {
            let key = keys::block(inode.id, index);
            let block: FileBlock = keys::decode(&key, &rows.rows[&key]).expect("decodes");
            let last = index + 1 == inode.block_count();
            assert!(!block.is_being_written() || last && file.lease.is_some(), "{block:?}");
            let is_cut = block.is_being_written() && block.recovery.is_some_and(|r| r.truncates);
            let counted = match is_cut && format >= Format::V4 {
                true => block.block.length.max(file.length - length),
                false => block.block.length,
            };
            length += counted;
            parity += block.parity_bytes();
            assert_eq!(block.striping, file.striping(), "{inode:?}");
            if let Some(striping) = block.striping.filter(|_| last && inode.reserved > 0) {
                assert!(block.is_being_written(), "{inode:?}");
                let full = file.block_size * u64::from(striping.width());
                assert_eq!(striping.space(counted) + inode.reserved, full, "{inode:?}");
            } else if last && inode.reserved > 0 {
                assert!(block.is_being_written(), "{inode:?}");
                assert_eq!(counted + inode.reserved, file.block_size, "{inode:?}");
            }
            let owner = keys::encode(&BlockOwner { file: inode.id, index }).unwrap();
            expected.insert(keys::block_owner(block.block.id), owner);
            expected.insert(key.clone(), rows.rows[&key].clone());
        }
        assert_eq!((file.length, file.parity()), (length, parity), "length of inode {}", inode.id);
    }
    let is_block = |key: &[u8]| matches!(key[0], table::BLOCK | table::BLOCK_OWNER);
    let actual = rows.rows.iter().filter(|(key, _)| is_block(key));
    let actual: BTreeMap<_, _> = actual.map(|(key, value)| (key.clone(), value.clone())).collect();
    assert_eq!(actual, expected, "blocks");
}

/// Counts the tree below `id`, and compares all counters in it.
fn recount(
    rows: &MemoryRows,
    inodes: &BTreeMap<u64, Inode>,
    id: u64,
    seen: &mut BTreeSet<u64>,
) -> Usage {
    assert!(seen.insert(id), "inode {id} is linked twice");
    let inode = &inodes[&id];
    let attributes =
        rows.rows.keys().filter(|key| key.starts_with(&keys::xattr_prefix(id))).count();
    assert_eq!(usize::from(inode.xattrs), attributes);
    assert!(!inode.is_zone() || rows.rows.contains_key(&keys::zone(id)), "{inode:?}");
    if let Some(file) = inode.file() {
        let content = rows.rows.get(&keys::content(id));
        let inline = if inode.block_count() > 0 { 0 } else { file.length };
        assert_eq!(content.map_or(0, |v| v.len() - 1) as u64, inline);
        assert!(inode.reserved + file.parity() == 0 || inode.block_count() > 0, "{inode:?}");
        assert_eq!(content.is_none(), inline == 0);
        return Usage {
            directories: 0,
            files: 1,
            length: file.length,
            space: (file.length + inode.reserved) * u64::from(file.replication) + file.parity(),
        };
    }
    let directory = inode.directory().expect("a directory");
    let mut below = Usage::default();
    let (mut children, mut disk) = (0, 0);
    let prefix = keys::dentry_prefix(id);
    for (key, value) in rows.rows.range(prefix.clone()..) {
        if !key.starts_with(&prefix) {
            break;
        }
        let entry: Dentry = keys::decode(key, value).expect("decodes");
        let child = &inodes[&entry.child];
        assert_eq!((child.parent, child.name.as_bytes()), (id, &key[9..]));
        assert_eq!(entry.kind == Kind::Directory, child.is_directory());
        let sum = recount(rows, inodes, entry.child, seen);
        add(&mut below, sum);
        disk += if child.storage_policy == 0 { child.disk_below } else { sum.space };
        children += 1;
    }
    assert_eq!(directory.below, below, "counts of inode {id}");
    assert_eq!(inode.disk_below, disk, "DISK of inode {id}");
    assert_eq!(directory.children, children, "children of inode {id}");
    Usage { directories: below.directories + 1, ..below }
}
