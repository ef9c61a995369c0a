//! Queries that run while batches are applied.

use std::sync::atomic::AtomicBool;

use metafs_namespace::inode::Inode;

use super::cached_reads::apply;
use super::*;

fn client(mutation: Mutation) -> Op {
    Op::Client(Settings::default().caller("hdfs"), mutation)
}

fn chmod(permission: u16) -> Op {
    client(Mutation::SetPermission { path: "/0".into(), permission })
}

fn permission(rows: &dyn Rows) -> Option<u16> {
    Some(rows.child(ROOT, b"0").ok()??.permission)
}

fn with_a_file(dir: &TempDir) -> Store {
    let store = open(dir.path());
    apply(&store, vec![Op::SetSettings(Box::default()), client(create("/0".into(), "a".into()))]);
    store
}

#[test]
fn a_query_in_memory_and_a_batch_do_not_wait_for_each_other() {
    let dir = TempDir::new().unwrap();
    let store = with_a_file(&dir);
    let around_a_batch = |rows: &dyn Rows| {
        apply(&store, vec![chmod(0o600)]);
        permission(rows)
    };
    assert_eq!(store.try_read(around_a_batch), Some(Some(0o644)));

    let _batch = (store.writer.lock(), store.current.write());
    assert_eq!(store.try_read(permission), Some(Some(0o600)));
    assert_eq!(store.read(permission), Some(0o600));
}

#[test]
fn a_query_in_memory_has_no_result_if_it_meets_a_later_batch_in_the_database() {
    let dir = TempDir::new().unwrap();
    let store = with_a_file(&dir);
    let write = || store.write_pending().unwrap();
    write();
    // Only the next write or batch drops the written rows from memory.
    write();
    let overtaken = |rows: &dyn Rows| {
        apply(&store, vec![chmod(0o600)]);
        write();
        permission(rows)
    };
    assert_eq!(store.try_read(overtaken), None);
    assert_eq!(store.try_read(permission), Some(Some(0o600)));
    assert_eq!(store.damage(), None);
}

/// Each round moves a tree and a file, and deletes and creates others.
fn round(number: u16) -> Vec<Op> {
    let (from, to) = if number.is_multiple_of(2) { (0, 1) } else { (1, 0) };
    let rename = |src, dst| Mutation::Rename { src, dst, mode: RenameMode::NoReplace };
    let path = format!("/{to}/2");
    let mutations = [
        create(format!("/{from}/0"), "a".into()),
        Mutation::RecoverLease { path: format!("/{from}/0"), holder: "b".into() },
        rename(format!("/{from}"), format!("/{to}")),
        Mutation::Delete { path: path.clone(), recursive: true },
        rename(format!("/{to}/0"), path.clone()),
        Mutation::SetPermission { path, permission: number % 0o777 },
    ];
    mutations.map(client).to_vec()
}

#[test]
fn cached_reads_equal_uncached_ones_while_another_thread_applies_and_writes() {
    for rows in [8 << 10, 1 << 20] {
        let dir = TempDir::new().unwrap();
        let sizes = CacheSizes { rows, ..CacheSizes::default() };
        let store = Store::open(Volume::open(dir.path()).unwrap(), sizes).unwrap();
        apply(&store, vec![Op::SetSettings(Box::default())]);
        let is_done = AtomicBool::new(false);
        let read = || {
            while !is_done.load(Ordering::Relaxed) {
                let (cached, plain) = store
                    .with_version(OnMiss::Load, |rows| (tree(rows, ROOT), tree(&rows.rows, ROOT)));
                assert_eq!(cached.unwrap(), plain.unwrap());
                if let Some(found) = store.try_read(|rows| (tree(rows, ROOT), tree(rows, ROOT))) {
                    assert_eq!(found.0.unwrap(), found.1.unwrap());
                }
            }
        };
        std::thread::scope(|threads| {
            let readers = [(); 3].map(|()| threads.spawn(read));
            for number in (0..2000).take_while(|_| !readers.iter().any(|it| it.is_finished())) {
                for ops in round(number).chunks(usize::from(1 + number % 5)) {
                    apply(&store, ops.to_vec());
                }
                if number % 7 == 0 {
                    store.write_pending().unwrap();
                }
            }
            is_done.store(true, Ordering::Relaxed);
        });
    }
}

/// All inodes below a directory, each as the listing has it and as its name finds it.
fn tree(rows: &dyn Rows, directory: u64) -> Result<Vec<Option<Arc<Inode>>>, RowsError> {
    let mut all = vec![rows.inode(directory)?];
    for inode in &rows.children(directory)?.inodes {
        all.extend([Some(inode.clone()), rows.child(directory, inode.name.as_bytes())?]);
        if inode.is_directory() {
            all.extend(tree(rows, inode.id)?);
        }
    }
    Ok(all)
}
