//! Compares an imported namespace with what the NameNode has answered for the same image.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::read_to_string;

use flate2::read::GzDecoder;
use metafs_namespace::blocks::FileBlock;
use metafs_namespace::path::starts_with;
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::storage_type::StorageType;
use metafs_namespace::{Mutation, keys, read_state};

use crate::cluster::Cluster;
use crate::samples::{PLAIN, Sample};

pub type Answer = BTreeMap<String, String>;

/// The counts of a content summary.
const COUNTS: [&str; 7] = ["directories", "files", "length", "space", "SSD", "DISK", "ARCHIVE"];

fn recorded(sample: &Sample) -> BTreeMap<String, Answer> {
    let path = sample.directory.root().join(format!("answers-{}.tsv.gz", sample.image.txid));
    let text = read_to_string(GzDecoder::new(File::open(path).unwrap())).unwrap();
    let line = |line: &str| {
        let mut fields = line.split('\t');
        let path = fields.next().unwrap().to_owned();
        let pairs = fields.map(|field| field.split_once('=').unwrap());
        (path, pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect())
    };
    text.lines().map(line).collect()
}

fn join(items: impl IntoIterator<Item = String>) -> String {
    Vec::from_iter(items).join(", ")
}

/// The answer in the form of e2e/samples/hdfs/Answers.java.
pub fn answer(cluster: &Cluster, path: &str) -> Answer {
    let (view, caller, mut answer) = (cluster.view(), &cluster.caller, Answer::new());
    let mut put = |key: &str, value: &dyn ToString| answer.insert(key.into(), value.to_string());
    let status = view.file_status(caller, path).unwrap().unwrap();
    put("id", &status.inode);
    put("owner", &status.owner);
    put("group", &status.group);
    put("mode", &format!("{:o}", status.permission));
    put("mtime", &status.mtime);
    put("policy", &status.storage_policy);
    let acl = view.acl_status(caller, path).unwrap().entries;
    put("acl", &format!("[{}]", join(acl.iter().map(ToString::to_string))));
    let raw = format!("/.reserved/raw{}", path.trim_end_matches('/'));
    let hex = |value: &[u8]| String::from_iter(value.iter().map(|byte| format!("{byte:02x}")));
    let xattrs = view.xattrs(caller, &raw, None).unwrap().into_iter();
    let mut xattrs = Vec::from_iter(xattrs.map(|it| format!("{}={}", it.name, hex(&it.value))));
    xattrs.sort();
    put("xattrs", &format!("{{{}}}", join(xattrs)));
    if status.kind == metafs_namespace::inode::Kind::Directory {
        let summary = view.content_summary(caller, path).unwrap();
        let quota = |quota: Option<u64>| quota.map_or(-1, u64::cast_signed);
        put("directories", &summary.directories);
        put("files", &summary.files);
        put("length", &summary.length);
        put("space", &summary.space_consumed);
        put("quota", &quota(summary.quota));
        put("spaceQuota", &quota(summary.space_quota));
        for kind in [StorageType::Ssd, StorageType::Disk, StorageType::Archive] {
            put(kind.name(), &summary.consumed_by_type[kind as usize]);
            put(&format!("{}Quota", kind.name()), &quota(summary.type_quotas.get(kind)));
        }
    } else {
        let located = view.file_blocks(caller, path, 0, u64::MAX >> 1).unwrap();
        let blocks =
            located.blocks.iter().map(|(_, it)| format!("{}:{}", it.block, it.block.length));
        put("atime", &status.atime);
        put("length", &status.length);
        put("replication", &status.replication);
        put("blockSize", &status.block_size);
        put("open", &located.under_construction);
        put("blocks", &format!("[{}]", join(blocks)));
    }
    answer
}

/// Where metafs answers differently on purpose.
struct Known<'a> {
    recorded: &'a BTreeMap<String, Answer>,
    layout: i32,
    has_snapshots: bool,
    /// The present and former paths of the inodes that have moved since a snapshot.
    moved: Vec<String>,
}

impl<'a> Known<'a> {
    fn new(sample: &Sample, recorded: &'a BTreeMap<String, Answer>) -> Self {
        let mut places = BTreeMap::<&str, BTreeSet<String>>::new();
        for (path, answer) in recorded {
            let place = path.split_once("/.snapshot/").map_or(path.clone(), |(root, below)| {
                format!("{root}{}", below.find('/').map_or("", |at| &below[at..]))
            });
            places.entry(&answer["id"]).or_default().insert(place);
        }
        Self {
            recorded,
            layout: sample.directory.version.layout,
            has_snapshots: recorded.keys().any(|path| path.contains("/.snapshot/")),
            moved: places.into_values().filter(|places| places.len() > 1).flatten().collect(),
        }
    }

    fn explains(&self, path: &str, key: &str, (found, expected): (&str, &str)) -> bool {
        let is_count = COUNTS.contains(&key) && self.recorded[path].contains_key("files");
        let below_snapshots = path.split_once("/.snapshot/").map(|(_, below)| below);
        match key {
            // LAZY_PERSIST is dropped.
            "policy" => (found, expected) == ("0", "15"),
            // Older versions show no quota at the top of a snapshot.
            "quota" | "spaceQuota" => {
                self.layout > -65 && below_snapshots.is_some_and(|below| !below.contains('/'))
            }
            // A content summary of HDFS counts no parity for a storage type.
            "ARCHIVE" if self.recorded.contains_key("/xor/cold") => {
                (found, expected) == ("4976", "3000")
            }
            // In a snapshot, HDFS also counts the two groups that a file has gained since.
            "space" if starts_with(path, "/xor/.snapshot/first") => {
                (found.parse::<u64>().unwrap() + 3 * 4096 + 2 * 10).to_string() == expected
            }
            // Hadoop 2 leaves out much of what snapshots keep.
            _ if self.layout == -63 => is_count && self.has_snapshots,
            // HDFS counts what a moved tree has lost since at its new place too.
            _ => {
                let is_near = |moved: &String| starts_with(moved, path) || starts_with(path, moved);
                is_count
                    && below_snapshots.is_none()
                    && self.moved.iter().any(is_near)
                    && found.parse::<u64>().unwrap() < expected.parse().unwrap()
            }
        }
    }
}

