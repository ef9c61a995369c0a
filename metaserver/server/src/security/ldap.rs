//! Gives the frontends the groups from LDAP.

use std::sync::Arc;
use std::time::Duration;

use futures::TryFutureExt as _;
use futures::future::BoxFuture;
use metafs_admin_api::SecurityReason;
use metafs_config::LdapConfig;
use metafs_frontend::groups::{GroupNames, GroupSource};
use metafs_ldap::{Bind, Directory, GroupCache, Lifetimes};
use tokio::sync::Notify;

use super::probe;
use crate::state::security_problems::{Check, Problems};

/// The user that the probe searches for. It need not exist.
const PROBE_USER: &str = "metafs-probe";

pub(super) struct LdapGroups {
    url: String,
    cache: Arc<GroupCache>,
    failed: Arc<Notify>,
}

impl LdapGroups {
    pub(super) fn new(config: LdapConfig) -> Self {
        let lifetimes = Lifetimes {
            with_groups: Duration::from_secs(config.cache_seconds.into()),
            without_groups: Duration::from_secs(config.negative_cache_seconds.into()),
            search: Duration::from_secs(config.timeout_seconds.into()),
        };
        let bind = config.bind_dn.zip(config.bind_password_file);
        let directory = Arc::new(Directory {
            url: config.url.clone(),
            start_tls: config.start_tls,
            ca_file: config.ca_file,
            bind: bind.map(|(dn, password_file)| Bind { dn, password_file }),
            group_base: config.group_base_dn.unwrap_or_else(|| config.base_dn.clone()),
            user_base: config.base_dn,
            user_filter: config.user_filter,
            group_filter: config.group_filter,
            group_name_attribute: config.group_name_attribute,
        });
        let failed = Arc::new(Notify::new());
        let notify = failed.clone();
        let cache = GroupCache::new(lifetimes, move |user| {
            let notify = notify.clone();
            directory.clone().groups(user).inspect_err(move |_| notify.notify_one())
        });
        Self { url: config.url, cache, failed }
    }

    pub(super) async fn watch(self: Arc<Self>, problems: Problems) {
        let check = || async {
            let error = self.cache.search(PROBE_USER).await.err()?;
            Some((SecurityReason::LdapUnavailable, format!("{}: {error:#}", self.url)))
        };
        probe::repeat(&problems, Check::Ldap, &self.failed, check).await;
    }
}

impl GroupSource for LdapGroups {
    fn cached(&self, user: &str) -> Option<GroupNames> {
        self.cache.cached(user)
    }

    fn look_up<'a>(&'a self, user: &'a str) -> BoxFuture<'a, GroupNames> {
        Box::pin(self.cache.groups(user))
    }

    fn inquire<'a>(&'a self, user: &'a str) -> BoxFuture<'a, Option<GroupNames>> {
        Box::pin(self.cache.inquire(user))
    }

    fn forget(&self) {
        self.cache.forget();
    }
}
