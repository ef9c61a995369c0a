//! Who causes the load of a server or a cluster.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The users, operations and caller contexts that have cost most in the last minutes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Top {
    /// The rate of all calls of clients.
    pub calls_per_second: f64,
    /// See [`TopEntry::load`].
    pub load: f64,
    /// Connections and writes that wait for their turn now.
    pub waiting: u64,
    /// The effective users.
    pub users: Vec<TopEntry>,
    /// The operations, by their names in the audit log.
    pub operations: Vec<TopEntry>,
    /// The jobs that clients have named.
    pub caller_contexts: Vec<TopEntry>,
}

/// The calls of a user, an operation or a caller context.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TopEntry {
    /// Clients choose the names of users and contexts.
    pub name: String,
    /// For a user, the operation that has cost most. Otherwise the user; empty: many small ones.
    pub mostly: String,
    /// The number of calls.
    pub calls: u64,
    /// Their rate.
    pub calls_per_second: f64,
    /// Their estimated cost, in seconds of a thread for each second.
    pub load: f64,
}

impl Top {
    /// The longest period that servers keep.
    pub const MAX_MINUTES: u32 = 25;
    /// The greatest length of each list.
    pub const MAX_ENTRIES: usize = 100;

    /// Adds the load of another server.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self {
            calls_per_second: self.calls_per_second + other.calls_per_second,
            load: self.load + other.load,
            waiting: self.waiting.saturating_add(other.waiting),
            users: TopEntry::rank([self.users, other.users].concat()),
            operations: TopEntry::rank([self.operations, other.operations].concat()),
            caller_contexts: TopEntry::rank([self.caller_contexts, other.caller_contexts].concat()),
        }
    }
}

impl TopEntry {
    /// Adds up the entries of each name, and returns those with the highest load, in that order.
    pub fn rank(mut entries: Vec<Self>) -> Vec<Self> {
        let by_load = |a: &Self, b: &Self| b.load.total_cmp(&a.load);
        entries.sort_by(by_load);
        let mut sums = BTreeMap::<String, Self>::new();
        for entry in entries {
            let add = |sum: &mut Self| {
                sum.calls = sum.calls.saturating_add(entry.calls);
                sum.calls_per_second += entry.calls_per_second;
                sum.load += entry.load;
            };
            sums.entry(entry.name.clone()).and_modify(add).or_insert(entry);
        }
        let mut ranked = Vec::from_iter(sums.into_values());
        ranked.sort_by(by_load);
        ranked.truncate(Top::MAX_ENTRIES);
        ranked
    }
}
