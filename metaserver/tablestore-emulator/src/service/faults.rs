//! Fault injection: requests and rows fail, connections break, and responses are late or corrupt.
//!
//! A seed makes the faults repeatable.

use std::time::Duration;

use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde::{Deserialize, Serialize};

use super::operation::Operation;
use super::row_write::AppliedWrite;
use super::write_rows::Entry;
use crate::error::{
    BUSY, HOT_PARTITION, NOT_ENOUGH_CAPACITY, OtsError, PARTITION_UNAVAILABLE, Result,
    SLOW_REQUEST, TABLE_NOT_READY, TIMEOUT, TOO_MANY_TABLE_OPERATIONS, UNAVAILABLE,
};

/// The kind of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum FaultKind {
    /// Error `OTSServerBusy`, without effect.
    Busy,
    /// Error `OTSServerUnavailable`, without effect.
    Unavailable,
    /// Error `OTSPartitionUnavailable`, without effect.
    PartitionUnavailable,
    /// Error `OTSTableNotReady`, without effect.
    NotReady,
    /// Error `OTSQuotaExhausted`, without effect.
    QuotaExhausted,
    /// Error `OTSNotEnoughCapacityUnit`, without effect.
    CapacityExhausted,
    /// Error `OTSTimeout`, without effect.
    TimeoutBefore,
    /// Error `OTSTimeout`, after the request took effect.
    TimeoutAfter,
    /// The connection closes without a response and without effect.
    CutBefore,
    /// The connection closes without a response, after the request took effect.
    CutAfter,
    /// The response is delayed.
    Slow,
    /// The checksum of the response is wrong.
    DamagedAnswer,
    /// Rows of a batch fail with `OTSServerBusy`, without effect.
    RowBusy,
    /// Rows of a batch fail with `OTSTimeout`, after they were written.
    RowTimeout,
    /// Error `OTSCapacityUnitExhausted`, without effect.
    HotPartition,
    /// Error `OTSRequestTimeout`, without effect.
    SlowRequest,
}

/// A fault, and the requests that it applies to.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct FaultRule {
    pub kind: FaultKind,
    /// The probability, from 0 to 1, for each request or row.
    #[serde(default = "default_rate")]
    pub rate: f64,
    /// The operations that it applies to. Empty for all.
    #[serde(default)]
    pub operations: Vec<String>,
    /// The tables that it applies to. Empty for all.
    #[serde(default)]
    pub tables: Vec<String>,
    /// Delay of the response in ms.
    #[serde(default)]
    pub delay_ms: u64,
    /// How many more times the fault occurs. `None` for no limit. Faults of rows do not
    /// use it up.
    #[serde(default)]
    pub times: Option<u64>,
}

impl FaultRule {
    /// Creates a rule for all requests.
    pub fn new(kind: FaultKind, rate: f64) -> Self {
        Self { kind, rate, operations: Vec::new(), tables: Vec::new(), delay_ms: 0, times: None }
    }
}

fn default_rate() -> f64 {
    1.0
}

/// The faults to inject.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct FaultPlan {
    /// Seed of the random numbers.
    #[serde(default)]
    pub seed: u64,
    /// All delays add up. Of the other faults, only the first that occurs has an effect.
    #[serde(default)]
    pub rules: Vec<FaultRule>,
}

/// The faults of one request.
#[derive(Debug, Default)]
pub(super) struct RequestFaults {
    pub delay: Duration,
    pub kind: Option<FaultKind>,
    pub rows: RowFaults,
}

impl RequestFaults {
    /// Returns the error that replaces the execution of the request.
    pub fn error(&self) -> Option<OtsError> {
        Some(match self.kind? {
            FaultKind::Busy => BUSY,
            FaultKind::Unavailable => UNAVAILABLE,
            FaultKind::PartitionUnavailable => PARTITION_UNAVAILABLE,
            FaultKind::NotReady => TABLE_NOT_READY,
            FaultKind::QuotaExhausted => TOO_MANY_TABLE_OPERATIONS,
            FaultKind::CapacityExhausted => NOT_ENOUGH_CAPACITY,
            FaultKind::HotPartition => HOT_PARTITION,
            FaultKind::SlowRequest => SLOW_REQUEST,
            FaultKind::TimeoutBefore => TIMEOUT,
            _ => return None,
        })
    }
}

/// The faults of the rows in a batch.
#[derive(Debug, Default)]
pub(super) struct RowFaults {
    busy_rate: f64,
    timeout_rate: f64,
    random: Option<Mutex<StdRng>>,
}

impl RowFaults {
    fn occurs(&self, rate: f64) -> bool {
        rate > 0.0
            && self.random.as_ref().is_some_and(|random| random.lock().random::<f64>() < rate)
    }

