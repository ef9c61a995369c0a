//! Runs the target `FUZZ_TARGET` under libFuzzer, with its seeds in `FUZZ_CORPUS`. Without those
//! variables, it lists the targets.

#![no_main]

use std::env::var;
use std::process::exit;
use std::sync::LazyLock;

use metafs_fuzzer::{TARGETS, Target, prepare};

static TARGET: LazyLock<Box<dyn Target>> = LazyLock::new(|| {
    let (Ok(name), Ok(corpus)) = (var("FUZZ_TARGET"), var("FUZZ_CORPUS")) else {
        TARGETS.iter().for_each(|(name, _)| println!("{name}"));
        exit(0);
    };
    prepare(&name, corpus.as_ref()).unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        exit(2)
    })
});

libfuzzer_sys::fuzz_target!(
    init: {
        LazyLock::force(&TARGET);
    },
    |input: &[u8]| drop(TARGET.read(input))
);
