//! The state that all connections share.

use std::sync::Arc;

use metafs_frontend::{Backend, HaService};

use crate::data_transfer::token::TokenSigner;
use crate::limits::Limits;
use crate::metrics::RpcMetrics;

/// The Hadoop RPC frontend of a server. [`crate::serve`] runs it.
pub struct RpcServer<B> {
    pub(crate) backend: Arc<B>,
    pub(crate) limits: Limits,
    pub(crate) metrics: RpcMetrics,
    pub(crate) signer: TokenSigner,
}

impl<B: Backend + HaService> RpcServer<B> {
    pub fn new(backend: Arc<B>, limits: Limits, metrics: RpcMetrics) -> Arc<Self> {
        Arc::new(Self { backend, limits, metrics, signer: TokenSigner::new() })
    }
}
