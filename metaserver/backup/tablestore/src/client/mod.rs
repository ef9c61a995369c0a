//! The client: operations, retries, limits.
//!
//! Only [`call`] does I/O, through the [`Transport`]. The other files build requests, and interpret
//! responses.

mod batch_packer;
mod batch_progress;
mod batch_write;
mod call;
mod config;
mod error;
mod range;
mod read;
mod table;
mod validate;
mod write;

use std::sync::Arc;

pub use batch_packer::BatchPacker;
pub use batch_write::BatchWriteResult;
pub use config::{Clock, Config, ConfigError, SystemClock};
pub use error::{Error, ErrorKind, LimitError};
pub use range::{Direction, RangePage, RangePages, RangeRead, SplitPoints};
pub use read::{GetResult, ReadOptions, Versions};
pub use table::{
    DefinedColumnSchema, DefinedColumnType, IndexMeta, PrimaryKeyOption, PrimaryKeySchema,
    PrimaryKeyType, SseSpecification, StreamSpecification, TableDescription, TableOptions,
    TableSpec, TableUpdate,
};
pub use write::{ConsumedUnits, Returning, RowWrite, WriteResult};

use crate::transport::{HttpTransport, Transport};

struct Inner {
    config: Config,
    transport: Arc<dyn Transport>,
}

/// A client of one instance. Clones are cheap and share their connections.
#[derive(Clone)]
pub struct Client {
    inner: Arc<Inner>,
}

impl std::fmt::Debug for Client {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Client").field("config", &self.inner.config).finish_non_exhaustive()
    }
}

impl Client {
    /// Creates a client over HTTP. It does not connect yet.
    pub fn new(config: Config) -> Result<Self, ConfigError> {
        let transport = Arc::new(HttpTransport::new(&config.http)?);
        Self::with_transport(config, transport)
    }

    /// Creates a client over another transport.
    pub fn with_transport(
        config: Config,
        transport: Arc<dyn Transport>,
    ) -> Result<Self, ConfigError> {
        let config = config.checked()?;
        Ok(Self { inner: Arc::new(Inner { config, transport }) })
    }
}
