//! What the reports of DataNodes say about a move from HDFS.

use std::time::Instant;

use metafs_namespace::block_ids::Counters;
use metafs_namespace::move_in::Facts;
use metafs_namespace::move_in::hdfs_datanodes::HdfsDataNode;
use metafs_namespace::settings::Service;
use metafs_namespace::{Action, Rows, RowsError, View};

use super::Datanodes;

/// The leader's counts of blocks during a move.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MoveCounts {
    /// While the cluster follows: the blocks without a readable replica; `None`: not counted yet.
    pub missing: Option<u64>,
    /// While the cluster follows: the blocks with too few replicas.
    pub under_replicated: u64,
    /// The counts cover the changes of blocks up to this log index.
    pub index: u64,
    /// Blocks of HDFS that no file has, and that stay until the move is finalized.
    pub held_blocks: u64,
    /// The size of their replicas.
    pub held_bytes: u64,
}

impl Datanodes {
    /// Returns the counts. A server that does not lead has none.
    pub fn move_counts(&self) -> MoveCounts {
        self.state.read().leadership.as_ref().map(|own| own.move_counts).unwrap_or_default()
    }

    /// Returns the state that a DataNode of HDFS would get if it registered.
    pub fn planned_service(&self, node: &HdfsDataNode) -> Service {
        let state = self.state.read();
        let with_ports = [node.name.as_str(), node.address.as_str()];
        let hosts = with_ports.map(|name| name.rsplit_once(':').map_or(name, |(host, _)| host));
        let names = Vec::from_iter(with_ports.into_iter().chain(hosts).map(str::to_owned));
        let entries = names.iter().filter_map(|name| state.settings.hosts.get(name));
        let listed = state.settings.listed.service(&names);
        let mut services = entries.map(|host| host.service).chain([listed]);
        services.find(|service| *service != Service::InService).unwrap_or_default()
    }

    /// Returns what decides about the takeover, beside the record of the move.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn takeover_facts<R: Rows + ?Sized>(
        &self,
        view: &View<'_, R>,
        now: Instant,
    ) -> Result<Facts, RowsError> {
        // In this order, the count is never older than the DataNodes' states.
        let is_checking = self.is_checking(now);
        let missing_blocks = self.move_counts().missing.filter(|_| !is_checking);
        Ok(Facts {
            is_importing: view.is_importing(),
            is_read_only: !view.allows(Action::CleanUp)?,
            lacks_tokens: false,
            counters: view.block_pool()?.as_ref().map(Counters::of).unwrap_or_default(),
            reported: self.state.read().highest_with_hdfs_groups(now),
            missing_blocks,
        })
    }
}
