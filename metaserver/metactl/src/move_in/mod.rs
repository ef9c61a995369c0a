//! Runs `metactl move-in`, the steps by which a running HDFS moves to metafs.

use clap::Subcommand;

use crate::cluster_client::ConnectionOptions;
use crate::output::Output;

#[derive(Subcommand, Debug)]
pub enum Command {}

/// Runs one step. Each step that needs a cluster connects by itself.
pub async fn run(
    connection: ConnectionOptions,
    command: Command,
    output: Output,
) -> anyhow::Result<String> {
    let _ = (&connection, output);
    match command {}
}
