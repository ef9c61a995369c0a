//! Queries about files and directories.

use std::net::SocketAddr;
use std::time::Instant;

use futures::future::Either;
use metafs_frontend::{CommittedView, Freshness, counts, hold_memory, snapshots};
use metafs_namespace::blocks::FileBlocks;
use metafs_namespace::inode::Kind;
use metafs_namespace::reply::{FileStatus, Listing};
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::{Caller, ErrorKind, Failure, FsError, RowsError, path};

use super::located::{self, Locator, check_locations, unlocated};
use super::{convert, encoded, encoded_blocks, read_grants};
use crate::call::{Call, CallResult, decode, encode};
use crate::data_transfer::locations;
use crate::data_transfer::retained::RetainedContents;
use crate::data_transfer::token::TokenSigner;
use crate::error::RpcError;
use crate::proto::hdfs::{
    BatchedDirectoryListingProto, CheckAccessRequestProto, DirectoryListingProto,
    GetBatchedListingRequestProto, GetBatchedListingResponseProto, GetBlockLocationsRequestProto,
    GetBlockLocationsResponseProto, GetContentSummaryRequestProto, GetContentSummaryResponseProto,
    GetFileInfoRequestProto, GetFileInfoResponseProto, GetLinkTargetRequestProto,
    GetListingRequestProto, GetLocatedFileInfoRequestProto, GetPreferredBlockSizeRequestProto,
    GetPreferredBlockSizeResponseProto, GetQuotaUsageRequestProto, GetQuotaUsageResponseProto,
    GetStoragePolicyRequestProto, GetStoragePolicyResponseProto, HdfsFileStatusProto,
    IsFileClosedRequestProto, IsFileClosedResponseProto, LocatedBlocksProto, RemoteExceptionProto,
};

fn not_found(path: &str) -> FsError {
    FsError::new(ErrorKind::FileNotFound, format!("File does not exist: {path}"))
}

/// Returns the status of a file or directory. The response is empty if there is none.
pub(super) async fn file_info(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetFileInfoRequestProto { src } = decode(request)?;
    let src = path::normalize(src)?;
    call.set_audit_path(&src);
    let (found, format) =
        call.read(|view, caller| Ok((view.find(caller, &src)?, view.format()))).await?;
    Ok(found.map(|inode| encoded::file_info(&inode, format)).unwrap_or_default())
}

/// Like [`file_info`], with the blocks of the file.
///
/// A client that reads the file asks for tokens, and needs the permission to read.
pub(super) async fn located_file_info(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetLocatedFileInfoRequestProto { src, need_block_token } = decode(request)?;
    let src = path::normalize(src.unwrap_or_default())?;
    call.set_audit_path(&src);
    let query = |view: &CommittedView<'_>, caller: &Caller| {
        let Some(status) = view.file_status(caller, &src)? else { return Ok(None) };
        let locator = FileLocator::new(call, view)?;
        let locations = match status.kind == Kind::File && need_block_token == Some(true) {
            true => Some(locator.message(locator.for_reader(view, caller, &src, 0, u64::MAX)?)),
            false => locator.for_status(view, &status)?,
        };
        Ok(Some(located_status(view, status, locations)))
    };
    let found =
        located::open(call, query, |found| located(found.as_slice()).flat_map(unlocated).collect());
    let mut found = found.await?;
    check_locations(call, &src, found.iter().filter_map(|status| status.locations.as_deref()))?;
    if need_block_token == Some(true)
        && call.backend().security().has_block_tokens()
        && let Some(locations) = found.as_mut().and_then(|status| status.locations.as_mut())
    {
        Box::pin(read_grants::grant(call, locations)).await?;
    }
    encode(&GetFileInfoResponseProto { fs: found })
}

fn located_status(
    view: &CommittedView<'_>,
    status: FileStatus,
    locations: Option<LocatedBlocksProto>,
) -> HdfsFileStatusProto {
    HdfsFileStatusProto {
        locations: locations.map(Box::new),
        ..convert::shown_status(status, view.format())
    }
}

/// A file that a client may read.
#[allow(clippy::large_enum_variant, reason = "a box would cost each read an allocation")]
enum Opened {
    Blocks(FileBlocks),
    Inline(Box<LocatedBlocksProto>),
}

