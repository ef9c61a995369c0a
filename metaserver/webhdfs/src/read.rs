//! The operations of GET (`NamenodeWebHdfsMethods.get`).
//!
//! OPEN and GETFILECHECKSUM answer at once for inline files, and redirect to a DataNode for others.

use metafs_frontend::checksum::FileChecksum;
use metafs_frontend::{Backend, CommittedView, Freshness, Space};
use metafs_namespace::blocks::FileBlock;
use metafs_namespace::reply::{Content, ContentSummary, FileStatus};
use metafs_namespace::xattr::{self, RequestedXAttrs};
use metafs_namespace::{Caller, ErrorKind, Failure, FsError, path};

use crate::datanodes;
use crate::error::WebHdfsError;
use crate::json;
use crate::listing;
use crate::locations;
use crate::ops::Op;
use crate::redirect;
use crate::request::{Answer, Call, Outcome};
use crate::xattr_codec::Encoding;

/// Runs an operation of GET.
pub(crate) async fn run<B: Backend>(call: Call<'_, B>) -> Result<Outcome, WebHdfsError> {
    match call.op {
        Op::GetFileStatus | Op::GetFileLinkStatus => file_status(&call).await,
        Op::ListStatus => Box::pin(listing::list_status(call)).await,
        Op::ListStatusBatch => list_batch(&call).await,
        Op::Open => open(&call).await,
        Op::GetContentSummary => {
            summary(&call, |view| view.content_summary(&call.caller, &call.path)).await
        }
        Op::GetQuotaUsage => quota_usage(&call).await,
        Op::GetFileChecksum => checksum(&call).await,
        Op::GetBlockLocations | Op::GetFileBlockLocations => locations::run(&call).await,
        Op::GetAclStatus => {
            let status = call
                .backend()
                .query(Freshness::Linearizable, |view| view.acl_status(&call.caller, &call.path))
                .await?;
            Ok(Outcome::json(json::acl_status(&status)))
        }
        Op::GetXAttrs => xattrs(&call).await,
        Op::ListXAttrs => {
            let names = call
                .backend()
                .query(Freshness::Linearizable, |view| view.list_xattrs(&call.caller, &call.path))
                .await?;
            Ok(Outcome::json(json::xattr_names(&names)))
        }
        Op::CheckAccess => {
            let action = call.params.action(call.op.name())?;
            call.backend()
                .query(Freshness::Linearizable, |view| {
                    view.check_access(&call.caller, &call.path, action)
                })
                .await?;
            Ok(Outcome::empty())
        }
        Op::GetHomeDirectory => {
            let home = call
                .backend()
                .query(Freshness::Linearizable, |view| Ok(view.home_directory(&call.caller)))
                .await?;
            Ok(Outcome::json(json::single("Path", &home)))
        }
        Op::GetTrashRoot => {
            let root =
                call.backend()
                    .query(Freshness::Linearizable, |view| {
                        Ok(view.trash_root(&call.caller, &call.path))
                    })
                    .await?;
            Ok(Outcome::json(json::single("Path", &root)))
        }
        Op::GetTrashRoots => trash_roots(&call).await,
        Op::GetServerDefaults => fixed(&call, json::server_defaults(&call.settings)).await,
        Op::GetStatus => fixed(&call, json::fs_status(Space::for_files(call.backend()))).await,
        Op::GetAllStoragePolicy => fixed(&call, json::storage_policies()).await,
        Op::GetEcPolicies => fixed(&call, json::ec_policies()).await,
        Op::GetEcCodecs => fixed(&call, json::ec_codecs()).await,
        Op::GetStoragePolicy => for_existing(&call, json::storage_policy()).await,
        Op::GetEcPolicy => for_existing(&call, b"null".to_vec()).await,
        Op::GetDelegationToken => delegation_token(&call).await,
        Op::GetLinkTarget => {
            existing(&call).await?;
            Err(WebHdfsError::io(format!("Path {} is not a symbolic link", call.path)))
        }
        _ => Err(crate::write::unsupported(call.op)),
    }
}

fn not_found(message: String) -> FsError {
    FsError::new(ErrorKind::FileNotFound, message)
}

fn missing_file(path: &str) -> FsError {
    not_found(format!("File does not exist: {path}"))
}

/// Returns the error for reading a missing file. HDFS returns it before the redirect
/// (`redirectURI`).
fn missing_data(path: &str) -> FsError {
    not_found(format!("File {path} not found."))
}

/// Where the bytes of a file are.
enum Source {
    Inline(Content),
    /// The status of the file, and the block at the requested offset.
    Datanodes(FileStatus, FileBlock),
}

