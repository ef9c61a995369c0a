//! Finds the groups of a user at one of several LDAP servers.
//!
//! Each search has a connection of its own, and reads the password and the certificates again. So
//! a changed file or a restarted LDAP server needs no handling.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use ldap3::{Ldap, LdapConnAsync, LdapConnSettings};
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use crate::ldap::filter::{self, DN, GID, USER};
use crate::ldap::search::{Search, check_exists, first_value};

/// Each write of a user carries the groups. Active Directory allows about as many.
const MAX_GROUPS: usize = 1024;
/// No file can have a group with a longer name.
const MAX_NAME_BYTES: usize = 255;
/// Groups whose outer groups one search finds.
const GROUPS_IN_FILTER: usize = 32;
const GID_ATTRIBUTE: &str = "gidNumber";

/// LDAP servers, and how to search them. The server's configuration file explains the fields.
#[derive(Debug)]
pub struct Directory {
    pub urls: Vec<String>,
    /// The index of the server that has answered last. It is asked first.
    pub preferred: AtomicUsize,
    /// Each server gets an equal part of this time.
    pub timeout: Duration,
    pub start_tls: bool,
    pub ca_file: Option<PathBuf>,
    pub bind: Option<Bind>,
    pub user_base: String,
    pub user_filter: String,
    pub group_base: String,
    pub group_filter: String,
    pub group_name_attribute: String,
    pub group_hierarchy_levels: u32,
}

/// The account that searches.
#[derive(Clone, Debug)]
pub struct Bind {
    pub dn: String,
    pub password_file: PathBuf,
}

/// What the directory says about a user.
#[derive(Debug, Default)]
pub struct Membership {
    /// The sorted names of the groups.
    pub groups: Vec<String>,
    /// The filter for users has found no entry.
    pub is_stranger: bool,
    /// The user has more groups than a limit of LDAP or of this server allows.
    pub is_cut: bool,
}

/// It is boxed, so that the LDAP client is compiled in this crate, and not in its user's.
type Answer<T> = Pin<Box<dyn Future<Output = anyhow::Result<T>> + Send>>;

impl Directory {
    /// Returns the groups of a user.
    pub fn groups(self: Arc<Self>, user: String) -> Answer<Membership> {
        Box::pin(self.ask(move |directory, mut ldap| {
            let user = user.clone();
            async move { directory.search_groups(&mut ldap, &user).await }
        }))
    }

    /// Whether the filter for users finds an entry for any name.
    pub fn has_users(self: Arc<Self>) -> Answer<bool> {
        Box::pin(self.ask(|directory, mut ldap| async move {
            let filter = directory.user_filter.replace(USER, "*");
            let found = directory.user_search(&filter).run(&mut ldap).await?;
            Ok(!found.entries.is_empty())
        }))
    }

    /// Asks one server after the other, until one answers.
    async fn ask<T, F>(
        self: Arc<Self>,
        question: impl Fn(Arc<Self>, Ldap) -> F + Clone + Send + 'static,
    ) -> anyhow::Result<T>
    where
        T: Send + 'static,
        F: Future<Output = anyhow::Result<T>> + Send,
    {
        let (first, count) = (self.preferred.load(Ordering::Relaxed), self.urls.len());
        let mut errors = Vec::new();
        for index in (first..count).chain(0..first) {
            let (directory, question) = (self.clone(), question.clone());
            // In a task of its own, because the library panics on some invalid answers.
            let task = AbortOnDropHandle::new(tokio::spawn(async move {
                let (connection, mut ldap) = directory.connect(&directory.urls[index]).await?;
                let _driver = AbortOnDropHandle::new(tokio::spawn(connection.drive()));
                directory.log_in(&mut ldap).await?;
                let asking = question(directory, ldap.clone());
                let answer = asking.await;
                let _ = ldap.unbind().await;
                answer
            }));
            let (url, limit) = (&self.urls[index], self.timeout / count as u32);
            errors.push(match timeout(limit, task).await {
                Ok(Ok(Ok(answer))) => {
                    if index != first && self.preferred.swap(index, Ordering::Relaxed) != index {
                        tracing::warn!(url, cause = errors.join("; "), "using another LDAP server");
                    }
                    return Ok(answer);
                }
                Ok(Ok(Err(error))) => format!("{url}: {error:#}"),
                Ok(Err(_)) => format!("{url}: the answer is invalid"),
                Err(_) => format!("{url}: no answer in {limit:?}"),
            });
        }
        bail!(errors.join("; "))
    }

