//! Tests the format version, and that each feature waits for it.

use metafs_namespace::command::{BlockOp, CreateOptions, ImportChunk, Mutation, RenameMode};
use metafs_namespace::export::{self, Importer};
use metafs_namespace::features::MIN_BLOCK_SIZE;
use metafs_namespace::inode::ROOT;
use metafs_namespace::{Batch, CallId, Command, ErrorKind, Format, Op, Reply, Settings, keys};

use crate::check;
use crate::fs::*;
use crate::restore::restored;

fn raised() -> Fs {
    let mut fs = Fs::new();
    fs.apply(Op::RaiseFormat(Format::V4)).unwrap();
    fs
}

fn with_minimum() -> Settings {
    Settings { min_block_size: Some(1024), ..Settings::default() }
}

#[test]
fn a_raise_changes_only_the_state_and_is_never_undone() {
    let mut fs = Fs::new();
    fs.must(put("/d/f", "data"));
    let (mut before, totals) = (fs.rows.clone(), fs.view().totals().unwrap());
    assert_eq!(fs.view().format(), Format::V3);
    for format in [Format::V4, Format::V4, Format::V3] {
        fs.apply(Op::RaiseFormat(format)).unwrap();
        assert_eq!(fs.view().format(), Format::V4);
    }
    assert_eq!(fs.view().totals().unwrap(), totals);
    let state = fs.rows.rows[keys::STATE_KEY].clone();
    assert!(state.ends_with(&[1, 1, 4]));
    before.rows.insert(keys::STATE_KEY.to_vec(), state);
    assert_eq!(fs.rows, before);
}

#[test]
fn a_raise_to_an_unknown_format_stops_the_server() {
    let (fs, op) = (Fs::new(), Op::RaiseFormat(Format(99)));
    let error = Batch::new(&fs.rows).unwrap().apply(&Command { time_ms: 0, op }).unwrap_err();
    assert!(error.to_string().contains("too old: the cluster has format version 99"), "{error}");
}

#[test]
fn a_new_setting_needs_its_format() {
    let (mut fs, set) = (Fs::new(), Op::SetSettings(Box::new(with_minimum())));
    let error = fs.apply(set.clone()).unwrap_err().message;
    assert!(error.starts_with("minBlockSize needs format version 4, but the cluster"), "{error}");
    let mut limited = with_minimum();
    assert_eq!(limited.limit_to(Format::V4), []);
    assert_eq!(limited.limit_to(Format::V3), [MIN_BLOCK_SIZE]);
    assert_eq!(limited, *fs.view().settings().unwrap());

    fs.apply(Op::RaiseFormat(Format::V4)).unwrap();
    fs.apply(set).unwrap();
    let create = |block_size| Mutation::PutFile {
        path: "/f".into(),
        options: CreateOptions { block_size, ..options() },
        content: "".into(),
    };
    assert!(fs.mutate(create(512)).unwrap_err().message.ends_with("size): 512 < 1024"));
    fs.must(create(1024));
    let unusable = Settings { default_block_size: 512, ..with_minimum() };
    assert!(unusable.check().unwrap_err().message.contains("above defaultBlockSize"));
}

#[test]
fn a_command_carries_the_tail_of_its_settings() {
    let command = |settings| Command { time_ms: 1, op: Op::SetSettings(Box::new(settings)) };
    let head = metafs_format::encode(&command(Settings::default())).unwrap();
    let bytes = metafs_format::encode(&command(with_minimum())).unwrap();
    assert_eq!(bytes, [&head[..], &[1, 5, 1, 3, 1, 0x80, 8]].concat());
    assert_eq!(metafs_format::decode(&bytes), Ok(command(with_minimum())));
}

#[test]
fn a_storage_policy_is_stored_only_while_it_is_set() {
    assert_eq!(Fs::new().mutate(set_policy("/", HOT)).unwrap_err().kind, ErrorKind::Unsupported);
    let mut fs = raised();
    let root = |fs: &Fs| fs.rows.rows[&keys::inode(ROOT)].to_vec();
    let (head, totals) = (root(&fs), fs.view().totals().unwrap());
    assert_eq!(fs.as_user("ann", set_policy("/", HOT)).unwrap_err().kind, ErrorKind::AccessControl);
    assert_eq!(fs.mutate(set_policy("/x", HOT)).unwrap_err().kind, ErrorKind::FileNotFound);
    fs.must(set_policy("/", HOT));
    assert_eq!(root(&fs), [&head[..], &[1, 1, HOT]].concat());
    check::check_rows(&fs.rows);
    fs.must(set_policy("/", 0));
    assert_eq!((root(&fs), fs.view().totals().unwrap()), (head, totals));
}

