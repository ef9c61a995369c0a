//! Converts randomly damaged images, under limits of memory and time.

use std::process::Command;

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

use crate::cluster::Cluster;
use crate::samples::{PLAIN, Sample};

const MEMORY_KB: u64 = 256 << 10;
/// Is set in the process that has the limits.
const LIMITED: &str = "FUZZ_LIMITED";

fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |value| value.parse().unwrap())
}

fn mutate(bytes: &mut Vec<u8>, rng: &mut StdRng) {
    // The summary is short, but decides how all else is read.
    let start = if rng.random_ratio(1, 8) { bytes.len() - 400 } else { 0 };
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

/// `FUZZ_SEED` is the seed of the first image, and `FUZZ_RUNS` the number of images.
#[test]
fn a_damaged_image_is_refused_or_can_be_imported() {
    let (first, runs) = (setting("FUZZ_SEED", 0), setting("FUZZ_RUNS", 600));
    if std::env::var_os(LIMITED).is_none() {
        let limits = format!("ulimit -d {MEMORY_KB} && ulimit -t {} && exec \"$@\"", 60 + runs / 5);
        let mut child = Command::new("sh");
        child.args(["-c", &limits, "sh"]).arg(std::env::current_exe().unwrap());
        let output = child.args(["fuzz::", "--nocapture"]).env(LIMITED, "1").output().unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        let last = Vec::from_iter(errors.lines().rev().take(6));
        assert!(output.status.success() && errors.contains("seed"), "{}: {last:#?}", output.status);
        return;
    }
    let samples = [PLAIN, PLAIN, PLAIN, PLAIN, "2.10.2", "3.1.4"].map(|name| {
        let (sample, directory) = Sample::newest(name).copy();
        (sample.bytes(), sample, directory)
    });
    let mut refused = 0;
    for seed in first..first + runs {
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
