//! The rows of a user who floods the server, and of another user meanwhile.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use metafs_e2e::flood::{self, Flood, Plan, mkdirs_request};
use metafs_e2e::load::percentile;
use metafs_e2e::rpc::{Connection, Session};
use metafs_rpc::proto::hdfs::GetFileInfoRequestProto;

use super::groups::Turn;
use crate::idle;
use crate::rpc::report::{Goals, Sample};
use crate::rpc::warehouse::USERS;

/// Connections of each flood, and calls in flight on each connection.
const FLOODS: [(usize, usize); 2] = [(200, 4), (1000, 8)];

/// The directory of the other user.
pub const HOME: &str = "/neighbour";

/// Pause of the other user after each pair of calls.
const PAUSE: Duration = Duration::from_millis(20);

impl Turn<'_> {
    pub(super) async fn measure_floods(&mut self) -> anyhow::Result<()> {
        if self.number == 0 {
            flood::prepare(self.target.active).await?;
            flood::create_directories(self.target.active, &[HOME.to_owned()]).await?;
        }
        for (connections, window) in FLOODS {
            self.measure_flood(connections, window).await?;
        }
        Ok(())
    }

    async fn measure_flood(&mut self, connections: usize, window: usize) -> anyhow::Result<()> {
        let (target, pids) = (self.target, self.target.pids());
        let name = |what: &str| format!("flood of {connections} x {window}: {what}");
        let connections = if self.args.quick { connections / 50 } else { connections };
        let term = target.term().await?;
        let flood = Flood::start(Plan::listings(target.active, connections, window))?;
        flood.wait_until_served().await?;
        // FairCallQueue also needs time to find the heavy user.
        let (warm_up, duration) = self.times(self.scale.warm_up / 2);
        call_as_neighbour(target.active, warm_up).await?;

        let (start, before, cpu_before) = (Instant::now(), flood.stats(), idle::cpu_us(&pids)?);
        let latencies = call_as_neighbour(target.active, duration).await?;
        let listings = (flood.stats().listings - before.listings) as f64;
        let rate = Sample {
            server_cpu_us: Some((idle::cpu_us(&pids)? - cpu_before) as f64 / listings.max(1.0)),
            ..Sample::new(listings / start.elapsed().as_secs_f64())
        };
        let stats = flood.stop().await?;

        for (what, mut latencies) in std::iter::zip(["read p99", "write p99"], latencies) {
            latencies.sort_unstable();
            let [p50, p99] = [50, 99].map(|percent| percentile(&latencies, percent));
            let sample = Sample::new(f64::from(p99) / 1_000.0);
            let sample = Sample { p50_us: Some(p50), p99_us: Some(p99), ..sample };
            self.add(&name(what), "ms", Goals { at_most: Some(1.0), ..Goals::default() }, sample);
        }
        self.add(&name("listings"), "/s", Goals::rate(2.0, None), rate);
        if let Some(failure) = &stats.first_failure {
            eprintln!("the first failure of the flood: {failure}");
        }
        self.add(&name("failures"), "", Goals::default(), Sample::new(stats.failures as f64));
        if let Some((before, after)) = term.zip(target.term().await?) {
            self.add(
                &name("new terms"),
                "",
                Goals::default(),
                Sample::new((after - before) as f64),
            );
        }
        Ok(())
    }
}

/// Returns the latencies of the reads and of the writes, in microseconds.
pub async fn call_as_neighbour(
    active: SocketAddr,
    duration: Duration,
) -> anyhow::Result<[Vec<u32>; 2]> {
    let session = &mut Session::new(USERS[0]);
    let mut connection = Connection::open(session, active).await?;
    let status = GetFileInfoRequestProto { src: HOME.to_owned() };
    // The first call also waits until the server has accepted the connection.
    connection.call::<()>(session, "getFileInfo", &status).await??;
    let since = |start: Instant| u32::try_from(start.elapsed().as_micros());
    let (mut reads, mut writes, end) = (Vec::new(), Vec::new(), Instant::now() + duration);
    while Instant::now() < end {
        tokio::time::sleep(PAUSE).await;
        let mkdirs = mkdirs_request(format!("{HOME}/{}", uuid::Uuid::new_v4()));
        let start = Instant::now();
        connection.call::<()>(session, "getFileInfo", &status).await??;
        reads.push(since(start)?);
        let start = Instant::now();
        connection.call::<()>(session, "mkdirs", &mkdirs).await??;
        writes.push(since(start)?);
    }
    Ok([reads, writes])
}