/// Locates the blocks of files, whether they are inline or on DataNodes.
struct FileLocator<'a> {
    datanodes: Locator<'a>,
    server: SocketAddr,
    signer: &'a TokenSigner,
    retained: &'a RetainedContents,
}

impl<'a> FileLocator<'a> {
    fn new(call: &'a Call<'_>, view: &CommittedView<'_>) -> Result<Self, RowsError> {
        let datanodes = Locator::in_view(call, view)?;
        Ok(Self {
            datanodes,
            server: call.context.local,
            signer: &call.server.signer,
            retained: &call.server.retained,
        })
    }

    /// Returns all blocks without tokens; `None` for a directory.
    fn for_status(
        &self,
        view: &CommittedView<'_>,
        status: &FileStatus,
    ) -> Result<Option<LocatedBlocksProto>, RowsError> {
        let file = view.inode_blocks(status.file_ref(), 0, u64::MAX)?;
        let file = file.map(|file| FileBlocks { encryption: status.encryption.clone(), ..file });
        Ok(file.map(|file| match file.has_inline_content() {
            true => self.datanodes.addresses.of_file(locations::locate(
                status,
                0..u64::MAX,
                self.server,
                None,
            )),
            false => self.datanodes.blocks(&file),
        }))
    }

    /// Checks that the caller may read a file, and returns the blocks of a part of it.
    fn for_reader(
        &self,
        view: &CommittedView<'_>,
        caller: &Caller,
        path: &str,
        offset: u64,
        length: u64,
    ) -> Result<Opened, Failure> {
        let mut file = view.file_blocks(caller, path, offset, length)?;
        if !file.has_inline_content() {
            metafs_frontend::block_backup::hide_lost_end(
                view,
                self.datanodes.datanodes,
                &mut file,
            )?;
            return Ok(Opened::Blocks(file));
        }
        let status = view.file_status(caller, path)?.ok_or_else(|| not_found(path))?;
        let content = view.inline_content(status.file_ref())?.unwrap_or_default();
        let opened =
            locations::Opened { signer: self.signer, path, content: &content, user: &caller.user };
        let range = offset..offset.saturating_add(length);
        let inline = locations::locate(&status, range, self.server, Some(&opened));
        self.retained.keep(&inline, &content, Instant::now());
        Ok(Opened::Inline(Box::new(self.datanodes.addresses.of_file(inline))))
    }

    fn message(&self, opened: Opened) -> LocatedBlocksProto {
        match opened {
            Opened::Blocks(file) => self.datanodes.blocks(&file),
            Opened::Inline(located) => *located,
        }
    }
}

/// Converts a page of a batched listing. With a locator, files have their blocks.
///
/// A page ends early when its blocks have `limit` replicas, because their locations make up most of
/// the response.
fn entries(
    view: &CommittedView<'_>,
    page: Listing,
    locator: Option<&FileLocator<'_>>,
    limit: usize,
) -> Result<DirectoryListingProto, RowsError> {
    let Listing { entries: page, remaining } = page;
    let Some(locator) = locator else {
        let partial_listing =
            page.into_iter().map(|status| convert::shown_status(status, view.format())).collect();
        return Ok(DirectoryListingProto { partial_listing, remaining_entries: remaining });
    };
    let (mut converted, mut replicas) = (Vec::with_capacity(page.len()), 0_usize);
    let (mut page, mut is_announced) = (page.into_iter(), false);
    while replicas < limit
        && let Some(status) = page.next()
    {
        let files = page.as_slice().iter().filter(|next| next.length > 0);
        is_announced = is_announced || view.rows().expect_blocks(&mut files.map(|next| next.inode));
        let locations = locator.for_status(view, &status)?;
        let count = locations.as_ref().map_or(0, |file| file.blocks.len());
        let each = status.ec_policy.map_or(status.replication, |own| own.striping.width().into());
        replicas = replicas.saturating_add(count.saturating_mul(each.into()));
        converted.push(located_status(view, status, locations));
    }
    let left = u32::try_from(page.len()).unwrap_or(u32::MAX);
    Ok(DirectoryListingProto {
        partial_listing: converted,
        remaining_entries: remaining.saturating_add(left),
    })
}

