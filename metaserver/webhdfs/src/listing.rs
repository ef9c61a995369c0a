//! LISTSTATUS: all entries of a directory.
//!
//! A listing of one page is a complete body. Further pages are read while the body is sent. So a
//! directory with a million entries needs memory for a few pages only.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use metafs_frontend::Freshness;
use metafs_namespace::reply::Listing;
use metafs_namespace::{Caller, ErrorKind, FsError};
use metafs_ports::port::catch_panic;
use metafs_ports::{Client, MemoryReservation};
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
) -> Result<Listing, FsError> {
    let limit = server.limits.list_page;
    let listing = server
        .backend
        .query(Freshness::Linearizable, |view| {
            let start = (!start_after.is_empty()).then_some(start_after);
            view.list(caller, path, start, limit)
        })
        .await?;
    listing.ok_or_else(|| {
        FsError::new(ErrorKind::FileNotFound, format!("File {path} does not exist."))
    })
}

/// Runs LISTSTATUS.
pub(crate) async fn list_status(call: Call<'_>) -> Result<Outcome, WebHdfsError> {
    let first = page(call.server, &call.caller, &call.path, b"").await?;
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
    let listing = StreamedListing {
        server: Arc::clone(call.server),
        client: call.client.clone(),
        caller: call.caller.clone(),
        path: call.path.clone(),
        parts,
    };
    let panics = call.server.metrics.port.panics.clone();
    call.spawn(async move {
        catch_panic(&panics, listing.send(json, reservation, next)).await;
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
    /// Sends the first page `json`, and then all entries after the name `next`.
    ///
    /// Stops when the client closes the connection.
    async fn send(self, mut json: Vec<u8>, mut reservation: MemoryReservation, next: Vec<u8>) {
        let mut next = Some(next);
        while let Some(start) = next.take() {
            // The next page probably has the same length.
            let length = json.len();
            let part = with_reservation(std::mem::take(&mut json).into(), reservation);
            if self.parts.send(Ok(part)).await.is_err() {
                return;
            }
            // Each page gets a turn of its own.
            tokio::task::yield_now().await;
            reservation = self.client.reservation();
            if !reservation.resize_within(length, self.server.limits.memory_timeout).await {
                let _ = self.parts.send(Err(io::Error::other("there is no memory"))).await;
                return;
            }
            match page(&self.server, &self.caller, &self.path, &start).await {
                Ok(page) => {
                    next = next_start(&page);
                    json::list_entries(&mut json, &page.entries, false);
                }
                Err(error) => {
                    // The status is already sent. Only an incomplete body can show the error.
                    let _ = self.parts.send(Err(io::Error::other(error))).await;
                    return;
                }
            }
        }
        json.extend_from_slice(json::LIST_TAIL);
        let _ = self.parts.send(Ok(with_reservation(json.into(), reservation))).await;
    }
}
