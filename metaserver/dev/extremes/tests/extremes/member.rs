//! The admin API, the health port and the pages about a member, at a whole server and a separate
//! worker in this process.
//!
//! Only allocations are counted here. Those of its background work are among them, so the cheapest
//! of several calls counts.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use clap::Parser;
use metafs_config::{Config, WorkerConfig, WorkerOverrides};
use metafs_server::dev::{self, DevOptions};
use rustix::process::{Signal, getpid, kill_process};

use crate::allocator::{Counter, OTHERS};
use crate::client::HttpClient;
use crate::cost::Cost;
use crate::server::USER;

pub const HEALTH: &[&str] = &["/healthz", "/readyz", "/metrics", "/security"];
pub const WORKER_HEALTH: &[&str] = &["/healthz", "/readyz", "/metrics"];
pub const WEB: &[&str] = &[
    "/jmx",
    "/conf",
    "/isActive",
    "/ui/api/overview",
    "/ui/api/connection",
    "/ui/api/client-file?file=core-site.xml",
    "/ui/api/local/credentials",
    "/ui/api/local/storage",
];

#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    options: DevOptions,
}

struct Member {
    config: Config,
    worker: WorkerConfig,
    client: HttpClient,
}

/// The worker has the server's ports, which are known to be free, at another loopback address.
fn worker_of(server: &Config) -> WorkerConfig {
    let options = WorkerOverrides {
        servers: vec![server.admin.to_string()],
        key_file: Some(server.key_file.clone()),
        host: Some([127, 62, 0, 1].into()),
        port: Some(0),
        admin_port: Some(server.admin.port()),
        health_port: Some(server.health.port()),
        ..WorkerOverrides::default()
    };
    WorkerConfig::load(None, options).unwrap()
}

impl Member {
    async fn wait_for(directory: &Path) -> Self {
        let (client, started) = (HttpClient::start(), Instant::now());
        loop {
            let file = directory.join("server.yaml");
            if let Ok(config) = Config::load(&file, Default::default())
                && client
                    .call(config.web, "PUT", "/webhdfs/v1/r/t?op=MKDIRS&user.name=ann")
                    .await
                    .is_ok()
            {
                return Self { worker: worker_of(&config), config, client };
            }
            assert!(started.elapsed() < Duration::from_secs(90), "the server has not started");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    async fn start_worker(&self) -> JoinHandle<()> {
        let (config, started) = (self.worker.clone(), Instant::now());
        let thread = std::thread::spawn(|| {
            let runtime = tokio::runtime::Runtime::new().unwrap();
            runtime.block_on(metafs_server::worker::serve(config, Default::default())).unwrap();
        });
        while let Err(error) = self.client.call(self.worker.health, "GET", "/healthz").await {
            assert!(started.elapsed() < Duration::from_secs(90), "no worker has started: {error}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        thread
    }

    async fn change(&self, user: &str, request: &str) {
        let target = format!("/webhdfs/v1{request}&user.name={user}");
        self.client.call(self.config.web, "PUT", &target).await.unwrap();
    }

    /// Adds a snapshot, and levels with long names.
    async fn grow(&self, round: usize) {
        let end = format!("/r/above{}", format!("/{round:060}").repeat(110));
        self.change(USER, &format!("{end}?op=MKDIRS")).await;
        self.change(USER, &format!("/r/t?op=RENAME&renameoptions=NONE&destination={end}/t")).await;
        self.change(USER, "/r/above?op=RENAME&renameoptions=NONE&destination=/r/t").await;
        self.change(USER, &format!("/r?op=CREATESNAPSHOT&snapshotname={round}")).await;
    }

    fn routes(&self) -> Vec<(SocketAddr, &'static str, &'static str)> {
        let mut routes = Vec::from_iter(WEB.iter().map(|path| (self.config.web, "GET", *path)));
        routes.extend(HEALTH.iter().map(|path| (self.config.health, "GET", *path)));
        routes.extend(WORKER_HEALTH.iter().map(|path| (self.worker.health, "GET", *path)));
        let paths =
            BTreeSet::from_iter(metafs_admin_api::routes::ALL.iter().map(|route| route.path));
        for address in [self.config.admin, self.worker.admin] {
            for &path in &paths {
                routes
                    .extend(["GET", "PUT", "POST", "DELETE"].map(|method| (address, method, path)));
            }
        }
        routes
    }

    async fn assert_each_admin_route_has_a_handler(&self) {
        assert!(self.client.methods(self.config.admin, "/v1/unknown").await.is_empty());
        for route in metafs_admin_api::routes::ALL {
            let mut methods = self.client.methods(self.config.admin, route.path).await;
            methods.extend(self.client.methods(self.worker.admin, route.path).await);
            assert!(methods.contains(&format!("{:?}", route.method)), "{route:?}: {methods:?}");
        }
    }

    async fn measure(&self, (address, method, path): (SocketAddr, &str, &str)) -> Cost {
        let before = OTHERS.bytes();
        let answer = self.client.call(address, method, path).await;
        let needs_key = [self.config.admin, self.worker.admin].contains(&address);
        let is_expected = match &answer {
            Ok(_) => !needs_key,
            Err(error) if needs_key => error.starts_with("401"),
            // Without a block backup, the leader does not use the worker.
            Err(error) => {
                (address, path) == (self.worker.health, "/readyz") && error.starts_with("503")
            }
        };
        assert!(is_expected, "{method} {path}: {answer:?}");
        Cost { rows: 0, bytes: OTHERS.bytes() - before, answer: answer.unwrap_or(0) as u64 }
    }
}

#[tokio::test]
async fn the_routes_about_a_member_have_linear_costs_or_refuse_an_ordinary_user() {
    Counter::start().join();
    let directory = tempfile::tempdir().unwrap();
    let ports = ["hdfs", "webhdfs", "admin", "raft", "health", "tablestore"];
    let mut arguments =
        vec!["dev".to_owned(), format!("--data-dir={}", directory.path().display())];
    arguments.extend(ports.map(|name| format!("--{name}-port=0")));
    let server = std::thread::spawn(|| dev::run(Arguments::parse_from(arguments).options, "test"));
    let member = Member::wait_for(directory.path()).await;
    // The server has sent panics to its log.
    drop(std::panic::take_hook());
    let worker = member.start_worker().await;
    member.assert_each_admin_route_has_a_handler().await;

    member.change("hdfs", "/r?op=ALLOWSNAPSHOT").await;
    member.grow(0).await;
    let mut costs = Vec::new();
    for route in member.routes() {
        let (first, second) = (member.measure(route).await, member.measure(route).await);
        costs.push((route, if first.bytes < second.bytes { first } else { second }));
    }
    for round in 1..10 {
        member.grow(round).await;
    }
    for (route, small) in costs {
        let started = Instant::now();
        while let large = member.measure(route).await
            && !small.allows(&large)
        {
            assert!(
                started.elapsed() < Duration::from_secs(30),
                "{route:?}: grows from {small} to {large}"
            );
        }
    }

    // The server and the worker handle this signal.
    kill_process(getpid(), Signal::TERM).unwrap();
    worker.join().unwrap();
    assert_eq!(server.join().unwrap().unwrap(), std::process::ExitCode::SUCCESS);
}
