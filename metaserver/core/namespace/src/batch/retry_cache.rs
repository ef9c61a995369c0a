//! The retry cache (`RetryCache` of HDFS): replies of Hadoop RPC calls that happen at most once.
//!
//! If a server fails between commit and reply, the client retries the call on the next server. That
//! one returns the first reply and does not apply the call again.
//!
//! The cache consists of generations. One ends after [`LIFETIME_MS`] of replicated time or with
//! [`PER_GENERATION`] replies. The current and the previous generation count; older ones are
//! deleted, each with one range deletion. So the cache keeps a reply for at least ten minutes, or
//! until [`PER_GENERATION`] more replies follow.

use crate::batch::Batch;
use crate::caller::{CallId, Caller};
use crate::command::Mutation;
use crate::error::{Failure, RowsError};
use crate::keys;
use crate::reply::Reply;
use crate::rows::Rows;
use crate::state::RetryCacheGenerations;

/// How long a generation lasts, ms of replicated time (dfs.namenode.retrycache.expirytime.millis).
const LIFETIME_MS: i64 = 600_000;

/// Limit of replies in one generation: about 20 MiB.
pub(crate) const PER_GENERATION: u32 = 1 << 17;

impl RetryCacheGenerations {
    /// Whether the next reply needs a new generation.
    fn is_over(&self, now_ms: i64) -> bool {
        self.replies >= PER_GENERATION || now_ms.saturating_sub(self.started_ms) >= LIFETIME_MS
    }
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Applies a mutation, or returns the cached reply of the same call.
    ///
    /// Like HDFS, it caches no errors: a retry of a failed call is applied again.
    pub(crate) fn at_most_once(
        &mut self,
        call: CallId,
        caller: &Caller,
        mutation: &Mutation,
    ) -> Result<Reply, Failure> {
        if let Some(reply) = self.cached_reply(call)? {
            self.retry_cache_use.hits += 1;
            return Ok(reply);
        }
        let reply = self.apply_mutation(caller, mutation)?;
        if matches!(reply, Reply::SubtreeCheckRequired { .. }) {
            return Ok(reply);
        }
        self.cache_reply(call, &reply)?;
        Ok(reply)
    }

    pub(crate) fn cached_reply(&self, call: CallId) -> Result<Option<Reply>, RowsError> {
        let current = self.state.retry_cache.current;
        for generation in [Some(current), current.checked_sub(1)].into_iter().flatten() {
            let key = keys::retry(generation, call);
            if let Some(value) = self.overlay.peek_raw(&key)? {
                return keys::decode(&key, &value).map(Some);
            }
        }
        Ok(None)
    }

    pub(crate) fn cache_reply(&mut self, call: CallId, reply: &Reply) -> Result<(), RowsError> {
        let now_ms = self.state.time_ms;
        if self.state.retry_cache.is_over(now_ms) {
            let current = self.state.retry_cache.current + 1;
            self.state.retry_cache =
                RetryCacheGenerations { current, started_ms: now_ms, replies: 0 };
            if let Some(old) = current.checked_sub(2) {
                self.overlay.delete_prefix(keys::retry_prefix(old));
            }
        }
        self.state.retry_cache.replies += 1;
        self.retry_cache_use.updates += 1;
        let key = keys::retry(self.state.retry_cache.current, call);
        self.overlay.new_raw(&key, keys::encode(reply)?);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{Command, Op};
    use crate::rows::memory::MemoryRows;
    use crate::settings::Settings;
    use crate::view::View;

    fn call(number: i32) -> CallId {
        CallId { client: [7; 16], call: number }
    }

    fn superuser() -> Caller {
        Settings::default().caller("hdfs")
    }

    fn mkdirs(path: &str) -> Mutation {
        let path = path.to_owned();
        Mutation::Mkdirs { path, permission: 0o755, unmasked: None, create_parent: true }
    }

    fn delete(path: &str) -> Mutation {
        Mutation::Delete { path: path.to_owned(), recursive: true }
    }

    fn run(rows: &mut MemoryRows, commands: &[(i64, Op)]) -> Vec<Reply> {
        let mut batch = Batch::new(&*rows).unwrap();
        let replies = commands
            .iter()
            .map(|(time_ms, op)| {
                let command = Command { time_ms: *time_ms, op: op.clone() };
                batch.apply(&command).unwrap().unwrap()
            })
            .collect();
        let changes = batch.finish().unwrap();
        rows.apply(changes);
        replies
    }

    fn formed() -> MemoryRows {
        let mut rows = MemoryRows::default();
        run(&mut rows, &[(1, Op::SetSettings(Box::default()))]);
        rows
    }

    fn at_most_once(number: i32, mutation: Mutation) -> Op {
        Op::AtMostOnce(call(number), superuser(), mutation)
    }

    fn cached_replies(rows: &MemoryRows) -> usize {
        rows.rows.keys().filter(|key| key.starts_with(keys::RETRY_PREFIX)).count()
    }

    #[test]
    fn retries_return_the_cached_reply_without_effect() {
        let mut rows = formed();
        run(&mut rows, &[(1, at_most_once(1, mkdirs("/a"))), (2, at_most_once(2, delete("/a")))]);
        // Without the cache both calls would return something else.
        assert_eq!(run(&mut rows, &[(3, at_most_once(2, delete("/a")))]), [Reply::Bool(true)]);
        run(&mut rows, &[(4, at_most_once(1, mkdirs("/a")))]);
        let there = View::new(&rows).unwrap().file_status(&superuser(), "/a").unwrap();
        assert_eq!(there, None);
        // A new call is applied, and its retry finds the reply within the same batch.
        let again = [(5, at_most_once(3, delete("/a"))), (5, at_most_once(3, delete("/a")))];
        assert_eq!(run(&mut rows, &again), [Reply::Bool(false), Reply::Bool(false)]);
    }

    #[test]
    fn replies_expire_after_two_generations_in_any_batches() {
        let ops = [
            (1, at_most_once(1, mkdirs("/a"))),
            (LIFETIME_MS + 1, at_most_once(2, mkdirs("/b"))),
            (LIFETIME_MS + 2, at_most_once(1, mkdirs("/a"))),
            (2 * LIFETIME_MS + 1, at_most_once(3, mkdirs("/c"))),
            (3 * LIFETIME_MS + 1, at_most_once(4, mkdirs("/d"))),
        ];
        let (mut together, mut apart) = (formed(), formed());
        run(&mut together, &ops);
        for op in ops {
            run(&mut apart, &[op]);
        }
        assert_eq!(together, apart);
        assert_eq!(cached_replies(&apart), 2);
    }

    #[test]
    fn generations_end_when_full_or_old() {
        let full = RetryCacheGenerations { current: 3, started_ms: 5, replies: PER_GENERATION };
        assert!(full.is_over(6));
        assert!(!RetryCacheGenerations { replies: PER_GENERATION - 1, ..full }.is_over(6));
        assert!(RetryCacheGenerations { replies: 0, ..full }.is_over(5 + LIFETIME_MS));
    }
}
