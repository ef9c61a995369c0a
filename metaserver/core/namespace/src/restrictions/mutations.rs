//! Rejects the mutations of clients. Safe mode has the messages of HDFS, which scripts match.

use super::{Action, Restriction};
use crate::acl::AclChange;
use crate::batch::Batch;
use crate::command::Mutation;
use crate::erasure_coding::TableChange;
use crate::error::Failure;
use crate::features::UPGRADE_IN_SAFE_MODE;
use crate::rows::Rows;
use crate::snapshots::SnapshotOp;

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn check_writable(&mut self, mutation: &Mutation) -> Result<(), Failure> {
        for cause in self.restrictions()?.rejecting(Action::Write).iter() {
            if !cause.is_safe_mode() {
                return Err(cause.error(Action::Write).into());
            }
            if cause == Restriction::SafeMode
                && matches!(mutation, Mutation::SetRollingUpgrade { in_progress: true })
                && self.state.format.has(UPGRADE_IN_SAFE_MODE)
            {
                continue;
            }
            if let Some((action, path)) = rejected_action(mutation) {
                return Err(cause.safe_mode_error(format_args!("Cannot {action}{path}")).into());
            }
        }
        Ok(())
    }
}

/// Describes a mutation; `None`: safe mode allows it. Two messages lack a space in HDFS too.
fn rejected_action(mutation: &Mutation) -> Option<(&'static str, &str)> {
    use Mutation::*;
    Some(match mutation {
        RenewLease { .. } => return None,
        Mkdirs { path, .. } => ("create directory ", path),
        PutFile { path, .. } | Create { path, .. } => ("create file", path),
        Append { path, .. } | AppendNewBlock { path, .. } => ("append to file", path),
        AdoptBlocks(adoption) => ("append to file", &adoption.path),
        Complete { path, .. } | CompleteBlocks { path, .. } | Abandon { path, .. } => {
            ("complete file ", path)
        }
        RecoverLease { path, .. } => ("recover the lease of ", path),
        Rename { src, .. } => ("rename ", src),
        Delete { path, .. } => ("delete ", path),
        Truncate { path, .. } => ("truncate for ", path),
        Concat { target, .. } => ("concat ", target),
        SetPermission { path, .. } => ("set permission for ", path),
        SetOwner { path, .. } => ("set owner for ", path),
        SetTimes { path, .. } => ("set times ", path),
        SetReplication { path, .. } => ("set replication for ", path),
        SetStoragePolicy { path, policy: 0 } => ("unset storage policy for ", path),
        SetStoragePolicy { path, .. } => ("set storage policy for ", path),
        SetQuota { path, .. } | SetTypeQuota { path, .. } => ("set quota on ", path),
        ModifyAcl { path, change } => match change {
            AclChange::Modify(_) => ("modify ACL entries on ", path),
            AclChange::RemoveEntries(_) => ("remove ACL entries on ", path),
            AclChange::RemoveDefault => ("remove default ACL entries on ", path),
            AclChange::Remove => ("remove ACL on ", path),
            AclChange::Set(_) => ("set ACL on ", path),
        },
        SetEcPolicy { path, policy: None } => ("unset erasure coding policy on ", path),
        SetEcPolicy { path, .. } => ("set erasure coding policy on ", path),
        ChangeEcPolicies(change) => match &**change {
            TableChange::Add(_) => ("add erasure coding policy", ""),
            TableChange::Enable(name) => ("enable erasure coding policy ", name),
            TableChange::Disable(name) => ("disable erasure coding policy ", name),
            TableChange::Remove(name) => ("remove erasure coding policy ", name),
        },
        CreateZone { path, .. } => ("create encryption zone on ", path),
        SetXAttr { path, .. } => ("set XAttr on ", path),
        RemoveXAttr { path, .. } => ("remove XAttr entry on ", path),
        AddBlock { path, .. } => ("add block to ", path),
        AbandonBlock { path, .. } => ("abandon block for file ", path),
        SyncBlock { path, .. } => ("fsync file ", path),
        NewGenerationStamp { .. } | UpdatePipeline { .. } => ("update the pipeline", ""),
        SetRollingUpgrade { in_progress: true } => ("start rolling upgrade", ""),
        SetRollingUpgrade { in_progress: false } => ("finalize rolling upgrade", ""),
        Snapshot(op) => match op {
            SnapshotOp::Allow { path } => ("allow snapshot for ", path),
            SnapshotOp::Disallow { path } => ("disallow snapshot for ", path),
            SnapshotOp::Create { path, .. } => ("create snapshot for ", path),
            SnapshotOp::Rename { path, .. } => ("rename snapshot for ", path),
            SnapshotOp::Delete { path, .. } | SnapshotOp::Expire { path, .. } => {
                ("delete snapshot for ", path)
            }
        },
        Undelete(_) => ("undelete", ""),
        Release(_) => ("release deleted files", ""),
    })
}
