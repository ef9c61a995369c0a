//! Copies of objects that a watch keeps current. Polling would keep the API server busy.

use std::fmt::Debug;
use std::sync::Arc;

use futures::StreamExt;
use kube::runtime::reflector::{self, Store};
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use tokio::task::JoinSet;

pub struct Watched<K: Resource<DynamicType = ()> + 'static> {
    store: Store<K>,
    _watch: JoinSet<()>,
}

impl<K> Watched<K>
where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync,
{
    pub fn start(api: Api<K>) -> Self {
        let (store, writer) = reflector::store();
        let events = watcher(api, watcher::Config::default()).default_backoff().reflect(writer);
        let mut watch = JoinSet::new();
        watch.spawn(events.for_each(|_| async {}));
        Self { store, _watch: watch }
    }

    /// The objects in the order of their names. They may lack the latest changes.
    pub fn all(&self) -> Vec<Arc<K>> {
        let mut all = self.store.state();
        all.sort_by_key(|object| object.name_any());
        all
    }
}
