//! Compares the storage types of replicas with their policies, for `-storagepolicies`. Pure.
//!
//! The tables have the columns of HDFS, because scripts search for them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use metafs_datanodes::StorageKind;
use metafs_namespace::storage_policy::StoragePolicy;

#[derive(Debug, Default)]
pub(super) struct PolicySummary {
    /// Blocks by the types of their replicas, and by the policy that they violate, if any.
    blocks: BTreeMap<(String, Option<&'static str>), u64>,
}

impl PolicySummary {
    /// Counts a block, unless it has no replica.
    pub(super) fn add(&mut self, policy: StoragePolicy, mut kinds: Vec<StorageKind>) {
        if kinds.is_empty() {
            return;
        }
        // Each policy lists its types in this order.
        kinds.sort_by_key(|kind| kind.storage_type());
        let fits = |policy: &StoragePolicy| {
            policy.types_of(kinds.len()).map(Some).eq(kinds.iter().map(|kind| kind.storage_type()))
        };
        let counts =
            kinds.chunk_by(|a, b| a == b).map(|same| format!("{}:{}", same[0].name(), same.len()));
        let mut types = Vec::from_iter(counts).join(",");
        let complete =
            StoragePolicy::ALL.into_iter().filter(|own| own.types().len() <= kinds.len());
        if let Some(actual) = [policy].into_iter().chain(complete).find(fits) {
            types += &format!("({})", actual.name());
        }
        *self.blocks.entry((types, (!fits(&policy)).then(|| policy.name()))).or_default() += 1;
    }

    pub(super) fn text(&self) -> String {
        let total = self.blocks.values().sum::<u64>() as f64;
        let mut rows = Vec::from_iter(&self.blocks);
        rows.sort_by_key(|(_, count)| Reverse(**count));
        let (mut right, mut wrong) = (String::new(), String::new());
        for ((types, violated), count) in rows {
            let amount = format!("{count:10}  {:19.4}%\n", *count as f64 * 100.0 / total);
            match violated {
                None => right += &format!("{types:25} {amount}"),
                Some(policy) => wrong += &format!("{types:35} {policy:20} {amount}"),
            }
        }
        let (first, last) = ("Storage Policy", "# of blocks       % of blocks");
        let verdict = match wrong.is_empty() {
            true => "All blocks satisfy specified storage policy.\n".to_owned(),
            false => format!(
                "Blocks NOT satisfying the specified storage policy:\n\
                 {first:32}Specified Storage Policy      {last}\n{wrong}"
            ),
        };
        format!(
            "\nBlocks satisfying the specified storage policy:\n{first:32}{last}\n{right}\n{verdict}"
        )
    }
}
