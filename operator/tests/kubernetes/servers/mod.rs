//! Simulated metadata servers: a model of their Raft behind the real admin API.
//!
//! Each pod has its own HTTP server. The identity of a server lives as long as its volume claim.
//! All running servers of a cluster share its replicated state.

mod api;
mod datanodes;
mod ports;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard};

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use metafs_admin_api::{
    BackupStatus, Build, Format, FormatRange, Health, Integrity, Leader, Member, MemberProgress,
    NamespaceStats, NodeId, Phase, Role, SecurityProblem, Status,
};
use metafs_namespace::Settings;
use metafs_namespace::settings::DeclaredRole;
use metafs_tls::Tls;
use tokio::task::JoinHandle;

/// The image of 0.1.0. All others have the present release.
pub const OLD_IMAGE: &str = "metafs:0.1.0";

pub fn build_of(image: &str) -> Build {
    let (version, commit, formats) = match image {
        OLD_IMAGE => ("0.1.0", None, FormatRange::default()),
        _ => ("0.2.0", Some("abc1234".into()), FormatRange::SUPPORTED),
    };
    Build { version: version.into(), commit, formats }
}

/// The identity that a server stores on its volume.
#[derive(Clone, Debug)]
struct Volume {
    node: NodeId,
    cluster_id: Option<String>,
    integrity: Integrity,
}

impl Volume {
    fn empty() -> Self {
        Self { node: NodeId(rand::random()), cluster_id: None, integrity: Integrity::default() }
    }
}

/// The replicated state of a cluster.
#[derive(Clone, Debug, Default)]
pub struct Cluster {
    pub id: String,
    pub voters: BTreeMap<NodeId, Member>,
    pub learners: BTreeMap<NodeId, Member>,
    pub membership_index: u64,
    pub term: u64,
    pub leader: Option<NodeId>,
    pub settings: Option<Settings>,
    /// How many times the cluster was formed.
    pub formed: u32,
    pub files: u64,
    /// How many times the operator cleared the forced roles.
    pub roles_cleared: u32,
    /// The settings that the cluster was formed with.
    pub first_settings: Option<Settings>,
    /// The state of the backup that the leader reports. The other members leave out the upload.
    pub backup: Option<BackupStatus>,
    /// The error that answers every change of the settings.
    pub settings_error: Option<&'static str>,
    pub format: Format,
    /// The error that answers every raise of the format version.
    pub raise_error: Option<&'static str>,
    /// What each server reports on its health port.
    pub security_problems: Vec<SecurityProblem>,
}

impl Cluster {
    /// Whether the member is an observer while it does not lead.
    fn is_observer(&self, member: &Member) -> bool {
        let role = self.settings.as_ref().map(|settings| settings.role_of(&member.name));
        role == Some(DeclaredRole::Observer)
    }
}

struct Server {
    build: Build,
    claim: String,
    cluster: String,
    member: Member,
    key: String,
    filter: String,
    task: JoinHandle<()>,
}

#[derive(Default)]
struct Shared {
    /// By the uid of the claim.
    volumes: HashMap<String, Volume>,
    /// The content of the next new volume of a pod.
    snapshots: HashMap<String, Volume>,
    clusters: HashMap<String, Cluster>,
    /// By pod name.
    servers: BTreeMap<String, Server>,
    /// Every set of voters so far, in order.
    voter_history: Vec<BTreeSet<String>>,
    /// The smallest number of running voters beyond a quorum so far.
    smallest_margin: i64,
    datanodes: datanodes::DataNodes,
}

/// All servers of one namespace.
#[derive(Clone, Default)]
pub struct Servers(Arc<Mutex<Shared>>);

