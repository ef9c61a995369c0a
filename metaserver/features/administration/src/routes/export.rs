//! Exports and imports the namespace as one stream. [`metafs_namespace::export`] has the format.

use std::task::Poll;
use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use futures::stream::{self, FuturesOrdered};
use futures::{Stream, StreamExt as _, TryStreamExt as _, poll};
use metafs_admin_api::{Call, Done, ErrorCode};
use metafs_namespace::Restriction::{Importing, RestoreFailed, Restoring};
use metafs_namespace::command::ImportChunk;
use metafs_namespace::export::{self, Importer};
use metafs_namespace::{Op, Restriction, Restrictions, RowsError, View};
use metafs_server_member::admin::read;
use metafs_server_member::replica::Replica;
use metafs_server_process::admin_port::{AdminError, done};
use tokio::sync::{mpsc, oneshot};

use crate::state::AdminState;

/// Size of a part of the stream, and of a replicated chunk of an import, in bytes.
///
/// An import resumes by the numbers of its chunks, so all versions must have the same size.
const PART_SIZE: usize = 256 << 10;
/// Maximum number of parts that are buffered for a slow reader.
const MAX_BUFFERED_PARTS: usize = 4;
/// Maximum number of chunks that are proposed and not applied yet.
const MAX_IN_FLIGHT: usize = 8;
/// How long the rest of a refused import is read.
const LINGER: Duration = Duration::from_secs(5);

/// Returns a snapshot of the namespace that includes all acknowledged writes.
pub async fn export(admin: AdminState, _: Call) -> Result<Body, AdminError> {
    let node = admin.node()?.clone();
    node.read().await?;
    let (parts, receiver) = mpsc::channel(MAX_BUFFERED_PARTS);
    let (refuse, refused) = oneshot::channel();
    tokio::task::spawn_blocking(move || {
        if let Err(error) = write_export(&node, refuse, &parts) {
            tracing::error!(%error, "export failed");
            // This aborts the response, so that the reader notices the error.
            let _ = parts.blocking_send(Err(error));
        }
    });
    if let Ok(cause) = refused.await {
        let message = format!("nothing was exported. {} {}", cause.message(), cause.remedy());
        return Err(AdminError::new(ErrorCode::Conflict, message));
    }
    let body =
        stream::unfold(
            receiver,
            |mut receiver| async move { Some((receiver.recv().await?, receiver)) },
        );
    Ok(Body::from_stream(body))
}

/// Returns why the rows are no whole namespace. A cluster that imported them would be damaged.
fn incompleteness(restrictions: Restrictions) -> Option<Restriction> {
    restrictions.iter().find(|it| matches!(it, Importing | Restoring | RestoreFailed))
}

/// It uses or drops `refuse` before the first part.
fn write_export(
    node: &Replica,
    refuse: oneshot::Sender<Restriction>,
    parts: &mpsc::Sender<Result<Vec<u8>, RowsError>>,
) -> Result<(), RowsError> {
    node.with_snapshot(|rows| {
        let view = View::new(rows)?;
        if let Some(cause) = incompleteness(view.restrictions()?) {
            let _ = refuse.send(cause);
            return Ok(());
        }
        drop(refuse);
        let closed = |_| RowsError::Storage("the client closed the connection".into());
        parts.blocking_send(Ok(export::header(&view)?)).map_err(closed)?;
        let (mut last_key, mut rows) = (Vec::new(), 0);
        loop {
            let part = export::part(&view, &last_key, PART_SIZE)?;
            if part.rows == 0 {
                break;
            }
            rows += part.rows;
            last_key = part.last_key;
            parts.blocking_send(Ok(part.bytes)).map_err(closed)?;
        }
        parts.blocking_send(Ok(export::trailer(&view, rows)?)).map_err(closed)
    })
}

/// It skips the chunks that an interrupted import has applied.
pub async fn import(admin: AdminState, call: Call<Body>) -> Result<Done, AdminError> {
    let mut body = call.body.into_data_stream();
    let result = import_from(&admin, &mut body).await;
    if result.is_err() {
        // Otherwise the sender would see a broken connection instead of the error.
        let rest = body.try_for_each(|_| std::future::ready(Ok(())));
        tokio::spawn(tokio::time::timeout(LINGER, rest));
    }
    result
}

async fn import_from(admin: &AdminState, body: &mut BodyDataStream) -> Result<Done, AdminError> {
    let node = admin.node()?;
    let applied = read(admin, |view| Ok(view.imported_chunks())).await?;
    let mut chunks = chunks(body, Importer::new(node.format(), PART_SIZE)).boxed();
    let (mut in_flight, mut index) = (FuturesOrdered::new(), 0);
    while let Some(chunk) = chunks.try_next().await? {
        if chunk.sequence < applied && chunk.finish.is_some() {
            let message = "the interrupted import was of another export. Repeat it with that one, \
                           or import into a new cluster";
            return Err(AdminError::new(ErrorCode::Conflict, message));
        } else if chunk.sequence < applied {
            continue;
        }
        // After this, the first poll of a proposal puts it into the log, so they stay in order.
        admin.server.stamp(node).await?;
        in_flight.push_back(propose(admin, chunk));
        while let Poll::Ready(Some(oldest)) = poll!(in_flight.next()) {
            index = oldest?;
        }
        if in_flight.len() == MAX_IN_FLIGHT {
            index = in_flight.try_next().await?.unwrap_or(index);
        }
    }
    while let Some(oldest) = in_flight.try_next().await? {
        index = oldest;
    }
    tracing::info!("imported a namespace");
    Ok(done(index))
}

/// Decodes an export. It ends with the last chunk, or with an error.
fn chunks(
    body: &mut BodyDataStream,
    importer: Importer,
) -> impl Stream<Item = Result<ImportChunk, AdminError>> {
    fn invalid(error: impl ToString) -> AdminError {
        AdminError::new(ErrorCode::BadRequest, error.to_string())
    }
    let parts = stream::try_unfold(Some((body, importer)), |open| async move {
        let Some((body, mut importer)) = open else { return Ok::<_, AdminError>(None) };
        Ok(Some(match body.try_next().await.map_err(invalid)? {
            Some(bytes) => (importer.push(&bytes).map_err(invalid)?, Some((body, importer))),
            None => (vec![importer.finish().map_err(invalid)?], None),
        }))
    });
    parts.map_ok(|chunks| stream::iter(chunks).map(Ok)).try_flatten()
}

async fn propose(admin: &AdminState, chunk: ImportChunk) -> Result<u64, AdminError> {
    let applied = admin.server.propose(Op::Import(chunk)).await?;
    match applied.reply {
        Ok(_) => Ok(applied.index),
        Err(error) => Err(AdminError::new(ErrorCode::Conflict, error.message)),
    }
}
