//! Translates the mappings of groups other than LDAP.

use metafs_hdfs_storage::configuration::Error;
use serde_json::json;

use super::Field::Security;
use super::{Plan, limits};
use crate::check::finding::Finding;

/// The classes that ask the operating system, and nothing else. The first one is the default.
const CLASSES: [&str; 3] = [
    "org.apache.hadoop.security.JniBasedUnixGroupsMappingWithFallback",
    "org.apache.hadoop.security.JniBasedUnixGroupsMapping",
    "org.apache.hadoop.security.ShellBasedUnixGroupsMapping",
];

impl Plan<'_> {
    /// `mapping` is the key that names the class.
    pub(super) fn system_groups(&mut self, mapping: &str) -> Result<(), Error> {
        let class = self.configuration.get(mapping)?.unwrap_or(CLASSES[0].into());
        let mut classes = Vec::new();
        if class == "org.apache.hadoop.security.CompositeGroupsMapping" {
            for name in self.configuration.list(&format!("{mapping}.providers"))? {
                classes.extend(self.configuration.get(&format!("{mapping}.provider.{name}"))?);
            }
        }
        if classes.is_empty() {
            classes.push(class);
        }
        // The classes for netgroups add them to the groups of the system.
        let asks_system = |class: &String| CLASSES.contains(&&*class.replace("Netgroup", ""));
        if !self.is_for_kubernetes() && classes.iter().any(asks_system) {
            self.carry_system_groups(mapping)?;
            classes.retain(|class| !CLASSES.contains(&class.as_str()));
        }
        if classes.is_empty() {
            return Ok(());
        }
        let field = match self.is_for_kubernetes() {
            true => "spec.permissions.users",
            false => "the setting `groups`",
        };
        let finding = Finding::new(
            "Groups",
            "The servers cannot ask these sources of groups, so users would lose their groups",
            format!("List the groups of all users in {field}, or use security.ldap"),
        );
        match self.groups_decide_access()? {
            true => self.findings.stop_unless_accepted(finding.of(classes)),
            false => self.findings.warn(finding.of(classes)),
        }
        Ok(())
    }

    fn groups_decide_access(&self) -> Result<bool, Error> {
        let configuration = self.configuration;
        let is_for_proxy =
            |key: &&str| key.starts_with("hadoop.proxyuser.") && key.ends_with(".groups");
        for key in configuration.keys().filter(is_for_proxy) {
            if configuration.get(key)?.is_some_and(|groups| groups != "*") {
                return Ok(true);
            }
        }
        Ok(configuration.boolean("dfs.permissions.enabled")? != Some(false)
            || configuration.boolean("hadoop.security.authorization")? == Some(true))
    }

    fn carry_system_groups(&mut self, mapping: &str) -> Result<(), Error> {
        self.carry(&[mapping], Security("systemGroups"), json!({}));
        self.numbers(&limits::OF_SYSTEM_GROUPS)?;
        let users = self.overridden_users()?;
        if !users.is_empty() {
            self.carry(&[], Security("systemGroups.exceptUsers"), users);
        }
        self.findings.warn(Finding::new(
            "SystemGroups",
            "Each server gets the groups of users from its own operating system",
            "Make sure that `id USER` prints the same on the servers' hosts as on the NameNodes'",
        ));
        Ok(())
    }
}