/// Reads a part of an inline file, or finds the block at `offset`.
async fn find_source<B: Backend>(
    call: &Call<'_, B>,
    offset: u64,
    length: Option<u64>,
) -> Result<Source, FsError> {
    let Call { caller, path, .. } = call;
    let find = |view: &CommittedView<'_>| {
        let error = match view.read(caller, path, offset, length) {
            Ok(content) => return Ok(Source::Inline(content)),
            Err(Failure::Fs(error)) => error,
            Err(failure) => return Err(failure),
        };
        if !matches!(error.kind, ErrorKind::FileNotFound | ErrorKind::Unsupported) {
            return Err(error.into());
        }
        let status = view.file_status(caller, path)?.ok_or_else(|| missing_data(path))?;
        let file = view.file_blocks(caller, path, offset, 1)?;
        let (_, block) = file.blocks.into_iter().next().or(file.last).ok_or(error)?;
        Ok(Source::Datanodes(status, block))
    };
    call.backend().query(Freshness::Linearizable, find).await
}

fn status_in(view: &CommittedView<'_>, caller: &Caller, path: &str) -> Result<FileStatus, Failure> {
    Ok(view.file_status(caller, path)?.ok_or_else(|| missing_file(path))?)
}

async fn file_status<B: Backend>(call: &Call<'_, B>) -> Result<Outcome, WebHdfsError> {
    let json = call
        .backend()
        .query(Freshness::Linearizable, |view| {
            Ok(json::file_status(&status_in(view, &call.caller, &call.path)?))
        })
        .await?;
    Ok(Outcome::json(json))
}

async fn existing<B: Backend>(call: &Call<'_, B>) -> Result<FileStatus, FsError> {
    call.backend()
        .query(Freshness::Linearizable, |view| status_in(view, &call.caller, &call.path))
        .await
}

/// Answers with a document that does not depend on the namespace.
async fn fixed<B: Backend>(call: &Call<'_, B>, json: Vec<u8>) -> Result<Outcome, WebHdfsError> {
    call.check_active().await?;
    Ok(Outcome::json(json))
}

/// Answers with a document that is the same for all existing paths.
async fn for_existing<B: Backend>(
    call: &Call<'_, B>,
    json: Vec<u8>,
) -> Result<Outcome, WebHdfsError> {
    let missing = || not_found(format!("File/Directory does not exist: {}", call.path));
    call.backend()
        .query(Freshness::Linearizable, |view| {
            Ok(view.file_status(&call.caller, &call.path)?.ok_or_else(missing)?)
        })
        .await?;
    Ok(Outcome::json(json))
}

async fn list_batch<B: Backend>(call: &Call<'_, B>) -> Result<Outcome, WebHdfsError> {
    let start = call.params.get("startafter").unwrap_or_default();
    let page = listing::page(call.server, &call.caller, &call.path, start.as_bytes()).await?;
    Ok(Outcome::json(json::directory_listing(&page)))
}

async fn summary<B: Backend>(
    call: &Call<'_, B>,
    query: impl for<'v> FnOnce(&CommittedView<'v>) -> Result<ContentSummary, Failure> + Send,
) -> Result<Outcome, WebHdfsError> {
    let summary = call.backend().query(Freshness::Linearizable, query).await?;
    Ok(Outcome::json(json::content_summary(&summary)))
}

async fn quota_usage<B: Backend>(call: &Call<'_, B>) -> Result<Outcome, WebHdfsError> {
    let usage = call
        .backend()
        .query(Freshness::Linearizable, |view| view.quota_usage(&call.caller, &call.path))
        .await?;
    Ok(Outcome::json(json::quota_usage(&usage)))
}

/// Runs OPEN. With `noredirect`, returns the location of the content instead.
async fn open<B: Backend>(call: &Call<'_, B>) -> Result<Outcome, WebHdfsError> {
    let offset = call.params.long("offset", 0, i64::MAX)?.unwrap_or(0).unsigned_abs();
    let length = call.params.long("length", 0, i64::MAX)?.map(i64::unsigned_abs);
    call.params.int("buffersize", 1)?;
    let source = find_source(call, offset, length).await?;
    let (Source::Inline(Content { status, .. }) | Source::Datanodes(status, _)) = &source;
    check_offset(status.length, offset, &call.path)?;
    match source {
        Source::Datanodes(_, block) => datanodes::redirect_to_replica(call, &block),
        Source::Inline(_) if call.params.boolean("noredirect", false)? => redirect::redirect(call),
        Source::Inline(content) => Ok(Outcome::new(Answer::Content(content.data))),
    }
}

