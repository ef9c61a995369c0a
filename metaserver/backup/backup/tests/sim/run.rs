//! Runs many schedules on all cores.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use super::simulator::Summary;

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

/// Runs a schedule for each seed from 0 to `usual` - 1, or `full` schedules with `METAFS_FULL`.
///
/// `SIM_SCHEDULES` sets another number of schedules, and `SIM_SEED` runs a single one. Returns
/// `None` if fewer than `usual` have run, as the caller then cannot expect the usual numbers of
/// faults.
pub fn run(
    usual: u64,
    full: u64,
    schedule: impl AsyncFn(u64) -> Summary + Sync,
) -> Option<Summary> {
    let run = |seed| {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .unwrap();
        runtime.block_on(schedule(seed))
    };
    if let Some(seed) = number("SIM_SEED") {
        eprintln!("{:?}", run(seed));
        return None;
    }
    let default = if std::env::var_os("METAFS_FULL").is_some() { full } else { usual };
    let schedules = number("SIM_SCHEDULES").unwrap_or(default);
    let first = number("SIM_FIRST").unwrap_or(0);
    let (next, failed) = (AtomicU64::new(first), Mutex::new(Vec::new()));
    let summary = Mutex::new(Summary::default());
    let workers = std::thread::available_parallelism().map_or(2, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..workers {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= first + schedules || failed.lock().unwrap().len() >= 3 {
                        return;
                    }
                    match catch_unwind(AssertUnwindSafe(|| run(seed))) {
                        Ok(one) => summary.lock().unwrap().add(&one),
                        Err(_) => {
                            eprintln!("SIM_SEED={seed} failed");
                            failed.lock().unwrap().push(seed);
                        }
                    }
                }
            });
        }
    });
    let (failed, summary) = (failed.into_inner().unwrap(), summary.into_inner().unwrap());
    assert!(failed.is_empty(), "failed seeds: {failed:?}, of {summary:?}");
    eprintln!("{summary:?}");
    (schedules >= usual).then_some(summary)
}
