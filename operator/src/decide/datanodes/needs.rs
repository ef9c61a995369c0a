//! Finds out which DataNodes the blocks need. Evictions and rollouts both ask here.

use metafs_admin_api::striping::GroupId;
use metafs_admin_api::{AdminState, BlocksStatus, DatanodeStatus, DatanodesStatus, Redundancy};
use metafs_crds::ALLOW_DISRUPTION_ANNOTATION;

use crate::view::datanodes::{DataNodeView, DataNodesView, is_reporting};

/// Why a DataNode must stay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    pub cause: Cause,
    /// Whole sentences. They have no counts of blocks, which would change all the time.
    pub message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The leader's counts are not known, or cannot be relied on.
    Checking,
    UnderReplicated,
    DataNodeDown,
    /// The DataNode's own volumes are needed. Waiting does not end this.
    NeededReplicas,
    PodRefused,
}

impl Cause {
    pub fn as_str(self) -> &'static str {
        match self {
            Cause::Checking => "Checking",
            Cause::UnderReplicated => "UnderReplicated",
            Cause::DataNodeDown => "DataNodeDown",
            Cause::NeededReplicas => "NeededReplicas",
            Cause::PodRefused => "PodRefused",
        }
    }

    pub fn hold(self, message: impl Into<String>) -> Hold {
        Hold { cause: self, message: message.into() }
    }
}

impl Hold {
    /// The message, followed by the command that overrides the hold for a pod.
    pub fn with_override(&self, pod: &str) -> String {
        format!(
            "{} To go on at the risk of losing data, run `kubectl annotate pod {pod} \
             {ALLOW_DISRUPTION_ANNOTATION}=true`.",
            self.message
        )
    }
}

/// The leader's counts, at a moment when they show all losses that it knows of.
#[derive(Clone, Copy)]
pub struct Needs<'a> {
    view: &'a DataNodesView,
    leader: &'a DatanodesStatus,
    blocks: BlocksStatus,
}

/// Whether the leader's counts rely on the replicas of a DataNode.
fn is_counted(status: &DatanodeStatus) -> bool {
    status.live && status.admin_state != AdminState::Decommissioned
}

fn stays(status: &DatanodeStatus) -> bool {
    is_counted(status) && status.admin_state != AdminState::Decommissioning
}

fn such_as(blocks: &[u64]) -> String {
    let names: Vec<String> = blocks.iter().map(|id| format!("blk_{}", id.cast_signed())).collect();
    if names.is_empty() { String::new() } else { format!(" (such as {})", names.join(", ")) }
}

/// Whether a pod is ready, and the leader knows what is on its present disks.
pub fn is_up(view: &DataNodesView, node: &DataNodeView) -> bool {
    // A new pod can get the address of the former one, and reach another server first.
    let known = view.servers.values().flat_map(|server| node.registrations(server));
    let mut uuids = known.filter(|status| is_reporting(status)).map(|status| &status.uuid);
    let first = uuids.next();
    node.pod.as_ref().is_some_and(|pod| pod.ready && !pod.terminating)
        && view.leader().is_some_and(|leader| node.reports_to(leader))
        && uuids.all(|uuid| Some(uuid) == first)
}

/// Whether the leader's counts may rely on the replicas of a DataNode.
pub fn is_relied_on(view: &DataNodesView, node: &DataNodeView) -> bool {
    view.leader().is_none_or(|leader| node.registrations(leader).any(is_counted))
}

/// Fails if the end of a DataNode's pod would delete one of its volumes.
pub fn check_retained(node: &DataNodeView) -> Result<(), Hold> {
    let failed = node.deleted_claims.iter().find(|claim| claim.retain_error.is_some());
    failed.map_or(Ok(()), |claim| Err(Cause::NeededReplicas.hold(claim.describe())))
}

impl<'a> Needs<'a> {
    /// Returns the counts for a restart that keeps the disks.
    pub fn new(view: &'a DataNodesView) -> Result<Self, Hold> {
        let leader = view.leader().ok_or_else(|| Cause::Checking.hold("No leader answers."))?;
        let unchecked = || Cause::Checking.hold("The leader has not checked all blocks yet.");
        let blocks = leader.blocks.filter(|_| !leader.checking).ok_or_else(unchecked)?;
        Ok(Self { view, leader, blocks })
    }

