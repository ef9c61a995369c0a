//! The schedules of `simulation.rs` over the real client and the Tablestore emulator.
//!
//! The network loses, reorders, delays and repeats whole requests and responses. `SIM_SCHEDULES`
//! sets the number of schedules, and `SIM_SEED` runs a single one again.

#[path = "sim/emulator.rs"]
mod emulator;
mod sim;

use emulator::Emulator;
use sim::network::FaultClass;
use sim::simulator::run_schedule;

#[test]
fn every_restore_gives_a_state_from_the_history() {
    let summary = sim::run::run(300, 1_500, async |seed| run_schedule(seed, Emulator::new).await);
    let Some(summary) = summary else { return };
    for class in [FaultClass::Cut, FaultClass::Delay, FaultClass::Reordering] {
        assert!(summary.injected.total(class) >= 7 * summary.schedules, "{class:?}: {summary:?}");
    }
    for class in [FaultClass::Repetition, FaultClass::ServiceError] {
        assert!(summary.injected.total(class) >= summary.schedules, "{class:?}: {summary:?}");
    }
    assert!(summary.over_client > summary.schedules, "{summary:?}");
}
