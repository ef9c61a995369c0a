//! One cluster of a world, with its own DataNodes, workers and clients.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::time::Duration;

use metafs_backup::{BlockObjects, ObjectPin};
use metafs_datanodes::{BackupFacts, BlockSet};
use metafs_namespace::block_backup::{BlockBackupOp, Eras};
use metafs_namespace::command::BlockOp;
use metafs_namespace::settings::{
    BackupMode, BackupSettings, BlockBackupSettings, DirectoryLocation, Location, S3Location,
};
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::{MemoryRows, Mutation, Op, Settings};
use metafs_types::block_jobs::{Job, JobResult, Task};

use super::rounds::Rounds;
use super::store::{Name, Stage, Store};
use super::world::Luck;
use super::writers::Promises;
use super::{blocks, take_jobs};
use crate::cluster::{Cluster, SERVERS};
use crate::faults::DATANODES;

/// What a cluster takes itself for.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Role {
    /// It has restored the state of this time, and is read-only.
    Drill(i64),
    /// Another cluster may have taken its backup over since its last heartbeat.
    Owner,
    Fenced,
    /// Only its late requests are left.
    Gone,
}

pub struct Running {
    pub job: Job,
    pub stage: Stage,
    /// The server that waits for the result, and its term.
    caller: Option<(usize, u64)>,
}

pub struct Site {
    pub cluster: Cluster,
    pub role: Role,
    /// The position of its backup in the world.
    pub backup: usize,
    /// The number of its journal. A later owner has a higher one.
    pub chain: u64,
    /// It has taken over with an expired state, so the owners before this one owe it no objects.
    pub trusts_from: u64,
    /// The log index of the end of its journal.
    pub uploaded: u64,
    /// What its last heartbeat has written, and when.
    pub heartbeat: Option<(BlockObjects, i64)>,
    pub jobs: Vec<Running>,
    /// The DataNodes that neither carry out commands nor report.
    pub is_slow: [bool; DATANODES],
    /// So many bytes of each block had a mark, and no client has truncated them.
    pub marked: BTreeMap<u64, u64>,
    /// The objects for which it has deleted a last replica.
    pub relied_on: BTreeSet<Name>,
    pub promises: Promises,
    /// Whether half of its new files are striped.
    pub has_groups: bool,
    pub rounds: Rounds,
    /// The pins that its last heartbeat has written.
    pub pins: Vec<ObjectPin>,
}

/// The backups differ only in their endpoints, and share the store of the blocks.
pub fn configure(cluster: &mut Cluster, backup: usize, mode: BackupMode, tiering: bool) {
    let endpoint = Some(format!("https://{backup}.invalid"));
    let location = S3Location { bucket: "backup".into(), endpoint, ..Default::default() };
    let mut backup = BackupSettings::new(mode, Location::S3(location), "demo".into());
    backup.target_time = Some("2h ago".into());
    backup.blocks = Some(BlockBackupSettings {
        enabled: true,
        directory: Some(DirectoryLocation { path: "/blocks".into() }),
        tiering,
        eviction_delay_seconds: Some(2),
        ..Default::default()
    });
    let settings = Settings { backup: Some(backup), ..Settings::default() };
    cluster.apply(Op::SetSettings(Box::new(settings))).unwrap();
}

impl Site {
    pub fn new(backup: usize, role: Role) -> Self {
        let mut cluster = Cluster::new(DATANODES);
        (cluster.deleted, cluster.has_late_copies) = (Some(Vec::new()), true);
        Self {
            cluster,
            role,
            backup,
            chain: 0,
            trusts_from: 0,
            uploaded: 0,
            heartbeat: None,
            jobs: Vec::new(),
            is_slow: Default::default(),
            marked: BTreeMap::new(),
            relied_on: BTreeSet::new(),
            promises: Promises::default(),
            has_groups: false,
            rounds: Rounds::default(),
            pins: Vec::new(),
        }
    }

    pub fn eras(&self) -> Eras {
        self.cluster.view().eras().unwrap()
    }

    pub fn is_writable(&self) -> bool {
        matches!(self.role, Role::Owner | Role::Fenced)
    }

