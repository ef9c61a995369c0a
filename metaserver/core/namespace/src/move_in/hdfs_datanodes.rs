//! Keeps the DataNodes that a NameNode has listed last. The takeover compares them with those that
//! report to the leader, when no NameNode can be asked any more.

use serde::{Deserialize, Serialize};

use crate::error::Failure;
use crate::keys::{self, HDFS_DATANODES_KEY};
use crate::rows::read_row;
use crate::settings::Service;
use crate::{Batch, Rows, RowsError, View};

/// A DataNode as a NameNode sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct HdfsDataNode {
    /// `HOST:PORT`.
    pub name: String,
    /// `IP:PORT`.
    pub address: String,
    /// Older NameNodes do not show it.
    pub uuid: Option<String>,
    /// `None`: the NameNode does not show it.
    pub rack: Option<String>,
    pub service: Service,
    /// HDFS counts on its replicas: it is neither dead, nor decommissioned, nor in maintenance.
    pub is_needed: bool,
}

/// The row under [`HDFS_DATANODES_KEY`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HdfsDataNodes {
    /// When the list arrived, ms of replicated time.
    pub listed_ms: i64,
    pub nodes: Vec<HdfsDataNode>,
}

impl<R: Rows + ?Sized> View<'_, R> {
    /// # Errors
    /// If the row cannot be read.
    pub fn hdfs_datanodes(&self) -> Result<Option<HdfsDataNodes>, RowsError> {
        read_row(self.rows(), HDFS_DATANODES_KEY)
    }
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// The list may precede the import.
    pub(super) fn list_hdfs_datanodes(&mut self, nodes: &[HdfsDataNode]) -> Result<(), Failure> {
        let list = HdfsDataNodes { listed_ms: self.now(), nodes: nodes.to_vec() };
        Ok(self.overlay.set_raw(HDFS_DATANODES_KEY, Some(keys::encode(&list)?))?)
    }

    pub(super) fn forget_hdfs_datanodes(&mut self) -> Result<(), RowsError> {
        match self.overlay.raw(HDFS_DATANODES_KEY)? {
            Some(_) => self.overlay.set_raw(HDFS_DATANODES_KEY, None),
            None => Ok(()),
        }
    }
}
