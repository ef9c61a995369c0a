//! Prometheus metrics of the frontend.

use metafs_ports::{ActiveGauge, CallMetricNames, CallMetrics, PortMetrics};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::registry::Registry;

const NAMES: CallMetricNames = CallMetricNames {
    label: "op",
    counter: ("requests", "WebHDFS operations by result (ok, refused, failover, error)."),
    histogram: (
        "request_duration_seconds",
        "Time from the head of a request to the head of its response.",
    ),
};

/// Metrics of the WebHDFS frontend.
#[derive(Clone, Debug)]
pub struct WebMetrics {
    pub(crate) requests: CallMetrics,
    pub(crate) in_flight: ActiveGauge,
    pub(crate) port: PortMetrics,
    pub(crate) received: Counter,
    pub(crate) sent: Counter,
}

impl Default for WebMetrics {
    fn default() -> Self {
        Self {
            requests: CallMetrics::new(NAMES),
            in_flight: ActiveGauge::default(),
            port: PortMetrics::default(),
            received: Counter::default(),
            sent: Counter::default(),
        }
    }
}

impl WebMetrics {
    pub fn calls(&self) -> &CallMetrics {
        &self.requests
    }

    /// Adds the metrics to `registry`.
    pub fn register(&self, registry: &mut Registry) {
        let registry = registry.sub_registry_with_prefix("metafs_webhdfs");
        registry.register_collector(Box::new(self.requests.clone()));
        registry.register("in_flight", "Operations in progress", self.in_flight.clone());
        self.port.register(registry);
        registry.register(
            "received_bytes",
            "Bytes of file content received",
            self.received.clone(),
        );
        registry.register("sent_bytes", "Bytes of response bodies sent", self.sent.clone());
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn metrics_are_exported_with_their_labels() {
        let metrics = WebMetrics::default();
        metrics.requests.observe("GETFILESTATUS", "ok", Duration::from_micros(80));
        let mut registry = Registry::default();
        metrics.register(&mut registry);
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        for line in [
            "metafs_webhdfs_requests_total{op=\"GETFILESTATUS\",result=\"ok\"} 1",
            "metafs_webhdfs_request_duration_seconds_bucket{le=\"0.0001\",op=\"GETFILESTATUS\"} 1",
            "metafs_webhdfs_connections 0",
        ] {
            assert!(text.contains(line), "{line} in {text}");
        }
    }
}
