//! The cluster is lost with one row of a backup that keeps no history.

use metafs_backup::verify::{ReadError, Reading, export, verify};
use metafs_backup::{Retrier, StoreErrorKind, release};

use super::restores::last_good_time;
use super::*;
use crate::emulator::Emulator;
use crate::sim::restore::restore_to;

#[tokio::test(start_paused = true)]
async fn a_deleted_batch_that_no_heartbeat_has_recorded_is_named_with_the_last_good_time() {
    let mut site = Site::new(1, None);
    (site.config.heartbeat, site.config.max_journal_changes) = (HOUR, u64::MAX);
    site.lead();
    site.write_for(1).await;
    let mut batches = Vec::new();
    for _ in 0..3 {
        let (before, next) = (site.state(), site.names("p/journal/").len());
        site.write_for(1).await;
        batches.push((site.names("p/journal/").remove(next), before));
    }
    for (name, before) in batches {
        for is_released in [false, true] {
            let copy = site.copy();
            copy.bucket.lock().objects.remove(&name);
            if is_released {
                release(&*copy.client(), &site.config.cluster).await;
            }
            let reason = restore_from(copy.client(), &site.rng).await.err().expect(&name);
            let restored = restore_to(last_good_time(&reason), copy.client(), &site.rng).await;
            assert_eq!(restored.unwrap().state, before, "{name}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn any_object_of_the_only_base_backup_may_be_lost_and_a_verification_reports_it() {
    let mut site = Site::new(1, None);
    (site.config.blob_size, site.config.in_flight) = (1, 1);
    // The store is so slow that two leaders each write a part of the base backup.
    site.server.network.faults.lock().slow_ms = 2_000;
    site.config.heartbeat = HOUR;
    site.lead();
    site.until(|status| status.backfill.is_some_and(|progress| progress.rows_done > 5)).await;
    site.leader = None;
    sleep(10 * SECOND).await;
    *site.server.network.faults.lock() = Faults::default();
    site.lead();
    site.until_synced().await;
    site.write_for(1).await;
    let names = site.names("p/base/");
    for epoch in 1..=2 {
        assert!(
            names
                .iter()
                .any(|name| name["p/base/0-".len()..].starts_with(&format!("{epoch:016x}"))),
            "{names:?}"
        );
    }

    let retrier = Retrier::new(site.rng.random(), |_| ());
    let reading = Reading::new(std::env::temp_dir(), &|_| ());
    for name in names {
        let stores @ [damaged, deleted, archived] = &[(); 3].map(|()| site.copy());
        flip(damaged, &name, 30, 0);
        deleted.bucket.lock().objects.remove(&name);
        archived.bucket.lock().quirks.unreadable.insert(name, StoreErrorKind::NoPermission);
        for store in stores {
            let (client, out) = (store.client(), Box::new(std::io::sink()));
            let verified = verify(&*client, &retrier, &reading).await;
            assert!(matches!(verified, Err(ReadError::Damaged(damage)) if damage[0].in_base));
            export(&*client, &retrier, &reading, None, out).await.unwrap();
            site.assert_restores(store).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn either_metadata_row_of_a_table_may_be_deleted_or_damaged() {
    let site = Site::new(1, None);
    let table = Emulator::new(&site.rng, Box::new(|_| ()));
    table.network().faults.lock().unanswered = 50;
    let (config, status, cancel) = (site.config.clone(), site.status.clone(), Default::default());
    let owner =
        tokio::spawn(run_upload(site.replica.clone(), table.client(), config, status, cancel));
    site.write_for(20).await;
    site.until_synced().await;
    owner.abort();
    for (column, value) in
        [(None, None), (Some("value"), Some(1)), (Some("tag"), Some(9_999)), (Some("tag"), None)]
    {
        for part in [0, 1] {
            table.damage_metadata(part, column, value);
            let restored = timeout(HOUR, restore_from(table.client(), &site.rng)).await.unwrap();
            assert_eq!(restored.unwrap().state, site.state(), "{part} {column:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_base_backup_of_format_4_stays_and_gets_a_parity_after_the_raise() {
    let mut site = Site::new(1, None);
    site.config.max_journal_changes = u64::MAX;
    site.replica.history.lock().format = Format::V4;
    site.lead();
    site.write_for(2).await;
    let names = site.names("p/base/");
    assert!(!names.iter().any(|name| is_parity(name)));
    site.replica.history.lock().format = Format::V5;
    site.write_for(2).await;
    site.bucket().objects.remove(&names[0]).unwrap();
    site.assert_backed_up().await;
}
