//! Prometheus metrics of a port that clients connect to.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

#[derive(Clone, Debug, Default)]
pub struct PortMetrics {
    pub open: Gauge,
    pub accepted: Counter,
    pub rejected: Counter,
    pub reclaimed: Counter,
    pub failed: Counter,
    pub panics: Counter,
}

impl PortMetrics {
    /// Adds the metrics to `registry`, which has the prefix of the port.
    pub fn register(&self, registry: &mut Registry) {
        registry.register("connections", "Open connections", self.open.clone());
        registry.register(
            "connections_accepted",
            "Connections accepted since the start",
            self.accepted.clone(),
        );
        registry.register(
            "connections_rejected",
            "Connections rejected because the limit was reached",
            self.rejected.clone(),
        );
        registry.register(
            "connections_reclaimed",
            "Connections closed to free a connection or memory for other clients",
            self.reclaimed.clone(),
        );
        registry.register(
            "connections_failed",
            "Connections closed because of invalid input or a timeout",
            self.failed.clone(),
        );
        registry.register(
            "panics",
            "Panics while serving a client; each is a bug and closed one connection",
            self.panics.clone(),
        );
    }
}

/// Increments a gauge, and decrements it when dropped. So a cancelled task is counted correctly.
#[derive(Debug)]
pub struct GaugeGuard<'a>(&'a Gauge);

impl<'a> GaugeGuard<'a> {
    pub fn new(gauge: &'a Gauge) -> Self {
        gauge.inc();
        Self(gauge)
    }
}

impl Drop for GaugeGuard<'_> {
    fn drop(&mut self) {
        self.0.dec();
    }
}
