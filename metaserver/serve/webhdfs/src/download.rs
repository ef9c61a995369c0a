//! OPEN and GETFILECHECKSUM, which have two steps.
//!
//! The first one redirects: to a DataNode, or for an inline or empty file to this server. The
//! second one has `data=true`, and answers as a DataNode does (`WebHdfsHandler`).
//!
//! In an encryption zone the DataNode decrypts, also for a client with `X-Hadoop-Accept-EZ`. That
//! client would keep its first key, and read garbage after the file is overwritten.

use metafs_frontend::CommittedView;
use metafs_hadoop_client::checksum::FileChecksum;
use metafs_namespace::blocks::FileBlock;
use metafs_namespace::reply::Content;
use metafs_namespace::{ErrorKind, Failure, FsError};

use crate::error::WebHdfsError;
use crate::opened::OpenedFile;
use crate::request::{Answer, Call, Outcome};
use crate::{datanodes, json, opened, redirect, relay};

/// Where the bytes of a file are.
enum Source {
    /// They are inline, and the client takes them now.
    Content(Content),
    /// They are inline, and the client expects a redirect for this file.
    ThisServer(OpenedFile),
    /// The file, and its block at the requested offset. `None`: only this server knows its end.
    Datanodes(OpenedFile, Option<FileBlock>),
}

pub(crate) async fn open(call: &Call<'_>) -> Result<Outcome, WebHdfsError> {
    let offset = call.params.long("offset", 0, i64::MAX)?.unwrap_or(0).unsigned_abs();
    let length = call.params.long("length", 0, i64::MAX)?.map(i64::unsigned_abs);
    call.params.int("buffersize", 1)?;
    run(call, offset, length, |content| Ok(Answer::Content(content.data))).await
}

pub(crate) async fn checksum(call: &Call<'_>) -> Result<Outcome, WebHdfsError> {
    let answer = |Content { status, data }| {
        if status.under_construction {
            let message = format!("{} is under construction, so it has no checksum", call.path);
            return Err(FsError::new(ErrorKind::Io, message));
        }
        Ok(Answer::Json(json::file_checksum(&FileChecksum::of(&data, status.block_size))))
    };
    run(call, 0, None, answer).await
}

async fn run(
    call: &Call<'_>,
    offset: u64,
    length: Option<u64>,
    answer: impl FnOnce(Content) -> Result<Answer, FsError>,
) -> Result<Outcome, WebHdfsError> {
    let Call { caller, path, params, .. } = call;
    let takes_data = params.boolean("data", false)? && !params.boolean("noredirect", false)?;
    let find_at = |view: &CommittedView<'_>, path: &str| {
        if takes_data {
            match view.read(caller, path, offset, length) {
                // The file is on DataNodes, or the checks below fail too.
                Err(Failure::Fs(_)) => {}
                result => return result.map(Source::Content),
            }
        }
        let missing = || FsError::new(ErrorKind::FileNotFound, format!("File {path} not found."));
        let inode = view.find(caller, path)?.ok_or_else(missing)?;
        if !takes_data {
            check_offset(inode.file().map_or(0, |file| file.length), offset, path)?;
        }
        let mut file = view.file_blocks(caller, path, offset, 1)?;
        if inode.has_key && inode.encryption.is_none() && call.reads_plain_text() {
            let message = format!("{path} is encrypted, but in no encryption zone");
            return Err(FsError::new(ErrorKind::Io, message).into());
        }
        if metafs_frontend::block_backup::hide_lost_end(
            view,
            call.backend().datanodes(),
            &mut file,
        )? {
            return Ok(Source::Datanodes(inode.file_ref().into(), None));
        }
        let block = file.blocks.into_iter().next().or(file.last);
        let file = inode.file_ref().into();
        Ok(block
            .map_or(Source::ThisServer(file), |(_, block)| Source::Datanodes(file, Some(block))))
    };
    let file = OpenedFile::of(call)?;
    let is_whole = opened::is_whole(call, offset, length);
    let find = |view: &CommittedView<'_>| {
        let present = |file| opened::present_path(view, caller, path, file, is_whole);
        let path = file.map_or(Ok(path.into()), present)?;
        Ok((find_at(view, &path)?, path))
    };
    let (source, path) = call.backend().query(call.data_freshness(), find).await?;
    let path = &*path;
    match source {
        Source::Datanodes(file, block) => {
            call.backend().record_access(&call.caller.user, path).await;
            // After a second redirect, Hadoop's client would open its path again.
            match block {
                _ if call.is_relayed() || path != call.path => {
                    Box::pin(relay::download(call, file, offset, length)).await
                }
                Some(block) => datanodes::redirect_to_replica(call, &block, Some(file)).await,
                None => redirect::to_relay(call, Some(file)),
            }
        }
        Source::ThisServer(file) => redirect::redirect(call, Some(file)),
        Source::Content(content) if offset > content.status.length => {
            Err(WebHdfsError::end_of_file())
        }
        Source::Content(content) => {
            call.backend().record_access(&call.caller.user, path).await;
            Ok(Outcome::new(answer(content)?))
        }
    }
}

/// Does the same check as `chooseDatanode`. Any offset passes it in an empty file.
fn check_offset(length: u64, offset: u64, path: &str) -> Result<(), FsError> {
    if offset >= length && length > 0 {
        let message = format!("Offset={offset} out of the range [0, {length}); OPEN, path={path}");
        return Err(FsError::new(ErrorKind::Io, message));
    }
    Ok(())
}
