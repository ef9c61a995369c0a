//! The emulated service, without sockets: it takes requests and returns responses.
//!
//! The HTTP server calls [`Service::handle`]. A client in the same process can do that, too.

mod auth;
mod batch_get;
mod batch_write;
mod bulk;
mod catalog;
mod counters;
mod damage;
mod definitions;
mod dispatch;
mod faults;
mod handle;
mod indexes;
mod locks;
mod operation;
mod range;
mod row_write;
mod rows;
mod sessions;
mod settings;
mod splits;
mod tables;
mod transactions;
mod write_rows;

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use parking_lot::Mutex;

pub use counters::{Counters, OperationCounts};
pub use damage::{Damage, DamageError};
pub use faults::{FaultKind, FaultPlan, FaultRule};
pub use operation::Operation;
pub use settings::{AccessKey, KeyColumnSetting, Settings, TableSetting, TransactionSettings};

use catalog::Catalog;
use faults::Faults;
use locks::PartitionLocks;
use sessions::Sessions;

use crate::error::OtsError;
use crate::store::{Memory, Rocks, Store, StoreError};

/// Returns the current time, in ms since the epoch. Simulations pass a clock of their own.
pub type Clock = Arc<dyn Fn() -> i64 + Send + Sync>;

/// The reason why the service cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The store or the settings are invalid.
    #[error("cannot start: {0}")]
    Invalid(#[from] OtsError),
}

/// The result of a request.
#[derive(Debug)]
pub struct Reply {
    /// `None` if the connection must be closed without a response.
    pub response: Option<http::Response<Bytes>>,
    /// How long to wait before the response.
    pub delay: Duration,
}

/// An emulated Tablestore with its instances, tables and rows.
pub struct Service {
    settings: Settings,
    store: Box<dyn Store>,
    catalog: Catalog,
    locks: PartitionLocks,
    sessions: Sessions,
    faults: Faults,
    counters: Counters,
    clock: Clock,
    table_operations: Mutex<TableOperations>,
}

/// The state of table operations. Its lock serializes them.
#[derive(Debug)]
struct TableOperations {
    next_id: u32,
    /// Times of the operations in the last second, in ms since the epoch.
    recent: VecDeque<i64>,
}

impl std::fmt::Debug for Service {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Service").field("settings", &self.settings).finish_non_exhaustive()
    }
}

impl Service {
    /// Starts the service, and creates the missing tables of the settings.
    pub fn start(
        settings: Settings,
        store: Box<dyn Store>,
        clock: Clock,
    ) -> Result<Self, StartError> {
        let (catalog, next_id) = Catalog::load(&*store)?;
        let service = Self {
            settings,
            store,
            catalog,
            locks: PartitionLocks::default(),
            sessions: Sessions::default(),
            faults: Faults::default(),
            counters: Counters::default(),
            clock,
            table_operations: Mutex::new(TableOperations { next_id, recent: VecDeque::new() }),
        };
        service.create_configured_tables()?;
        Ok(service)
    }

    /// Starts the service in memory, with the system's clock.
    pub fn in_memory(settings: Settings) -> Result<Self, StartError> {
        Self::start(settings, Box::new(Memory::default()), system_clock())
    }

    /// Starts the service with RocksDB in `dir`, and the system's clock.
    pub fn open(settings: Settings, dir: &Path) -> Result<Self, StartError> {
        Self::start(settings, Box::new(Rocks::open(dir)?), system_clock())
    }

    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    pub fn set_faults(&self, plan: FaultPlan) {
        self.faults.set(plan);
    }

    pub fn faults(&self) -> FaultPlan {
        self.faults.plan()
    }

    fn now(&self) -> i64 {
        (self.clock)()
    }
}

pub fn system_clock() -> Clock {
    Arc::new(|| {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        i64::try_from(now.as_millis()).unwrap_or(i64::MAX)
    })
}
