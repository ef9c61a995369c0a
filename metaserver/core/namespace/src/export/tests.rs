//! Tests that an import restores the exported namespace, and that damaged exports fail.

use super::*;
use crate::acl::{AclChange, parse_acl_spec};
use crate::batch::Batch;
use crate::blocks::{Block, BlockPool, LAST_RESERVED_BLOCK, LAST_RESERVED_STAMP, Target};
use crate::command::{Command, CreateOptions, IfExists, Mutation, Op};
use crate::reply::Reply;
use crate::rows::memory::MemoryRows;
use crate::rows::read_state;
use crate::xattr::parse_name;

type Row = (Bytes, Bytes);

fn apply(rows: &mut MemoryRows, op: Op) -> Result<Reply, FsError> {
    apply_at(rows, 5, op)
}

fn apply_at(rows: &mut MemoryRows, time_ms: i64, op: Op) -> Result<Reply, FsError> {
    let mut batch = Batch::new(&*rows).unwrap();
    let reply = batch.apply(&Command { time_ms, op }).unwrap();
    let changes = batch.finish().unwrap();
    rows.apply(changes);
    reply
}

fn mutate(rows: &mut MemoryRows, mutation: Mutation) -> Result<Reply, FsError> {
    let caller = Settings::default().caller("hdfs");
    apply(rows, Op::Client(caller, mutation))
}

fn formed() -> MemoryRows {
    let mut rows = MemoryRows::default();
    apply(&mut rows, Op::SetSettings(Box::default())).unwrap();
    rows
}

fn options() -> CreateOptions {
    CreateOptions {
        permission: 0o644,
        unmasked: None,
        if_exists: IfExists::Fail,
        create_parent: true,
        replication: 2,
        block_size: 1024,
    }
}

/// Adds a file with a block on DataNodes.
fn add_block_file(rows: &mut MemoryRows) {
    let pool = BlockPool {
        namespace_id: 7,
        cluster_id: "CID-1".into(),
        pool_id: "BP-1-127.0.0.1-1".into(),
        last_block: LAST_RESERVED_BLOCK,
        last_generation_stamp: LAST_RESERVED_STAMP,
        gaps: Vec::new(),
        ..Default::default()
    };
    apply(rows, Op::CreateBlockPool(Box::new(pool))).unwrap();
    let (path, holder) = ("/blocks".to_owned(), "b".to_owned());
    let create = Mutation::Create {
        path: path.clone(),
        options: options(),
        holder: holder.clone(),
        host: None,
        key: None,
        ec_policy: None,
    };
    let Reply::Opened(status) = mutate(rows, create).unwrap() else { panic!("not opened") };
    let inode = status.inode;
    let add = Mutation::AddBlock {
        path: path.clone(),
        inode,
        holder: holder.clone(),
        previous: None,
        pipeline: vec![Target { datanode: "d".into(), storage: "s".into() }],
    };
    let Reply::BlockAdded(added) = mutate(rows, add).unwrap() else { panic!("not added") };
    let last = Some(Block { length: 1000, ..added.block });
    mutate(rows, Mutation::CompleteBlocks { path, inode, holder, last }).unwrap();
}

/// A namespace with rows in all tables.
fn filled() -> MemoryRows {
    let mut rows = formed();
    for index in 0..50 {
        let put = Mutation::PutFile {
            path: format!("/d/{index:02}/file"),
            options: options(),
            content: vec![b'x'; index * 10].into(),
        };
        mutate(&mut rows, put).unwrap();
    }
    add_block_file(&mut rows);
    let open = Mutation::Create {
        path: "/open".into(),
        options: options(),
        holder: "c".into(),
        host: None,
        key: None,
        ec_policy: None,
    };
    mutate(&mut rows, open).unwrap();
    let attribute = Mutation::SetXAttr {
        path: "/d".into(),
        name: parse_name("user.a").unwrap(),
        value: "v".into(),
        create: true,
        replace: false,
    };
    mutate(&mut rows, attribute).unwrap();
    let delete = Mutation::Delete { path: "/d/07".into(), recursive: true };
    mutate(&mut rows, delete).unwrap();
    let names = (0..20).map(|number| format!("user:{}:rwx", number.to_string().repeat(40)));
    let acl = parse_acl_spec(&names.collect::<Vec<_>>().join(","), true).unwrap();
    let change = AclChange::Modify(acl);
    mutate(&mut rows, Mutation::ModifyAcl { path: "/d".into(), change }).unwrap();
    rows
}

