//! The directory "first" has an era. "copy" has a copy of it, and "alias" is a link to it.

use std::fs;
use std::time::UNIX_EPOCH;

use metafs_backup::BlockObjects;
use metafs_namespace::block_backup::{Era, Eras, Home, StoreComparison};
use metafs_namespace::settings::{
    BackupMode, BackupSettings, BlockBackupSettings, BlockPlace, DirectoryLocation, Location,
    S3Location,
};
use tempfile::TempDir;

use super::markers::judge;
use super::{Examination, Finding, compare_backups, count_former, objection};
use crate::Buckets;

const ERA: &str = "p/blocks/000000000000000a";

struct Site {
    dir: TempDir,
    era: Era,
}

impl Site {
    /// The cluster "old" had its namespace in the directory `namespace`.
    fn new(namespace: &str) -> Self {
        let site = Self { dir: TempDir::new().unwrap(), era: Era::default() };
        let path = |name: &str| site.dir.path().join(name);
        for store in ["first", "copy"] {
            fs::create_dir_all(path(&format!("{store}/{ERA}/01"))).unwrap();
            fs::write(path(&format!("{store}/{ERA}/01/1-7-20")), [0; 62]).unwrap();
        }
        fs::create_dir(path("empty")).unwrap();
        std::os::unix::fs::symlink(path("first"), path("alias")).unwrap();
        let Home { backup, place } = site.view(namespace, "first").1.home();
        let era = Era { name: 10, place, backup, cluster: "old".into(), ..Era::default() };
        Self { era, ..site }
    }

    fn view(&self, namespace: &str, blocks: &str) -> (Eras, BlockObjects) {
        let at = |name: &str| DirectoryLocation {
            path: self.dir.path().join(name).display().to_string(),
        };
        let location = Location::Directory(at(namespace));
        let mut settings = BackupSettings::new(BackupMode::AsyncUpload, location, "p".into());
        let directory = Some(at(blocks));
        settings.blocks =
            Some(BlockBackupSettings { enabled: true, directory, ..Default::default() });
        let eras = Eras::new(vec![self.era.clone()], Some(&settings));
        let mut recorded = BlockObjects::default();
        recorded.include(&eras, None);
        (eras, recorded)
    }

    /// The namespace "renamed" is another address of the former one.
    async fn examine(&self, cluster: &str, namespace: &str, blocks: &str) -> &'static str {
        let (eras, recorded) = &self.view(namespace, blocks);
        let aliases = &Vec::from_iter((namespace == "renamed").then(|| self.era.backup.clone()));
        let buckets = &Buckets::new(None);
        let compared = &mut Vec::new();
        let has_other_backup = self.dir.path().join(blocks).join("p/meta").exists();
        let examination = Examination {
            buckets,
            eras,
            cluster,
            recorded,
            aliases,
            has_other_backup,
            may_adopt: true,
            compared,
        };
        match examination.run().await.unwrap() {
            Finding::Original(_) => "stays away",
            Finding::Usable(None) => "uploads",
            Finding::Usable(Some(adoption)) if adoption.eras == [(10, true)] => "continues",
            Finding::Usable(Some(_)) => "adopts",
        }
    }
}

#[tokio::test]
async fn objects_are_adopted_unless_another_backup_may_own_them() {
    for case @ (former, cluster, namespace, blocks, expected) in [
        ("first", "old", "alias", "alias", "continues"),
        ("first", "old", "copy", "copy", "adopts"),
        ("first", "new", "copy", "copy", "adopts"),
        ("first", "new", "empty", "empty", "uploads"),
        ("first", "new", "copy", "first", "stays away"),
        ("table", "old", "table", "alias", "continues"),
        ("table", "old", "renamed", "first", "continues"),
        ("table", "old", "other", "first", "uploads"),
        ("table", "old", "other", "alias", "uploads"),
        ("table", "new", "other", "copy", "adopts"),
        ("table", "new", "other", "first", "stays away"),
        ("table", "new", "other", "alias", "stays away"),
    ] {
        let site = Site::new(former);
        assert_eq!(site.examine(cluster, namespace, blocks).await, expected, "{case:?}");
        let (eras, recorded) = site.view(namespace, blocks);
        let is_known = eras.original_at(cluster, &recorded.home()).is_some();
        assert_eq!(is_known, expected == "stays away" && blocks == "first", "{case:?}");
        let entries = fs::read_dir(site.dir.path().join("first").join(ERA)).unwrap().count();
        assert_eq!(entries, 1 + usize::from(expected == "continues"), "{case:?}");
    }
}

#[tokio::test]
async fn a_restored_cluster_writes_no_marker_beside_another_backup() {
    for blocks in ["alias", "copy"] {
        let site = Site::new("first");
        let store = site.dir.path().join(blocks);
        fs::create_dir(store.join("p/meta")).unwrap();
        let era = fs::File::open(store.join(ERA)).unwrap();
        era.set_modified(UNIX_EPOCH).unwrap();
        assert_eq!(site.examine("new", "other", blocks).await, "stays away", "{blocks}");
        assert_eq!(era.metadata().unwrap().modified().unwrap(), UNIX_EPOCH, "{blocks}");
    }
}

#[test]
fn a_late_marker_proves_neither_one_store_nor_two() {
    let prompt = (true, false);
    let absent = (false, false);
    for rounds in [[(true, true); 2], [absent, (false, true)], [prompt, absent]] {
        assert_eq!(judge(&rounds), StoreComparison::Unknown, "{rounds:?}");
    }
}

