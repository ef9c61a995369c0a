//! The leader creates and deletes the snapshots of schedules.

use anyhow::ensure;
use metafs_admin_api::SafeMode;
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster};
use metafs_e2e::wait::eventually;
use metafs_e2e::webhdfs::Client;
use metafs_namespace::Settings;
use serde_json::{Value, json};

/// The longest interval. No test sees two of its periods, except once in 366 days.
const YEAR: u64 = 366 * 24 * 3600;

fn schedule(path: &str, interval_seconds: u64, keep: u32) -> Value {
    json!({ "path": path, "intervalSeconds": interval_seconds, "keep": keep })
}

async fn declare(cluster: &Cluster, generation: u64, schedules: Value) -> anyhow::Result<()> {
    let snapshot_schedules = serde_json::from_value(schedules)?;
    let settings = Settings { generation, snapshot_schedules, ..cluster.settings().clone() };
    cluster.server(cluster.leader().await?).admin().put_settings(&settings).await?;
    Ok(())
}

/// The names of the snapshots of a directory that start with `prefix`, in ascending order.
async fn names(client: &mut Client, path: &str, prefix: &str) -> anyhow::Result<Vec<String>> {
    let response = client.call("GET", &format!("{path}/.snapshot"), "op=LISTSTATUS", b"").await?;
    let listing: Value = serde_json::from_slice(&response.body)?;
    let entries = listing["FileStatuses"]["FileStatus"].as_array().into_iter().flatten();
    let names = entries.filter_map(|entry| entry["pathSuffix"].as_str());
    Ok(names.filter(|name| name.starts_with(prefix)).map(str::to_owned).collect())
}

/// Waits until the schedule `name` has `count` snapshots, all after the snapshot `after`.
async fn until_made(
    client: &mut Client,
    (path, name): (&str, &str),
    count: usize,
    after: &str,
) -> anyhow::Result<Vec<String>> {
    eventually(name, TIMEOUT, async || {
        let names = names(client, path, &format!("{name}-2")).await.unwrap_or_default();
        Ok((names.len() == count && names.iter().all(|own| **own > *after)).then_some(names))
    })
    .await
}

async fn until_failing(cluster: &Cluster, expected: Value) -> anyhow::Result<()> {
    eventually(&expected.to_string(), TIMEOUT, async || {
        let vitals = cluster.server(0).status().await?.vitals.unwrap_or_default();
        Ok((json!(vitals.failing_schedules) == expected).then_some(()))
    })
    .await
}

