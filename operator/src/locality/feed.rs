//! Keeps the machines of one server up to date.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use metafs_admin_api::{Client, ErrorCode, Machine, MachinesUpdate};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tracing::debug;

/// Longest time between two updates. An empty one finds a server that has restarted.
const CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// Pause for a server that refuses updates, as those before 0.3.0 do.
const REFUSED_PAUSE: Duration = Duration::from_secs(60);

pub type Machines = Arc<BTreeMap<String, Machine>>;

/// Sends the changes until the channel closes.
pub async fn run(mut wanted: watch::Receiver<(Client, Machines)>) {
    let mut sent: Option<(u32, Machines)> = None;
    loop {
        let (client, machines) = wanted.borrow_and_update().clone();
        let update = update(sent.take(), rand::random(), &machines);
        match client.update_machines(&update).await {
            Ok(_) => sent = Some((update.version, machines)),
            Err(error) => {
                debug!(%error, "a server did not take the nodes of the pods");
                match error.api_error().map(|error| error.code) {
                    Some(ErrorCode::Conflict) if update.base.is_some() => continue,
                    Some(ErrorCode::BadRequest) => sleep(REFUSED_PAUSE).await,
                    _ => sleep(CHECK_INTERVAL).await,
                }
            }
        }
        if let Ok(Err(_)) = timeout(CHECK_INTERVAL, wanted.changed()).await {
            return;
        }
    }
}

fn update(sent: Option<(u32, Machines)>, version: u32, wanted: &Machines) -> MachinesUpdate {
    let (base, sent) = sent.unzip();
    let sent = sent.unwrap_or_default();
    let changed = wanted.iter().filter(|(name, machine)| sent.get(*name) != Some(machine));
    let mut machines = BTreeMap::from_iter(changed.map(|(name, own)| (name.clone(), own.clone())));
    let removed = sent.keys().filter(|name| !wanted.contains_key(*name));
    machines.extend(removed.map(|name| (name.clone(), Machine::default())));
    MachinesUpdate { base, version, machines }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_update_has_only_the_changed_and_the_removed_machines() {
        let machine =
            |last| Machine { addresses: [[10, 0, 0, last].into()].into(), ..Machine::default() };
        let table = |all: &[(&str, u8)]| {
            Arc::new(all.iter().map(|(name, at)| ((*name).into(), machine(*at))).collect())
        };
        let (before, after) =
            (table(&[("a", 1), ("b", 2), ("c", 3)]), table(&[("a", 1), ("b", 4)]));
        let machines = [("b".into(), machine(4)), ("c".into(), Machine::default())].into();
        assert_eq!(
            update(Some((7, before)), 8, &after),
            MachinesUpdate { base: Some(7), version: 8, machines }
        );
        assert_eq!(update(None, 8, &after).machines, *after);
    }
}
