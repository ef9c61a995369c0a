//! Keeps the calls of the last five minutes, so that the charts are full when the page opens.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use metafs_ports::CallMetrics;
use parking_lot::Mutex;
use serde::Serialize;

const INTERVAL: Duration = Duration::from_secs(2);
const SAMPLES: usize = 150;

type Buckets = [u64; CallMetrics::BOUNDS.len()];

/// The calls of one interval over Hadoop RPC and over WebHDFS, by their duration.
pub(crate) type Sample = [Buckets; 2];

/// The recent calls of this server.
#[derive(Default)]
pub struct Activity(Mutex<VecDeque<Sample>>);

/// One interval of all servers.
#[derive(Debug, PartialEq, Serialize)]
pub(crate) struct Point {
    /// Calls per second.
    rpc: f32,
    web: f32,
    /// Seconds; `None` without calls.
    median: Option<f32>,
    slowest: Option<f32>,
}

impl Activity {
    /// Samples the calls of clients over Hadoop RPC and WebHDFS, until the server stops.
    pub async fn record(self: Arc<Self>, calls: impl Fn() -> Sample) {
        let (mut before, mut ticks) = (Sample::default(), tokio::time::interval(INTERVAL));
        loop {
            ticks.tick().await;
            let now = calls();
            let mut samples = self.0.lock();
            samples.push_front([0, 1].map(|i| combine(now[i], before[i], u64::saturating_sub)));
            samples.truncate(SAMPLES);
            before = now;
        }
    }

    /// Returns the samples, the newest first.
    pub(crate) fn samples(&self) -> Vec<Sample> {
        self.0.lock().iter().copied().collect()
    }
}

fn combine(left: Buckets, right: Buckets, operation: fn(u64, u64) -> u64) -> Buckets {
    std::array::from_fn(|i| operation(left[i], right[i]))
}

/// Adds up the samples of the same age, so the clocks of the servers do not matter.
pub(crate) fn points(servers: &[Vec<Sample>]) -> Vec<Point> {
    let add = |left, right| combine(left, right, u64::saturating_add);
    let rate = |calls| (count(&calls) / INTERVAL.as_secs_f64()) as f32;
    let point = |age| {
        let samples = servers.iter().filter_map(|samples| samples.get(age).copied());
        let [rpc, web] = samples.reduce(|a: Sample, b| [add(a[0], b[0]), add(a[1], b[1])])?;
        let [median, slowest] = [0.5, 0.99].map(|share| quantile(&add(rpc, web), share));
        Some(Point { rpc: rate(rpc), web: rate(web), median, slowest })
    };
    (0..SAMPLES).map_while(point).collect()
}

fn count(buckets: &Buckets) -> f64 {
    buckets.iter().map(|calls| *calls as f64).sum()
}

/// Estimates a quantile in seconds. It assumes that calls are spread evenly within a bucket.
fn quantile(buckets: &Buckets, share: f64) -> Option<f32> {
    let (mut rank, mut lower) = (count(buckets) * share, 0.0);
    for (calls, upper) in buckets.map(|calls| calls as f64).into_iter().zip(CallMetrics::BOUNDS) {
        if calls > 0.0 && rank <= calls {
            let width = if upper.is_finite() { upper - lower } else { 0.0 };
            return Some((lower + width * rank / calls) as f32);
        }
        (rank, lower) = (rank - calls, upper);
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_points_cover_all_servers_and_an_idle_interval_has_no_latency() {
        let [mut fast, mut slow, idle] = [Sample::default(); 3];
        fast[0][0] = 80;
        *slow[1].last_mut().unwrap() = 20;
        let expected = [
            Point { rpc: 40.0, web: 10.0, median: Some(0.000_031_25), slowest: Some(10.0) },
            Point { rpc: 0.0, web: 0.0, median: None, slowest: None },
        ];
        assert_eq!(points(&[vec![fast, idle], vec![slow], Vec::new()]), expected);
    }
}
