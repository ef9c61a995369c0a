//! The event log and `metactl events`, with real servers.

use std::process::Stdio;

use anyhow::{Context as _, ensure};
use metafs_admin_api::EventLine;
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster};
use metafs_e2e::replication::{make_leader, send_snapshot};
use metafs_e2e::webhdfs::CallError;
use metafs_namespace::settings::EventSettings;
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout};
use tokio::time::timeout;

fn options(servers: usize, max_bytes: u64) -> Options {
    let mut options = Options { servers, ..Options::default() };
    options.settings.events = Some(EventSettings { max_bytes });
    options
}

/// A running `metactl events --follow`.
struct Follower {
    process: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Follower {
    fn start(cluster: &Cluster, args: &[&str]) -> anyhow::Result<Self> {
        let mut command = cluster.metactl_command()?;
        command.args(["events", "--follow"]).args(args);
        let mut process = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let lines = BufReader::new(process.stdout.take().context("no output")?).lines();
        Ok(Self { process, lines })
    }

    async fn next(&mut self) -> anyhow::Result<EventLine> {
        let line = timeout(TIMEOUT, self.lines.next_line()).await.context("no line comes")??;
        Ok(serde_json::from_str(&line.context("metactl has exited")?)?)
    }
}

async fn read(cluster: &Cluster, args: &[&str]) -> anyhow::Result<Vec<EventLine>> {
    let text = cluster.metactl_ok(["events"].iter().chain(args)).await?;
    text.lines().map(|line| Ok(serde_json::from_str(line)?)).collect()
}

/// The txid after all changes so far.
async fn position(cluster: &Cluster) -> anyhow::Result<String> {
    Ok(read(cluster, &["--positions"]).await?.pop().context("no position")?.txid.into())
}

async fn fails(cluster: &Cluster, args: &[&str], expected: &str) -> anyhow::Result<()> {
    let output = cluster.metactl(["events"].iter().chain(args)).await?;
    let has_cause = String::from_utf8_lossy(&output.stderr).contains(expected);
    ensure!(!output.status.success() && has_cause && output.stdout.is_empty(), "{output:?}");
    Ok(())
}

async fn set(cluster: &Cluster, settings: &str) -> anyhow::Result<()> {
    let file = cluster.server(0).dir().join("change.yaml");
    std::fs::write(&file, settings)?;
    cluster.metactl_ok(["settings".as_ref(), "--set".as_ref(), file.as_os_str()]).await.map(drop)
}

/// The type and the paths. A plus stands for the field `more`.
fn brief(line: &EventLine) -> String {
    let paths = ["path", "destination"].iter().filter_map(|name| line.fields.get(*name)?.as_str());
    let words = [line.kind.as_str()].into_iter().chain(paths).chain(line.more.then_some("+"));
    Vec::from_iter(words).join(" ")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_prints_each_event_once_while_leaders_are_killed() {
    with_cluster(options(3, 64 << 20), TIMEOUT * 6, async |cluster| {
        let (start, mut client) = (position(cluster).await?, cluster.client());
        let mut follower = Follower::start(cluster, &["--after", &start])?;
        let (stop, mut stopped) = tokio::sync::oneshot::channel();
        // A repeated mkdirs changes nothing, so each directory has exactly one event.
        let writer = tokio::spawn(async move {
            let mut expected = Vec::new();
            while stopped.try_recv().is_err() {
                let path = format!("/{}", expected.len());
                while let Err(error) = client.mkdirs(&path).await {
                    ensure!(matches!(error, CallError::Unknown(_)), error);
                }
                expected.push(format!("create {path}"));
            }
            anyhow::Ok(expected)
        });
        let mut lines = Vec::new();
        for _ in 0..3 {
            let (before, leader) = (position(cluster).await?.parse()?, cluster.leader().await?);
            while lines.last().is_none_or(|line: &EventLine| line.txid.0 <= before) {
                lines.push(follower.next().await?);
            }
            cluster.server_mut(leader).kill().await?;
            cluster.leader().await?;
            cluster.server_mut(leader).start()?;
            cluster.wait_until_ready().await?;
        }
        let _ = stop.send(());
        let mut expected = writer.await??;
        cluster.client().mkdirs("/end").await?;
        expected.push("create /end".into());
        while lines.last().map(brief).as_ref() != expected.last() {
            lines.push(follower.next().await?);
        }
        ensure!(lines.iter().map(brief).eq(expected), "{lines:?}");
        ensure!(lines.is_sorted_by(|a, b| a.txid < b.txid));

        let (middle, leader) = (lines.len() / 2, cluster.leader().await?);
        let resumed = read(cluster, &["--after", &String::from(lines[middle].txid)]).await?;
        ensure!(resumed == lines[middle + 1..]);
        send_snapshot(cluster, leader, (leader + 1) % 3).await?;
        for member in 0..3 {
            cluster.wait_until_converged().await?;
            make_leader(cluster, member).await?;
            ensure!(read(cluster, &["--after", &start]).await?.starts_with(&lines), "{member}");
        }
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_path_selects_its_events_and_those_that_move_it() {
    with_cluster(options(1, 1 << 20), TIMEOUT * 4, async |cluster| {
        let mut client = cluster.client();
        client.mkdirs("/a/b").await?;
        client.mkdirs("/a/bb").await?;
        client.create("/a/b/f", b"four", false).await?;
        for (from, to) in [("/a/b/f", "/f"), ("/f", "/g"), ("/g", "/a/b/g"), ("/a", "/c")] {
            client.rename(from, to).await?;
        }
        client.rename("/c", "/a").await?;
        client.delete("/a").await?;
        let lines = read(cluster, &["/a/b/"]).await?;
        let expected = [
            "create /a +",
            "create /a/b",
            "create /a/b/f +",
            "close /a/b/f",
            "rename /a/b/f /f",
            "rename /g /a/b/g",
            "rename /a /c",
            "rename /c /a",
            "unlink /a",
        ];
        ensure!(lines.iter().map(brief).eq(expected), "{lines:#?}");
        ensure!(lines[3].fields["length"] == 4);
        fails(cluster, &["a"], "Invalid").await
    })
    .await;
}

#[tokio::test]
async fn each_kind_of_gap_is_an_error() {
    with_cluster(options(1, 1 << 16), TIMEOUT * 4, async |cluster| {
        let (start, export) = (position(cluster).await?, cluster.server(0).dir().join("export"));
        cluster.metactl_ok(["export".as_ref(), export.as_os_str()]).await?;
        cluster.metactl_ok(["import".as_ref(), export.as_os_str()]).await?;
        fails(cluster, &["--after", &start], "are missing").await?;

        let (start, mut client) = (position(cluster).await?, cluster.client());
        for number in 0..300 {
            client.mkdirs(&format!("/{number:0250}")).await?;
        }
        fails(cluster, &["--follow", "--after", &start], "are missing").await?;
        ensure!((100..300).contains(&read(cluster, &[]).await?.len()));
        ensure!(cluster.server(0).metric("metafs_event_log_bytes").await? <= 65536.0);
        fails(cluster, &["--after", &u64::MAX.to_string()], "another cluster").await?;

        let start = position(cluster).await?;
        set(cluster, "events: null").await?;
        fails(cluster, &["--follow"], "events.maxBytes").await?;
        set(cluster, "events: {maxBytes: 65536}").await?;
        fails(cluster, &["--after", &start], "are missing").await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reader_that_has_seen_lost_writes_gets_an_error_from_the_survivor() {
    with_cluster(options(3, 1 << 20), TIMEOUT * 4, async |cluster| {
        let survivor = cluster.follower().await?;
        cluster.wait_until_converged().await?;
        cluster.server_mut(survivor).terminate(TIMEOUT).await?;
        cluster.client().mkdirs("/lost").await?;
        let seen = position(cluster).await?;
        for offset in [1, 2] {
            cluster.server_mut((survivor + offset) % 3).kill().await?;
        }
        cluster.server_mut(survivor).start()?;
        cluster.server_mut(survivor).wait_for_admin_api(TIMEOUT).await?;
        cluster.continue_from(survivor).await?;
        fails(cluster, &["--after", &seen], "are missing").await
    })
    .await;
}

#[tokio::test]
async fn a_follower_starts_with_the_next_change_and_exits_when_its_pipe_is_closed() {
    with_cluster(options(1, 1 << 20), TIMEOUT * 4, async |cluster| {
        cluster.client().mkdirs("/d/old").await?;
        let mut follower = Follower::start(cluster, &["/d", "--positions"])?;
        let start = follower.next().await?;
        cluster.client().mkdirs("/elsewhere").await?;
        let later = follower.next().await?;
        ensure!([&start, &later].map(brief) == ["position"; 2] && later.txid > start.txid);

        let mut follower = Follower::start(cluster, &["/d/old", "--oldest"])?;
        ensure!(brief(&follower.next().await?) == "create /d +");
        let Follower { process, lines } = follower;
        drop(lines);
        let output = timeout(TIMEOUT, process.wait_with_output()).await.context("it runs on")??;
        ensure!(output.status.success() && output.stderr.is_empty(), "{output:?}");
        Ok(())
    })
    .await;
}
