//! DataNodes that erasure-coded groups need.

use metafs_admin_api::striping::GroupId;
use metafs_admin_api::{AdminState, DatanodeStatus, NeededGroup, Redundancy};

use super::simulator::{Simulator, leader};
use crate::decide::datanodes::evictions::Evictions;
use crate::decide::datanodes::needs::check_restart;

#[test]
fn a_group_without_a_spare_holds_restarts_and_evictions_that_keep_the_disks() {
    for (open_file, expected) in [(Some("/a"), "file \"/a\""), (None, "blk_-9223372036854775792")] {
        let mut view = Simulator::ready(3).view();
        let id = GroupId::numbered(1).get();
        let group = NeededGroup { id, open_file: open_file.map(str::to_owned) };
        let mut known = Redundancy::default();
        known.groups_without_spare.insert(leader(&mut view).datanodes[1].uuid.clone(), group);
        leader(&mut view).redundancy = Some(known);
        assert_eq!(check_restart(&view, &view.nodes[0]), Ok(()));
        let evictions = Evictions::new(&view);
        assert!(evictions.candidates.is_empty());
        assert!(!evictions.may_relax(&view));
        for hold in [check_restart(&view, &view.nodes[1]).unwrap_err(), evictions.hold.unwrap()] {
            assert!(hold.message.contains(expected), "{hold:?}");
        }
        view.nodes[1].disruption_allowed = true;
        assert_eq!(check_restart(&view, &view.nodes[1]), Ok(()));
    }
}

#[test]
fn a_silent_datanode_without_a_pod_holds_restarts_while_the_leader_counts_its_blocks() {
    for (live, admin_state, holds) in [
        (true, AdminState::InService, true),
        (true, AdminState::InMaintenance, true),
        (true, AdminState::Decommissioning, true),
        (true, AdminState::Decommissioned, false),
        (false, AdminState::InService, false),
    ] {
        let mut view = Simulator::ready(3).view();
        let host_name = "outside".into();
        let silent = DatanodeStatus { host_name, live, admin_state, ..Default::default() };
        leader(&mut view).datanodes.push(silent);
        let message = check_restart(&view, &view.nodes[0]).err().map(|hold| hold.message);
        assert_eq!(message.as_deref(), holds.then_some("outside does not report."));
        view.nodes[0].disruption_allowed = true;
        assert_eq!(check_restart(&view, &view.nodes[0]), Ok(()));
    }
}