fn export(rows: &MemoryRows, part_bytes: usize) -> Vec<u8> {
    let view = View::new(rows).unwrap();
    let mut out = header(&view).unwrap();
    let (mut last_key, mut count) = (Vec::new(), 0);
    loop {
        let part = part(&view, &last_key, part_bytes).unwrap();
        if part.rows == 0 {
            break;
        }
        out.extend_from_slice(&part.bytes);
        count += part.rows;
        last_key = part.last_key;
    }
    out.extend(trailer(&view, count).unwrap());
    out
}

fn chunks(bytes: &[u8], step: usize) -> Result<Vec<ImportChunk>, ExportError> {
    let mut importer = Importer::new(Format::OLDEST, 500);
    let mut all = Vec::new();
    for piece in bytes.chunks(step) {
        all.extend(importer.push(piece)?);
    }
    all.push(importer.finish()?);
    Ok(all)
}

/// The rows that an export contains.
fn exported_rows(rows: &MemoryRows) -> Vec<(&Vec<u8>, &Bytes)> {
    let covered = |(key, _): &(&Vec<u8>, &Bytes)| crate::keys::is_covered(key);
    rows.rows.iter().filter(covered).collect()
}

#[test]
fn imports_restore_the_exported_namespace() {
    let original = filled();
    for (part_bytes, step) in [(1, 1), (1000, 7), (usize::MAX, usize::MAX)] {
        let bytes = export(&original, part_bytes);
        let mut copy = formed();
        for chunk in chunks(&bytes, step).unwrap() {
            let again = Op::Import(chunk.clone());
            apply(&mut copy, Op::Import(chunk)).unwrap();
            if read_state(&copy).unwrap().import.is_some() {
                apply(&mut copy, again).unwrap();
            }
        }
        assert_eq!(exported_rows(&copy), exported_rows(&original));
        let state = |rows| read_state(rows).unwrap();
        let state_id_base = state(&copy).time_ms.unsigned_abs() << 20;
        assert_eq!(state(&copy), crate::state::State { state_id_base, ..state(&original) });
    }
}

#[test]
fn copied_chunks_give_the_same_rows_and_state_as_one_last_chunk() {
    let chunks = chunks(&export(&filled(), 1000), 1000).unwrap();
    let rows = chunks.iter().flat_map(|chunk| chunk.rows.clone()).collect();
    let whole = ImportChunk { sequence: 0, rows, finish: chunks.last().unwrap().finish };
    assert!(chunks.len() > 2);
    let [copied, whole] = [chunks, vec![whole]].map(|chunks| {
        let mut copy = formed();
        apply(&mut copy, Op::RaiseFormat(Format::NEWEST)).unwrap();
        for chunk in chunks {
            apply(&mut copy, Op::Import(chunk)).unwrap();
        }
        copy
    });
    assert_eq!(copied.rows, whole.rows);
}

#[test]
fn imports_bring_the_block_pool_and_skip_block_ids() {
    let original = filled();
    let pool = |rows: &MemoryRows| View::new(rows).unwrap().block_pool().unwrap();
    let before = pool(&original).unwrap();
    let mut copy = formed();
    for chunk in chunks(&export(&original, 1000), 1000).unwrap() {
        apply(&mut copy, Op::Import(chunk)).unwrap();
    }
    let gap = pool(&copy).unwrap().last_block - before.last_block;
    assert!(gap >= 1 << 30);
    let after = BlockPool {
        last_block: before.last_block + gap,
        last_generation_stamp: before.last_generation_stamp + gap,
        gaps: vec![before.last_block + 1..=before.last_block + gap],
        ..before
    };
    assert_eq!(pool(&copy), Some(after));
}