/// Does the same check as `chooseDatanode`. Any offset is valid in an empty file.
fn check_offset(length: u64, offset: u64, path: &str) -> Result<(), FsError> {
    if offset >= length && length > 0 {
        return Err(FsError::new(
            ErrorKind::Io,
            format!("Offset={offset} out of the range [0, {length}); OPEN, path={path}"),
        ));
    }
    Ok(())
}

async fn checksum<B: Backend>(call: &Call<'_, B>) -> Result<Outcome, WebHdfsError> {
    match find_source(call, 0, None).await? {
        Source::Datanodes(_, block) => datanodes::redirect_to_replica(call, &block),
        Source::Inline(_) if call.params.boolean("noredirect", false)? => redirect::redirect(call),
        Source::Inline(Content { status, data }) => {
            let checksum = FileChecksum::of(&data, status.block_size);
            Ok(Outcome::json(json::file_checksum(&checksum)))
        }
    }
}

async fn xattrs<B: Backend>(call: &Call<'_, B>) -> Result<Outcome, WebHdfsError> {
    let encoding = Encoding::parse(call.required("encoding")?)?;
    let names = call
        .params
        .all("xattr.name")
        .filter(|name| !name.is_empty())
        .map(xattr::parse_name)
        .collect::<Result<Vec<_>, _>>()?;
    let requested = RequestedXAttrs::new(names, &call.settings)?;
    let found = call
        .backend()
        .query(Freshness::Linearizable, |view| {
            view.xattrs(&call.caller, &call.path, requested.as_ref())
        })
        .await?;
    Ok(Outcome::json(json::xattrs(&found, encoding)))
}

/// Returns null. For clients, that means that the cluster issues no tokens.
async fn delegation_token<B: Backend>(call: &Call<'_, B>) -> Result<Outcome, WebHdfsError> {
    if call.params.get("delegation").is_some() {
        return Err(WebHdfsError::illegal_argument("delegation parameter is not null."));
    }
    fixed(call, json::single("Token", &())).await
}

/// Maximum number of trash directories in a response.
const MAX_TRASH_ROOTS: usize = 10_000;

/// Maximum memory of a trash directory in bytes. The names of user, owner and group have up to 255
/// bytes each.
const TRASH_ROOT_MEMORY: usize = 1 << 10;

/// Returns the caller's trash directory, or those of all users (`getTrashRoots`).
///
/// The result has only directories that exist and that the caller may see.
async fn trash_roots<B: Backend>(call: &Call<'_, B>) -> Result<Outcome, WebHdfsError> {
    let home = call
        .backend()
        .query(Freshness::Linearizable, |view| Ok(view.home_directory(&call.caller)))
        .await?;
    let mut roots = Vec::new();
    if !call.params.boolean("allusers", false)? {
        let trash = format!("{home}/.Trash");
        let status = call
            .backend()
            .query(Freshness::Linearizable, |view| view.file_status(&call.caller, &trash))
            .await?;
        roots.extend(status.map(|status| (trash, status)));
        return Ok(Outcome::json(json::trash_roots(&roots)));
    }
    let parent = path::parent(&home).unwrap_or("/");
    let limit = call.server.limits.list_page;
    let mut reservation = call.client.reservation();
    let mut next = Some(Vec::new());
    while let Some(start) = next {
        next = call
            .backend()
            .query(Freshness::Linearizable, |view| {
                add_trash_roots(view, &call.caller, parent, &start, limit, &mut roots)
            })
            .await?;
        if roots.len() > MAX_TRASH_ROOTS {
            return Err(WebHdfsError::io(format!(
                "More than {MAX_TRASH_ROOTS} users have a trash directory; list {parent} instead"
            )));
        }
        if !reservation.try_resize(roots.len() * TRASH_ROOT_MEMORY) {
            return Err(WebHdfsError::no_memory());
        }
    }
    Ok(Outcome::json(json::trash_roots(&roots)))
}

/// Adds the trash directories for one page of home directories below `parent`.
///
/// Returns the name after which the next page starts, if there is one.
fn add_trash_roots(
    view: &CommittedView<'_>,
    caller: &Caller,
    parent: &str,
    start: &[u8],
    limit: usize,
    roots: &mut Vec<(String, FileStatus)>,
) -> Result<Option<Vec<u8>>, Failure> {
    let start = (!start.is_empty()).then_some(start);
    let Some(page) = view.list(caller, parent, start, limit)? else { return Ok(None) };
    for entry in &page.entries {
        let trash = format!("{}/.Trash", path::join(parent, &entry.name));
        match view.file_status(caller, &trash) {
            Ok(status) => roots.extend(status.map(|status| (trash, status))),
            Err(Failure::Fs(_)) => {}
            Err(failure) => return Err(failure),
        }
    }
    Ok(listing::next_start(&page))
}
