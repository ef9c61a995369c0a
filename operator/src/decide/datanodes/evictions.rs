//! Chooses the DataNodes of which a node drain may evict one (`docs/adr/0068-evictions.md`).
//!
//! An evicted pod may lose its disks, as in an upgrade of a node pool. So each eviction needs a new
//! decision, and none follows while the operator is down.

use std::collections::BTreeSet;

use super::needs::{Cause, Hold, Needs, is_relied_on, is_up, waits_for};
use crate::view::datanodes::{DataNodeView, DataNodesView};

/// Limit of held DataNodes that a message explains.
const MAX_EXPLAINED: usize = 3;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evictions {
    /// The indexes of the pods of which one may be evicted, while the rest of them are ready.
    pub candidates: BTreeSet<usize>,
    /// Why the other pods must stay. `None`: each DataNode that is up is a candidate.
    pub hold: Option<Hold>,
    /// Sentences about blocks that hold up nothing, although they lack replicas.
    pub notes: Vec<String>,
}

/// A write to Kubernetes that puts [`Evictions`] into force.
#[derive(Clone, Copy, Debug)]
pub enum Change<'a> {
    /// Set or remove the label [`crate::names::datanodes::EVICTABLE`], unless the pod has changed.
    Label { node: &'a DataNodeView, evictable: bool },
    /// Let one of so many labelled pods be evicted. 0 allows no eviction.
    Budget { candidates: usize },
}

impl Evictions {
    pub fn new(view: &DataNodesView) -> Self {
        Needs::for_loss(view).and_then(|needs| Self::by_needs(view, needs)).unwrap_or_else(|hold| {
            Self { candidates: overridden(view), hold: Some(hold), notes: Vec::new() }
        })
    }

    fn by_needs(view: &DataNodesView, needs: Needs<'_>) -> Result<Self, Hold> {
        if view.replacement_refused {
            let message = "Kubernetes refuses the new pod of a DataNode in a dry run.";
            return Err(Cause::PodRefused.hold(message));
        }
        let down = needs.down();
        let check = |node: &DataNodeView| {
            if node.disruption_allowed { Ok(()) } else { needs.check_eviction(node) }
        };
        let is_next = |node: &&DataNodeView| {
            (node.cordoned || node.disruption_allowed)
                && !(down.is_empty() && is_up(view, node))
                && check(node).is_ok()
                && can_join(view, needs, &down, node)
        };
        if let Some(node) = guarded(view).find(is_next) {
            let message = format!("A DataNode is down, and only {} may be evicted.", node.name);
            let hold = Some(Cause::DataNodeDown.hold(message));
            return Ok(Self { candidates: [node.index].into(), hold, notes: Vec::new() });
        }
        if !down.is_empty() {
            return Err(waits_for(&down));
        }
        let free = guarded(view).filter(|node| is_up(view, node) && check(node).is_ok());
        let held = guarded(view).filter_map(|node| Some(check(node).err()?.message));
        let held: Vec<String> = held.take(MAX_EXPLAINED).collect();
        // The budget of the candidates would not notice the loss of a held pod.
        if needs.redundancy().is_some_and(|known| !known.survives_two)
            && guarded(view).any(|node| check(node).is_err() && is_relied_on(view, node))
        {
            return Err(Cause::NeededReplicas.hold(format!(
                "{} The other DataNodes wait too, because some blocks have only two replicas, or \
                 too little parity.",
                held.join(" ")
            )));
        }
        Ok(Self {
            candidates: free.map(|node| node.index).collect(),
            hold: (!held.is_empty()).then(|| Cause::NeededReplicas.hold(held.join(" "))),
            notes: needs.hopeless().collect(),
        })
    }

    /// Whether the DataNodes are healthy, so that a hold could last for ever. Relaxed budgets then
    /// hold no pod.
    pub fn may_relax(&self, view: &DataNodesView) -> bool {
        let is_sound = |node: &DataNodeView| is_up(view, node) && node.deleted_claims.is_empty();
        let known = view.leader().and_then(|leader| leader.redundancy.as_ref());
        let lacks_parity = known.is_some_and(|own| !own.groups_without_spare.is_empty());
        let waits = lacks_parity
            || self.hold.as_ref().is_some_and(|hold| hold.cause != Cause::NeededReplicas);
        view.nodes_in_set().next().is_none() || (!waits && view.nodes_in_set().all(is_sound))
    }

    /// Returns the writes in an order that is safe if it stops anywhere: the budget never has more
    /// labelled pods than it expects. One write forbids all evictions, so the labels then stay.
    pub fn changes<'a>(&self, view: &'a DataNodesView) -> Vec<Change<'a>> {
        let labels = |evictable: bool| {
            let differs = move |node: &&DataNodeView| {
                !self.candidates.is_empty()
                    && node.evictable != evictable
                    && self.candidates.contains(&node.index) == evictable
            };
            view.nodes.iter().filter(differs).map(move |node| Change::Label { node, evictable })
        };
        let budget = Change::Budget { candidates: self.candidates.len() };
        labels(false).chain([budget]).chain(labels(true)).collect()
    }
}

/// The pods whose eviction a budget can refuse.
fn guarded(view: &DataNodesView) -> impl Iterator<Item = &DataNodeView> {
    view.nodes_in_set().filter(|node| node.obeys_budget)
}

/// Whether a DataNode may go while others are down: they share a node or a rack, and no block with
/// several replicas has all of them there. Otherwise the drain of a node with two DataNodes could
/// not end, because the first one cannot start again before that.
fn can_join(
    view: &DataNodesView,
    needs: Needs<'_>,
    down: &[&DataNodeView],
    node: &DataNodeView,
) -> bool {
    let others = || down.iter().copied().filter(|other| other.index != node.index);
    let Some(known) = needs.redundancy() else { return others().next().is_none() };
    let rack = |node: &DataNodeView| view.leader()?.settings.hosts.get(&node.host)?.rack.as_ref();
    let shares_rack = rack(node).is_some() && others().all(|other| rack(other) == rack(node));
    let shares_node =
        others().all(|other| other.local_to.is_some() && other.local_to == node.local_to);
    let relied_on = others().chain([node]).filter(|node| is_relied_on(view, node)).count();
    // The counts ignore the replicas of a dead DataNode. They may be the last ones if another
    // DataNode has just lost its disks.
    if relied_on > 0 && !is_relied_on(view, node) {
        return false;
    }
    (shares_rack && known.survives_rack)
        || (shares_node && relied_on <= if known.survives_two { 2 } else { 1 })
}

/// Returns the candidates among the pods that a person has released. They still go one at a time:
/// a DataNode that has just stopped holds them up, unless it is released too.
fn overridden(view: &DataNodesView) -> BTreeSet<usize> {
    let is_ready = |node: &DataNodeView| node.pod.as_ref().is_some_and(|pod| pod.ready);
    let is_expected = |node: &DataNodeView| match &node.pod {
        Some(pod) if !pod.terminating => !pod.ready && !node.disruption_allowed,
        _ => true,
    };
    if view.nodes_in_set().any(|node| is_expected(node) && is_relied_on(view, node)) {
        return BTreeSet::new();
    }
    let released = || guarded(view).filter(|node| node.disruption_allowed);
    let first = released().find(|node| node.cordoned);
    match first.or_else(|| released().find(|node| !is_ready(node))) {
        Some(node) => [node.index].into(),
        None => released().map(|node| node.index).collect(),
    }
}
