//! Finds proxy users that have changed since a NameNode started.
//!
//! `dfsadmin -refreshSuperUserGroupsConfiguration` applies the files, but `/conf` keeps the former
//! values. With those, metafs would give a service the rights back that it has lost in HDFS.

use std::collections::BTreeSet;

use metafs_hdfs_storage::configuration::Configuration;

use super::finding::{Finding, Findings};

pub(super) fn check(shown: &Configuration, files: Option<&Configuration>, findings: &mut Findings) {
    let all = shown.keys().chain(files.into_iter().flat_map(|files| files.keys()));
    let mut keys: BTreeSet<_> = all.filter(|key| key.starts_with("hadoop.proxyuser.")).collect();
    keys.retain(|key| files.is_none_or(|files| files.get(key).ok() != shown.get(key).ok()));
    if !keys.is_empty() {
        let finding = Finding::new(
            "ProxyUsersUnconfirmed",
            "The NameNode shows its proxy users as they were at its start, even after a refresh, \
             and no files in --conf confirm these keys",
            "Pass the NameNode's own directory as --conf. If the keys have changed there, restart \
             the NameNode, or check its name directory in place of its address. Or correct \
             proxyUsers in the written file",
        );
        findings.stop_unless_accepted(finding.of(keys));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proxy_users_that_the_files_do_not_confirm_are_an_obstacle() {
        const KEY: &str = "hadoop.proxyuser.hue.users";
        let [all, one, none] = [(KEY, "*"), (KEY, "alice"), ("dfs.replication", "2")]
            .map(|pair| Configuration::from_pairs([pair]));
        for (shown, files, expected) in [
            (&all, Some(&all), ""),
            (&none, None, ""),
            (&all, Some(&one), KEY),
            (&all, Some(&none), KEY),
            (&none, Some(&one), KEY),
            (&all, None, KEY),
        ] {
            let mut findings = Findings::default();
            check(shown, files, &mut findings);
            let named: String = findings.obstacles.into_iter().flat_map(|it| it.examples).collect();
            assert_eq!(named, expected);
        }
    }
}
