//! `TopUserOpCounts`: the users with the most calls of each operation, as a NameNode shows them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use metafs_load::Load;
use serde_json::{Value, json};

/// The defaults of dfs.namenode.top.windows.minutes and dfs.namenode.top.num.users.
const WINDOWS: [u32; 3] = [1, 5, 25];
const USERS: usize = 10;

/// Returns the attribute, which is a text with JSON.
pub fn counts(load: &Load) -> String {
    let windows = WINDOWS.map(|minutes| {
        let calls = load.period(minutes).audited_calls();
        let mut all = BTreeMap::<String, u64>::new();
        for (user, count) in calls.values().flatten() {
            *all.entry(user.clone()).or_default() += count;
        }
        let ops = calls.into_iter().chain([("*", all)]).filter(|(_, users)| !users.is_empty());
        json!({ "windowLenMs": minutes * 60_000, "ops": Vec::from_iter(ops.map(operation)) })
    });
    let timestamp = jiff::Timestamp::now().strftime("%Y-%m-%dT%H:%M:%S%z").to_string();
    json!({ "timestamp": timestamp, "windows": windows }).to_string()
}

fn operation((name, users): (&str, BTreeMap<String, u64>)) -> Value {
    let mut named = Vec::from_iter(users.iter().filter(|(user, _)| !user.is_empty()));
    named.sort_by_key(|(_, count)| Reverse(*count));
    let all =
        Vec::from_iter(named.iter().map(|(user, count)| json!({ "user": user, "count": count })));
    json!({
        "opType": name,
        "topUsers": all[..all.len().min(USERS)],
        "allUsers": all,
        "totalCount": users.values().sum::<u64>(),
    })
}