#[test]
fn every_path_has_the_attributes_that_the_name_node_answered() {
    let mut differences = Vec::new();
    for sample in Sample::all() {
        let (export, summary) = sample.export().unwrap();
        let (cluster, recorded) = (Cluster::serving(&export), recorded(&sample));
        let mut paths = [cluster.tree("/"), cluster.snapshot_paths()].concat();
        paths.sort();
        let image = sample.image.path.display();
        assert_eq!(Vec::from_iter(&paths), Vec::from_iter(recorded.keys()), "{image}");
        assert_eq!(summary.directories + summary.files, cluster.tree("/").len() as u64);
        assert_eq!(summary.snapshots, cluster.snapshots().len() as u64);
        assert_eq!((summary.unreachable, summary.shortened), (0, 0), "{image}");
        let known = Known::new(&sample, &recorded);
        for (path, expected) in &recorded {
            let found = answer(&cluster, path);
            for (key, value) in expected.iter().filter(|(key, value)| found[*key] != **value) {
                if !known.explains(path, key, (&found[key], value)) {
                    differences.push(format!("{image} {path} {key}: {}, not {value}", found[key]));
                }
            }
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn the_cluster_follows_with_the_identity_and_the_counters_of_hdfs() {
    let sample = Sample::of(PLAIN).remove(2);
    let cluster = Cluster::following(&sample.export().unwrap().0);
    let (view, version) = (cluster.view(), &sample.directory.version);
    let (pool, record) = (view.block_pool().unwrap().unwrap(), view.move_in().unwrap().unwrap());
    let text = std::fs::read_to_string(sample.directory.current().join("VERSION")).unwrap();
    for line in [
        format!("namespaceID={}", pool.namespace_id),
        format!("clusterID={}", pool.cluster_id),
        format!("blockpoolID={}", pool.pool_id),
        format!("cTime={}", pool.creation_time),
    ] {
        assert!(text.lines().any(|found| found == line), "{line} in {version:?}");
    }
    assert!(view.is_following() && record.txid == sample.image.txid);
    // The workload has deleted the inode with the highest id.
    let ids = recorded(&sample).into_values().map(|answer| answer["id"].parse::<u64>().unwrap());
    assert_eq!(record.next_inode, ids.max().unwrap() + 2);
}

#[test]
fn the_last_block_of_an_open_file_is_being_written_unless_it_is_full() {
    let cluster = Cluster::serving(&Sample::of(PLAIN)[1].export().unwrap().0);
    let last =
        |path| cluster.view().file_blocks(&cluster.caller, path, 0, 0).unwrap().last.unwrap().1;
    assert_eq!(last("/open/log"), FileBlock::written_in_hdfs(last("/open/log").block));
    assert!(!last("/open/appended-full").is_being_written());
    let open = recorded(&Sample::of(PLAIN)[1]).into_values();
    let open = open.filter(|answer| answer.get("open").is_some_and(|open| open == "true")).count();
    assert_eq!(cluster.view().totals().unwrap().open_files, open as u64);
}

#[test]
fn blocks_have_the_tier_of_their_storage_policy() {
    let mut cluster = Cluster::serving(&Sample::of(PLAIN)[1].export().unwrap().0);
    for (path, tier) in [
        ("/policies/warm/file", StoragePolicy::Warm),
        ("/policies/warm/hot/file", StoragePolicy::Hot),
        ("/policies/warm/cold", StoragePolicy::Cold),
        ("/policies/ssd", StoragePolicy::OneSsd),
        ("/files/one", StoragePolicy::Hot),
    ] {
        let blocks = cluster.view().file_blocks(&cluster.caller, path, 0, 9999).unwrap().blocks;
        assert!(!blocks.is_empty() && blocks.iter().all(|(_, it)| it.tier == tier), "{path}");
    }
    let tier_rows = |cluster: &Cluster| {
        cluster.rows.rows.keys().filter(|key| key[0] == keys::table::TIER).count()
    };
    // The totals, and one for each of the two tiered trees.
    assert_eq!(tier_rows(&cluster), 3);
    cluster.mutate(Mutation::Delete { path: "/policies".into(), recursive: true }).unwrap();
    cluster.settle();
    assert_eq!(tier_rows(&cluster), 1);
}

#[test]
fn an_interrupted_import_continues_with_a_new_conversion() {
    let sample = Sample::newest(PLAIN);
    let mut cluster = Cluster::new();
    cluster.import(&sample.export().unwrap().0, 3);
    assert!(cluster.view().is_following() && read_state(&cluster.rows).unwrap().import.is_some());
    let (export, _) = sample.export().unwrap();
    cluster.import(&export, usize::MAX);
    assert!(cluster.rows == Cluster::following(&export).rows);
}

#[test]
fn the_image_of_a_new_name_node_has_only_the_root() {
    let (export, _) = Sample::of("2.10.2")[0].export().unwrap();
    assert_eq!(Cluster::serving(&export).tree("/"), ["/"]);
}