/// Returns a page of a directory listing.
pub(super) async fn listing(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetListingRequestProto { src, mut start_after, need_location } = decode(request)?;
    let src = path::normalize(src)?;
    call.set_audit_path(&src);
    if snapshots::is_below(&src) {
        let (caller, freshness) = (call.caller()?, Freshness::AtLeast(call.header.state_id));
        let start = snapshots::start_of_page(call.backend(), freshness, &caller, &src, start_after);
        start_after = Box::pin(start).await?;
    }
    let limit = call.server.limits.list_page;
    let start = (!start_after.is_empty()).then_some(start_after);
    if !need_location {
        let page =
            call.read(|view, caller| view.page(caller, &src, start.as_deref(), limit)).await?;
        return Ok(page.as_ref().map(encoded::listing).unwrap_or_default());
    }
    let page = call
        .read(|view, caller| {
            let read = |after: Option<&[u8]>, count| view.page(caller, &src, after, count);
            encoded_blocks::listing(
                view,
                &Locator::in_view(call, view)?,
                start.as_deref(),
                limit,
                read,
            )
        })
        .await?;
    page.check(call, &src)
}

/// Returns the blocks of all files in a page.
fn located(page: &[HdfsFileStatusProto]) -> impl Iterator<Item = &LocatedBlocksProto> {
    page.iter().filter_map(|status| status.locations.as_deref())
}

/// Maximum number of directories in a batched listing (dfs.batched.ls.limit).
const MAX_BATCH: usize = 100;

/// Maximum number of path components that one batched listing resolves, except for its last path.
/// The state machine applies no commands meanwhile.
const MAX_BATCH_COMPONENTS: usize = path::MAX_PATH_DEPTH;

/// Returns pages of several directories.
///
/// `start_after` continues an earlier response. It has the index of the directory in four bytes,
/// and the last name.
pub(super) async fn batched_listing(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetBatchedListingRequestProto { paths, start_after, need_location } = decode(request)?;
    if paths.len() > MAX_BATCH {
        let (given, most) = (paths.len(), MAX_BATCH);
        return Err(RpcError::illegal_argument(format!(
            "Too many source paths ({given} > {most})"
        )));
    }
    call.set_audit_path(&paths.join(", "));
    let paths: Vec<String> = paths.into_iter().map(path::normalize).collect::<Result<_, _>>()?;
    let limit = call.server.limits.list_page;
    let (first, mut start) = match start_after.split_first_chunk::<4>() {
        Some((index, name)) => (u32::from_be_bytes(*index) as usize, name.to_vec()),
        None => (0, Vec::new()),
    };
    if let Some(src) = paths.get(first).filter(|src| snapshots::is_below(src)) {
        let (caller, freshness) = (call.caller()?, Freshness::AtLeast(call.header.state_id));
        let near = snapshots::start_of_page(call.backend(), freshness, &caller, src, start.clone());
        match Box::pin(near).await {
            Ok(near) => start = near,
            Err(error) if matches!(error.kind, ErrorKind::Standby | ErrorKind::Retriable) => {
                return Err(error.into());
            }
            // The response has the error of each path.
            Err(_) => {}
        }
    }
    // One read for all, so that no part of the response waits in memory for the next read.
    let response = call
        .read(|view, caller| {
            let locator = need_location.then(|| FileLocator::new(call, view)).transpose()?;
            list_several(view, caller, &paths, (first, &start[..]), limit, locator.as_ref())
        })
        .await?;
    let pages = response.listings.iter().flat_map(|page| located(&page.partial_listing));
    check_locations(call, &paths.join(", "), pages)?;
    encode(&response)
}

