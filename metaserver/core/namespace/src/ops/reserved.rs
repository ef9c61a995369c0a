//! Applies mutations of paths below `/.reserved` to the real paths; see [`crate::path::reserved`].

use super::fail;
use crate::batch::{Actor, Batch};
use crate::command::Mutation;
use crate::error::{ErrorKind, Failure};
use crate::path::is_reserved;
use crate::path::reserved::{is_raw, real_path};
use crate::permission::check_superuser;
use crate::permission::hidden_names::conceal;
use crate::reply::Reply;
use crate::rows::Rows;
use crate::snapshots::SnapshotOp;

/// Iterates over the paths that are translated, for both kinds of reference to a mutation.
macro_rules! paths {
    ($mutation:expr) => {
        match $mutation {
            Mutation::Rename { src, dst, .. } => [Some(src), Some(dst)],
            Mutation::Mkdirs { path, .. }
            | Mutation::PutFile { path, .. }
            | Mutation::Create { path, .. }
            | Mutation::Append { path, .. }
            | Mutation::AppendNewBlock { path, .. }
            | Mutation::RecoverLease { path, .. }
            | Mutation::Delete { path, .. }
            | Mutation::Truncate { path, .. }
            | Mutation::SetPermission { path, .. }
            | Mutation::SetOwner { path, .. }
            | Mutation::SetTimes { path, .. }
            | Mutation::SetReplication { path, .. }
            | Mutation::SetStoragePolicy { path, .. }
            | Mutation::SetEcPolicy { path, .. }
            | Mutation::SetQuota { path, .. }
            | Mutation::SetTypeQuota { path, .. }
            | Mutation::ModifyAcl { path, .. }
            | Mutation::CreateZone { path, .. }
            | Mutation::SetXAttr { path, .. }
            | Mutation::RemoveXAttr { path, .. } => [Some(path), None],
            Mutation::Snapshot(
                SnapshotOp::Allow { path }
                | SnapshotOp::Disallow { path }
                | SnapshotOp::Create { path, .. }
                | SnapshotOp::Rename { path, .. }
                | SnapshotOp::Delete { path, .. }
                | SnapshotOp::Expire { path, .. },
            ) => [Some(path), None],
            // Concat rejects such paths, and the leader adopts blocks at real ones.
            Mutation::Concat { .. } | Mutation::AdoptBlocks(_) => [None, None],
            // Nothing is kept at such paths, or can get one.
            Mutation::Undelete(_) | Mutation::Release(_) => [None, None],
            // These resolve no path.
            Mutation::Complete { .. }
            | Mutation::Abandon { .. }
            | Mutation::RenewLease { .. }
            | Mutation::AddBlock { .. }
            | Mutation::AbandonBlock { .. }
            | Mutation::CompleteBlocks { .. }
            | Mutation::SyncBlock { .. }
            | Mutation::NewGenerationStamp { .. }
            | Mutation::UpdatePipeline { .. }
            | Mutation::ChangeEcPolicies(_)
            | Mutation::SetRollingUpgrade { .. } => [None, None],
        }
        .into_iter()
        .flatten()
    };
}

impl Mutation {
    /// The paths that may name an inode by its id.
    pub fn paths(&self) -> impl Iterator<Item = &String> {
        paths!(self)
    }

    #[inline]
    pub(crate) fn has_reserved_path(&self) -> bool {
        paths!(self).any(|path| is_reserved(path)) || self.reserved_path_of_concat().is_some()
    }

    fn reserved_path_of_concat(&self) -> Option<&String> {
        let Self::Concat { target, sources } = self else { return None };
        [target].into_iter().chain(sources).find(|path| is_reserved(path))
    }
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    #[cold]
    pub(crate) fn mutate_reserved(
        &mut self,
        actor: Actor<'_>,
        mutation: &Mutation,
    ) -> Result<Reply, Failure> {
        if let Some(path) = mutation.reserved_path_of_concat() {
            let message =
                format!("Concat operation doesn't support .reserved relative path : {path}");
            return fail(ErrorKind::Io, message);
        }
        let effective = &paths!(mutation).fold(actor.effective.clone(), |it, path| it.given(path));
        let mut actor = Actor { effective, ..actor };
        let mut real = mutation.clone();
        for path in paths!(&mut real) {
            if is_raw(path) {
                check_superuser(actor.effective, None)?;
                actor.is_raw = true;
            }
            *path = real_path(self, path)?.into_owned();
        }
        self.mutate(&actor, &real).map_err(|failure| {
            paths!(mutation)
                .fold(failure, |failure, given| conceal(self, actor.effective, given, failure))
        })
    }
}
