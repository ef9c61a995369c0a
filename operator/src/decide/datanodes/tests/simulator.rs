//! A model of DataNodes, their pods and volumes, and what three servers know about them.

use std::collections::BTreeMap;
use std::time::Duration;

use metafs_admin_api::{AdminState, BlocksStatus, DatanodeStatus, DatanodesStatus};
use metafs_namespace::settings::{DatanodeSettings, Service};

use crate::decide::datanodes::{new_settings, next};
use crate::decide::{DataNodeStep, Step};
use crate::names;
use crate::names::datanodes::HostNames;
use crate::view::PodView;
use crate::view::datanodes::{DataNodeView, DataNodesView, Outage, Rack};

pub const LEADER: &str = "demo-0";
pub const ORDINALS: u32 = 6;

#[derive(Clone, Debug, Default)]
pub struct Node {
    /// Address and template of the pod.
    pub pod: Option<(u32, u32)>,
    pub has_volume: bool,
    /// Its volume has the only replica of a block.
    pub is_needed: bool,
    /// For each server, the address of the last report.
    pub reports: [Option<u32>; 3],
    /// Seconds since the node with its volume was lost.
    pub lost_for: Option<u64>,
}

impl Node {
    pub fn serves(&self) -> bool {
        self.lost_for.is_none_or(|seconds| seconds < 30)
            && self.pod.is_some_and(|(address, _)| self.reports == [Some(address); 3])
    }
}

#[derive(Clone, Debug, Default)]
pub struct Simulator {
    pub wanted: u32,
    pub pods: u32,
    pub template: u32,
    pub nodes: BTreeMap<u32, Node>,
    pub settings: DatanodeSettings,
    last_address: u32,
}

fn hosts() -> HostNames {
    HostNames::new("demo", "data", "cluster.local")
}

pub fn name(ordinal: u32) -> String {
    names::pod("demo-datanode", ordinal)
}

pub fn host(ordinal: u32) -> String {
    hosts().host(&name(ordinal))
}

pub fn ordinal(pod: &str) -> u32 {
    names::ordinal("demo-datanode", pod).unwrap()
}

impl Simulator {
    pub fn ready(wanted: u32) -> Self {
        let mut simulator = Self { wanted, ..Self::default() };
        simulator.settle();
        simulator
    }

    /// Lets everything happen, and returns the steps of the operator.
    pub fn settle(&mut self) -> Vec<DataNodeStep> {
        let round = |_| {
            (0..ORDINALS).for_each(|ordinal| self.advance(ordinal));
            self.reconcile()
        };
        (0..60).filter_map(round).collect()
    }

    pub fn is_excluded(&self, ordinal: u32) -> bool {
        let entry = self.settings.hosts.get(&host(ordinal));
        entry.is_some_and(|entry| entry.service == Service::Decommission)
    }

    /// Lets one thing happen to a DataNode: it stops, starts, reports, or gains or loses blocks.
    pub fn advance(&mut self, ordinal: u32) {
        let is_excluded = self.is_excluded(ordinal);
        let node = self.nodes.entry(ordinal).or_default();
        match node.pod {
            _ if ordinal >= self.pods => node.pod = None,
            None => {
                self.last_address += 1;
                (node.pod, node.has_volume) = (Some((self.last_address, self.template)), true);
            }
            Some(_) if node.lost_for.is_some() => {
                node.lost_for = node.lost_for.map(|seconds| seconds + 20)
            }
            Some((address, _)) => match node.reports.iter_mut().find(|r| **r != Some(address)) {
                Some(report) => *report = Some(address),
                None => node.is_needed = !is_excluded,
            },
        }
    }

    pub fn reconcile(&mut self) -> Option<DataNodeStep> {
        self.pods = self.pods.max(self.wanted);
        let view = self.view();
        if let Some(settings) = new_settings(&view) {
            self.settings = settings;
        }
        let Step::DataNodes(step) = next(&view).step? else { panic!("a step for a server") };
        match &step {
            DataNodeStep::Restart { pod, .. } => self.node(ordinal(pod)).pod = None,
            DataNodeStep::Move { .. } => panic!("a local volume cannot move"),
            DataNodeStep::Replace { pod, .. } => {
                let node = self.node(ordinal(pod));
                assert!(node.lost_for.is_some(), "{pod} is healthy");
                *node = Node { is_needed: node.is_needed, ..Node::default() };
            }
            DataNodeStep::Shrink { to } => self.pods = *to,
            DataNodeStep::DeleteVolumes { pod, .. } => self.node(ordinal(pod)).has_volume = false,
        }
        Some(step)
    }

