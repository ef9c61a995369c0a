//! The cluster is lost, and its backup is not whole.

use metafs_backup::objects::ObjectBackup;
use metafs_backup::verify::{Reading, export};
use metafs_backup::{Retrier, StoreErrorKind};
use metafs_types::moment;

use super::*;
use crate::objects::PREFIX;
use crate::sim::clock::now_ms;
use crate::sim::restore::restore_to;

pub fn last_good_time(reason: &str) -> i64 {
    let (_, rest) = reason.split_once("last good time is ").unwrap_or_else(|| panic!("{reason}"));
    let text = rest.split_inclusive('Z').next().unwrap();
    moment::resolve(text, now_ms(), 0, now_ms()).unwrap()
}

#[tokio::test(start_paused = true)]
async fn damage_in_the_newest_metadata_loses_nothing_whatever_it_has_recorded() {
    let mut site = Site::new(1, None);
    // So the newest revision is often the start of a run, or the end of a base backup.
    site.config.heartbeat = HOUR;
    for round in 0..32 {
        if round % 8 == 0 {
            site.lead();
        }
        site.write_for(1).await;
        for byte in [0, 30] {
            let copy = site.copy();
            flip(&copy, &site.names("p/meta/f")[0], byte, round % 8);
            site.assert_restores(&copy).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_only_damaged_metadata_lists_is_restored() {
    let mut site = Site::new(1, None);
    (site.config.heartbeat, site.config.max_journal_changes) = (HOUR, u64::MAX);
    site.lead();
    site.write_for(2).await;
    site.bucket().quirks.refuses_deletions = true;
    let before = site.names("p/meta/f");
    site.lead();
    site.write_for(2).await;
    let copy = site.copy();
    for name in site.names("p/meta/f").iter().filter(|name| !before.contains(name)) {
        flip(&copy, name, 30, 0);
    }
    let store = Arc::new(ObjectBackup::new(Arc::new(copy), PREFIX, site.rng.random()));
    assert_eq!(restore_from(store, &site.rng).await.unwrap().state, site.state());
}

#[tokio::test(start_paused = true)]
async fn an_earlier_base_backup_stands_in_for_a_damaged_or_archived_one() {
    let site = Site::with_history().await;
    site.bucket().objects.retain(|name, _| !is_parity(name));
    for name in site.names("p/base/") {
        let (damaged, archived) = (site.copy(), site.copy());
        flip(&damaged, &name, 30, 0);
        archived.bucket.lock().quirks.unreadable.insert(name, StoreErrorKind::NoPermission);
        for store in [damaged, archived] {
            site.assert_restores(&store).await;
            let retrier = Retrier::new(site.rng.random(), |_| ());
            let (reading, out) = (Reading::new(std::env::temp_dir(), &|_| ()), std::io::sink());
            let exported = export(&*store.client(), &retrier, &reading, None, Box::new(out)).await;
            assert_eq!(exported.unwrap().rows, site.state().len() as u64);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_damaged_batch_names_a_time_that_restores_the_state_before_it() {
    let mut site = Site::new(1, None);
    site.config.max_journal_changes = u64::MAX;
    site.lead();
    site.until_synced().await;
    let mut batches = Vec::new();
    for _ in 0..6 {
        let (before, next) = (site.state(), site.names("p/journal/").len());
        site.write_for(1).await;
        batches.push((site.names("p/journal/").remove(next), before));
    }
    for (name, before) in batches {
        let copy = site.copy();
        flip(&copy, &name, 30, 0);
        let reason = restore_from(copy.client(), &site.rng).await.err().unwrap();
        let restored = restore_to(last_good_time(&reason), copy.client(), &site.rng).await;
        assert_eq!(restored.unwrap().state, before, "{name}");
    }
    // The base backup has all that is in the batch at its start.
    let copy = site.copy();
    flip(&copy, &site.names("p/journal/")[0], 30, 0);
    site.assert_restores(&copy).await;
}

#[tokio::test(start_paused = true)]
async fn a_missing_batch_that_many_follow_is_not_taken_for_the_end() {
    let mut site = Site::new(1, None);
    (site.config.heartbeat, site.config.max_journal_changes) = (HOUR, u64::MAX);
    site.lead();
    site.write_for(12).await;
    let copy = site.copy();
    copy.bucket.lock().objects.remove(&site.names("p/journal/")[3]);
    let reason = restore_from(copy.client(), &site.rng).await.err().unwrap();
    assert!(reason.contains("batch 4) is missing"), "{reason}");
}

#[tokio::test(start_paused = true)]
async fn a_restore_waits_for_archived_objects_that_it_cannot_do_without() {
    let site = Site::with_history().await;
    let copy = site.copy();
    let archived = site.names("p/base/").into_iter().map(|name| (name, StoreErrorKind::Rejected));
    copy.bucket.lock().quirks.unreadable.extend(archived);
    tokio::join!(site.assert_restores(&copy), async {
        sleep(60 * SECOND).await;
        copy.bucket.lock().quirks.unreadable.clear();
    });
}

#[tokio::test(start_paused = true)]
async fn a_time_in_an_outage_is_refused_with_the_last_good_time() {
    for (restarts, truncates) in [(false, false), (true, false), (true, true)] {
        let mut site = Site::with_history().await;
        let (quiet_ms, quiet) = (now_ms() + 30_000, site.state());
        if !truncates {
            sleep(60 * SECOND).await;
        }
        site.server.network.faults.lock().lost = 1000;
        site.write_for(60).await;
        let in_outage_ms = now_ms() - 20_000;
        if truncates {
            let mut history = site.replica.history.lock();
            history.truncated_to = history.applied();
        }
        if restarts {
            site.lead();
        }
        site.server.network.faults.lock().lost = 0;
        site.write_for(10).await;
        let restore = async |time_ms| restore_to(time_ms, site.server.client(), &site.rng).await;
        let reason = restore(in_outage_ms).await.err().unwrap();
        restore(last_good_time(&reason)).await.unwrap();
        if !truncates {
            assert_eq!(restore(quiet_ms).await.unwrap().state, quiet);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_damaged_revision_that_alone_has_reinstated_a_backup_is_not_skipped() {
    let mut site = Site::new(1, None);
    site.replica.history.lock().format = Format::V4;
    site.lead();
    site.write_for(2).await;
    let former = site.config.cluster.id.clone();
    let next = History { format: Format::V4, ..History::new("b", State::new()) };
    site.config.cluster = next.cluster.clone();
    (site.config.takeover, site.config.replace_backup_of) = (true, Some(former.clone()));
    site.config.heartbeat = HOUR;
    site.replica = leader_replica(&Arc::new(Mutex::new(next)));
    site.lead();
    site.write_for(2).await;
    site.until_synced().await;
    site.leader = None;
    site.bucket().quirks.refuses_deletions = true;
    let retrier = Retrier::new(site.rng.random(), |_| ());
    metafs_backup::reinstate(&*site.server.client(), &retrier, &former).await.unwrap();
    // Version 0.2.0 does not write the second revision.
    let names = site.names("p/meta/f");
    site.bucket().objects.remove(&names[0]);
    flip(&site.server, &names[1], 30, 0);
    let store = site.copy().client();
    let reason = metafs_backup::inspect(&*store, &retrier).await.unwrap_err().to_string();
    assert!(reason.contains("another backup") && reason.contains("from about"), "{reason}");
    site.bucket().objects.remove(&names[1]);
    site.assert_restores(&site.copy()).await;
}

#[tokio::test(start_paused = true)]
async fn a_skew_of_the_leaders_clock_hides_no_part_of_an_outage() {
    for (skew_ms, restarts) in [(40_000, false), (40_000, true), (-9_000, true)] {
        let mut site = Site::with_history().await;
        site.server.network.faults.lock().lost = 1000;
        let in_outage_ms = now_ms() + 8_000;
        site.write_for(60).await;
        site.replica.history.lock().skew_ms = skew_ms;
        if restarts {
            site.lead();
        }
        site.server.network.faults.lock().lost = 0;
        site.write_for(10).await;
        let reason = restore_to(in_outage_ms, site.server.client(), &site.rng).await.err().unwrap();
        assert!(last_good_time(&reason) < in_outage_ms);
    }
}
