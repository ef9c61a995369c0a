//! The observed state of the Balancer.

use std::time::Duration;

#[derive(Clone, Debug)]
pub struct BalancerView {
    pub threshold_percent: u8,
    /// Identifies the run that the present DataNodes need.
    pub run_id: String,
    pub run: Run,
}

/// What the pod of the Balancer shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Run {
    /// There is no pod.
    Due,
    /// The pod belongs to an earlier run, or is being deleted.
    Obsolete,
    Starting,
    Running,
    Succeeded,
    Failed {
        why: String,
        ago: Duration,
        /// The Balancer has worked, but found no block that it may move.
        is_exhausted: bool,
    },
}
