//! Gets the keys of encryption zones from the KMS, and keeps plain text out of zones.
//!
//! The servers never see the key of a file unwrapped. So they can neither write nor read its content.

use metafs_kms::{Error, WrappedKey};
use metafs_namespace::zones::{self, FileKey, NewKey, ZoneKey};
use metafs_namespace::{Caller, ErrorKind, Failure, FsError, Mutation};

use crate::backend::{Backend, CommittedView};

pub fn no_kms() -> FsError {
    let message = "An encryption zone gets no key, since no key provider is available: the \
                   setting keyProvider names no KMS";
    FsError::new(ErrorKind::Io, message)
}

/// The error for content that this server would have to encrypt or decrypt.
pub fn not_relayed(path: &str) -> FsError {
    let message = format!(
        "{path} belongs to an encryption zone, and this server cannot encrypt or decrypt it. Use \
         hdfs://, or WebHDFS through a DataNode"
    );
    FsError::new(ErrorKind::Io, message)
}

fn kms_error(error: Error) -> FsError {
    let kind = match error {
        Error::Unavailable(_) => ErrorKind::Retriable,
        Error::UnknownKey(_) | Error::Refused(_) => ErrorKind::Io,
    };
    FsError::new(kind, error.to_string())
}

/// Finds the key for a new zone in the KMS.
///
/// # Errors
/// Io if the key is unknown or unusable; Retriable if the KMS does not answer.
pub async fn zone_key(backend: &dyn Backend, name: String) -> Result<ZoneKey, FsError> {
    let kms = backend.kms()?;
    if name.is_empty() {
        let message = "Must specify a key name when creating an encryption zone";
        return Err(FsError::new(ErrorKind::Io, message));
    }
    let suite = match &*kms.check(&name).await.map_err(kms_error)?.cipher {
        "AES/CTR/NoPadding" => zones::AES_CTR,
        "SM4/CTR/NoPadding" => zones::SM4_CTR,
        other => {
            let message = format!("Invalid cipher suite name: {other:.100}");
            return Err(FsError::new(ErrorKind::IllegalArgument, message));
        }
    };
    Ok(ZoneKey { suite, name })
}

/// Returns the key for a new file at `path`; `None`: it needs none, as far as this server knows.
pub(crate) async fn file_key(backend: &dyn Backend, path: &str) -> Result<Option<NewKey>, FsError> {
    if zones::is_raw(path) || backend.leader_term().is_none() || backend.is_passive() {
        return Ok(None);
    }
    let Some(ZoneKey { name, .. }) = backend.fetch(|view| view.zone_for_write(path)).await? else {
        return Ok(None);
    };
    let WrappedKey { key, iv, version } = backend.kms()?.take(&name).await.map_err(kms_error)?;
    Ok(Some(NewKey { name, file: FileKey { wrapped: key.into(), iv: iv.into(), version } }))
}

/// Whether a file that is written at `path` is in a zone.
///
/// # Errors
/// AccessControl if it is, and the caller may not know that.
pub fn is_in_zone(view: &CommittedView<'_>, caller: &Caller, path: &str) -> Result<bool, Failure> {
    match view.zone_for_write(path) {
        Ok(Some(_)) => view.find(caller, path).map(|_| true),
        Ok(None) | Err(Failure::Fs(FsError { kind: ErrorKind::FileNotFound, .. })) => Ok(false),
        Err(failure) => Err(failure),
    }
}

/// A mutation with content. A backend checks it before it gets into the log, which keeps rejected
/// commands too.
pub struct InlineWrite {
    caller: Caller,
    path: String,
}

impl InlineWrite {
    pub fn of(caller: &Caller, mutation: &Mutation) -> Option<Self> {
        let path = match mutation {
            Mutation::PutFile { path, content, .. } if !content.is_empty() => path.clone(),
            Mutation::Complete { inode, content, .. } if !content.is_empty() => {
                format!("/.reserved/.inodes/{inode}")
            }
            _ => return None,
        };
        Some(Self { caller: caller.clone(), path })
    }

    /// # Errors
    /// Io in a zone; as [`is_in_zone`].
    pub fn check(&self, view: &CommittedView<'_>) -> Result<(), Failure> {
        if is_in_zone(view, &self.caller, &self.path)? {
            return Err(zones::no_inline_content(&self.path).into());
        }
        Ok(())
    }
}
