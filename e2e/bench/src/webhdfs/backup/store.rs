//! The process that stores the backups.

use std::path::Path;

use anyhow::Context as _;
use metafs_e2e::minio::Minio;
use metafs_e2e::tablestore::TablestoreEmulator;
use metafs_namespace::settings::{BackupMode, BackupSettings};

use crate::webhdfs::args::StoreKind;

const PREFIX: &str = "bench";

pub enum Store {
    Tablestore(TablestoreEmulator),
    S3(Minio),
}

impl Store {
    pub async fn start(kind: StoreKind, dir: &Path) -> anyhow::Result<Self> {
        Ok(match kind {
            StoreKind::Tablestore => Self::Tablestore(TablestoreEmulator::start(dir).await?),
            StoreKind::S3 => Self::S3(Minio::start_with(Some(dir), false).await?),
        })
    }

    pub fn pid(&self) -> anyhow::Result<u32> {
        let pid = match self {
            Self::Tablestore(emulator) => emulator.pid(),
            Self::S3(minio) => minio.pid(),
        };
        pid.context("the store has ended")
    }

    pub fn settings(&self, mode: BackupMode) -> BackupSettings {
        match self {
            Self::Tablestore(emulator) => emulator.settings(mode, PREFIX).into(),
            Self::S3(minio) => minio.settings(mode, PREFIX),
        }
    }

    /// The number of requests that an object store has served.
    pub async fn requests(&self) -> anyhow::Result<Option<u64>> {
        match self {
            Self::Tablestore(_) => Ok(None),
            Self::S3(minio) => minio.requests().await.map(Some),
        }
    }

    /// The time within which a write should be backed up, in ms.
    pub fn lag_goal_ms(&self) -> f64 {
        match self {
            Self::Tablestore(_) => 1_000.0,
            Self::S3(_) => 2_000.0,
        }
    }
}
