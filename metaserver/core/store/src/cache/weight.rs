//! Estimates the memory of cached values.

use std::sync::Arc;

use metafs_namespace::inode::Inode;
use quick_cache::Weighter;

use super::tables::{KeptPage, PageKey};

/// Approximate memory that a table needs for each item besides its value, in bytes.
const ITEM_OVERHEAD: u64 = 64;

#[derive(Clone)]
pub(super) struct Weight;

impl Weighter<u64, Arc<Inode>> for Weight {
    fn weight(&self, _: &u64, inode: &Arc<Inode>) -> u64 {
        ITEM_OVERHEAD + inode.size() as u64
    }
}

impl Weighter<PageKey, KeptPage> for Weight {
    fn weight(&self, (_, after, _): &PageKey, (page, _): &KeptPage) -> u64 {
        2 * ITEM_OVERHEAD + (after.len() + page.size()) as u64
    }
}

#[cfg(test)]
mod tests {
    use metafs_namespace::acl::{AclEntry, AclScope, AclType};

    use super::*;
    use crate::cache::testing::test_file;

    /// An ACL has up to 64 entries with names of up to 255 bytes. If they did not count, the cache
    /// would grow far beyond its budget.
    #[test]
    fn weight_of_an_inode_includes_the_names_in_its_acl() {
        let mut inode = test_file(1, 0, "", "ann");
        let weight = |inode: &Inode| Weight.weight(&1_u64, &Arc::new(inode.clone()));
        let plain = weight(&inode);
        let entry = |number| AclEntry {
            scope: AclScope::Access,
            kind: AclType::User,
            name: Some(format!("{number:0255}")),
            permission: 7,
        };
        inode.acl = Some((0..32).map(entry).collect());
        assert!(weight(&inode) >= plain + 32 * 255);
    }
}
