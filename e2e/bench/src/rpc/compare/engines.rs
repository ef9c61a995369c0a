//! The rows with the loads of [`crate::rpc::warehouse`].

use std::time::Duration;

use metafs_e2e::flood::create_directories;

use super::groups::{CLIENTS, Turn};
use crate::idle;
use crate::rpc::connection::{ConnectionConfig, OperationSource, run_load};
use crate::rpc::load::Until;
use crate::rpc::report::{Goals, Sample};
use crate::rpc::target::Setup;
use crate::rpc::warehouse::{Filler, Mix, OUTPUT, Read, Reader, Tree};

/// Number of files in each directory of the mix.
const MIX_WIDTH: u64 = 20;

/// Listings with locations are slow. More clients would finish them in a few waves for each turn.
const LOCATING_CLIENTS: usize = 8;

/// Maximum time for the last reports of the DataNodes, and for compactions.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

impl Turn<'_> {
    fn tree(&self) -> Tree {
        let (files, width) = match self.target.setup {
            Setup::Production if self.args.quick => (self.scale.listed, MIX_WIDTH),
            Setup::Production => (self.scale.large, MIX_WIDTH),
            _ => (self.scale.listed, 1000),
        };
        Tree { directories: (files / width).max(1), width }
    }

    pub(super) async fn fill_warehouse(&self) -> anyhow::Result<()> {
        let (target, tree) = (self.target, self.tree());
        eprintln!("{:?}: creating {} files with blocks", target.system, tree.files());
        create_directories(target.active, &[OUTPUT.to_owned()]).await?;
        let config = ConnectionConfig { window: 32, ..self.config() };
        let fillers = Filler::all(tree, 32, &target.datanodes);
        let outcome = run_load(config, fillers, Until::Done, &target.pids()).await?;
        eprintln!("{:?}: {}", target.system, Sample::rate(&outcome.measurement).describe("/s"));
        idle::wait(&target.pids(), IDLE_TIMEOUT).await
    }

    pub(super) async fn measure_engine(&mut self, name: &str, read: Read) -> anyhow::Result<()> {
        let client = |number| Reader::new(self.tree(), read, number);
        let count = if read == Read::LocatedListing { LOCATING_CLIENTS } else { CLIENTS };
        let sample = self.measure_clients(count, client, self.scale.warm_up * 2 / 3).await?;
        self.add(&format!("engines: {name}"), "/s", Goals::default(), sample);
        Ok(())
    }

    pub(super) async fn measure_production(&mut self) -> anyhow::Result<()> {
        let client = |number| Mix::new(self.tree(), number, &self.target.datanodes);
        let sample = self.measure_clients(CLIENTS, client, self.scale.warm_up).await?;
        self.target.check_audit_log().await?;
        let name = format!("production mix on {} files", self.tree().files());
        self.add(&name, "/s", Goals::rate(2.0, None), sample);
        Ok(())
    }

    async fn measure_clients<S: OperationSource + 'static>(
        &self,
        count: usize,
        client: impl Fn(u64) -> S,
        first_warm_up: Duration,
    ) -> anyhow::Result<Sample> {
        // Each turn has other clients, so that it does not repeat the reads of the last one.
        let first = u64::from(self.number) * count as u64;
        let clients = (first..).take(count).map(client).collect();
        let (warm_up, duration) = self.times(first_warm_up);
        let config = ConnectionConfig { window: 1, ..self.config() };
        let until = Until::Time { warm_up, duration };
        Ok(Sample::rate(&run_load(config, clients, until, &self.target.pids()).await?.measurement))
    }
}
