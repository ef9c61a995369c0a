//! The context of a connection: its user and address.

use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};

use metafs_auth::Identity;
use metafs_frontend::Security;
use metafs_frontend::groups::{self, GroupNames, GroupSource};
use metafs_namespace::{Caller, Settings};
use parking_lot::Mutex;

use crate::go_client::GoClient;
use crate::peer::Peer;

/// Identifies the client of a connection.
#[derive(Debug)]
pub(crate) struct ConnectionContext {
    pub(crate) identity: Identity,
    pub(crate) peer: Peer,
    pub(crate) ip: IpAddr,
    /// The address at which the client has reached this server.
    pub(crate) local: SocketAddr,
    pub(crate) go_client: Option<GoClient>,
    /// The last [`crate::policy::Admission`], or 0.
    pub(crate) admission: AtomicU64,
    cache: Mutex<Cache>,
}

#[derive(Debug, Default)]
struct Cache {
    /// The user's groups in the directory, if there is one.
    found: Option<GroupNames>,
    /// The last result of [`ConnectionContext::caller`], and the settings that it came from.
    caller: Option<(Weak<Settings>, Arc<Caller>)>,
}

impl ConnectionContext {
    pub(crate) fn new(
        identity: Identity,
        peer: Peer,
        ip: IpAddr,
        local: SocketAddr,
        go_client: Option<GoClient>,
    ) -> Self {
        Self {
            identity,
            peer,
            ip,
            local,
            go_client,
            admission: AtomicU64::new(0),
            cache: Mutex::default(),
        }
    }

    /// Makes [`ConnectionContext::caller`] use the present groups of the directory.
    pub(crate) async fn update_groups(&self, directory: &dyn GroupSource, settings: &Settings) {
        let user = &self.identity.user;
        let found = if !groups::needs_directory(settings, user) {
            GroupNames::default()
        } else if let Some(found) = directory.cached(user) {
            found
        } else {
            directory.look_up(user).await
        };
        let mut cache = self.cache.lock();
        if !cache.found.as_ref().is_some_and(|known| Arc::ptr_eq(known, &found)) {
            *cache = Cache { found: Some(found), caller: None };
        }
    }

    /// Returns the user with the groups and privileges that `settings` give.
    pub(crate) fn caller(&self, security: &Security, settings: &Arc<Settings>) -> Arc<Caller> {
        let Cache { found, caller: cached } = &mut *self.cache.lock();
        cached.take_if(|(from, _)| from.as_ptr() != Arc::as_ptr(settings));
        let look_up = || {
            let caller = match found {
                Some(found) => groups::caller_with(settings, &self.identity.user, found),
                None => groups::caller_without_directory(security, settings, &self.identity.user),
            };
            (Arc::downgrade(settings), Arc::new(caller))
        };
        cached.get_or_insert_with(look_up).1.clone()
    }
}

#[cfg(test)]
mod tests {
    use metafs_auth::AuthMethod;

    use super::*;

    #[test]
    fn caller_follows_new_settings() {
        let local = SocketAddr::from(([10, 0, 0, 1], 8020));
        let identity = Identity::new(AuthMethod::Simple, "ann", None);
        let context = ConnectionContext::new(identity, Peer::Any, local.ip(), local, None);
        for superuser in ["ann", "joe", "ann"] {
            let settings =
                Arc::new(Settings { superuser: superuser.into(), ..Settings::default() });
            let caller = context.caller(&Security::default(), &settings);
            assert_eq!(caller.superuser, superuser == "ann");
            assert!(Arc::ptr_eq(&caller, &context.caller(&Security::default(), &settings)));
        }
    }
}
