//! The fields of the cluster's Secret.

use std::collections::BTreeMap;

use metafs_admin_api::NodeId;

/// Field with the key for Raft and the admin API.
pub const KEY: &str = "key";
/// Field with the `spec.security.clusterKeyGeneration` of the newest key.
pub const KEY_GENERATION: &str = "keyGeneration";
/// Field with the last step of a change of the key that has not ended.
pub const KEY_STEP: &str = "keyStep";
/// Field with the cluster's id. It is written before the cluster is formed.
pub const CLUSTER_ID: &str = "clusterId";
/// Field with the node ids of the volumes that the cluster was formed from, comma-separated.
pub const FORMED_OF: &str = "formedOf";
/// Field with the uid of the volume claim of each member: NODE-ID=UID, comma-separated.
pub const CLAIMS: &str = "claims";
/// Field with the id of the lost cluster that this one replaces. All volumes of that one were lost.
pub const STANDS_IN_FOR: &str = "standsInFor";
/// Field with the value of `spec.continueFrom` if that request was refused.
pub const REFUSED_SURVIVOR: &str = "refusedSurvivor";

/// Formats the value of [`CLAIMS`].
pub fn format_claims(claims: &BTreeMap<NodeId, String>) -> String {
    claims.iter().map(|(node, uid)| format!("{node}={uid}")).collect::<Vec<_>>().join(",")
}

/// Parses the value of [`CLAIMS`], and skips invalid entries.
pub fn parse_claims(text: &str) -> BTreeMap<NodeId, String> {
    let entry = |entry: &str| {
        let (node, uid) = entry.split_once('=')?;
        Some((node.parse().ok()?, uid.to_owned()))
    };
    text.split(',').filter_map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claims_are_parsed_and_invalid_entries_are_skipped() {
        let claims =
            BTreeMap::from([(NodeId(1), "a-1".to_owned()), (NodeId(u64::MAX), "b".to_owned())]);
        let text = format_claims(&claims);
        assert_eq!(parse_claims(&text), claims);
        assert_eq!(parse_claims(&format!("x=y,{text},,12")), claims);
        assert_eq!(parse_claims(""), BTreeMap::new());
    }
}