#[test]
fn headers_contain_counts_and_settings() {
    let mut importer = Importer::new(Format::OLDEST, 500);
    importer.push(&export(&filled(), 1000)).unwrap();
    let header = importer.header().unwrap();
    assert_eq!((header.directories, header.files), (51, 51));
    assert_eq!(header.settings, Some(Settings::default()));
}

#[test]
fn clients_cannot_write_until_an_import_ends() {
    let mut copy = formed();
    let mut chunks = chunks(&export(&filled(), 1000), 1000).unwrap();
    assert!(chunks.len() > 2);
    let rest = chunks.split_off(1);
    apply(&mut copy, Op::Import(chunks.remove(0))).unwrap();
    assert!(View::new(&copy).unwrap().is_importing());
    let mkdirs = || Mutation::Mkdirs {
        path: "/new".into(),
        permission: 0o755,
        unmasked: None,
        create_parent: true,
    };
    let error = mutate(&mut copy, mkdirs()).unwrap_err();
    assert_eq!(error.kind, ErrorKind::Retriable);
    let error = apply(&mut copy, Op::Import(rest[1].clone())).unwrap_err();
    assert_eq!(error.message, "Expected import chunk 1, got 2");
    for chunk in rest {
        apply(&mut copy, Op::Import(chunk)).unwrap();
    }
    mutate(&mut copy, mkdirs()).unwrap();
}

#[test]
fn housekeeping_does_not_run_until_an_import_ends() {
    const LATER: i64 = 86_400_000;
    let original = filled();
    let mut copy = formed();
    let housekeeping = |copy: &mut MemoryRows| {
        [Op::Reap { max_inodes: 9 }, Op::ExpireLeases { max_files: 9 }]
            .map(|op| apply_at(copy, LATER, op).map_err(|error| error.kind))
    };
    let mut chunks = chunks(&export(&original, 1000), 1000).unwrap();
    let last = chunks.pop().unwrap();
    assert!(chunks.len() > 2);
    let error = || Err::<Reply, _>(ErrorKind::Retriable);
    for chunk in chunks {
        apply(&mut copy, Op::Import(chunk)).unwrap();
        assert_eq!(housekeeping(&mut copy), [error(), error()]);
    }
    apply(&mut copy, Op::Import(last)).unwrap();
    assert_eq!(exported_rows(&copy), exported_rows(&original));
    let done = |done| Ok::<_, ErrorKind>(Reply::Progress { done, more: false });
    // The import has renewed all leases.
    assert_eq!(housekeeping(&mut copy), [done(2), done(0)]);
    let reply = apply_at(&mut copy, 2 * LATER, Op::ExpireLeases { max_files: 9 });
    assert_eq!(reply, Ok(Reply::Progress { done: 1, more: false }));
}

#[test]
fn an_export_that_lacks_the_inodes_of_its_entries_is_refused() {
    let (mut half, mut refused) = (formed(), 0);
    for chunk in chunks(&export(&filled(), 1000), 1000).unwrap() {
        let last_table = chunk.rows.last().map(|(key, _)| key[0]);
        apply(&mut half, Op::Import(chunk)).unwrap();
        if last_table.is_some_and(|tag| tag == table::DENTRY || tag == table::INODE) {
            assert_eq!(chunks(&export(&half, 1000), 1000), Err(ExportError::Incomplete));
            refused += 1;
        }
    }
    assert!(refused > 10, "{refused}");
}

