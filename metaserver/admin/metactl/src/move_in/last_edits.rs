//! Proves for a seal that no acknowledged edit of the NameNode is overlooked.
//!
//! With shared edits, a NameNode goes on without a local directory that has failed, unless that
//! directory is required. So its own directories can end too early.

use anyhow::{Context as _, ensure};
use metafs_hdfs_storage::configuration::{Configuration, NameNode, Nameservice};

use super::hdfs_access::HdfsAccess;
use super::journal::{self, Follower};
use crate::cluster_client::ClusterClient;

/// Sends all edits that the JournalNodes have acknowledged, and returns the cluster's last one.
/// `None`: the local directories are certain to contain all edits of this NameNode.
///
/// The caller holds the locks of the directories, so that the NameNode cannot write meanwhile.
pub(super) async fn prove(
    cluster: &ClusterClient,
    configuration: &Configuration,
    nameservice: &Nameservice,
    namenode: &NameNode,
    access: &HdfsAccess,
) -> anyhow::Result<Option<u64>> {
    let own = configuration.directories(nameservice, namenode)?;
    let is_required = own.edits.iter().any(|local| own.required_edits.contains(local));
    let configuration = configuration.of(nameservice, namenode);
    let Some(address) = journal::configured(&configuration)? else {
        ensure!(
            own.shared_edits.is_empty() || is_required,
            "the local directories of this NameNode may lack its last edits. Add one of them to \
             dfs.namenode.edits.dir.required, and run the NameNode with that setting first"
        );
        return Ok(None);
    };
    let send = async {
        Follower::open(cluster, address, &configuration, access).await?.send_until(None).await
    };
    match send.await {
        Err(error) if is_required => {
            eprintln!("Relying on dfs.namenode.edits.dir.required: {error:#}");
            Ok(None)
        }
        sent => sent.map(Some).context(
            "the NameNode was not sealed, because the cluster may lack edits of the JournalNodes",
        ),
    }
}