impl Servers {
    fn lock(&self) -> MutexGuard<'_, Shared> {
        self.0.lock().unwrap()
    }

    /// Starts the server of a pod on its volume.
    pub async fn start(
        &self,
        pod: &Pod,
        claim: &str,
        ip: IpAddr,
        key: String,
        filter: String,
        tls: Option<Tls>,
    ) {
        let build = build_of(pod.spec.as_ref().unwrap().containers[0].image.as_ref().unwrap());
        let (cluster, pod) = (&pod.labels()["metafs.dev/cluster"], &pod.name_any());
        let health = api::health_routes(self.clone(), cluster.clone());
        let task = ports::serve(ip, api::routes(self.clone(), pod), health, tls).await;
        let host = format!("{pod}.{cluster}-members");
        let member = Member {
            name: pod.to_owned(),
            raft: format!("{host}:8030"),
            admin: format!("{host}:8031"),
            web: format!("{host}:9870"),
        };
        let mut shared = self.lock();
        if !shared.volumes.contains_key(claim) {
            let volume = shared.snapshots.remove(pod).unwrap_or_else(Volume::empty);
            shared.volumes.insert(claim.to_owned(), volume);
        }
        let server = Server {
            build,
            claim: claim.to_owned(),
            cluster: cluster.to_owned(),
            member,
            key,
            filter,
            task,
        };
        if let Some(old) = shared.servers.insert(pod.to_owned(), server) {
            old.task.abort();
        }
        shared.elect(cluster);
    }

    /// Copies the present volume of a pod into its next new one.
    pub fn take_snapshot(&self, pod: &str) {
        let mut shared = self.lock();
        let volume = shared.volume(&shared.servers[pod]).clone();
        shared.snapshots.insert(pod.to_owned(), volume);
    }

    /// Lets the server of a pod report damage.
    pub fn damage(&self, pod: &str) {
        self.lock().volume_mut(pod).integrity.damage = Some("a bad block".into());
    }

    /// Starts the server of a pod again as a new node, on the same volume.
    pub fn set_aside(&self, pod: &str) {
        let mut shared = self.lock();
        let volume = shared.volume_mut(pod);
        let integrity =
            Integrity { replaces: Some(volume.node), set_aside_bytes: 100, ..Integrity::default() };
        *volume = Volume { integrity, ..Volume::empty() };
    }

    /// Reads or changes what the servers know about DataNodes.
    pub fn datanodes(&self, access: impl FnOnce(&mut datanodes::DataNodes)) {
        access(&mut self.lock().datanodes);
    }

    /// Stops the server of a pod.
    pub fn stop(&self, pod: &str) {
        let mut shared = self.lock();
        if let Some(server) = shared.servers.remove(pod) {
            server.task.abort();
            shared.elect(&server.cluster);
        }
    }

    /// Changes the cluster key of the servers of a cluster.
    pub fn set_key(&self, cluster: &str, key: &str) {
        for server in self.lock().servers.values_mut().filter(|server| server.cluster == cluster) {
            key.clone_into(&mut server.key);
        }
    }

    /// Returns the uid of the volume claim that the server of a pod uses.
    pub fn claim(&self, pod: &str) -> Option<String> {
        self.lock().servers.get(pod).map(|server| server.claim.clone())
    }

    /// Whether the server of a pod is ready.
    pub fn ready(&self, pod: &str) -> bool {
        let shared = self.lock();
        shared.servers.get(pod).is_some_and(|server| shared.is_ready(server))
    }

    /// Returns the replicated state of a cluster.
    pub fn cluster(&self, name: &str) -> Cluster {
        self.lock().clusters.get(name).cloned().unwrap_or_default()
    }

    /// Returns the names of the voters.
    pub fn voters(&self, cluster: &str) -> Vec<String> {
        let mut names: Vec<String> =
            self.cluster(cluster).voters.into_values().map(|member| member.name).collect();
        names.sort();
        names
    }

    /// Returns the name of the leader.
    pub fn leader(&self, cluster: &str) -> Option<String> {
        let cluster = self.cluster(cluster);
        Some(cluster.voters.get(&cluster.leader?)?.name.clone())
    }

    /// Returns the node id on the volume of a pod.
    pub fn node(&self, pod: &str) -> Option<NodeId> {
        let shared = self.lock();
        Some(shared.volumes.get(&shared.servers.get(pod)?.claim)?.node)
    }

    /// Returns the log filter of the server of a pod.
    pub fn filter(&self, pod: &str) -> Option<String> {
        self.lock().servers.get(pod).map(|server| server.filter.clone())
    }

    /// Returns how many voters there were after each change of the membership.
    pub fn voter_counts(&self) -> Vec<usize> {
        self.lock().voter_history.iter().map(BTreeSet::len).collect()
    }

    /// Returns the smallest number of running voters beyond a quorum since the last call. It is
    /// negative if the quorum was lost.
    pub fn take_smallest_margin(&self) -> i64 {
        std::mem::replace(&mut self.lock().smallest_margin, i64::MAX)
    }

    /// Forces the role of a member, as `hdfs haadmin -forcemanual` does.
    pub fn force_role(&self, cluster: &str, name: &str, role: DeclaredRole) {
        let mut shared = self.lock();
        if let Some(settings) = shared.clusters.get_mut(cluster).and_then(|c| c.settings.as_mut()) {
            settings.forced_roles.insert(name.to_owned(), role);
        }
        shared.elect(cluster);
    }

    /// Returns the names of the learners.
    pub fn learners(&self, cluster: &str) -> Vec<String> {
        let mut names: Vec<String> =
            self.cluster(cluster).learners.into_values().map(|member| member.name).collect();
        names.sort();
        names
    }

    /// Changes the state of the backup that the servers of a cluster report.
    pub fn set_backup(&self, cluster: &str, backup: BackupStatus) {
        self.lock().clusters.entry(cluster.to_owned()).or_default().backup = Some(backup);
    }

    /// Makes the servers of a cluster reject every change of the settings, or accept them again.
    pub fn reject_settings(&self, cluster: &str, error: Option<&'static str>) {
        self.lock().clusters.entry(cluster.to_owned()).or_default().settings_error = error;
    }

    /// Changes the replicated state of a cluster.
    pub fn change(&self, cluster: &str, change: impl FnOnce(&mut Cluster)) {
        change(self.lock().clusters.get_mut(cluster).unwrap());
    }

    /// Makes another member the leader, as Raft may at any time.
    pub fn replace_leader(&self, cluster: &str) {
        let mut shared = self.lock();
        let Some(cluster) = shared.clusters.get_mut(cluster) else { return };
        let other = cluster.voters.keys().find(|node| Some(**node) != cluster.leader).copied();
        cluster.leader = other;
        cluster.term += 1;
    }

    /// Returns how many times the operator cleared the forced roles.
    pub fn roles_cleared(&self, cluster: &str) -> u32 {
        self.cluster(cluster).roles_cleared
    }

    /// Adds to the number of files, so that the statistics change.
    pub fn write_files(&self, cluster: &str, files: u64) {
        if let Some(cluster) = self.lock().clusters.get_mut(cluster) {
            cluster.files += files;
        }
    }
}

