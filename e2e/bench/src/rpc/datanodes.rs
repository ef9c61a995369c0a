//! Simulated DataNodes that report to all servers of a system.

use std::time::Duration;

use anyhow::Context as _;
use metafs_e2e::cluster::SUPERUSER;
use metafs_e2e::rpc::Session;
use metafs_e2e::simulated_datanode::Reporter;
use metafs_rpc::proto::hdfs::{BlockProto, ExtendedBlockProto};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use super::target::Target;

/// Each block has a replica on each DataNode.
pub const DATANODES: u32 = 3;

/// They send heartbeats until the last clone is dropped.
#[derive(Clone, Default)]
pub struct DataNodes(Vec<UnboundedSender<BlockProto>>);

impl DataNodes {
    pub async fn register(target: &Target) -> anyhow::Result<Self> {
        let mut reporters = Vec::new();
        for server in target.rpc_addresses() {
            for number in 0..DATANODES {
                let mut session = Session::new(SUPERUSER).with_login(target.login("dn"));
                // A cold NameNode is slow while a tree is created.
                session.timeout = Duration::from_secs(120);
                reporters.push(Reporter::in_session(session, number, 1, server).await?);
            }
        }
        Ok(Self::run(reporters))
    }

    pub fn run(reporters: Vec<Reporter>) -> Self {
        let run = |reporter: Reporter| {
            let ((queue, blocks), name) = (unbounded_channel(), reporter.id().datanode_uuid);
            tokio::spawn(async move {
                if let Err(error) = reporter.run(blocks).await {
                    eprintln!("{name}: {error:#}");
                }
            });
            queue
        };
        Self(reporters.into_iter().map(run).collect())
    }

    /// Reports to the servers of both.
    pub fn and(&self, other: &Self) -> Self {
        Self([&self.0[..], &other.0].concat())
    }

    pub fn report(&self, block: &ExtendedBlockProto) -> anyhow::Result<()> {
        let ExtendedBlockProto { block_id, generation_stamp: gen_stamp, num_bytes, .. } = *block;
        let block = BlockProto { block_id, gen_stamp, num_bytes };
        self.0.iter().try_for_each(|queue| queue.send(block)).context("a DataNode has failed")
    }
}