    /// Returns the error that replaces the execution of a row, if it has this fault.
    pub fn busy_error(&self) -> Option<OtsError> {
        self.occurs(self.busy_rate).then_some(BUSY)
    }

    /// Sets the errors of the rows that will not be executed.
    pub fn fail_before_execution(&self, entries: &mut [Entry<'_>]) {
        if self.busy_rate > 0.0 {
            for entry in entries {
                entry.outcome = self.busy_error().map(Err);
            }
        }
    }

    /// Returns the outcome to report for an executed row.
    pub fn fail_after_execution(
        &self,
        outcome: Option<Result<AppliedWrite>>,
    ) -> Result<AppliedWrite> {
        match outcome {
            Some(Ok(_)) if self.occurs(self.timeout_rate) => Err(TIMEOUT),
            Some(outcome) => outcome,
            None => Err(OtsError::internal("a row has no outcome")),
        }
    }
}

/// The fault injector of a service.
#[derive(Debug, Default)]
pub(super) struct Faults {
    state: Mutex<Option<State>>,
}

#[derive(Debug)]
struct State {
    plan: FaultPlan,
    random: StdRng,
}

impl Faults {
    /// Replaces the plan. An empty one ends all faults.
    pub fn set(&self, plan: FaultPlan) {
        let random = StdRng::seed_from_u64(plan.seed);
        *self.state.lock() = (!plan.rules.is_empty()).then_some(State { plan, random });
    }

    /// Returns the plan with the remaining `times` of its rules.
    pub fn plan(&self) -> FaultPlan {
        self.state.lock().as_ref().map(|state| state.plan.clone()).unwrap_or_default()
    }

    /// Chooses the faults of a request.
    pub fn decide(&self, operation: Operation, tables: &[&str]) -> RequestFaults {
        let mut faults = RequestFaults::default();
        let mut state = self.state.lock();
        let Some(State { plan, random }) = &mut *state else { return faults };
        for rule in &mut plan.rules {
            let applies = rule.times != Some(0)
                && (rule.operations.is_empty()
                    || rule.operations.iter().any(|name| name == operation.name()))
                && (rule.tables.is_empty()
                    || tables.iter().any(|table| rule.tables.iter().any(|name| name == table)));
            if !applies {
                continue;
            }
            match rule.kind {
                FaultKind::RowBusy => faults.rows.busy_rate = rule.rate,
                FaultKind::RowTimeout => faults.rows.timeout_rate = rule.rate,
                _ => {
                    let slow = rule.kind == FaultKind::Slow;
                    if (!slow && faults.kind.is_some()) || random.random::<f64>() >= rule.rate {
                        continue;
                    }
                    rule.times = rule.times.map(|times| times.saturating_sub(1));
                    faults.delay += Duration::from_millis(rule.delay_ms);
                    if !slow {
                        faults.kind = Some(rule.kind);
                    }
                    continue;
                }
            }
            let seed = random.random();
            faults.rows.random = Some(Mutex::new(StdRng::seed_from_u64(seed)));
        }
        faults
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decide(faults: &Faults, operation: Operation, table: &str) -> Option<FaultKind> {
        faults.decide(operation, &[table]).kind
    }

    #[test]
    fn rules_apply_to_their_operations_and_tables_a_limited_number_of_times() {
        let faults = Faults::default();
        assert_eq!(decide(&faults, Operation::PutRow, "a"), None);
        faults.set(FaultPlan {
            seed: 1,
            rules: vec![FaultRule {
                operations: vec!["PutRow".into()],
                tables: vec!["a".into()],
                times: Some(2),
                ..FaultRule::new(FaultKind::Busy, 1.0)
            }],
        });
        assert_eq!(decide(&faults, Operation::GetRow, "a"), None);
        assert_eq!(decide(&faults, Operation::PutRow, "b"), None);
        assert_eq!(decide(&faults, Operation::PutRow, "a"), Some(FaultKind::Busy));
        assert_eq!(decide(&faults, Operation::PutRow, "a"), Some(FaultKind::Busy));
        assert_eq!(decide(&faults, Operation::PutRow, "a"), None);
    }

    #[test]
    fn the_same_seed_gives_the_same_faults() {
        let run = || {
            let faults = Faults::default();
            let rules = vec![FaultRule::new(FaultKind::TimeoutAfter, 0.3)];
            faults.set(FaultPlan { seed: 7, rules });
            (0..200).map(|_| decide(&faults, Operation::PutRow, "a").is_some()).collect::<Vec<_>>()
        };
        let first = run();
        assert_eq!(first, run());
        let hits = first.iter().filter(|hit| **hit).count();
        assert!((30..90).contains(&hits), "{hits}");
    }
}