#[test]
fn all_below_a_directory_shows_its_storage_policy() {
    let mut fs = raised();
    fs.must(mkdirs("/hot/d"));
    fs.must(set_policy("/hot", HOT));
    let call = CallId { client: [1; 16], call: 1 };
    // The second reply comes from the retry cache.
    for _ in 0..2 {
        let reply = fs.apply(Op::AtMostOnce(call, fs.hdfs(), put("/hot/d/f", "")));
        assert!(matches!(reply, Ok(Reply::Opened(status)) if status.storage_policy == HOT));
    }
    let shown = |fs: &Fs, path| {
        let listing = fs.view().list(&fs.hdfs(), path, None, 1).unwrap().unwrap();
        (fs.status(path).unwrap().storage_policy, listing.entries[0].storage_policy)
    };
    assert_eq!(shown(&fs, "/"), (0, HOT));
    assert_eq!(shown(&fs, "/hot/d"), (HOT, HOT));
    assert_eq!(shown(&fs, "/hot/d/f"), (HOT, HOT));
    fs.must(rename("/hot/d", "/d", RenameMode::NoReplace));
    assert_eq!(shown(&fs, "/d"), (0, 0));
}

#[test]
fn an_export_needs_a_cluster_of_its_format() {
    let mut fs = raised();
    fs.apply(Op::SetSettings(Box::new(with_minimum()))).unwrap();
    fs.must(set_policy("/", HOT));
    let view = fs.view();
    let part = export::part(&view, &[], usize::MAX).unwrap();
    let trailer = export::trailer(&view, part.rows).unwrap();
    let bytes = [export::header(&view).unwrap(), part.bytes, trailer].concat();

    let error = Importer::new(Format::V3, usize::MAX).push(&bytes).unwrap_err().to_string();
    assert!(error.starts_with("The export needs format version 4"), "{error}");
    let mut importer = Importer::new(Format::V4, usize::MAX);
    importer.push(&bytes).unwrap();
    assert_eq!(importer.header().unwrap().settings, Some(with_minimum()));
    let chunk: ImportChunk = importer.finish().unwrap();
    let error = Fs::new().apply(Op::Import(chunk.clone())).unwrap_err().message;
    assert!(error.contains("storage policy needs format version 4"), "{error}");
    let mut copy = raised();
    copy.apply(Op::Import(chunk)).unwrap();
    assert_eq!(copy.status("/"), fs.status("/"));
}

#[test]
fn by_default_only_the_trash_of_a_new_namespace_is_emptied() {
    let mut imported = Fs::of_format_4();
    imported.import(&Fs::new());
    for (mut fs, default) in [
        (Fs::of_format_4(), true),
        (raised(), false),
        (imported, false),
        (restored(&Fs::new()), false),
    ] {
        for empty_trash in [None, Some(true), Some(false), None] {
            let settings = Settings { empty_trash, ..fs.settings.clone() };
            fs.apply(Op::SetSettings(Box::new(settings))).unwrap();
            assert_eq!(fs.view().empties_trash().unwrap(), empty_trash.unwrap_or(default));
        }
    }
}

#[test]
fn an_access_is_recorded_only_with_a_precision_and_once_within_it() {
    for (access_time_precision_ms, is_on) in [(None, false), (Some(0), false), (Some(1500), true)] {
        let settings = Settings { access_time_precision_ms, ..Settings::default() };
        let mut fs = Fs::formed(Some(Format::V4), settings);
        fs.must(put("/f", ""));
        let inode = fs.status("/f").unwrap().inode;
        let is_recorded = |fs: &mut Fs| {
            fs.apply(Op::RecordAccess { inode }).unwrap();
            fs.status("/f").is_some_and(|status| status.atime == fs.now)
        };
        assert_eq!([(); 3].map(|()| is_recorded(&mut fs)), [false, is_on, false]);
        fs.apply(Op::Blocks(BlockOp::SetSafeMode(true))).unwrap();
        assert!(!is_recorded(&mut fs));
        fs.apply(Op::Blocks(BlockOp::SetSafeMode(false))).unwrap();
        fs.must(delete("/f", false));
        assert!(!is_recorded(&mut fs));
    }
}

#[test]
fn a_rolling_upgrade_keeps_its_start_time_until_a_superuser_finalizes_it() {
    let set = |in_progress| Mutation::SetRollingUpgrade { in_progress };
    assert_eq!(Fs::new().mutate(set(true)).unwrap_err().kind, ErrorKind::Unsupported);
    let mut fs = raised();
    assert_eq!(fs.as_user("ann", set(true)).unwrap_err().kind, ErrorKind::AccessControl);
    let started = fs.now as u64 + 1000;
    for in_progress in [true, true, false, false] {
        fs.must(set(in_progress));
        let mut imported = raised();
        imported.import(&fs);
        for fs in [&fs, &imported, &restored(&fs)] {
            assert_eq!(fs.view().rolling_upgrade().unwrap(), in_progress.then_some(started));
        }
    }
}