#[tokio::test]
async fn markers_tell_another_address_of_a_backup_from_its_copy() {
    let site = Site::new("first");
    let buckets = Buckets::new(None);
    for (store, expected) in
        [("alias", StoreComparison::Same), ("copy", StoreComparison::Different)]
    {
        let present = site.view(store, store).1.place;
        assert_eq!(compare_backups(&buckets, &present, &site.era.place).await.unwrap(), expected);
    }
}

#[tokio::test]
async fn without_the_former_address_only_objects_beside_their_backup_are_adopted() {
    for (former, namespace, expected) in
        [("first", "copy", "adopts"), ("table", "other", "stays away")]
    {
        let site = Site::new(former);
        fs::remove_dir_all(site.dir.path().join("first/p")).unwrap();
        assert_eq!(site.examine("new", namespace, "copy").await, expected);
    }
}

#[tokio::test]
async fn a_restored_cluster_waits_until_the_original_shows_that_a_place_is_a_copy() {
    let site = Site::new("table");
    let [first, away] = ["first", "away"].map(|name| site.dir.path().join(name));
    let (eras, recorded) = &site.view("other", "copy");
    let buckets = &Buckets::new(None);
    let mut known = Vec::new();
    for (from, to, waits) in [(&first, &away, true), (&away, &first, false)] {
        fs::rename(from, to).unwrap();
        let cluster = "new";
        let compared = &mut known;
        let examination = Examination {
            buckets,
            eras,
            cluster,
            recorded,
            aliases: &[],
            has_other_backup: false,
            may_adopt: true,
            compared,
        };
        assert_eq!(matches!(examination.run().await.unwrap(), Finding::Original(_)), waits);
    }
}

#[tokio::test]
async fn only_one_backup_adopts_a_copy_and_its_own_copy_leaves_the_original_alone() {
    let mut site = Site::new("table");
    for (namespace, expected) in [("second", "adopts"), ("third", "uploads"), ("second", "adopts")]
    {
        assert_eq!(site.examine("new", namespace, "copy").await, expected, "{namespace}");
    }
    let home = site.view("second", "copy").1.home();
    site.era.move_to(home, false);
    assert_eq!(site.examine("new", "third", "first").await, "stays away");
}

#[tokio::test]
async fn objects_stay_if_only_the_name_of_their_bucket_says_that_it_is_a_copy() {
    // A former store without the era is as silent as one that is down.
    for case @ (former, present, stays) in
        [("first", "copy", false), ("empty", "copy", true), ("empty", "alias", true)]
    {
        let (mut site, buckets) = (Site::new("table"), Buckets::new(None));
        let [former, present] = [("one", former), ("two", present)].map(|(name, store)| {
            let s3 = Some(S3Location { bucket: name.into(), ..S3Location::default() });
            let place = BlockPlace { prefix: "p".into(), s3, ..BlockPlace::default() };
            buckets.route(&place, &site.view("table", store).1.place);
            place
        });
        site.era.place = former;
        let (mut eras, mut recorded) = site.view("other", "copy");
        (eras.configured, recorded.place) = (Some(present.clone()), present.clone());
        let adopt = async || {
            let examination = Examination {
                buckets: &buckets,
                eras: &eras,
                cluster: "new",
                recorded: &recorded,
                aliases: &[],
                has_other_backup: false,
                may_adopt: true,
                compared: &mut Vec::new(),
            };
            assert!(matches!(examination.run().await.unwrap(), Finding::Usable(Some(_))));
            objection(&buckets.bucket(&present).unwrap(), "p", 10).await.unwrap()
        };
        let Some(reason) = adopt().await else {
            assert!(!stays, "{case:?}");
            continue;
        };
        assert!(stays, "{case:?}");

        // The deletion that the message asks for outlasts another examination.
        let note = reason.rsplit(' ').next().unwrap();
        fs::remove_file(site.dir.path().join(case.1).join(note)).unwrap();
        assert_eq!(adopt().await, None, "{case:?}");
    }
}

#[tokio::test]
async fn objects_that_stay_behind_are_counted_once_and_not_for_a_clone() {
    let site = Site::new("table");
    for (cluster, blocks, bytes) in
        [("old", "empty", 62), ("old", "alias", 62), ("new", "copy", 62), ("new", "empty", 0)]
    {
        let (eras, recorded) = site.view("other", blocks);
        let found = count_former(&Buckets::new(None), &eras, &recorded, cluster).await;
        assert_eq!(found.bytes, bytes, "{cluster} at {blocks}");
    }
}

#[tokio::test]
async fn an_original_is_only_read_and_may_be_gone_only_beside_a_copy() {
    let site = Site::new("first");
    let [first, away] = ["first", "away"].map(|name| site.dir.path().join(name));
    for (store, while_away) in [("copy", Some(0)), ("empty", None)] {
        let original = Buckets::new(None).clients(&site.view(store, store).0, 0).unwrap().remove(1);
        let read = async || original.get("01/1-7-20", 0..5).await.ok().map(|bytes| bytes.len());
        fs::rename(&first, &away).unwrap();
        assert_eq!(read().await, while_away);
        fs::rename(&away, &first).unwrap();
        let error = original.delete(["01/1-7-20".to_owned()]).await.unwrap_err();
        assert!(error.message.contains("is only read"), "{error}");
        assert_eq!(read().await, Some(5));
    }
}
