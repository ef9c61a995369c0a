//! Requests for the objects below one prefix, by their [`Name`] and with timeouts.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use tokio::time::timeout;

use super::interface::{Entry, IfExists, Objects, Reply};
use super::names::{DIRECTORIES, META, Name};
use super::requests::{Requests, once};
use crate::client::REQUEST_TIMEOUT;
use crate::link::Link;
use crate::store::{Area, OperationError};

/// The most objects that the stores list or delete in one request.
pub const PAGE: usize = 1_000;

#[derive(Clone, Debug)]
pub struct Prefix {
    objects: Arc<dyn Objects>,
    requests: Requests,
    /// Ends with a slash.
    path: String,
    reads: Link,
    writes: Link,
}

impl Prefix {
    pub fn new(objects: Arc<dyn Objects>, prefix: &str) -> Self {
        Self {
            requests: Requests::new(objects.clone()),
            objects,
            path: format!("{prefix}/"),
            reads: Link::default(),
            writes: Link::default(),
        }
    }

    fn whole(&self, name: impl fmt::Display) -> String {
        format!("{}{name}", self.path)
    }

    async fn transfer<T: Send + 'static>(
        link: &Link,
        name: Name,
        request: Reply<'static, T>,
    ) -> Result<T, OperationError> {
        let area = if let Name::Row(key) = name { key.area } else { Area::Meta };
        // The time starts when the request has its turn.
        link.transfer(area, async { timeout(REQUEST_TIMEOUT, request).await }).await?
    }

    pub fn put(&self, name: Name, value: Bytes, if_exists: IfExists) -> Reply<'_, ()> {
        let (requests, whole) = (self.requests.clone(), self.whole(name));
        let request = async move {
            match if_exists {
                IfExists::Fail => requests.create(&whole, value).await,
                IfExists::Replace => {
                    requests.put(&whole, value).await.map_err(OperationError::Store)
                }
            }
        };
        Box::pin(Self::transfer(&self.writes, name, Box::pin(request)))
    }

    pub fn get(&self, name: Name) -> Reply<'_, Option<Bytes>> {
        let (objects, whole) = (self.objects.clone(), self.whole(name));
        let request = async move { objects.get(whole).await };
        Box::pin(Self::transfer(&self.reads, name, Box::pin(request)))
    }

    pub async fn delete(&self, names: Vec<Name>) -> Result<(), OperationError> {
        if names.is_empty() {
            return Ok(());
        }
        let names = names.into_iter().map(|name| self.whole(name)).collect();
        timeout(REQUEST_TIMEOUT, self.objects.delete(names)).await?
    }

    /// See [`Objects::remove_leftovers`]. They only take space, so a failure stops nothing.
    pub async fn remove_leftovers(&self) {
        for directory in DIRECTORIES {
            let removal = self.objects.remove_leftovers(self.whole(directory));
            if let Err(error) = once(removal).await {
                tracing::warn!(%error, "cannot delete the files of interrupted writes");
                return;
            }
        }
    }

    /// Like [`Objects::list`], with names and sizes. It skips the objects of others.
    pub async fn list(
        &self,
        start: &str,
        after: Option<Name>,
        limit: usize,
    ) -> Result<Vec<(Name, u64)>, OperationError> {
        let (mut found, mut after) = (Vec::new(), after.map(|name| self.whole(name)));
        let mut wanted = limit;
        while found.len() < limit {
            let page = self.page(start, after, wanted).await?;
            found.extend(page.iter().filter_map(|Entry { name, size, .. }| {
                Some((Name::parse(name.strip_prefix(&self.path)?)?, *size))
            }));
            if page.len() < wanted {
                break;
            }
            (after, wanted) = (page.last().map(|entry| entry.name.clone()), PAGE);
        }
        found.truncate(limit);
        Ok(found)
    }

    /// Like [`Self::list`], without the sizes.
    pub fn names<'a>(
        &'a self,
        start: &'a str,
        after: Option<Name>,
        limit: usize,
    ) -> Reply<'a, Vec<Name>> {
        Box::pin(async move {
            Ok(self.list(start, after, limit).await?.into_iter().map(|(name, _)| name).collect())
        })
    }

    fn page(&self, start: &str, after: Option<String>, limit: usize) -> Reply<'_, Vec<Entry>> {
        let (objects, whole) = (self.objects.clone(), self.whole(start));
        let request = Box::pin(async move { objects.list(whole, after, limit).await });
        match start {
            // It is part of a heartbeat, which has a shorter timeout.
            META => Box::pin(Self::transfer(&self.reads, Name::Marker, request)),
            _ => Box::pin(async { timeout(REQUEST_TIMEOUT, request).await? }),
        }
    }
}

impl fmt::Display for Prefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.objects, self.path.trim_end_matches('/'))
    }
}
