//! Decides where the data of CREATE and APPEND goes: to this server, or to a DataNode.

use metafs_frontend::new_file::require_existing;
use metafs_frontend::{CommittedView, Role, block_backup, zones};
use metafs_namespace::access::Access;
use metafs_namespace::reply::FileEnd;
use metafs_namespace::zones::{is_raw, no_inline_content};
use metafs_namespace::{ErrorKind, FsError};

use crate::error::WebHdfsError;
use crate::ops::Op;
use crate::request::{Call, Outcome};
use crate::{datanodes, redirect, write};

/// The body of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Data {
    /// The request has `data=true`. Otherwise the client expects a redirect.
    pub(crate) is_sent: bool,
    pub(crate) content_length: Option<u64>,
}

impl Data {
    /// Whether the data should stay in an inline file that has `room` for more bytes.
    fn stays_inline(self, room: u64) -> bool {
        match self.content_length {
            // Most clients send their first request without a body, whatever follows. And a client
            // that streams its data cannot send it again.
            None | Some(0) => self.is_sent,
            Some(length) => length <= room,
        }
    }
}

/// Returns the redirect for a CREATE or an APPEND; `None`: this server takes the data now.
pub(crate) async fn redirect(call: &Call<'_>, data: Data) -> Result<Option<Outcome>, WebHdfsError> {
    let limit = u64::from(call.settings.inline_limit);
    let is_in_zone = is_in_zone(call).await?;
    if is_in_zone && call.is_relayed() && !is_raw(&call.path) {
        return Err(zones::not_relayed(&call.path).into());
    }
    let room = if call.op == Op::Create {
        write::create_options(call)?;
        if call.is_relayed() || data.is_sent && data.stays_inline(limit) && !is_in_zone {
            return check_create(call).await.map(|()| None);
        }
        call.backend().query(call.data_freshness(), |_| Ok(())).await?;
        limit
    } else if call.is_relayed() {
        return Ok(None);
    } else {
        call.params.int("buffersize", 1)?;
        let end = file_to_append(call, data).await?;
        if end.as_ref().is_some_and(|end| end.file.length > 0)
            && call.settings.access_time_precision_ms.is_some()
            && may_read(call)
        {
            // HDFS locates the last block for the redirect, which counts as a read.
            call.backend().record_access(&call.caller.user, &call.path).await;
        }
        match end {
            Some(FileEnd { last: Some(last), .. }) => {
                let may_write = |view: &CommittedView<'_>| {
                    view.check_access(&call.caller, &call.path, Access::WRITE.bits())
                };
                if call.backend().peek(may_write).is_some() {
                    Box::pin(block_backup::await_replica(call.backend(), &last)).await?;
                }
                return datanodes::redirect_to_replica(call, &last, None).await.map(Some);
            }
            end => limit.saturating_sub(end.map_or(0, |end| end.file.length)),
        }
    };
    if is_in_zone {
        let outcome = datanodes::redirect_to_any(call)?;
        return Ok(Some(outcome.ok_or_else(|| no_inline_content(&call.path))?));
    }
    if !data.stays_inline(room)
        && let Some(outcome) = datanodes::redirect_to_any(call)?
    {
        return Ok(Some(outcome));
    }
    (!data.is_sent).then(|| redirect::redirect(call, None)).transpose()
}

/// Without a KMS, a DataNode can write into a zone only by a raw path. So other calls save this
/// query, and the upload refuses them.
async fn is_in_zone(call: &Call<'_>) -> Result<bool, FsError> {
    let Call { caller, path, settings, .. } = call;
    if settings.key_provider_uri().is_empty() && !is_raw(path) {
        return Ok(false);
    }
    call.backend().query(call.data_freshness(), |view| zones::is_in_zone(view, caller, path)).await
}

/// Checks that this server takes the data, and that a file exists which may only be overwritten.
async fn check_create(call: &Call<'_>) -> Result<(), WebHdfsError> {
    let flags = write::create_flags(call)?;
    let must_exist = !flags.is_empty() && !flags.contains(&"CREATE");
    if !must_exist && call.backend().ha_state() == Role::Active {
        return Ok(());
    }
    let Call { caller, path, .. } = call;
    let check = |view: &CommittedView<'_>| match must_exist {
        true => require_existing(view, caller, path),
        false => Ok(()),
    };
    Ok(call.backend().query(call.data_freshness(), check).await?)
}

fn may_read(call: &Call<'_>) -> bool {
    call.backend().peek(|view| view.readable(&call.caller, &call.path)).is_some()
}

/// Like HDFS, the first step of APPEND fails if the path does not exist.
async fn file_to_append(call: &Call<'_>, data: Data) -> Result<Option<FileEnd>, FsError> {
    let Call { caller, path, .. } = call;
    call.backend()
        .query(call.data_freshness(), |view| match view.file_status(caller, path)? {
            // The mutation refuses it. No block must be loaded or located for that.
            Some(status) if status.file_ref().snapshot.is_some() => Ok(None),
            Some(status) => Ok(view.file_end(status.inode)?),
            None if data.is_sent => Ok(None),
            None => {
                Err(FsError::new(ErrorKind::FileNotFound, format!("File {path} not found.")).into())
            }
        })
        .await
}