    pub fn node(&mut self, ordinal: u32) -> &mut Node {
        self.nodes.entry(ordinal).or_default()
    }

    pub fn view(&self) -> DataNodesView {
        let nodes = self.nodes.iter().filter(|(n, node)| **n < self.pods || node.has_volume);
        DataNodesView {
            hosts: hosts(),
            wanted: self.wanted,
            pods: self.pods,
            dead_after_seconds: Some(60),
            node_loss_grace: Duration::from_secs(20),
            template_observed: true,
            nodes: nodes.map(|(ordinal, node)| self.node_view(*ordinal, node)).collect(),
            leader: Some(LEADER.into()),
            servers: (0..3).map(|server| (format!("demo-{server}"), self.answer(server))).collect(),
            settled_servers: (0..3).map(|server| format!("demo-{server}")).collect(),
            servers_annotation: "3+0".into(),
            authoritative: true,
            replacement_refused: false,
        }
    }

    fn node_view(&self, ordinal: u32, node: &Node) -> DataNodeView {
        let gone_for = node.lost_for.map(Duration::from_secs);
        DataNodeView {
            ordinal,
            name: name(ordinal),
            host: host(ordinal),
            pod: node.pod.map(|(address, template)| PodView {
                uid: address.to_string(),
                ready: node.reports.contains(&Some(address)),
                running: true,
                terminating: false,
                outdated: template != self.template,
                unready_for: Duration::ZERO,
                ready_for: Duration::ZERO,
                role: None,
                credentials_version: None,
                start_error: None,
            }),
            addresses: node.pod.iter().map(|(address, _)| format!("fd00::{address}")).collect(),
            servers_annotation: Some("3+0".into()),
            rack: node.pod.map_or(Rack::Unknown, |_| Rack::Path(format!("/zone-{ordinal}"))),
            claims: node.has_volume.then(|| name(ordinal)).into_iter().collect(),
            unbound: false,
            outage: Outage {
                node_gone_for: gone_for,
                volume_node_gone_for: gone_for,
                ..Outage::default()
            },
            given_up: Vec::new(),
            deleted_claims: Vec::new(),
            evictable: false,
            disruption_allowed: false,
            obeys_budget: node.pod.is_some(),
            cordoned: false,
            local_to: None,
        }
    }

    fn answer(&self, server: usize) -> DatanodesStatus {
        let datanodes = self.nodes.iter().filter_map(|(ordinal, node)| {
            Some(DatanodeStatus {
                uuid: name(*ordinal),
                host_name: host(*ordinal),
                address: format!("[fd00::{}]:9866", node.reports[server]?),
                live: node.lost_for < Some(60),
                last_contact_ms: node.lost_for.unwrap_or(0) * 1000,
                reported: true,
                admin_state: match (self.is_excluded(*ordinal), node.is_needed) {
                    (false, _) => AdminState::InService,
                    (true, true) => AdminState::Decommissioning,
                    (true, false) => AdminState::Decommissioned,
                },
                capacity_bytes: 100,
                ..DatanodeStatus::default()
            })
        });
        // The count follows a death with a delay.
        let is_absent = |node: &Node| node.reports[0].is_none() || node.lost_for >= Some(80);
        let missing = self.nodes.values().any(|node| node.is_needed && is_absent(node));
        let blocks = BlocksStatus { missing: missing.into(), ..BlocksStatus::default() };
        DatanodesStatus {
            settings: self.settings.clone(),
            datanodes: datanodes.collect(),
            blocks: (server == 0).then_some(blocks),
            checking: false,
            redundancy: None,
        }
    }
}

pub fn leader(view: &mut DataNodesView) -> &mut DatanodesStatus {
    view.servers.get_mut(LEADER).unwrap()
}

pub fn blocks(view: &mut DataNodesView) -> &mut BlocksStatus {
    leader(view).blocks.as_mut().unwrap()
}
