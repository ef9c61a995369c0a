//! The operations on directory snapshots.

use metafs_frontend::snapshots::diff::Diff;
use metafs_frontend::snapshots::{self, path_of};
use metafs_frontend::{CommittedView, Freshness};
use metafs_namespace::Mutation;
use metafs_namespace::snapshots::SnapshotOp;

use crate::error::WebHdfsError;
use crate::json;
use crate::request::{Call, Outcome};
use crate::write::mutate;

const NAME: &str = "snapshotname";
const OLD_NAME: &str = "oldsnapshotname";

pub(crate) async fn allow(call: &Call<'_>) -> Result<Outcome, WebHdfsError> {
    mutate(call, Mutation::Snapshot(SnapshotOp::Allow { path: call.path.clone() })).await?;
    Ok(Outcome::empty())
}

pub(crate) async fn disallow(call: &Call<'_>) -> Result<Outcome, WebHdfsError> {
    let plan = |view: &CommittedView<'_>| snapshots::disallow(view, &call.caller, &call.path);
    if let Some(mutation) = call.backend().query(Freshness::Linearizable, plan).await? {
        mutate(call, mutation).await?;
    }
    Ok(Outcome::empty())
}

pub(crate) async fn create(call: &Call<'_>) -> Result<Outcome, WebHdfsError> {
    let mutation = snapshots::create(call.backend(), &call.path, call.params.get(NAME))?;
    let path = snapshots::created_path(mutate(call, mutation).await?)?;
    let outcome = Outcome::json(json::single("Path", &path));
    Ok(Outcome { dst: Some(path), ..outcome })
}

pub(crate) async fn rename(call: &Call<'_>) -> Result<Outcome, WebHdfsError> {
    let (path, old, new) = (&call.path, call.required(OLD_NAME)?, call.required(NAME)?);
    let rename = SnapshotOp::Rename { path: path.clone(), old: old.into(), new: new.into() };
    mutate(call, Mutation::Snapshot(rename)).await?;
    Ok(between(Outcome::empty(), path, old, new))
}

pub(crate) async fn delete(call: &Call<'_>) -> Result<Outcome, WebHdfsError> {
    let (path, name) = (&call.path, call.required(NAME)?);
    let delete = SnapshotOp::Delete { path: path.clone(), name: name.into() };
    mutate(call, Mutation::Snapshot(delete)).await?;
    Ok(Outcome { src: Some(path_of(path, name)), ..Outcome::empty() })
}

pub(crate) async fn directories(call: &Call<'_>) -> Result<Outcome, WebHdfsError> {
    let found =
        snapshots::directories(call.backend(), call.client, Freshness::Linearizable, &call.caller)
            .await?;
    Ok(Outcome {
        src: Some("null".into()),
        ..Outcome::json(json::snapshots::directories(found.as_deref()))
    })
}

pub(crate) async fn list(call: &Call<'_>) -> Result<Outcome, WebHdfsError> {
    let found = snapshots::list(
        call.backend(),
        call.client,
        Freshness::Linearizable,
        &call.caller,
        &call.path,
    );
    Ok(Outcome::json(json::snapshots::list(&found.await?)))
}

pub(crate) async fn diff(call: &Call<'_>) -> Result<Outcome, WebHdfsError> {
    let diff = requested_diff(call);
    let document = json::snapshots::report(&diff.report().await?, diff.from, diff.to);
    Ok(between(Outcome::json(document), diff.path, diff.from, diff.to))
}

pub(crate) async fn diff_listing(call: &Call<'_>) -> Result<Outcome, WebHdfsError> {
    // The path is the whole cursor.
    call.params.int("snapshotdiffindex", -1)?;
    let (diff, cursor) = (requested_diff(call), call.params.get("snapshotdiffstartpath"));
    let page = diff.listing(cursor.unwrap_or_default(), call.server.limits.list_page).await?;
    Ok(between(Outcome::json(json::snapshots::listing(&page)), diff.path, diff.from, diff.to))
}

fn requested_diff<'c>(call: &'c Call<'_>) -> Diff<'c> {
    Diff {
        backend: call.backend(),
        client: call.client,
        freshness: Freshness::Linearizable,
        caller: &call.caller,
        path: &call.path,
        from: call.params.get(OLD_NAME).unwrap_or_default(),
        to: call.params.get(NAME).unwrap_or_default(),
    }
}

/// Shows the paths of two snapshots in the audit log.
fn between(outcome: Outcome, root: &str, from: &str, to: &str) -> Outcome {
    Outcome { src: Some(path_of(root, from)), dst: Some(path_of(root, to)), ..outcome }
}
