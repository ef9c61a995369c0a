//! Ranger's policies, roles and tags, and the decisions that follow from them.

use anyhow::Context as _;
use metafs_policies::{Index, Rights, User};
use metafs_ranger::{Translation, translate};

use crate::Target;

/// An input has lines with the policies, the roles, the tags, and paths to decide about.
pub struct Policies;

impl Target for Policies {
    fn seeds(&self) -> Vec<Vec<u8>> {
        let documents = include_str!("ranger-seed.txt").split("\n\n");
        vec![Vec::from_iter(documents.map(|text| text.replace('\n', ""))).join("\n").into()]
    }

    fn read(&self, input: &[u8]) -> anyhow::Result<()> {
        let mut lines = input.split(|byte| *byte == b'\n');
        let policies = lines.next().context("no policies")?;
        let Translation { mut set, tags, .. } = translate(policies, lines.next(), lines.next())?;
        let mut tags = tags.unwrap_or_default();
        tags.set_time(i64::MAX);
        tags.add_to(&mut set).expect("a translation is within the limits at all times");
        let index = Index::new(set);
        let user = User { name: "ann", groups: &[], has_unknown_groups: false };
        for path in lines.map(String::from_utf8_lossy).filter(|path| path.starts_with('/')) {
            index.decide(&user, &path, "owner", Rights::ALL);
            index.may_deny_below(&user, &path, Rights::ALL);
            index.allows_all_below(&user, &path, Rights::READ);
        }
        Ok(())
    }
}