    /// Lets a second pass for the DataNodes and the servers.
    pub fn tick(&mut self, luck: &mut Luck) {
        let (is_writable, cluster) = (self.is_writable(), &mut self.cluster);
        cluster.now += Duration::from_secs(1);
        for (datanode, is_slow) in self.is_slow.into_iter().enumerate() {
            for server in 0..SERVERS {
                if luck.allows(0.6) {
                    cluster.heartbeat(datanode, server, luck.allows(0.95));
                }
                if !is_slow && luck.allows(0.6) {
                    cluster.report(datanode, server);
                }
            }
            if !is_slow && luck.allows(0.6) {
                cluster.work(datanode, luck.allows(0.9));
            }
        }
        if is_writable && luck.allows(0.5) && cluster.view().tier_totals().unwrap().queued > 0 {
            cluster.manage(BlockOp::Backup(BlockBackupOp::ApplyTiers));
        }
        let is_fenced = self.role == Role::Fenced;
        let uploader = (!is_fenced).then(|| self.chain.to_string());
        let facts = BackupFacts { uploader, is_fenced, index: cluster.index, ..Default::default() };
        cluster.servers[cluster.leader].manager.as_mut().unwrap().set_backup_facts(facts);
        cluster.backup = Some((MemoryRows::default(), self.uploaded));
        for number in (0..SERVERS).filter(|_| luck.allows(0.8)) {
            cluster.step(number);
            let server = &cluster.servers[number];
            let Some(manager) = &server.manager else { continue };
            for job in take_jobs(&server.known) {
                assert!(is_writable || job.task == Task::Check, "a drill has ordered {job:?}");
                let caller = Some((number, manager.term()));
                self.jobs.push(Running { job, stage: Stage::Taken, caller });
            }
        }
    }

    /// Lets the workers go on. A job that the leader has given up may end much later.
    pub fn work(&mut self, store: &mut Store, luck: &mut Luck) {
        for Running { job, mut stage, mut caller } in take(&mut self.jobs) {
            if !luck.allows(0.95) {
                self.answer(caller.take(), &job, JobResult::TransferFailed("no answer".into()));
            }
            loop {
                if !luck.allows(if caller.is_some() { 0.7 } else { 0.08 }) {
                    self.jobs.push(Running { job, stage, caller });
                    break;
                }
                if let Stage::Done(result) = stage {
                    self.answer(caller, &job, result);
                    break;
                }
                stage = store.advance(&mut self.cluster, &job, stage);
            }
        }
    }

    fn answer(&self, caller: Option<(usize, u64)>, job: &Job, result: JobResult) {
        let Some((number, term)) = caller else { return };
        let server = &self.cluster.servers[number];
        if server.manager.as_ref().is_some_and(|manager| manager.term() == term) {
            server.known.finish_job(job.clone(), result, self.cluster.now);
        }
    }

    /// Compares the marks with a listing of the store.
    pub fn verify(&self, store: &Store) {
        let (eras, mut unlisted) = (self.eras(), BlockSet::default());
        unlisted.extend(blocks(&self.cluster).iter().filter_map(|row| {
            let marked = row.pieces().filter(|list| list.damaged_from.is_none())?;
            store.get(&eras, &marked).is_none().then_some(row.block.id)
        }));
        self.cluster.known().doubt_with_absences(&unlisted);
    }

    pub fn set_policy(&mut self, path: String, tier: StoragePolicy) {
        self.cluster.mutate(Mutation::SetStoragePolicy { path, policy: tier.id() }).unwrap();
    }

    /// Whether an append may start. A frontend asks until it may.
    pub fn hold(&self, id: u64) -> bool {
        let (known, stored) = (self.cluster.known(), self.cluster.stored(id).unwrap());
        let is_ready = !known.is_in_store(&stored.block)
            || known.hold(&stored.block.block, stored.replication, self.cluster.now).is_some();
        if !is_ready {
            known.request_load(id);
        }
        is_ready
    }

    /// Cuts the file of a block in half. Returns false if that is not possible now.
    pub fn truncate(&mut self, path: String, id: u64) -> bool {
        let row = self.cluster.stored(id).unwrap().block;
        let length = row.block.length / 2;
        let is_cut = (row.backed_up().is_some() || self.hold(id))
            && self.cluster.mutate(Mutation::Truncate { path, length }).is_ok();
        if is_cut {
            self.marked.entry(id).and_modify(|marked| *marked = length.min(*marked));
        }
        is_cut
    }
}
