//! Takes queued requests in batches, so that they share one step of Raft. Used for writes and
//! reads.

use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::yield_now;

/// Maximum number of times that a batch is delayed for requests that are about to arrive.
const MAX_YIELDS: usize = 8;

/// Waits for a request and appends it to `batch`, with all others that are queued or about to be.
///
/// Returns false when the queue is closed and empty.
pub(super) async fn next_batch<T>(queue: &mut UnboundedReceiver<T>, batch: &mut Vec<T>) -> bool {
    if queue.recv_many(batch, usize::MAX).await == 0 {
        return false;
    }
    extend_batch(queue, batch).await;
    true
}

/// Appends all requests to `batch` that are queued or about to be.
///
/// It yields to the runtime until no more requests arrive, so that clients whose tasks are ready to
/// run can join the batch. This adds no idle time: the runtime runs other tasks meanwhile.
pub(super) async fn extend_batch<T>(queue: &mut UnboundedReceiver<T>, batch: &mut Vec<T>) {
    for _ in 0..MAX_YIELDS {
        yield_now().await;
        let before = batch.len();
        while let Ok(request) = queue.try_recv() {
            batch.push(request);
        }
        if batch.len() == before {
            break;
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;

    #[tokio::test]
    async fn requests_of_ready_tasks_are_in_the_same_batch() {
        let (sender, mut queue) = mpsc::unbounded_channel();
        let tasks: Vec<_> = (0..10)
            .map(|number| {
                let sender = sender.clone();
                tokio::spawn(async move { sender.send(number).unwrap() })
            })
            .collect();
        let mut batch = Vec::new();
        assert!(next_batch(&mut queue, &mut batch).await);
        assert_eq!(batch, (0..10).collect::<Vec<_>>());
        for task in tasks {
            task.await.unwrap();
        }
        drop(sender);
        assert!(!next_batch(&mut queue, &mut batch).await);
    }
}
