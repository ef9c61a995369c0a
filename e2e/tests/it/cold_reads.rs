//! Only the call that needs the disk waits for it.

use anyhow::ensure;
use metafs_admin_api::CompactRequest;
use metafs_e2e::cluster::{Options, TIMEOUT, with_stopped_cluster};
use metafs_e2e::flood::create_directories;
use metafs_e2e::replication::make_leader;
use metafs_e2e::slow_disk::SlowDisk;
use metafs_e2e::wait::eventually;
use metafs_e2e::webhdfs::Client;

/// Large enough for a blob file. Only a read of the content brings that into a cache.
const CONTENT: &[u8] = &[7; 8 << 10];

#[tokio::test]
async fn a_read_or_write_that_waits_for_the_disk_holds_up_no_other_user() {
    // The first server has one thread, so a single read on it would stop everything.
    let options = Options { mixed_threads: true, ..Options::stable_leader() };
    with_stopped_cluster(options, 3 * TIMEOUT, async |cluster| {
        let disk = SlowDisk::new().await?;
        disk.attach(cluster.server_mut(0));
        cluster.start_all().await?;
        cluster.form(&[0, 1, 2]).await?;
        cluster.wait_until_ready().await?;
        make_leader(cluster, 0).await?;
        let leader = cluster.server(0);
        let [mut ann, mut bob, mut eve] =
            ["ann", "bob", "eve"].map(|user| Client::of(leader.webhdfs_address(), user));
        create_directories(leader.rpc_address(), &["/all".into()]).await?;
        ann.create("/all/cold", CONTENT, false).await?;
        eve.create("/all/cut", CONTENT, false).await?;
        bob.create("/all/hot", b"", false).await?;
        leader.admin().compact(&CompactRequest { keep_entries: u64::MAX }).await?;
        // These bring what Bob's later calls need into the caches.
        bob.mkdirs("/all/before").await?;
        bob.list("/all").await?;
        let status = bob.status("/all/hot").await?;
        let term = leader.status().await?.term;

        disk.hold()?;
        let cold = tokio::spawn(async move { ann.open("/all/cold").await });
        let is_held = async || Ok((disk.reads()?.held > 0).then_some(()));
        eventually("a read of the disk", TIMEOUT, is_held).await?;
        ensure!(bob.mkdirs("/all/meanwhile").await?);
        ensure!(bob.status("/all/hot").await? == status);
        ensure!(!cold.is_finished(), "the cold call has not waited for the disk");

        disk.release()?;
        ensure!(cold.await?? == CONTENT);

        // Only the command reads the content that it truncates.
        eve.status("/all/cut").await?;
        let earlier = disk.reads()?.held;
        disk.hold()?;
        let cold = tokio::spawn(async move {
            eve.call("POST", "/all/cut", "op=TRUNCATE&newlength=5", b"").await.map(drop)
        });
        let is_held = async || Ok((disk.reads()?.held > earlier).then_some(()));
        eventually("a read of the disk for the write", TIMEOUT, is_held).await?;
        ensure!(bob.mkdirs("/all/passing").await?);
        ensure!(!cold.is_finished(), "the cold write has not waited for the disk");

        disk.release()?;
        cold.await??;
        ensure!(bob.open("/all/cut").await? == CONTENT[..5]);
        ensure!(leader.status().await?.term == term, "there was an election");
        Ok(())
    })
    .await;
}
