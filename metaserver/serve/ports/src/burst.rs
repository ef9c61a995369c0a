//! Lets a busy thread send its responses in a burst.
//!
//! A response wakes the thread that waits for it: in a client, a proxy or the network stack. If the
//! server answers the next request first, that thread goes back to sleep, and each response pays
//! for another wake-up. So a connection yields once before it sends, and the thread first answers
//! all requests that have arrived. See `docs/adr/0032-tasks-for-connections.md`.

use std::cell::Cell;
use std::task::{Context, Poll};

thread_local! {
    /// Whether this thread has received a request since it was last idle.
    static IS_BUSY: Cell<bool> = const { Cell::new(false) };
}

/// Records that this thread has nothing to do. The runtime calls it before it parks the thread.
pub fn on_thread_idle() {
    IS_BUSY.set(false);
}

/// Decides whether the next response of a connection waits for those of other connections.
#[derive(Debug, Default)]
pub struct Burst {
    waits: bool,
}

impl Burst {
    /// Records that the connection has received a request.
    ///
    /// The first request after a pause does not wait: yielding would wake another thread in vain.
    pub fn on_request(&mut self) {
        self.waits = IS_BUSY.replace(true);
    }

    /// Returns ready when the connection may send. Otherwise the task runs again after the others.
    pub fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if std::mem::take(&mut self.waits) {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        Poll::Ready(())
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    /// Receives a request. Returns how often the connection yields before it sends.
    fn yields() -> usize {
        let (mut burst, cx) = (Burst::default(), &mut Context::from_waker(Waker::noop()));
        burst.on_request();
        (0..9).take_while(|_| burst.poll_send(cx).is_pending()).count()
    }

    #[test]
    fn responses_yield_once_except_the_first_after_a_pause() {
        for _ in 0..2 {
            on_thread_idle();
            assert_eq!([yields(), yields(), yields()], [0, 1, 1]);
        }
    }
}
