//! Creates files. Both protocols and the server's own writers do it here, and nowhere else.

use std::net::IpAddr;

use bytes::Bytes;
use metafs_namespace::command::CreateOptions;
use metafs_namespace::features::WRITER_HOST;
use metafs_namespace::reply::FileStatus;
use metafs_namespace::zones::NewKey;
use metafs_namespace::{CallId, Caller, ErrorKind, Failure, FsError, Mutation, Settings};

use crate::backend::{Backend, CommittedView};
use crate::{erasure_coding, zones};

/// A file to create.
#[derive(Debug)]
pub struct NewFile {
    pub path: String,
    pub options: CreateOptions,
    pub start: Start,
}

/// The state in which a new file appears.
#[derive(Debug)]
pub enum Start {
    /// Empty, and open for writing under the lease of `holder`. See [`writer_host`].
    Open { holder: String, host: Option<IpAddr> },
    /// Closed, with all its bytes inline.
    Closed { content: Bytes },
}

/// How the creation reaches the log.
#[derive(Clone, Copy, Debug)]
pub enum Route {
    /// As with [`Backend::mutate`]: this server must lead. A call with an id is applied only once.
    Direct(Option<CallId>),
    /// As with [`Backend::mutate_or_relay`], for a client that cannot turn to another server.
    Relayed,
}

impl NewFile {
    /// Creates a file whose bytes this server writes, and returns its status. It is never striped.
    ///
    /// # Errors
    /// As [`Backend::mutate`]; Io in an encryption zone.
    pub async fn create(
        self,
        backend: &dyn Backend,
        caller: &Caller,
        route: Route,
    ) -> Result<FileStatus, FsError> {
        let ec_policy = erasure_coding::replicated(backend.format());
        match self.propose(backend, caller, route, None, ec_policy).await {
            Err(error) if error.kind == ErrorKind::RetryStartFile => {
                Err(zones::not_relayed("The file"))
            }
            Ok(status) if status.ec_policy.is_some() => {
                let message = "The format was raised during the request. Write the file again";
                Err(FsError::new(ErrorKind::Io, message))
            }
            result => result,
        }
    }

    /// Creates a file whose bytes a client writes. In an encryption zone, it gets a key.
    ///
    /// Without a key the command is proposed all the same. So a retry gets its stored reply while
    /// the KMS is down, and other errors come first.
    ///
    /// # Errors
    /// As [`Backend::mutate`], or why there is no key. After RetryStartFile, which means that the
    /// zone has just changed, Hadoop's client calls again.
    pub async fn create_for_client(
        self,
        backend: &dyn Backend,
        (caller, settings): (&Caller, &Settings),
        call: Option<CallId>,
        can_encrypt: bool,
        ec_policy: Option<u8>,
    ) -> Result<FileStatus, FsError> {
        let has_kms = !settings.key_provider_uri().is_empty();
        let (mut key, mut failure) = (None, None);
        if has_kms && can_encrypt {
            // Boxed, because each call copies its future.
            match Box::pin(zones::file_key(backend, &self.path)).await {
                Ok(found) => key = found.map(Box::new),
                Err(error) => failure = Some(error),
            }
        }
        let result = self.propose(backend, caller, Route::Direct(call), key, ec_policy).await;
        result.map_err(|error| match error.kind {
            ErrorKind::RetryStartFile if !can_encrypt => FsError::new(
                ErrorKind::UnknownCryptoProtocolVersion,
                "No crypto protocol versions provided by the client are supported. This client \
                 cannot write into an encryption zone",
            ),
            ErrorKind::RetryStartFile if !has_kms => zones::no_kms(),
            ErrorKind::RetryStartFile => failure.unwrap_or(error),
            _ => error,
        })
    }

    async fn propose(
        self,
        backend: &dyn Backend,
        caller: &Caller,
        route: Route,
        key: Option<Box<NewKey>>,
        ec_policy: Option<u8>,
    ) -> Result<FileStatus, FsError> {
        let Self { path, options, start } = self;
        let mutation = match start {
            Start::Open { holder, host } => {
                Mutation::Create { path, options, holder, host, key, ec_policy }
            }
            Start::Closed { content } => Mutation::PutFile { path, options, content },
        };
        let reply = match route {
            Route::Direct(call) => {
                mutation.check()?;
                backend.mutate(caller.clone(), mutation, call).await?
            }
            Route::Relayed => backend.mutate_or_relay(caller, mutation).await?,
        };
        reply.into_opened()
    }
}

/// Returns the address of a client that opens a file, if the cluster's format can store it.
pub fn writer_host(backend: &dyn Backend, client: IpAddr) -> Option<IpAddr> {
    backend.format().has(WRITER_HOST).then_some(client.to_canonical())
}

/// Checks a request without the flag `CREATE`, which may only overwrite.
///
/// # Errors
/// FileNotFound if nothing is at `path`; AccessControl.
pub fn require_existing(
    view: &CommittedView<'_>,
    caller: &Caller,
    path: &str,
) -> Result<(), Failure> {
    if view.find(caller, path)?.is_none() {
        let message = format!("Can't overwrite non-existent {path}");
        return Err(FsError::new(ErrorKind::FileNotFound, message).into());
    }
    Ok(())
}
