//! Refuses the calls that would take a holder above an enforced limit.

use super::accounts::Holder;
use super::events::allowed_multiple;
use super::{UserLimit, max_snapshots};
use crate::batch::{Actor, Batch};
use crate::command::Mutation;
use crate::error::{ErrorKind, Failure};
use crate::ops::fail;
use crate::path::resolve::ResolvedPath;
use crate::rows::Rows;

fn names_of(limit: UserLimit) -> String {
    let row = limit.row();
    format!("setting {}, field spec.{}", row.name, row.path.unwrap_or_default())
}

fn refuse(
    limit: UserLimit,
    user: &str,
    [used, most]: [u64; 2],
    advice: &str,
) -> Result<(), Failure> {
    let (unit, names) = (limit.unit(), names_of(limit));
    let message = format!("User {user} has {used} {unit}, and the limit is {most} ({names})");
    fail(ErrorKind::Io, format!("{message}. {advice}"))
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// The value of a limit, if it can refuse this caller.
    #[inline]
    fn limit_for(&self, actor: &Actor<'_>, limit: UserLimit) -> Option<u64> {
        (!actor.caller.superuser && limit.is_enforced(actor.settings, &self.state))
            .then(|| limit.value(actor.settings))
    }

    /// Checks that `owner` may have one more open file.
    pub(crate) fn verify_open_files(
        &mut self,
        actor: &Actor<'_>,
        owner: &str,
    ) -> Result<(), Failure> {
        let Some(most) = self.limit_for(actor, UserLimit::OpenFiles) else { return Ok(()) };
        let used = self.account(Holder::User(owner.into()))?.open_files;
        if used < most {
            return Ok(());
        }
        refuse(UserLimit::OpenFiles, owner, [used, most], "Close or delete some of them")
    }

    /// Checks that the inline files of `owner` may grow by `added` bytes.
    pub(crate) fn verify_inline_bytes(
        &mut self,
        actor: &Actor<'_>,
        owner: &str,
        added: u64,
    ) -> Result<(), Failure> {
        let limit = UserLimit::InlineBytes;
        let Some(most) = self.limit_for(actor, limit).filter(|_| added > 0) else { return Ok(()) };
        let used = self.account(Holder::User(owner.into()))?.inline_bytes;
        if used.saturating_add(added) <= most {
            return Ok(());
        }
        let advice = format!(
            "There is no room for {added} more. Deleted files count while the trash or undelete \
             keeps them"
        );
        refuse(limit, owner, [used, most], &advice)
    }

    /// Checks that the caller's events are within their limit.
    #[inline]
    pub(crate) fn verify_events(
        &mut self,
        actor: &Actor<'_>,
        mutation: &Mutation,
    ) -> Result<(), Failure> {
        if actor.settings.events.is_none() {
            return Ok(());
        }
        let counts_all = actor.settings.max_event_bytes_per_user.is_some();
        let Some(multiple) = allowed_multiple(mutation, counts_all) else { return Ok(()) };
        let Some(most) = self.limit_for(actor, UserLimit::Events) else { return Ok(()) };
        let (user, now_ms) = (actor.caller.user.as_str(), self.now());
        let used = self.account(Holder::User(user.into()))?.event_bytes_at(now_ms, most);
        if used <= most.saturating_mul(multiple) {
            return Ok(());
        }
        let advice = if counts_all {
            "The count falls by the limit in each hour. Deletions without the trash still work"
        } else {
            "Very long paths, ACLs or extended attributes cause them. The count falls by the limit \
             in each hour. Deletions still work. So do small calls, except changes of ACLs"
        };
        refuse(UserLimit::Events, user, [used, most], advice)
    }

    /// Checks that a directory may have one more snapshot that no schedule deletes. `is_new`: it
    /// does not exist yet. As in HDFS, their number is limited for superusers too.
    pub(crate) fn verify_snapshots(
        &mut self,
        actor: &Actor<'_>,
        at: &ResolvedPath<'_>,
        is_new: bool,
    ) -> Result<(), Failure> {
        // The operation has its own error for other paths.
        let Ok(root) = at.snapshottable() else { return Ok(()) };
        let verb = if is_new { "create" } else { "rename" };
        let refuse = |limit, text: String| {
            let names = names_of(limit);
            fail(ErrorKind::Snapshot, format!("Failed to {verb} snapshot: {text} ({names})"))
        };
        let count = u64::from(root.snapshots.get().snapshots);
        let (limit, most) = (UserLimit::Snapshots, max_snapshots(actor.settings, at.path));
        if limit.is_enforced(actor.settings, &self.state) && count + u64::from(is_new) > most {
            let text = format!(
                "there are already {count} snapshot(s) and the per directory snapshot limit is \
                 {most}"
            );
            return refuse(limit, text);
        }
        let Some(most) = self.limit_for(actor, UserLimit::InlineBytes) else { return Ok(()) };
        let (kept, path) = (self.account(Holder::Snapshots(root.id))?.inline_bytes, at.path);
        if kept <= most {
            return Ok(());
        }
        let text = format!(
            "the snapshots of {path} keep {kept} bytes of inline files, and the limit is {most}"
        );
        refuse(UserLimit::InlineBytes, text)
    }
}