impl Shared {
    fn volume(&self, server: &Server) -> &Volume {
        &self.volumes[&server.claim]
    }

    fn volume_mut(&mut self, pod: &str) -> &mut Volume {
        self.volumes.get_mut(&self.servers[pod].claim).unwrap()
    }

    fn running(&self, cluster: &str) -> BTreeSet<NodeId> {
        self.servers
            .values()
            .filter(|s| s.cluster == cluster)
            .map(|server| self.volume(server).node)
            .collect()
    }

    fn is_ready(&self, server: &Server) -> bool {
        let node = self.volume(server).node;
        self.clusters.get(&server.cluster).is_some_and(|c| {
            c.leader.is_some() && (c.voters.contains_key(&node) || c.learners.contains_key(&node))
        })
    }

    fn elect(&mut self, name: &str) {
        let running = self.running(name);
        let Some(cluster) = self.clusters.get_mut(name) else { return };
        let mut alive: Vec<NodeId> =
            cluster.voters.keys().filter(|node| running.contains(node)).copied().collect();
        alive.sort_by_key(|node| cluster.voters[node].name.clone());
        let quorum = cluster.voters.len() / 2 + 1;
        self.smallest_margin = self.smallest_margin.min(alive.len() as i64 - quorum as i64);
        if alive.len() < quorum {
            cluster.leader = None;
        } else {
            // An observer leads only while no standby runs.
            let standby = alive.iter().find(|node| !cluster.is_observer(&cluster.voters[*node]));
            let old = cluster.leader.filter(|leader| alive.contains(leader));
            let stays = old.filter(|leader| {
                standby.is_none() || !cluster.is_observer(&cluster.voters[leader])
            });
            let leader = stays.or(standby.copied()).or(alive.first().copied());
            if leader != cluster.leader {
                cluster.leader = leader;
                cluster.term += 1;
            }
        }
        if cluster.leader.is_some() {
            // Every running member learns the id of the cluster.
            let id = cluster.id.clone();
            let members: BTreeSet<NodeId> =
                cluster.voters.keys().chain(cluster.learners.keys()).copied().collect();
            for volume in self
                .volumes
                .values_mut()
                .filter(|v| members.contains(&v.node) && running.contains(&v.node))
            {
                volume.cluster_id = Some(id.clone());
            }
        }
        let names = self.clusters[name].voters.values().map(|member| member.name.clone()).collect();
        if self.voter_history.last() != Some(&names) {
            self.voter_history.push(names);
        }
    }

