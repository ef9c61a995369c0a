//! Adds settings, files and a backup to a simulated server. The backup's own simulation tests that
//! real servers behave like this model.

use std::collections::{BTreeMap, BTreeSet};

use metafs_admin_api::{
    BackupStatus, BlockBackupStatus, DrainState, Format, RecoveryState, UploadPhase,
};
use metafs_namespace::settings::{Settings, TablestoreMode};
use rand::RngExt as _;

use super::World;
use crate::decide::simulator::Simulator;
use crate::status::backup::tests::{recovering, uploading};
use crate::view::View;

#[derive(Default)]
pub struct Store {
    /// By their prefixes.
    pub backups: BTreeMap<String, Backup>,
    /// Rounds until it answers again.
    pub down_rounds: u32,
}

#[derive(Default)]
pub struct Backup {
    owner: u64,
    heartbeat: u32,
    pub files: BTreeSet<u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Phase {
    /// The cluster has not looked for a backup yet.
    #[default]
    Closed,
    /// It waits whether this heartbeat of the owner changes.
    Watching(u32),
    AwaitsDecision,
    Loading,
    Open,
}

pub struct Servers {
    pub raft: Simulator,
    pub data: Data,
}

impl Default for Servers {
    fn default() -> Self {
        Self { raft: Simulator::new(1), data: Data::default() }
    }
}

/// What the volume of the server contains.
#[derive(Default)]
pub struct Data {
    id: Option<u64>,
    pub settings: Option<Settings>,
    /// All prefixes that the settings have had.
    pub prefixes: BTreeSet<String>,
    pub phase: Phase,
    pub files: BTreeSet<u64>,
    /// The backup lacks some of the files.
    pub is_ahead: bool,
    is_fenced: bool,
    pub drains: bool,
}

impl Servers {
    pub fn is_in(&self, phase: Phase) -> bool {
        self.raft.leader.is_some() && self.data.phase == phase
    }

    /// Returns the file that a client has written.
    pub fn tick(&mut self, runs: bool, world: &mut World) -> Option<u64> {
        if !runs {
            self.raft.pods.clear();
            self.raft.leader = None;
            return None;
        }
        self.raft.tick();
        let writes = self.is_in(Phase::Open) && !self.data.drains;
        let data = &mut self.data;
        let backup = data.settings.as_ref()?.backup()?;
        let file = writes.then(|| world.random.random::<u64>());
        data.files.extend(file);
        data.is_ahead |= writes;
        if backup.mode == TablestoreMode::Disabled {
            data.phase = Phase::Open;
        } else if world.store.down_rounds == 0 {
            let id = *data.id.get_or_insert_with(|| world.random.random());
            let new = Backup { owner: id, ..Backup::default() };
            data.exchange(id, world.store.backups.entry(backup.prefix).or_insert(new));
        }
        file
    }

    pub fn view(&self) -> View {
        let mut view = self.raft.view();
        view.upgrade.lock = Format::NEWEST;
        for server in view.members.iter_mut().filter_map(|member| member.server.as_mut()) {
            server.format_version = Format::NEWEST;
            server.supported_formats.newest = Format::NEWEST;
            server.settings_generation = self.data.settings.as_ref().map(|own| own.generation);
            server.health.ready &= self.data.settings.is_some();
            server.backup = self.data.report();
        }
        view
    }
}

impl Data {
    pub fn put_settings(&mut self, settings: Settings) {
        self.prefixes.extend(settings.backup().map(|backup| backup.prefix));
        self.settings = Some(settings);
    }

    pub fn uploads_blocks(&self) -> bool {
        self.settings.as_ref().and_then(Settings::blocks).is_some_and(|blocks| blocks.enabled)
    }

    /// Restores from the backup, or uploads to it.
    fn exchange(&mut self, id: u64, backup: &mut Backup) {
        self.phase = match self.phase {
            Phase::Closed if backup.owner == id => Phase::Open,
            Phase::Closed => Phase::Watching(backup.heartbeat),
            Phase::Watching(seen) if seen != backup.heartbeat => Phase::AwaitsDecision,
            Phase::Watching(_) => {
                backup.owner = id;
                Phase::Loading
            }
            Phase::Loading => {
                self.files.clone_from(&backup.files);
                Phase::Open
            }
            Phase::AwaitsDecision | Phase::Open => self.phase,
        };
        self.is_fenced = backup.owner != id;
        if !self.is_fenced {
            backup.heartbeat += 1;
            backup.files.extend(&self.files);
            self.is_ahead = false;
        }
    }

    pub fn report(&self) -> Option<BackupStatus> {
        let settings = self.settings.as_ref()?.backup()?;
        let mut report = match self.phase {
            Phase::Closed => BackupStatus { closed: true, ..uploading(UploadPhase::Starting) },
            Phase::Watching(_) | Phase::AwaitsDecision => recovering(RecoveryState::Waiting),
            Phase::Loading => recovering(RecoveryState::Loading),
            Phase::Open if self.is_fenced => uploading(UploadPhase::Fenced),
            Phase::Open => uploading(UploadPhase::Tailing),
        };
        let synced = self.phase == Phase::Open && !self.is_ahead;
        if let Some(upload) = &mut report.upload {
            upload.synced = synced;
        }
        let drain = if synced { DrainState::Drained } else { DrainState::Draining };
        let (enabled, drain) = (self.uploads_blocks(), self.drains.then_some(drain));
        Some(BackupStatus {
            mode: settings.mode,
            location: format!("s3://b/{}", settings.prefix),
            awaits_decision: self.phase == Phase::AwaitsDecision,
            blocks: Some(BlockBackupStatus { enabled, synced, drain, ..Default::default() }),
            ..report
        })
    }
}
