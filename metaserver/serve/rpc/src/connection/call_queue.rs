//! The calls of a connection that one account pays for. They run only in that account's turns.

use std::collections::VecDeque;
use std::sync::Arc;
use std::task::Context;

use metafs_load::{Ticket, cost};

use super::in_progress::InProgress;
use crate::dispatch::{Origin, Request};

/// Calls that may wait even if memory is scarce. So many small ones need none of the shared memory.
const MAX_UNSTARTED: usize = 24;
/// With so many calls in progress, no further one starts while the user's writes are waiting.
const MAX_STALLED: usize = 8;

pub(super) struct CallQueue<'a, F> {
    origin: &'a Arc<Origin>,
    ticket: Ticket,
    unstarted: VecDeque<Request>,
    running: InProgress<F>,
    /// Whether a call in progress may be able to continue.
    is_woken: bool,
}

impl<'a, F: Future> CallQueue<'a, F> {
    pub(super) fn new(origin: &'a Arc<Origin>) -> Self {
        Self {
            origin,
            ticket: Ticket::default(),
            unstarted: VecDeque::new(),
            running: InProgress::new(),
            is_woken: false,
        }
    }

    pub(super) fn is_full(&self) -> bool {
        self.unstarted.len() >= MAX_UNSTARTED
    }

    pub(super) fn push(&mut self, request: Request) {
        self.unstarted.push_back(request);
    }

    /// Removes the calls that have not started.
    pub(super) fn cancel(&mut self) -> impl Iterator<Item = Request> {
        self.unstarted.drain(..)
    }

    /// Records that the task has woken.
    pub(super) fn on_wake(&mut self) {
        self.running.on_wake();
        self.is_woken = true;
    }

    fn can_start(&self) -> bool {
        !self.unstarted.is_empty()
            && (self.running.len() < MAX_STALLED || !self.origin.share.has_waiting_writes())
    }

    /// Runs calls for one turn, and passes on the `finished` ones until that returns false.
    ///
    /// Without `start`, only the calls in progress run. Returns false if there was no turn.
    pub(super) fn take_turn(
        &mut self,
        cx: &mut Context<'_>,
        start: Option<&impl Fn(Request, &'a Arc<Origin>) -> F>,
        mut finished: impl FnMut(F::Output) -> bool,
    ) -> bool {
        let has_work =
            (self.is_woken && !self.running.is_empty()) || (start.is_some() && self.can_start());
        if !has_work || self.origin.share.poll_turn(&mut self.ticket, cx).is_pending() {
            return false;
        }
        loop {
            let next = start
                .filter(|_| self.can_start())
                .and_then(|start| Some((start, self.unstarted.pop_front()?)));
            let has_started = next.is_some();
            if let Some((start, request)) = next {
                self.running.push(start(request, self.origin));
            }
            let output = self.running.poll_next(cx);
            self.is_woken = output.is_some();
            if !output.map_or(has_started, &mut finished) || cost::is_turn_over() {
                if self.unstarted.is_empty() {
                    // The next request takes the first place again, which is still in the CPU's cache.
                    self.unstarted.clear();
                    self.unstarted.shrink_to(2 * MAX_UNSTARTED);
                }
                self.origin.share.end_turn();
                return true;
            }
        }
    }
}
