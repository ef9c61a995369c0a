//! The state that all connections share.

use std::sync::Arc;

use axum::Router;
use metafs_auth::Impersonation;
use metafs_frontend::Backend;

use crate::limits::Limits;
use crate::metrics::WebMetrics;
use crate::page::{self, Pages};
use crate::transfers::Transfers;

/// The WebHDFS frontend of a server. [`crate::serve`] runs it.
pub struct WebHdfsServer {
    pub(crate) backend: Arc<dyn Backend>,
    pub(crate) impersonation: Impersonation,
    pub(crate) limits: Limits,
    pub(crate) metrics: WebMetrics,
    pub(crate) pages: Pages,
    pub(crate) transfers: Transfers,
}

impl WebHdfsServer {
    pub fn new(backend: Arc<dyn Backend>, limits: Limits, metrics: WebMetrics) -> Arc<Self> {
        Self::with_pages(Arc::clone(&backend), limits, metrics, page::plain(backend))
    }

    /// `router` answers all URLs but those of WebHDFS and fsck.
    pub fn with_pages(
        backend: Arc<dyn Backend>,
        limits: Limits,
        metrics: WebMetrics,
        router: Router,
    ) -> Arc<Self> {
        let impersonation = Impersonation::new("webhdfs");
        let transfers = Transfers::new();
        Arc::new(Self {
            pages: Pages { router },
            backend,
            impersonation,
            limits,
            metrics,
            transfers,
        })
    }
}