    async fn connect(&self, url: &str) -> anyhow::Result<(LdapConnAsync, Ldap)> {
        let mut settings = LdapConnSettings::new().set_starttls(self.start_tls);
        if let Some(file) = &self.ca_file {
            let config = metafs_tls::client_trusting(&read(file).await?)
                .with_context(|| format!("{} has no valid certificate in PEM", file.display()))?;
            settings = settings.set_config(Arc::new(config));
        }
        match LdapConnAsync::with_settings(settings, url).await {
            Ok(connected) => Ok(connected),
            Err(error) => bail!("cannot connect: {error}"),
        }
    }

    async fn log_in(&self, ldap: &mut Ldap) -> anyhow::Result<()> {
        let Some(Bind { dn, password_file }) = &self.bind else { return Ok(()) };
        let text = read(password_file).await?;
        let password = text.trim_end_matches(['\r', '\n']);
        // Some servers take an empty password for an anonymous bind, and report success.
        ensure!(!password.is_empty(), "{} is empty", password_file.display());
        let result = ldap.simple_bind(dn, password).await?;
        ensure!(result.rc == 0, "cannot bind as {dn}: {result}");
        Ok(())
    }

    fn user_search<'a>(&'a self, filter: &'a str) -> Search<'a> {
        Search { base: &self.user_base, filter, attribute: GID_ATTRIBUTE, limit: 1 }
    }

    async fn search_groups(&self, ldap: &mut Ldap, user: &str) -> anyhow::Result<Membership> {
        let (mut dn, mut gid) = (String::new(), String::new());
        if self.group_filter.contains(DN) || self.group_filter.contains(GID) {
            let filter = filter::fill(&self.user_filter, &[(USER, user)]);
            let mut found = self.user_search(&filter).run(ldap).await?;
            ensure!(!found.is_cut, "{filter} matches too many entries: the limit is 1");
            let Some(entry) = found.entries.pop() else {
                // So a search for any name reveals a wrong base of the groups.
                check_exists(ldap, &self.group_base).await?;
                return Ok(Membership { is_stranger: true, ..Membership::default() });
            };
            dn.clone_from(&entry.dn);
            gid = first_value(entry).unwrap_or_default();
        }
        let filter_for =
            |dn: &str| filter::fill(&self.group_filter, &[(USER, user), (DN, dn), (GID, &gid)]);
        let (mut groups, is_cut) = self.search_levels(ldap, dn, filter_for).await?;
        groups.retain(|name| {
            (1..=MAX_NAME_BYTES).contains(&name.len()) && !name.contains(char::is_control)
        });
        groups.sort();
        groups.dedup();
        Ok(Membership { groups, is_stranger: false, is_cut })
    }

    /// Returns the groups of the entry `dn` and their outer groups, and whether a limit cut them.
    async fn search_levels(
        &self,
        ldap: &mut Ldap,
        dn: String,
        filter_for: impl Fn(&str) -> String,
    ) -> anyhow::Result<(Vec<String>, bool)> {
        let (base, attribute) = (&self.group_base, &self.group_name_attribute);
        let (mut members, mut seen, mut names) = (vec![dn], HashSet::new(), Vec::new());
        for _ in 0..=self.group_hierarchy_levels {
            for some in std::mem::take(&mut members).chunks(GROUPS_IN_FILTER) {
                let filter = &filter::any(some.iter().map(|dn| filter_for(dn)).collect());
                let found = Search { base, filter, attribute, limit: MAX_GROUPS }.run(ldap).await?;
                for entry in found.entries {
                    // Groups can contain each other.
                    if !seen.insert(entry.dn.clone()) {
                        continue;
                    }
                    if seen.len() > MAX_GROUPS {
                        return Ok((names, true));
                    }
                    members.push(entry.dn.clone());
                    names.extend(first_value(entry));
                }
                if found.is_cut {
                    return Ok((names, true));
                }
            }
        }
        Ok((names, false))
    }
}

async fn read(file: &Path) -> anyhow::Result<String> {
    let bytes = tokio::fs::read(file).await;
    let text = bytes.and_then(|bytes| metafs_settings_file::text::decode(&bytes));
    text.with_context(|| format!("cannot read {}", file.display()))
}
