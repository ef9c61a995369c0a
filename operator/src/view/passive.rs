//! Whether a cluster leaves its clients and DataNodes to HDFS.

use metafs_admin_api::{MoveOutPhase, MovePhase, Status};

use super::View;

/// Why all servers are standbys. The leader then changes no file, and gives no command to a
/// DataNode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Passive {
    AwaitingImport,
    Following,
    StoppedForMoveOut,
    HandedOver,
}

impl Passive {
    /// `None`: the cluster of this server serves clients.
    pub fn of(server: &Status) -> Option<Self> {
        let vitals = server.vitals.as_ref()?;
        match vitals.move_out {
            Some(MoveOutPhase::HandedOver) => Some(Self::HandedOver),
            Some(phase) if phase.is_stopped() => Some(Self::StoppedForMoveOut),
            _ if vitals.awaits_import => Some(Self::AwaitingImport),
            _ => {
                (vitals.move_in.as_ref()?.phase == MovePhase::Following).then_some(Self::Following)
            }
        }
    }

    /// The reason of the conditions that this state explains.
    pub fn reason(self) -> &'static str {
        match self {
            Self::AwaitingImport => "AwaitingImport",
            Self::Following => "Following",
            Self::StoppedForMoveOut => "StoppedForMoveOut",
            Self::HandedOver => "HandedOver",
        }
    }

    pub fn message(self) -> &'static str {
        match self {
            Self::AwaitingImport => {
                "The cluster waits for `metactl move-in import`, and serves no client."
            }
            Self::Following => {
                "The cluster follows an HDFS, and serves no client until it takes over."
            }
            Self::StoppedForMoveOut => {
                "The cluster has stopped for the way back to HDFS, and serves no client."
            }
            Self::HandedOver => "The cluster has handed over to HDFS, and serves no client.",
        }
    }
}

impl View {
    /// `None`: the leader serves clients, or there is none.
    pub fn passive(&self) -> Option<Passive> {
        Passive::of(self.leader()?.status)
    }
}
