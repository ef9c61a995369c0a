//! LISTSTATUS: all entries of a directory.
//!
//! A listing of one page is a complete body. Further pages are read while the body is sent. So a
//! directory with a million entries needs memory for a few pages only.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use metafs_frontend::{Freshness, snapshots};
use metafs_namespace::reply::Listing;
use metafs_namespace::{Caller, ErrorKind, FsError};
use metafs_ports::Client;
use metafs_ports::port::catch_panic;
use tokio::sync::mpsc;

use crate::body::{Body, with_reservation};
use crate::error::WebHdfsError;
use crate::json;
use crate::request::{Answer, Call, Outcome};
use crate::server::WebHdfsServer;

/// Number of pages that are read before the client needs them.
const PAGES_AHEAD: usize = 2;

/// Returns the page of a listing that starts after the name `start_after`.
pub(crate) async fn page(
    server: &WebHdfsServer,
    caller: &Caller,
    path: &str,
    start_after: &[u8],
    freshness: Freshness,
) -> Result<Listing, FsError> {
    let limit = server.limits.list_page;
    let mut page = read_page(server, caller, path, start_after, limit, freshness).await?;
    // A short page of a snapshot may be its last one, and Hadoop's iterator fails on an empty page.
    if page.entries.len() < limit
        && let Some(last) = next_start(&page)
        && Box::pin(read_page(server, caller, path, &last, 1, freshness)).await?.entries.is_empty()
    {
        page.remaining = 0;
    }
    Ok(page)
}

async fn read_page(
    server: &WebHdfsServer,
    caller: &Caller,
    path: &str,
    start_after: &[u8],
    limit: usize,
    freshness: Freshness,
) -> Result<Listing, FsError> {
    let mut start_after = start_after.to_vec();
    if snapshots::is_below(path) {
        let start =
            snapshots::start_of_page(&*server.backend, freshness, caller, path, start_after);
        start_after = Box::pin(start).await?;
    }
    let listing = server
        .backend
        .query(freshness, |view| {
            let start = (!start_after.is_empty()).then_some(&start_after[..]);
            view.list(caller, path, start, limit)
        })
        .await?;
    listing.ok_or_else(|| {
        FsError::new(ErrorKind::FileNotFound, format!("File {path} does not exist."))
    })
}

/// Runs LISTSTATUS.
pub(crate) async fn list_status(call: Call<'_>) -> Result<Outcome, WebHdfsError> {
    let first = page(call.server, &call.caller, &call.path, b"", Freshness::Linearizable).await?;
    let mut json = json::LIST_HEAD.to_vec();
    json::list_entries(&mut json, &first.entries, true);
    let Some(next) = next_start(&first) else {
        json.extend_from_slice(json::LIST_TAIL);
        return Ok(Outcome::json(json));
    };
    let mut reservation = call.client.reservation();
    if !reservation.try_resize(json.len()) {
        return Err(WebHdfsError::no_memory());
    }
    let (parts, receiver) = mpsc::channel(PAGES_AHEAD);
    // Now, so that the page holds no memory while the task waits for its turn.
    let length = json.len();
    let _ = parts.try_send(Ok(with_reservation(json.into(), reservation)));
    let listing = StreamedListing {
        server: Arc::clone(call.server),
        client: call.client.clone(),
        caller: call.caller.clone(),
        path: call.path.clone(),
        parts,
    };
    let panics = call.server.metrics.port.panics.clone();
    call.spawn(async move {
        catch_panic(&panics, listing.send(next, length)).await;
    });
    Ok(Outcome::new(Answer::JsonStream(Body::Stream(receiver))))
}

/// Returns the name after which the next page starts, if there is one.
pub(crate) fn next_start(page: &Listing) -> Option<Vec<u8>> {
    let last = page.entries.last()?;
    (page.remaining > 0).then(|| last.name.clone().into_bytes())
}

/// A listing with several pages.
struct StreamedListing {
    server: Arc<WebHdfsServer>,
    client: Client,
    caller: Caller,
    path: String,
    parts: mpsc::Sender<io::Result<Bytes>>,
}

impl StreamedListing {
    /// Sends all entries after the name `start`. Each page needs about `length` bytes.
    ///
    /// Stops when the client closes the connection.
    async fn send(self, start: Vec<u8>, mut length: usize) {
        let mut next = Some(start);
        while let Some(start) = next.take()
            && let Ok(slot) = self.parts.reserve().await
        {
            let mut reservation = self.client.reservation();
            if !reservation.resize_within(length, self.server.limits.memory_timeout).await {
                return slot.send(Err(io::Error::other("there is no memory")));
            }
            // The status is already sent. Only an incomplete body can show an error, so the listing
            // continues even if this server no longer leads.
            let page = match page(
                &self.server,
                &self.caller,
                &self.path,
                &start,
                Freshness::Relayed,
            )
            .await
            {
                Ok(page) => page,
                Err(error) => return slot.send(Err(io::Error::other(error))),
            };
            let mut json = Vec::with_capacity(length);
            next = next_start(&page);
            json::list_entries(&mut json, &page.entries, false);
            if next.is_none() {
                json.extend_from_slice(json::LIST_TAIL);
            }
            length = json.len();
            drop(page);
            if !reservation.try_resize(length.min(reservation.total())) {
                // Its names are longer. It is read again when there is memory for them.
                next = Some(start);
                continue;
            }
            slot.send(Ok(with_reservation(json.into(), reservation)));
            // Each page gets a turn of its own.
            tokio::task::yield_now().await;
        }
    }
}
