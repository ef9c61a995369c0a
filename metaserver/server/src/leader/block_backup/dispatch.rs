//! Brings the jobs of the block manager to the workers, and their results back.
//!
//! The other members are the workers. The leader works only if it has none.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::join_all;
use metafs_admin_api::block_jobs::{Job, JobResult, WorkReply, WorkRequest};
use metafs_datanodes::{Datanodes, Lane};
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

use super::INTERVAL;
use crate::leader::runner::{Duty, Member, Step, Term};

/// A worker gets one batch at a time for each of these. That limits its memory.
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
/// The time between two questions whether a worker is there, and the pause after a failed batch.
const PAUSE: Duration = Duration::from_secs(1);
/// A worker that has been silent for so long loses its jobs.
const SILENCE: Duration = Duration::from_secs(8);

/// The address of a member's admin API; `None` for the leader itself.
type Address = Option<String>;
/// The workers that answer, and where clients reach each of them.
type Answering = Arc<Mutex<BTreeMap<Address, Option<SocketAddr>>>>;

#[derive(Default)]
pub(in crate::leader) struct Dispatch {
    links: BTreeMap<Address, AbortOnDropHandle<()>>,
    answering: Answering,
    /// Since when no other member answers.
    alone_since: Option<Instant>,
}

impl Duty for Dispatch {
    const NAME: &'static str = "the jobs of the block backup";

    async fn lead(&mut self, member: &Member, _: Term) -> Step {
        let Member { server, node } = member;
        if node.view(|view| view.eras())??.all.is_empty() {
            *self = Self::default();
            return Ok(INTERVAL);
        }
        let others = node.status().members.into_iter().filter(|(id, _)| *id != node.id());
        let mut wanted = Vec::from_iter(others.map(|(_, other)| Some(other.peer.admin)));
        let mut answering = self.answering.lock();
        let is_alone = answering.keys().all(Option::is_none);
        self.alone_since = is_alone.then(|| self.alone_since.unwrap_or_else(Instant::now));
        if wanted.is_empty() || self.alone_since.is_some_and(|since| since.elapsed() > SILENCE) {
            wanted.push(None);
        }
        self.links.retain(|address, task| wanted.contains(address) && !task.is_finished());
        answering.retain(|address, _| self.links.contains_key(address));
        for address in wanted {
            self.links.entry(address.clone()).or_insert_with(|| {
                let link =
                    Link { member: member.clone(), address, answering: self.answering.clone() };
                AbortOnDropHandle::new(tokio::spawn(link.run()))
            });
        }
        server.datanodes().set_workers(answering.values().flatten().copied().collect());
        Ok(INTERVAL)
    }
}

/// The leader's side of one worker.
struct Link {
    member: Member,
    address: Address,
    answering: Answering,
}

impl Link {
    /// Runs until the worker is silent.
    async fn run(self) {
        tokio::select! {
            () = self.watch() => {}
            _ = join_all(SLOTS.map(|lane| self.feed(lane))) => {}
        }
    }

    async fn watch(&self) {
        let mut last_answer = Instant::now();
        while last_answer.elapsed() < SILENCE {
            if let Ok(reply) = self.call(Vec::new()).await {
                let for_clients = self.resolve(reply.port).await;
                self.answering.lock().insert(self.address.clone(), for_clients);
                last_answer = Instant::now();
            } else {
                self.answering.lock().remove(&self.address);
            }
            sleep(PAUSE).await;
        }
    }

    /// Clients connect to DataNodes by their IP addresses.
    async fn resolve(&self, port: u16) -> Option<SocketAddr> {
        let found = timeout(PAUSE, tokio::net::lookup_host(self.address.as_ref()?)).await;
        Some(SocketAddr::new(found.ok()?.ok()?.min()?.ip(), port))
    }

    async fn feed(&self, lane: Lane) {
        let server = &self.member.server;
        loop {
            let (planned, datanodes) =
                (server.block_backup().planned.notified(), server.datanodes());
            let answers = self.answering.lock().contains_key(&self.address);
            let jobs = if answers { datanodes.take_jobs(lane) } else { Vec::new() };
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
            });
            drop(batch);
            if has_failed {
                // It is longer than a block rests, so that another worker gets the next attempt.
                sleep(3 * PAUSE).await;
            }
        }
    }

    async fn call(&self, jobs: Vec<Job>) -> Result<WorkReply, String> {
        let Member { server, node } = &self.member;
        let limit = node
            .settings()
            .and_then(|all| all.backup.as_ref()?.blocks.as_ref()?.max_bytes_per_second);
        let workers = self.answering.lock().len().max(1) as u64;
        let bytes_per_second = limit.map(|limit| limit / workers);
        let request = WorkRequest { index: node.applied_index(), bytes_per_second, jobs };
        let reply = match &self.address {
            None => server.work(request).await?,
            Some(address) => {
                let client = server.peers().client(address).map_err(|error| error.to_string())?;
                client.work(&request).await.map_err(|error| format!("the worker {error}"))?
            }
        };
        server.datanodes().doubt_objects(&reply.doubted);
        Ok(reply)
    }
}

/// Gives its jobs back when it is dropped, even without their results.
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
