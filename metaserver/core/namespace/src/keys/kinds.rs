//! Declares each kind of row. The checksum, exports, backups and their decoder derive from this.
//!
//! A kind is a table, or a prefix within the table [`table::META`]. Its line says how far its rows
//! travel. Rows that leave the cluster need a decoder, and a new kind needs its feature.

use metafs_format::Feature;

use self::Scope::{Backup, Cluster, Export};
use super::decode::{self, Decoder};
use crate::acl::AclEntry;
use crate::block_backup::Era;
use crate::blocks::block_ids::Jump;
use crate::blocks::roster::RosterEntry;
use crate::blocks::{BlockOwner, BlockPool};
use crate::features::{
    BLOCK_BACKUP, BLOCK_FLOOR, CUT_BACK, ERASURE_CODING, MOVE_IN, MOVE_OUT, POLICIES,
    ROLLING_UPGRADE, ROSTER, SETTINGS_IN_BACKUP, SNAPSHOTS, TIERS, UNDELETE, ZONES,
};
use crate::move_in::MoveIn;
use crate::move_out::MoveOut;
use crate::policies::{Part, PolicyRecord};
use crate::settings::Settings;
use crate::state::Lease;

/// How far the rows of a kind travel. Volumes and Raft snapshots contain all kinds.
#[derive(Clone, Copy)]
pub(super) enum Scope {
    /// They stay in their cluster.
    Cluster,
    /// Exports contain them. A restore derives them from other rows.
    Export(Decoder),
    /// Exports and backups contain them.
    Backup(Decoder),
}

pub(super) struct Kind {
    /// For messages.
    pub name: &'static str,
    pub prefix: &'static [u8],
    pub scope: Scope,
    /// What a cluster needs to accept such a row.
    pub needs: &'static [Feature],
}

