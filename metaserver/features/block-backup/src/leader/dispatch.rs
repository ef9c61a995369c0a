//! Sends the jobs of the block manager to the workers, and brings their results back.
//!
//! The leader keeps a [`Link`] to each possible worker, and the [`WorkerPool`] says which of them
//! get jobs.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures::future::join_all;
use metafs_admin_api::block_jobs::{Job, JobResult, StoreVisibility, WorkReply, WorkRequest};
use metafs_datanodes::{Datanodes, Lane};
use metafs_server_member::duty::{Duty, Step, Term};
use metafs_server_process::tasks::spawn_child;
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument as _;

use super::worker_pool::{Address, WorkerPool};
use super::{INTERVAL, witnesses};
use crate::state::{BlockBackupState, Member};

/// A worker runs one batch at a time for each entry. That limits its memory, and reserves a share
/// for each lane.
const SLOTS: [Lane; 9] = [
    Lane::Check,
    Lane::Load,
    Lane::Load,
    Lane::Fresh,
    Lane::Fresh,
    Lane::Backlog,
    Lane::Backlog,
    Lane::Evict,
    Lane::Evict,
];
/// The time between two heartbeats to a worker.
const PAUSE: Duration = Duration::from_secs(1);
/// A worker that has not answered for this long loses its jobs.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(8);

#[derive(Default)]
pub(crate) struct Dispatch {
    links: BTreeMap<Address, AbortOnDropHandle<()>>,
    pool: Arc<Mutex<WorkerPool>>,
    /// The time of the first step.
    started: Option<Instant>,
    /// Since when no worker besides the leader has answered.
    alone_since: Option<Instant>,
}

impl Duty<BlockBackupState> for Dispatch {
    const NAME: &'static str = "the jobs of the block backup";

    async fn lead(&mut self, member: &Member, _: Term) -> Step {
        let Member { server, node } = member;
        let shared = server.block_backup();
        let now = Instant::now();
        let has_eras = !node.view(|view| view.eras())??.all.is_empty();
        let mut others = if has_eras { node.status().members } else { Default::default() };
        others.remove(&node.id());
        let announced = shared.announced.lock().all(now);
        let mut wanted = Vec::from_iter(announced.into_iter().map(Address::Separate));
        let mut pool = self.pool.lock();
        // After a failover, the separate workers get a moment to answer before members take over.
        let is_new = now - *self.started.get_or_insert(now) < PAUSE;
        let awaits_separate = is_new && !wanted.is_empty() && pool.answering.is_empty();
        let is_alone = has_eras && pool.answering.keys().all(|own| *own == Address::Leader);
        self.alone_since = is_alone.then(|| self.alone_since.unwrap_or(now));
        if has_eras && !awaits_separate {
            wanted.extend(others.values().map(|other| Address::Member(other.peer.admin.clone())));
            if others.is_empty()
                || self.alone_since.is_some_and(|since| now - since > ANSWER_TIMEOUT)
            {
                wanted.push(Address::Leader);
            }
        }
        self.links.retain(|address, task| wanted.contains(address) && !task.is_finished());
        pool.answering.retain(|address, _| self.links.contains_key(address));
        for address in wanted {
            self.links.entry(address.clone()).or_insert_with(|| {
                let span = tracing::error_span!("worker", ?address);
                let link = Link { member: member.clone(), address, pool: self.pool.clone() };
                spawn_child(Box::pin(link.run().instrument(span)))
            });
        }
        if !awaits_separate {
            server.datanodes().set_workers(pool.working().filter_map(|(_, data)| *data).collect());
        }
        shared.separate_workers.store(pool.separate().len() as u64, Ordering::Relaxed);
        others.retain(|_, other| {
            other.voter && pool.answering.contains_key(&Address::Member(other.peer.admin.clone()))
        });
        *shared.relaying.lock() = others.into_values().map(|other| other.peer.web).collect();
        Ok(INTERVAL)
    }
}

/// The leader's side of one worker.
struct Link {
    member: Member,
    address: Address,
    pool: Arc<Mutex<WorkerPool>>,
}

impl Drop for Link {
    fn drop(&mut self) {
        // Each new pod has another address.
        if let Address::Separate(address) = self.address {
            self.member.server.peers().forget(&address.to_string());
        }
    }
}

impl Link {
    /// Sends heartbeats and jobs until the worker stops answering.
    async fn run(self) {
        tokio::select! {
            () = self.watch() => {}
            _ = join_all(SLOTS.map(|lane| self.feed(lane))) => {}
        }
    }

