//! Searches an LDAP server.
//!
//! Each search has a connection of its own, and reads the password and the certificates again. So
//! a changed file or a restarted LDAP server needs no handling.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, bail, ensure};
use ldap3::adapters::EntriesOnly;
use ldap3::{Ldap, LdapConnAsync, LdapConnSettings, Scope, SearchEntry};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};
use tokio_util::task::AbortOnDropHandle;

use crate::filter::{self, DN, GID, USER};

/// Each write of a user carries the groups. Active Directory allows about as many.
const MAX_GROUPS: usize = 1024;
/// No file can have a group with a longer name.
const MAX_NAME_BYTES: usize = 255;
const GID_ATTRIBUTE: &str = "gidNumber";

/// An LDAP server, and how to search it. The server's configuration file explains the fields.
#[derive(Clone, Debug)]
pub struct Directory {
    pub url: String,
    pub start_tls: bool,
    pub ca_file: Option<PathBuf>,
    pub bind: Option<Bind>,
    pub user_base: String,
    pub user_filter: String,
    pub group_base: String,
    pub group_filter: String,
    pub group_name_attribute: String,
}

/// The account that searches.
#[derive(Clone, Debug)]
pub struct Bind {
    pub dn: String,
    pub password_file: PathBuf,
}

impl Directory {
    /// Returns the sorted names of a user's groups. The caller limits the time.
    pub async fn groups(self: Arc<Self>, user: String) -> anyhow::Result<Vec<String>> {
        // In a task of its own, because the library panics on some invalid answers.
        let task = AbortOnDropHandle::new(tokio::spawn(async move {
            let (connection, mut ldap) = self.connect().await?;
            let _driver = AbortOnDropHandle::new(tokio::spawn(connection.drive()));
            self.log_in(&mut ldap).await?;
            let groups = self.search_groups(&mut ldap, &user).await;
            let _ = ldap.unbind().await;
            groups
        }));
        task.await.context("the answer is invalid")?
    }

    async fn connect(&self) -> anyhow::Result<(LdapConnAsync, Ldap)> {
        let mut settings = LdapConnSettings::new().set_starttls(self.start_tls);
        if let Some(file) = &self.ca_file {
            let config = trusting(&read(file).await?)
                .with_context(|| format!("{} has no valid certificate in PEM", file.display()))?;
            settings = settings.set_config(Arc::new(config));
        }
        match LdapConnAsync::with_settings(settings, &self.url).await {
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

    async fn search_groups(&self, ldap: &mut Ldap, user: &str) -> anyhow::Result<Vec<String>> {
        let (mut dn, mut gid) = (String::new(), String::new());
        if self.group_filter.contains(DN) || self.group_filter.contains(GID) {
            let filter = filter::fill(&self.user_filter, &[(USER, user)]);
            let mut found = search(ldap, &self.user_base, &filter, GID_ATTRIBUTE, 1).await?;
            let Some(entry) = found.pop() else {
                // So a search for any name reveals a wrong base of the groups.
                return check_exists(ldap, &self.group_base).await.map(|()| Vec::new());
            };
            dn.clone_from(&entry.dn);
            gid = first_value(entry).unwrap_or_default();
        }
        let filter = filter::fill(&self.group_filter, &[(USER, user), (DN, &dn), (GID, &gid)]);
        let attribute = &self.group_name_attribute;
        let found = search(ldap, &self.group_base, &filter, attribute, MAX_GROUPS).await?;
        let mut names = Vec::from_iter(found.into_iter().filter_map(first_value));
        names.retain(|name| {
            (1..=MAX_NAME_BYTES).contains(&name.len()) && !name.contains(char::is_control)
        });
        names.sort();
        names.dedup();
        Ok(names)
    }
}

/// Returns all matching entries with one attribute. It follows no referral to another server.
async fn search(
    ldap: &mut Ldap,
    base: &str,
    filter: &str,
    attribute: &str,
    limit: usize,
) -> anyhow::Result<Vec<SearchEntry>> {
    let attributes = vec![attribute.to_owned()];
    let mut stream = ldap
        .streaming_search_with(EntriesOnly::new(), base, Scope::Subtree, filter, attributes)
        .await?;
    let mut entries = Vec::new();
    while let Some(entry) = stream.next().await? {
        ensure!(entries.len() < limit, "{filter} matches too many entries: the limit is {limit}");
        entries.push(SearchEntry::construct(entry));
    }
    let result = stream.finish().await;
    ensure!(result.rc == 0, "cannot search {base}: {result}");
    Ok(entries)
}

async fn check_exists(ldap: &mut Ldap, base: &str) -> anyhow::Result<()> {
    let no_attributes = vec!["1.1".to_owned()];
    let result = ldap.search(base, Scope::Base, "(objectClass=*)", no_attributes).await?.1;
    ensure!(result.rc == 0, "cannot search {base}: {result}");
    Ok(())
}

/// The server chooses the spelling of the attribute, and may add variants such as `cn;lang-de`.
fn first_value(entry: SearchEntry) -> Option<String> {
    entry.attrs.into_iter().min()?.1.into_iter().next()
}

async fn read(file: &Path) -> anyhow::Result<String> {
    let bytes = tokio::fs::read(file).await;
    let text = bytes.and_then(|bytes| metafs_settings_file::text::decode(&bytes));
    text.with_context(|| format!("cannot read {}", file.display()))
}

fn trusting(pem: &str) -> Option<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(
        CertificateDer::pem_slice_iter(pem.as_bytes()).map_while(Result::ok),
    );
    (!roots.is_empty())
        .then(|| ClientConfig::builder().with_root_certificates(roots).with_no_client_auth())
}