    /// Returns the counts for a loss of disks. Fails while no DataNode at all may lose them.
    pub fn for_loss(view: &'a DataNodesView) -> Result<Self, Hold> {
        let needs = Self::new(view)?;
        if view.trusted_blocks().is_none() {
            return Err(Cause::Checking.hold(
                "The leader replaces no replicas at present: it waits for block reports, lacks a \
                 quorum, or is read-only.",
            ));
        }
        needs.check_copies()?;
        needs.check_without_pod(stays)?;
        Ok(needs)
    }

    /// `None`: the leader is older than 0.3.0.
    pub fn redundancy(self) -> Option<&'a Redundancy> {
        self.leader.redundancy.as_ref()
    }

    /// Fails while a DataNode that `matters` and has no pod is silent. Until it is dead, the
    /// leader's counts include its replicas.
    fn check_without_pod(self, matters: fn(&DatanodeStatus) -> bool) -> Result<(), Hold> {
        let silent = self.leader.datanodes.iter().filter(|own| matters(own) && !is_reporting(own));
        let mut hosts = silent.map(|own| &own.host_name);
        match hosts.find(|host| self.view.nodes_in_set().all(|node| node.host != **host)) {
            Some(host) => Err(Cause::DataNodeDown.hold(format!("{host} does not report."))),
            None => Ok(()),
        }
    }

    fn staying(self) -> impl Iterator<Item = &'a DatanodeStatus> {
        self.leader.datanodes.iter().filter(|status| stays(status))
    }

    /// Whether a block has too few replicas, and fewer than this number of DataNodes could hold.
    fn lacks_replicas(self, datanodes: usize) -> bool {
        match self.redundancy() {
            Some(known) => known.fewest_replicas.is_some_and(|have| (have as usize) < datanodes),
            None => self.blocks.under_replicated > 0,
        }
    }

    /// Fails while a live DataNode could get a replica that a block lacks.
    pub fn check_copies(self) -> Result<(), Hold> {
        if !self.lacks_replicas(self.staying().count()) {
            return Ok(());
        }
        let message = if self.blocks.pending_copies > 0 {
            "Blocks are under-replicated, and the leader is copying them.".to_owned()
        } else {
            format!(
                "Blocks are under-replicated{}, and no copy is running. If this lasts, add \
                 DataNodes or space, or lower the replication of the files that hdfs fsck lists.",
                self.named(|known| &known.under_replicated)
            )
        };
        Err(Cause::UnderReplicated.hold(message))
    }

    /// Whether each DataNode seems to have all under-replicated blocks already. A leader before
    /// 0.3.0 does not say so, and this guess is good enough only for a restart that keeps the disks.
    pub fn seems_saturated(self) -> bool {
        let BlocksStatus { pending_copies, under_replicated, .. } = self.blocks;
        self.redundancy().is_none()
            && pending_copies == 0
            && self.staying().all(|status| status.replicas >= under_replicated)
    }

    /// The DataNodes that are not up, and whose replicas the others do not make up for.
    pub fn down(self) -> Vec<&'a DataNodeView> {
        let view = self.view;
        let lacks = self.lacks_replicas(self.staying().count() + 1);
        let is_missed = |node: &DataNodeView| lacks && node.wanted && !node.unbound;
        let absent = view.nodes_in_set().filter(|node| !is_up(view, node));
        absent.filter(|node| is_relied_on(view, node) || is_missed(node)).collect()
    }

    /// Fails if the end of a DataNode's pod may destroy a volume that a block cannot do without.
    pub fn check_volumes(self, node: &DataNodeView) -> Result<(), Hold> {
        check_retained(node)?;
        let name = &node.name;
        let may_lose_disks = node.local_to.is_some() || !node.deleted_claims.is_empty();
        let message = match node.last_replica(self.leader) {
            _ if !may_lose_disks => return Ok(()),
            Some(id) if GroupId::of(id).is_some() => format!(
                "Erasure-coded groups{} cannot lose the blocks of {name}. Bring back or add \
                 DataNodes, and close the files that are open.",
                such_as(&[id])
            ),
            Some(id) => format!(
                "{name} has the last replica of blocks{}. Give their files more replicas, with \
                 more DataNodes if necessary, and close the files that are open.",
                such_as(&[id])
            ),
            None if self.blocks.missing > 0 && !node.reports_to(self.leader) => format!(
                "Blocks are missing{}, and {name} may have their last replicas.",
                self.named(|known| &known.missing)
            ),
            None => return Ok(()),
        };
        Err(Cause::NeededReplicas.hold(message))
    }

    /// Fails if clients could not read or write a group while a DataNode is stopped. A writer never
    /// returns to a DataNode, so even restarts that follow each other use up its parity.
    fn check_groups(self, node: &DataNodeView) -> Result<(), Hold> {
        let mut running = node.registrations(self.leader).filter(|own| is_reporting(own));
        let group = running.find_map(|own| self.redundancy()?.groups_without_spare.get(&own.uuid));
        let (Some(group), name) = (group, &node.name) else { return Ok(()) };
        Err(Cause::UnderReplicated.hold(match &group.open_file {
            Some(path) => format!(
                "The writer of the erasure-coded file {path:?} would fail without {name}. Wait \
                 until it has finished its block group, or close the file."
            ),
            None => format!(
                "Erasure-coded groups{} would be unreadable without {name}. If this lasts, add \
                 DataNodes, and close the files that are open.",
                such_as(&[group.id])
            ),
        }))
    }

    /// Like [`Self::check_volumes`], but also fails if the leader cannot tell. A restart needs no
    /// such caution, because its volumes stay or are retained.
    pub fn check_eviction(self, node: &DataNodeView) -> Result<(), Hold> {
        self.check_groups(node)?;
        self.check_volumes(node)?;
        if node.local_to.is_some() && node.has_unchecked_replicas(self.leader) {
            return Err(Cause::NeededReplicas.hold(format!(
                "{} may have the last replica of blocks. Upgrade the servers, because a leader \
                 before 0.3.0 cannot tell.",
                node.name
            )));
        }
        Ok(())
    }

    /// Names the blocks that no waiting helps, once [`Self::check_copies`] has passed.
    pub fn hopeless(self) -> impl Iterator<Item = String> {
        let missing = (self.blocks.missing > 0).then(|| {
            format!("Nothing waits for the missing blocks{}.", self.named(|known| &known.missing))
        });
        let capped = self.lacks_replicas(usize::MAX).then(|| {
            let blocks = self.named(|known| &known.under_replicated);
            format!("Some blocks{blocks} want more replicas than there are DataNodes.")
        });
        missing.into_iter().chain(capped)
    }

    fn named(self, list: fn(&Redundancy) -> &Vec<u64>) -> String {
        self.redundancy().map(|known| such_as(list(known))).unwrap_or_default()
    }
}

