//! Faults after which volumes get new files: flipped bytes, and the loss of a majority.

use std::time::Duration;

use metafs_admin_api::{CompactRequest, Status};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use tokio::time::sleep;

use crate::cluster::{Cluster, TIMEOUT};
use crate::healing::{files, flip};
use crate::wait::eventually;

/// Directories of a volume, and parts of the names of files in them.
const TARGETS: [(&str, &str); 6] = [
    ("state", ".sst"),
    ("state", ".sst"),
    ("state", "MANIFEST"),
    ("state", "CURRENT"),
    ("log", ".segment"),
    ("log", ".segment"),
];

/// Flips bytes in the files of one server until it notices, and waits for its replacement.
/// Meanwhile, any one server crashes.
pub async fn damage_member(cluster: &mut Cluster, seed: u64) -> anyhow::Result<()> {
    let mut random = StdRng::seed_from_u64(seed);
    let [index, crashing] = [(); 2].map(|()| random.random_range(0..cluster.servers().len()));
    let server = cluster.server_mut(index);
    let old = server.status().await?.node_id;
    server.admin().compact(&CompactRequest { keep_entries: 1000 }).await?;
    // Damage that stays unnoticed could meet that of the next round on another server.
    loop {
        pause(&mut random).await;
        server.kill().await?;
        let (dir, part) = TARGETS[random.random_range(0..TARGETS.len())];
        let (pick, share) = random.random();
        let candidates = files(&server.data_dir().join(dir), part)?;
        if let Some(path) = candidates.choose(&mut StdRng::seed_from_u64(pick)) {
            flip(path, share)?;
        }
        server.start()?;
        let has_noticed = |s: &Status| s.node_id != old || s.integrity.damage.is_some();
        let is_checked = |s: &Status| has_noticed(s) || s.integrity.last_verification.is_some();
        server.wait_for_admin_api(TIMEOUT).await?;
        // A halted server refuses this.
        let _ = server.admin().verify().await;
        let status = server.wait_for_status("check its files", is_checked).await?;
        let is_settled = |s: &Status| s.node_id != old || s.integrity.damage.is_none();
        if has_noticed(&status)
            && server.wait_for_status("get new files", is_settled).await?.node_id != old
        {
            break;
        }
    }
    pause(&mut random).await;
    cluster.server_mut(crashing).kill().await?;
    if cluster.server(crashing).disk().is_ok() {
        cluster.server_mut(crashing).lose_power(Some(seed))?;
    }
    cluster.server_mut(crashing).start()?;
    cluster.wait_until_replaced(index, old).await
}

/// Loses two of three servers, continues from the third, and brings the others back.
///
/// Between the losses each commit needs the survivor, so it must have all acknowledged writes.
pub async fn lose_majority(cluster: &mut Cluster, seed: u64) -> anyhow::Result<()> {
    let mut random = StdRng::seed_from_u64(seed);
    let mut order = [0, 1, 2];
    order.shuffle(&mut random);
    let [first, second, survivor] = order;
    cluster.server_mut(first).kill().await?;
    let write = async || Ok(Some(cluster.client().mkdirs(&format!("/lost-{seed}")).await?));
    eventually("a commit by the other two", TIMEOUT, write).await?;
    pause(&mut random).await;
    cluster.server_mut(second).kill().await?;
    cluster.continue_from(survivor).await?;
    cluster.bring_back(&[first, second]).await
}

async fn pause(random: &mut StdRng) {
    sleep(Duration::from_millis(random.random_range(0..1000))).await;
}