    fn status(&self, server: &Server) -> Status {
        let volume = self.volume(server);
        let cluster =
            self.clusters.get(&server.cluster).filter(|_| volume.cluster_id.is_some()).cloned();
        let cluster = cluster.unwrap_or_default();
        let running = self.running(&server.cluster);
        let leads = cluster.leader == Some(volume.node);
        let voter = cluster.voters.contains_key(&volume.node);
        let learner = cluster.learners.contains_key(&volume.node);
        let progress = |node: &NodeId, member: &Member, voter: bool| MemberProgress {
            member: member.clone().into(),
            voter,
            matched_index: leads.then_some(if running.contains(node) { 5000 } else { 1000 }),
            last_contact_ms: leads.then_some(if running.contains(node) { 5 } else { 60_000 }),
            snapshot_percent: None,
        };
        let mut members: BTreeMap<NodeId, MemberProgress> = BTreeMap::new();
        members.extend(
            cluster.voters.iter().map(|(node, member)| (*node, progress(node, member, true))),
        );
        members.extend(
            cluster.learners.iter().map(|(node, member)| (*node, progress(node, member, false))),
        );
        Status {
            version: server.build.version.clone(),
            commit: server.build.commit.clone(),
            format_version: cluster.format,
            supported_formats: server.build.formats,
            raft_protocol: 5,
            node_id: volume.node,
            own: server.member.clone(),
            cluster_id: volume.cluster_id.clone(),
            phase: match (&volume.cluster_id, voter || learner) {
                (None, _) => Phase::Pristine,
                (Some(_), true) => Phase::Member,
                (Some(_), false) => Phase::Outside,
            },
            role: match (leads, voter, learner) {
                (true, _, _) => Role::Active,
                (_, true, _) | (_, _, true) if cluster.is_observer(&server.member) => {
                    Role::Observer
                }
                (_, true, _) => Role::Standby,
                (_, _, true) => Role::Learner,
                _ => Role::None,
            },
            health: Health { ready: self.is_ready(server), reason: None },
            term: cluster.term,
            leader: cluster
                .leader
                .map(|node_id| Leader { node_id, member: cluster.voters.get(&node_id).cloned() }),
            last_log_index: 5000,
            committed_index: 5000,
            applied_index: 5000,
            membership_index: cluster.membership_index,
            membership_joint: false,
            members,
            settings_generation: cluster.settings.as_ref().map(|settings| settings.generation),
            forced_roles: cluster.settings.map(|s| s.forced_roles).unwrap_or_default(),
            backup: cluster.backup.map(|mut backup| {
                backup.upload = backup.upload.filter(|_| leads);
                backup
            }),
            trash: None,
            teams: None,
            undelete: None,
            namespace: NamespaceStats {
                directories: 1,
                files: cluster.files,
                bytes: 0,
                open_files: 0,
                checksum: "0".repeat(32),
                cleaning_up: false,
            },
            disk_used_bytes: 4096,
            disk_free_bytes: 1 << 30,
            uptime_seconds: 60,
            vitals: Some(Default::default()),
            integrity: volume.integrity.clone(),
        }
    }
}