    /// Sends an empty batch as a heartbeat, and keeps the worker's entry in the pool up to date.
    async fn watch(&self) {
        let mut last_answer = Instant::now();
        let mut is_leaving = false;
        let mut failure = String::new();
        while last_answer.elapsed() < ANSWER_TIMEOUT {
            let mut for_clients = None;
            match self.call(Vec::new()).await {
                Ok(reply) => {
                    last_answer = Instant::now();
                    is_leaving = reply.is_leaving;
                    let address = self.resolve(reply.port).await;
                    for_clients = (!is_leaving).then_some(address);
                }
                Err(why) => failure = why,
            }
            match for_clients {
                Some(data) => self.pool.lock().answering.insert(self.address.clone(), data),
                None => self.pool.lock().answering.remove(&self.address),
            };
            sleep(PAUSE).await;
        }
        if matches!(self.address, Address::Separate(_)) && !is_leaving {
            tracing::warn!(failure, "a worker has announced itself, but takes no work");
        }
    }

    /// The address at which clients read from this worker. Hadoop's clients need an IP address.
    async fn resolve(&self, port: u16) -> Option<SocketAddr> {
        let admin = match &self.address {
            Address::Separate(admin) => *admin,
            Address::Member(name) => {
                timeout(PAUSE, tokio::net::lookup_host(name)).await.ok()?.ok()?.min()?
            }
            Address::Leader => return None,
        };
        Some(SocketAddr::new(admin.ip(), port))
    }

    /// Sends the worker one batch of this lane after the other.
    async fn feed(&self, lane: Lane) {
        let server = &self.member.server;
        loop {
            let planned = server.block_backup().planned.notified();
            let datanodes = server.datanodes();
            let limit = self.bandwidth().filter(|_| matches!(lane, Lane::Fresh | Lane::Backlog));
            let works = self.pool.lock().sharing(limit).any(|own| *own == self.address);
            let jobs = if works { datanodes.take_jobs(lane) } else { Vec::new() };
            if jobs.is_empty() {
                planned.await;
                continue;
            }
            let mut batch = Batch { datanodes, jobs, results: Vec::new() };
            batch.results = match self.call(batch.jobs.clone()).await {
                Ok(reply) => reply.results,
                Err(why) => vec![JobResult::TransferFailed(why); batch.jobs.len()],
            };
            let has_failed = batch.results.iter().all(|result| {
                matches!(result, JobResult::StoreFailed(..) | JobResult::TransferFailed(_))
                    && !result.is_archived()
            });
            witnesses::note_uploads(server, &batch.jobs, &batch.results);
            drop(batch);
            if has_failed {
                // Pause for longer than the blocks' backoff, so that another worker gets the next
                // attempt.
                sleep(3 * PAUSE).await;
            }
        }
    }

    /// The limit for all uploads together.
    fn bandwidth(&self) -> Option<u64> {
        self.member.node.settings()?.backup.as_ref()?.blocks.as_ref()?.max_bytes_per_second
    }

    async fn call(&self, jobs: Vec<Job>) -> Result<WorkReply, String> {
        let Member { server, node } = &self.member;
        let shared = server.block_backup();
        let limit = self.bandwidth();
        let eras = node.view(|view| view.eras()).flatten().map_err(|error| error.to_string())?;
        let is_verified = shared.verification.lock().verified_ms.is_some();
        let expected = if is_verified && !jobs.is_empty() {
            StoreVisibility::Verified
        } else {
            StoreVisibility::Nothing
        };
        let sight = shared.probe.look(&eras, expected).await;
        let workers = self.pool.lock().sharing(limit).count().max(1) as u64;
        let is_told = jobs.is_empty() && matches!(self.address, Address::Member(_));
        let request = WorkRequest {
            cluster: node.cluster_id().unwrap_or_default(),
            separate: if is_told { self.pool.lock().separate() } else { Vec::new() },
            index: node.applied_index(),
            bytes_per_second: limit.map(|limit| limit / workers),
            sight,
            jobs,
        };
        let client = match &self.address {
            Address::Separate(admin) => Some(server.peers().client(&admin.to_string())),
            Address::Member(admin) => Some(server.peers().client(admin)),
            Address::Leader => None,
        };
        let reply = match client.transpose().map_err(|error| error.to_string())? {
            Some(client) => {
                client.work(&request).await.map_err(|error| format!("the worker {error}"))?
            }
            None => server.work(request).await?,
        };
        server.datanodes().doubt_objects(&reply.doubted);
        Ok(reply)
    }
}

/// Returns its jobs to the block manager when it is dropped. Jobs without a result count as failed,
/// so that a cancelled task loses none.
struct Batch<'a> {
    datanodes: &'a Datanodes,
    jobs: Vec<Job>,
    results: Vec<JobResult>,
}

impl Drop for Batch<'_> {
    fn drop(&mut self) {
        let mut results = self.results.drain(..);
        for job in self.jobs.drain(..) {
            let silent = || JobResult::TransferFailed("a worker has not answered".into());
            self.datanodes.finish_job(job, results.next().unwrap_or_else(silent), Instant::now());
        }
    }
}
