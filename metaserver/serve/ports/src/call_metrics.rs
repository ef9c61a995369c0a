//! Counts the calls of a frontend, and how long they take.
//!
//! The families of the Prometheus library would hash the labels of each call twice, and take three
//! locks. Here a call takes that of its thread, and hashes nothing.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use metafs_load::PerThread;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;

/// Upper bounds in seconds, from a cached read to a write that waits for an election.
const BOUNDS: [f64; 15] = [
    0.000_05,
    0.000_1,
    0.000_25,
    0.000_5,
    0.001,
    0.002_5,
    0.005,
    0.01,
    0.025,
    0.05,
    0.1,
    0.5,
    2.0,
    10.0,
    f64::INFINITY,
];

/// The names and descriptions of the metrics of a frontend.
#[derive(Clone, Copy, Debug)]
pub struct CallMetricNames {
    /// The label for the operation.
    pub label: &'static str,
    /// The counter, which also has the label `result`.
    pub counter: (&'static str, &'static str),
    pub histogram: (&'static str, &'static str),
}

/// A counter and a histogram of calls. Clones share them.
#[derive(Clone, Debug)]
pub struct CallMetrics {
    names: CallMetricNames,
    series: Arc<PerThread<BTreeMap<Key, Series>>>,
}

/// The address and length of the two names of a [`Series`], which compare faster than their text.
type Key = [(usize, usize); 2];

/// An operation, a result, and their calls.
type Series = (&'static str, &'static str, Durations);

#[derive(Clone, Copy, Debug, Default)]
struct Durations {
    seconds: f64,
    buckets: [u64; BOUNDS.len()],
}

impl Durations {
    fn add(&mut self, other: &Self) {
        self.seconds += other.seconds;
        self.buckets.iter_mut().zip(other.buckets).for_each(|(own, more)| *own += more);
    }

    fn count(&self) -> u64 {
        self.buckets.iter().sum()
    }
}

impl CallMetrics {
    /// The upper bounds of the buckets, in seconds.
    pub const BOUNDS: [f64; BOUNDS.len()] = BOUNDS;

    pub fn new(names: CallMetricNames) -> Self {
        Self { names, series: Arc::default() }
    }

    /// Counts all calls so far by their duration.
    pub fn buckets(&self) -> [u64; BOUNDS.len()] {
        self.buckets_of(|_| true)
    }

    /// The same for the operations that `counts` selects.
    pub fn buckets_of(&self, counts: impl Fn(&str) -> bool) -> [u64; BOUNDS.len()] {
        let series = self.collect();
        let mut all = Durations::default();
        let selected = series.iter().filter(|(operation, ..)| counts(operation));
        selected.for_each(|(.., durations)| all.add(durations));
        all.buckets
    }

    /// Returns the series of all threads.
    fn collect(&self) -> Vec<Series> {
        self.series.all().flat_map(|part| Vec::from_iter(part.values().copied())).collect()
    }

    /// Records a finished call.
    pub fn observe(&self, operation: &'static str, result: &'static str, duration: Duration) {
        let seconds = duration.as_secs_f64();
        let mut series = self.series.own();
        let key = [operation, result].map(|name| (name.as_ptr().addr(), name.len()));
        let (.., durations) =
            series.entry(key).or_insert_with(|| (operation, result, Durations::default()));
        durations.seconds += seconds;
        durations.buckets[BOUNDS.partition_point(|bound| *bound < seconds)] += 1;
    }
}

impl Collector for CallMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut counts = BTreeMap::<_, u64>::new();
        let mut histograms = BTreeMap::<_, Durations>::new();
        for (operation, result, durations) in self.collect() {
            *counts.entry((operation, result)).or_default() += durations.count();
            histograms.entry(operation).or_default().add(&durations);
        }
        let CallMetricNames { label, counter, histogram } = self.names;
        let mut family =
            encoder.encode_descriptor(counter.0, counter.1, None, MetricType::Counter)?;
        for ((operation, result), count) in counts {
            let labels = [(label, operation), ("result", result)];
            family.encode_family(&labels)?.encode_counter::<NoLabelSet, _, u64>(&count, None)?;
        }
        let mut family =
            encoder.encode_descriptor(histogram.0, histogram.1, None, MetricType::Histogram)?;
        for (operation, durations) in histograms {
            let buckets: Vec<_> = BOUNDS.into_iter().zip(durations.buckets).collect();
            family.encode_family(&[(label, operation)])?.encode_histogram::<NoLabelSet>(
                durations.seconds,
                durations.count(),
                &buckets,
                None,
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::registry::Registry;

    use super::*;

    #[test]
    fn scrape_adds_up_the_calls_of_all_threads() {
        let names = CallMetricNames { label: "op", counter: ("n", "N."), histogram: ("t", "T.") };
        let metrics = CallMetrics::new(names);
        std::thread::scope(|scope| {
            scope.spawn(|| metrics.observe("a", "ok", Duration::from_millis(500)));
            scope.spawn(|| metrics.observe("a", "ok", Duration::from_secs(1)));
            scope.spawn(|| metrics.observe("a", "error", Duration::from_secs(60)));
        });
        let mut registry = Registry::default();
        registry.sub_registry_with_prefix("p").register_collector(Box::new(metrics));
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        for line in [
            r#"p_n_total{op="a",result="ok"} 2"#,
            r#"p_n_total{op="a",result="error"} 1"#,
            r#"p_t_sum{op="a"} 61.5"#,
            r#"p_t_count{op="a"} 3"#,
            r#"p_t_bucket{le="0.1",op="a"} 0"#,
            r#"p_t_bucket{le="0.5",op="a"} 1"#,
            r#"p_t_bucket{le="10.0",op="a"} 2"#,
            r#"p_t_bucket{le="+Inf",op="a"} 3"#,
        ] {
            assert!(text.lines().any(|found| found == line), "no {line} in {text}");
        }
    }
}