/// Lists directories until the response has `limit` entries or replicas.
fn list_several(
    view: &CommittedView<'_>,
    caller: &Caller,
    paths: &[String],
    (first, mut start): (usize, &[u8]),
    limit: usize,
    locator: Option<&FileLocator<'_>>,
) -> Result<GetBatchedListingResponseProto, Failure> {
    let (mut left, mut components) = (limit, MAX_BATCH_COMPONENTS);
    let mut response = GetBatchedListingResponseProto::default();
    for (index, src) in paths.iter().enumerate().skip(first) {
        let from = Some(std::mem::take(&mut start)).filter(|name| !name.is_empty());
        let parent_idx = u32::try_from(index).unwrap_or(u32::MAX);
        if index > first && matches!(view.pass_other_entries(caller, src, b""), Ok(Some(_))) {
            response.has_more = true;
            response.start_after = parent_idx.to_be_bytes().to_vec();
            break;
        }
        let page = match view.list(caller, src, from, left) {
            Ok(page) => page.ok_or_else(|| not_found(src)),
            Err(Failure::Fs(error)) => Err(error),
            Err(failure) => return Err(failure),
        };
        match page {
            Ok(page) => {
                let DirectoryListingProto { partial_listing, remaining_entries } =
                    entries(view, page, locator, left)?;
                let blocks = located(&partial_listing).flat_map(|file| &file.blocks);
                let replicas: usize = blocks.map(|block| block.locs.len().max(1)).sum();
                left = left.saturating_sub(partial_listing.len().max(replicas));
                let last = partial_listing.last().map(|entry| entry.path.clone());
                response.listings.push(BatchedDirectoryListingProto {
                    partial_listing,
                    parent_idx,
                    exception: None,
                });
                if remaining_entries > 0 {
                    response.has_more = true;
                    response.start_after =
                        [&parent_idx.to_be_bytes()[..], &last.unwrap_or_default()].concat();
                    break;
                }
            }
            Err(error) => response.listings.push(BatchedDirectoryListingProto {
                partial_listing: Vec::new(),
                parent_idx,
                exception: Some(RemoteExceptionProto {
                    class_name: error.kind.java_class().to_owned(),
                    message: Some(error.message),
                }),
            }),
        }
        // An inode id may stand for a path of any depth.
        let depth = if path::is_reserved(src) { usize::MAX } else { path::components(src).count() };
        components = components.saturating_sub(depth);
        if (left == 0 || components == 0) && index + 1 < paths.len() {
            response.has_more = true;
            response.start_after = (parent_idx + 1).to_be_bytes().to_vec();
            break;
        }
    }
    Ok(response)
}

/// Returns the blocks of a part of a file. Clients call it when they open a file.
pub(super) async fn block_locations(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetBlockLocationsRequestProto { src, offset, length } = decode(request)?;
    let src = path::normalize(src)?;
    call.set_audit_path(&src);
    if offset.cast_signed() < 0 {
        let message = format!("Negative offset is not supported. File: {src}");
        return Err(FsError::new(ErrorKind::IllegalArgument, message).into());
    }
    let has_tokens = call.backend().security().has_block_tokens();
    let query = |view: &CommittedView<'_>, caller: &Caller| {
        let locator = FileLocator::new(call, view)?;
        Ok(match locator.for_reader(view, caller, &src, offset, length)? {
            Opened::Blocks(file) if !has_tokens => {
                Either::Left(encoded_blocks::of_file(&locator.datanodes, &file))
            }
            opened => Either::Right(locator.message(opened)),
        })
    };
    let found = located::open(call, query, |found| match found {
        Either::Left(encoded) => encoded.unlocated().to_vec(),
        Either::Right(locations) => unlocated(locations).collect(),
    });
    let response = match found.await? {
        Either::Left(encoded) => encoded.check(call, &src)?,
        Either::Right(mut locations) => {
            check_locations(call, &src, [&locations])?;
            if has_tokens {
                Box::pin(read_grants::grant(call, &mut locations)).await?;
            }
            encode(&GetBlockLocationsResponseProto { locations: Some(locations) })?
        }
    };
    if call.settings()?.access_time_precision_ms > Some(0) {
        let _memory = hold_memory(call.client, response.len())?;
        Box::pin(check_access_time(call, &src)).await?;
        call.backend().record_access(&call.context.identity.user, &src).await;
    }
    Ok(response)
}

/// An observer cannot set an access time, so it leaves the read that must do so to the leader.
async fn check_access_time(call: &Call<'_>, src: &str) -> Result<(), RpcError> {
    if call.backend().ha_state() != metafs_frontend::Role::Observer {
        return Ok(());
    }
    let now_ms = metafs_types::wall_clock::now_ms();
    match call.read(|view, _| view.due_for_access_time(src, now_ms.max(view.time_ms()))).await? {
        Some(_) => Err(RpcError::retry_on_active(format!("The access time of {src} is due"))),
        None => Ok(()),
    }
}

