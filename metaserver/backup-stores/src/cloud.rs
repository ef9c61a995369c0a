//! A bucket of S3 or GCS, or a container of Azure.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::StreamExt as _;
use metafs_backup::objects::{Entry, IfExists, Objects, Reply};
use metafs_backup::{OperationError, StoreError, StoreErrorKind};
use metafs_namespace::settings::Location;
use object_store::GetOptions;
use object_store::list::{PaginatedListOptions, PaginatedListResult};
use object_store::path::Path;
use parking_lot::Mutex;

use crate::bucket::{Bucket, put_options, too_large};
use crate::clients::{self, Client};
use crate::failure::{Failure, Meaning};
use crate::secrets::Secrets;
use crate::transport::Transport;

/// Time for which the credentials are not read again.
const CACHE_TIME: Duration = Duration::from_secs(1);
/// The most pages of one directory that a search for backups reads.
const MAX_PAGES: usize = 100;

pub struct Cloud {
    location: Location,
    connector: Arc<Mutex<Connector>>,
}

/// Builds a new client whenever the credentials or the CA change.
struct Connector {
    location: Location,
    credentials: Option<PathBuf>,
    current: Option<(Instant, Secrets, Arc<dyn Client>)>,
}

impl Connector {
    fn cached(&self) -> Option<Arc<dyn Client>> {
        let (read, _, client) = self.current.as_ref()?;
        (read.elapsed() < CACHE_TIME).then(|| client.clone())
    }

    fn refresh(&mut self) -> Result<Arc<dyn Client>, StoreError> {
        let environment = |name: &str| std::env::var(name).ok();
        let secrets = Secrets::read(&self.location, self.credentials.as_deref(), &environment)
            .map_err(|message| StoreErrorKind::NoCredentials.error(message))?;
        let client = match self.current.take() {
            Some((_, before, client)) if before == secrets => client,
            _ => clients::build(
                &self.location,
                &secrets,
                Transport::new(secrets.authority.as_deref())?,
            )?,
        };
        self.current = Some((Instant::now(), secrets, client.clone()));
        Ok(client)
    }
}

impl Cloud {
    pub fn new(location: Location, credentials: Option<PathBuf>) -> Self {
        let connector = Connector { location: location.clone(), credentials, current: None };
        Self { location, connector: Arc::new(Mutex::new(connector)) }
    }

    async fn client(&self) -> Result<Arc<dyn Client>, StoreError> {
        if let Some(client) = self.connector.try_lock().and_then(|connector| connector.cached()) {
            return Ok(client);
        }
        let connector = self.connector.clone();
        let refreshed = tokio::task::spawn_blocking(move || connector.lock().refresh()).await;
        refreshed.map_err(|error| StoreErrorKind::Server.error(error.to_string()))?
    }

    fn error(&self, action: &str, error: &object_store::Error) -> OperationError {
        let Failure { meaning, message } = Failure::of(error);
        let kind = match meaning {
            Meaning::Exists => return OperationError::ConditionFailed,
            Meaning::NoObject => StoreErrorKind::Rejected,
            Meaning::Error(kind) => kind,
        };
        kind.error(format!("cannot {action} {self}: {message}")).into()
    }

    async fn page(
        &self,
        start: &str,
        options: PaginatedListOptions,
    ) -> Result<PaginatedListResult, OperationError> {
        let options = PaginatedListOptions { delimiter: Some("/".into()), ..options };
        let start = Some(start).filter(|start| !start.is_empty());
        let page = self.client().await?.list_paginated(start, options).await;
        let mut page = page.map_err(|error| self.error("list", &error))?;
        page.page_token.take_if(|token| token.is_empty());
        Ok(page)
    }
}

fn is_missing(error: &object_store::Error) -> bool {
    Failure::of(error).meaning == Meaning::NoObject
}

impl Objects for Cloud {
    fn put(&self, name: String, value: Bytes, if_exists: IfExists) -> Reply<'_, ()> {
        Box::pin(async move {
            let client = self.client().await?;
            let result = client.put_opts(&name.into(), value.into(), put_options(if_exists)).await;
            result.map(drop).map_err(|error| self.error("write to", &error))
        })
    }

    fn get(&self, name: String) -> Reply<'_, Option<Bytes>> {
        Box::pin(async move {
            let result =
                match self.client().await?.get_opts(&name.into(), GetOptions::default()).await {
                    Ok(object) => object.bytes().await.map(Some),
                    Err(error) if is_missing(&error) => Ok(None),
                    Err(error) => Err(error),
                };
            result.map_err(|error| self.error("read from", &error))
        })
    }

    fn list(&self, start: String, after: Option<String>, limit: usize) -> Reply<'_, Vec<Entry>> {
        Box::pin(async move {
            let (offset, max_keys) = (after.clone(), Some(limit));
            let mut options = PaginatedListOptions { offset, max_keys, ..Default::default() };
            let mut found = Vec::new();
            loop {
                let page = self.page(&start, options.clone()).await?;
                for object in page.result.objects {
                    let name = String::from(object.location);
                    // Some stores ignore the offset, and some list the directory itself.
                    if name.starts_with(&start) && Some(&name) > after.as_ref() {
                        found.push(Entry { name, size: object.size });
                    }
                }
                if found.len() >= limit || page.page_token.is_none() {
                    found.truncate(limit);
                    return Ok(found);
                }
                options =
                    PaginatedListOptions { page_token: page.page_token, ..Default::default() };
            }
        })
    }

    fn delete(&self, names: Vec<String>) -> Reply<'_, ()> {
        Box::pin(async move {
            let paths = futures::stream::iter(names).map(|name| Ok(Path::from(name)));
            let mut results = self.client().await?.delete_stream(paths.boxed());
            while let Some(result) = results.next().await {
                if let Some(error) = result.err().filter(|error| !is_missing(error)) {
                    return Err(self.error("delete from", &error));
                }
            }
            Ok(())
        })
    }
}

impl Bucket for Cloud {
    fn directories(&self, parent: String) -> Reply<'_, Vec<String>> {
        Box::pin(async move {
            let (mut found, mut options) = (Vec::new(), PaginatedListOptions::default());
            for _ in 0..MAX_PAGES {
                let page = self.page(&parent, options.clone()).await?;
                found.extend(page.result.common_prefixes.iter().map(|path| format!("{path}/")));
                options.page_token = page.page_token;
                if options.page_token.is_none() {
                    return Ok(found);
                }
            }
            Err(too_large(self))
        })
    }
}

impl fmt::Display for Cloud {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.location.fmt(f)
    }
}

impl fmt::Debug for Cloud {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cloud").field("location", &self.location).finish_non_exhaustive()
    }
}
