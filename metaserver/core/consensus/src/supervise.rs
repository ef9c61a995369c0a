//! Supervises the tasks and threads that a node cannot work without.
//!
//! If one of them panics, or ends before the shutdown, that is a [`Fatal`] error. Without
//! supervision the process would keep running and report that it is healthy.
//!
//! Openraft spawns its own tasks. To supervise them too, it runs on [`SupervisedRuntime`]: Tokio,
//! but a panic in a task is fatal.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::Duration;

use futures::FutureExt;
use openraft::{AsyncRuntime, OptionalSend, TokioRuntime};
use prometheus_client::metrics::counter::Counter;
use tokio::task::JoinHandle;

use crate::fatal::{Fatal, FatalReason};

fn panic_message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "a panic without a message".to_owned())
}

fn panicked(task: &'static str, panic: &(dyn Any + Send)) -> FatalReason {
    FatalReason::Panicked { task, message: panic_message(panic) }
}

/// Spawns a task that must live until the node shuts down.
pub fn spawn<F>(fatal: &Fatal, task: &'static str, future: F) -> JoinHandle<()>
where
    F: Future<Output = ()> + Send + 'static,
{
    let fatal = fatal.clone();
    tokio::spawn(async move {
        match AssertUnwindSafe(future).catch_unwind().await {
            Ok(()) => fatal.set_unless_stopping(FatalReason::Ended { task }),
            Err(panic) => fatal.set_unless_stopping(panicked(task, &*panic)),
        }
    })
}

/// Runs the work of a thread. It may end, but a panic is fatal.
pub fn run(fatal: &Fatal, task: &'static str, work: impl FnOnce()) {
    if let Err(panic) = catch_unwind(AssertUnwindSafe(work)) {
        fatal.set_unless_stopping(panicked(task, &*panic));
    }
}

/// Runs the future of a single connection. Returns `None` if it panicked.
///
/// The panic is logged and counted, and does not affect other connections.
pub async fn catch_panic<F: Future>(panics: &Counter, future: F) -> Option<F::Output> {
    match AssertUnwindSafe(future).catch_unwind().await {
        Ok(output) => Some(output),
        Err(panic) => {
            panics.inc();
            tracing::error!(panic = panic_message(&*panic), "panic while serving a member");
            None
        }
    }
}

tokio::task_local! {
    /// Identifies the node that the current task belongs to.
    static NODE: Fatal;
}

/// Runs `future` as part of the node that `fatal` belongs to.
///
/// All tasks that Raft spawns in it, directly or indirectly, belong to this node too.
pub async fn scope<F: Future>(fatal: Fatal, future: F) -> F::Output {
    NODE.scope(fatal, future).await
}

/// The Tokio runtime, with supervised tasks.
#[derive(Debug)]
pub struct SupervisedRuntime(TokioRuntime);

impl AsyncRuntime for SupervisedRuntime {
    type JoinError = <TokioRuntime as AsyncRuntime>::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
    type Sleep = <TokioRuntime as AsyncRuntime>::Sleep;
    type Instant = <TokioRuntime as AsyncRuntime>::Instant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> =
        <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = <TokioRuntime as AsyncRuntime>::ThreadLocalRng;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = <TokioRuntime as AsyncRuntime>::Watch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        let Ok(fatal) = NODE.try_with(Fatal::clone) else {
            // The task serves a single connection, so a panic only ends the task.
            return TokioRuntime::spawn(future);
        };
        TokioRuntime::spawn(NODE.scope(fatal.clone(), async move {
            match AssertUnwindSafe(future).catch_unwind().await {
                Ok(output) => output,
                Err(panic) => {
                    fatal.set_unless_stopping(panicked("Raft", &*panic));
                    resume_unwind(panic)
                }
            }
        }))
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        TokioRuntime::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        TokioRuntime::sleep_until(deadline)
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(
        duration: Duration,
        future: F,
    ) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
        deadline: Self::Instant,
        future: F,
    ) -> Self::Timeout<R, F> {
        TokioRuntime::timeout_at(deadline, future)
    }

    fn is_panic(error: &Self::JoinError) -> bool {
        TokioRuntime::is_panic(error)
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        TokioRuntime::thread_rng()
    }

    fn new(threads: usize) -> Self {
        Self(TokioRuntime::new(threads))
    }

    fn block_on<F, T>(&mut self, future: F) -> T
    where
        F: Future<Output = T>,
    {
        self.0.block_on(future)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn task_that_panics_or_ends_is_fatal() {
        let fatal = Fatal::default();
        let _task = spawn(&fatal, "a task", async { panic!("no {}", "luck") });
        let reason = fatal.wait().await;
        assert_eq!(reason, FatalReason::Panicked { task: "a task", message: "no luck".into() });

        let fatal = Fatal::default();
        let _task = spawn(&fatal, "a task", async {});
        assert_eq!(fatal.wait().await, FatalReason::Ended { task: "a task" });

        let fatal = Fatal::default();
        run(&fatal, "a thread", || panic!("no luck"));
        assert!(fatal.reason().is_some());
    }

    #[tokio::test]
    async fn caught_panic_is_counted() {
        let panics = Counter::default();
        assert_eq!(catch_panic(&panics, async { 7 }).await, Some(7));
        assert_eq!(panics.get(), 0);
        let panicked: Option<()> = catch_panic(&panics, async { panic!("a bug") }).await;
        assert_eq!(panicked, None);
        assert_eq!(panics.get(), 1);
    }

    #[tokio::test]
    async fn task_may_end_during_the_shutdown() {
        let fatal = Fatal::default();
        fatal.set_stopping();
        spawn(&fatal, "a task", async {}).await.unwrap();
        spawn(&fatal, "a task", async { panic!("late") }).await.unwrap();
        assert_eq!(fatal.reason(), None);
    }

    #[tokio::test]
    async fn panic_in_a_nested_raft_task_is_fatal() {
        let fatal = Fatal::default();
        scope(fatal.clone(), async {
            SupervisedRuntime::spawn(async {
                SupervisedRuntime::spawn(async { panic!("deep below") });
            });
        })
        .await;
        let message = "deep below".to_owned();
        assert_eq!(fatal.wait().await, FatalReason::Panicked { task: "Raft", message });
    }

    #[tokio::test]
    async fn panic_outside_of_a_node_ends_only_its_task() {
        let ended = SupervisedRuntime::spawn(async { panic!("a connection's") }).await;
        assert!(SupervisedRuntime::is_panic(&ended.unwrap_err()));
    }
}
