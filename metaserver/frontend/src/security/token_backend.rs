//! What tokens need of a [`Backend`], as a trait object, so that their code is compiled once.

use std::sync::Arc;

use futures::future::BoxFuture;
use metafs_namespace::token_keys::Keys;
use metafs_namespace::tokens::TokenOp;
use metafs_namespace::{Failure, FsError, Reply};

use super::keyring::retriable;
use super::settings::Security;
use crate::backend::{Backend, CommittedView, Freshness};

/// The part of [`Backend`] that tokens and their keys need.
pub trait TokenBackend: Send + Sync {
    /// See [`Backend::security`].
    fn policy(&self) -> &Security;

    /// See [`Backend::time_ms`].
    fn now_ms(&self) -> i64;

    /// Waits until the applied state has this freshness.
    fn catch_up(&self, freshness: Freshness) -> BoxFuture<'_, Result<(), FsError>>;

    /// Runs `read` on the applied state, unless the storage fails.
    fn visit_applied(&self, read: &mut dyn FnMut(&CommittedView<'_>));

    /// See [`Backend::change_tokens`].
    fn replicate(&self, op: TokenOp) -> BoxFuture<'_, Result<Reply, FsError>>;
}

impl<B: Backend> TokenBackend for B {
    fn policy(&self) -> &Security {
        self.security()
    }

    fn now_ms(&self) -> i64 {
        self.time_ms()
    }

    fn catch_up(&self, freshness: Freshness) -> BoxFuture<'_, Result<(), FsError>> {
        Box::pin(self.query(freshness, |_| Ok(())))
    }

    fn visit_applied(&self, read: &mut dyn FnMut(&CommittedView<'_>)) {
        self.peek(|view| {
            read(view);
            Ok(())
        });
    }

    fn replicate(&self, op: TokenOp) -> BoxFuture<'_, Result<Reply, FsError>> {
        Box::pin(self.change_tokens(op))
    }
}

/// Runs `read` on the applied state.
pub(super) fn applied<T>(
    backend: &dyn TokenBackend,
    read: impl Fn(&CommittedView<'_>) -> Result<T, Failure>,
) -> Result<T, FsError> {
    let mut result = None;
    backend.visit_applied(&mut |view| match read(view) {
        Ok(value) => result = Some(Ok(value)),
        Err(Failure::Fs(error)) => result = Some(Err(error)),
        Err(Failure::Rows(error)) => tracing::error!(%error, "cannot read the tokens"),
    });
    result.unwrap_or_else(|| Err(retriable("The server cannot read its storage")))
}

/// Returns the keys that this server has applied. Inside a query, use [`super::Keyring::keys`].
///
/// # Errors
/// As [`super::Keyring::keys`].
pub fn keys(backend: &dyn TokenBackend) -> Result<Arc<Keys>, FsError> {
    applied(backend, |view| backend.policy().keyring.keys(view))
}
