//! Decides which recorded seals still count.
//!
//! A seal can be taken off while the cluster does not answer. So it counts only for minutes after
//! `metactl move-in seal` has seen it, and only for a leader that has led ever since. In
//! those minutes, the leader watches the address of the NameNode.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use metafs_hadoop_client::rpc::Listener;

const VALID_MINUTES: u64 = 5;
const WATCH_INTERVAL: Duration = Duration::from_millis(250);

/// When a seal was last seen.
#[derive(Clone, Debug, PartialEq)]
struct Seen {
    term: u64,
    time: Instant,
    /// The NameNode's configuration names Ranger's plugin.
    has_ranger: bool,
    /// The URI of the JournalNodes that have shown the last edit.
    journal: Option<String>,
}

/// By the ids of the NameNodes.
#[derive(Debug, Default)]
pub(crate) struct Confirmations(parking_lot::Mutex<BTreeMap<String, Seen>>);

impl Confirmations {
    pub(crate) fn confirm(
        &self,
        name_node: String,
        term: u64,
        time: Instant,
        has_ranger: bool,
        journal: Option<String>,
    ) {
        self.0.lock().insert(name_node, Seen { term, time, has_ranger, journal });
    }

    /// A takeover needs a confirmation from each NameNode, so no leader can miss the plugin.
    pub(crate) fn show_ranger(&self) -> bool {
        self.0.lock().values().any(|seen| seen.has_ranger)
    }

    pub(crate) fn journal(&self) -> Option<String> {
        self.0.lock().values().find_map(|seen| seen.journal.clone())
    }

    pub(crate) fn has(&self, name_node: &str, term: u64, now: Instant) -> bool {
        let valid = Duration::from_secs(60 * VALID_MINUTES);
        self.0
            .lock()
            .get(name_node)
            .is_some_and(|seen| seen.term == term && now < seen.time + valid)
    }

    /// Withdraws the present confirmation if a NameNode answers at `address`. It returns when that
    /// confirmation has expired or was replaced, or when it is not needed any more.
    pub(crate) async fn watch(&self, name_node: &str, address: &str, is_needed: impl Fn() -> bool) {
        let present = || self.0.lock().get(name_node).cloned();
        let Some(watched) = present() else { return };
        while is_needed() && self.has(name_node, watched.term, Instant::now()) {
            let listener = Listener::at(address).await;
            if present().as_ref() != Some(&watched) {
                return;
            }
            if listener == Listener::Hadoop {
                tracing::warn!(name_node, address, "a NameNode that counted as sealed is running");
                self.0.lock().remove(name_node);
            }
            tokio::time::sleep(WATCH_INTERVAL).await;
        }
    }
}

/// Describes the obstacle, which cannot be accepted.
pub(crate) fn unconfirmed(name_node: &str) -> String {
    format!(
        "The seal of the NameNode {name_node} is not confirmed: it is older than {VALID_MINUTES} \
         minutes or than the last election, or the NameNode has answered since. Repeat its \
         `metactl move-in seal`"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seal_counts_for_minutes_and_in_one_term_until_it_is_confirmed_again() {
        let (seals, start) = (Confirmations::default(), Instant::now());
        let [soon, late] = [299, 300].map(|seconds| start + Duration::from_secs(seconds));
        seals.confirm("nn1".into(), 3, start, false, None);
        assert!(seals.has("nn1", 3, soon));
        assert!(!seals.has("nn2", 3, soon));
        assert!(!seals.has("nn1", 4, soon));
        assert!(!seals.has("nn1", 3, late));
        seals.confirm("nn1".into(), 4, late, false, None);
        assert!(seals.has("nn1", 4, late));
    }
}