/// The hold that DataNodes which are down put on the others.
pub fn waits_for(down: &[&DataNodeView]) -> Hold {
    let names: Vec<&str> = down.iter().map(|node| node.name.as_str()).collect();
    Cause::DataNodeDown.hold(format!(
        "These DataNodes are down, and their replicas are not replaced yet: {}.",
        names.join(", ")
    ))
}

/// Fails if the operator must not end the pod of a DataNode, because of its deleted claims.
pub fn check_deleted_claims(view: &DataNodesView, node: &DataNodeView) -> Result<(), Hold> {
    if node.deleted_claims.is_empty() || node.disruption_allowed {
        return Ok(());
    }
    check_retained(node)?;
    let needs = Needs::for_loss(view)?;
    let mut down = needs.down();
    down.retain(|other| other.index != node.index);
    if down.is_empty() { needs.check_volumes(node) } else { Err(waits_for(&down)) }
}

/// Fails if a rollout must not restart a DataNode. One that is down may restart on its own disks.
pub fn check_restart(view: &DataNodesView, node: &DataNodeView) -> Result<(), Hold> {
    check_deleted_claims(view, node)?;
    if node.disruption_allowed || view.leader().is_some_and(|leader| !node.reports_to(leader)) {
        return Ok(());
    }
    let needs = Needs::new(view)?;
    needs.check_groups(node)?;
    needs.check_without_pod(is_counted)?;
    if needs.seems_saturated() { Ok(()) } else { needs.check_copies() }
}
