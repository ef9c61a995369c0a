//! Withdraws the complete time when damage becomes known. It never waits for the store.

use super::INTERVAL;
use crate::backup::alarm;
use crate::leader::runner::{Duty, Member, Step, Term};

#[derive(Default)]
pub(in crate::leader) struct Withdrawal;

impl Duty for Withdrawal {
    const NAME: &'static str = "the withdrawal of the complete time";

    async fn lead(&mut self, Member { server, node }: &Member, _: Term) -> Step {
        alarm::replicate(server, node).await?;
        Ok(INTERVAL)
    }
}
