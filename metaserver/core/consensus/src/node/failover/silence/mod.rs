//! Tells a leader whose machine is lost from one that is only slow.
//!
//! Neither sends heartbeats, but the kernel of a slow one still accepts connections. So a voter
//! that misses a heartbeat sends a round of [`probe`]s, as the [`schedule`] says. If none is
//! answered, the leader is silent, and the failover begins. Any message or answer withdraws that.

mod probe;
mod schedule;

use std::future::pending;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::sleep;

use self::probe::Outcome;
use self::schedule::{MEASURE_INTERVAL, Next, Observation, Round};
use crate::machine::adapter::Raft;
use crate::net::Context;
use crate::node::Timings;
use crate::types::Vote;

/// The task that watches the machine of the current leader.
pub(in crate::node) struct SilenceDetector {
    pub raft: Raft,
    pub context: Arc<Context>,
    pub timings: Timings,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Leader {
    vote: Vote,
    /// The host and port for Raft.
    address: String,
}

/// An address at which the leader has accepted a probe. Later probes need no name server, which may
/// be slow, or on the lost machine.
#[derive(Clone, Copy, Debug)]
struct Route {
    address: SocketAddr,
    round_trip: Duration,
    measured_at: Instant,
}

impl SilenceDetector {
    /// Runs until the task is aborted.
    pub(in crate::node) async fn run(self) {
        loop {
            let leader = self.leader();
            let route = Mutex::new(None);
            let watching = async {
                let Some(leader) = &leader else { return pending().await };
                tokio::join!(self.measure(leader, &route), self.watch(leader, &route))
            };
            tokio::select! {
                biased;
                () = self.wait_for_change(leader.as_ref()) => {}
                _ = watching => {}
            }
        }
    }

    /// Returns the leader, if this member is a voter that follows one.
    fn leader(&self) -> Option<Leader> {
        let metrics = self.raft.server_metrics().borrow_watched().clone();
        let members = metrics.membership_config.membership();
        members.voter_ids().find(|id| *id == metrics.id)?;
        let id = metrics.current_leader.filter(|id| *id != metrics.id)?;
        Some(Leader { vote: metrics.vote, address: members.get_node(&id)?.raft.clone() })
    }

    async fn wait_for_change(&self, leader: Option<&Leader>) {
        let mut metrics = self.raft.server_metrics();
        while self.leader().as_ref() == leader {
            if metrics.changed().await.is_err() {
                // Raft has stopped, and the role watcher reports it.
                return pending().await;
            }
        }
    }

    /// Keeps `route` up to date.
    async fn measure(&self, leader: &Leader, route: &Mutex<Option<Route>>) -> ! {
        // Long enough for any network on which Raft works.
        let round = Round::new(self.timings, self.timings.election_max() / 2);
        loop {
            let known = *route.lock();
            let addresses: Vec<SocketAddr> = match known {
                Some(known) => vec![known.address],
                None => lookup_host(&leader.address).await.into_iter().flatten().collect(),
            };
            for address in addresses {
                let outcome = probe::run(round, || TcpStream::connect(address)).await;
                if let Outcome::Accepted { round_trip } = outcome {
                    let before = known.map_or(Duration::ZERO, |known| known.round_trip);
                    let round_trip = schedule::smooth(before, round_trip);
                    *route.lock() =
                        Some(Route { address, round_trip, measured_at: Instant::now() });
                    break;
                }
            }
            sleep(MEASURE_INTERVAL).await;
        }
    }

    /// Probes the leader whenever it is overdue, and records whether it is silent.
    async fn watch(&self, leader: &Leader, route: &Mutex<Option<Route>>) -> ! {
        let Context { leader_contact, lost_leader, .. } = &*self.context;
        let mut answered_at: Option<Instant> = None;
        loop {
            let Some(route) = *route.lock() else {
                sleep(self.timings.heartbeat()).await;
                continue;
            };
            let seen = Observation {
                silence: leader_contact.elapsed(),
                since_answer: answered_at.map(|at| at.elapsed()),
                since_measurement: route.measured_at.elapsed(),
                round_trip: route.round_trip,
            };
            let round = match schedule::next(self.timings, seen) {
                Next::Probe(round) => round,
                Next::Wait(pause) => {
                    lost_leader.withdraw_silence();
                    sleep(pause).await;
                    continue;
                }
            };
            let started = Instant::now();
            let outcome = probe::run(round, || TcpStream::connect(route.address)).await;
            if outcome != Outcome::Silent {
                answered_at = Some(Instant::now());
            } else if !leader_contact.has_happened_since(started)
                && lost_leader.set_silent(leader.vote)
            {
                tracing::info!(
                    address = %route.address,
                    silence = ?leader_contact.elapsed(),
                    round_trip = ?route.round_trip,
                    "the leader's machine does not answer"
                );
            }
        }
    }
}
