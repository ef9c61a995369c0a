//! Runs queries on several threads, so that they use more cores, or their waits overlap.

use std::panic::resume_unwind;
use std::thread;

/// Reads the first part on this thread, and each other one on a thread with this name. Returns the
/// results in order. This thread also reads a part for which no thread can start.
pub fn in_parallel<P: Copy + Send, T: Send>(
    name: &str,
    mut parts: impl Iterator<Item = P>,
    read: impl Fn(P) -> T + Sync,
) -> Vec<T> {
    let Some(first) = parts.next() else { return Vec::new() };
    let read = &read;
    thread::scope(|scope| {
        let mut started = Vec::new();
        for part in parts {
            let builder = thread::Builder::new().name(name.into());
            started.push((part, builder.spawn_scoped(scope, move || read(part))));
        }
        let mut results = vec![read(first)];
        results.extend(started.into_iter().map(|(part, thread)| match thread {
            Ok(thread) => thread.join().unwrap_or_else(|panic| resume_unwind(panic)),
            Err(_) => read(part),
        }));
        results
    })
}
