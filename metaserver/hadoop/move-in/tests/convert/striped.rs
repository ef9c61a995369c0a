//! What only erasure coding needs. The tests of all samples cover its images and edits too.

use metafs_hdfs_storage::image::Image;
use metafs_move_in::back::{self, BackError};
use metafs_move_in::check::obstacle::Obstacle;
use metafs_move_in::convert::ConvertError;
use metafs_move_in::edits::decode;
use metafs_namespace::blocks::{Block, Target};
use metafs_namespace::follow::{CodingEdit, Edit};
use metafs_namespace::reply::FileEnd;
use metafs_namespace::striping::GroupId;
use metafs_namespace::{Format, Mutation, Reply};

use crate::answers::answer;
use crate::cluster::Cluster;
use crate::samples::Sample;

const SAMPLE: &str = "striped";

/// It is open, and its last group is committed, and ends inside a stripe.
const APPENDED: &str = "/xor/open/appended";

fn end(cluster: &Cluster, path: &str) -> (u64, FileEnd) {
    let inode = cluster.view().find(&cluster.caller, path).unwrap().unwrap().id;
    (inode, cluster.view().file_end(inode).unwrap().unwrap())
}

fn all_edits() -> Vec<Edit> {
    Sample::of(SAMPLE)[0].later_records().iter().map(decode).collect()
}

#[test]
fn edits_lead_to_the_counts_of_the_image() {
    let (mut followed, imported) =
        (Sample::of(SAMPLE)[0].imported(), Sample::newest(SAMPLE).imported());
    followed.follow(&all_edits());
    followed.settle();
    assert_eq!(followed.view().block_pool().unwrap(), imported.view().block_pool().unwrap());
    assert_eq!(followed.view().ec_policies().unwrap(), imported.view().ec_policies().unwrap());
    for path in [imported.tree("/"), imported.snapshot_paths()].concat() {
        assert_eq!(
            answer(&followed, &path).get("space"),
            answer(&imported, &path).get("space"),
            "{path}"
        );
    }
}

#[test]
fn an_import_with_format_5_follows_until_the_first_striped_directory() {
    let (images, edits) = (Sample::of(SAMPLE), all_edits());
    let mut cluster = Cluster::following(&images[0].export_for(Format::V5).unwrap().0);
    cluster.follow(&edits);
    let record = cluster.record();
    assert!(record.stopped.unwrap().contains("import a later image"));
    let next = edits[record.txid as usize].coding.as_deref();
    assert!(matches!(next, Some(CodingEdit::Scheme { path, .. }) if path == "/xor"), "{next:?}");
    let refused = images[1].export_for(Format::V5);
    assert!(matches!(
        refused,
        Err(ConvertError::Obstacle { obstacle: Obstacle::ErasureCoding, .. })
    ));
}

#[test]
fn a_follower_that_skips_policies_cannot_continue_an_import_that_has_them() {
    let sent: Edit = serde_json::from_str(r#"{"checksum":1,"call":null,"change":"None"}"#).unwrap();
    for (format, txid) in [(Format::V5, 1), (Format::V6, 0)] {
        let mut cluster = Cluster::following(&Sample::of(SAMPLE)[0].export_for(format).unwrap().0);
        cluster.follow(std::slice::from_ref(&sent));
        assert_eq!(cluster.record().txid, txid);
    }
}

#[test]
fn a_group_that_ends_inside_a_stripe_is_complete_and_all_groups_are_held() {
    let cluster = Cluster::serving(&Sample::of(SAMPLE)[1].export().unwrap().0);
    let view = cluster.view();
    let last = |path| view.file_blocks(&cluster.caller, path, 0, 0).unwrap().last.unwrap().1;
    let (open, appended) = (last("/xor/open/second"), last("/xor/open/appended"));
    assert!(open.has_unknown_pipeline && !appended.is_being_written());
    let pool = view.block_pool().unwrap().unwrap();
    assert_eq!(GroupId::numbered(pool.last_hdfs_group).get(), appended.block.id);
    let own = GroupId::numbered(pool.last_block + 1).get();
    assert_eq!([appended.block.id + 2, own].map(|id| pool.holds(id)), [true, false]);
}

#[test]
fn only_hadoop_3_takes_groups_back_and_continues_above_their_numbers() {
    let cluster = Cluster::serving(&Sample::of(SAMPLE)[1].export().unwrap().0);
    let Err(BackError::Obstacles(found)) = cluster.go_back(-63) else { panic!("no obstacle") };
    assert_eq!(Vec::from_iter(found.0.into_keys()), [back::Obstacle::ErasureCoding]);
    let (sample, _, _root) = cluster.go_back(-64).unwrap();
    // One number is that of the empty group of /xor/open/appended.
    let last = GroupId::numbered(cluster.view().block_pool().unwrap().unwrap().last_block + 1);
    assert_eq!(Image::open(&sample.image.path).unwrap().info.last_group, Some(last.get()));
}

#[test]
fn an_empty_group_keeps_a_name_node_from_cutting_the_end_of_a_file_that_is_open_for_append() {
    let cluster = Cluster::serving(&Sample::of(SAMPLE)[1].export().unwrap().0);
    let (sample, _, _root) = cluster.go_back(-64).unwrap();
    let again = Cluster::serving(&sample.export().unwrap().0);
    let (before, after) = (end(&cluster, APPENDED).1, end(&again, APPENDED).1);
    assert_eq!(after.penultimate.unwrap().block, before.last.unwrap().block);
    assert!(after.last.is_some_and(|last| last.block.length == 0 && last.is_being_written()));
}

#[test]
fn an_append_without_bytes_closes_a_file_that_an_image_shows_with_full_stripes() {
    let mut cluster = Cluster::serving(&Sample::of(SAMPLE)[1].export().unwrap().0);
    let (inode, FileEnd { file, last, .. }) = end(&cluster, APPENDED);
    let (path, holder) = (|| APPENDED.to_owned(), || file.lease.clone().unwrap().holder.into());
    let (last, target) = (last.unwrap(), Target { datanode: "d".into(), storage: "s".into() });
    let (previous, pipeline) = (Some(last.block), vec![target; 3]);
    let add = Mutation::AddBlock { path: path(), inode, holder: holder(), previous, pipeline };
    let Ok(Reply::BlockAdded(added)) = cluster.mutate(add) else { panic!("no group") };
    let group = Block { length: last.striping.unwrap().stripe(), ..added.block };
    let complete = |last| Mutation::CompleteBlocks { path: path(), inode, holder: holder(), last };
    assert_eq!(cluster.mutate(complete(None)), Ok(Reply::Bool(false)));
    cluster.mutate(complete(Some(group))).unwrap();
    cluster
        .mutate(Mutation::AppendNewBlock { path: path(), holder: holder(), host: None })
        .unwrap();

    let (sample, _, _root) = cluster.go_back(-64).unwrap();
    let mut again = Cluster::serving(&sample.export().unwrap().0);
    assert_eq!(again.mutate(complete(None)), Ok(Reply::Bool(true)));
    assert!(end(&again, APPENDED).1.last.is_some_and(|it| it.block == group && it.is_finished()));
}
