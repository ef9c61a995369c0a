//! Withdraws the complete time when damage becomes known. It never waits, unlike a point.

use super::INTERVAL;
use crate::backup::complete_status::{OBJECTS_DAMAGED, is_expected, known_damage};
use crate::leader::runner::{Duty, IDLE_PAUSE, Member, Step, Term};

#[derive(Default)]
pub(in crate::leader) struct Withdrawal {
    /// See [`metafs_datanodes::complete::PointReport::damages`].
    damages: u64,
    was_damaged: bool,
}

impl Duty for Withdrawal {
    const NAME: &'static str = "the withdrawal of the complete time";

    async fn lead(&mut self, Member { server, node }: &Member, _: Term) -> Step {
        let damages = server.datanodes().point_report().map_or(0, |report| report.damages);
        let has_found = std::mem::replace(&mut self.damages, damages) < damages;
        if !is_expected(node) {
            self.was_damaged = false;
            return Ok(IDLE_PAUSE);
        }
        let damage = known_damage(server).or(has_found.then_some(OBJECTS_DAMAGED));
        // No point becomes complete while the damage lasts.
        if let Some(reason) = damage.filter(|_| !self.was_damaged) {
            tracing::warn!(reason, "the complete time is withdrawn");
            server.backup().points.withdraw(reason);
        }
        self.was_damaged = damage.is_some();
        Ok(INTERVAL)
    }
}
