//! Pools that replace each other, and single DataNodes that are retired.

use metafs_admin_api::PolicyInUse;

use super::simulator::{ORDINALS, SLOTS, Simulator, blocks, leader, name};
use crate::decide::datanodes::{new_settings, next};
use crate::decide::{DataNodeStep, Step};
use crate::view::datanodes::DataNodesView;

fn excluded(simulator: &mut Simulator) -> Vec<u32> {
    simulator.reconcile();
    (0..SLOTS).filter(|slot| simulator.is_excluded(*slot)).collect()
}

/// The unnamed pool is being decommissioned in favour of another.
fn replacing() -> Simulator {
    let mut simulator = Simulator::ready(2);
    simulator.wanted = [0, 2, 0];
    for slot in [ORDINALS, ORDINALS + 1] {
        assert_eq!(excluded(&mut simulator), [0; 0], "writers would have too few DataNodes");
        let message = next(&simulator.view()).message;
        assert!(message.ends_with(&format!("{} has no pod yet.", name(slot))), "{message}");
        (0..4).for_each(|_| simulator.advance(slot));
    }
    assert_eq!(excluded(&mut simulator), [0, 1]);
    simulator
}

#[test]
fn a_pool_leaves_only_after_its_successor_runs() {
    let delete = |n| DataNodeStep::DeleteVolumes { pod: name(n), uids: vec![name(n)] };
    let shrink = DataNodeStep::Shrink { pool: String::new(), to: 0 };
    assert_eq!(replacing().settle(), [shrink, delete(0), delete(1)]);
}

#[test]
fn a_pool_that_is_put_back_is_in_service_before_its_successor_leaves() {
    let mut simulator = replacing();
    simulator.wanted = [2, 0, 0];
    assert_eq!(excluded(&mut simulator), [0; 0]);
    assert_eq!(excluded(&mut simulator), [ORDINALS, ORDINALS + 1]);
}

#[test]
fn the_message_says_what_a_decommission_waits_for() {
    type Change = fn(&mut DataNodesView);
    let stripe: Change = |view| {
        let policy = PolicyInUse { id: 4, name: "XOR".into(), data: 2, parity: 1 };
        leader(view).redundancy.get_or_insert_default().policies.push(policy);
    };
    let cases: [(Change, &str); 8] = [
        (stripe, "policy XOR need 3 DataNodes"),
        (stripe, "Deleted files count too"),
        (|_| (), "is copying"),
        (|view| view.replication = 3, "Too few DataNodes remain: 2"),
        (|view| leader(view).datanodes[3].remaining_bytes = 9, "no room: only 1 of the 2"),
        (|view| leader(view).datanodes[0].awaited_storage_types.push("SSD".into()), "type SSD"),
        (|view| blocks(view).paused = true, "copies no blocks"),
        (|view| _ = leader(view).datanodes.remove(0), "must start first"),
    ];
    for (change, expected) in cases {
        let mut view = replacing().view();
        change(&mut view);
        let message = next(&view).message;
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn datanodes_are_retired_one_at_a_time_and_only_when_no_block_needs_them() {
    let mut simulator = Simulator::ready(4);
    simulator.node(1).retiring = true;
    assert_eq!(excluded(&mut simulator), [1]);
    simulator.node(2).retiring = true;
    assert_eq!((excluded(&mut simulator), simulator.reconcile()), (vec![1], None));
    simulator.advance(1);
    let mut view = simulator.view();
    blocks(&mut view).waiting_for_backup = 1;
    assert!(next(&view).message.contains("waiting for the backup"));
    assert_eq!(simulator.reconcile(), Some(DataNodeStep::Retire { pod: name(1) }));
    assert_eq!(excluded(&mut simulator), [1], "the deleted DataNode still counts as live");
    assert_eq!(simulator.settle(), [DataNodeStep::Retire { pod: name(2) }]);
    assert_eq!(excluded(&mut simulator), [0; 0]);
}

#[test]
fn no_decommission_begins_while_writers_cannot_use_the_other_pool() {
    let mut simulator = Simulator::with_pools([1, 1, 0]);
    simulator.wanted[0] = 0;
    let (mut only_ssd, mut unreachable) = (simulator.view(), simulator.view());
    for (known, type_) in leader(&mut only_ssd).datanodes.iter_mut().zip(["DISK", "SSD"]) {
        known.storage_types.insert(type_.into(), Default::default());
    }
    unreachable.nodes[1].lacks_external_address = true;
    for (view, text) in [(only_ssd, "storage type DISK"), (unreachable, "no external address")] {
        assert_eq!(new_settings(&view), None);
        assert!(next(&view).message.contains(text));
    }
}

#[test]
fn a_lost_datanode_of_a_removed_pool_can_move_be_given_up_and_end() {
    let mut simulator = replacing();
    simulator.node(1).lost_for = Some(100);
    let mut view = simulator.view();
    assert_eq!(next(&view).step, None);
    view.nodes[1].outage.volume_node_gone_for = None;
    assert!(matches!(next(&view).step, Some(Step::DataNodes(DataNodeStep::Move { .. }))));
    view.nodes[1].given_up = vec![name(1)];
    assert!(matches!(next(&view).step, Some(Step::DataNodes(DataNodeStep::Replace { .. }))));
    simulator.node(1).is_needed = false;
    assert!(matches!(simulator.reconcile(), Some(DataNodeStep::Shrink { to: 1, .. })));
    assert!(matches!(simulator.reconcile(), Some(DataNodeStep::Move { .. })));
}