macro_rules! kinds {
    (
        tables {$(
            $(#[$table_doc:meta])*
            $table:ident = $tag:literal, $name:literal, $table_scope:expr $(, since $new:ident)?;
        )*}
        meta {$(
            $(#[$doc:meta])* $key:ident = $prefix:literal, $scope:expr $(, since $feature:ident)?;
        )*}
    ) => {
        pub(super) mod tags {
            $($(#[$table_doc])* pub const $table: u8 = $tag;)*
        }
        $($(#[$doc])* pub const $key: &[u8] = $prefix;)*

        const TABLES: &[Kind] =
            &[$(Kind { name: $name, prefix: &[$tag], scope: $table_scope, needs: &[$($new)?] }),*];
        const META_KINDS: &[Kind] =
            &[$(Kind { name: "meta", prefix: $key, scope: $scope, needs: &[$($feature)?] }),*];
    };
}

kinds! {
    tables {
        /// (parent, name) -> dentry.
        DENTRY = 0x01, "dentry", Backup(decode::dentry);
        /// id -> inode.
        INODE = 0x02, "inode", Backup(decode::inode);
        /// (id, namespace, name) -> xattr value.
        XATTR = 0x03, "xattr", Backup(decode::xattr);
        /// id -> a file's content; only for files that are not empty.
        CONTENT = 0x04, "content", Backup(decode::content);
        /// holder -> lease.
        LEASE = 0x05, "lease", Export(decode::by_name::<Lease>);
        /// (holder, id) -> nothing: the open files of a holder.
        LEASE_FILE = 0x06, "lease file", Export(decode::mark);
        /// id -> the last removed name: the reap queue, with the roots of deleted trees.
        REAP = 0x07, "reap queue", Backup(decode::reap);
        /// (time of the last renewal, holder) -> nothing.
        LEASE_TIME = 0x08, "lease time", Export(decode::lease_time);
        /// id -> the entries of a large ACL; small ones are part of the inode.
        ACL = 0x09, "acl", Backup(decode::by_id::<Vec<AclEntry>>);
        /// (id, index) -> a block of a file on DataNodes.
        BLOCK = 0x0A, "block", Backup(decode::block);
        /// block id -> the block's file, and its index there.
        BLOCK_OWNER = 0x0B, "block owner", Backup(decode::by_id::<BlockOwner>);
        /// id of a deletion -> its record; see [`crate::undelete`].
        KEPT = 0x0C, "kept", Backup(decode::kept), since UNDELETE;
        /// (section, id) -> see [`crate::tiers`].
        TIER = 0x0D, "tier", Backup(decode::tier), since TIERS;
        /// (section, ...) -> snapshots, their roots and their counts; see [`crate::snapshots`].
        SNAPSHOT = 0x0E, "snapshot", Backup(decode::snapshot), since SNAPSHOTS;
        /// (root, key, snapshot) -> what that row was before its first change after the snapshot.
        OLD = 0x0F, "saved row", Backup(decode::saved), since SNAPSHOTS;
        /// (root, snapshot, key) -> nothing: the rows of [`OLD`] by snapshot.
        CHANGED = 0x10, "changed row", Backup(decode::changed), since SNAPSHOTS;
        /// id -> nothing, or the date of its key: the directories that are encryption zones, also
        /// in deleted trees.
        ZONE = 0x11, "zone", Backup(decode::zone), since ZONES;
    }
    meta {
        /// Key of [`crate::state::State`].
        STATE_KEY = b"\x00state", Cluster;
        /// Key of the replicated settings.
        SETTINGS_KEY = b"\x00settings", Cluster;
        /// Key of the part of the settings that the backup contains.
        BACKED_UP_SETTINGS_KEY = b"\x00savedsettings",
            Backup(decode::singleton::<Settings>), since SETTINGS_IN_BACKUP;
        /// Key of the settings that the restored backup contained.
        RESTORED_SETTINGS_KEY = b"\x00restoredsettings", Cluster;
        /// Key of [`crate::backup::RestoreState`].
        RESTORE_KEY = b"\x00recovery", Cluster;
        /// Key of [`crate::backup::UploadProgress`].
        UPLOAD_KEY = b"\x00uploaded", Cluster;
        /// Key of [`crate::backup::moves::BackupMove`].
        BACKUP_MOVE_KEY = b"\x00backupmove", Cluster;
        /// Key of [`crate::backup::known_damage::KnownDamage`].
        KNOWN_DAMAGE_KEY = b"\x00knowndamage", Cluster;
        /// Key of [`crate::blocks::BlockPool`].
        ///
        /// It is not in the checksum, but in exports and in the backup: DataNodes only serve a
        /// cluster that has the identity of their blocks.
        BLOCK_POOL_KEY = b"\x00blocks", Backup(decode::singleton::<BlockPool>);
        /// Key of the list of [`crate::blocks::block_ids::Jump`], in ascending order.
        ///
        /// It is apart from the block pool, which is read for every located block.
        JUMPS_KEY = b"\x00jumps",
            Backup(decode::singleton::<Vec<Jump>>), since BLOCK_FLOOR;
        /// Key of the list of [`crate::block_backup::Era`].
        ERAS_KEY = b"\x00eras", Backup(decode::singleton::<Vec<Era>>), since BLOCK_BACKUP;
        /// Key of the list of [`crate::blocks::roster::RosterEntry`].
        ROSTER_KEY = b"\x00roster", Backup(decode::singleton::<Vec<RosterEntry>>), since ROSTER;
        /// Prefix of the keys of `keys::cut_back`.
        CUT_BACK_PREFIX = b"\x00cut", Backup(decode::marked_id), since CUT_BACK;
        /// Key of [`crate::settings::DatanodeSettings`].
        DATANODES_KEY = b"\x00datanodes", Cluster;
        /// Prefix of the keys of [`crate::blocks::given_up::GivenUp`].
        GIVEN_UP_PREFIX = b"\x00givenup", Cluster;
        /// Key of the list of [`crate::blocks::damaged::DamagedReplica`].
        DAMAGED_REPLICAS_KEY = b"\x00badreplicas", Cluster;
        /// Key of a row that exists while an administrator has turned safe mode on.
        SAFE_MODE_KEY = b"\x00safemode", Cluster;
        /// Prefix of the keys of the marks of directories; see [`crate::differences`].
        DIFFERENCES_PREFIX = b"\x00differences", Cluster;
        /// Key of the position of the [`crate::differences::survey`].
        SURVEY_KEY = b"\x00survey", Cluster;
        /// Key of a row that exists if the trash is emptied by default; see
        /// [`crate::View::empties_trash`].
        TRASH_KEY = b"\x00trash", Cluster;
        /// Key of [`crate::state::time_jumps::TimeJumps`].
        TIME_JUMPS_KEY = b"\x00timejumps", Cluster;
        /// Key of the start time of a rolling upgrade, while one is in progress.
        ROLLING_UPGRADE_KEY = b"\x00rollingupgrade",
            Backup(decode::singleton::<u64>), since ROLLING_UPGRADE;
        /// Key of [`crate::move_in::MoveIn`].
        MOVE_IN_KEY = b"\x00movein", Backup(decode::singleton::<MoveIn>), since MOVE_IN;
        /// Key of [`crate::move_out::MoveOut`].
        MOVE_OUT_KEY = b"\x00moveout", Backup(decode::singleton::<MoveOut>), since MOVE_OUT;
        /// Key of [`crate::policies::PolicyRecord`].
        POLICIES_KEY = b"\x00policies", Backup(decode::singleton::<PolicyRecord>), since POLICIES;
        /// Prefix of the numbered parts of the policies in force.
        POLICY_PART_PREFIX = b"\x00policypart", Backup(decode::by_id::<Part>), since POLICIES;
        /// Prefix of the numbered parts that were sent last.
        STAGED_POLICY_PREFIX = b"\x00policystaged", Cluster;
        /// Key of [`crate::erasure_coding::PolicyTable`].
        EC_POLICIES_KEY = b"\x00ecpolicies", Backup(decode::ec_policies), since ERASURE_CODING;
        /// Key of the sealed [`crate::tokens::token_keys::Keys`].
        SEALED_KEYS_KEY = b"\x00sealed", Cluster;
        /// Prefix of the keys of `keys::token`.
        TOKEN_PREFIX = b"\x00tokenid", Cluster;
        /// Prefix of the keys of `keys::token_expiry`.
        TOKEN_EXPIRY_PREFIX = b"\x00tokenexpiry", Cluster;
        /// Prefix of the keys of `keys::token_count`.
        TOKEN_COUNT_PREFIX = b"\x00tokencount", Cluster;
        /// Key of a row that is true once the tokens of HDFS are loaded, and false if they are
        /// given up; see [`crate::move_in::hdfs_tokens`].
        HDFS_TOKENS_KEY = b"\x00hdfstokens", Cluster;
        /// Key of [`crate::move_in::hdfs_datanodes::HdfsDataNodes`].
        HDFS_DATANODES_KEY = b"\x00hdfsdatanodes", Cluster;
        /// Prefix of the keys of the accounts of [`crate::user_limits`].
        ACCOUNT_PREFIX = b"\x00account", Cluster;
        /// Prefix of the keys of the retry cache.
        RETRY_PREFIX = b"\x00retry", Cluster;
    }
}

/// Tags of the tables: the first byte of each key.
pub mod table {
    pub use super::tags::*;

    /// State, settings, retry cache, tokens and backup; not in the checksum.
    pub const META: u8 = 0x00;
    /// The last tag of the namespace.
    pub const LAST: u8 = super::TABLES.len() as u8;
    /// The first tag for the crate that stores the rows.
    pub const STORAGE: u8 = 0xF0;
}

const _: () = {
    let mut at = 0;
    while at < TABLES.len() {
        assert!(TABLES[at].prefix[0] as usize == at + 1, "a new table takes the next tag");
        assert!(!matches!(TABLES[at].scope, Cluster), "an export needs all rows of the checksum");
        let is_new = TABLES[at].prefix[0] > table::BLOCK_OWNER;
        assert!(!is_new || !TABLES[at].needs.is_empty(), "a new table needs `since FEATURE`");
        at += 1;
    }
    at = 0;
    while at < META_KINDS.len() {
        assert!(META_KINDS[at].prefix[0] == table::META);
        assert!(!matches!(META_KINDS[at].scope, Export(_)), "no restore derives a row of META");
        at += 1;
    }
};

impl Kind {
    #[inline]
    pub fn of(key: &[u8]) -> Option<&'static Self> {
        match *key.first()? {
            table::META => META_KINDS.iter().find(|kind| key.starts_with(kind.prefix)),
            tag => TABLES.get(usize::from(tag) - 1),
        }
    }

    #[inline]
    fn is_backed_up(&self) -> bool {
        matches!(self.scope, Backup(_))
    }
}

/// Whether checksum and exports cover the row's table.
#[inline]
pub fn is_covered(key: &[u8]) -> bool {
    matches!(key.first(), Some(&tag) if tag > table::META && tag <= table::LAST)
}

/// Whether the backup contains the row.
#[inline]
pub fn is_backed_up(key: &[u8]) -> bool {
    Kind::of(key).is_some_and(Kind::is_backed_up)
}

/// Tags of the tables that are backed up, in order.
pub fn backed_up_tables() -> impl Iterator<Item = u8> {
    TABLES.iter().filter(|kind| kind.is_backed_up()).map(|kind| kind.prefix[0])
}

/// Prefixes of the rows of [`table::META`] that exports and backups contain, in order.
pub(crate) fn block_pool_prefixes() -> Vec<&'static [u8]> {
    let kinds = META_KINDS.iter().filter(|kind| kind.is_backed_up());
    let mut prefixes: Vec<_> = kinds.map(|kind| kind.prefix).collect();
    prefixes.sort_unstable();
    prefixes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_key_is_of_two_kinds() {
        for kind in META_KINDS {
            let matching = META_KINDS.iter().filter(|other| kind.prefix.starts_with(other.prefix));
            assert_eq!(matching.count(), 1, "{}", kind.prefix.escape_ascii());
        }
    }
}