#[test]
fn imports_need_an_unused_namespace() {
    let mut used = filled();
    let before = used.clone();
    let chunk = chunks(&export(&used, 1000), 1000).unwrap().remove(0);
    let error = apply(&mut used, Op::Import(chunk.clone())).unwrap_err();
    assert!(error.message.starts_with("The namespace has been used"));
    assert_eq!(exported_rows(&used), exported_rows(&before));
    let error = apply(&mut MemoryRows::default(), Op::Import(chunk)).unwrap_err();
    assert_eq!(error.kind, ErrorKind::Retriable);
}

#[test]
fn imports_with_invalid_rows_fail() {
    let good = chunks(&export(&filled(), 1000), 1000).unwrap().remove(0);
    let with = |change: &dyn Fn(&mut [Row])| {
        let mut chunk = good.clone();
        change(&mut chunk.rows);
        let mut rows = formed();
        let before = rows.clone();
        let error = apply(&mut rows, Op::Import(chunk)).unwrap_err();
        assert_eq!(rows, before, "{error}");
        error.message
    };
    assert!(with(&|rows| rows.swap(0, 1)).contains("not in order"));
    assert!(with(&|rows| rows[1].1 = "\u{7}".into()).contains("corrupt row in table dentry"));
    assert!(with(&|rows| rows[0].0 = "\0state".into()).contains("unknown table"));
    let mut last = ImportChunk { finish: Some(1), ..good.clone() };
    last.rows.truncate(1);
    let mut rows = formed();
    let error = apply(&mut rows, Op::Import(last)).unwrap_err();
    assert!(error.message.starts_with("The imported rows have checksum"));
}

#[test]
fn imports_of_inodes_with_too_large_numbers_fail() {
    use crate::inode::{Body, Inode, ROOT, Usage};

    fn below(inode: &mut Inode) -> &mut Usage {
        match &mut inode.body {
            Body::Directory(directory) => &mut directory.below,
            _ => panic!("a file"),
        }
    }
    let invalidate: [fn(&mut Inode); 4] = [
        |inode| inode.id = u64::MAX,
        |inode| inode.parent = u64::MAX,
        |inode| below(inode).directories = u64::MAX,
        |inode| below(inode).space = i64::MAX as u64,
    ];
    for invalidate in invalidate {
        let mut rows = formed();
        let mut inode = Inode::root(&Settings::default(), 5);
        (inode.id, inode.parent) = (ROOT + 7, ROOT);
        invalidate(&mut inode);
        let row = (crate::keys::inode(inode.id).into(), crate::keys::encode(&inode).unwrap());
        let chunk = ImportChunk { sequence: 0, rows: vec![row], finish: None };
        let error = apply(&mut rows, Op::Import(chunk)).unwrap_err();
        assert!(error.message.contains("a number that is too large"), "{error}");
        // The counters are unchanged: the namespace can still create inodes.
        mutate(
            &mut rows,
            Mutation::PutFile { path: "/a".into(), options: options(), content: "x".into() },
        )
        .unwrap();
    }
}

#[test]
fn truncated_exports_fail_at_any_length() {
    let bytes = export(&filled(), 1000);
    for at in 0..bytes.len() {
        let result = chunks(&bytes[..at], at.max(1));
        assert!(matches!(result, Err(ExportError::Truncated(_))), "truncated at {at}: {result:?}");
    }
}

#[test]
fn changed_bytes_are_detected() {
    let bytes = export(&filled(), 1000);
    let header_end = 8 + 4 + 5 + u32::from_le_bytes(bytes[13..17].try_into().unwrap()) as usize;
    for at in (0..12).chain(header_end..bytes.len()) {
        let mut changed = bytes.clone();
        changed[at] ^= 0x41;
        assert!(chunks(&changed, 4096).is_err(), "changed at {at}");
    }
    let mut newer = bytes.clone();
    newer[8] = 2;
    assert_eq!(chunks(&newer, 100), Err(ExportError::NewerVersion(2)));
    let trailing = [bytes.as_slice(), b"R\0\0\0\0"].concat();
    let message = chunks(&trailing, 100).unwrap_err().to_string();
    assert!(message.contains("data after the end"), "{message}");
}
