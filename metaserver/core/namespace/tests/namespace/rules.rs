//! Tests that each format version keeps its rules: recorded commands give the recorded results.
//!
//! Servers of two releases apply the same log during an upgrade, so a failure here means that they
//! would compute different rows. Put the new rule behind a feature; see CONTRIBUTING.md.

use metafs_namespace::{Batch, Command, Format, MemoryRows, Op};
use xxhash_rust::xxh3::Xxh3;

/// Random histories from `steps.rs`, as metafs 0.1.0 encodes them: lists of encoded commands.
const HISTORIES: &[u8] = include_bytes!("histories.bin");

/// Formats 3 to 6 have the digests that their releases compute, so these never change.
const DIGESTS: [(Format, u64); 5] = [
    (Format::V3, 15092254009651156054),
    (Format::V4, 17486245531889995699),
    (Format::V5, 1880299107929641189),
    (Format::V6, 4885172229296582402),
    (Format::V7, 9879350494741994450),
];

/// Hashes the replies, without the texts of errors, and the rows at the end of each history.
fn digest(format: Format, histories: &[Vec<Vec<u8>>]) -> u64 {
    let mut digest = Xxh3::new();
    for history in histories {
        let mut rows = MemoryRows::default();
        let mut batch = Batch::new(&rows).unwrap();
        batch.apply(&Command { time_ms: 0, op: Op::RaiseFormat(format) }).unwrap().unwrap();
        for bytes in history {
            let command: Command = metafs_format::decode(bytes).unwrap();
            assert_eq!(metafs_format::encode(&command).unwrap(), *bytes, "{command:?}");
            let reply = batch.apply(&command).unwrap().map_err(|error| error.kind);
            digest.update(&postcard::to_vec(&reply).unwrap());
        }
        rows.apply(batch.finish().unwrap());
        digest.update(&postcard::to_vec(&rows.rows).unwrap());
    }
    digest.digest()
}

#[test]
fn recorded_commands_have_the_recorded_results_in_each_format() {
    let formats = (Format::OLDEST.0..=Format::NEWEST.0).map(Format);
    let histories: Vec<_> = postcard::from_bytes(HISTORIES).unwrap();
    assert_eq!(Vec::from_iter(formats.map(|format| (format, digest(format, &histories)))), DIGESTS);
}

#[test]
fn commands_about_kept_trees_have_the_recorded_results() {
    let history =
        crate::undelete::history().map(|command| metafs_format::encode(&command).unwrap());
    assert_eq!(digest(Format::V4, &[history.collect()]), 2700524232174789022);
}

#[test]
fn commands_about_tokens_have_the_recorded_results() {
    let history = crate::tokens::history().map(|command| metafs_format::encode(&command).unwrap());
    assert_eq!(digest(Format::V4, &[history.collect()]), 13779179459298756790);
}
