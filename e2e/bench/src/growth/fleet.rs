//! The simulated DataNodes of one server. Each has its own loopback address.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use metafs_e2e::cluster::SUPERUSER;
use metafs_e2e::rpc::Session;
use metafs_e2e::simulated_datanode::{HEARTBEAT_INTERVAL, Reporter, encode_report};
use tokio::sync::{Mutex, MutexGuard};
use tokio::task::JoinSet;

use super::TIMEOUT;
use crate::move_in::image::block;
use crate::rpc::datanodes::{DATANODES, DataNodes};

const PER_RACK: u32 = 20;
const BLOCKS_PER_DISK: u64 = 250_000;

/// Number of DataNodes that report at a time.
const REPORTING: usize = 6;

/// Between two rounds of heartbeats of many DataNodes.
const PAUSE: Duration = Duration::from_secs(5);

/// The address and the rack of each DataNode, for at most 256 racks. Successive ones are in
/// different racks.
pub fn hosts(count: u32) -> impl Iterator<Item = (Ipv4Addr, String)> {
    let racks = count.div_ceil(PER_RACK);
    (0..count).map(move |number| {
        let (rack, place) = (number % racks, 1 + number / racks);
        (Ipv4Addr::new(127, 255, rack as u8, place as u8), format!("/rack-{rack}"))
    })
}

#[derive(Default)]
pub struct Fleet {
    /// Three DataNodes are in every pipeline, so they can report new blocks.
    pub three: DataNodes,
    /// More DataNodes only send heartbeats.
    many: Arc<Mutex<Vec<Reporter>>>,
    heartbeats: JoinSet<()>,
}

impl Fleet {
    /// Registers DataNodes, and reports three replicas of each file's block.
    pub async fn report(server: SocketAddr, count: u32, files: u64) -> anyhow::Result<Self> {
        let (nodes, mut all) = (u64::from(count), Vec::new());
        let disks = (3 * files / nodes / BLOCKS_PER_DISK).clamp(12, 100) as usize;
        for (number, (address, _)) in (0..count).zip(hosts(count)) {
            let mut session = Session::new(SUPERUSER);
            (session.source, session.timeout) = (Some(address), TIMEOUT);
            all.push(Reporter::named(session, &address.to_string(), number, disks, server).await?);
        }
        let reports =
            (0..nodes).zip(&mut all).map(|(number, own)| report(own, number, nodes, files));
        stream::iter(reports).buffer_unordered(REPORTING).try_collect::<()>().await?;
        let mut fleet = Self::default();
        if count == DATANODES {
            fleet.three = DataNodes::run(all);
        } else {
            fleet.many = Arc::new(Mutex::new(all));
            fleet.heartbeats.spawn(send_heartbeats(fleet.many.clone()));
        }
        Ok(fleet)
    }

    /// Holds back the heartbeats of many DataNodes. They are stale after 30 s.
    pub async fn pause(&self) -> MutexGuard<'_, Vec<Reporter>> {
        self.many.lock().await
    }
}

/// A DataNode has three of each `nodes` successive blocks.
async fn report(own: &mut Reporter, number: u64, nodes: u64, files: u64) -> anyhow::Result<()> {
    let (disks, mut heartbeat) = (own.disks(), Instant::now());
    for disk in 0..disks {
        let groups = (disk as u64..files.div_ceil(nodes)).step_by(disks);
        let found =
            groups.flat_map(|group| (number..number + 3).map(move |at| group * nodes + at % nodes));
        own.full_report(disk, encode_report(found.filter(|file| *file < files).map(block))).await?;
        if heartbeat.elapsed() > HEARTBEAT_INTERVAL {
            own.send_heartbeat().await?;
            heartbeat = Instant::now();
        }
    }
    Ok(())
}

async fn send_heartbeats(all: Arc<Mutex<Vec<Reporter>>>) {
    loop {
        for reporter in all.lock().await.iter_mut() {
            if let Err(error) = reporter.send_heartbeat().await {
                eprintln!("WARNING: the heartbeats have stopped: {error:#}");
                return;
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}
