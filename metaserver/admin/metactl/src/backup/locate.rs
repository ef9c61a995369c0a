//! Finds the store and the prefix, from the options or from the settings of the cluster.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Error, bail, ensure};
use clap::Args;
use metafs_backup::objects::Name;
use metafs_backup_stores::{AnyStore, Stores};
use metafs_namespace::settings::{
    AzureLocation, DirectoryLocation, GcsLocation, Identity, Location, S3Location,
    TablestoreLocation,
};

use crate::cluster_client::ConnectionOptions;

const URLS: &str = "s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX, \
                    tablestore://INSTANCE/PREFIX or file:///DIRECTORY/PREFIX";

/// Options that locate the backups.
#[derive(Args, Debug, Default, PartialEq, Eq)]
#[command(next_help_heading = "Options of the store")]
pub struct StoreOptions {
    #[arg(long, global = true, value_name = "URL")]
    #[arg(help = format!("{URLS}. The default is the backup of the cluster"))]
    store: Option<String>,
    /// Prefix of the backup, if --store does not have it.
    #[arg(long, global = true, visible_alias = "table-prefix")]
    prefix: Option<String>,
    /// URL of the endpoint, for Tablestore and for stores outside the public clouds.
    #[arg(long, global = true)]
    endpoint: Option<String>,
    /// Name of the Tablestore instance.
    #[arg(long, global = true)]
    instance: Option<String>,
    /// Region of the S3 bucket or of the Tablestore instance.
    #[arg(long, global = true)]
    region: Option<String>,
    /// Put the S3 bucket into the host name, not into the path.
    #[arg(long, global = true)]
    virtual_hosted_style: bool,
    /// The KMS key for writes to the S3 bucket, if its policy demands SSE-KMS.
    #[arg(long, global = true, value_name = "KEY")]
    kms_key_id: Option<String>,
    /// Directory with the files accessKeyId and accessKeySecret (S3, Tablestore), serviceAccountKey
    /// (GCS) or accountKey (Azure), and ca.crt for a private CA. The default is that of the server.
    #[arg(long, global = true, value_name = "DIR")]
    credentials: Option<PathBuf>,
    /// Use the identity that the cloud gives to this pod, instead of keys.
    #[arg(long, global = true)]
    pod_identity: bool,
}

/// A store.
pub struct Located {
    pub location: Location,
    pub stores: Stores,
    /// The prefix that the user has named.
    pub prefix: Option<String>,
    cluster_prefix: Option<String>,
    pub credentials: Option<PathBuf>,
    /// How the user wants to authenticate, if the options say it.
    pub identity: Option<Identity>,
}

impl Located {
    /// The prefix for a command on one backup.
    pub fn one_prefix(&self) -> anyhow::Result<&str> {
        let prefix = self.prefix.as_deref().or(self.cluster_prefix.as_deref());
        prefix.context("pass --prefix; `metactl backup list` shows the prefixes")
    }

    /// Whether it is the backup in the settings of the cluster.
    pub fn is_of_cluster(&self) -> bool {
        self.cluster_prefix.is_some() && self.cluster_prefix.as_deref() == self.one_prefix().ok()
    }

    pub fn open(&self) -> anyhow::Result<AnyStore> {
        Ok(self.stores.open(self.one_prefix()?))
    }
}

impl StoreOptions {
    /// Finds the store. It asks the cluster only if the options name none.
    pub async fn locate(mut self, connection: &ConnectionOptions) -> anyhow::Result<Located> {
        self.split_directory(|path| path.join(Name::Marker.to_string()).exists())?;
        let (mut location, in_url, cluster_prefix) = if let Some(url) = &self.store {
            let (location, prefix) = parse_url(url)?;
            (location, prefix, None)
        } else if self.endpoint.is_some() && self.instance.is_some() {
            (Location::Tablestore(TablestoreLocation::default()), None, None)
        } else {
            let (location, prefix) = of_cluster(connection).await.context(
                "cannot find the backup: pass --store, or for Tablestore --endpoint and --instance",
            )?;
            (location, None, Some(prefix))
        };
        ensure!(in_url.is_none() || self.prefix.is_none(), "--store has a prefix: omit --prefix");
        let (needs_keys, identity) = (self.apply_to(&mut location)?, self.identity());
        location.check().map_err(Error::msg)?;
        let prefix = self.prefix.or(in_url);
        if let Some(prefix) = &prefix {
            location.check_prefix("the prefix", prefix).map_err(Error::msg)?;
        }
        let credentials =
            self.credentials.or_else(|| connection.server_config().ok()?.tablestore_credentials);
        ensure!(
            credentials.is_some() || !needs_keys,
            "pass --credentials with a directory that has the keys for {location}; see --help"
        );
        let stores = Stores::connect(&location, credentials.clone())?;
        Ok(Located { location, stores, prefix, cluster_prefix, credentials, identity })
    }

