//! Reads randomly damaged images and edits, under limits of memory and time.

use std::fs;

use metafs_fuzz::limited;
use metafs_hdfs_storage::edits::{Next, Tail, last_txid};
use metafs_move_in::edits::decode;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::cluster::Cluster;
use crate::samples::{PLAIN, Sample};

fn mutate(bytes: &mut Vec<u8>, rng: &mut StdRng) {
    // The summary is short, but decides how all else is read.
    let start = if rng.random_ratio(1, 8) { bytes.len().saturating_sub(400) } else { 0 };
    let at = rng.random_range(start..bytes.len() - 10);
    match rng.random_range(0..8) {
        0 | 1 => bytes[at] ^= 1 << rng.random_range(0..8),
        2 => bytes[at] = bytes[at].wrapping_add(if rng.random() { 1 } else { 255 }),
        3 => bytes[at] = [0, 0x7f, 0x80, 0xff][rng.random_range(0..4)],
        // A huge length, count or id.
        4 => bytes[at..at + rng.random_range(2..10)].fill(0xff),
        5 | 6 => {
            let from = rng.random_range(0..bytes.len() - 10);
            bytes.copy_within(from..from + rng.random_range(1..10), at);
        }
        _ => drop(bytes.remove(at)),
    }
}

#[test]
fn a_damaged_image_is_refused_or_can_be_imported() {
    let Some(seeds) = limited(600) else { return };
    let runs = seeds.end - seeds.start;
    let samples = [PLAIN, PLAIN, PLAIN, PLAIN, "2.10.2", "3.1.4"].map(|name| {
        let (sample, directory) = Sample::newest(name).copy();
        (sample.bytes(), sample, directory)
    });
    let mut refused = 0;
    for seed in seeds {
        eprintln!("seed {seed}");
        let (bytes, sample, _) = &samples[seed as usize % samples.len()];
        let (mut bytes, mut rng) = (bytes.clone(), StdRng::seed_from_u64(seed));
        (0..rng.random_range(1..3)).for_each(|_| mutate(&mut bytes, &mut rng));
        sample.write(&bytes);
        // What the converter accepts, no server may refuse halfway.
        match sample.export() {
            Ok((export, summary)) => {
                let totals = Cluster::following(&export).view().totals().unwrap();
                assert_eq!(
                    (totals.directories, totals.files),
                    (summary.directories, summary.files)
                );
            }
            Err(_) => refused += 1,
        }
    }
    assert!(runs < 100 || (runs / 2..runs).contains(&refused), "{refused} of {runs} are refused");
}

#[test]
fn a_damaged_segment_gives_only_true_edits_and_hides_none() {
    let Some(seeds) = limited(300) else { return };
    let sample = &Sample::of(PLAIN)[0];
    let (segment, records) = (&sample.directory.segments().unwrap()[0], sample.later_records());
    let (intact, last) = (fs::read(&segment.path).unwrap(), segment.last.unwrap());
    for seed in seeds {
        eprintln!("seed {seed}");
        let (mut bytes, mut rng) = (intact.clone(), StdRng::seed_from_u64(seed));
        // The last record stays whole, so no damage can pass for an unfinished write.
        let end = bytes.split_off(bytes.len() - 20);
        (0..rng.random_range(1..3)).for_each(|_| mutate(&mut bytes, &mut rng));
        bytes.extend(end);
        let name = match rng.random() {
            true => segment.path.file_name().unwrap(),
            false => "edits_inprogress_0000000000000000001".as_ref(),
        };
        let (copy, _directory) = sample.copy();
        let current = copy.directory.current();
        fs::write(current.join(name), &bytes).unwrap();
        let (mut tail, mut count) = (Tail::open(&current).unwrap(), 0);
        let read = loop {
            match tail.read() {
                Ok(Next::Record(record)) => assert_eq!(record.body, records[count].body),
                other => break other,
            }
            count += 1;
        };
        let found = last_txid(&current);
        assert!(read.is_err() || found.is_err() || count as u64 == last);
        assert!(found.is_err() || found.unwrap() == Some(last));
    }
}

/// The checksum of a record does not protect against a NameNode that writes something else.
#[test]
fn a_changed_edit_stops_the_following_or_leaves_valid_rows() {
    let Some(seeds) = limited(400) else { return };
    let sample = &Sample::of(PLAIN)[0];
    let (records, mut cluster) = (sample.later_records(), sample.imported());
    let edits = Vec::from_iter(records.iter().map(decode));
    let apply = |edit| {
        let before = cluster.clone();
        cluster.follow(std::slice::from_ref(edit));
        before
    };
    let before = Vec::from_iter(edits.iter().map(apply));
    let (runs, mut stopped) = (seeds.end - seeds.start, 0);
    for seed in seeds {
        eprintln!("seed {seed}");
        let mut rng = StdRng::seed_from_u64(seed);
        let index = rng.random_range(0..records.len());
        let (mut record, mut cluster) = (records[index].clone(), before[index].clone());
        record.body.extend([0; 11]);
        mutate(&mut record.body, &mut rng);
        record.body.truncate(records[index].body.len());
        if rng.random_ratio(1, 10) {
            record.opcode = rng.random_range(0..56);
        }
        cluster.follow(&[decode(&record)]);
        if cluster.record().stopped.is_some() {
            let checksum = |cluster: &Cluster| cluster.view().totals().unwrap().checksum;
            assert_eq!(checksum(&cluster), checksum(&before[index]));
            stopped += 1;
            continue;
        }
        cluster.follow(&edits[index + 1..edits.len().min(index + 20)]);
        Cluster::following(&cluster.export_bytes());
    }
    assert!(runs < 100 || (runs / 5..runs * 4 / 5).contains(&stopped), "{stopped} of {runs} stop");
}
