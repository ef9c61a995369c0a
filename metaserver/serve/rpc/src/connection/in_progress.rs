//! The calls of a connection that have started and are not finished.

use std::pin::Pin;
use std::task::{Context, Poll};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;

/// A set of futures. Most connections have one at a time, which needs no allocation.
pub(super) struct InProgress<F> {
    /// A call that started while there was no other.
    first: Pin<Box<Option<F>>>,
    /// Whether `first` was pending since the task last woke. Another poll would only cost time.
    is_waiting: bool,
    others: FuturesUnordered<F>,
}

impl<F: Future> InProgress<F> {
    pub(super) fn new() -> Self {
        Self { first: Box::pin(None), is_waiting: false, others: FuturesUnordered::new() }
    }

    pub(super) fn len(&self) -> usize {
        usize::from(self.first.is_some()) + self.others.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.first.is_none() && self.others.is_empty()
    }

    pub(super) fn push(&mut self, call: F) {
        if self.is_empty() { self.first.set(Some(call)) } else { self.others.push(call) }
    }

    /// Records that the task has woken. It must call this before [`InProgress::poll_next`].
    pub(super) fn on_wake(&mut self) {
        self.is_waiting = false;
    }

    /// Removes a finished call, and returns its result. `None`: no call is finished.
    pub(super) fn poll_next(&mut self, cx: &mut Context<'_>) -> Option<F::Output> {
        if let Some(call) = self.first.as_mut().as_pin_mut().filter(|_| !self.is_waiting) {
            match call.poll(cx) {
                Poll::Ready(result) => {
                    self.first.set(None);
                    return Some(result);
                }
                Poll::Pending => self.is_waiting = true,
            }
        }
        if self.others.is_empty() {
            return None;
        }
        match self.others.poll_next_unpin(cx) {
            Poll::Ready(result) => result,
            Poll::Pending => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use tokio::sync::oneshot;

    use super::*;

    #[test]
    fn later_calls_finish_while_the_first_one_waits() {
        let (mut calls, cx) = (InProgress::new(), &mut Context::from_waker(Waker::noop()));
        let [first, second] = [(); 2].map(|()| {
            let (sender, receiver) = oneshot::channel();
            calls.push(receiver);
            sender
        });
        assert_eq!((calls.poll_next(cx), calls.len()), (None, 2));
        second.send(2).unwrap();
        assert_eq!((calls.poll_next(cx), calls.len()), (Some(Ok(2)), 1));
        first.send(1).unwrap();
        calls.on_wake();
        assert_eq!((calls.poll_next(cx), calls.len()), (Some(Ok(1)), 0));
        assert_eq!(calls.poll_next(cx), None);
    }
}
