//! Spreads reads over a few threads, so that their waits for the disk overlap.

use metafs_namespace::rows::parallel::in_parallel;
use tokio::sync::Semaphore;

use crate::disk::off_worker;

/// Limit of the threads that one caller starts.
const MAX_THREADS: usize = 7;

/// Fewer reads are not worth a thread.
const READS_PER_THREAD: usize = 4;

/// The threads that all callers together may still start.
static SPARE: Semaphore = Semaphore::const_new(32);

/// Returns what `read` finds for the `ids`. It may leave any out; all, if no thread is spare.
///
/// Each thread takes neighbouring ids, whose rows often share a block. It stops at the first `None`.
pub(crate) fn read<T: Send>(ids: &[u64], read: impl Fn(u64) -> Option<T> + Sync) -> Vec<T> {
    read_within(&SPARE, ids, read)
}

fn read_within<T: Send>(
    spare: &Semaphore,
    ids: &[u64],
    read: impl Fn(u64) -> Option<T> + Sync,
) -> Vec<T> {
    let wanted = (ids.len() / READS_PER_THREAD).saturating_sub(1).min(MAX_THREADS);
    let permits: Vec<_> = (0..wanted).map_while(|_| spare.try_acquire().ok()).collect();
    if permits.is_empty() {
        return Vec::new();
    }
    let parts = ids.chunks(ids.len().div_ceil(permits.len() + 1));
    let read_part = |part: &[u64]| part.iter().copied().map_while(&read).collect::<Vec<T>>();
    off_worker(|| in_parallel("read-listing", parts, read_part)).into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[test]
    fn each_id_is_read_once_and_only_spare_threads_start() {
        let ids: Vec<u64> = (0..100).collect();
        assert!(read_within(&Semaphore::new(0), &ids, Some).is_empty());
        for (count, started) in [(2, 2), (32, MAX_THREADS)] {
            let spare = Semaphore::new(count);
            let found = read_within(&spare, &ids, |id| Some((id, thread::current().id())));
            let (found, mut threads): (Vec<_>, Vec<_>) = found.into_iter().unzip();
            threads.dedup();
            assert_eq!(found, ids);
            assert_eq!((threads.len(), spare.available_permits()), (1 + started, count));
        }
    }
}
