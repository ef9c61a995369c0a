//! Hadoop's DataNodes beside a cluster. The script `e2e/clients/datanodes/datanode` runs them.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use futures::future::try_join_all;
use tokio::process::Command;

use crate::cleanup;
use crate::cluster::Cluster;
use crate::server::Server;

/// The DataNodes have the numbers 1 to this one.
pub const COUNT: usize = 3;

/// Their ports start here, apart from those of the client suites.
const PORTS: &str = "24000";

/// They end when this is dropped, or with this process.
#[derive(Debug)]
pub struct DataNodes {
    script: PathBuf,
    dir: PathBuf,
}

impl DataNodes {
    /// Starts the DataNodes, and waits until they are registered with all servers.
    pub async fn start(script: &Path, cluster: &Cluster) -> anyhow::Result<Self> {
        let dir = cluster.dir().context("the cluster has no directory")?.join("datanodes");
        let all = Self { script: script.to_owned(), dir };
        let mut configure = vec!["configure".to_owned(), cluster.settings().nameservice.clone()];
        configure.extend(cluster.servers().iter().map(Server::name));
        all.run(configure).await?;
        cleanup::at_exit(&all.stop_command())?;
        try_join_all((1..=COUNT).map(|number| all.run(vec!["start".into(), number.to_string()])))
            .await?;
        Ok(all)
    }

    /// Sends SIGKILL to a DataNode, and starts it again.
    pub async fn crash(&self, number: usize) -> anyhow::Result<()> {
        self.run(vec!["kill".into(), number.to_string()]).await?;
        self.run(vec!["start".into(), number.to_string()]).await
    }

    async fn run(&self, args: Vec<String>) -> anyhow::Result<()> {
        let mut command = Command::new(&self.script);
        command.args(&args).env("METAFS_RPC_WORK", &self.dir).env("DATANODE_PORTS", PORTS);
        let output = command.output().await.context("cannot run the script for DataNodes")?;
        let errors = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "datanode {}: {errors}", args.join(" "));
        Ok(())
    }

    fn stop_command(&self) -> String {
        let (dir, script) = (self.dir.display(), self.script.display());
        format!("for n in $(seq {COUNT}); do METAFS_RPC_WORK='{dir}' '{script}' stop $n; done")
    }
}

impl Drop for DataNodes {
    fn drop(&mut self) {
        let stopped = std::process::Command::new("sh").args(["-c", &self.stop_command()]).status();
        if let Err(error) = stopped {
            eprintln!("cannot stop the DataNodes: {error}");
        }
    }
}