pub(super) async fn content_summary(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetContentSummaryRequestProto { path: src } = decode(request)?;
    let src = path::normalize(src)?;
    call.set_audit_path(&src);
    let freshness = Freshness::AtLeast(call.header.state_id);
    let read = async {
        let summary = counts::query(
            call.backend(),
            call.client,
            freshness,
            &*call.caller()?,
            &src,
            |view, caller, path| view.content_summary(caller, path),
        )
        .await?;
        encode(&GetContentSummaryResponseProto { summary: convert::content_summary(&summary) })
    };
    call.read_once(request, read).await
}

/// Returns quotas and their usage. Only the active server answers, as in HDFS.
pub(super) async fn quota_usage(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetQuotaUsageRequestProto { path: src } = decode(request)?;
    let src = path::normalize(src)?;
    call.set_audit_path(&src);
    let read = async {
        let summary = counts::query(
            call.backend(),
            call.client,
            Freshness::Linearizable,
            &*call.caller()?,
            &src,
            |view, caller, path| view.quota_usage(caller, path),
        )
        .await?;
        encode(&GetQuotaUsageResponseProto { usage: convert::quota_usage(&summary) })
    };
    call.read_once(request, read).await
}

/// Returns the status of a file or directory, or an error if there is none.
async fn existing(call: &mut Call<'_>, src: &str) -> Result<FileStatus, RpcError> {
    let src = path::normalize(src)?;
    call.set_audit_path(&src);
    call.read(|view, caller| match view.file_status(caller, &src)? {
        Some(status) => Ok(status),
        // For a path below a file, this fails for superusers too.
        None => view.readable(caller, &src).and_then(|_| Err(not_found(&src).into())),
    })
    .await
}

/// Like [`existing`], but returns an error for a directory.
async fn existing_file(call: &mut Call<'_>, src: &str) -> Result<FileStatus, RpcError> {
    let status = existing(call, src).await?;
    if status.kind == Kind::Directory {
        let message = format!("Path is not a file: {src}");
        return Err(FsError::new(ErrorKind::FileNotFound, message).into());
    }
    Ok(status)
}

pub(super) async fn is_file_closed(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let IsFileClosedRequestProto { src } = decode(request)?;
    let status = existing_file(call, &src).await?;
    let is_open = if src.contains("/.snapshot/") {
        // As in HDFS, the answer is that of the live file.
        let live = call.read(|view, _| Ok(view.inode(status.inode)?)).await?;
        live.is_some_and(|inode| inode.file().is_some_and(|file| file.lease.is_some()))
    } else {
        status.under_construction
    };
    encode(&IsFileClosedResponseProto { result: !is_open })
}

pub(super) async fn check_access(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let CheckAccessRequestProto { path: src, mode } = decode(request)?;
    let src = path::normalize(src)?;
    call.set_audit_path(&src);
    let rwx = u8::try_from(mode & 7).unwrap_or_default();
    call.read(|view, caller| view.check_access(caller, &src, rwx)).await?;
    Ok(Vec::new())
}

pub(super) async fn preferred_block_size(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetPreferredBlockSizeRequestProto { filename } = decode(request)?;
    let status = existing_file(call, &filename).await?;
    encode(&GetPreferredBlockSizeResponseProto { bsize: status.block_size })
}

/// Returns an error, because there are no symbolic links.
pub(super) async fn link_target(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetLinkTargetRequestProto { path: src } = decode(request)?;
    let src = path::normalize(src)?;
    call.read(|view, caller| view.find(caller, &src)).await?.ok_or_else(|| not_found(&src))?;
    Err(RpcError::io(format!("Path {src} is not a symbolic link")))
}

pub(super) async fn storage_policy(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetStoragePolicyRequestProto { path: src } = decode(request)?;
    let src = path::normalize(src)?;
    call.set_audit_path(&src);
    let policy =
        StoragePolicy::of(call.read(|view, caller| view.storage_policy(caller, &src)).await?);
    encode(&GetStoragePolicyResponseProto { storage_policy: convert::storage_policy(policy) })
}
