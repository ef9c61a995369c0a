//! Adds the groups of a directory, such as LDAP, to those of the settings.

use std::pin::Pin;
use std::sync::Arc;

use metafs_namespace::{Caller, Settings};

use crate::security::Security;

/// The names of a user's groups. It is the same allocation until the directory is asked again.
pub type GroupNames = Arc<[String]>;

/// A directory of groups, with a cache.
pub trait GroupSource: Send + Sync {
    /// Returns the groups if that needs no wait.
    fn cached(&self, user: &str) -> Option<GroupNames>;

    /// Returns the groups within a bounded time, and `UNKNOWN_GROUPS` if there is no answer.
    fn look_up<'a>(
        &'a self,
        user: &'a str,
    ) -> Pin<Box<dyn Future<Output = GroupNames> + Send + 'a>>;

    /// The same for a name that a client only asks about. It delays no [`Self::look_up`].
    ///
    /// `None`: there are too many such questions.
    fn inquire<'a>(
        &'a self,
        user: &'a str,
    ) -> Pin<Box<dyn Future<Output = Option<GroupNames>> + Send + 'a>>;

    /// Empties the cache.
    fn forget(&self);
}

/// Returns the user with all groups.
pub async fn caller(
    source: Option<&dyn GroupSource>,
    security: &Security,
    settings: &Settings,
    user: &str,
) -> Caller {
    match source {
        None => caller_without_directory(security, settings, user),
        Some(_) if !needs_directory(settings, user) => caller_with(settings, user, &[]),
        Some(source) => caller_with(settings, user, &source.look_up(user).await),
    }
}

/// Returns the user with the groups of the settings, or else with the group of the same name.
///
/// Other people may choose the names of principals. So in a secure cluster, a name alone gives
/// neither the supergroup, nor a group whose members the settings list.
pub fn caller_without_directory(security: &Security, settings: &Settings, user: &str) -> Caller {
    let is_taken = || {
        user == settings.supergroup || settings.groups.values().flatten().any(|group| group == user)
    };
    if security.is_on() && (settings.groups.contains_key(user) || is_taken()) {
        caller_with(settings, user, &[])
    } else {
        settings.caller(user)
    }
}

/// Whether a call must wait for the directory. The superuser's groups decide nothing.
pub fn needs_directory(settings: &Settings, user: &str) -> bool {
    user != settings.superuser
}

/// Returns the user with the groups of the settings and those `found` in the directory.
///
/// Unlike [`Settings::caller`], this adds no group with the user's name: the directory may have
/// such a group, with other members.
pub fn caller_with(settings: &Settings, user: &str, found: &[String]) -> Caller {
    let listed = settings.groups.get(user).map_or(&[][..], Vec::as_slice);
    let others = found.iter().filter(|group| !listed.contains(group));
    let groups: Vec<String> = listed.iter().chain(others).cloned().collect();
    let superuser = user == settings.superuser || groups.contains(&settings.supergroup);
    Caller { user: user.to_owned(), groups, superuser }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_has_the_groups_of_settings_and_directory_and_no_other() {
        let mut settings = Settings::default();
        settings.groups.insert("ann".into(), vec!["staff".into()]);
        let ann = caller_with(&settings, "ann", &["sales".into(), "staff".into()]);
        assert_eq!((ann.groups, ann.superuser), (vec!["staff".into(), "sales".into()], false));
        assert!(caller_with(&settings, "joe", &["supergroup".into()]).superuser);
        assert!(!caller_with(&settings, "supergroup", &[]).superuser);
    }
}
