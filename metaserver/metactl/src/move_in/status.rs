//! Runs `metactl move-in status`.

use indicatif::HumanBytes;
use metafs_admin_api::{MoveInStatus, MovePhase};

use crate::cluster_client::ClusterClient;
use crate::output::Output;
use crate::render::{counted, visible};

/// An idle follower reports every 10 seconds.
const SILENT_SECONDS: u64 = 20;

pub async fn run(cluster: &ClusterClient, output: Output) -> anyhow::Result<String> {
    let status = cluster.wait_for_leader().await?.1.move_in().await?;
    output.show(&status, text(&status))
}

fn text(status: &MoveInStatus) -> String {
    let edits = ("Edits", format!("up to {}", status.txid));
    let lines = match status.phase {
        MovePhase::Following if status.importing => {
            vec![("Phase", "importing. If that has ended, run the import again".to_owned())]
        }
        MovePhase::Following => following(status),
        MovePhase::TakenOver => {
            let held = format!(
                "{} of HDFS, with {}, until `metactl move-in finalize`",
                counted(status.held_blocks, "deleted block"),
                HumanBytes(status.held_bytes)
            );
            vec![("Phase", "taken over".to_owned()), edits, ("Held", held)]
        }
        MovePhase::Finalized => vec![("Phase", "finalized".to_owned()), edits],
    };
    lines.iter().map(|(label, text)| format!("{label:<11}{}\n", visible(text))).collect()
}

fn following(status: &MoveInStatus) -> Vec<(&'static str, String)> {
    let follower = match status.followed_seconds_ago {
        Some(seconds @ ..=SILENT_SECONDS) => {
            format!("{} behind, as of {seconds} s ago", status.lag)
        }
        Some(seconds) => format!(
            "the lag is unknown: no follower of the active NameNode has reported for {seconds} s"
        ),
        None => "no follower has reported".to_owned(),
    };
    let blocks = match (status.missing_blocks, status.under_replicated_blocks) {
        (Some(missing), few) => format!("{missing} missing, {few} under-replicated"),
        (None, _) => "not counted yet".to_owned(),
    };
    let mut lines = vec![
        ("Phase", "following".to_owned()),
        ("Edits", format!("up to {}; {follower}", status.txid)),
        ("Blocks", format!("{blocks}; reports from {}", counted(status.data_nodes, "DataNode"))),
    ];
    lines.extend(status.name_nodes.iter().map(|(name, is_sealed)| {
        ("NameNode", format!("{name} is {}", if *is_sealed { "sealed" } else { "not sealed" }))
    }));
    let is_ready = status.obstacles.is_empty();
    let verdict =
        if is_ready { "possible: `metactl move-in take-over`" } else { "not possible yet" };
    lines.push(("Takeover", verdict.to_owned()));
    lines.extend(status.obstacles.iter().map(|obstacle| ("", format!("- {obstacle}."))));
    lines
}
