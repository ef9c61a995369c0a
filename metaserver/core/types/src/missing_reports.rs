//! Finds the block reports that a server lacks. The operator and `metactl` wait for them during a
//! rolling restart.
//!
//! It compares DataNodes and not blocks, so a missing block delays nothing.

use std::collections::HashSet;

use crate::{AdminState, DatanodeStatus, DatanodesStatus};

/// A DataNode without a heartbeat for this long is stale, as in HDFS.
pub const STALE_MS: u64 = 30_000;

/// Maximum number of DataNodes that a sentence names.
const MAX_NAMED: usize = 5;
/// Maximum number of characters of each name.
const MAX_NAME: usize = 120;

/// Whether a server receives the heartbeats of a DataNode.
pub fn is_alive(status: &DatanodeStatus) -> bool {
    status.live && status.last_contact_ms < STALE_MS
}

/// Whether a server knows the blocks of a DataNode, and receives its heartbeats.
pub fn is_reporting(status: &DatanodeStatus) -> bool {
    is_alive(status) && status.reported
}

fn reporting(server: &DatanodesStatus) -> impl Iterator<Item = &str> {
    server.datanodes.iter().filter(|own| is_reporting(own)).map(|own| own.uuid.as_str())
}

/// The DataNodes whose reports each server should have.
#[derive(Debug)]
pub struct ExpectedReports<'a>(Vec<&'a DatanodeStatus>);

impl<'a> ExpectedReports<'a> {
    /// Takes those that `leader` sees alive. `servers` includes the leader.
    ///
    /// A restart loses nothing of a DataNode that is decommissioned, or has reported to no server.
    pub fn new(
        leader: &'a DatanodesStatus,
        servers: impl IntoIterator<Item = &'a DatanodesStatus>,
    ) -> Self {
        let reported: HashSet<&str> = servers.into_iter().flat_map(reporting).collect();
        let expected = leader.datanodes.iter().filter(|own| {
            is_alive(own)
                && own.admin_state != AdminState::Decommissioned
                && reported.contains(own.uuid.as_str())
        });
        Self(expected.collect())
    }

    /// Returns those whose reports `server` lacks.
    pub fn missing_at(&self, server: &DatanodesStatus) -> Vec<&'a DatanodeStatus> {
        let reported: HashSet<&str> = reporting(server).collect();
        self.0.iter().copied().filter(|own| !reported.contains(own.uuid.as_str())).collect()
    }

    /// Returns a sentence that names the first of the `missing` DataNodes, if there are any.
    pub fn describe(&self, server: &str, missing: &[&DatanodeStatus]) -> Option<String> {
        let names = missing.iter().take(MAX_NAMED).map(|own| {
            let name = format!("{} ({})", own.host_name, own.address);
            name.escape_default().take(MAX_NAME).collect::<String>()
        });
        let names = Vec::from_iter(names).join(", ");
        let (count, all) = (missing.len(), self.0.len());
        let more = match count.saturating_sub(MAX_NAMED) {
            0 => String::new(),
            others => format!(" and {others} more"),
        };
        (count > 0).then(|| {
            format!(
                "{server} lacks the block reports of {count} of {all} DataNodes: {names}{more}."
            )
        })
    }
}

/// Whether a release such as `0.3.0` precedes `other`.
///
/// A rolling restart does not wait for such a server: it is either still to be upgraded, or the
/// result of a rollback.
pub fn is_older_release(version: &str, other: &str) -> bool {
    fn numbers(version: &str) -> impl Iterator<Item = Option<u64>> {
        version.split(['.', '-', '+']).take(3).map(|part| part.parse().ok())
    }
    numbers(version).lt(numbers(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(count: usize) -> DatanodesStatus {
        let datanodes = (0..count).map(|number| DatanodeStatus {
            uuid: number.to_string(),
            host_name: format!("d{number}"),
            address: "a:1".into(),
            live: true,
            reported: true,
            ..DatanodeStatus::default()
        });
        DatanodesStatus { datanodes: datanodes.collect(), ..DatanodesStatus::default() }
    }

    fn sentence(leader: &DatanodesStatus, other: &DatanodesStatus) -> Option<String> {
        let expected = ExpectedReports::new(leader, [leader, other]);
        expected.describe("s", &expected.missing_at(other))
    }

    #[test]
    fn only_live_and_needed_datanodes_are_expected() {
        let (mut leader, mut restarted) = (server(7), server(2));
        restarted.datanodes[1].reported = false;
        leader.datanodes[0].reported = false;
        leader.datanodes[3].live = false;
        leader.datanodes[4].last_contact_ms = STALE_MS;
        leader.datanodes[5].admin_state = AdminState::Decommissioned;
        leader.datanodes[6].reported = false;
        assert_eq!(
            sentence(&leader, &restarted).unwrap(),
            "s lacks the block reports of 2 of 3 DataNodes: d1 (a:1), d2 (a:1)."
        );
        assert_eq!(sentence(&leader, &server(3)), None);
    }

    #[test]
    fn the_sentence_about_ten_thousand_datanodes_is_one_short_line() {
        let mut leader = server(10_000);
        leader.datanodes[5_000].host_name = "\n".repeat(5_000);
        let text = sentence(&leader, &server(5_000)).unwrap();
        assert!(text.ends_with("d5004 (a:1) and 4995 more."), "{text}");
        assert!(text.len() < 300 && !text.contains('\n'), "{text}");
    }

    #[test]
    fn releases_are_compared_by_their_numbers() {
        assert!(is_older_release("0.9.1", "0.10.0"));
        assert!(!is_older_release("0.10.0", "0.9.1"));
        assert!(!is_older_release("0.4.0", "0.4.0-rc.1"));
    }
}
