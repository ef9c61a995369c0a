//! Exports and imports the namespace as one stream. [`metafs_namespace::export`] has the format.

use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use bytes::Bytes;
use futures::{Stream, StreamExt as _, stream};
use metafs_admin_api::{Done, ErrorCode};
use metafs_namespace::command::ImportChunk;
use metafs_namespace::export::{self, Importer};
use metafs_namespace::{Op, RowsError, View};
use tokio::sync::mpsc;

use super::{AdminError, AdminState, done};
use crate::replica::Replica;

/// Size of a part of the stream, and of a replicated chunk of an import, in bytes.
const PART_SIZE: usize = 256 << 10;
/// Maximum number of parts that are buffered for a slow reader.
const MAX_BUFFERED_PARTS: usize = 4;

/// `GET /v1/export`: a snapshot of the namespace that includes all acknowledged writes.
pub async fn export(State(admin): State<AdminState>) -> Result<Response, AdminError> {
    let node = admin.node()?.clone();
    node.read().await?;
    let (parts, receiver) = mpsc::channel(MAX_BUFFERED_PARTS);
    tokio::task::spawn_blocking(move || {
        if let Err(error) = write_export(&node, &parts) {
            tracing::error!(%error, "export failed");
            // This aborts the response, so that the reader notices the error.
            let _ = parts.blocking_send(Err(error));
        }
    });
    let body =
        stream::unfold(
            receiver,
            |mut receiver| async move { Some((receiver.recv().await?, receiver)) },
        );
    Ok(Response::new(Body::from_stream(body)))
}

fn write_export(
    node: &Replica,
    parts: &mpsc::Sender<Result<Vec<u8>, RowsError>>,
) -> Result<(), RowsError> {
    node.with_snapshot(|rows| {
        let view = View::new(rows)?;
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

/// `POST /v1/import`.
pub async fn import(State(admin): State<AdminState>, body: Body) -> Result<Json<Done>, AdminError> {
    let invalid =
        |error: &dyn std::fmt::Display| AdminError::new(ErrorCode::BadRequest, error.to_string());
    let node = admin.node()?;
    node.read().await?;
    let mut importer = Importer::new(node.format(), PART_SIZE);
    let mut stream = body.into_data_stream();
    while let Some(bytes) = next(&mut stream).await.map_err(|error| invalid(&error))? {
        for chunk in importer.push(&bytes).map_err(|error| invalid(&error))? {
            propose(&admin, chunk).await?;
        }
    }
    let applied = propose(&admin, importer.finish().map_err(|error| invalid(&error))?).await?;
    tracing::info!("imported a namespace");
    Ok(done(applied))
}

async fn next(
    stream: &mut (impl Stream<Item = Result<Bytes, axum::Error>> + Unpin),
) -> Result<Option<Bytes>, axum::Error> {
    stream.next().await.transpose()
}

async fn propose(admin: &AdminState, chunk: ImportChunk) -> Result<u64, AdminError> {
    let applied = admin.server.propose(Op::Import(chunk)).await?;
    match applied.reply {
        Ok(_) => Ok(applied.index),
        Err(error) => Err(AdminError::new(ErrorCode::Conflict, error.message)),
    }
}
