//! Kills leaders and DataNodes, and delays and loses messages, at random.

use std::time::Duration;

use metafs_datanodes::ReplicaState;
use metafs_namespace::settings::Service;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, IteratorRandom};
use rand::{RngExt, SeedableRng};

use crate::cluster::{Cluster, SERVERS, Server};

pub const DATANODES: usize = 5;

#[test]
fn no_needed_replica_is_deleted_and_all_blocks_heal() {
    for_each_seed(run);
}

/// `METAFS_SEEDS=FIRST..END` runs other histories.
pub fn for_each_seed(run: fn(&mut StdRng)) {
    for_seeds(300, run);
}

pub fn for_seeds(count: u64, run: fn(&mut StdRng)) {
    let seeds = std::env::var("METAFS_SEEDS").unwrap_or_else(|_| format!("0..{count}"));
    let (first, end) = seeds.split_once("..").unwrap();
    for seed in first.parse().unwrap()..end.parse().unwrap() {
        let history = std::panic::catch_unwind(|| run(&mut StdRng::seed_from_u64(seed)));
        assert!(history.is_ok(), "repeat this with METAFS_SEEDS={seed}..{}", seed + 1);
    }
}

fn run(rng: &mut StdRng) {
    let mut cluster = Cluster::new(DATANODES);
    cluster.has_slow_disks = rng.random();
    disturb(&mut cluster, client, rng);
    heal(&mut cluster);
    check_health(&cluster);
}

/// Runs five minutes of random messages, faults and calls of a client.
pub fn disturb(cluster: &mut Cluster, client: fn(&mut Cluster, &mut StdRng), rng: &mut StdRng) {
    let datanodes = cluster.datanodes.len();
    if rng.random() {
        cluster.back_up();
    }
    // The DataNodes that are slow to carry out commands, and to report.
    let mut is_slow = vec![false; datanodes];
    for _ in 0..6000 {
        cluster.now += Duration::from_millis(rng.random_range(0..100));
        let (datanode, server) = (rng.random_range(0..datanodes), rng.random_range(0..SERVERS));
        match rng.random_range(0..200) {
            0..70 => cluster.heartbeat(datanode, server, rng.random_bool(0.9)),
            70..150 if is_slow[datanode] => {}
            70..130 => cluster.report(datanode, server),
            130..150 => cluster.work(datanode, rng.random_bool(0.8)),
            150..191 => cluster.step(server),
            191..195 => client(cluster, rng),
            195 => is_slow[datanode] = rng.random_bool(0.3),
            _ => fault(cluster, datanode, server, rng),
        }
    }
}

pub fn client(cluster: &mut Cluster, rng: &mut StdRng) {
    let file = cluster.view().block_ids(0, 1000).unwrap().choose(rng).copied();
    let (replication, crashes) = (rng.random_range(1..=4), rng.random_bool(0.2));
    match (rng.random_range(0..10), file) {
        (0..2, Some(id)) => cluster.append(id, crashes),
        (2..5, Some(id)) => cluster.set_replication(id, replication),
        (5, Some(id)) => cluster.truncate(id),
        (6, Some(id)) => cluster.delete(id),
        _ => {
            let running = (0..DATANODES).filter(|number| !cluster.datanodes[*number].is_down);
            let count = rng.random_range(1..=4);
            let pipeline = running.sample(rng, count);
            if !pipeline.is_empty() {
                cluster.write(replication, &pipeline, crashes);
            }
        }
    }
}

pub fn fault(cluster: &mut Cluster, number: usize, server: usize, rng: &mut StdRng) {
    let datanode = &mut cluster.datanodes[number];
    let mut destroyed = Vec::new();
    match rng.random_range(0..200) {
        0..12 => datanode.kill(),
        12..16 => cluster.absent = cluster.absent.xor(Some(server)),
        16..70 => datanode.is_down = false,
        70 => {
            destroyed.extend(datanode.disk.keys().copied());
            *datanode = datanode.wiped(number, rng.random());
        }
        71..78 => {
            let finalized =
                datanode.disk.values_mut().filter(|r| r.state == ReplicaState::Finalized);
            if let Some(replica) = finalized.choose(rng) {
                replica.state = ReplicaState::Damaged;
                destroyed.push(replica.block);
            }
        }
        78..100 => cluster.elect(server),
        100..108 => {
            cluster.servers[server] = Server::default();
            if server == cluster.leader {
                cluster.elect(rng.random_range(0..SERVERS));
            }
        }
        108..130 if server != cluster.leader => cluster.servers[server].manager = None,
        130..145 if cluster.backup.is_some() => cluster.back_up(),
        145..175 => {
            let leaving = [Service::Decommission, Service::Maintenance].get(rng.random_range(0..7));
            cluster.configure(number, |host| host.service = leaving.copied().unwrap_or_default());
        }
        175.. => cluster.configure(number, |host| host.rack = Some(format!("/{server}"))),
        _ => {}
    }
    for id in destroyed {
        cluster.promised.entry(id).and_modify(|(_, destroyed)| *destroyed += 1);
    }
}

pub fn heal(cluster: &mut Cluster) {
    for number in 0..cluster.datanodes.len() {
        cluster.datanodes[number].is_down = false;
        cluster.configure(number, |host| host.service = Service::InService);
    }
    (cluster.backup, cluster.absent) = (None, None);
    // The longest pause between the attempts of a recovery is 320 s.
    cluster.run(400);
}

fn check_health(cluster: &Cluster) {
    let mut lost = 0;
    for (&id, &(_, destroyed)) in &cluster.promised {
        let holders = cluster.holders(id);
        let Some(stored) = cluster.stored(id) else {
            assert!(holders.is_empty(), "the removed block {id} is on {holders:?}");
            continue;
        };
        let good = cluster.datanodes.iter().filter(|d| d.serves(stored.block.block)).count();
        if good == 0 && destroyed > 0 {
            lost += 1;
            continue;
        }
        let wanted = usize::from(stored.replication);
        assert_eq!((good, holders.len()), (wanted, wanted), "{stored:?}");
        assert_eq!((&stored.block.pipeline, stored.block.recovery), (&None, None));
    }
    let status = cluster.status();
    assert!(status.missing <= lost && status.under_replicated == 0, "{status:?}");
    assert_eq!((status.pending_copies, status.pending_deletions), (0, 0));
}
