//! Takes the edits of a NameNode, while the cluster follows an HDFS.

use axum::body::Bytes;
use axum::extract::State;
use axum::{Extension, Json};
use metafs_admin_api::{ErrorCode, Followed};
use metafs_namespace::Op;
use metafs_namespace::features::WRITER_HOST;
use metafs_namespace::follow::Edits;
use metafs_namespace::move_in::{Obstacle, Phase};

use super::audit::Routine;
use super::undelete::read;
use super::{AdminError, AdminState, hdfs_tokens, parse};

/// Limit of a request, bytes. As JSON, a single edit can have several megabytes.
pub const MAX_EDITS: usize = 16 << 20;

/// `POST /v1/move-in/edits`. A request without edits and without a known transaction only asks.
pub async fn post(
    State(admin): State<AdminState>,
    body: Bytes,
) -> Result<(Extension<Routine>, Json<Followed>), AdminError> {
    let mut edits: Edits = parse(&body)?;
    let mut followed = position(&admin, edits.namespace_id).await?;
    if followed.is_following && (!edits.edits.is_empty() || edits.known_txid > 0) {
        if followed.lacks_tokens {
            let message = Obstacle::MissingTokens.to_string();
            return Err(AdminError::new(ErrorCode::Unavailable, message));
        }
        let (namespace_id, before) = (edits.namespace_id, followed.stopped);
        if !admin.node()?.format().has(WRITER_HOST) {
            edits.edits.iter_mut().for_each(|edit| edit.host = None);
        }
        let proposed = admin.propose(Op::Follow(edits)).await;
        followed = position(&admin, namespace_id).await?;
        if followed.is_following {
            let _ = proposed?;
        }
        if let Some(reason) = followed.stopped.as_ref().filter(|_| followed.stopped != before) {
            tracing::error!(reason, "following HDFS has stopped");
        }
    }
    Ok((Extension(Routine), Json(followed)))
}

pub(super) async fn position(
    admin: &AdminState,
    namespace_id: u32,
) -> Result<Followed, AdminError> {
    let found = read(admin, |view| {
        let own = view.block_pool()?.map(|pool| pool.namespace_id);
        let lacks_tokens = hdfs_tokens::are_missing(&admin.server, view.rows())?;
        Ok(((view.move_in()?.zip(own), view.is_importing()), lacks_tokens))
    });
    let refuse = |code, message: &str| Err(AdminError::new(code, message));
    let (found, lacks_tokens) = found.await?;
    match found {
        (_, true) => refuse(ErrorCode::Unavailable, "the import is not complete"),
        (None, _) => refuse(
            ErrorCode::Conflict,
            "this cluster has not imported an HDFS; run `metactl move-in import` first",
        ),
        (Some((_, own)), _) if own != namespace_id => {
            let message = format!(
                "this directory is of another HDFS: its namespaceID is {namespace_id}, and that \
                 of the imported image is {own}"
            );
            refuse(ErrorCode::Conflict, &message)
        }
        (Some((record, _)), _) => Ok(Followed {
            is_following: record.phase == Phase::Following,
            txid: record.txid,
            stopped: record.stopped,
            has_diverged: record.has_diverged,
            lacks_tokens: lacks_tokens && record.phase == Phase::Following,
        }),
    }
}