#[tokio::test]
async fn schedules_continue_after_a_failover_and_delete_only_their_own_snapshots() {
    with_cluster(Options::default(), TIMEOUT * 4, async |cluster| {
        let mut root = cluster.client();
        root.create("/a/f", b"old", false).await?;
        root.mkdirs("/b").await?;
        let slow = schedule("/a", YEAR, 1);
        declare(cluster, 2, json!({ "slow": slow })).await?;
        let of_slow = until_made(&mut root, ("/a", "slow"), 1, "").await?;
        let foreign = "fast-19700101T000000Z";
        root.call("PUT", "/a", &format!("op=CREATESNAPSHOT&snapshotname={foreign}"), b"").await?;
        root.create("/a/f", b"new", true).await?;

        declare(cluster, 3, json!({ "slow": slow, "fast": schedule("/a", 1, 2) })).await?;
        let first = until_made(&mut root, ("/a", "fast"), 2, "").await?;
        let leader = cluster.leader().await?;
        cluster.server_mut(leader).kill().await?;
        let last = names(&mut root, "/a", "fast").await?.pop().unwrap_or_default();
        ensure!(last >= first[1]);
        until_made(&mut root, ("/a", "fast"), 2, &last).await?;
        ensure!(names(&mut root, "/a", "slow").await? == of_slow);

        // The snapshots of another schedule show that the leader has had its turns.
        declare(cluster, 4, json!({ "other": schedule("/b", 1, 2) })).await?;
        let of_other = until_made(&mut root, ("/b", "other"), 2, "").await?;
        let left = names(&mut root, "/a", "").await?;
        until_made(&mut root, ("/b", "other"), 2, &of_other[1]).await?;
        ensure!(left.len() >= 4 && left[0] == foreign, "{left:?}");
        ensure!(names(&mut root, "/a", "").await? == left);
        ensure!(root.open(&format!("/a/.snapshot/{}/f", of_slow[0])).await? == b"old");
        let leader = cluster.server(cluster.leader().await?);
        ensure!(leader.metric("metafs_namespace_snapshottable_directories").await? == 2.0);
        ensure!(leader.metric("metafs_namespace_snapshots").await? >= 6.0);
        ensure!(leader.metric("metafs_namespace_snapshot_kept_bytes").await? == 3.0);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_failing_schedule_is_a_problem_until_its_cause_is_gone() {
    with_cluster(Options { servers: 1, ..Options::default() }, TIMEOUT * 4, async |cluster| {
        let (mut root, server) = (cluster.client(), cluster.server(0));
        root.create("/file", b"x", false).await?;
        root.mkdirs("/outer/inner").await?;
        declare(cluster, 2, json!({ "taken": schedule("/outer", YEAR, 1) })).await?;
        let name = until_made(&mut root, ("/outer", "taken"), 1, "").await?.remove(0);
        declare(cluster, 3, json!({})).await?;
        for (old, new) in [(&*name, "mine"), ("mine", &*name)] {
            let rename = format!("op=RENAMESNAPSHOT&oldsnapshotname={old}&snapshotname={new}");
            root.call("PUT", "/outer", &rename, b"").await?;
        }

        let [a, b, c] = ["/missing", "/file", "/outer/inner"].map(|path| schedule(path, 1, 1));
        declare(cluster, 4, json!({ "a": a, "b": b, "c": c })).await?;
        until_failing(cluster, json!({ "a": "Missing", "b": "NotADirectory", "c": "Nested" }))
            .await?;
        declare(cluster, 5, json!({ "a": a, "taken": schedule("/outer", YEAR, 1) })).await?;
        until_failing(cluster, json!({ "a": "Missing", "taken": "NameTaken" })).await?;
        let problems =
            r#"metafs_health_problems{reason="SnapshotScheduleFailing",level="warning"}"#;
        eventually("the verdict", TIMEOUT, async || {
            Ok((server.metric(problems).await.ok() == Some(2.0)).then_some(()))
        })
        .await?;

        declare(cluster, 6, json!({ "a": schedule("/missing", 1, 2) })).await?;
        root.mkdirs("/missing").await?;
        until_made(&mut root, ("/missing", "a"), 2, "").await?;
        until_failing(cluster, json!({})).await?;
        server.admin().set_safe_mode(SafeMode::Enter).await?;
        until_failing(cluster, json!({ "a": "SafeMode" })).await?;
        server.admin().set_safe_mode(SafeMode::Leave).await?;
        until_failing(cluster, json!({})).await
    })
    .await;
}

#[tokio::test]
async fn a_start_with_a_clock_that_is_ahead_makes_a_snapshot_and_deletes_none() {
    with_cluster(Options { servers: 1, ..Options::default() }, TIMEOUT * 3, async |cluster| {
        let mut root = cluster.client();
        root.mkdirs("/a").await?;
        let schedules = json!({ "slow": schedule("/a", YEAR, 1), "fast": schedule("/a", 1, 1) });
        declare(cluster, 2, schedules).await?;
        let before = until_made(&mut root, ("/a", "slow"), 1, "").await?;

        let server = cluster.server_mut(0);
        server.kill().await?;
        server.set_clock_offset(3 * YEAR as i64 * 1000)?;
        server.start()?;
        let after = until_made(&mut root, ("/a", "slow"), 2, "").await?;
        // The snapshots of the other schedule show that the leader has had its turn.
        let fast = names(&mut root, "/a", "fast").await?.pop().unwrap_or_default();
        eventually("later snapshots", TIMEOUT, async || {
            Ok(names(&mut root, "/a", "fast").await?.pop().filter(|last| *last > fast))
        })
        .await?;
        ensure!(after[0] == before[0] && names(&mut root, "/a", "slow").await? == after);
        Ok(())
    })
    .await;
}
