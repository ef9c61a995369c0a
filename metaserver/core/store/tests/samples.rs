//! The stored samples in `e2e/samples` have a row of each kind that `metafs-format` records.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use metafs_namespace::Format;
use metafs_namespace::export::Importer;
use metafs_namespace::keys::{self, table};
use metafs_store::{CacheSizes, database_options};
use rocksdb::{DB, IteratorMode};

/// The prefix of a kind, if this line of `forms/N.txt` declares one outside the tables.
fn declared_prefix(line: &str) -> Option<Vec<u8>> {
    let (_, value) = line.split_once(" = ")?;
    [(table::META, "b\"\\x00", "\""), (table::STORAGE, "[table::STORAGE,b'", "']")].iter().find_map(
        |(tag, start, end)| {
            Some([&[*tag], value.strip_prefix(start)?.strip_suffix(end)?.as_bytes()].concat())
        },
    )
}

fn keys_of_volume(archive: &Path) -> Vec<Vec<u8>> {
    let dir = tempfile::tempdir().unwrap();
    // The volume is `.` or `data` in its archive.
    let mut tar = Command::new("tar");
    tar.args(["--strip-components=1", "-xzf"]).arg(archive).arg("-C").arg(dir.path());
    assert!(tar.status().unwrap().success());
    let state = dir.path().join("state");
    let current = state.join(fs::read_to_string(state.join("CURRENT")).unwrap());
    let options = database_options(CacheSizes::default());
    let database = DB::open_for_read_only(&options, current, false).unwrap();
    database.iterator(IteratorMode::Start).map(|row| row.unwrap().0.into()).collect()
}

fn keys_below(path: &Path) -> Vec<Vec<u8>> {
    match path.file_name().unwrap().to_str().unwrap() {
        "volume.tar.gz" | "flushed.tar.gz" => keys_of_volume(path),
        "export.bin" => {
            let mut importer = Importer::new(Format::NEWEST, usize::MAX);
            importer.push(&fs::read(path).unwrap()).unwrap();
            importer.finish().unwrap().rows.into_iter().map(|(key, _)| key.into()).collect()
        }
        _ if path.is_dir() => {
            path.read_dir().unwrap().flat_map(|entry| keys_below(&entry.unwrap().path())).collect()
        }
        _ => Vec::new(),
    }
}

#[test]
fn each_kind_of_row_occurs_in_a_stored_sample() {
    let mut kinds = BTreeSet::from_iter((1..=table::LAST).map(|tag| vec![tag]));
    let mut stored = Vec::new();
    for format in Format::OLDEST.0..=Format::NEWEST.0 {
        // Cargo runs tests in the directory of their crate.
        let forms = fs::read_to_string(format!("../format/forms/{format}.txt")).unwrap();
        kinds.extend(forms.lines().filter_map(declared_prefix));
        stored.extend(keys_below(format!("../../../e2e/samples/format-{format}").as_ref()));
    }
    // The rows of the retry cache are stored in packs, which are a kind of their own.
    assert!(kinds.remove(keys::RETRY_PREFIX) && kinds.contains(&vec![table::STORAGE, b'r']));
    kinds.retain(|prefix| !stored.iter().any(|key| key.starts_with(prefix)));
    let missing = Vec::from_iter(kinds.iter().map(|prefix| prefix.escape_ascii().to_string()));
    assert_eq!(missing, [""; 0], "let e2e/src/sample write rows with these prefixes");
}
