//! Random histories of whole manifests, in two Kubernetes namespaces that share a store.
//!
//! A [`user`] applies, reverts, copies and deletes what [`git`] contains. In each round, the models
//! of [`kubernetes`] and of the [`servers`] advance, the [`operator`] reconciles once with its real
//! decisions, and the [`invariants`] are checked. `e2e/soak manifest-rules` shows that they fail
//! without the operator's safeguards.
//!
//! `SIM_SCHEDULES` sets the least number of histories, and `SIM_SEED` runs a single one again.

mod git;
mod invariants;
mod kubernetes;
mod operator;
mod servers;
mod user;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use k8s_openapi::jiff::Timestamp;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use self::git::Git;
use self::invariants::Promise;
use self::kubernetes::Namespace;
use self::operator::Memory;
use self::servers::{Servers, Store};

const ROUND_SECONDS: u32 = 30;
const ACTS: u32 = 12;
const HISTORIES: u64 = 20;
/// Further histories run until all [`SITUATIONS`] were reached, but no more than these.
const MAX_HISTORIES: u64 = 200;

/// Without these, an invariant would hold only because nothing tests it.
const SITUATIONS: [&str; 17] = [
    "a drain finishes",
    "a deletion stops servers that are ahead of the backup",
    "a drain is withdrawn ahead of the backup",
    "a Kubernetes namespace is deleted ahead of the backup",
    "only the objects show an orphan deletion",
    "a reverted field is in force",
    "reverted tiering is in force",
    "the user follows a warning",
    "a backup has no mode",
    "a size has the wrong unit",
    "a copy awaits a decision",
    "a restore runs",
    "a request keeps failing",
    "a claim of a server is replaced",
    "a claim of a DataNode is replaced",
    "a new resource has an earlier default prefix",
    "only the volumes know the default prefix",
];

/// A Kubernetes namespace, with its manifests and its cluster.
#[derive(Default)]
struct Site {
    name: &'static str,
    git: Git,
    namespace: Namespace,
    servers: Servers,
    memory: Memory,
    promise: Promise,
    /// The files that clients have written.
    acknowledged: BTreeSet<u64>,
    /// The servers had the settings of the spec when the operator last asked them.
    has_applied_spec: bool,
    /// Rounds for which the operator's requests to change the servers will fail.
    broken_rounds: u32,
    /// Rounds in a row in which such a request has failed, as far as the operator can know.
    failed_rounds: u32,
}

/// What the sites share.
struct World {
    random: StdRng,
    start: Instant,
    seconds: u32,
    store: Store,
    reached: BTreeSet<&'static str>,
}

impl World {
    fn now(&self) -> Timestamp {
        Timestamp::from_second(self.seconds.into()).unwrap()
    }

    fn instant(&self) -> Instant {
        self.start + Duration::from_secs(self.seconds.into())
    }

    fn chance(&mut self, percent: u32) -> bool {
        self.random.random_ratio(percent, 100)
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.random.random_range(0..choices.len())]
    }

    /// Records the situation if it `holds`, and returns that.
    fn reaches(&mut self, situation: &'static str, holds: bool) -> bool {
        assert!(SITUATIONS.contains(&situation), "{situation} is not listed");
        self.reached.extend(holds.then_some(situation));
        holds
    }
}

struct History {
    seed: u64,
    world: World,
    sites: Vec<Site>,
    log: Vec<String>,
}

impl History {
    /// Returns the situations that the history has reached.
    fn run(seed: u64) -> BTreeSet<&'static str> {
        let mut world = World {
            random: StdRng::seed_from_u64(seed),
            start: Instant::now(),
            seconds: 0,
            store: Store::default(),
            reached: BTreeSet::new(),
        };
        let production = Site { name: "production", git: Git::new(&mut world), ..Site::default() };
        let sites = vec![production, Site { name: "staging", ..Site::default() }];
        let mut history = Self { seed, world, sites, log: Vec::new() };
        for _ in 0..ACTS {
            history.act();
        }
        history.wait();
        std::mem::take(&mut history.world.reached)
    }

    fn round(&mut self) {
        let world = &mut self.world;
        world.seconds += ROUND_SECONDS;
        let restarts = world.chance(5);
        for site in &mut self.sites {
            if restarts {
                site.restart_operator();
            }
            site.namespace.tick(world);
            site.acknowledged.extend(site.servers.tick(site.namespace.runs_server(), world));
            site.reconcile(world);
            site.check(world);
            site.broken_rounds = site.broken_rounds.saturating_sub(1);
        }
        world.store.down_rounds = world.store.down_rounds.saturating_sub(1);
    }
}

impl Drop for History {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.log.join("\n"));
            for site in &self.sites {
                eprintln!("{}: {}", site.name, serde_json::json!(site.namespace.status()));
            }
            eprintln!("SIM_SEED={} failed at {}s", self.seed, self.world.seconds);
        }
    }
}

#[test]
fn random_histories_of_manifests_keep_the_invariants() {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    if let Some(seed) = number("SIM_SEED") {
        History::run(seed);
        return;
    }
    let least = number("SIM_SCHEDULES").unwrap_or(HISTORIES);
    let mut missing = BTreeSet::from(SITUATIONS);
    for seed in 1..=least.max(MAX_HISTORIES) {
        missing = &missing - &History::run(seed);
        if seed >= least && missing.is_empty() {
            eprintln!("{seed} histories have reached all situations");
            return;
        }
    }
    panic!("no history has reached {missing:?}");
}
