//! Runs the operator: leader election, controllers, and an orderly shutdown.

use std::collections::BTreeSet;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use kube::Client;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tracing::info;

use crate::config::{Options, Settings};
use crate::controller::{self, Context};
use crate::election::Elector;
use crate::locality::Locality;
use crate::metrics::Metrics;

/// Why the operator ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExitReason {
    /// It was asked to stop.
    Shutdown,
    /// Another operator may be elected now.
    LostElection,
}

/// Returns the namespace of each controller. `None` stands for all namespaces.
fn controller_namespaces(namespaces: &[String]) -> Vec<Option<String>> {
    let named: BTreeSet<&String> = namespaces.iter().filter(|name| !name.is_empty()).collect();
    if named.is_empty() { vec![None] } else { named.into_iter().cloned().map(Some).collect() }
}

/// Waits until this operator is elected, then runs the controllers until `shutdown` completes or
/// the election is lost.
pub async fn run(
    client: Client,
    options: &Options,
    metrics: Arc<Metrics>,
    shutdown: impl Future<Output = ()>,
) -> ExitReason {
    let mut elector = Elector::new(
        client.clone(),
        &options.lease_namespace,
        &options.lease_name,
        &options.identity,
        Duration::from_secs(options.lease_seconds.into()),
    );
    let mut shutdown = std::pin::pin!(shutdown);
    tokio::select! {
        () = elector.acquire() => {}
        () = &mut shutdown => return ExitReason::Shutdown,
    }
    metrics.set_leading(true);
    let locality = Arc::new(Locality::default());
    let watched = if options.locate_all_pods { &[][..] } else { &options.watch_namespaces };
    // The set ends its task when it is dropped.
    let mut informer = JoinSet::new();
    informer.spawn(locality.clone().run(client.clone(), controller_namespaces(watched)));
    let (stop, stopped) = watch::channel(false);
    let controllers =
        controller_namespaces(&options.watch_namespaces).into_iter().map(|namespace| {
            let (client, metrics) = (client.clone(), metrics.clone());
            let context =
                Context::new(client, Settings::from(options), metrics, locality.clone(), namespace);
            let mut stopped = stopped.clone();
            controller::run(Arc::new(context), async move {
                // An error means that the sender is dropped, which also stops the controller.
                let _ = stopped.wait_for(|stop| *stop).await;
            })
        });
    let controllers: Vec<_> = controllers.collect();
    let mut controllers = tokio::spawn(join_all(controllers));
    let reason = tokio::select! {
            () = elector.hold() => ExitReason::LostElection,
            () = &mut shutdown => ExitReason::Shutdown,
            // The controllers never end by themselves. After a panic another operator may do better.
            _ = &mut controllers => ExitReason::LostElection,
    _ = informer.join_next() => ExitReason::LostElection,
        };
    metrics.set_leading(false);
    match reason {
        // Another operator may be working already, so running reconciles are aborted.
        ExitReason::LostElection => controllers.abort(),
        ExitReason::Shutdown => {
            info!("stopping: waiting for running reconciles");
            // The Lease is renewed until they have ended.
            let _ = stop.send(true);
            tokio::select! {
                _ = &mut controllers => {}
                () = elector.hold() => controllers.abort(),
            }
            elector.release().await;
        }
    }
    reason
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_namespaces_are_watched_unless_some_are_named() {
        assert_eq!(controller_namespaces(&[]), [None]);
        assert_eq!(controller_namespaces(&[String::new()]), [None]);
        let two = ["b", "a", "b"].map(str::to_owned);
        assert_eq!(controller_namespaces(&two), [Some("a".to_owned()), Some("b".to_owned())]);
    }
}