    /// Finds one backup.
    pub async fn locate_one(mut self, connection: &ConnectionOptions) -> anyhow::Result<Located> {
        self.split_directory(|_| true)?;
        self.locate(connection).await
    }

    pub async fn open(self, connection: &ConnectionOptions) -> anyhow::Result<AnyStore> {
        self.locate_one(connection).await?.open()
    }

    fn identity(&self) -> Option<Identity> {
        let with_keys = self.credentials.as_ref().map(|_| Identity::Keys);
        self.pod_identity.then_some(Identity::Pod).or(with_keys)
    }

    /// Takes the last name of a directory that `is_backup` for the prefix.
    ///
    /// A path does not show where its prefix starts, and each split leads to the same files.
    fn split_directory(&mut self, is_backup: fn(&Path) -> bool) -> anyhow::Result<()> {
        if self.prefix.is_none()
            && let Some((Location::Directory(directory), _)) =
                self.store.as_deref().map(parse_url).transpose()?
            && is_backup(directory.path.as_ref())
            && let Some((parent, name)) = directory.path.trim_end_matches('/').rsplit_once('/')
        {
            (self.store, self.prefix) = (Some(format!("{parent}/")), Some(name.to_owned()));
        }
        Ok(())
    }

    /// Overrides the fields that have options. Returns whether the store needs keys.
    fn apply_to(&self, location: &mut Location) -> anyhow::Result<bool> {
        let is_tablestore = matches!(location, Location::Tablestore(_));
        ensure!(is_tablestore || self.instance.is_none(), "--instance is only for Tablestore");
        let (endpoint, identity) = match location {
            Location::Directory(_) => return Ok(false),
            Location::Tablestore(TablestoreLocation { endpoint, instance, region }) => {
                *endpoint = self.endpoint.as_ref().unwrap_or(endpoint).clone();
                *instance = self.instance.as_ref().unwrap_or(instance).clone();
                *region = self.region.clone().or(region.take());
                ensure!(!endpoint.is_empty(), "pass --endpoint with the URL of the instance");
                return Ok(true);
            }
            Location::S3(s3) => {
                s3.region = self.region.clone().or(s3.region.take());
                s3.kms_key_id = self.kms_key_id.clone().or(s3.kms_key_id.take());
                s3.virtual_hosted_style |= self.virtual_hosted_style;
                (&mut s3.endpoint, &mut s3.identity)
            }
            Location::Gcs(gcs) => (&mut gcs.endpoint, &mut gcs.identity),
            Location::Azure(azure) => (&mut azure.endpoint, &mut azure.identity),
        };
        *endpoint = self.endpoint.clone().or(endpoint.take());
        *identity = self.identity().unwrap_or(*identity);
        Ok(*identity == Identity::Keys)
    }
}

async fn of_cluster(connection: &ConnectionOptions) -> anyhow::Result<(Location, String)> {
    let (_, leader) = connection.clone().connect()?.leader().await?;
    let backup = leader.settings().await?.backup().context("this cluster has no backup")?;
    Ok((backup.location().map_err(Error::msg)?, backup.prefix))
}

/// Reads a store and a prefix, as the status of a cluster shows them.
fn parse_url(url: &str) -> anyhow::Result<(Location, Option<String>)> {
    let (scheme, path) = url.split_once("://").unwrap_or(("file", url));
    let mut names = path.trim_end_matches('/').split('/');
    let mut name = || names.next().unwrap_or_default().to_owned();
    let location = match scheme {
        "file" if path.starts_with('/') => {
            return Ok((Location::Directory(DirectoryLocation { path: path.into() }), None));
        }
        _ if path.contains(['@', '?']) => bail!("--store takes no keys: pass --credentials"),
        "s3" | "s3a" => Location::S3(S3Location { bucket: name(), ..Default::default() }),
        "gs" => Location::Gcs(GcsLocation { bucket: name(), ..Default::default() }),
        "azure" => {
            let (account, container) = (name(), name());
            Location::Azure(AzureLocation { account, container, ..Default::default() })
        }
        "tablestore" => {
            Location::Tablestore(TablestoreLocation { instance: name(), ..Default::default() })
        }
        _ => bail!("--store must be {URLS}"),
    };
    Ok((location, Some(Vec::from_iter(names).join("/")).filter(|prefix| !prefix.is_empty())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_is_read_as_the_status_shows_it() {
        for store in ["s3://b", "gs://b", "azure://a/c", "tablestore://i"] {
            let (location, prefix) = parse_url(&format!("{store}/x/y/")).unwrap();
            assert_eq!((&*location.to_string(), prefix.as_deref()), (store, Some("x/y")));
            assert_eq!(parse_url(store).unwrap(), (location, None));
        }
        assert_eq!(parse_url("/a/b").unwrap().0.to_string(), "file:///a/b");
        for wrong in ["bucket", "https://host/b", "s3://id:secret@b", "azure://a/c?sig=secret"] {
            assert!(!parse_url(wrong).unwrap_err().to_string().contains("secret"));
        }
    }
}
